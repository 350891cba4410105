//! Lookups in the indexes of a segment. Entries that are no longer in memory are read by page, and
//! only the page cache keeps them. Shell; `bisection` decides what to read.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use runtime::ring::FileOptions;

use crate::log::indexes::aborted::{self, AbortedIndex, AbortedTransaction, Digest};
use crate::log::indexes::bisection::{Bisection, PAGE_ENTRIES};
use crate::log::indexes::index::{self, BatchLocation, Index, IndexEntry, IndexKey};
use crate::log::reading::segment_files::FileKind;
use crate::log::reading::shared_file::{FileReader, SharedFile, Superseded};
use crate::log::segment::{Segment, Stage};
use crate::log::{Generation, Log, PIECE_BYTES, ReadError, directory};
use crate::store::Store;
use crate::units::to_usize;

/// The entries at the end of an index file that opening a log reads first.
const LAST_ENTRIES: usize = 256;

/// A segment as a read has found it. It is no longer found once compaction, a truncation or a move
/// has replaced any segment of the log.
#[derive(Debug, Clone, Copy)]
pub(in crate::log) struct SegmentRef {
    pub(in crate::log) base: i64,
    generation: Generation,
}

impl Log {
    /// Runs `read` on a segment, and again if segments were replaced meanwhile. Returns `None` if
    /// the log no longer has the segment. Reports any corruption that it finds.
    pub(in crate::log) async fn read_consistently<T>(
        &self,
        base: i64,
        read: impl AsyncFn(SegmentRef) -> Result<T, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        loop {
            self.changed.until(|| !self.is_replacing_segments()).await;
            if self.state.borrow().by_base(base).is_none() {
                return Ok(None);
            }
            let generation = self.generation();
            let segment = SegmentRef { base, generation };
            let result = read(segment).await;
            if self.with_segment(segment, |_| ()).is_ok() {
                if result.as_ref().is_err_and(ReadError::is_corruption) {
                    self.report_corruption(Some(base));
                }
                return result.map(Some);
            }
        }
    }

    pub(in crate::log) fn with_segment<T>(
        &self,
        segment: SegmentRef,
        act: impl FnOnce(&mut Segment) -> T,
    ) -> io::Result<T> {
        let is_current = !self.is_replaced_since(segment.generation);
        let mut state = self.state.borrow_mut();
        let found = state.by_base_mut(segment.base).filter(|_| is_current);
        found.map(act).ok_or_else(|| io::Error::other(Superseded))
    }

    fn shared_file(&self, segment: SegmentRef, kind: FileKind) -> io::Result<Arc<SharedFile>> {
        self.with_segment(segment, |segment| Arc::clone(self.file_of(segment, kind)))
    }

    /// Returns the last index entry that precedes `key`.
    pub(in crate::log) async fn look_up(
        &self,
        segment: SegmentRef,
        key: IndexKey,
    ) -> Result<IndexEntry, ReadError> {
        self.open_index(segment).await?;
        loop {
            if let Some(entry) = self.with_segment(segment, |segment| segment.index.find(key))? {
                return Ok(entry);
            }
            match self.search_index_file(segment, key).await {
                Err(error) if is_invalid(&error) => Box::pin(self.rebuild_index(segment)).await?,
                found => return Ok(found?),
            }
        }
    }

    async fn search_index_file(
        &self,
        segment: SegmentRef,
        key: IndexKey,
    ) -> io::Result<IndexEntry> {
        let count = self.with_segment(segment, |segment| segment.index.evicted_count())?;
        let file = self.shared_file(segment, FileKind::Index)?;
        let mut reader = file.reader(&self.store.ring, &self.store.pool);
        let mut search = Bisection::new(count);
        while !search.next_read().is_empty() {
            let positions = positions_of(search.next_read(), index::ENTRY_BYTES);
            let stored = reader.read(positions).await?;
            let page = Index::decode(&stored, segment.base, u64::MAX);
            if page.bytes() != stored.len() as u64 {
                return Err(io::ErrorKind::InvalidData.into());
            }
            search.narrow(page.entries(), |entry| key.follows(entry));
        }
        let (_, last) = search.result();
        Ok(last.unwrap_or(IndexEntry::START))
    }

    /// Reads the size and the last entry of a sealed segment's index, unless they are known.
    pub(in crate::log) async fn open_index(&self, segment: SegmentRef) -> Result<(), ReadError> {
        if self.with_segment(segment, |segment| segment.has_index())? {
            return Ok(());
        }
        match self.read_index_end(segment).await {
            Ok(index) => Ok(self.with_segment(segment, |segment| segment.set_index(index))?),
            Err(error) if is_invalid(&error) => Box::pin(self.rebuild_index(segment)).await,
            Err(error) => Err(error.into()),
        }
    }

    async fn read_index_end(&self, segment: SegmentRef) -> io::Result<Index> {
        let segment_bytes = self.with_segment(segment, |segment| segment.appended)?;
        let (last, end) = self.read_last_entry(segment).await?;
        let index = Index::decode_sealed(&end, segment.base, segment_bytes);
        Ok(index.ok_or(io::ErrorKind::InvalidData)?.after(last))
    }

    /// The number and the bytes of the last entry of an index file.
    pub(in crate::log) async fn read_last_entry(
        &self,
        segment: SegmentRef,
    ) -> io::Result<(usize, Vec<u8>)> {
        let file = self.shared_file(segment, FileKind::Index)?;
        let mut reader = file.reader(&self.store.ring, &self.store.pool);
        let last = (to_usize(reader.file_bytes().await?) / index::ENTRY_BYTES).saturating_sub(1);
        let end = reader.read(positions_of(last..last + 1, index::ENTRY_BYTES));
        Ok((last, end.await?.to_vec()))
    }

    /// Replaces a corrupt or missing index file with a coarse index in memory.
    async fn rebuild_index(&self, segment: SegmentRef) -> Result<(), ReadError> {
        let _only_one = self.store.file_work.rebuilding_index.acquire().await;
        let (is_rebuilt, bytes) = self.with_segment(segment, |segment| {
            let first_in_memory = segment.index.entries().first();
            let bytes = first_in_memory.map_or(segment.appended, |entry| entry.position.into());
            (segment.index.is_rebuilt(), bytes)
        })?;
        if is_rebuilt {
            return Ok(());
        }
        let base = segment.base;
        if base < self.offsets().first_dirty {
            // A scan would also accept the segment as it was before compaction.
            self.check_segment_end(segment).await?;
        }
        let _using = self.dir.enter()?;
        tracing::error!(
            "{}: the index of segment {base} is damaged, so the segment is scanned; `millrace log repair` rewrites the index",
            self.id
        );
        let mut scan = self.open_scan(base, bytes).await?;
        let mut coarse = Index::default();
        while let Some((header, _)) = scan.next().await? {
            let location = BatchLocation::of(&header, base, coarse.end_position());
            coarse.note(location, index::REBUILT_INTERVAL_BYTES);
        }
        Ok(self.with_segment(segment, |segment| {
            let entries = coarse.entries().to_vec();
            segment.set_index(coarse);
            segment.index.set_rebuilt(entries);
        })?)
    }

    /// Returns the aborted transactions in a segment's list that overlap `offsets`, and true if
    /// later segments cannot have any more.
    pub(in crate::log) async fn aborted_in(
        &self,
        segment: SegmentRef,
        offsets: Range<i64>,
    ) -> Result<(Vec<AbortedTransaction>, bool), ReadError> {
        let to_search = |segment: &mut Segment| segment.aborted.entries_to_search(offsets.start);
        if self.with_segment(segment, to_search)?.is_none() {
            self.verify_aborted(segment).await?;
        }
        let found = self.search_aborted(segment, offsets).await;
        found.map_err(|error| self.aborted_unreadable(segment, error))
    }

    /// Compares the transaction index file of a sealed segment with what was written to it.
    pub(in crate::log) async fn verify_aborted(
        &self,
        segment: SegmentRef,
    ) -> Result<(), ReadError> {
        let verify = async {
            let bytes = self.with_segment(segment, |segment| segment.aborted.digest().bytes)?;
            let mut found = Digest::default();
            while found.bytes < bytes {
                let file = self.shared_file(segment, FileKind::Aborted)?;
                let mut reader = file.reader(&self.store.ring, &self.store.pool);
                let piece = reader.read(found.bytes..bytes.min(found.bytes + PIECE_BYTES as u64));
                found = found.followed_by(&piece.await?);
                drop(reader);
                runtime::tasks::yield_now().await;
            }
            let is_intact = self.with_segment(segment, |segment| segment.aborted.verify(found))?;
            is_intact.then_some(()).ok_or_else(corrupt_aborted)
        };
        verify
            .await
            .map_err(|error| self.aborted_unreadable(segment, error))
    }

    /// Names the file. A copy of the segment would not replace it.
    fn aborted_unreadable(&self, segment: SegmentRef, error: io::Error) -> ReadError {
        let path = directory::txn_index_path(&self.dir.path, segment.base);
        let named = io::Error::new(error.kind(), format!("{}: {error}", path.display()));
        let error = ReadError::Io(error);
        if !error.is_corruption() || self.with_segment(segment, |_| ()).is_err() {
            return error;
        }
        self.report_irreplaceable(segment.base);
        named.into()
    }

    async fn search_aborted(
        &self,
        segment: SegmentRef,
        Range { start, end }: Range<i64>,
    ) -> io::Result<(Vec<AbortedTransaction>, bool)> {
        let mut newest = Vec::new();
        let (is_complete, in_file) = self.with_segment(segment, |segment| {
            let is_complete = segment.aborted.collect(start, end, &mut newest);
            (is_complete, segment.aborted.entries_to_search(start))
        })?;
        if in_file == Some(0) {
            return Ok((newest, is_complete));
        }
        let file = self.shared_file(segment, FileKind::Aborted)?;
        let mut reader = file.reader(&self.store.ring, &self.store.pool);
        let count = in_file.ok_or_else(corrupt_aborted)?;
        let mut search = Bisection::new(count);
        while !search.next_read().is_empty() {
            let page = read_aborted(&mut reader, search.next_read()).await?;
            search.narrow(page.entries(), |entry| entry.last_offset < start);
        }
        let (skipped, _) = search.result();
        let mut found = Vec::new();
        for first in (skipped..count).step_by(PAGE_ENTRIES) {
            let page = read_aborted(&mut reader, first..count.min(first + PAGE_ENTRIES)).await?;
            if page.collect(start, end, &mut found) {
                return Ok((found, true));
            }
        }
        found.append(&mut newest);
        Ok((found, is_complete))
    }
}

impl Segment {
    /// Sets the index of a sealed segment that has none yet.
    fn set_index(&mut self, index: Index) {
        if let Stage::Sealed {
            index_loaded: index_loaded @ false,
            max_timestamp,
        } = &mut self.stage
        {
            *index_loaded = true;
            *max_timestamp = index.max_timestamp();
            self.index = index;
        }
    }
}

/// Reads the end of an unsealed segment's index file, far enough back to find a valid entry before
/// the position `covered`. Returns the index up to there, and the bytes that were read.
pub(in crate::log) async fn read_last_entries(
    store: &Store,
    dir: &Path,
    base: i64,
    covered: u64,
) -> io::Result<(Index, Vec<u8>)> {
    let (ring, path) = (&store.ring, &directory::index_path(dir, base));
    let file_bytes = to_usize(ring.file_info(path)?.bytes);
    let file = ring.open(path, FileOptions::READ).await?;
    let mut wanted = LAST_ENTRIES;
    loop {
        let skipped = (file_bytes / index::ENTRY_BYTES).saturating_sub(wanted);
        let position = skipped * index::ENTRY_BYTES;
        let bytes = file_bytes - position;
        let _turn = store.file_work.scans.turn(bytes as u64).await;
        let block = store.pool.allocate(bytes);
        let stored = ring.read_at(&file, block, bytes, position as u64).await?;
        let index = Index::decode(stored.as_slice(), base, covered);
        if skipped == 0 || !index.entries().is_empty() {
            return Ok((index.after(skipped), stored.as_slice().to_vec()));
        }
        wanted *= 4;
    }
}

async fn read_aborted(
    reader: &mut FileReader<'_>,
    entries: Range<usize>,
) -> io::Result<AbortedIndex> {
    let stored = reader.read(positions_of(entries, aborted::ENTRY_BYTES));
    AbortedIndex::decode(&stored.await?).ok_or_else(corrupt_aborted)
}

fn corrupt_aborted() -> io::Error {
    let reason = "damaged list of aborted transactions; `millrace log repair` rebuilds it";
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

fn positions_of(entries: Range<usize>, entry_bytes: usize) -> Range<u64> {
    (entries.start * entry_bytes) as u64..(entries.end * entry_bytes) as u64
}

/// Whether the error means that a file is missing, too short or corrupt.
pub(in crate::log) fn is_invalid(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, NotFound, UnexpectedEof};
    matches!(error.kind(), InvalidData | NotFound | UnexpectedEof)
}
