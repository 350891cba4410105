//! How the Kafka model handles requests.

use bytes::Bytes;
use raft::{
    DirectoryId, FetchRequest, Outcome, Position, Rejection, ReplicaKey, Reply, Request, Response,
    VoteRequest,
};

use super::{KafkaVoter, State};

impl KafkaVoter {
    fn build_reply(&self, context: u64, outcome: Outcome) -> Reply {
        let response = Response {
            epoch: self.epoch(),
            leader: self
                .disk
                .leader
                .filter(|leader| Some(*leader) != self.sender),
            outcome,
        };
        Reply { context, response }
    }

    pub(super) fn reply(&mut self, context: u64, outcome: Outcome) {
        let reply = self.build_reply(context, outcome);
        self.pending.output.replies.push(reply);
    }

    /// Does not wait for the disk.
    pub(super) fn reply_early(&mut self, context: u64, outcome: Outcome) {
        let reply = self.build_reply(context, outcome);
        self.pending.early.push(reply);
    }

    pub(super) fn on_request(&mut self, context: u64, request: Request) -> Result<(), String> {
        self.sender = match &request {
            Request::Vote(request) => Some(request.candidate.id),
            Request::Fetch(request) => Some(request.replica.id),
            Request::BeginEpoch { .. }
            | Request::EndEpoch { .. }
            | Request::FetchSnapshot { .. } => None,
        };
        let outcome = match request {
            Request::Vote(request) => self.on_vote(&request),
            Request::BeginEpoch {
                epoch,
                leader,
                voter,
            } => match self.validate_voter_request(epoch, leader) {
                Err(rejection) => Err(rejection),
                Ok(()) => {
                    self.maybe_transition(epoch, Some(leader))?;
                    self.check_recipient(voter).map(|()| Outcome::Acknowledged)
                }
            },
            Request::EndEpoch {
                epoch,
                leader,
                successors,
            } => match self.validate_voter_request(epoch, leader) {
                Err(rejection) => Err(rejection),
                Ok(()) => {
                    self.maybe_transition(epoch, Some(leader))?;
                    self.on_end_epoch(leader, &successors);
                    Ok(Outcome::Acknowledged)
                }
            },
            Request::Fetch(request) => match self.on_fetch(context, &request) {
                None => return Ok(()),
                Some(outcome) => outcome,
            },
            Request::FetchSnapshot {
                replica,
                epoch,
                snapshot,
                position,
            } => self.on_fetch_snapshot(replica, epoch, snapshot, position),
        };
        self.reply(context, outcome.unwrap_or_else(Outcome::Rejected));
        Ok(())
    }

    fn validate_voter_request(&self, epoch: i32, node: i32) -> Result<(), Rejection> {
        if epoch < self.epoch() {
            return Err(Rejection::FencedEpoch);
        }
        if node < 0 {
            Err(Rejection::Invalid)
        } else {
            Ok(())
        }
    }

    fn check_recipient(&self, voter: Option<ReplicaKey>) -> Result<(), Rejection> {
        let static_key = ReplicaKey {
            directory: DirectoryId::NONE,
            ..self.key()
        };
        match voter {
            Some(voter) if voter != self.key() && voter != static_key => {
                Err(Rejection::InvalidVoterKey)
            }
            Some(_) | None => Ok(()),
        }
    }

    fn on_vote(&mut self, request: &VoteRequest) -> Result<Outcome, Rejection> {
        let VoteRequest {
            epoch,
            candidate,
            log_end,
            pre_vote,
            ..
        } = *request;
        if log_end.offset < 0 || log_end.epoch < 0 || log_end.epoch > epoch {
            return Err(Rejection::Invalid);
        }
        self.validate_voter_request(epoch, candidate.id)?;
        if epoch > self.epoch() {
            self.become_unattached(epoch);
        }
        self.check_recipient(request.voter)?;
        let is_possible = pre_vote || log_end.epoch < epoch;
        let is_up_to_date = is_possible && log_end >= self.disk.end();
        let granted = match (&self.state, self.disk.vote.voted) {
            (State::Leader(_), _) => false,
            (State::Follower { has_fetched, .. }, _) => pre_vote && is_up_to_date && !has_fetched,
            (State::Candidate(_) | State::Resigned { .. }, _) => pre_vote && is_up_to_date,
            (State::Unattached { .. } | State::Prospective(_), _) if pre_vote => is_up_to_date,
            (State::Unattached { .. } | State::Prospective(_), Some(voted)) => {
                let is_known = voted.directory != DirectoryId::NONE;
                voted.id == candidate.id && (!is_known || voted.directory == candidate.directory)
            }
            (State::Unattached { .. } | State::Prospective(_), None) => {
                is_up_to_date && self.disk.leader.is_none()
            }
        };
        if granted && !pre_vote && self.disk.vote.voted.is_none() {
            self.write_vote(epoch, Some(candidate), self.disk.leader);
            let until = self.now + self.election_timeout();
            let own = self.key().id;
            match &mut self.state {
                State::Unattached { until: due } => *due = until,
                State::Prospective(election) => {
                    election.until = until;
                    election.votes.retain(|id, _| *id == own);
                }
                State::Candidate(_)
                | State::Follower { .. }
                | State::Leader(_)
                | State::Resigned { .. } => {}
            }
        }
        Ok(Outcome::Vote { granted })
    }

    /// Handles a leader's resignation: shortens the fetch timeout according to this follower's rank among the
    /// successors.
    fn on_end_epoch(&mut self, leader: i32, successors: &[ReplicaKey]) {
        let own = self.key();
        let (max_backoff, now) = (self.config.election_backoff_max, self.now);
        let rank = successors.iter().position(|key| *key == own);
        let wait = match (rank, successors.len()) {
            (Some(0), _) => std::time::Duration::ZERO,
            (Some(rank), count) => {
                let first = max_backoff / 2_u32.pow(u32::try_from(count - 1).unwrap());
                max_backoff.min(first * 2_u32.pow(u32::try_from(rank - 1).unwrap()))
            }
            (None, _) => max_backoff,
        };
        if let State::Follower { until, .. } = &mut self.state
            && self.disk.leader == Some(leader)
        {
            *until = now + wait;
        }
    }

    fn check_is_leader(&self, epoch: i32) -> Result<(), Rejection> {
        if epoch < self.epoch() {
            Err(Rejection::FencedEpoch)
        } else if epoch > self.epoch() {
            Err(Rejection::UnknownEpoch)
        } else if matches!(self.state, State::Leader(_)) {
            Ok(())
        } else {
            Err(Rejection::NotLeader)
        }
    }

    /// Returns `None` if the fetch is held, and gets its response when there is new data.
    fn on_fetch(
        &mut self,
        context: u64,
        request: &FetchRequest,
    ) -> Option<Result<Outcome, Rejection>> {
        let end = request.log_end;
        if end.offset < 0 || end.epoch < 0 || end.epoch > request.epoch {
            return Some(Err(Rejection::Invalid));
        }
        if let Err(rejection) = self.check_is_leader(request.epoch) {
            return Some(Err(rejection));
        }
        let (start, snapshot) = (self.disk.log_start, self.disk.snapshot());
        let is_before_start = end.offset < start.offset
            || end.epoch < start.epoch
            || (end.offset == start.offset && end.epoch != start.epoch);
        if (end.offset == 0 && snapshot.offset > 0) || (start.offset > 0 && is_before_start) {
            return Some(Ok(Outcome::Snapshot(snapshot)));
        }
        let common = self.disk.end_of_epoch(end.epoch);
        if end.offset > 0 && (common.epoch != end.epoch || common.offset < end.offset) {
            return Some(Ok(Outcome::Diverging(common)));
        }
        self.record_fetch(request.replica, end.offset);
        self.hold_fetch(context, *request);
        self.complete_fetches(false);
        None
    }

    /// The simulated shell adds the bytes from disk.
    fn on_fetch_snapshot(
        &mut self,
        replica: ReplicaKey,
        epoch: i32,
        snapshot: Position,
        position: usize,
    ) -> Result<Outcome, Rejection> {
        self.check_is_leader(epoch)?;
        self.record_contact(replica);
        Ok(Outcome::SnapshotPart {
            snapshot,
            position,
            size: 0,
            bytes: Bytes::new(),
        })
    }
}
