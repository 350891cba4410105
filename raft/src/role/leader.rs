//! The leader role: it appends, serves fetches, commits, and resigns when a majority stops fetching.
//!
//! Pure. The commit rule is here and nowhere else.

use std::time::Duration;

use crate::batch::{Batch, ControlRecord};
use crate::log::Match;
use crate::message::{FetchRequest, Outcome, Peer, Rejection, Request};
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Transition;
use crate::role::changes::Changes;
use crate::role::progress::Followers;

/// The maximum number of held fetches. Further ones get an immediate response, which bounds memory.
const HELD_FETCHES_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Leader {
    /// The first offset of this epoch.
    epoch_start: i64,
    /// Unknown until a record of this epoch is committed.
    high_watermark: Option<i64>,
    pub(crate) followers: Followers,
    begin_epoch_deadline: Duration,
    held: Vec<HeldFetch>,
    changes: Changes,
    is_resigning: bool,
}

/// A fetch that is held until there is new data.
#[derive(Debug)]
struct HeldFetch {
    context: u64,
    request: FetchRequest,
    deadline: Duration,
}

impl Leader {
    /// Becomes leader and appends a `LeaderChange` record, so that records of earlier epochs can be committed.
    pub(crate) fn new(replica: &mut Replica, granting: Vec<i32>) -> Self {
        let own = replica.config.own.clone();
        replica.leader = Some(own.key.id);
        let epoch_start = replica.log_end().offset;
        let quorum = replica.quorum().clone();
        let mut records = vec![ControlRecord::LeaderChange {
            leader: own.key.id,
            voters: quorum.voters.ids().collect(),
            granting,
        }];
        let is_written = replica.log.quorum_offset().is_some();
        let voters = if replica.is_voter() {
            quorum.voters.with(own)
        } else {
            (*quorum.voters).clone()
        };
        if quorum.kraft_version > 0 && !(is_written && voters == *quorum.voters) {
            records.push(ControlRecord::KraftVersion(quorum.kraft_version));
            records.push(ControlRecord::Voters(voters.into()));
        }
        replica.append_control(&records);
        Self {
            epoch_start,
            high_watermark: None,
            followers: Followers::new(replica),
            begin_epoch_deadline: replica.now,
            held: Vec::new(),
            changes: Changes::new(replica),
            is_resigning: false,
        }
    }

    pub(crate) fn high_watermark(&self) -> Option<i64> {
        self.high_watermark
    }

    /// Resigns at the next poll, unless this node is the only voter.
    pub(crate) fn resign(&mut self, replica: &Replica) {
        self.is_resigning = !replica.quorum().voters.is_only(replica.key());
    }

    /// Appends the application's batches. Returns false if they do not continue the log in this epoch, or too much is
    /// uncommitted.
    pub(crate) fn append(replica: &mut Replica, batches: Vec<Batch>) -> bool {
        let (mut end, epoch) = (replica.log_end().offset, replica.epoch());
        for batch in &batches {
            if batch.base_offset != end || batch.next_offset <= end || batch.epoch != epoch {
                return false;
            }
            end = batch.next_offset;
        }
        if replica.log.tail_bytes() > replica.config.uncommitted_bytes_max {
            return false;
        }
        batches.into_iter().for_each(|batch| replica.append(batch));
        true
    }

    pub(crate) fn change(
        &mut self,
        replica: &mut Replica,
        context: u64,
        change: crate::VoterChange,
    ) {
        let followers = &mut self.followers;
        self.changes
            .begin(replica, followers, self.high_watermark, context, change);
    }

    /// Handles a fetch request.
    pub(crate) fn on_fetch(&mut self, replica: &mut Replica, context: u64, request: FetchRequest) {
        if request.replica.id == replica.key().id {
            return replica.reply(context, Outcome::Rejected(Rejection::Unavailable));
        }
        match replica.log.compare(request.log_end) {
            Match::NeedsSnapshot(snapshot) => replica.reply(context, Outcome::Snapshot(snapshot)),
            Match::Diverges(end) => replica.reply(context, Outcome::Diverging(end)),
            Match::Agrees => {
                self.followers.record_fetch(replica, &request);
                let has_room = self.held.len() < HELD_FETCHES_MAX;
                let wait = if has_room {
                    request.wait
                } else {
                    Duration::ZERO
                };
                self.held.push(HeldFetch {
                    context,
                    request,
                    deadline: replica.now.saturating_add(wait),
                });
            }
        }
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Transition> {
        self.advance(replica);
        self.changes.complete_pending(replica, self.high_watermark);
        let has_lost_quorum = replica.now >= self.followers.check_quorum_deadline(replica);
        if has_lost_quorum || self.is_resigning || self.is_removed(replica) {
            self.step_down(replica);
            return Some(Transition::Resigned);
        }
        self.complete_fetches(replica);
        self.announce_epoch(replica);
        None
    }

    /// Fails the pending voter change and the held fetches with `NotLeader`.
    pub(crate) fn step_down(&mut self, replica: &mut Replica) {
        self.changes.fail_pending(replica);
        for held in self.held.drain(..) {
            replica.reply(held.context, Outcome::Rejected(Rejection::NotLeader));
        }
    }

    /// Advances the high watermark to the offset that is durable on a majority, once that includes a record of this
    /// epoch. Only then is every later leader guaranteed to have it.
    fn advance(&mut self, replica: &mut Replica) {
        let own = replica.key();
        let durable = replica.durability.log_end();
        let reached = replica.quorum().voters.majority_offset(|voter| {
            if voter.is(own) {
                durable
            } else {
                self.followers.log_end(voter)
            }
        });
        let reached = reached.filter(|offset| *offset > self.epoch_start);
        if reached > self.high_watermark {
            self.high_watermark = reached;
            replica.commit_to(reached.unwrap_or(0));
        }
    }

    /// Whether this node's removal from the voter set is committed.
    fn is_removed(&self, replica: &Replica) -> bool {
        let written = replica.log.quorum_offset();
        !replica.is_voter() && written.is_none_or(|offset| Some(offset) < self.high_watermark)
    }

    /// Responds to the held fetches that have new data or a new high watermark, or have timed out.
    fn complete_fetches(&mut self, replica: &mut Replica) {
        let high_watermark = self.high_watermark.unwrap_or(-1);
        let (now, durable) = (replica.now, replica.durability.log_end());
        self.held.retain(|held| {
            let request = &held.request;
            let from = request.log_end.offset;
            let is_ready =
                from < durable || request.high_watermark < high_watermark || held.deadline <= now;
            if is_ready {
                let records = Outcome::Records {
                    high_watermark,
                    from,
                    batches: Vec::new(),
                };
                replica.reply(held.context, records);
            }
            !is_ready
        });
    }

    /// Sends `BeginQuorumEpoch` to all voters at first, and later to those that have not fetched recently.
    fn announce_epoch(&mut self, replica: &mut Replica) {
        let (now, own) = (replica.now, replica.key().id);
        if now < self.begin_epoch_deadline {
            return;
        }
        let interval = replica.config.fetch_timeout / 2;
        self.begin_epoch_deadline = now + interval;
        let voters = replica.quorum().voters.clone();
        for voter in voters.iter().filter(|voter| voter.key.id != own) {
            let progress = self.followers.of(voter);
            if progress.is_some_and(|progress| now.saturating_sub(progress.fetched_at) < interval) {
                continue;
            }
            let id = voter.key.id;
            replica.send_request(Peer::Node(id), |replica| Request::BeginEpoch {
                epoch: replica.epoch(),
                leader: own,
                voter: replica.voter_key(id),
            });
        }
    }

    /// The other voters, by descending log end offset.
    pub(crate) fn successors(&self, replica: &Replica) -> Vec<ReplicaKey> {
        let own = replica.key();
        let voters = replica.quorum().voters.clone();
        let mut others: Vec<_> = voters.iter().filter(|voter| !voter.is(own)).collect();
        others.sort_by_key(|voter| -self.followers.log_end(voter));
        others.into_iter().map(|voter| voter.key).collect()
    }

    pub(crate) fn next_deadline(&self, replica: &Replica) -> Duration {
        let held = self.held.iter().map(|held| held.deadline);
        let deadlines = [
            Some(self.begin_epoch_deadline),
            Some(self.followers.check_quorum_deadline(replica)),
            self.changes.next_deadline(),
        ];
        let deadlines = deadlines.into_iter().flatten().chain(held);
        deadlines.min().unwrap_or(Duration::MAX)
    }
}
