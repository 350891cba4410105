//! Runs node 1 alone. The test plays the other nodes and the disk.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::{
    Batch, Call, ChangeError, Config, ControlRecord, ControlRecords, DirectoryId, FetchRequest,
    Input, Node, Outcome, Output, Peer, Persist, Position, Quorum, RandomSource, RecoveredState,
    ReplicaKey, Request, Response, RoleKind, Vote, Voter, VoterChange, VoterSet,
};

/// The epoch in which the node starts.
pub(crate) const EPOCH: i32 = 5;
/// The voters in every snapshot from a leader.
pub(crate) const SNAPSHOT_VOTERS: [i32; 2] = [1, 2];

#[derive(Debug)]
struct Plain;

impl RandomSource for Plain {
    fn next_u64(&mut self) -> u64 {
        10_000
    }
}

impl ControlRecords for Plain {
    fn batch(&mut self, _: i64, _: i32, _: &[ControlRecord]) -> Bytes {
        Bytes::new()
    }

    fn quorum_of(&self, _: &Bytes) -> Option<Quorum> {
        Some(quorum(&SNAPSHOT_VOTERS))
    }
}

pub(crate) fn key(id: i32) -> ReplicaKey {
    let directory = DirectoryId(1);
    ReplicaKey { id, directory }
}

pub(crate) fn voter(id: i32) -> Voter {
    Voter {
        key: key(id),
        endpoints: Vec::new(),
        kraft_versions: (0, 1),
    }
}

pub(crate) fn quorum(ids: &[i32]) -> Quorum {
    let voters = Arc::new(VoterSet::new(ids.iter().copied().map(voter)));
    Quorum {
        kraft_version: 1,
        voters,
    }
}

pub(crate) fn at(epoch: i32, offset: i64) -> Position {
    Position { epoch, offset }
}

pub(crate) fn batch(epoch: i32, base_offset: i64, next_offset: i64) -> Batch {
    Batch {
        base_offset,
        next_offset,
        epoch,
        kraft_version: None,
        voters: None,
        bytes: Bytes::new(),
    }
}

/// A log with epoch 1 up to offset 4, and epoch 3 up to 8.
pub(crate) fn disk(voters: &[i32]) -> RecoveredState {
    RecoveredState {
        vote: Vote {
            epoch: EPOCH,
            voted: None,
        },
        quorum: quorum(voters),
        batches: vec![batch(1, 0, 4), batch(3, 4, 8)],
        ..RecoveredState::default()
    }
}

pub(crate) struct Harness {
    pub(crate) node: Node,
    now: Duration,
    calls: Vec<Call>,
    writes: VecDeque<Persist>,
    /// Its last response.
    last_outcome: Option<Outcome>,
    /// The remaining output of its last step.
    output: Output,
}

impl Harness {
    pub(crate) fn new(disk: RecoveredState) -> Self {
        let (config, now) = (Config::new(voter(1)), Duration::ZERO);
        Self {
            node: Node::new(config, disk, Box::new(Plain), Box::new(Plain), now).unwrap(),
            now,
            calls: Vec::new(),
            writes: VecDeque::new(),
            last_outcome: None,
            output: Output::default(),
        }
    }

    /// One of three voters, which follows node 2.
    pub(crate) fn follower() -> Self {
        let mut harness = Self::new(disk(&[1, 2, 3]));
        harness.request(Request::BeginEpoch {
            epoch: EPOCH,
            leader: 2,
            voter: None,
        });
        harness
    }

    /// It leads the next epoch, whose first batch ends at 11.
    pub(crate) fn leader(voters: &[i32]) -> Self {
        let mut harness = Self::new(disk(voters));
        harness.wait(1_500);
        for _election in ["pre-vote", "vote"] {
            for id in voters.iter().skip(1).take(voters.len() / 2) {
                harness.respond(*id, Outcome::Vote { granted: true });
            }
            harness.sync();
        }
        assert_eq!(harness.role(), RoleKind::Leader);
        harness
    }

    pub(crate) fn role(&self) -> RoleKind {
        self.node.epoch_state().role
    }

    pub(crate) fn step(&mut self, input: Input) -> &Output {
        let mut output = self.node.step(self.now, input);
        self.calls.append(&mut output.calls);
        self.writes.extend(output.persist.take());
        if let Some(reply) = output.replies.pop() {
            self.last_outcome = Some(reply.response.outcome);
        }
        self.output = output;
        &self.output
    }

    pub(crate) fn wait(&mut self, millis: u64) {
        self.now += Duration::from_millis(millis);
        self.step(Input::Tick);
    }

    /// Its oldest write becomes durable.
    pub(crate) fn sync_one(&mut self) -> Option<&Output> {
        let write = self.writes.pop_front()?;
        Some(self.step(Input::Persisted(write.persisted())))
    }

    pub(crate) fn sync(&mut self) {
        while self.sync_one().is_some() {}
    }

    pub(crate) fn request(&mut self, request: Request) -> Outcome {
        self.step(Input::Request {
            context: 0,
            request,
        });
        self.sync();
        self.last_outcome.take().unwrap()
    }

    pub(crate) fn fetch(&mut self, id: i32, log_end: Position) -> Outcome {
        self.request(Request::Fetch(FetchRequest {
            replica: key(id),
            epoch: self.node.epoch_state().epoch,
            log_end,
            high_watermark: -1,
            wait: Duration::ZERO,
        }))
    }

    /// Responds to the last request that was sent to node `from`.
    pub(crate) fn respond(&mut self, from: i32, outcome: Outcome) -> &Output {
        self.respond_in(self.node.epoch_state().epoch, from, outcome)
    }

    pub(crate) fn respond_in(&mut self, epoch: i32, from: i32, outcome: Outcome) -> &Output {
        let sent = self.calls.iter().rfind(|call| call.to == Peer::Node(from));
        let (call, leader) = (sent.unwrap().call, None);
        self.step(Input::Response {
            call,
            response: Response {
                epoch,
                leader,
                outcome,
            },
        })
    }

    /// Requests a voter change, and returns the error if it is rejected.
    pub(crate) fn change(&mut self, change: VoterChange) -> Option<ChangeError> {
        self.step(Input::Change { context: 0, change });
        self.output.changes.pop()?.result.err()
    }
}
