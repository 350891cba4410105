//! The tail: the part of a segment that is in memory, in blocks aligned to file positions. Appended
//! data is copied in once, and reads, the journal and segment writes share that memory. Shell only
//! in that it takes pool memory.

use std::collections::VecDeque;
use std::ops::Range;

use crate::log::opening::tail_scan::CLOSING_HEADER;
use crate::units::{page_floor, to_usize};
use runtime::extent::{ExtentPool, ExtentSlice, ExtentWriter, PAGE_BYTES, WeakSlice};

/// A new block is half the size of the data already in memory, up to this limit, because each of
/// ten thousand slow logs holds a partly filled one. A large batch gets a block that fits it.
const GROWN_BYTES_MAX: usize = 256 * 1024;
const BLOCK_BYTES_MAX: usize = 1024 * 1024;

/// The blocks of one segment, without gaps, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    extents: VecDeque<TailExtent>,
}

#[derive(Debug)]
struct TailExtent {
    /// Byte of the segment at which the block begins; a multiple of 4096.
    position: u64,
    block: ExtentWriter,
}

impl TailExtent {
    fn end(&self) -> u64 {
        self.position + self.block.len() as u64
    }
}

impl Tail {
    /// A tail that begins with the partial page at the end of an existing file.
    pub(crate) fn from_page(position: u64, page: ExtentWriter) -> Self {
        let extents = VecDeque::from([TailExtent {
            position,
            block: page,
        }]);
        Self { extents }
    }

    /// Appends a batch at `position`, the segment's end. Returns how much memory was taken for it.
    #[inline]
    pub(crate) fn append_batch(
        &mut self,
        pool: &ExtentPool,
        position: u64,
        header: &[u8],
        records: &[u8],
    ) -> usize {
        let bytes = header.len() + records.len();
        if let Some(last) = self.extents.back_mut()
            && last.block.remaining() >= bytes
        {
            assert_eq!(last.end(), position, "appends are at the end");
            last.block.append(header);
            last.block.append(records);
            last.block.prefetch_spare();
            return 0;
        }
        // Reserve for the whole batch, so that the header does not take a small block of its own.
        self.reserve(pool, position, bytes)
            + self.append(pool, position, header)
            + self.append(pool, position + header.len() as u64, records)
    }

    pub(crate) fn append(&mut self, pool: &ExtentPool, position: u64, mut bytes: &[u8]) -> usize {
        let mut taken = 0;
        let mut position = position;
        while !bytes.is_empty() {
            taken += self.reserve(pool, position, bytes.len());
            if let Some(extent) = self.extents.back_mut() {
                assert_eq!(extent.end(), position, "appends are at the end");
                let count = extent.block.append(bytes);
                position += count as u64;
                bytes = &bytes[count..];
            }
        }
        taken
    }

    /// Allocates a block for the next `bytes` if the last one is full, and returns its size.
    fn reserve(&mut self, pool: &ExtentPool, position: u64, bytes: usize) -> usize {
        let last = self.extents.back().map(|extent| &extent.block);
        if last.is_some_and(|block| block.remaining() > 0) {
            return 0;
        }
        assert_eq!(position, page_floor(position), "blocks begin at a page");
        let held = self.start().map_or(0, |start| to_usize(position - start));
        let grown = (held / 2).clamp(PAGE_BYTES, GROWN_BYTES_MAX);
        let block = pool.allocate(grown.max(bytes).min(BLOCK_BYTES_MAX));
        let taken = block.capacity();
        self.extents.push_back(TailExtent { position, block });
        taken
    }

    /// The first byte in memory; `None` when there is none.
    pub(crate) fn start(&self) -> Option<u64> {
        self.extents.front().map(|extent| extent.position)
    }

    pub(crate) fn holds(&self, range: &Range<u64>) -> bool {
        self.start().is_some_and(|start| start <= range.start)
            && self
                .extents
                .back()
                .is_some_and(|last| range.end <= last.end())
    }

    /// The bytes of `range` in pieces.
    ///
    /// Panics when a part of the range is not in memory.
    pub(crate) fn pieces(&self, range: Range<u64>) -> impl Iterator<Item = &[u8]> {
        self.spans(range)
            .map(|(extent, span)| &extent.block.as_slice()[span])
    }

    /// The same as slices that keep the memory alive.
    pub(crate) fn slices(&self, range: Range<u64>) -> impl Iterator<Item = ExtentSlice> {
        self.spans(range)
            .map(|(extent, span)| extent.block.slice(span))
    }

    /// The same as slices that do not, each with its positions.
    pub(crate) fn weak_slices(
        &self,
        range: Range<u64>,
    ) -> impl Iterator<Item = (Range<u64>, WeakSlice)> {
        self.spans(range).map(|(extent, span)| {
            let positions = extent.position + span.start as u64..extent.position + span.end as u64;
            (positions, extent.block.weak_slice(span))
        })
    }

    #[inline]
    fn spans(&self, range: Range<u64>) -> impl Iterator<Item = (&TailExtent, Range<usize>)> {
        let first = match self.extents.back() {
            // Commits and most reads are within the last block.
            Some(last) if last.position <= range.start && range.end <= last.end() => {
                self.extents.len() - 1
            }
            Some(_) | None => self.search(&range),
        };
        (first..).map_while(move |at| {
            let extent = self.extents.get(at)?;
            if extent.position.max(range.start) >= range.end {
                return None;
            }
            let from = range.start.max(extent.position) - extent.position;
            let to = range.end.min(extent.end()) - extent.position;
            Some((extent, to_usize(from)..to_usize(to)))
        })
    }

    /// The index of the first block of a range.
    fn search(&self, range: &Range<u64>) -> usize {
        assert!(
            range.is_empty() || self.holds(range),
            "{range:?} is in memory"
        );
        self.extents
            .partition_point(|extent| extent.end() <= range.start)
    }

    /// The bytes from `position` on, if it is in the last block.
    #[inline]
    pub(crate) fn newest_from(&self, position: u64) -> Option<&[u8]> {
        let last = self.extents.back()?;
        last.block
            .as_slice()
            .get(to_usize(position.checked_sub(last.position)?)..)
    }

    /// Copies as much as there is from `position` on; returns how much.
    pub(crate) fn copy(&self, position: u64, into: &mut [u8]) -> usize {
        let end = self.extents.back().map_or(0, TailExtent::end);
        let range = position..end.min(position + into.len() as u64);
        if range.is_empty() || !self.holds(&range) {
            return 0;
        }
        let mut copied = 0;
        for piece in self.pieces(range) {
            into[copied..copied + piece.len()].copy_from_slice(piece);
            copied += piece.len();
        }
        copied
    }

    /// Copies the partial page at `end` and adds a closing header and zeros. A copy is needed
    /// because the page keeps changing while the write is in flight. If the header does not fit, it
    /// spills into a second page.
    pub(crate) fn last_page(&self, pool: &ExtentPool, end: u64) -> ExtentSlice {
        let partial = page_floor(end)..end;
        let bytes = to_usize(partial.end - partial.start) + CLOSING_HEADER.len();
        let mut page = pool.allocate(bytes);
        for piece in self.pieces(partial) {
            let _all = page.append(piece);
        }
        let _all = page.append(&CLOSING_HEADER);
        page.zero_page_tail();
        page.padded_slice(0..page.len())
    }

    /// Drops the oldest block if it is fully written to the file and is not being appended to.
    /// Returns that block.
    pub(crate) fn drop_oldest(&mut self, flushed: u64, growing: bool) -> Option<ExtentWriter> {
        let oldest = self.extents.front()?;
        let last = self.extents.len() == 1;
        if oldest.end() > flushed || (last && growing) {
            return None;
        }
        self.extents.pop_front().map(|extent| extent.block)
    }

    /// Replaces the only block with a copy of its last page, if its whole pages are in the file.
    /// Returns that block.
    pub(crate) fn shrink(&mut self, pool: &ExtentPool, flushed: u64) -> Option<ExtentWriter> {
        let [only] = self.extents.make_contiguous() else {
            return None;
        };
        let end = only.end();
        let page = page_floor(end);
        if only.block.capacity() <= PAGE_BYTES || flushed < page {
            return None;
        }
        let mut block = pool.allocate(PAGE_BYTES);
        let _all = block.append(&only.block.as_slice()[to_usize(page - only.position)..]);
        let replaced = self.extents.pop_front();
        *self = if block.is_empty() {
            Self::default()
        } else {
            Self::from_page(page, block)
        };
        replaced.map(|extent| extent.block)
    }

    pub(crate) fn blocks(&self) -> usize {
        self.extents.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.extents
            .iter()
            .map(|extent| extent.block.capacity())
            .sum()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use runtime::extent::PoolOptions;

    proptest! {
        /// Whatever is appended and dropped, what is in memory are the bytes of those positions.
        #[test]
        fn memory_holds_the_bytes_of_its_positions(steps in prop::collection::vec((1..20_000_usize, 0..4_u8), 1..60)) {
            let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 1 << 20 });
            let mut tail = Tail::default();
            let mut model: Vec<u8> = Vec::new();
            let mut memory = 0;
            for (count, action) in steps {
                let bytes: Vec<u8> = (model.len()..model.len() + count).map(|at| u8::try_from(at % 251).unwrap()).collect();
                memory += tail.append(&pool, model.len() as u64, &bytes);
                model.extend_from_slice(&bytes);
                let flushed = page_floor(model.len() as u64);
                match action {
                    0 => memory -= tail.drop_oldest(flushed, true).map_or(0, |block| block.capacity()),
                    1 => memory -= tail.shrink(&pool, flushed).map_or(0, |block| block.capacity() - tail.memory_bytes()),
                    _ => {}
                }
                prop_assert_eq!(memory, tail.memory_bytes());
                if let Some(start) = tail.start() {
                    let held: Vec<u8> = tail.pieces(start..model.len() as u64).flatten().copied().collect();
                    prop_assert_eq!(&held, &model[usize::try_from(start).unwrap()..]);
                    let page = tail.last_page(&pool, model.len() as u64);
                    let last = [&model[usize::try_from(flushed).unwrap()..], &CLOSING_HEADER].concat();
                    prop_assert_eq!(&*page, &last);
                }
            }
        }
    }
}
