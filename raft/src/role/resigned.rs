//! A node that led and leads no more: it tells the voters, and waits for another leader.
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
    /// Who should lead next, the best first.
    successors: Vec<ReplicaKey>,
    told: BTreeSet<i32>,
    /// When the first successor is told once more. Kafka's followers refuse it until their own turns have come, and if
    /// their logs are shorter they lose those: then nobody would stand before a whole timeout is over.
    reminder: Option<Duration>,
    pub(crate) due: Duration,
}

impl Resigned {
    pub(crate) fn new(replica: &mut Replica, successors: Vec<ReplicaKey>) -> Self {
        Self {
            successors,
            told: BTreeSet::new(),
            // the last turn begins at the half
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
