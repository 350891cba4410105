//! Finds the batches of a read in one segment, active or sealed: without I/O if they are in the
//! tail, else through the index and batch headers in the files. The records themselves are read
//! when they are sent. Shell; `read_range` decides.

use std::io;
use std::ops::Range;

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader};
use runtime::extent::PAGE_BYTES;
use runtime::tasks;
use smallvec::SmallVec;

use crate::log::indexes::index::{IndexEntry, IndexKey};
use crate::log::indexes::index_files::SegmentRef;
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::range_check::{CorruptBatch, RangeCheck};
use crate::log::reading::read_range::{Bounds, ReadRange, ReadRequest};
use crate::log::reading::segment_files::FileKind;
use crate::log::reading::shared_file::SharedCheck;
use crate::log::reading::slice::{LogPart, LogSlice, PIECE_BYTES, SegmentRange};
use crate::log::segment::Segment;
use crate::log::state::State;
use crate::log::{Log, ReadError};
use crate::units::to_usize;

/// What a read would find on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnDisk {
    /// An upper bound of the bytes that one read returns. It is as exact as the part of the index
    /// that is in memory.
    pub bytes: usize,
    /// Later segments have more.
    pub has_more: bool,
}

/// The result of reading a segment.
enum Found {
    Batches(LogSlice),
    /// There is no batch from the wanted offset to before this one.
    NothingBefore(i64),
}

/// Returns the start of the tail and the index entry at which a search for `offset` begins, or
/// `None` if that entry is not in the tail.
fn entry_in_memory(segment: &Segment, offset: i64) -> Option<(u64, IndexEntry)> {
    let start = segment.tail.start()?;
    let delta = (offset - segment.base_offset).unsigned_abs();
    let entry = segment.index.find(IndexKey::Offset(delta))?;
    (u64::from(entry.position) >= start).then_some((start, entry))
}

#[inline]
fn header_in_tail(segment: &Segment, position: u64) -> Option<BatchHeader> {
    match segment.tail.newest_from(position) {
        Some(bytes) => BatchHeader::parse(bytes).ok(),
        None => header_in_older_block(segment, position),
    }
}

#[inline(never)]
fn header_in_older_block(segment: &Segment, position: u64) -> Option<BatchHeader> {
    let mut front = [0; BATCH_HEADER_BYTES];
    let copied = segment.tail.copy(position, &mut front);
    BatchHeader::parse(&front[..copied]).ok()
}

fn bounds_of(state: &State, at: usize) -> Bounds {
    let segment = &state.segments[at];
    Bounds {
        base_offset: segment.base_offset,
        end_offset: state.end_of(at),
        bytes: segment.appended,
    }
}

impl Log {
    /// Whether a read from `offset` needs disk I/O.
    pub fn is_on_disk(&self, offset: i64) -> bool {
        let state = self.state.borrow();
        (state.start_offset..state.end_offset).contains(&offset)
            && entry_in_memory(&state.segments[state.segment_of(offset)], offset).is_none()
    }

    /// Describes, without I/O, what a read from `offset` to before `upto` would find on the disk. Returns `None` if
    /// it needs no disk I/O.
    pub fn on_disk(&self, offset: i64, upto: i64) -> Option<OnDisk> {
        if offset >= upto || !self.is_on_disk(offset) {
            return None;
        }
        let state = self.state.borrow();
        let at = state.segment_of(offset);
        let (index, bounds) = (&state.segments[at].index, bounds_of(&state, at));
        let first = index.find(bounds.key_of(offset));
        let start = first.map_or(0, |entry| entry.position.into());
        let entries = index.entries();
        let below = entries.partition_point(|entry| bounds.key_of(upto - 1).follows(entry));
        let end = entries
            .get(below)
            .map_or(bounds.bytes, |entry| entry.position.into());
        Some(OnDisk {
            bytes: to_usize(end.saturating_sub(start)),
            has_more: bounds.end_offset < upto,
        })
    }

    /// Serves a read from the tail, if all of the data is there.
    pub(in crate::log) fn read_memory(
        &self,
        state: &State,
        request: &ReadRequest,
    ) -> Option<LogSlice> {
        let at = state.segment_of(request.offset);
        let (segment, bounds) = (&state.segments[at], bounds_of(state, at));
        let (tail_start, entry) = entry_in_memory(segment, request.offset)?;
        let mut position = u64::from(entry.position);
        let mut first = header_in_tail(segment, position)?;
        while first.last_offset() < request.offset {
            position += first.size_bytes() as u64;
            first = header_in_tail(segment, position)?;
        }
        if !bounds.holds(position, &first) {
            // The last page was loaded from the file at startup. Let the file path report the
            // corruption.
            return None;
        }
        let mut range = ReadRange::new(position, &first, request, bounds);
        if !range.is_complete {
            range.extend_to(segment.index.find(range.end_key())?);
        }
        while !range.is_complete {
            range.add(header_in_tail(segment, range.end).as_ref());
        }
        let is_newest = at == state.segments.len() - 1;
        let is_in_older_half = position - tail_start < (segment.appended - tail_start) / 2;
        if !is_newest || is_in_older_half {
            self.store.memory.note_late_read();
        }
        Some(self.slice_of(segment, range.start..range.end, range.end_offset))
    }

    /// Refers to the tail as far as that has the positions, and to the file before that.
    fn slice_of(&self, segment: &Segment, positions: Range<u64>, end_offset: i64) -> LogSlice {
        let file = self.file_of(segment, FileKind::Records);
        let Range { start, end } = positions;
        let tail_start = segment.tail_start().clamp(start, end);
        let part = |positions, memory| LogPart::Segment(SegmentRange::new(file, positions, memory));
        let mut parts = SmallVec::new();
        if start < tail_start {
            parts.push(part(start..tail_start, None));
        }
        for (positions, memory) in segment.tail.weak_slices(tail_start..end) {
            parts.push(part(positions, Some(memory)));
        }
        LogSlice {
            parts,
            bytes: to_usize(end - start),
            end_offset,
        }
    }

    /// Like [`Self::read`] for at least one batch, but returns a copy of the batches.
    pub(in crate::log) async fn read_bytes(
        &self,
        offset: i64,
        bytes_max: usize,
        upto: i64,
    ) -> Result<Vec<u8>, ReadError> {
        let slice = self.read(offset, bytes_max, upto, true).await?;
        Ok(slice.to_vec(&self.store.ring, &self.store.pool).await?)
    }

    /// Serves a read whose data is not all in memory.
    pub(in crate::log) async fn read_files(
        &self,
        mut request: ReadRequest,
    ) -> Result<LogSlice, ReadError> {
        loop {
            // Reads that hit the page cache never wait, and a fetch may have thousands.
            tasks::yield_now().await;
            let base = {
                let state = self.state.borrow();
                let (start, end) = (state.start_offset, state.end_offset);
                if request.offset < start {
                    return Err(ReadError::OutOfRange { start, end });
                }
                if request.offset >= request.upto.min(end) {
                    return Ok(LogSlice::default());
                }
                state.segments[state.segment_of(request.offset)].base_offset
            };
            let read = async |segment| self.read_segment(segment, &request).await;
            match self.read_consistently(base, read).await? {
                Some(Found::Batches(slice)) => return Ok(slice),
                Some(Found::NothingBefore(offset)) => request.offset = offset,
                None => {}
            }
        }
    }

    async fn read_segment(
        &self,
        segment: SegmentRef,
        request: &ReadRequest,
    ) -> Result<Found, ReadError> {
        let bounds = {
            let state = self.state.borrow();
            bounds_of(&state, state.segment_of(segment.base))
        };
        if request.offset >= bounds.end_offset {
            return Ok(Found::NothingBefore(request.offset)); // it was truncated meanwhile
        }
        if !self.with_segment(segment, |segment| segment.is_sealed())? {
            self.store.memory.note_late_read();
        }
        let mut headers = Headers {
            log: self,
            segment,
            bounds,
            start: 0,
            window: Vec::new(),
        };
        let Some((start, first, mut order)) = headers.find(request.offset).await? else {
            Box::pin(self.check_gap(segment, bounds)).await?;
            return Ok(Found::NothingBefore(bounds.end_offset));
        };
        let mut range = ReadRange::new(start, &first, request, bounds);
        if !range.is_complete {
            range.extend_to(self.look_up(segment, range.end_key()).await?);
        }
        while !range.is_complete && !range.is_nearly_full() {
            range.add(headers.at(range.end).await?.as_ref());
        }
        let (end, end_offset) = match self.corruption_within(segment.base, &(start..range.end))? {
            Some(corrupt) => (corrupt.positions.start, corrupt.first_offset),
            None => (range.end, range.end_offset),
        };
        if segment.base < order.gaps_below
            && end == range.end
            && end < bounds.bytes
            && let Some(next) = headers.at(end).await?
        {
            // Among gaps, only the next batch confirms the offset of the last one.
            order.end_offset = order.end_offset.min(next.base_offset);
        }
        let slice = self.verified_slice(segment, start..end, end_offset, order);
        Ok(Found::Batches(slice.await?))
    }

    async fn verified_slice(
        &self,
        segment: SegmentRef,
        positions: Range<u64>,
        end_offset: i64,
        order: OffsetOrder,
    ) -> Result<LogSlice, ReadError> {
        let start = positions.start;
        let (mut slice, is_from_file) = self.with_segment(segment, |segment| {
            let slice = self.slice_of(segment, positions.clone(), end_offset);
            let appended = (!segment.is_sealed()).then_some(segment.appended);
            self.file_of(segment, FileKind::Records)
                .begin_read(appended);
            (slice, start < segment.tail_start().max(segment.loaded))
        })?;
        if is_from_file {
            let epochs = self
                .state
                .borrow()
                .epochs
                .within(order.next_offset..order.end_offset);
            slice.verify_with(&SharedCheck::new(RangeCheck::new(positions, order, epochs)));
        }
        // An error in the middle of a response can only close the connection. The client's next
        // fetch finds it here, and gets the batches before it or an error code.
        if !slice.has_file_failed() {
            return Ok(slice);
        }
        let Err(error) = slice
            .read_all(&self.store.ring, &self.store.pool, |_| ())
            .await
        else {
            return Ok(slice);
        };
        let corrupt = error.downcast::<CorruptBatch>()?;
        if corrupt.position == start {
            return Err(ReadError::Corrupt {
                segment_base: segment.base,
                position: start,
            });
        }
        Ok(self.with_segment(segment, |segment| {
            self.slice_of(segment, start..corrupt.position, corrupt.offset)
        })?)
    }
}

/// Reads the batch headers of a segment through a window, which grows where the index is sparse.
struct Headers<'a> {
    log: &'a Log,
    segment: SegmentRef,
    bounds: Bounds,
    start: u64,
    window: Vec<u8>,
}

impl Headers<'_> {
    /// Returns the batch that contains `offset`, or the first one after it, with its position and the
    /// offsets that it may have. A batch outside the segment's bounds or out of order is corruption.
    async fn find(
        &mut self,
        offset: i64,
    ) -> Result<Option<(u64, BatchHeader, OffsetOrder)>, ReadError> {
        let bounds = self.bounds;
        let corrupt = |position| ReadError::Corrupt {
            segment_base: bounds.base_offset,
            position,
        };
        let entry = self
            .log
            .look_up(self.segment, bounds.key_of(offset))
            .await?;
        let mut position = u64::from(entry.position);
        let mut order = OffsetOrder {
            next_offset: bounds.base_offset + i64::from(entry.offset_delta),
            end_offset: bounds.end_offset,
            gaps_below: self.log.state.borrow().gaps_below,
        };
        while position < bounds.bytes {
            let header = self.at(position).await?;
            let header = header.filter(|header| bounds.holds(position, header));
            let header = header.ok_or_else(|| corrupt(position))?;
            let before = order;
            order.advance(&header).map_err(|_| corrupt(position))?;
            if header.last_offset() >= offset {
                return Ok(Some((position, header, before)));
            }
            position += header.size_bytes() as u64;
        }
        Ok(None)
    }

    /// Returns `None` if there is no valid header at `position`. Positions must not decrease.
    async fn at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        if position + BATCH_HEADER_BYTES as u64 > self.start + self.window.len() as u64 {
            let bytes = (2 * self.window.len()).clamp(PAGE_BYTES, PIECE_BYTES);
            if bytes == PIECE_BYTES {
                tasks::yield_now().await;
            }
            let positions = position..self.bounds.bytes.min(position + bytes as u64);
            let log = self.log;
            let slice = log.with_segment(self.segment, |segment| {
                log.slice_of(segment, positions, self.bounds.end_offset)
            })?;
            self.window = slice.to_vec(&log.store.ring, &log.store.pool).await?;
            self.start = position;
        }
        Ok(BatchHeader::parse(&self.window[to_usize(position - self.start)..]).ok())
    }
}
