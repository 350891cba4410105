//! The rules for where a read of one segment ends. Pure.

use protocol::records::BatchHeader;

use crate::log::indexes::index::{IndexEntry, IndexKey};

/// A read from a file that lacks at most this fraction of its limit searches for no further batch.
const UNUSED_ONE_IN: u64 = 16;

/// The parameters of a read.
#[derive(Debug, Clone, Copy)]
pub struct ReadRequest {
    pub offset: i64,
    pub bytes_max: usize,
    /// Exclusive.
    pub upto: i64,
    pub at_least_one: bool,
}

/// The bounds of the segment that is read.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) struct Bounds {
    pub(in crate::log) base_offset: i64,
    pub(in crate::log) end_offset: i64,
    /// Bytes in the segment.
    pub(in crate::log) bytes: u64,
}

impl Bounds {
    /// Whether the segment can have this batch at `position`.
    pub(in crate::log) fn holds(&self, position: u64, batch: &BatchHeader) -> bool {
        self.base_offset <= batch.base_offset
            && batch.base_offset <= batch.last_offset()
            && batch.last_offset() < self.end_offset
            && position + batch.size_bytes() as u64 <= self.bytes
    }

    pub(in crate::log) fn key_of(&self, offset: i64) -> IndexKey {
        IndexKey::Offset((offset - self.base_offset).unsigned_abs())
    }
}

/// The whole batches that a read has found so far. It grows first to an index entry, then batch by
/// batch.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) struct ReadRange {
    pub(in crate::log) start: u64,
    pub(in crate::log) end: u64,
    /// All its batches have lower offsets.
    pub(in crate::log) end_offset: i64,
    pub(in crate::log) is_complete: bool,
    end_max: u64,
    upto: i64,
    bounds: Bounds,
}

impl ReadRange {
    /// Begins with the batch at `start`, if that is within the limits.
    pub(in crate::log) fn new(
        start: u64,
        first: &BatchHeader,
        request: &ReadRequest,
        bounds: Bounds,
    ) -> Self {
        let bytes_min = if request.at_least_one {
            first.size_bytes()
        } else {
            0
        };
        let mut range = Self {
            start,
            end: start,
            end_offset: first.base_offset,
            is_complete: false,
            end_max: start.saturating_add(request.bytes_max.max(bytes_min) as u64),
            upto: request.upto.min(bounds.end_offset),
            bounds,
        };
        if bounds.bytes <= range.end_max && bounds.end_offset <= range.upto {
            range.end_at(bounds.bytes, bounds.end_offset);
        } else {
            range.add(Some(first));
        }
        range
    }

    /// The key of the last index entry that is within the limits.
    pub(in crate::log) fn end_key(&self) -> IndexKey {
        IndexKey::Position {
            position: self.end_max,
            offset_delta: (self.upto - self.bounds.base_offset).unsigned_abs(),
        }
    }

    /// Takes all batches before the entry of [`Self::end_key`].
    pub(in crate::log) fn extend_to(&mut self, entry: IndexEntry) {
        if u64::from(entry.position) > self.end {
            let offset = self.bounds.base_offset + i64::from(entry.offset_delta);
            self.end_at(entry.position.into(), offset);
        }
    }

    /// Takes the next batch, or ends before it if it is invalid or exceeds a limit.
    pub(in crate::log) fn add(&mut self, next: Option<&BatchHeader>) {
        let end_of = |batch: &BatchHeader| self.end + batch.size_bytes() as u64;
        let fits = |batch: &&BatchHeader| {
            self.bounds.holds(self.end, batch)
                && end_of(batch) <= self.end_max
                && batch.next_offset() <= self.upto
        };
        match next.filter(fits) {
            Some(batch) => self.end_at(end_of(batch), batch.next_offset()),
            None => self.is_complete = true,
        }
    }

    pub(in crate::log) fn is_nearly_full(&self) -> bool {
        self.end_max - self.end <= (self.end_max - self.start) / UNUSED_ONE_IN
    }

    fn end_at(&mut self, position: u64, offset: i64) {
        self.end = position;
        self.end_offset = offset;
        self.is_complete = position >= self.end_max.min(self.bounds.bytes) || offset >= self.upto;
    }
}
