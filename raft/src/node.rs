//! The state machine of one quorum member: it takes an input and returns the resulting actions.
//!
//! Pure. This module has the rules that all roles share: how a node reacts to the epoch and leader in another node's
//! message.

use std::time::Duration;

use crate::batch::{ControlRecords, EPOCH_MAX};
use crate::config::{Config, RandomSource};
use crate::input::Input;
use crate::message::{Outcome, Peer, Rejection, Request, Response, VoteRequest};
use crate::output::{ChangeError, ChangeResult, EpochState, Output, ProtocolError};
use crate::quorum::ReplicaKey;
use crate::recovery::{RecoveredState, RecoveryError, recover_log};
use crate::replica::Replica;
use crate::role::elections::Election;
use crate::role::follower::Follower;
use crate::role::leader::Leader;
use crate::role::resigned::Resigned;
use crate::role::unattached::Unattached;
use crate::role::{Role, Transition, voting};
use crate::status::Status;

/// A voter, or an observer that may become one.
#[derive(Debug)]
pub struct Node {
    replica: Replica,
    role: Role,
}

impl Node {
    /// Creates a node from its recovered state. It starts without a leader, and never leads an epoch that it has led
    /// before.
    ///
    /// # Errors
    /// The recovered state is inconsistent.
    pub fn new(
        config: Config,
        recovered: RecoveredState,
        random: Box<dyn RandomSource>,
        records: Box<dyn ControlRecords>,
        now: Duration,
    ) -> Result<Self, RecoveryError> {
        let vote = recovered.vote;
        let (log, has_leftover) = recover_log(recovered)?;
        let mut replica = Replica::new(config, vote, log, random, records, now);
        if has_leftover {
            replica.replace_log();
        }
        let deadline = now + replica.election_timeout();
        let role = Role::Unattached(Unattached { deadline });
        Ok(Self { replica, role })
    }

    /// Processes one input at time `now`, which must not decrease.
    pub fn step(&mut self, now: Duration, input: Input) -> Output {
        let before = self.epoch_state();
        let replica = &mut self.replica;
        replica.now = replica.now.max(now);
        replica
            .calls
            .expire(replica.now, replica.config.retry_backoff);
        match input {
            Input::Tick => {}
            Input::Request { context, request } => self.on_request(context, request),
            Input::Response { call, response } => {
                if let Some(peer) = self.replica.calls.complete(call)
                    && let Err(protocol_error) = self.on_response(peer, response)
                {
                    self.replica.output.protocol_error = Some(protocol_error);
                    self.replica.back_off(peer);
                }
            }
            Input::Failed { call, is_gone } => self.on_failure(call, is_gone),
            Input::Persisted(persisted) => self.replica.complete(persisted.write),
            Input::Append { context, batches } => {
                let is_leader = matches!(self.role, Role::Leader(_));
                if !(is_leader && Leader::append(&mut self.replica, batches)) {
                    self.replica.output.rejected_append = Some(context);
                }
            }
            Input::SnapshotTaken(snapshot) => self.replica.store_snapshot(snapshot),
            Input::Change { context, change } => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.change(&mut self.replica, context, change);
                } else {
                    let result = Err(ChangeError::NotLeader);
                    let changed = ChangeResult { context, result };
                    self.replica.output.changes.push(changed);
                }
            }
            Input::Resign => {
                if let Role::Leader(leader) = &mut self.role {
                    leader.resign(&self.replica);
                }
            }
        }
        self.poll();
        let mut output = self.replica.finish_step();
        let after = self.epoch_state();
        output.epoch_state = (after != before).then_some(after);
        output
    }

    /// When the next [`Input::Tick`] is due at the latest.
    #[must_use]
    pub fn next_tick(&self) -> Duration {
        let deadline = match &self.role {
            Role::Leader(leader) => leader.next_deadline(&self.replica),
            Role::Resigned(resigned) => resigned.next_deadline(),
            Role::Follower(follower) if self.replica.can_be_candidate() => follower.deadline(),
            Role::Unattached(_) | Role::Prospective(_) | Role::Candidate(_)
                if self.replica.can_be_candidate() =>
            {
                self.role.election_deadline().unwrap_or(Duration::MAX)
            }
            Role::Follower(_) | Role::Unattached(_) | Role::Prospective(_) | Role::Candidate(_) => {
                Duration::MAX
            }
        };
        let call_deadline = self.replica.calls.next_deadline();
        call_deadline.unwrap_or(Duration::MAX).min(deadline)
    }

    /// Role, epoch and leader.
    #[must_use]
    pub fn epoch_state(&self) -> EpochState {
        EpochState {
            role: self.role.kind(),
            epoch: self.replica.epoch(),
            leader: self.replica.leader,
        }
    }

    /// The node's full state, for monitoring and `DescribeQuorum`.
    #[must_use]
    pub fn status(&self) -> Status {
        Status::of(&self.replica, &self.role)
    }

    // Roles

    /// Runs whatever is due, following role transitions until the role is stable.
    fn poll(&mut self) {
        loop {
            let replica = &mut self.replica;
            let next = match &mut self.role {
                Role::Unattached(unattached) => unattached.poll(replica),
                Role::Prospective(election) | Role::Candidate(election) => election.poll(replica),
                Role::Follower(follower) => follower.poll(replica),
                Role::Leader(leader) => leader.poll(replica),
                Role::Resigned(resigned) => resigned.poll(replica),
            };
            match next {
                Some(next) => self.transition_to(next),
                None => return,
            }
        }
    }

    fn transition_to(&mut self, next: Transition) {
        let replica = &mut self.replica;
        self.role = match next {
            Transition::Unattached { in_next_epoch } => {
                if in_next_epoch {
                    replica.enter_epoch(replica.epoch() + 1);
                }
                let deadline = replica.now + replica.election_timeout();
                Role::Unattached(Unattached { deadline })
            }
            Transition::Prospective => Role::Prospective(Election::new(replica, true)),
            Transition::Candidate => {
                replica.enter_epoch(replica.epoch() + 1);
                replica.vote_for(replica.key());
                Role::Candidate(Election::new(replica, false))
            }
            Transition::Leader { granting } => {
                Role::Leader(Box::new(Leader::new(replica, granting)))
            }
            Transition::Follower(leader) => Role::Follower(Follower::new(replica, leader)),
            Transition::Resigned => {
                let successors = match &self.role {
                    Role::Leader(leader) => leader.successors(replica),
                    Role::Unattached(_)
                    | Role::Prospective(_)
                    | Role::Candidate(_)
                    | Role::Follower(_)
                    | Role::Resigned(_) => Vec::new(),
                };
                Role::Resigned(Resigned::new(replica, successors))
            }
        };
        replica.calls.clear();
    }

    /// Processes the epoch and leader that another node reports.
    fn maybe_transition(&mut self, epoch: i32, leader: Option<i32>) -> Result<(), ProtocolError> {
        let own = self.replica.key().id;
        if epoch == self.replica.epoch()
            && let (Some(leader), Some(other)) = (self.replica.leader, leader)
            && leader != other
        {
            return Err(ProtocolError::TwoLeaders {
                epoch,
                leader,
                other,
            });
        }
        // other nodes may still name this node as leader from before its restart
        let leader = leader.filter(|leader| *leader != own);
        if epoch > self.replica.epoch() {
            self.become_unattached(epoch);
        }
        if let Some(leader) = leader
            && self.replica.leader.is_none()
            && epoch == self.replica.epoch()
        {
            self.replica.leader = Some(leader);
            self.transition_to(Transition::Follower(leader));
        }
        Ok(())
    }

    /// Moves to a higher epoch. A running election timer is not reset.
    fn become_unattached(&mut self, epoch: i32) {
        if let Role::Leader(leader) = &mut self.role {
            leader.step_down(&mut self.replica);
        }
        let replica = &mut self.replica;
        let deadline = self.role.election_deadline();
        let deadline = deadline.unwrap_or_else(|| replica.now + replica.election_timeout());
        replica.enter_epoch(epoch);
        self.role = Role::Unattached(Unattached { deadline });
        replica.calls.clear();
    }

    // Inbound requests

    fn on_request(&mut self, context: u64, request: Request) {
        let sender = request.sender();
        let outcome = match request {
            Request::Vote(request) => self.on_vote(&request),
            Request::BeginEpoch {
                epoch,
                leader,
                voter,
            } => self.on_leader_announcement(epoch, leader, voter),
            Request::EndEpoch {
                epoch,
                leader,
                successors,
            } => {
                let result = self.on_leader_announcement(epoch, leader, None);
                if let Role::Follower(follower) = &mut self.role
                    && follower.leader == leader
                    && result.is_ok()
                {
                    follower.on_end_epoch(&self.replica, &successors);
                }
                result
            }
            Request::Fetch(request) => {
                let end = request.log_end;
                if end.offset < 0 || end.epoch < 0 || end.epoch > request.epoch {
                    Err(Rejection::Invalid)
                } else if let Err(rejection) = self.check_is_leader(request.epoch) {
                    Err(rejection)
                } else {
                    if let Role::Leader(leader) = &mut self.role {
                        leader.on_fetch(&mut self.replica, context, request);
                    }
                    return;
                }
            }
            Request::FetchSnapshot {
                replica,
                epoch,
                snapshot,
                position,
            } => self.check_is_leader(epoch).map(|()| {
                if let Role::Leader(leader) = &mut self.role {
                    leader.followers.record_contact(&self.replica, replica);
                }
                Outcome::SnapshotPart {
                    snapshot,
                    position,
                    size: 0,
                    bytes: bytes::Bytes::new(),
                }
            }),
        };
        let outcome = outcome.unwrap_or_else(Outcome::Rejected);
        // Never name the sender as leader: it knows whether it leads. A Kafka node that led and then lost its disk
        // terminates when it is told that it is the leader.
        let leader = self.replica.leader.filter(|leader| *leader != sender);
        self.replica.reply_with_leader(leader, context, outcome);
    }

    fn check_is_leader(&self, epoch: i32) -> Result<(), Rejection> {
        match epoch.cmp(&self.replica.epoch()) {
            std::cmp::Ordering::Less => Err(Rejection::FencedEpoch),
            std::cmp::Ordering::Greater => Err(Rejection::UnknownEpoch),
            std::cmp::Ordering::Equal if matches!(self.role, Role::Leader(_)) => Ok(()),
            std::cmp::Ordering::Equal => Err(Rejection::NotLeader),
        }
    }

    fn on_vote(&mut self, request: &VoteRequest) -> Result<Outcome, Rejection> {
        voting::check(request)?;
        if request.epoch < self.replica.epoch() {
            return Err(Rejection::FencedEpoch);
        }
        if request.epoch > self.replica.epoch() {
            self.become_unattached(request.epoch);
        }
        self.check_recipient(request.voter)?;
        let granted = voting::grants(&self.replica, &self.role, request);
        if granted && !request.pre_vote && self.replica.voted().is_none() {
            self.replica.vote_for(request.candidate);
            self.transition_to(Transition::Unattached {
                in_next_epoch: false, // it waits for the winner's announcement
            });
        }
        Ok(Outcome::Vote { granted })
    }

    /// Handles `BeginQuorumEpoch`, and the part of `EndQuorumEpoch` that is the same.
    fn on_leader_announcement(
        &mut self,
        epoch: i32,
        leader: i32,
        voter: Option<ReplicaKey>,
    ) -> Result<Outcome, Rejection> {
        if epoch < self.replica.epoch() {
            return Err(Rejection::FencedEpoch);
        }
        if leader < 0 || epoch > EPOCH_MAX {
            return Err(Rejection::Invalid);
        }
        if let Err(protocol_error) = self.maybe_transition(epoch, Some(leader)) {
            self.replica.output.protocol_error = Some(protocol_error);
            return Err(Rejection::Unavailable);
        }
        self.check_recipient(voter)?;
        Ok(Outcome::Acknowledged)
    }

    /// Rejects a request intended for another node, or for the replica that had this node id before its disk was lost.
    fn check_recipient(&self, voter: Option<ReplicaKey>) -> Result<(), Rejection> {
        let is_recipient = voter.is_none_or(|voter| voter.matches(self.replica.key()));
        if is_recipient {
            Ok(())
        } else {
            Err(Rejection::InvalidVoterKey)
        }
    }

    // Responses to this node's requests

    fn on_response(&mut self, peer: Peer, response: Response) -> Result<(), ProtocolError> {
        let Response {
            epoch,
            leader,
            outcome,
        } = response;
        if epoch > EPOCH_MAX || leader.is_some_and(|leader| leader < 0) {
            return Err(ProtocolError::OutOfRange);
        }
        let rejection = outcome.rejection();
        if rejection.is_some() {
            self.replica.back_off(peer);
        }
        if epoch < self.replica.epoch() || rejection == Some(Rejection::UnknownEpoch) {
            return Ok(()); // the peer will learn of this epoch
        }
        let is_new_epoch = epoch > self.replica.epoch();
        let had_no_leader = self.replica.leader.is_none();
        self.maybe_transition(epoch, leader)?;
        if is_new_epoch || (had_no_leader && rejection.is_some()) {
            return Ok(());
        }
        match (&mut self.role, peer, outcome) {
            (Role::Follower(follower), Peer::Node(id), Outcome::Rejected(Rejection::NotLeader))
                if id == follower.leader =>
            {
                follower.on_leader_lost(&mut self.replica);
                Ok(())
            }
            (Role::Follower(follower), _, Outcome::Rejected(Rejection::SnapshotNotFound)) => {
                follower.abort_download(&self.replica);
                Ok(())
            }
            (_, _, Outcome::Rejected(Rejection::Invalid)) => Err(ProtocolError::RequestRejected),
            (Role::Follower(follower), _, outcome) => {
                follower.on_response(&mut self.replica, outcome)
            }
            (
                Role::Prospective(election) | Role::Candidate(election),
                Peer::Node(voter),
                Outcome::Vote { granted },
            ) => {
                election.record_vote(voter, granted);
                Ok(())
            }
            (Role::Resigned(resigned), Peer::Node(voter), Outcome::Acknowledged) => {
                resigned.on_acknowledged(voter);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn on_failure(&mut self, call: u64, is_gone: bool) {
        let replica = &mut self.replica;
        let Some(peer) = replica.calls.complete(call) else {
            return;
        };
        replica.back_off(peer);
        match (&mut self.role, peer) {
            (Role::Follower(follower), Peer::Node(id)) if is_gone && id == follower.leader => {
                follower.on_leader_lost(replica);
            }
            (Role::Candidate(election), Peer::Node(id)) if is_gone => {
                election.record_vote(id, false);
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use bytes::Bytes;

    use super::*;
    use crate::batch::{Batch, ControlRecord};
    use crate::quorum::{DirectoryId, Quorum, Voter, VoterSet};

    #[derive(Debug)]
    struct Plain;

    impl ControlRecords for Plain {
        fn batch(&mut self, _: i64, _: i32, records: &[ControlRecord]) -> Bytes {
            format!("{records:?}").into()
        }

        fn quorum_of(&self, _: &Bytes) -> Option<Quorum> {
            None
        }
    }

    #[derive(Debug)]
    struct Always(u64);

    impl RandomSource for Always {
        fn next_u64(&mut self) -> u64 {
            self.0
        }
    }

    #[test]
    fn a_quorum_of_one_leads_at_once_and_commits_what_is_durable() {
        let directory = DirectoryId(7);
        let own = Voter {
            key: ReplicaKey { id: 1, directory },
            endpoints: Vec::new(),
            kraft_versions: (0, 1),
        };
        let quorum = Quorum {
            kraft_version: 1,
            voters: Arc::new(VoterSet::new([own.clone()])),
        };
        let recovered = RecoveredState {
            quorum,
            ..RecoveredState::default()
        };
        let now = Duration::ZERO;
        let (random, records) = (Box::new(Always(1)), Box::new(Plain));
        let mut node = Node::new(Config::new(own), recovered, random, records, now).unwrap();
        let mut inputs = vec![Input::Tick];
        let mut applied = Vec::new();
        let mut has_written = false;
        while let Some(input) = inputs.pop() {
            let output = node.step(now, input);
            applied.extend(output.committed.iter().map(Batch::end));
            inputs.extend(
                output
                    .persist
                    .map(|write| Input::Persisted(write.persisted())),
            );
            let status = node.status();
            if status.committed == 3 && !std::mem::replace(&mut has_written, true) {
                let EpochState { epoch, .. } = status.epoch_state;
                let batch = Batch {
                    base_offset: 3,
                    next_offset: 5,
                    epoch,
                    kraft_version: None,
                    voters: None,
                    bytes: Bytes::from("two topics"),
                };
                let (context, batches) = (1, vec![batch]);
                inputs.push(Input::Append { context, batches });
            }
        }
        let offsets: Vec<i64> = applied.iter().map(|end| end.offset).collect();
        assert_eq!(offsets, [3, 5]);
    }
}
