//! The unattached role: a node without a known leader polls the others for one. After the election timeout, a voter
//! runs for election.
//!
//! Pure.

use std::time::Duration;

use crate::message::Peer;
use crate::replica::Replica;
use crate::role::{Transition, follower};

#[derive(Debug)]
pub(crate) struct Unattached {
    pub(crate) deadline: Duration,
}

impl Unattached {
    pub(crate) fn poll(&self, replica: &mut Replica) -> Option<Transition> {
        let own = replica.key();
        let has_timed_out = replica.can_be_candidate() && replica.now >= self.deadline;
        if has_timed_out && replica.voted() == Some(own) {
            // This node may have led this epoch before it restarted. Its former followers would then wait for it
            // instead of voting.
            replica.enter_epoch(replica.epoch() + 1);
        }
        if has_timed_out || replica.quorum().voters.is_only(own) {
            return Some(Transition::Prospective);
        }
        follower::fetch(replica, Peer::Any);
        None
    }
}
