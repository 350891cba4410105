//! The resigned role: a former leader sends `EndQuorumEpoch` to the voters, and waits for a new leader.
//!
//! Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::message::{Peer, Request};
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Transition;

#[derive(Debug)]
pub(crate) struct Resigned {
    /// The preferred successors, best first.
    successors: Vec<ReplicaKey>,
    acknowledged: BTreeSet<i32>,
    /// When `EndQuorumEpoch` is resent to the first successor. Kafka's followers reject its candidacy until their own
    /// backoffs expire, and they lose their own elections if their logs are shorter. Without the reminder, no voter
    /// would run again until a full timeout has passed.
    reminder: Option<Duration>,
    pub(crate) deadline: Duration,
}

impl Resigned {
    pub(crate) fn new(replica: &mut Replica, successors: Vec<ReplicaKey>) -> Self {
        Self {
            successors,
            acknowledged: BTreeSet::new(),
            // the last successor's backoff ends at half of the maximum
            reminder: Some(replica.now + replica.config.election_backoff_max * 3 / 4),
            deadline: replica.now + replica.election_timeout(),
        }
    }

    pub(crate) fn on_acknowledged(&mut self, voter: i32) {
        self.acknowledged.insert(voter);
    }

    pub(crate) fn next_deadline(&self) -> Duration {
        self.reminder
            .map_or(self.deadline, |at| at.min(self.deadline))
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Transition> {
        if replica.now >= self.deadline {
            return Some(Transition::Unattached {
                in_next_epoch: true, // this one has been led by this node
            });
        }
        if self.reminder.take_if(|at| replica.now >= *at).is_some()
            && let Some(first) = self.successors.first()
        {
            self.acknowledged.remove(&first.id);
        }
        let own = replica.key().id;
        let voters = replica.quorum().voters.clone();
        for voter in voters.ids() {
            if voter != own && !self.acknowledged.contains(&voter) {
                replica.send_request(Peer::Node(voter), |replica| Request::EndEpoch {
                    epoch: replica.epoch(),
                    leader: own,
                    successors: self.successors.clone(),
                });
            }
        }
        None
    }
}
