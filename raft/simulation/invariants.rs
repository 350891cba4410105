//! The invariants, by name, checked after every event.
//!
//! | name | what it says |
//! |---|---|
//! | election-safety | one leader at most in an epoch |
//! | one-vote | a replica votes for one candidate in an epoch, whatever crashes come |
//! | leader-append-only | a leader never removes or replaces a batch of its own log |
//! | log-matching | batches with one offset and epoch are equal, and so is all before them |
//! | leader-completeness | a new leader holds every committed batch |
//! | state-machine-safety | every node applies the same batch at an offset, and a snapshot is the state it says |
//! | committed-durable | a committed batch is durable on a majority of the voters when it is first applied |
//! | persist-before-send | what a request or response promises is durable on its sender |
//! | contract | writes have no gaps, epochs and high watermarks never fall, each request gets one response, no correct message is reported as a protocol error |
//! | linearizable | writes have an order that respects real time: an acknowledged write comes before any that began later |
//! | kafka-lives | no message from a node terminates the process of a Kafka voter |
//! | progress | once the faults stop: a leader that commits, within three times the longest election timeout, the fetch timeout counted in; then writes, then equal logs |
//! | stability | once the faults stop and a leader is there, it stays |

use std::collections::{HashMap, HashSet};

use raft::{Batch, Call, Outcome, Position, ReplicaKey, Request, Response, RoleKind, Snapshot};

use super::application::{Application, digest};
use super::cluster::operation_of;
use super::server::Server;
use super::stored::Record;

/// A broken invariant.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) name: &'static str,
    pub(crate) detail: String,
}

pub(crate) fn broken(name: &'static str, detail: impl Into<String>) -> Violation {
    Violation {
        name,
        detail: detail.into(),
    }
}

/// The history of the whole simulation, against which the invariants are checked.
#[derive(Debug, Default)]
pub(crate) struct Invariants {
    leaders: HashMap<i32, i32>,
    votes: HashMap<(ReplicaKey, i32), ReplicaKey>,
    /// By offset and epoch: the batch's digest, and the position before it.
    batches: HashMap<(i64, i32), (u64, Position)>,
    /// The digests of committed batches by base offset, and the state after each by end offset.
    committed: HashMap<i64, u64>,
    states: HashMap<i64, Application>,
    committed_end: Position,
    /// Clients' writes that were committed.
    committed_writes: HashSet<u64>,
    /// Client writes that must never be committed.
    failed_writes: HashSet<u64>,
    pub(crate) voter_changes: u64,
}

impl Invariants {
    /// The end of everything that was ever committed.
    pub(crate) fn committed(&self) -> Position {
        self.committed_end
    }

    pub(crate) fn on_leader(&mut self, server: &Server, epoch: i32) -> Result<(), Violation> {
        let first = *self.leaders.entry(epoch).or_insert(server.id);
        if first != server.id {
            let detail = format!("{first} and {} lead epoch {epoch}", server.id);
            return Err(broken("election-safety", detail));
        }
        if server.written.holds(self.committed_end) {
            return Ok(());
        }
        let (id, end) = (server.id, server.written.end());
        let detail = format!(
            "{id} leads with {end:?} and without {:?}",
            self.committed_end
        );
        Err(broken("leader-completeness", detail))
    }

    /// Checks one part of a write before it is performed.
    pub(crate) fn on_record(
        &mut self,
        server: &Server,
        role: RoleKind,
        record: &Record,
    ) -> Result<(), Violation> {
        match record {
            Record::Truncate(to) if role == RoleKind::Leader => {
                let detail = format!("{} leads, and truncates to {to}", server.id);
                Err(broken("leader-append-only", detail))
            }
            Record::Snapshot(snapshot) => self.on_snapshot(server.id, snapshot),
            Record::Batch(batch) => {
                let seen = (digest(batch), server.written.end());
                let key = (batch.base_offset, batch.epoch);
                let first = *self.batches.entry(key).or_insert(seen);
                if first == seen {
                    return Ok(());
                }
                let detail = format!(
                    "{}: {batch:?} after {:?}, not {:?}",
                    server.id, seen.1, first.1
                );
                Err(broken("log-matching", detail))
            }
            Record::Vote(..) | Record::Truncate(_) | Record::Replace | Record::Compact(..) => {
                Ok(())
            }
        }
    }

    /// Checks a batch that is handed to an application. `is_durable` is called if no node has applied the batch before.
    pub(crate) fn on_apply(
        &mut self,
        server: i32,
        batch: &Batch,
        is_durable: impl FnOnce() -> bool,
    ) -> Result<(), Violation> {
        if let Some(known) = self.committed.get(&batch.base_offset) {
            if *known == digest(batch) {
                return Ok(());
            }
            let detail = format!("{server} applies another {batch:?}");
            return Err(broken("state-machine-safety", detail));
        }
        if batch.base_offset != self.committed_end.offset {
            let detail = format!("{server} skips to {batch:?}");
            return Err(broken("state-machine-safety", detail));
        }
        if !is_durable() {
            return Err(broken("committed-durable", format!("{server}: {batch:?}")));
        }
        if let Some(operation) = operation_of(batch)
            && (self.failed_writes.contains(&operation) || !self.committed_writes.insert(operation))
        {
            let detail = format!("write {operation} was rejected, or is committed twice");
            return Err(broken("linearizable", detail));
        }
        self.voter_changes += u64::from(batch.voters.is_some());
        self.committed.insert(batch.base_offset, digest(batch));
        let before = self.states.get(&self.committed_end.offset);
        let mut state = before.cloned().unwrap_or_default();
        state.apply(batch);
        self.committed_end = batch.end();
        self.states.insert(batch.next_offset, state);
        Ok(())
    }

    /// Records a write that was rejected, or whose offset another batch has taken.
    pub(crate) fn on_write_failed(&mut self, operation: u64) -> Result<(), Violation> {
        self.failed_writes.insert(operation);
        if self.committed_writes.contains(&operation) {
            let detail = format!("write {operation} failed, but is committed");
            return Err(broken("linearizable", detail));
        }
        Ok(())
    }

    /// Checks the state that a server has now, whichever way it got there.
    pub(crate) fn on_state(&self, server: i32, state: &Application) -> Result<(), Violation> {
        let expected = self.states.get(&state.end.offset);
        if expected == Some(state) || *state == Application::default() {
            return Ok(());
        }
        let detail = format!("{server} is in state {state:?}, not {expected:?}");
        Err(broken("state-machine-safety", detail))
    }

    pub(crate) fn on_snapshot(&self, server: i32, snapshot: &Snapshot) -> Result<(), Violation> {
        match Application::read(&snapshot.data) {
            Some(state) if state.end == snapshot.end => self.on_state(server, &state),
            state => {
                let detail = format!("{server}: the snapshot of {:?} is {state:?}", snapshot.end);
                Err(broken("state-machine-safety", detail))
            }
        }
    }

    /// Checks a request against the durable state of its sender.
    pub(crate) fn on_call(&mut self, from: &Server, call: &Call) -> Result<(), Violation> {
        let (vote, key) = (from.durable.vote, from.key());
        let (epoch, is_persisted) = match &call.request {
            Request::Vote(request) if request.pre_vote => (request.epoch, true),
            Request::Vote(request) => {
                self.on_vote(key, request.epoch, key)?;
                (
                    request.epoch,
                    vote.epoch == request.epoch && vote.voted == Some(key),
                )
            }
            Request::BeginEpoch { epoch, .. } | Request::EndEpoch { epoch, .. } => (*epoch, true),
            Request::Fetch(request) => {
                let is_persisted = request.log_end == from.durable.end();
                (request.epoch, is_persisted || request.log_end.offset == 0)
            }
            Request::FetchSnapshot { epoch, .. } => (*epoch, true),
        };
        if epoch <= vote.epoch && is_persisted {
            return Ok(());
        }
        let detail = format!(
            "{}: {call:?}, and durable are {vote:?} and the log to {:?}",
            from.id,
            from.durable.end()
        );
        Err(broken("persist-before-send", detail))
    }

    /// Checks a response against the durable state of its sender.
    pub(crate) fn on_reply(
        &mut self,
        from: &Server,
        request: &Request,
        response: &Response,
    ) -> Result<(), Violation> {
        let vote = from.durable.vote;
        let is_persisted = match (request, &response.outcome) {
            (Request::Vote(request), Outcome::Vote { granted: true }) if !request.pre_vote => {
                self.on_vote(from.key(), request.epoch, request.candidate)?;
                vote.epoch == request.epoch && vote.voted == Some(request.candidate)
            }
            _ => true,
        };
        if response.epoch <= vote.epoch && is_persisted {
            return Ok(());
        }
        let detail = format!("{}: {response:?}, and durable is {vote:?}", from.id);
        Err(broken("persist-before-send", detail))
    }

    fn on_vote(
        &mut self,
        voter: ReplicaKey,
        epoch: i32,
        candidate: ReplicaKey,
    ) -> Result<(), Violation> {
        let first = *self.votes.entry((voter, epoch)).or_insert(candidate);
        if first == candidate {
            return Ok(());
        }
        let detail = format!("{voter:?} votes for {first:?} and {candidate:?} in epoch {epoch}");
        Err(broken("one-vote", detail))
    }
}
