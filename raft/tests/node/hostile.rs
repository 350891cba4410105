//! Sends arbitrary requests and responses to a node in any role. It must not panic or lose committed records, and must
//! be able to restart from what it has written.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;
use raft::{
    Batch, Config, ControlRecord, ControlRecords, DirectoryId, FetchRequest, Input, Node, Outcome,
    Output, Position, Quorum, RandomSource, RecoveredState, Rejection, ReplicaKey, Request,
    Response, Snapshot, VoteRequest, Voter, VoterChange, VoterSet,
};

#[derive(Debug)]
struct Zero;

impl RandomSource for Zero {
    fn next_u64(&mut self) -> u64 {
        0
    }
}

/// Treats every snapshot as complete unless it is empty.
#[derive(Debug)]
struct Plain;

impl ControlRecords for Plain {
    fn batch(&mut self, _: i64, _: i32, _: &[ControlRecord]) -> Bytes {
        Bytes::new()
    }

    fn quorum_of(&self, snapshot: &Bytes) -> Option<Quorum> {
        (!snapshot.is_empty()).then(quorum)
    }
}

fn voter(id: i32) -> Voter {
    let directory = DirectoryId(1);
    Voter {
        key: ReplicaKey { id, directory },
        endpoints: Vec::new(),
        kraft_versions: (0, 1),
    }
}

fn quorum() -> Quorum {
    Quorum {
        kraft_version: 1,
        voters: Arc::new(VoterSet::new([1, 2, 3].map(voter))),
    }
}

/// Mostly plausible offsets, and sometimes extreme ones.
fn offset() -> impl Strategy<Value = i64> {
    prop_oneof![
        20 => 0_i64..12,
        1 => -2_i64..0,
        1 => (0_i64..3).prop_map(|n| i64::MAX - n),
        1 => Just(i64::MIN),
    ]
}

fn epoch() -> impl Strategy<Value = i32> {
    prop_oneof![
        20 => 0_i32..6,
        1 => -2_i32..0,
        1 => (0_i32..3).prop_map(|n| i32::MAX - n),
    ]
}

fn position() -> impl Strategy<Value = Position> {
    (epoch(), offset()).prop_map(|(epoch, offset)| Position { epoch, offset })
}

fn key() -> impl Strategy<Value = ReplicaKey> {
    (-1_i32..5, 0_u128..3).prop_map(|(id, directory)| {
        let directory = DirectoryId(directory);
        ReplicaKey { id, directory }
    })
}

fn batch() -> impl Strategy<Value = Batch> {
    (position(), offset(), 0..4).prop_map(|(begin, next_offset, kind)| Batch {
        base_offset: begin.offset,
        next_offset,
        epoch: begin.epoch,
        kraft_version: None,
        voters: (kind == 0).then(|| quorum().voters),
        bytes: Bytes::from_static(b"x"),
    })
}

fn request() -> impl Strategy<Value = Request> {
    let vote = (
        epoch(),
        key(),
        prop::option::of(key()),
        position(),
        any::<bool>(),
    );
    let vote = vote.prop_map(|(epoch, candidate, voter, log_end, pre_vote)| {
        Request::Vote(VoteRequest {
            epoch,
            candidate,
            voter,
            log_end,
            pre_vote,
        })
    });
    let begin = (epoch(), -1_i32..5, prop::option::of(key()));
    let begin = begin.prop_map(|(epoch, leader, voter)| Request::BeginEpoch {
        epoch,
        leader,
        voter,
    });
    let end = (epoch(), -1_i32..5, prop::collection::vec(key(), 0..4));
    let end = end.prop_map(|(epoch, leader, successors)| Request::EndEpoch {
        epoch,
        leader,
        successors,
    });
    let fetch = (key(), epoch(), position(), offset(), any::<u64>());
    let fetch = fetch.prop_map(|(replica, epoch, log_end, high_watermark, wait)| {
        Request::Fetch(FetchRequest {
            replica,
            epoch,
            log_end,
            high_watermark,
            wait: Duration::from_millis(wait),
        })
    });
    let part = (key(), epoch(), position(), any::<usize>());
    let part = part.prop_map(
        |(replica, epoch, snapshot, position)| Request::FetchSnapshot {
            replica,
            epoch,
            snapshot,
            position,
        },
    );
    prop_oneof![3 => vote, 2 => begin, 1 => end, 4 => fetch, 1 => part]
}

fn rejection() -> impl Strategy<Value = Rejection> {
    prop::sample::select(vec![
        Rejection::FencedEpoch,
        Rejection::UnknownEpoch,
        Rejection::NotLeader,
        Rejection::Invalid,
        Rejection::InvalidVoterKey,
        Rejection::SnapshotNotFound,
        Rejection::Unavailable,
    ])
}

fn outcome() -> impl Strategy<Value = Outcome> {
    let records = (offset(), offset(), prop::collection::vec(batch(), 0..3));
    let records = records.prop_map(|(high_watermark, from, batches)| Outcome::Records {
        high_watermark,
        from,
        batches,
    });
    let part = (position(), 0_usize..8, 0_usize..9, 0_usize..6);
    let part = part.prop_map(|(snapshot, position, size, length)| Outcome::SnapshotPart {
        snapshot,
        position,
        size,
        bytes: vec![0; length].into(),
    });
    prop_oneof![
        2 => rejection().prop_map(Outcome::Rejected),
        4 => any::<bool>().prop_map(|granted| Outcome::Vote { granted }),
        1 => Just(Outcome::Acknowledged),
        6 => records,
        2 => position().prop_map(Outcome::Diverging),
        3 => position().prop_map(Outcome::Snapshot),
        3 => part,
    ]
}

#[derive(Clone, Debug)]
enum Action {
    Request(Request),
    /// Responds to one of the node's requests, counted back from the latest.
    Respond(usize, Response),
    /// Delivers the whole snapshot that the node requested last.
    Deliver(Vec<u8>),
    Wait(u64),
    Append,
    Remove(i32),
    Resign,
}

fn action() -> impl Strategy<Value = Action> {
    let response = (epoch(), prop::option::of(-1_i32..5), outcome());
    let response = response.prop_map(|(epoch, leader, outcome)| Response {
        epoch,
        leader,
        outcome,
    });
    prop_oneof![
        6 => request().prop_map(Action::Request),
        12 => (0_usize..3, response).prop_map(|(back, response)| Action::Respond(back, response)),
        2 => prop::collection::vec(any::<u8>(), 0..3).prop_map(Action::Deliver),
        4 => (0_u64..3000).prop_map(Action::Wait),
        1 => Just(Action::Append),
        1 => (1_i32..4).prop_map(Action::Remove),
        1 => Just(Action::Resign),
    ]
}

/// A node, its disk, and the requests that it has sent.
struct World {
    node: Node,
    now: Duration,
    disk: RecoveredState,
    sent: Vec<(u64, Request)>,
}

impl World {
    fn start(disk: RecoveredState, now: Duration) -> Self {
        let config = Config {
            snapshot_bytes_max: 8,
            ..Config::new(voter(1))
        };
        let node = Node::new(config, disk.clone(), Box::new(Zero), Box::new(Plain), now);
        Self {
            node: node.unwrap(),
            now,
            disk,
            sent: Vec::new(),
        }
    }

    /// Performs the action. Returns whether the node reported a protocol error.
    fn act(&mut self, action: Action) -> bool {
        let epoch = self.node.epoch_state().epoch;
        let input = match action {
            Action::Request(request) => Input::Request {
                context: 1,
                request,
            },
            Action::Respond(back, response) => {
                let Some((call, _)) = self.sent.iter().rev().nth(back) else {
                    return false;
                };
                Input::Response {
                    call: *call,
                    response,
                }
            }
            Action::Deliver(data) => {
                let Some((call, Request::FetchSnapshot { snapshot, .. })) = self.sent.last() else {
                    return false;
                };
                let outcome = Outcome::SnapshotPart {
                    snapshot: *snapshot,
                    position: 0,
                    size: data.len(),
                    bytes: data.into(),
                };
                let (call, leader) = (*call, None);
                let response = Response {
                    epoch,
                    leader,
                    outcome,
                };
                Input::Response { call, response }
            }
            Action::Wait(millis) => {
                self.now += Duration::from_millis(millis);
                Input::Tick
            }
            Action::Append => {
                let base_offset = self.node.status().log_end.offset;
                let batch = Batch {
                    base_offset,
                    next_offset: base_offset + 1,
                    epoch,
                    kraft_version: None,
                    voters: None,
                    bytes: Bytes::new(),
                };
                Input::Append {
                    context: 2,
                    batches: vec![batch],
                }
            }
            Action::Remove(id) => Input::Change {
                context: 3,
                change: VoterChange::Remove(voter(id).key),
            },
            Action::Resign => Input::Resign,
        };
        let output = self.node.step(self.now, input);
        let is_protocol_error = output.protocol_error.is_some();
        self.perform(output);
        is_protocol_error
    }

    fn perform(&mut self, output: Output) {
        self.sent.extend(
            output
                .calls
                .into_iter()
                .map(|call| (call.call, call.request)),
        );
        let Some(write) = output.persist else { return };
        self.disk.vote = write.vote().unwrap_or(self.disk.vote);
        if let Some(Snapshot { end, .. }) = write.snapshot() {
            self.disk.snapshot = *end;
        }
        if let Some(to) = write.truncate_to() {
            self.disk.batches.retain(|batch| batch.next_offset <= to);
        }
        if write.is_log_replaced() {
            self.disk.batches.clear();
            self.disk.log_start = self.disk.snapshot;
        }
        self.disk.batches.extend_from_slice(write.batches());
        let output = self
            .node
            .step(self.now, Input::Persisted(write.persisted()));
        self.perform(output);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_message_breaks_a_node(actions in prop::collection::vec(action(), 1..60)) {
        let formatted = RecoveredState { quorum: quorum(), ..RecoveredState::default() };
        let mut world = World::start(formatted, Duration::ZERO);
        let mut before = world.node.status();
        for action in actions {
            let is_protocol_error = world.act(action);
            let status = world.node.status();
            if is_protocol_error {
                let ends = (before.committed, before.log_end, before.log_start);
                prop_assert_eq!((status.committed, status.log_end, status.log_start), ends);
            }
            prop_assert!(status.committed >= before.committed);
            prop_assert!(status.epoch_state.epoch >= before.epoch_state.epoch);
            prop_assert!(status.committed <= status.log_end.offset);
            prop_assert_eq!(status.durable_end, status.log_end.offset);
            before = status;
        }
        let after = World::start(world.disk, world.now).node.status();
        prop_assert_eq!(after.log_end, before.log_end);
        prop_assert_eq!(after.epoch_state.epoch, before.epoch_state.epoch);
    }
}
