//! Consensus for the cluster metadata, using Apache Kafka's protocol (`KRaft`, KIP-595): a variant of Raft in which
//! followers fetch the log. It is a pure state machine with no clock, I/O, threads or randomness of its own. Its nodes
//! and Kafka's can be voters in the same quorum.
//!
//! A [`Node`] is one member. Each event goes into [`Node::step`] as an [`Input`], together with the current time, and
//! the resulting actions come out as an [`Output`]. The shell around the node owns the clock, the disk and the network.
//! It sends an [`Input::Tick`] right after startup, and then at each [`Node::next_tick`].
//!
//! # The shell's contract
//!
//! State must be durable before a node reveals it to others. The types enforce this: a request or response that has to
//! wait is not in the output. The output contains the write, [`Output::persist`]. Once that is durable, the shell
//! converts the [`Persist`] into a receipt with [`Persist::persisted`] and passes it to the node, which only then
//! releases the messages. The shell must guarantee the rest:
//!
//! * writes become durable **in order**, and receipts come back in order (several writes may share one sync);
//! * a failed write is fatal: drop the node, recover, and start a new one;
//! * a batch in [`Output::committed`] is applied once, in order, after [`Output::install`];
//! * a leader's fetch response has only the start offset; the shell adds the records from its log, up to
//!   [`Status::durable_end`];
//! * if a write has [`Persist::is_log_replaced`], no part of the old log may ever be recovered.
//!
//! Every request completes once, with [`Input::Response`] or [`Input::Failed`]. The node retries by itself.
//!
//! # What must be durable
//!
//! Everything in [`Persist`]: the [`Vote`] with its epoch, a [`Snapshot`], truncations, and [`Batch`]es. The high
//! watermark is *not* persisted. After a crash, the shell passes what it finds as a [`RecoveredState`]; an inconsistent
//! state is rejected with a [`RecoveryError`].
//!
//! # Differences from Kafka's voters
//!
//! Voting follows Kafka's rules, because a stricter voter would stall elections. The differences are:
//!
//! * a leader counts its own log only as far as it is durable;
//! * a voter that is being removed may be elected again, not counting its own vote, until its removal is committed;
//! * a follower grants pre-votes as soon as its leader's process has exited, without waiting for the fetch timeout;
//! * some responses would terminate a Kafka process although they are correct, so they are softened: a node is never
//!   told that it is the leader, and a candidate whose log already has the election's epoch is denied the vote instead of
//!   getting an invalid-request error.
//!
//! The crate's simulation mixes both implementations in one quorum: `simulation/kafka` is a model of Kafka's.

#![forbid(unsafe_code)]

mod batch;
mod calls;
mod config;
mod durability;
mod input;
mod log;
mod message;
mod node;
mod output;
mod quorum;
mod recovery;
mod replica;
mod role;
mod status;

pub use batch::{Batch, ControlRecord, ControlRecords, Position, Snapshot};
pub use config::{Config, RandomSource};
pub use input::{Input, VoterChange};
pub use message::{FetchRequest, Outcome, Peer, Rejection, Request, Response, VoteRequest};
pub use node::Node;
pub use output::{
    Call, ChangeError, ChangeResult, EpochState, Output, Persist, Persisted, ProtocolError, Reply,
    RoleKind, Vote,
};
pub use quorum::{DirectoryId, Endpoint, Quorum, ReplicaKey, Voter, VoterSet};
pub use recovery::{RecoveredState, RecoveryError};
pub use status::{Progress, Status};
