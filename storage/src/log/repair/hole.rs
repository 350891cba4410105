//! A corrupt part of a segment. Pure.

use crate::log::opening::tail_scan::EndReason;

/// A byte range that is not a valid batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hole {
    pub position: u64,
    pub bytes: u64,
    /// The offset that should follow here.
    pub first_offset: i64,
    /// Base offset of the batch behind the hole; `None` when no batch follows in the segment.
    pub next_offset: Option<i64>,
    pub reason: EndReason,
}
