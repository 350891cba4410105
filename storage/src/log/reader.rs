//! Reads of one segment: from the tail when it is in memory, else from the file. Shell.
//!
//! A read of a sealed segment returns a file range. An unsealed segment is read with direct I/O,
//! because its file still changes.

use std::ops::Range;

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader};

use crate::log::index::{Index, IndexEntry};
use crate::log::segment::{Segment, Stage};
use crate::log::slice::{FileRange, LogPart, LogSlice, read_pages, read_pieces};
use crate::log::state::State;
use crate::log::{Log, ReadError};
use crate::units::{page_floor, to_usize};
use runtime::extent::ExtentSlice;
use runtime::ring::File;

/// The size of one read while searching for a batch.
const WINDOW_BYTES: u64 = 16 * 1024;

/// The parameters of a read.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReadRequest {
    pub(super) offset: i64,
    pub(super) bytes_max: usize,
    /// Exclusive.
    pub(super) upto: i64,
    pub(super) at_least_one: bool,
}

/// The batch that a read begins with.
#[derive(Debug, Clone, Copy)]
struct First {
    position: u64,
    header: BatchHeader,
}

impl First {
    fn end(&self) -> u64 {
        self.position + self.header.size_bytes() as u64
    }
}

/// The part of a segment that was read in the search for the first batch, and includes its header.
struct Searched {
    range: Range<u64>,
    pieces: Vec<ExtentSlice>,
}

impl Searched {
    /// The bytes that it has of a range that begins in it.
    fn slices(&self, range: &Range<u64>) -> impl Iterator<Item = ExtentSlice> {
        let mut position = self.range.start;
        self.pieces.iter().filter_map(move |piece| {
            let start = position;
            position += piece.len() as u64;
            let (from, upto) = (range.start.max(start), range.end.min(position));
            (from < upto).then(|| piece.slice(to_usize(from - start)..to_usize(upto - start)))
        })
    }
}

/// What a read would find on the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OnDisk {
    /// An upper bound of the bytes that one read returns. It is as exact as the segment's index.
    pub bytes: usize,
    /// Later segments have more.
    pub has_more: bool,
}

/// The result of reading a sealed segment.
enum Sealed {
    Read(LogSlice),
    /// There is no batch from the wanted offset to before this one.
    NothingBefore(i64),
    /// The segment is no longer a sealed one of the log.
    Replaced,
}

/// Where the bytes of a segment come from.
#[derive(Clone, Copy)]
enum Source<'a> {
    Sealed(&'a File),
    Unsealed(&'a File),
}

/// The bounds of the segment that is read.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    pub(super) base_offset: i64,
    pub(super) end_offset: i64,
    /// Bytes in the segment.
    pub(super) bytes: u64,
}

impl Bounds {
    fn holds(&self, batch: &BatchHeader) -> bool {
        self.base_offset <= batch.base_offset
            && batch.base_offset <= batch.last_offset()
            && batch.last_offset() < self.end_offset
    }
}

/// What a read found in memory.
pub(super) struct InMemory {
    pub(super) slice: LogSlice,
    /// The read begins in the older half of the tail, so the data will soon be evicted.
    pub(super) is_late: bool,
}

/// Serves a read from the tail, if all of the data is there.
pub(super) fn from_memory(state: &State, request: &ReadRequest) -> Option<InMemory> {
    let at = state.segment_of(request.offset);
    let segment = &state.segments[at];
    let (start, entry) = entry_in_memory(segment, request.offset)?;
    let header_at = |position| header_in_tail(segment, position);
    let first = find_first(u64::from(entry.position), request.offset, header_at)?;
    let bounds = bounds_of(state, at);
    if !bounds.holds(&first.header) {
        // The last page was loaded from the file at startup. Let the file path report the
        // corruption.
        return None;
    }
    let end = find_end(&segment.index, &first, request, bounds, header_at);
    let range = first.position..end.position;
    let is_newest = at == state.segments.len() - 1;
    let is_late = !is_newest || (first.position - start) < (segment.appended - start) / 2;
    let slice = LogSlice::from_memory(segment.tail.slices(range), end.offset);
    Some(InMemory { slice, is_late })
}

/// Returns the start of the tail and the index entry at which a search for `offset` begins, or
/// `None` if that entry is not in the tail.
pub(super) fn entry_in_memory(segment: &Segment, offset: i64) -> Option<(u64, IndexEntry)> {
    let start = segment.tail.start()?;
    if !segment.has_index() {
        return None;
    }
    let delta = (offset - segment.base_offset).unsigned_abs();
    let entry = segment.index.by_offset(delta);
    (u64::from(entry.position) >= start).then_some((start, entry))
}

/// Implements [`Log::on_disk`].
pub(super) fn on_disk(state: &State, offset: i64, upto: i64) -> OnDisk {
    let at = state.segment_of(offset);
    let segment = &state.segments[at];
    let mut range = 0..segment.appended;
    if segment.has_index() {
        let delta = |offset: i64| (offset - segment.base_offset).unsigned_abs();
        range.start = u64::from(segment.index.by_offset(delta(offset)).position);
        let entries = segment.index.entries();
        let below = entries.partition_point(|entry| u64::from(entry.offset_delta) < delta(upto));
        if let Some(entry) = entries.get(below) {
            range.end = u64::from(entry.position);
        }
    }
    OnDisk {
        bytes: to_usize(range.end.saturating_sub(range.start)),
        has_more: state.end_of(at) < upto,
    }
}

fn header_in_tail(segment: &Segment, position: u64) -> Option<BatchHeader> {
    let mut front = [0; BATCH_HEADER_BYTES];
    let copied = segment.tail.copy(position, &mut front);
    BatchHeader::parse(&front[..copied]).ok()
}

pub(super) fn bounds_of(state: &State, at: usize) -> Bounds {
    let segment = &state.segments[at];
    Bounds {
        base_offset: segment.base_offset,
        end_offset: state.end_of(at),
        bytes: segment.appended,
    }
}

/// Walks from a boundary to the batch that holds `offset`.
fn find_first(
    mut position: u64,
    offset: i64,
    header_at: impl Fn(u64) -> Option<BatchHeader>,
) -> Option<First> {
    loop {
        let header = header_at(position)?;
        let first = First { position, header };
        if header.last_offset() >= offset {
            return Some(first);
        }
        position = first.end();
    }
}

/// A boundary between batches.
#[derive(Debug, Clone, Copy)]
struct End {
    position: u64,
    /// All batches before have lower offsets.
    offset: i64,
}

/// Finds the last batch boundary within all limits. If `header_at` returns no header, only the
/// index is used.
fn find_end(
    index: &Index,
    first: &First,
    request: &ReadRequest,
    bounds: Bounds,
    header_at: impl Fn(u64) -> Option<BatchHeader>,
) -> End {
    let end_at = |position, offset| End { position, offset };
    let limit = first.position.saturating_add(request.bytes_max as u64);
    if first.header.next_offset() > request.upto {
        return end_at(first.position, first.header.base_offset);
    }
    if bounds.bytes <= limit && bounds.end_offset <= request.upto {
        return end_at(bounds.bytes, bounds.end_offset);
    }
    let offsets = request.upto.min(bounds.end_offset) - bounds.base_offset;
    let entry: IndexEntry = index.by_position(limit, offsets.unsigned_abs());
    let mut end = if u64::from(entry.position) > first.position {
        let offset = bounds.base_offset + i64::from(entry.offset_delta);
        end_at(u64::from(entry.position), offset)
    } else {
        end_at(first.position, first.header.base_offset)
    };
    while let Some(header) = header_at(end.position) {
        let next = end.position + header.size_bytes() as u64;
        if next > limit || header.next_offset() > request.upto {
            break;
        }
        end = end_at(next, header.next_offset());
    }
    if end.position == first.position && (request.at_least_one || first.end() <= limit) {
        return end_at(first.end(), first.header.next_offset());
    }
    end
}

/// The error for a segment that is no longer in the log.
fn out_of_range(state: &State) -> ReadError {
    ReadError::OutOfRange {
        start: state.start_offset,
        end: state.end_offset,
    }
}

impl Segment {
    pub(super) fn has_index(&self) -> bool {
        match &self.stage {
            Stage::Open(_) | Stage::Closing { .. } => true,
            Stage::Sealed { index_loaded, .. } => *index_loaded,
        }
    }
}

impl Log {
    /// Serves a read whose data is not all in memory.
    pub(super) async fn read_files(&self, mut request: ReadRequest) -> Result<LogSlice, ReadError> {
        loop {
            self.not_swapping().await;
            let truncations = self.truncations.get();
            let is_truncated = || self.truncations.get() != truncations;
            let (bounds, sealed) = {
                let state = self.state.borrow();
                if request.offset < state.start_offset {
                    return Err(out_of_range(&state));
                }
                if request.offset >= request.upto.min(state.end_offset) {
                    return Ok(LogSlice::default());
                }
                let at = state.segment_of(request.offset);
                (bounds_of(&state, at), state.segments[at].is_sealed())
            };
            if !sealed {
                let read = self.read_unsealed(bounds, request).await;
                if self.is_unsealed(bounds.base_offset) && !is_truncated() {
                    return read;
                }
                // The segment was sealed meanwhile and may have been compacted, so the data may mix
                // both versions. Retry.
                continue;
            }
            let read = self.read_sealed(bounds.base_offset, request).await;
            if is_truncated() {
                continue;
            }
            match read? {
                Sealed::Read(slice) => return Ok(slice),
                // Compaction removed the rest of this segment, so continue in the next one.
                Sealed::NothingBefore(offset) => request.offset = offset,
                Sealed::Replaced => {}
            }
        }
    }

    fn is_unsealed(&self, base: i64) -> bool {
        let state = self.state.borrow();
        let segment = state.by_base(base);
        segment.is_some_and(|segment| !segment.is_sealed())
    }

    async fn read_sealed(&self, base: i64, request: ReadRequest) -> Result<Sealed, ReadError> {
        let Some((bounds, file, index)) = self.sealed_parts(base).await? else {
            return Ok(Sealed::Replaced);
        };
        let start = index
            .by_offset((request.offset - base).unsigned_abs())
            .position;
        let from = u64::from(start)..bounds.bytes;
        let first = self
            .find_in_file(bounds, Source::Sealed(file.direct()), from, request.offset)
            .await?;
        let Some((first, _)) = first else {
            self.check_gap(base, bounds.bytes, bounds.end_offset)?;
            return Ok(Sealed::NothingBefore(bounds.end_offset));
        };
        let mut end = find_end(&index, &first, &request, bounds, |_| None);
        if let Some(corrupt) = self.corruption_within(base, &(first.position..end.position))? {
            end.position = corrupt.positions.start;
            end.offset = corrupt.first_offset;
        }
        let bytes = end.position - first.position;
        if bytes == 0 {
            return Ok(Sealed::Read(LogSlice::default()));
        }
        let range = FileRange {
            file,
            position: first.position,
            bytes: u32::try_from(bytes).unwrap_or(u32::MAX),
        };
        Ok(Sealed::Read(LogSlice {
            parts: vec![LogPart::File(range)],
            bytes: to_usize(bytes),
            end_offset: end.offset,
        }))
    }

    async fn read_unsealed(
        &self,
        bounds: Bounds,
        request: ReadRequest,
    ) -> Result<LogSlice, ReadError> {
        let base = bounds.base_offset;
        self.store.note_late_read();
        let writer = self.writer(base);
        let file = writer.file(&self.store).await?;
        let start = self.with_index(base, |index| {
            index
                .by_offset((request.offset - base).unsigned_abs())
                .position
        });
        let from = u64::from(start)..bounds.bytes;
        let first = self
            .find_in_file(
                bounds,
                Source::Unsealed(&file),
                from.clone(),
                request.offset,
            )
            .await?;
        let (first, searched) = first.ok_or(ReadError::Corrupt {
            segment_base: base,
            position: from.end,
        })?;
        let end = self.with_index(base, |index| {
            find_end(index, &first, &request, bounds, |_| None)
        });
        let range = first.position..end.position;
        let rest = if searched.range.end < range.end {
            self.load(base, &file, searched.range.end..range.end)
                .await?
        } else {
            Vec::new()
        };
        let slices = searched.slices(&range).chain(rest);
        Ok(LogSlice::from_memory(slices, end.offset))
    }

    /// Loads a range of a segment, from memory where possible and from the file before that. The
    /// part in memory is taken before awaiting, because only data that is in the file is ever
    /// evicted.
    async fn load(
        &self,
        base: i64,
        file: &File,
        range: Range<u64>,
    ) -> Result<Vec<ExtentSlice>, ReadError> {
        let (memory, in_file) = {
            let state = self.state.borrow();
            let segment = state.by_base(base).ok_or_else(|| out_of_range(&state))?;
            let start = segment
                .tail
                .start()
                .map_or(range.end, |start| start.max(range.start));
            let from = start.min(range.end);
            let memory: Vec<ExtentSlice> = segment.tail.slices(from..range.end).collect();
            (memory, range.start..from)
        };
        let ring = &self.store.ring;
        let pool = &self.store.pool;
        let mut slices = read_pieces(ring, pool, file, in_file).await?;
        slices.extend(memory);
        Ok(slices)
    }

    /// Scans batch headers from a boundary to the batch that contains `offset`, or the first one
    /// after it; returns `None` if there is none. A batch outside the segment's offsets, or a gap
    /// that compaction did not make, is corruption.
    async fn find_in_file(
        &self,
        bounds: Bounds,
        source: Source<'_>,
        within: Range<u64>,
        offset: i64,
    ) -> Result<Option<(First, Searched)>, ReadError> {
        let base = bounds.base_offset;
        let may_be_missing = offset < self.state.borrow().gaps_below;
        let mut position = within.start;
        loop {
            let corrupt = |position| ReadError::Corrupt {
                segment_base: base,
                position,
            };
            if position == within.end {
                return if may_be_missing {
                    Ok(None)
                } else {
                    Err(corrupt(position))
                };
            }
            // It ends with a page, so that a read that continues it reads no page twice.
            let end = within.end.min(page_floor(position) + WINDOW_BYTES);
            if end < position + BATCH_HEADER_BYTES as u64 {
                return Err(corrupt(position));
            }
            let start = position;
            let pieces = match source {
                Source::Sealed(file) => {
                    let ring = &self.store.ring;
                    let pool = &self.store.pool;
                    vec![read_pages(ring, pool, file, start..end).await?]
                }
                Source::Unsealed(file) => self.load(base, file, start..end).await?,
            };
            let mut window = Vec::with_capacity(to_usize(end - start));
            for piece in &pieces {
                window.extend_from_slice(piece);
            }
            // A header that straddles the end of the window is read again in the next one.
            while let Some(front) = window.get(to_usize(position - start)..)
                && front.len() >= BATCH_HEADER_BYTES
            {
                let header = BatchHeader::parse(front).map_err(|_| corrupt(position))?;
                let first = First { position, header };
                if !bounds.holds(&header) {
                    return Err(corrupt(position));
                }
                if header.last_offset() >= offset {
                    let is_there = header.base_offset <= offset || may_be_missing;
                    return if is_there {
                        let range = start..end;
                        Ok(Some((first, Searched { range, pieces })))
                    } else {
                        Err(corrupt(position))
                    };
                }
                position = first.end();
            }
        }
    }

    fn with_index<T>(&self, base: i64, read: impl FnOnce(&Index) -> T) -> T {
        let state = self.state.borrow();
        match state.by_base(base) {
            Some(segment) => read(&segment.index),
            None => read(&Index::default()),
        }
    }
}
