//! The requests and responses between nodes: Kafka's `Vote`, `BeginQuorumEpoch`, `EndQuorumEpoch`, `Fetch` and
//! `FetchSnapshot`, without their wire format.
//!
//! Pure values. Each request gets at most one response.

use std::time::Duration;

use bytes::Bytes;

use crate::batch::{Batch, Position};
use crate::quorum::ReplicaKey;

/// The destination of a request.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Peer {
    /// The node with this id.
    Node(i32),
    /// Any other controller, a different one each time. Used to discover the leader.
    Any,
}

/// A request to another node.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Request {
    /// A candidate requests a vote or a pre-vote.
    Vote(VoteRequest),
    /// A leader announces its epoch.
    BeginEpoch {
        /// Its epoch.
        epoch: i32,
        /// The leader.
        leader: i32,
        /// The intended recipient.
        voter: Option<ReplicaKey>,
    },
    /// A leader resigns.
    EndEpoch {
        /// Its epoch.
        epoch: i32,
        /// The former leader.
        leader: i32,
        /// The preferred successors, best first.
        successors: Vec<ReplicaKey>,
    },
    /// A replica fetches the next records.
    Fetch(FetchRequest),
    /// A replica fetches a part of a snapshot.
    FetchSnapshot {
        /// The sender.
        replica: ReplicaKey,
        /// The sender's epoch.
        epoch: i32,
        /// The snapshot's id.
        snapshot: Position,
        /// The byte position to read from.
        position: usize,
    },
}

impl Request {
    /// The id of the sender.
    pub(crate) fn sender(&self) -> i32 {
        match self {
            Self::Vote(request) => request.candidate.id,
            Self::BeginEpoch { leader, .. } | Self::EndEpoch { leader, .. } => *leader,
            Self::Fetch(request) => request.replica.id,
            Self::FetchSnapshot { replica, .. } => replica.id,
        }
    }
}

/// See [`Request::Vote`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct VoteRequest {
    /// The epoch of the election; for a pre-vote, the sender's current epoch.
    pub epoch: i32,
    /// The sender.
    pub candidate: ReplicaKey,
    /// The intended recipient. Without it, a voter that is reached at the address of another would count twice.
    pub voter: Option<ReplicaKey>,
    /// The end of the candidate's log.
    pub log_end: Position,
    /// Whether this is a pre-vote, which only asks if the vote would be granted.
    pub pre_vote: bool,
}

/// See [`Request::Fetch`]. Everything before `log_end` is durable on the sender.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct FetchRequest {
    /// The sender. The leader does not track replicas with a negative id.
    pub replica: ReplicaKey,
    /// The sender's epoch.
    pub epoch: i32,
    /// The end of its log.
    pub log_end: Position,
    /// The high watermark it knows, or -1.
    pub high_watermark: i64,
    /// How long the leader may hold the request when it has no new data.
    pub wait: Duration,
}

/// The response to a request.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Response {
    /// The responder's epoch.
    pub epoch: i32,
    /// Its leader, if known.
    pub leader: Option<i32>,
    /// The result of the request.
    pub outcome: Outcome,
}

/// The part of a response that depends on the request type.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Outcome {
    /// The request was rejected.
    Rejected(Rejection),
    /// Responds to [`Request::Vote`].
    Vote {
        /// Whether the vote or pre-vote is granted.
        granted: bool,
    },
    /// Acknowledges [`Request::BeginEpoch`] or [`Request::EndEpoch`].
    Acknowledged,
    /// Responds to [`Request::Fetch`].
    Records {
        /// The leader's high watermark, or -1.
        high_watermark: i64,
        /// The offset of the first record. The leader's node sets only this; its shell adds the batches from the log.
        from: i64,
        /// The next batches, possibly none.
        batches: Vec<Batch>,
    },
    /// Responds to [`Request::Fetch`]: the sender's log diverges after this position.
    Diverging(Position),
    /// Responds to [`Request::Fetch`]: the next records are only available in this snapshot.
    Snapshot(Position),
    /// Responds to [`Request::FetchSnapshot`]. The leader's node sets the snapshot and the position; its shell adds the
    /// rest.
    SnapshotPart {
        /// The snapshot's id.
        snapshot: Position,
        /// Where the bytes begin.
        position: usize,
        /// Length of the whole snapshot.
        size: usize,
        /// The bytes.
        bytes: Bytes,
    },
}

impl Outcome {
    pub(crate) fn rejection(&self) -> Option<Rejection> {
        if let Self::Rejected(rejection) = self {
            Some(*rejection)
        } else {
            None
        }
    }
}

/// Why a request was rejected.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Rejection {
    /// The sender's epoch is older than the receiver's.
    FencedEpoch,
    /// The sender's epoch is newer than the receiver's.
    UnknownEpoch,
    /// Only the leader handles this request.
    NotLeader,
    /// The request is invalid.
    Invalid,
    /// The request was intended for another replica.
    InvalidVoterKey,
    /// The leader no longer has this snapshot.
    SnapshotNotFound,
    /// The node cannot respond now, or it responded with an unknown error.
    Unavailable,
}
