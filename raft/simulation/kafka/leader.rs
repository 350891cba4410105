//! The leader role of the Kafka model: it commits, announces its epoch, holds fetches, and changes the voters.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use raft::{
    Batch, ChangeError, ControlRecord, ControlRecords, FetchRequest, Outcome, Peer, Rejection,
    ReplicaKey, Request, VoterChange, VoterSet,
};

use super::super::application::Records;
use super::super::stored::Record;
use super::{KafkaVoter, State};

#[derive(Debug)]
pub(super) struct Leader {
    start: i64,
    /// It has appended nothing yet, because its election state must be written first.
    is_new: bool,
    /// For each replica that fetches: its log end offset, and when it reported that.
    ends: BTreeMap<ReplicaKey, (i64, Duration)>,
    caught_up: BTreeSet<ReplicaKey>,
    fetched_voters: BTreeSet<i32>,
    resigns_at: Duration,
    announces_at: Duration,
    held: Vec<(u64, FetchRequest, Duration)>,
    pub(super) is_resigning: bool,
}

impl Leader {
    pub(super) fn next_deadline(&self, voter: &KafkaVoter) -> Duration {
        let held = self.held.iter().map(|(_, _, until)| *until);
        let quorum = if voter.quorum().voters.is_only(voter.key()) {
            Duration::MAX
        } else {
            self.resigns_at
        };
        held.fold(self.announces_at.min(quorum), Duration::min)
    }
}

impl KafkaVoter {
    fn check_quorum_deadline(&self) -> Duration {
        self.now + self.config.fetch_timeout * 3 / 2
    }

    pub(super) fn become_leader(&mut self) {
        let (epoch, own) = (self.epoch(), self.key());
        self.write_vote(epoch, Some(own), Some(own.id));
        let leader = Leader {
            start: self.disk.end().offset,
            is_new: true,
            ends: BTreeMap::new(),
            caught_up: BTreeSet::new(),
            fetched_voters: BTreeSet::new(),
            resigns_at: self.check_quorum_deadline(),
            announces_at: self.now,
            held: Vec::new(),
            is_resigning: false,
        };
        self.high_watermark = None;
        self.transition_to(State::Leader(leader));
    }

    fn begin_epoch(&mut self) {
        let own = self.config.own.clone();
        let quorum = self.quorum();
        let mut records = vec![ControlRecord::LeaderChange {
            leader: own.key.id,
            voters: quorum.voters.ids().collect(),
            granting: Vec::new(),
        }];
        let is_known = quorum.voters.get(own.key.id) == Some(&own);
        let is_first = self.disk.quorums_from(i64::MIN, &self.formatted).len() == 1
            && self.disk.snapshots.is_empty();
        if quorum.kraft_version > 0 && (is_first || !is_known) {
            records.push(ControlRecord::KraftVersion(quorum.kraft_version));
            records.push(ControlRecord::Voters(quorum.voters.with(own).into()));
        }
        self.append_control(&records);
    }

    fn append_control(&mut self, records: &[ControlRecord]) {
        let (base_offset, epoch) = (self.disk.end().offset, self.epoch());
        let (mut kraft_version, mut voters) = (None, None);
        for record in records {
            match record {
                ControlRecord::LeaderChange { .. } => {}
                ControlRecord::KraftVersion(version) => kraft_version = Some(*version),
                ControlRecord::Voters(set) => voters = Some(set.clone()),
            }
        }
        let configured = self.formatted.clone();
        let bytes = Records { configured }.batch(base_offset, epoch, records);
        self.append(Batch {
            base_offset,
            next_offset: base_offset + i64::try_from(records.len()).unwrap(),
            epoch,
            kraft_version,
            voters,
            bytes,
        });
    }

    /// Appends a batch, counts it towards the high watermark, and responds to held fetches, all before it is durable.
    fn append(&mut self, batch: Batch) {
        self.write(Record::Batch(batch));
        self.advance();
        self.complete_fetches(true);
    }

    pub(super) fn append_as_leader(&mut self, context: u64, batches: Vec<Batch>) {
        let end = self.disk.end().offset;
        let is_next = batches
            .first()
            .is_some_and(|batch| batch.base_offset == end);
        if !matches!(self.state, State::Leader(_)) || !is_next {
            self.pending.output.rejected_append = Some(context);
            return;
        }
        batches.into_iter().for_each(|batch| self.append(batch));
    }

    /// Records that a replica's log matches this one up to `log_end`.
    pub(super) fn record_fetch(&mut self, replica: ReplicaKey, log_end: i64) {
        let (now, end) = (self.now, self.disk.end().offset);
        if let State::Leader(leader) = &mut self.state {
            leader.ends.insert(replica, (log_end, now));
            if log_end >= end {
                leader.caught_up.insert(replica);
            }
        }
        self.record_contact(replica);
        self.advance();
    }

    /// Check quorum: a majority must fetch, or the leader resigns.
    pub(super) fn record_contact(&mut self, replica: ReplicaKey) {
        let (voters, own, check_quorum_deadline) = (
            self.quorum().voters,
            self.key(),
            self.check_quorum_deadline(),
        );
        let needed = voters.len() / 2 + 1 - usize::from(voters.has(own));
        if let State::Leader(leader) = &mut self.state {
            if voters.has(replica) {
                leader.fetched_voters.insert(replica.id);
            }
            if leader.fetched_voters.len() >= needed {
                leader.fetched_voters.clear();
                leader.resigns_at = check_quorum_deadline;
            }
        }
    }

    fn advance(&mut self) {
        let (voters, own, end) = (self.quorum().voters, self.key(), self.disk.end().offset);
        let State::Leader(leader) = &self.state else {
            return;
        };
        let of = |voter: &raft::Voter| {
            let known = leader.ends.iter().filter(|(key, _)| voter.is(**key));
            let latest = known.max_by_key(|(_, (_, at))| *at);
            latest.map_or(-1, |(_, (end, _))| *end)
        };
        let mut ends: Vec<i64> = voters
            .iter()
            .map(|voter| if voter.is(own) { end } else { of(voter) })
            .collect();
        ends.sort_unstable();
        ends.reverse();
        let reached = ends.get(ends.len() / 2).copied();
        let reached = reached.filter(|offset| *offset > leader.start);
        if reached > self.high_watermark {
            self.high_watermark = reached;
            self.complete_fetches(true);
        }
    }

    pub(super) fn hold_fetch(&mut self, context: u64, request: FetchRequest) {
        let until = self.now + request.wait;
        if let State::Leader(leader) = &mut self.state {
            leader.held.push((context, request, until));
        }
    }

    /// Responds to the held fetches that have new data or have timed out.
    pub(super) fn complete_fetches(&mut self, is_early: bool) {
        let (now, end) = (self.now, self.disk.end().offset);
        let high_watermark = self.high_watermark.unwrap_or(-1);
        let State::Leader(leader) = &mut self.state else {
            return;
        };
        let is_due = |(_, request, until): &(u64, FetchRequest, Duration)| {
            request.log_end.offset < end || request.high_watermark < high_watermark || *until <= now
        };
        let due: Vec<_> = leader
            .held
            .iter()
            .filter(|held| is_due(held))
            .copied()
            .collect();
        leader.held.retain(|held| !is_due(held));
        for (context, request, _) in due {
            let from = request.log_end.offset;
            let batches = self.disk.read(from, i64::MAX, 3);
            let records = Outcome::Records {
                high_watermark,
                from,
                batches,
            };
            if is_early {
                self.reply_early(context, records)
            } else {
                self.reply(context, records)
            }
        }
    }

    pub(super) fn fail_held_fetches(&mut self) {
        if let State::Leader(leader) = &mut self.state {
            let held = std::mem::take(&mut leader.held);
            for (context, _, _) in held {
                self.reply(context, Outcome::Rejected(Rejection::NotLeader));
            }
        }
    }

    /// Whether the state changed.
    pub(super) fn poll_leader(&mut self) -> bool {
        if let State::Leader(leader) = &mut self.state
            && std::mem::take(&mut leader.is_new)
        {
            self.begin_epoch();
        }
        self.complete_fetches(false);
        let (now, own, voters) = (self.now, self.key(), self.quorum().voters);
        let is_removed = !voters.has(own) && self.is_quorum_committed();
        let State::Leader(leader) = &mut self.state else {
            return false;
        };
        let has_lost_quorum = now >= leader.resigns_at && !voters.is_only(own);
        if has_lost_quorum || leader.is_resigning || is_removed {
            let end = |key: ReplicaKey| leader.ends.get(&key).map_or(-1, |(end, _)| *end);
            let mut successors: Vec<ReplicaKey> = voters.iter().map(|voter| voter.key).collect();
            successors.retain(|key| key.id != own.id);
            successors.sort_by_key(|key| -end(*key));
            let until = now + self.election_timeout();
            self.transition_to(State::Resigned {
                until,
                acknowledged: BTreeSet::new(),
                successors,
            });
            return true;
        }
        if now >= leader.announces_at {
            leader.announces_at = now + self.config.fetch_timeout / 2;
            let epoch = self.epoch();
            for voter in voters.iter().filter(|voter| voter.key.id != own.id) {
                let is_known = voter.key.directory != raft::DirectoryId::NONE;
                self.send_request(
                    Peer::Node(voter.key.id),
                    Request::BeginEpoch {
                        epoch,
                        leader: own.id,
                        voter: is_known.then_some(voter.key),
                    },
                );
            }
        }
        false
    }

    // Changes of the voters

    fn is_quorum_committed(&self) -> bool {
        let last = self
            .disk
            .batches
            .iter()
            .rfind(|batch| batch.voters.is_some());
        let end = last.map_or(0, |batch| batch.next_offset);
        self.high_watermark
            .is_some_and(|committed| end <= committed)
    }

    pub(super) fn change(&mut self, change: VoterChange) -> Result<(), ChangeError> {
        let State::Leader(leader) = &self.state else {
            return Err(ChangeError::NotLeader);
        };
        let quorum = self.quorum();
        if !self.is_quorum_committed() {
            return Err(ChangeError::Pending);
        }
        if quorum.kraft_version == 0 {
            return Err(ChangeError::Version(0));
        }
        let voters: VoterSet = match change {
            VoterChange::Add { voter, .. } if quorum.voters.get(voter.key.id).is_some() => {
                return Err(ChangeError::Duplicate(voter.key.id));
            }
            VoterChange::Add { voter, .. } if !leader.caught_up.contains(&voter.key) => {
                return Err(ChangeError::NotCaughtUp(voter.key));
            }
            VoterChange::Add { voter, .. } => quorum.voters.with(voter),
            VoterChange::Remove(key) | VoterChange::Update(raft::Voter { key, .. })
                if !quorum.voters.has(key) =>
            {
                return Err(ChangeError::NotFound(key));
            }
            VoterChange::Remove(_) if quorum.voters.len() == 1 => {
                return Err(ChangeError::LastVoter);
            }
            VoterChange::Remove(key) => quorum.voters.without(key.id),
            VoterChange::Update(voter) => quorum.voters.with(voter),
            VoterChange::Upgrade(_) => return Ok(()),
        };
        self.append_control(&[ControlRecord::Voters(voters.into())]);
        Ok(())
    }
}
