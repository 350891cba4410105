//! The leader role: it appends, serves fetches, commits, and resigns when a majority stops fetching.
//!
//! Pure. The commit rule is here and nowhere else.

use std::time::Duration;

use crate::batch::{Batch, ControlRecord};
use crate::log::Match;
use crate::message::{FetchRequest, Outcome, Peer, Refusal, Request};
use crate::quorum::ReplicaKey;
use crate::replica::Replica;
use crate::role::Next;
use crate::role::changes::Changes;
use crate::role::progress::Followers;

/// The maximum number of held fetches. Further ones get an immediate response, which bounds memory.
const WAITING_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Leader {
    /// The first offset of this epoch.
    epoch_start: i64,
    /// Unknown until a record of this epoch is committed.
    high_watermark: Option<i64>,
    pub(crate) followers: Followers,
    announcement_due: Duration,
    waiting: Vec<Waiting>,
    changes: Changes,
    is_resigning: bool,
}

/// A fetch that is held until there is new data.
#[derive(Debug)]
struct Waiting {
    context: u64,
    request: FetchRequest,
    until: Duration,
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
        let voters = match replica.is_voter() {
            true => quorum.voters.with(own),
            false => (*quorum.voters).clone(),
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
            announcement_due: replica.now,
            waiting: Vec::new(),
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
        let (hw, followers) = (self.high_watermark, &mut self.followers);
        self.changes
            .begin(replica, followers, hw, (context, change));
    }

    /// Handles a fetch request.
    pub(crate) fn on_fetch(&mut self, replica: &mut Replica, context: u64, request: FetchRequest) {
        if request.replica.id == replica.key().id {
            return replica.reply(context, Outcome::Refused(Refusal::Unavailable));
        }
        match replica.log.compare(request.log_end) {
            Match::NeedsSnapshot(snapshot) => replica.reply(context, Outcome::Snapshot(snapshot)),
            Match::Diverges(end) => replica.reply(context, Outcome::Diverging(end)),
            Match::Agrees => {
                self.followers.note_fetch(replica, &request);
                let has_room = self.waiting.len() < WAITING_MAX;
                let wait = if has_room {
                    request.wait
                } else {
                    Duration::ZERO
                };
                self.waiting.push(Waiting {
                    context,
                    request,
                    until: replica.now.saturating_add(wait),
                });
            }
        }
    }

    pub(crate) fn poll(&mut self, replica: &mut Replica) -> Option<Next> {
        self.advance(replica);
        self.changes.settle(replica, self.high_watermark);
        let is_silent = replica.now >= self.followers.majority_due(replica);
        if is_silent || self.is_resigning || self.is_removed(replica) {
            self.step_down(replica);
            return Some(Next::Resigned);
        }
        self.answer(replica);
        self.announce_epoch(replica);
        None
    }

    /// Fails the pending voter change and the held fetches with `NotLeader`.
    pub(crate) fn step_down(&mut self, replica: &mut Replica) {
        self.changes.give_up(replica);
        for waiting in self.waiting.drain(..) {
            replica.reply(waiting.context, Outcome::Refused(Refusal::NotLeader));
        }
    }

    /// Advances the high watermark to the offset that is durable on a majority, once that includes a record of this
    /// epoch. Only then is every later leader guaranteed to have it.
    fn advance(&mut self, replica: &mut Replica) {
        let own = replica.key();
        let durable = replica.durability.log_end();
        let reached = replica.quorum().voters.majority_offset(|voter| {
            let follower = || {
                self.followers
                    .of(voter)
                    .map_or(-1, |progress| progress.log_end)
            };
            if voter.is(own) { durable } else { follower() }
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
    fn answer(&mut self, replica: &mut Replica) {
        let high_watermark = self.high_watermark.unwrap_or(-1);
        let (now, durable) = (replica.now, replica.durability.log_end());
        self.waiting.retain(|waiting| {
            let request = &waiting.request;
            let from = request.log_end.offset;
            let is_due =
                from < durable || request.high_watermark < high_watermark || waiting.until <= now;
            if is_due {
                let records = Outcome::Records {
                    high_watermark,
                    from,
                    batches: Vec::new(),
                };
                replica.reply(waiting.context, records);
            }
            !is_due
        });
    }

    /// Sends `BeginQuorumEpoch` to all voters at first, and later to those that have not fetched recently.
    fn announce_epoch(&mut self, replica: &mut Replica) {
        let (now, own) = (replica.now, replica.key().id);
        if now < self.announcement_due {
            return;
        }
        let pause = replica.config.fetch_timeout / 2;
        self.announcement_due = now + pause;
        let voters = replica.quorum().voters.clone();
        for voter in voters.iter().filter(|voter| voter.key.id != own) {
            let is_recent = |fetched_at: Duration| now.saturating_sub(fetched_at) < pause;
            if self
                .followers
                .of(voter)
                .is_some_and(|progress| is_recent(progress.fetched_at))
            {
                continue;
            }
            let id = voter.key.id;
            replica.ask(Peer::Node(id), |replica| Request::BeginEpoch {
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
        others.sort_by_key(|voter| {
            -self
                .followers
                .of(voter)
                .map_or(-1, |progress| progress.log_end)
        });
        others.into_iter().map(|voter| voter.key).collect()
    }

    pub(crate) fn next_due(&self, replica: &Replica) -> Duration {
        let waiting = self.waiting.iter().map(|waiting| waiting.until);
        let times = [
            Some(self.announcement_due),
            Some(self.followers.majority_due(replica)),
            self.changes.next_due(),
        ];
        let times = times.into_iter().flatten().chain(waiting);
        times.min().unwrap_or(Duration::MAX)
    }
}
