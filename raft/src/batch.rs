//! Record batches, the unit of the log. Each covers a range of offsets, and is appended or truncated as a whole.
//!
//! Pure values. The shell owns the byte format. For the few control records that the quorum writes itself, it calls the
//! shell's encoder through [`ControlRecords`].

use std::sync::Arc;

use bytes::Bytes;

use crate::quorum::{Quorum, VoterSet};

/// Upper bounds that no real offset or epoch reaches. Larger values from a peer could overflow later arithmetic.
pub(crate) const OFFSET_MAX: i64 = i64::MAX / 2;
pub(crate) const EPOCH_MAX: i32 = i32::MAX / 2;

/// A boundary between two batches: the next offset, and the epoch of the preceding batch. It also identifies a
/// snapshot, which covers everything before the boundary.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Position {
    /// The epoch of the preceding batch; 0 at the start of the log.
    pub epoch: i32,
    /// The next offset.
    pub offset: i64,
}

/// One record batch.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Batch {
    /// Offset of its first record.
    pub base_offset: i64,
    /// The offset after its last record.
    pub next_offset: i64,
    /// Epoch of the leader that wrote it.
    pub epoch: i32,
    /// The new `kraft.version`, if this batch sets one.
    pub kraft_version: Option<i16>,
    /// The new voter set, if this batch sets one.
    pub voters: Option<Arc<VoterSet>>,
    /// The encoded batch, as stored and sent.
    pub bytes: Bytes,
}

impl Batch {
    /// The position after this batch.
    #[must_use]
    pub fn end(&self) -> Position {
        Position {
            epoch: self.epoch,
            offset: self.next_offset,
        }
    }
}

/// A control record, which the quorum writes for itself.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ControlRecord {
    /// The first record of each epoch.
    LeaderChange {
        /// The new leader.
        leader: i32,
        /// The voters at the time of the election.
        voters: Vec<i32>,
        /// The voters that voted for the leader.
        granting: Vec<i32>,
    },
    /// Sets `kraft.version` from this offset on.
    KraftVersion(i16),
    /// Sets the voters from this offset on.
    Voters(Arc<VoterSet>),
}

/// Encodes control records, and decodes them from snapshots.
pub trait ControlRecords: std::fmt::Debug {
    /// Encodes these records as a batch that starts at `base_offset`.
    fn batch(&mut self, base_offset: i64, epoch: i32, records: &[ControlRecord]) -> Bytes;

    /// Decodes the quorum of a snapshot. Returns `None` if the bytes are not a complete snapshot.
    fn quorum_of(&self, snapshot: &Bytes) -> Option<Quorum>;
}

/// The application's state up to a position.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Snapshot {
    /// Everything before it is in the snapshot.
    pub end: Position,
    /// The application's bytes, which also contain the quorum.
    pub data: Bytes,
}
