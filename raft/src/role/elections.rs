//! The prospective and candidate roles: a node requests pre-votes first, then votes.
//!
//! Pure. A pre-vote changes no persistent state, so a node that cannot win never increases the epoch. The node's own
//! vote counts only once it is durable, like any other vote.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::message::{Peer, Request, VoteRequest};
use crate::quorum::Tally;
use crate::replica::Replica;
use crate::role::Transition;

#[derive(Debug)]
pub(crate) struct Election {
    pre_vote: bool,
    votes: BTreeMap<i32, bool>,
    /// Enough voters have rejected the candidate that it cannot win.
    is_lost: bool,
    /// When the election times out.
    pub(crate) deadline: Duration,
}

impl Election {
    pub(crate) fn new(replica: &mut Replica, pre_vote: bool) -> Self {
        let deadline = replica.now + replica.election_timeout();
        Self {
            pre_vote,
            votes: BTreeMap::new(),
            is_lost: false,
            deadline,
        }
    }

    /// Records a voter's response.
    pub(crate) fn record_vote(&mut self, voter: i32, granted: bool) {
        self.votes.insert(voter, granted);
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Transition> {
        let own = replica.key().id;
        let has_voted = self.pre_vote || replica.durability.is_vote_durable();
        let own_vote = (has_voted && replica.is_voter()).then_some(true);
        let vote = |id: i32| {
            if id == own {
                own_vote
            } else {
                self.votes.get(&id).copied()
            }
        };
        let voters = replica.quorum().voters.clone();
        let known_leader = replica.leader;
        if self.pre_vote && known_leader.is_some_and(|leader| vote(leader) == Some(false)) {
            return Some(after_loss(replica)); // the known leader is still active
        }
        match voters.tally(vote) {
            Tally::Won if self.pre_vote => return Some(Transition::Candidate),
            Tally::Won => {
                let granting = voters.ids().filter(|id| vote(*id) == Some(true)).collect();
                return Some(Transition::Leader { granting });
            }
            Tally::Lost if self.pre_vote => return Some(after_loss(replica)),
            Tally::Lost if !self.is_lost => {
                // The vote may be split. After a random backoff, the first candidate to retry wins.
                self.is_lost = true;
                let backoff = replica.random_delay(replica.config.election_backoff_max);
                self.deadline = self.deadline.min(replica.now + backoff);
            }
            Tally::Lost | Tally::Pending => {}
        }
        if replica.now >= self.deadline {
            return Some(if self.pre_vote {
                after_loss(replica)
            } else {
                Transition::Prospective
            });
        }
        for voter in voters.ids() {
            if voter != own && !self.votes.contains_key(&voter) {
                self.request_vote(replica, voter);
            }
        }
        None
    }

    fn request_vote(&self, replica: &mut Replica, voter: i32) {
        let pre_vote = self.pre_vote;
        replica.send_request(Peer::Node(voter), |replica| {
            Request::Vote(VoteRequest {
                epoch: replica.epoch(),
                candidate: replica.key(),
                voter: replica.voter_key(voter),
                log_end: replica.log_end(),
                pre_vote,
            })
        });
    }
}

/// After losing the pre-vote, a node returns to the leader that it knew, if any.
fn after_loss(replica: &Replica) -> Transition {
    let in_next_epoch = false;
    replica.leader.map_or(
        Transition::Unattached { in_next_epoch },
        Transition::Follower,
    )
}
