//! Decides which voter request a controller must send to keep its endpoints up to date or to join the quorum
//! automatically. Pure.

use protocol::messages::{
    AddRaftVoterRequest, KRaftVersionFeature, RemoveRaftVoterRequest, UpdateRaftVoterRequest,
    add_raft_voter_request, update_raft_voter_request,
};
use raft::{Quorum, ReplicaKey, Voter};

use crate::log::voters::uuid_of;

const TIMEOUT_MS: i32 = 2_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VoterRequest {
    Update,
    /// Add this node, which has followed the log as an observer.
    Add,
    /// Remove the voter entry that this node had before it lost its directory.
    Remove(ReplicaKey),
}

/// The request to send, if any. `has_updated` means that the current leader has already had an update from this
/// node.
pub(super) fn needed_request(
    quorum: &Quorum,
    local: &Voter,
    joins: bool,
    has_updated: bool,
) -> Option<VoterRequest> {
    let known = quorum.voters.get(local.key.id);
    let is_voter = quorum.voters.has(local.key);
    match quorum.kraft_version {
        // A static quorum's leader keeps the update in memory for a later `kraft.version` upgrade.
        0 => (is_voter && !has_updated).then_some(VoterRequest::Update),
        _ if is_voter => (known != Some(local)).then_some(VoterRequest::Update),
        _ if !joins => None,
        _ => Some(known.map_or(VoterRequest::Add, |previous| {
            VoterRequest::Remove(previous.key)
        })),
    }
}

pub(super) fn update_request(
    local: &Voter,
    cluster_id: &str,
    epoch: i32,
) -> UpdateRaftVoterRequest {
    let (min_supported_version, max_supported_version) = local.kraft_versions;
    UpdateRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        current_leader_epoch: epoch,
        voter_id: local.key.id,
        voter_directory_id: uuid_of(local.key),
        listeners: (local.endpoints.iter())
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

pub(super) fn add_request(local: &Voter, cluster_id: &str) -> AddRaftVoterRequest {
    AddRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        timeout_ms: TIMEOUT_MS,
        voter_id: local.key.id,
        voter_directory_id: uuid_of(local.key),
        listeners: (local.endpoints.iter())
            .map(|endpoint| add_raft_voter_request::Listener {
                name: endpoint.listener.clone(),
                host: endpoint.host.clone(),
                port: endpoint.port,
            })
            .collect(),
        ack_when_committed: false,
    }
}

pub(super) fn remove_request(previous: ReplicaKey, cluster_id: &str) -> RemoveRaftVoterRequest {
    RemoveRaftVoterRequest {
        cluster_id: Some(cluster_id.to_owned()),
        voter_id: previous.id,
        voter_directory_id: uuid_of(previous),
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
    fn a_request_is_needed_only_if_the_voter_set_is_outdated() {
        let local = voter(1, Uuid::from_u128(7), &[]);
        let previous = voter(1, Uuid::from_u128(6), &[]);
        let moved = Voter {
            kraft_versions: (0, 0),
            ..local.clone()
        };
        let needed = |quorum: &Quorum, joins| needed_request(quorum, &local, joins, false);
        assert_eq!(needed(&quorum(1, std::slice::from_ref(&local)), true), None);
        assert_eq!(
            needed(&quorum(1, &[moved]), false),
            Some(VoterRequest::Update)
        );
        assert_eq!(needed(&quorum(1, &[]), false), None);
        assert_eq!(needed(&quorum(1, &[]), true), Some(VoterRequest::Add));
        let lost = needed(&quorum(1, std::slice::from_ref(&previous)), true);
        assert_eq!(lost, Some(VoterRequest::Remove(previous.key)));
        let configured = quorum(0, &[voter(1, Uuid::ZERO, &[])]);
        assert_eq!(needed(&configured, false), Some(VoterRequest::Update));
        assert_eq!(needed_request(&configured, &local, false, true), None);
    }
}
