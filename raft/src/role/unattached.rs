//! The unattached role: a node without a known leader polls the others for one. After the election timeout, a voter
//! runs for election.
//!
//! Pure.

use std::time::Duration;

use crate::message::Peer;
use crate::replica::Replica;
use crate::role::{Next, follower};

#[derive(Debug)]
pub(crate) struct Unattached {
    pub(crate) due: Duration,
}

impl Unattached {
    pub(crate) fn poll(&self, replica: &mut Replica) -> Option<Next> {
        let own = replica.key();
        let is_due = replica.may_stand() && replica.now >= self.due;
        if is_due && replica.voted() == Some(own) {
            // This node may have led this epoch before it restarted. Its former followers would then wait for it
            // instead of voting.
            replica.enter_epoch(replica.epoch() + 1);
        }
        if is_due || replica.quorum().voters.is_only(own) {
            return Some(Next::Prospective);
        }
        follower::fetch(replica, Peer::Anyone);
        None
    }
}
