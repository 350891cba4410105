//! The state that all roles share: the log, the epoch and the vote, the clock, and the output of the current step.
//!
//! Pure. All changes to persistent state are collected here, and issued as one write at the end of the step.

use std::time::Duration;

use crate::batch::{Batch, ControlRecord, ControlRecords, Position, Snapshot};
use crate::calls::Calls;
use crate::config::{Config, RandomSource};
use crate::durability::{Durability, Outgoing};
use crate::log::Log;
use crate::message::{Outcome, Peer, Request, Response};
use crate::output::{Call, Output, Persist, ProtocolError, Reply, Vote};
use crate::quorum::{Quorum, ReplicaKey};

#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) config: Config,
    random: Box<dyn RandomSource>,
    records: Box<dyn ControlRecords>,
    pub(crate) now: Duration,
    vote: Vote,
    /// The leader of this epoch, if known.
    pub(crate) leader: Option<i32>,
    pub(crate) log: Log,
    /// Everything before it is committed.
    committed: i64,
    pub(crate) durability: Durability,
    pub(crate) calls: Calls,
    write: Persist,
    /// A snapshot from the leader that is being written, with the number of its write.
    installing: Option<(u64, Snapshot)>,
    pub(crate) output: Output,
}

impl Replica {
    pub(crate) fn new(
        config: Config,
        vote: Vote,
        log: Log,
        random: Box<dyn RandomSource>,
        records: Box<dyn ControlRecords>,
        now: Duration,
    ) -> Self {
        Self {
            config,
            random,
            records,
            now,
            vote,
            leader: None,
            committed: log.snapshot().offset,
            durability: Durability::new(log.end().offset),
            log,
            calls: Calls::default(),
            write: Persist::default(),
            installing: None,
            output: Output::default(),
        }
    }

    pub(crate) fn key(&self) -> ReplicaKey {
        self.config.own.key
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.vote.epoch
    }

    pub(crate) fn voted(&self) -> Option<ReplicaKey> {
        self.vote.voted
    }

    pub(crate) fn quorum(&self) -> &Quorum {
        self.log.quorum()
    }

    pub(crate) fn is_voter(&self) -> bool {
        self.quorum().voters.has(self.key())
    }

    /// Whether this node may run for election. A voter that is being removed may do so until the removal is committed,
    /// because it may be the only one with the records that the others need to continue without it.
    pub(crate) fn can_be_candidate(&self) -> bool {
        let mut quorums = self.log.quorums_from(self.committed);
        quorums.any(|quorum| quorum.voters.has(self.key()))
    }

    pub(crate) fn committed(&self) -> i64 {
        self.committed
    }

    // Time

    pub(crate) fn election_timeout(&mut self) -> Duration {
        let min = self.config.election_timeout;
        min + self.random_delay(min)
    }

    /// A random time below `limit`.
    pub(crate) fn random_delay(&mut self, limit: Duration) -> Duration {
        let limit = u64::try_from(limit.as_micros()).unwrap_or(u64::MAX).max(1);
        Duration::from_micros(self.random.next_u64() % limit)
    }

    // Epoch and vote

    /// Moves to a higher epoch, with no vote and no leader.
    pub(crate) fn enter_epoch(&mut self, epoch: i32) {
        assert!(epoch > self.vote.epoch, "epochs never decrease");
        self.leader = None;
        self.set_vote(Vote { epoch, voted: None });
    }

    pub(crate) fn vote_for(&mut self, candidate: ReplicaKey) {
        let epoch = self.vote.epoch;
        assert!(self.vote.voted.is_none(), "a node votes once in an epoch");
        let voted = Some(candidate);
        self.set_vote(Vote { epoch, voted });
    }

    fn set_vote(&mut self, vote: Vote) {
        self.vote = vote;
        self.write.vote = Some(vote);
        self.durability.expect_vote();
    }

    // The log

    /// Adds a batch at the end.
    pub(crate) fn append(&mut self, batch: Batch) {
        self.log.push(batch.clone());
        self.write.batches.push(batch);
    }

    /// On a leader, appends control records as one batch. Returns the offset after them.
    pub(crate) fn append_control(&mut self, records: &[ControlRecord]) -> i64 {
        let (base_offset, epoch) = (self.log.end().offset, self.epoch());
        let bytes = self.records.batch(base_offset, epoch, records);
        let count = i64::try_from(records.len()).unwrap_or(i64::MAX);
        let kraft_version = records.iter().rev().find_map(|record| match record {
            ControlRecord::KraftVersion(version) => Some(*version),
            ControlRecord::LeaderChange { .. } | ControlRecord::Voters(_) => None,
        });
        let voters = records.iter().rev().find_map(|record| match record {
            ControlRecord::Voters(voters) => Some(voters.clone()),
            ControlRecord::LeaderChange { .. } | ControlRecord::KraftVersion(_) => None,
        });
        let next_offset = base_offset + count;
        self.append(Batch {
            base_offset,
            next_offset,
            epoch,
            kraft_version,
            voters,
            bytes,
        });
        next_offset
    }

    /// Removes everything from `offset` on.
    pub(crate) fn truncate(&mut self, offset: i64) {
        assert!(
            offset >= self.committed,
            "committed records are never truncated"
        );
        assert!(
            self.write.batches.is_empty(),
            "a step truncates before it appends"
        );
        self.log.truncate(offset);
        self.durability.truncate(offset);
        self.write.truncate_to = Some(offset);
    }

    /// Discards the whole log on disk. The new log is empty and starts after the snapshot.
    pub(crate) fn replace_log(&mut self) {
        let begin = self.log.end().offset;
        self.durability.truncate(begin);
        self.write.truncate_to = Some(begin);
        self.write.is_log_replaced = true;
    }

    /// Advances the commit offset to `offset`, but not beyond the log end.
    pub(crate) fn commit_to(&mut self, offset: i64) {
        self.committed = self.committed.max(offset.min(self.log.end().offset));
    }

    /// Replaces the whole log with the leader's snapshot.
    pub(crate) fn install(&mut self, snapshot: Snapshot) -> Result<(), ProtocolError> {
        let quorum = self.records.quorum_of(&snapshot.data);
        let quorum = quorum.ok_or(ProtocolError::InvalidSnapshot)?;
        let end = snapshot.end;
        self.log = Log::new(end, end, quorum);
        self.replace_log();
        self.committed = end.offset;
        self.write.snapshot = Some(snapshot.clone());
        self.write.compact_to = Some(end.offset);
        self.installing = Some((self.durability.next(), snapshot));
        Ok(())
    }

    /// Stores the application's own snapshot, if it is newer than the last and covers only committed records.
    pub(crate) fn store_snapshot(&mut self, snapshot: Snapshot) {
        let end = snapshot.end;
        let is_next = end.offset > self.log.snapshot().offset && end.offset <= self.committed;
        if is_next
            && self.write.snapshot.is_none()
            && self.log.end_of_epoch(end.epoch).epoch == end.epoch
        {
            let start = self.log.add_snapshot(end);
            self.write.compact_to = Some(start.offset);
            self.write.snapshot = Some(snapshot);
        }
    }

    // Messages

    /// Sends a request, unless the peer has one in flight or is in backoff. Returns the request id.
    pub(crate) fn send_request(
        &mut self,
        to: Peer,
        request: impl FnOnce(&Self) -> Request,
    ) -> Option<u64> {
        if !self.calls.can_send(to, self.now) {
            return None;
        }
        let request = request(self);
        let until = self.now + self.config.request_timeout;
        let call = self.calls.register(to, until);
        let outgoing = Call { call, to, request };
        self.durability.hold(Outgoing::Call(outgoing));
        Some(call)
    }

    /// Backs off from a peer for `retry_backoff`.
    pub(crate) fn back_off(&mut self, peer: Peer) {
        let until = self.now + self.config.retry_backoff;
        self.calls.back_off(peer, until);
    }

    pub(crate) fn reply(&mut self, context: u64, outcome: Outcome) {
        self.reply_with_leader(self.leader, context, outcome);
    }

    pub(crate) fn reply_with_leader(
        &mut self,
        leader: Option<i32>,
        context: u64,
        outcome: Outcome,
    ) {
        let response = Response {
            epoch: self.epoch(),
            leader,
            outcome,
        };
        let reply = Reply { context, response };
        self.durability.hold(Outgoing::Reply(reply));
    }

    /// The key that addresses a request to this voter. That of a static voter has no directory id.
    pub(crate) fn voter_key(&self, id: i32) -> Option<ReplicaKey> {
        self.quorum().voters.get(id).map(|voter| voter.key)
    }

    pub(crate) fn log_end(&self) -> Position {
        self.log.end()
    }

    /// Whether no write is in flight, and this step has nothing to write.
    pub(crate) fn is_durable(&self) -> bool {
        self.durability.is_idle() && self.write.is_empty()
    }

    // The end of a step

    /// Records that a write is durable.
    pub(crate) fn complete(&mut self, write: u64) {
        self.durability.complete(write);
        if let Some((_, snapshot)) = self
            .installing
            .take_if(|(installed, _)| *installed <= write)
        {
            self.output.install = Some(snapshot);
        }
    }

    /// Issues the write of this step, and releases everything that does not wait for a write.
    pub(crate) fn finish_step(&mut self) -> Output {
        if !self.write.is_empty() {
            let mut write = std::mem::take(&mut self.write);
            write.write = self.durability.issue(self.log.end().offset);
            self.output.persist = Some(write);
        }
        if self.installing.is_none() {
            let reached = self.committed.min(self.durability.log_end());
            self.log
                .drain_committed(reached, &mut self.output.committed);
        }
        while let Some(outgoing) = self.durability.release() {
            match outgoing {
                Outgoing::Call(call) => self.output.calls.push(call),
                Outgoing::Reply(reply) => self.output.replies.push(reply),
            }
        }
        std::mem::take(&mut self.output)
    }
}
