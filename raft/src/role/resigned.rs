//! The resigned role: a former leader sends `EndQuorumEpoch` to the voters, and waits for a new leader.
//!
//! Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::message::{Peer, Request};
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Next;

#[derive(Debug)]
pub(crate) struct Resigned {
    /// The preferred successors, best first.
    successors: Vec<ReplicaKey>,
    told: BTreeSet<i32>,
    /// When `EndQuorumEpoch` is resent to the first successor. Kafka's followers reject its candidacy until their own
    /// backoffs expire, and they lose their own elections if their logs are shorter. Without the reminder, no voter
    /// would run again until a full timeout has passed.
    reminder: Option<Duration>,
    pub(crate) due: Duration,
}

impl Resigned {
    pub(crate) fn new(replica: &mut Replica, successors: Vec<ReplicaKey>) -> Self {
        Self {
            successors,
            told: BTreeSet::new(),
            // the last successor's backoff ends at half of the maximum
            reminder: Some(replica.now + replica.config.election_backoff_max * 3 / 4),
            due: replica.now + replica.election_timeout(),
        }
    }

    pub(crate) fn note_told(&mut self, voter: i32) {
        self.told.insert(voter);
    }

    pub(crate) fn next_due(&self) -> Duration {
        self.reminder.map_or(self.due, |at| at.min(self.due))
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Next> {
        if replica.now >= self.due {
            return Some(Next::Unattached {
                in_next_epoch: true, // this one has been led by this node
            });
        }
        if self.reminder.take_if(|at| replica.now >= *at).is_some()
            && let Some(first) = self.successors.first()
        {
            self.told.remove(&first.id);
        }
        let own = replica.key().id;
        let voters = replica.quorum().voters.clone();
        for voter in voters.ids() {
            if voter != own && !self.told.contains(&voter) {
                replica.ask(Peer::Node(voter), |replica| Request::EndEpoch {
                    epoch: replica.epoch(),
                    leader: own,
                    successors: self.successors.clone(),
                });
            }
        }
        None
    }
}
