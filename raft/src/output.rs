//! The actions that a step requires of the shell.
//!
//! Pure values. The types enforce the ordering rule: anything that must wait for a write is not in the [`Output`] at
//! all. The node holds it until it gets the [`Persisted`] receipt, which only a [`Persist`] can produce.

use thiserror::Error;

use crate::batch::{Batch, Snapshot};
use crate::message::{Peer, Request, Response};
use crate::quorum::ReplicaKey;

/// The actions of one step. They are independent, and a shell may perform them in any order or concurrently, with two
/// exceptions: `install` comes before `committed`, and a later output's parts come after an earlier one's.
#[derive(Debug, Default)]
#[must_use = "the shell must perform these actions"]
pub struct Output {
    /// Make this durable, then step with [`Persist::persisted`]. Writes must be performed in order.
    pub persist: Option<Persist>,
    /// Requests to send.
    pub calls: Vec<Call>,
    /// Responses to send.
    pub replies: Vec<Reply>,
    /// Replace the application's state by this snapshot, which is durable.
    pub install: Option<Snapshot>,
    /// Apply these: committed, durable here, each exactly once and in order.
    pub committed: Vec<Batch>,
    /// The results of voter changes.
    pub changes: Vec<ChangeResult>,
    /// The context of an append that was rejected.
    pub rejected_append: Option<u64>,
    /// The new role, epoch and leader, if any of them changed.
    pub epoch_state: Option<EpochState>,
    /// A protocol violation by another node. Its message was ignored.
    pub protocol_error: Option<ProtocolError>,
}

/// A request to another node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Call {
    /// The request id, which must be passed back with the response.
    pub call: u64,
    /// The destination.
    pub to: Peer,
    /// The request.
    pub request: Request,
}

/// A response to another node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Reply {
    /// The context of the request.
    pub context: u64,
    /// The response.
    pub response: Response,
}

/// The result of a [`VoterChange`](crate::VoterChange).
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ChangeResult {
    /// The change's context.
    pub context: u64,
    /// Whether the change succeeded.
    pub result: Result<(), ChangeError>,
}

/// Why the quorum was not changed.
#[derive(Clone, Debug, Eq, Error, PartialEq)]
pub enum ChangeError {
    /// This node is not the leader.
    #[error("not the leader")]
    NotLeader,
    /// Another change is in progress.
    #[error("another voter change is in progress")]
    Pending,
    /// Nothing of this epoch is committed yet.
    #[error("the leader has not committed a record in its epoch yet")]
    NotReady,
    /// At this `kraft.version` the voters are static and come from the configuration.
    #[error("kraft.version {0} does not support voter changes")]
    Version(i16),
    /// There is a voter with this id.
    #[error("voter {0} already exists")]
    Duplicate(i32),
    /// No such voter.
    #[error("voter {} was not found", .0.id)]
    NotFound(ReplicaKey),
    /// A quorum without voters could not make progress.
    #[error("the last voter cannot be removed")]
    LastVoter,
    /// The node does not support the current version, or a voter does not support the requested one.
    #[error("node {0} does not support that kraft.version")]
    Unsupported(i32),
    /// The node has not caught up with the log.
    #[error("node {} is not caught up", .0.id)]
    NotCaughtUp(ReplicaKey),
    /// The change was not committed in time. It may still be committed later.
    #[error("the change was not committed in time")]
    TimedOut,
    /// `kraft.version` cannot be downgraded.
    #[error("kraft.version cannot be downgraded")]
    Downgrade,
}

/// One durable write. After a crash, any *prefix* of its parts may be found, in this order: the epoch with the vote,
/// the snapshot, the truncation, the batches (a prefix of them), the compaction. A single sequential write guarantees
/// that.
#[derive(Debug, Default)]
#[must_use = "messages that wait for this write are held until its receipt is returned"]
pub struct Persist {
    pub(crate) write: u64,
    pub(crate) vote: Option<Vote>,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) truncate_to: Option<i64>,
    pub(crate) is_log_replaced: bool,
    pub(crate) batches: Vec<Batch>,
    pub(crate) compact_to: Option<i64>,
}

/// The persistent election state of a node.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Vote {
    /// The current epoch.
    pub epoch: i32,
    /// The candidate that it voted for in this epoch.
    pub voted: Option<ReplicaKey>,
}

impl Persist {
    /// Epoch and vote, when they changed.
    #[must_use]
    pub fn vote(&self) -> Option<Vote> {
        self.vote
    }

    /// A new snapshot. Only the latest two are still needed.
    #[must_use]
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// The offset to which the log is truncated.
    #[must_use]
    pub fn truncate_to(&self) -> Option<i64> {
        self.truncate_to
    }

    /// Whether the whole log is discarded, regardless of its offsets. It restarts at
    /// [`truncate_to`](Self::truncate_to), after the latest snapshot. Its records before that offset may belong to a
    /// diverged history, which recovery could not tell from this one.
    #[must_use]
    pub fn is_log_replaced(&self) -> bool {
        self.is_log_replaced
    }

    /// The batches to append, after any truncation.
    #[must_use]
    pub fn batches(&self) -> &[Batch] {
        &self.batches
    }

    /// The log before this offset may be deleted at any time, because a durable snapshot covers it.
    #[must_use]
    pub fn compact_to(&self) -> Option<i64> {
        self.compact_to
    }

    /// Compaction alone is not worth a write.
    pub(crate) fn is_empty(&self) -> bool {
        self.vote.is_none()
            && self.snapshot.is_none()
            && self.truncate_to.is_none()
            && self.batches.is_empty()
    }

    /// Returns the receipt. Call this only when the write is durable. A failed write is fatal: drop the node.
    pub fn persisted(self) -> Persisted {
        Persisted { write: self.write }
    }
}

/// The receipt for a durable write, to be passed to the node. It cannot be copied, or created without its write.
#[derive(Debug)]
#[must_use = "the node waits for it"]
pub struct Persisted {
    pub(crate) write: u64,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RoleKind {
    /// It knows no leader.
    Unattached,
    /// It requests pre-votes.
    Prospective,
    /// It requests votes.
    Candidate,
    /// It fetches from the leader.
    Follower,
    /// It is the leader of its epoch.
    Leader,
    /// It has resigned as leader, and waits for a new one.
    Resigned,
}

/// A node's role, epoch and leader.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct EpochState {
    /// The role.
    pub role: RoleKind,
    /// The epoch.
    pub epoch: i32,
    /// The leader of this epoch, if known.
    pub leader: Option<i32>,
}

/// A protocol violation by another node.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum ProtocolError {
    /// Two leaders were reported for one epoch.
    #[error("node {other} is named as leader of epoch {epoch}, which {leader} leads")]
    TwoLeaders {
        /// The epoch.
        epoch: i32,
        /// The known leader.
        leader: i32,
        /// The other node that was reported as leader.
        other: i32,
    },
    /// The leader lacks committed records, which violates leader completeness.
    #[error("the leader's log ends at {offset}, and {committed} is committed")]
    MissingCommitted {
        /// The offset at which its log ends or diverges.
        offset: i64,
        /// The high watermark here.
        committed: i64,
    },
    /// A batch does not continue the log.
    #[error("a batch of epoch {epoch} at offset {offset} does not continue the log")]
    InvalidBatch {
        /// Its first offset.
        offset: i64,
        /// Its epoch.
        epoch: i32,
    },
    /// A snapshot part is not the requested one or is too large, or the bytes are not a snapshot.
    #[error("the snapshot data is invalid or was not requested")]
    InvalidSnapshot,
    /// An epoch, offset or node id is out of range.
    #[error("an epoch, offset or node id is out of range")]
    OutOfRange,
    /// The peer rejected a valid request as invalid.
    #[error("the peer rejected a request as invalid")]
    RequestRejected,
}
