//! The inputs of a node's state machine.
//!
//! Pure values. `context` is opaque to the node, and is returned with the response.

use crate::batch::{Batch, Snapshot};
use crate::message::{Request, Response};
use crate::output::Persisted;
use crate::quorum::{ReplicaKey, Voter};

/// One event for a node to process.
#[derive(Debug)]
pub enum Input {
    /// Time has passed. Required no later than [`Node::next_tick`](crate::Node::next_tick); extra ticks are harmless.
    Tick,
    /// A request from another node. The response appears in [`Output::replies`](crate::Output::replies), possibly in a
    /// later step.
    Request {
        /// Returned with the response.
        context: u64,
        /// The request.
        request: Request,
    },
    /// The response to a request from this node.
    Response {
        /// The id of the request.
        call: u64,
        /// The response.
        response: Response,
    },
    /// A request from this node has failed.
    Failed {
        /// The id of the request.
        call: u64,
        /// Nothing listens at the peer's address, so its process has exited.
        is_gone: bool,
    },
    /// A write is durable.
    Persisted(Persisted),
    /// The leader's application appends batches. They must start at [`Status::log_end`](crate::Status::log_end) and
    /// have the current epoch. They are complete when they appear in [`Output::committed`](crate::Output::committed).
    Append {
        /// Returned if the append is rejected.
        context: u64,
        /// Either all are appended or none.
        batches: Vec<Batch>,
    },
    /// The application has taken a snapshot of the committed log up to a position.
    SnapshotTaken(Snapshot),
    /// A request to reconfigure the quorum. The result appears in [`Output::changes`](crate::Output::changes).
    Change {
        /// Returned with the result.
        context: u64,
        /// The requested change.
        change: VoterChange,
    },
    /// Resign as leader, so that another voter takes over.
    Resign,
}

/// A reconfiguration of the quorum.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum VoterChange {
    /// Adds a voter, which must have caught up with the log.
    Add {
        /// The new voter.
        voter: Voter,
        /// Respond as soon as the change is appended, without waiting for it to be committed.
        responds_before_commit: bool,
    },
    /// Removes a voter.
    Remove(ReplicaKey),
    /// Updates a voter's endpoints or supported versions.
    Update(Voter),
    /// Upgrades `kraft.version`.
    Upgrade(i16),
}
