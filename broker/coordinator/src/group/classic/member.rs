//! A member of a classic group, and its session. Pure.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use protocol::messages::coordinator::MemberMetadata;
use protocol::messages::{DescribedGroupMember, JoinGroupResponseMember};

use crate::group::classic::delayed::Token;

pub(super) type MemberId = Rc<str>;

/// A protocol that a member supports, with its metadata for the group leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Protocol {
    pub name: String,
    pub metadata: Bytes,
}

/// A member's identity, protocols, assignment and waiting requests.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: MemberId,
    pub(super) instance_id: Option<String>,
    pub(super) client_id: String,
    pub(super) client_host: String,
    pub(super) rebalance_timeout_ms: i32,
    pub(super) session_timeout_ms: i32,
    /// In the order of preference.
    pub(super) protocols: Vec<Protocol>,
    pub(super) assignment: Bytes,
    pub(super) awaits_join: Option<Token>,
    pub(super) awaits_sync: Option<Token>,
    /// The member has not been part of a generation yet, so it cannot send heartbeats.
    pub(super) is_new: bool,
    /// Its sequence number in join order.
    pub(super) order: u64,
    pub(super) session: Session,
}

/// A session deadline and the timer entry that enforces it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Session {
    pub(super) deadline: Duration,
    /// When the only valid timer entry fires. It is never later than the deadline.
    pub(super) entry_at: Option<Duration>,
}

impl Member {
    pub(super) fn from_record(value: &MemberMetadata, protocol: Option<&str>, order: u64) -> Self {
        let metadata = Bytes::copy_from_slice(&value.subscription);
        let protocol = protocol.map(|name| Protocol {
            name: name.to_owned(),
            metadata,
        });
        let rebalance_timeout_ms = match value.rebalance_timeout {
            -1 => value.session_timeout,
            timeout => timeout,
        };
        Self {
            id: value.member_id.as_str().into(),
            instance_id: value.group_instance_id.clone(),
            client_id: value.client_id.clone(),
            client_host: value.client_host.clone(),
            rebalance_timeout_ms,
            session_timeout_ms: value.session_timeout,
            protocols: protocol.into_iter().collect(),
            assignment: Bytes::copy_from_slice(&value.assignment),
            awaits_join: None,
            awaits_sync: None,
            is_new: false,
            order,
            session: Session::default(),
        }
    }

    pub(super) fn to_record(&self, protocol: Option<&str>) -> MemberMetadata {
        MemberMetadata {
            member_id: self.id.as_ref().to_owned(),
            group_instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout: self.rebalance_timeout_ms,
            session_timeout: self.session_timeout_ms,
            subscription: self.metadata(protocol),
            assignment: self.assignment.clone(),
        }
    }

    /// Returns this member's entry in the leader's join response.
    pub(super) fn for_leader(&self, protocol: Option<&str>) -> JoinGroupResponseMember {
        JoinGroupResponseMember {
            member_id: self.id.as_ref().to_owned(),
            group_instance_id: self.instance_id.clone(),
            metadata: self.metadata(protocol),
        }
    }

    /// Describes the member. Its metadata is included only in a stable group.
    pub(super) fn describe(&self, stable_protocol: Option<&str>) -> DescribedGroupMember {
        DescribedGroupMember {
            member_id: self.id.as_ref().to_owned(),
            group_instance_id: self.instance_id.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            member_metadata: self.metadata(stable_protocol),
            member_assignment: self.assignment.clone(),
        }
    }

    /// Returns the member's metadata for a protocol.
    pub(super) fn metadata(&self, protocol: Option<&str>) -> Bytes {
        metadata_of(&self.protocols, protocol)
    }

    /// Returns the approximate memory use of its protocols.
    pub(super) fn protocol_bytes(&self) -> usize {
        protocol_bytes(&self.protocols)
    }

    pub(super) fn supports(&self, protocol: &str) -> bool {
        self.protocols.iter().any(|own| own.name == protocol)
    }

    /// Whether the coordinator holds the member's join or sync, so that missing heartbeats are
    /// expected. New members are excluded, because their client may be gone.
    pub(super) fn is_awaiting_response(&self) -> bool {
        !self.is_new && (self.awaits_join.is_some() || self.awaits_sync.is_some())
    }

    pub(super) fn session_timeout(&self) -> Duration {
        millis(self.session_timeout_ms)
    }
}

/// Returns the metadata of the protocol with this name, which is empty if there is none.
pub(super) fn metadata_of(protocols: &[Protocol], name: Option<&str>) -> Bytes {
    let found = protocols.iter().find(|own| Some(own.name.as_str()) == name);
    found.map(|own| own.metadata.clone()).unwrap_or_default()
}

pub(super) fn protocol_bytes(protocols: &[Protocol]) -> usize {
    let sizes = protocols
        .iter()
        .map(|protocol| size_of::<Protocol>() + protocol.name.len() + protocol.metadata.len());
    sizes.sum()
}

/// Converts a timeout from a request. A negative value becomes zero.
pub(super) fn millis(timeout_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0))
}
