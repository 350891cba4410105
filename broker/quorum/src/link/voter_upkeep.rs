//! Decides which voter request a controller must send to keep its endpoints up to date or to join the quorum
//! automatically. Pure.

use protocol::messages::add_raft_voter_request::{self, AddRaftVoterRequest};
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::messages::update_raft_voter_request::{
    self, KRaftVersionFeature, UpdateRaftVoterRequest,
};
use raft::{Quorum, ReplicaKey, Voter};

use crate::log::voters::uuid_of;

const TIMEOUT_MS: i32 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wanted {
    Update,
    /// Add this node, which has followed the log as an observer.
    Add,
    /// Remove the voter entry that this node had before it lost its directory.
    Remove(ReplicaKey),
}

/// The request to send, if any. `has_updated` means that the current leader has already had an update from this
/// node.
pub(super) fn wanted(
    quorum: &Quorum,
    own: &Voter,
    joins: bool,
    has_updated: bool,
) -> Option<Wanted> {
    let known = quorum.voters.get(own.key.id);
    let is_voter = quorum.voters.has(own.key);
    match quorum.kraft_version {
        // A static quorum's leader keeps the update in memory for a later `kraft.version` upgrade.
        0 => (is_voter && !has_updated).then_some(Wanted::Update),
        _ if is_voter => (known != Some(own)).then_some(Wanted::Update),
        _ if !joins => None,
        _ => Some(known.map_or(Wanted::Add, |former| Wanted::Remove(former.key))),
    }
}

pub(super) fn update(own: &Voter, cluster_id: &str, epoch: i32) -> UpdateRaftVoterRequest {
    let (min_supported_version, max_supported_version) = own.kraft_versions;
    UpdateRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        current_leader_epoch: epoch,
        voter_id: own.key.id,
        voter_directory_id: uuid_of(own.key),
        listeners: (own.endpoints.iter())
            .map(|endpoint| update_raft_voter_request::Listener {
                name: endpoint.listener.clone(),
                host: endpoint.host.clone(),
                port: endpoint.port,
            })
            .collect(),
        kraft_version_feature: KRaftVersionFeature {
            min_supported_version,
            max_supported_version,
        },
    }
}

pub(super) fn addition(own: &Voter, cluster_id: &str) -> AddRaftVoterRequest {
    AddRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        timeout_ms: TIMEOUT_MS,
        voter_id: own.key.id,
        voter_directory_id: uuid_of(own.key),
        listeners: (own.endpoints.iter())
            .map(|endpoint| add_raft_voter_request::Listener {
                name: endpoint.listener.clone(),
                host: endpoint.host.clone(),
                port: endpoint.port,
            })
            .collect(),
        ack_when_committed: false,
    }
}

pub(super) fn removal(former: ReplicaKey, cluster_id: &str) -> RemoveRaftVoterRequest {
    RemoveRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        voter_id: former.id,
        voter_directory_id: uuid_of(former),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use protocol::types::Uuid;
    use raft::VoterSet;

    use super::*;
    use crate::log::voters::voter;

    fn quorum(kraft_version: i16, voters: &[Voter]) -> Quorum {
        Quorum {
            kraft_version,
            voters: Arc::new(VoterSet::new(voters.iter().cloned())),
        }
    }

    #[test]
    fn a_node_tells_what_the_quorum_does_not_know_of_it() {
        let own = voter(1, Uuid::from_u128(7), &[]);
        let former = voter(1, Uuid::from_u128(6), &[]);
        let moved = Voter {
            kraft_versions: (0, 0),
            ..own.clone()
        };
        let ask = |quorum: &Quorum, joins| wanted(quorum, &own, joins, false);
        assert_eq!(ask(&quorum(1, std::slice::from_ref(&own)), true), None);
        assert_eq!(ask(&quorum(1, &[moved]), false), Some(Wanted::Update));
        assert_eq!(ask(&quorum(1, &[]), false), None);
        assert_eq!(ask(&quorum(1, &[]), true), Some(Wanted::Add));
        let lost = ask(&quorum(1, std::slice::from_ref(&former)), true);
        assert_eq!(lost, Some(Wanted::Remove(former.key)));
        let configured = quorum(0, &[voter(1, Uuid::ZERO, &[])]);
        assert_eq!(ask(&configured, false), Some(Wanted::Update));
        assert_eq!(wanted(&configured, &own, false, true), None);
    }
}
