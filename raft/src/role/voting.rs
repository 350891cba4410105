//! Decides whether a node grants its vote. The rules are Kafka's and never stricter, which would stall elections among
//! Kafka's voters.
//!
//! Pure.

use crate::batch::EPOCH_MAX;
use crate::message::{Rejection, VoteRequest};
use crate::quorum::{DirectoryId, ReplicaKey};
use crate::replica::Replica;
use crate::role::Role;

/// Validates the fields of a vote request.
pub(crate) fn check(request: &VoteRequest) -> Result<(), Rejection> {
    let VoteRequest {
        epoch,
        candidate,
        log_end,
        ..
    } = *request;
    let is_valid = epoch <= EPOCH_MAX
        && (0..=epoch).contains(&log_end.epoch)
        && log_end.offset >= 0
        && candidate.id >= 0;
    if is_valid {
        Ok(())
    } else {
        Err(Rejection::Invalid)
    }
}

/// Whether a node that is in the request's epoch grants the vote.
pub(crate) fn grants(replica: &Replica, role: &Role, request: &VoteRequest) -> bool {
    let is_up_to_date = request.log_end >= replica.log_end();
    // A Kafka voter that lost an election, followed the winner and then restarts requests votes in the winner's epoch.
    // Kafka rejects that as invalid, which terminates the sender; simply denying the vote lets it follow again.
    if !request.pre_vote && request.log_end.epoch == request.epoch {
        return false;
    }
    match role {
        Role::Leader(_) => false,
        Role::Follower(follower) => request.pre_vote && is_up_to_date && !follower.has_fetched,
        Role::Candidate(_) | Role::Resigned(_) => request.pre_vote && is_up_to_date,
        Role::Unattached(_) | Role::Prospective(_) if request.pre_vote => is_up_to_date,
        Role::Unattached(_) | Role::Prospective(_) => match replica.voted() {
            Some(voted) => is_same(voted, request.candidate),
            None => replica.leader.is_none() && is_up_to_date,
        },
    }
}

fn is_same(voted: ReplicaKey, candidate: ReplicaKey) -> bool {
    let is_known = voted.directory != DirectoryId::NONE;
    voted.id == candidate.id && (!is_known || voted.directory == candidate.directory)
}
