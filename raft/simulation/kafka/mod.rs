//! A model of Apache Kafka's voter: a small state machine, independent of Millrace's, that behaves like Kafka 4.3.
//!
//! * One thread does everything and waits for the disk. Only fetch responses leave a leader before its log is synced.
//! * A leader counts its own records before they are synced.
//! * A leader that restarts is Resigned, a candidate is Candidate again, and a follower follows.
//! * A state that it considers impossible terminates its process; the model returns an error there.
//!
//! It softens two responses that would terminate another Kafka process, so that only Millrace's responses are under
//! test: it denies the vote to a candidate whose log already has the epoch, and never tells a node that it is the
//! leader.
//!
//! `requests` handles requests, `responses` handles responses, and `leader` has the leader role.

mod leader;
mod requests;
mod responses;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{
    Batch, Call, ChangeResult, Config, EpochState, FetchRequest, Input, Peer, Quorum, ReplicaKey,
    Request, RoleKind, Vote, VoteRequest,
};

use self::leader::Leader;
use super::machine::Step;
use super::random::Random;
use super::stored::{Record, Stored};

#[derive(Debug)]
pub(crate) struct KafkaVoter {
    config: Config,
    random: Random,
    now: Duration,
    /// What it was formatted or configured with.
    formatted: Quorum,
    disk: Stored,
    /// The high watermark that it reported to its state machine, or received from a leader.
    high_watermark: Option<i64>,
    /// The state machine has everything before it.
    applied: i64,
    state: State,
    last_call: u64,
    in_flight: BTreeMap<u64, (Peer, Duration)>,
    backoffs: BTreeMap<Peer, Duration>,
    /// The sender of the request that is being handled.
    sender: Option<i32>,
    pending: Step,
}

#[derive(Debug)]
enum State {
    Unattached {
        until: Duration,
    },
    Prospective(Election),
    Candidate(Election),
    Follower {
        until: Duration,
        has_fetched: bool,
        snapshot: Option<(raft::Position, Vec<u8>)>,
    },
    Leader(Leader),
    Resigned {
        until: Duration,
        acknowledged: BTreeSet<i32>,
        successors: Vec<ReplicaKey>,
    },
}

#[derive(Debug)]
struct Election {
    until: Duration,
    votes: BTreeMap<i32, bool>,
    /// Elections lost in succession.
    retries: u32,
    is_backing_off: bool,
}

impl KafkaVoter {
    /// Starts in the state that its files record.
    pub(crate) fn new(
        config: Config,
        formatted: Quorum,
        disk: Stored,
        random: Random,
        now: Duration,
    ) -> Self {
        let mut voter = Self {
            config,
            random,
            now,
            formatted,
            high_watermark: None,
            applied: disk.snapshot().offset,
            disk,
            state: State::Unattached { until: now },
            last_call: 0,
            in_flight: BTreeMap::new(),
            backoffs: BTreeMap::new(),
            sender: None,
            pending: Step::default(),
        };
        // it may have crashed after storing a leader's snapshot and before discarding the old log
        let snapshot = voter.disk.snapshot();
        if voter.disk.log_end() < snapshot {
            voter.write(Record::Replace);
        }
        let own = voter.key();
        let until = now + voter.election_timeout();
        voter.state = match (voter.disk.leader, voter.disk.vote.voted) {
            (Some(leader), _) if leader == own.id => State::Resigned {
                until,
                acknowledged: BTreeSet::new(),
                successors: Vec::new(),
            },
            // a voter that has since been removed cannot vote for itself
            (_, Some(voted)) if voted == own && voter.is_voter() => {
                State::Candidate(voter.election(until, 1))
            }
            (Some(_), _) => voter.follower(),
            (None, _) => State::Unattached { until },
        };
        voter
    }

    pub(crate) fn step(&mut self, now: Duration, input: Input) -> Result<Step, String> {
        self.now = self.now.max(now);
        self.expire_calls();
        match input {
            Input::Tick | Input::Persisted(_) => {}
            Input::Request { context, request } => self.on_request(context, request)?,
            Input::Response { call, response } => {
                if let Some((peer, _)) = self.in_flight.remove(&call) {
                    self.on_response(peer, response)?;
                }
            }
            Input::Failed { call, .. } => {
                if let Some((peer, _)) = self.in_flight.remove(&call) {
                    self.back_off_from(peer);
                }
            }
            Input::Append { context, batches } => self.append_as_leader(context, batches),
            Input::SnapshotTaken(snapshot) => self.store_snapshot(snapshot),
            Input::Change { context, change } => {
                let result = self.change(change);
                self.pending
                    .output
                    .changes
                    .push(ChangeResult { context, result });
            }
            Input::Resign => {
                if let State::Leader(leader) = &mut self.state {
                    leader.is_resigning = true;
                }
            }
        }
        self.poll();
        self.apply_committed();
        Ok(std::mem::take(&mut self.pending))
    }

    pub(crate) fn epoch_state(&self) -> EpochState {
        let role = match &self.state {
            State::Unattached { .. } => RoleKind::Unattached,
            State::Prospective(_) => RoleKind::Prospective,
            State::Candidate(_) => RoleKind::Candidate,
            State::Follower { .. } => RoleKind::Follower,
            State::Leader(_) => RoleKind::Leader,
            State::Resigned { .. } => RoleKind::Resigned,
        };
        EpochState {
            role,
            epoch: self.epoch(),
            leader: self.disk.leader,
        }
    }

    pub(crate) fn committed(&self) -> i64 {
        self.applied
    }

    pub(crate) fn next_tick(&self) -> Duration {
        let own = match &self.state {
            State::Unattached { until } | State::Follower { until, .. } if self.is_voter() => {
                *until
            }
            State::Unattached { .. } | State::Follower { .. } => Duration::MAX,
            State::Prospective(election) | State::Candidate(election) => election.until,
            State::Leader(leader) => leader.next_deadline(self),
            State::Resigned { until, .. } => *until,
        };
        let in_flight = self.in_flight.values().map(|(_, until)| *until);
        in_flight
            .chain(self.backoffs.values().copied())
            .fold(own, Duration::min)
    }

    // Accessors

    fn key(&self) -> ReplicaKey {
        self.config.own.key
    }

    fn epoch(&self) -> i32 {
        self.disk.vote.epoch
    }

    fn quorum(&self) -> Quorum {
        let quorums = self.disk.quorums_from(i64::MAX, &self.formatted);
        quorums[quorums.len() - 1].clone()
    }

    fn is_voter(&self) -> bool {
        self.quorum().voters.has(self.key())
    }

    fn election_timeout(&mut self) -> Duration {
        let min = self.config.election_timeout;
        min + self.below(min)
    }

    fn below(&mut self, limit: Duration) -> Duration {
        let limit = u64::try_from(limit.as_micros()).unwrap();
        Duration::from_micros(self.random.below(limit))
    }

    // States

    fn write(&mut self, record: Record) {
        self.disk.apply(record.clone()).unwrap();
        self.pending.records.push(record);
    }

    fn write_vote(&mut self, epoch: i32, voted: Option<ReplicaKey>, leader: Option<i32>) {
        self.write(Record::Vote(Vote { epoch, voted }, leader));
    }

    fn election(&self, until: Duration, retries: u32) -> Election {
        Election {
            until,
            votes: BTreeMap::from([(self.key().id, true)]),
            retries,
            is_backing_off: false,
        }
    }

    fn follower(&self) -> State {
        State::Follower {
            until: self.now + self.config.fetch_timeout,
            has_fetched: false,
            snapshot: None,
        }
    }

    fn transition_to(&mut self, state: State) {
        self.fail_held_fetches();
        self.state = state;
        self.in_flight.clear();
        self.backoffs.clear();
    }

    fn become_unattached(&mut self, epoch: i32) {
        let random = self.now + self.election_timeout();
        let until = match &self.state {
            State::Unattached { until } | State::Resigned { until, .. } => *until,
            State::Candidate(election) => election.until,
            State::Prospective(election) if !self.is_lost(election) => election.until,
            State::Prospective(_) | State::Follower { .. } | State::Leader(_) => random,
        };
        let voted = self.disk.vote.voted.filter(|_| epoch == self.epoch());
        self.write_vote(epoch, voted, None);
        self.transition_to(State::Unattached { until });
    }

    fn become_follower(&mut self, epoch: i32, leader: i32) -> Result<(), String> {
        if leader == self.key().id {
            return Err(format!("it is named as its own leader in epoch {epoch}"));
        }
        let voted = self.disk.vote.voted.filter(|_| epoch == self.epoch());
        self.write_vote(epoch, voted, Some(leader));
        let state = self.follower();
        self.transition_to(state);
        Ok(())
    }

    fn become_prospective(&mut self, retries: u32) {
        let until = self.now + self.election_timeout();
        let election = self.election(until, retries);
        self.transition_to(State::Prospective(election));
    }

    /// Processes the epoch and leader that another node reports.
    fn maybe_transition(&mut self, epoch: i32, leader: Option<i32>) -> Result<(), String> {
        let own = self.key().id;
        let (is_leader, known) = (matches!(self.state, State::Leader(_)), self.disk.leader);
        let is_consistent = match leader {
            Some(leader) if leader == own => is_leader,
            Some(_) => epoch != self.epoch() || known.is_none() || known == leader,
            None => true,
        };
        if !is_consistent {
            return Err(format!(
                "leader {leader:?} of epoch {epoch} is named, and {known:?} of {} is known",
                self.epoch()
            ));
        }
        match leader {
            Some(leader) if epoch > self.epoch() || known.is_none() => {
                self.become_follower(epoch, leader)
            }
            None if epoch > self.epoch() => {
                self.become_unattached(epoch);
                Ok(())
            }
            Some(_) | None => Ok(()),
        }
    }

    fn is_lost(&self, election: &Election) -> bool {
        let voters = self.quorum().voters;
        let refused = election.votes.values().filter(|granted| !**granted).count();
        voters.len() - refused < voters.len() / 2 + 1
    }

    fn is_won(&self, election: &Election) -> bool {
        let granted = election.votes.values().filter(|granted| **granted).count();
        granted > self.quorum().voters.len() / 2
    }

    // Timers

    fn poll(&mut self) {
        while self.poll_once() {}
    }

    /// Whether the state changed.
    fn poll_once(&mut self) -> bool {
        let (now, is_voter) = (self.now, self.is_voter());
        match &self.state {
            State::Unattached { until } | State::Follower { until, .. }
                if is_voter && now >= *until =>
            {
                self.become_prospective(1);
                return true;
            }
            State::Unattached { .. } if self.quorum().voters.is_only(self.key()) => {
                self.become_prospective(1);
                return true;
            }
            State::Unattached { .. } => self.fetch(Peer::Any),
            State::Follower { .. } => self.poll_follower(),
            State::Prospective(_) | State::Candidate(_) => return self.poll_election(),
            State::Leader(_) => return self.poll_leader(),
            State::Resigned { until, .. } if now >= *until => {
                self.become_unattached(self.epoch() + 1);
                return true;
            }
            State::Resigned {
                acknowledged,
                successors,
                ..
            } => {
                let (acknowledged, successors) = (acknowledged.clone(), successors.clone());
                let (epoch, leader) = (self.epoch(), self.key().id);
                for id in self.others(|id| !acknowledged.contains(&id)) {
                    self.send_request(
                        Peer::Node(id),
                        Request::EndEpoch {
                            epoch,
                            leader,
                            successors: successors.clone(),
                        },
                    );
                }
            }
        }
        false
    }

    fn others(&self, is_selected: impl Fn(i32) -> bool) -> Vec<i32> {
        let (own, voters) = (self.key().id, self.quorum().voters);
        voters
            .ids()
            .filter(|id| *id != own && is_selected(*id))
            .collect()
    }

    fn poll_election(&mut self) -> bool {
        let (State::Prospective(election) | State::Candidate(election)) = &self.state else {
            return false;
        };
        let is_pre_vote = matches!(self.state, State::Prospective(_));
        let (is_won, is_lost) = (self.is_won(election), self.is_lost(election));
        let (has_timed_out, retries) = (self.now >= election.until, election.retries);
        if is_won && is_pre_vote {
            let until = self.now + self.election_timeout();
            self.write_vote(self.epoch() + 1, Some(self.key()), None);
            let election = self.election(until, retries);
            self.transition_to(State::Candidate(election));
            return true;
        }
        if is_won {
            self.become_leader();
            return false;
        }
        if is_pre_vote && (is_lost || has_timed_out) {
            match self.disk.leader {
                Some(leader) => self.become_follower(self.epoch(), leader).unwrap(),
                None => self.become_unattached(self.epoch()),
            }
            return true;
        }
        if has_timed_out {
            self.become_prospective(retries + 1);
            return true;
        }
        if is_lost {
            self.back_off(retries);
            return false;
        }
        let responded: BTreeSet<i32> = election.votes.keys().copied().collect();
        for id in self.others(|id| !responded.contains(&id)) {
            let request = self.vote_request(id, is_pre_vote);
            self.send_request(Peer::Node(id), request);
        }
        false
    }

    /// A candidate that has lost retries after a random, growing backoff.
    fn back_off(&mut self, retries: u32) {
        let max_backoff = self.config.election_backoff_max;
        let wait = self
            .below(max_backoff / 5 * 2_u32.pow(retries.min(10)))
            .min(max_backoff);
        let now = self.now;
        if let State::Candidate(election) = &mut self.state
            && !std::mem::replace(&mut election.is_backing_off, true)
        {
            election.until = now + wait;
        }
    }

    fn poll_follower(&mut self) {
        let Some(leader) = self.disk.leader else {
            return;
        };
        let State::Follower { snapshot, .. } = &self.state else {
            return;
        };
        let leader = Peer::Node(leader);
        if self.backoffs.contains_key(&leader) {
            self.fetch(Peer::Any);
        } else if let Some((id, bytes)) = snapshot {
            let request = Request::FetchSnapshot {
                replica: self.key(),
                epoch: self.epoch(),
                snapshot: *id,
                position: bytes.len(),
            };
            if self.in_flight.is_empty() {
                self.send_request(leader, request);
            }
        } else {
            self.fetch(leader);
        }
    }

    // Outbound requests

    fn send_request(&mut self, to: Peer, request: Request) {
        let is_in_flight = self.in_flight.values().any(|(peer, _)| *peer == to);
        if is_in_flight || self.backoffs.contains_key(&to) {
            return;
        }
        self.last_call += 1;
        let call = self.last_call;
        self.in_flight
            .insert(call, (to, self.now + self.config.request_timeout));
        self.pending.output.calls.push(Call { call, to, request });
    }

    fn fetch(&mut self, from: Peer) {
        if !self.in_flight.is_empty() {
            return;
        }
        let request = Request::Fetch(FetchRequest {
            replica: self.key(),
            epoch: self.epoch(),
            log_end: self.disk.end(),
            high_watermark: self.high_watermark.unwrap_or(-1),
            wait: self.config.fetch_wait,
        });
        self.send_request(from, request);
    }

    fn vote_request(&self, voter: i32, pre_vote: bool) -> Request {
        let voters = self.quorum().voters;
        let key = voters.get(voter).map(|voter| voter.key);
        Request::Vote(VoteRequest {
            epoch: self.epoch(),
            candidate: self.key(),
            voter: key.filter(|key| key.directory != raft::DirectoryId::NONE),
            log_end: self.disk.end(),
            pre_vote,
        })
    }

    fn back_off_from(&mut self, peer: Peer) {
        self.backoffs
            .insert(peer, self.now + self.config.retry_backoff);
    }

    fn expire_calls(&mut self) {
        let now = self.now;
        self.backoffs.retain(|_, until| *until > now);
        let late = self.in_flight.extract_if(.., |_, (_, until)| *until <= now);
        let again = now + self.config.retry_backoff;
        self.backoffs
            .extend(late.map(|(_, (peer, _))| (peer, again)));
    }

    // The log

    fn store_snapshot(&mut self, snapshot: raft::Snapshot) {
        let before = self.disk.snapshot().offset;
        if snapshot.end.offset > before && snapshot.end.offset <= self.applied {
            self.write(Record::Snapshot(snapshot));
            self.write(Record::Compact(before, 0));
        }
    }

    /// Gives the state machine everything that is committed.
    fn apply_committed(&mut self) {
        let committed = self.high_watermark.unwrap_or(0);
        let snapshot = self.disk.snapshot();
        if self.applied < snapshot.offset {
            self.applied = snapshot.offset;
            self.pending.output.install = self.disk.snapshots.last().cloned();
        }
        let batches: Vec<Batch> = self.disk.read(self.applied, committed, usize::MAX);
        self.applied = batches
            .last()
            .map_or(self.applied, |batch| batch.next_offset);
        self.pending.output.committed.extend(batches);
    }
}
