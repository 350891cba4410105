//! Opens the files of sealed segments on the first read, and loads or rebuilds their indexes.
//! Shell.

use crate::log::aborted::AbortedIndex;
use crate::log::index::{BatchLocation, Index};
use crate::log::reader::{Bounds, bounds_of};
use crate::log::scan::SegmentScan;
use crate::log::segment::Stage;
use crate::log::slice::SegmentFile;
use crate::log::{Log, ReadError, directory};
use crate::units::to_usize;
use runtime::extent::PAGE_BYTES;
use runtime::ring::{File, FileOptions};
use runtime::tasks;
use std::io;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How long the first file of a sealed segment is kept open while there is no descriptor for the second one.
const SECOND_FILE_WITHIN: Duration = Duration::from_secs(1);

impl Log {
    /// Returns a sealed segment's bounds, file and index, consistent with each other, or `None` if
    /// the segment is no longer in the log, or a truncation has reopened it.
    pub(super) async fn sealed_parts(
        &self,
        base: i64,
    ) -> Result<Option<(Bounds, Arc<SegmentFile>, Rc<Index>)>, ReadError> {
        loop {
            self.load_index(base).await?;
            self.open_sealed(base).await?;
            let state = self.state.borrow();
            let Some(segment) = state.by_base(base).filter(|segment| segment.is_sealed()) else {
                return Ok(None);
            };
            if let Stage::Sealed {
                file: Some(file),
                index_loaded: true,
                ..
            } = &segment.stage
            {
                let bounds = bounds_of(&state, state.segment_of(base));
                return Ok(Some((bounds, Arc::clone(file), Rc::clone(&segment.index))));
            }
        }
    }

    /// Waits until no segment is being replaced, and returns the swap count. After opening a file,
    /// the caller must check the count again, because the segment may have been replaced.
    pub(super) async fn not_swapping(&self) -> u64 {
        self.changed.until(|| !self.swapping.get()).await;
        self.swaps.get()
    }

    pub(super) fn is_unswapped(&self, swaps: u64) -> bool {
        !self.swapping.get() && self.swaps.get() == swaps
    }

    /// Reads the index of a sealed segment when it is not in memory.
    pub(super) async fn load_index(&self, base: i64) -> Result<(), ReadError> {
        loop {
            let swaps = self.not_swapping().await;
            let (loaded, bytes) = {
                let state = self.state.borrow();
                let Some(segment) = state.by_base(base) else {
                    return Ok(());
                };
                (segment.has_index(), segment.appended)
            };
            if loaded {
                return Ok(());
            }
            let read = self.read_index(base, bytes).await;
            if !self.is_unswapped(swaps) {
                continue;
            }
            let (index, aborted) = match read {
                Ok(read) => read,
                Err(error) => return self.unreadable(base, error),
            };
            self.set_index(base, index, aborted);
            self.store.sealed_used(&self.this, base);
            return Ok(());
        }
    }

    pub(super) async fn read_index(
        &self,
        base: i64,
        bytes: u64,
    ) -> Result<(Index, Option<AbortedIndex>), ReadError> {
        let path = directory::index_path(&self.dir.path, base);
        let stored = match self.read_small(&path).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read?,
        };
        let index = match Index::decode_sealed(&stored, base, bytes) {
            Some(index) => index,
            None => self.rebuild_index(base, bytes).await?,
        };
        Ok((index, self.read_aborted(base).await?))
    }

    /// Rebuilds a corrupt or missing index in memory from the segment's batches.
    pub(super) async fn rebuild_index(&self, base: i64, bytes: u64) -> Result<Index, ReadError> {
        tracing::error!("{}: the index of segment {base} is damaged", self.id);
        let path = directory::segment_path(&self.dir.path, base);
        let _using = self.dir.enter()?;
        let ring = &self.store.ring;
        let pool = &self.store.pool;
        let mut scan = SegmentScan::open(ring, pool, &path, base, bytes).await?;
        let mut index = Index::default();
        let interval_bytes = self.config.get().index_interval_bytes;
        loop {
            let Some((header, _)) = scan.next().await? else {
                return Ok(index);
            };
            let location = BatchLocation {
                offset_delta: (header.base_offset - base).unsigned_abs(),
                position: index.end_position(),
                bytes: header.size_bytes() as u64,
                max_timestamp: header.max_timestamp,
            };
            index.note(location, interval_bytes);
        }
    }

    pub(super) fn set_index(&self, base: i64, index: Index, aborted: Option<AbortedIndex>) {
        let mut state = self.state.borrow_mut();
        let Some(segment) = state.by_base_mut(base) else {
            return;
        };
        let largest = index.max_timestamp();
        segment.index = Rc::new(index);
        if let Some(aborted) = aborted {
            segment.aborted = aborted;
        }
        if let Stage::Sealed {
            index_loaded,
            max_timestamp,
            ..
        } = &mut segment.stage
        {
            *index_loaded = true;
            *max_timestamp = largest;
        }
    }

    /// Reads the transaction index of a sealed segment, if it has one.
    pub(super) async fn read_aborted(&self, base: i64) -> io::Result<Option<AbortedIndex>> {
        let has_some = {
            let state = self.state.borrow();
            let segment = state.by_base(base);
            segment.is_some_and(|segment| segment.aborted.may_begin_before(i64::MAX))
        };
        if !has_some {
            return Ok(None);
        }
        let path = directory::txn_index_path(&self.dir.path, base);
        let stored = self.read_small(&path).await?;
        let reason = "damaged list of aborted transactions";
        AbortedIndex::decode(&stored)
            .map(Some)
            .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, reason))
    }

    /// Opens the file of a sealed segment when it is not open.
    pub(super) async fn open_sealed(&self, base: i64) -> Result<(), ReadError> {
        loop {
            let swaps = self.not_swapping().await;
            let is_open = {
                let state = self.state.borrow();
                match state.by_base(base).map(|segment| &segment.stage) {
                    Some(Stage::Sealed { file, .. }) => file.is_some(),
                    Some(Stage::Open(_) | Stage::Closing { .. }) | None => true,
                }
            };
            if is_open {
                return Ok(());
            }
            let path = directory::segment_path(&self.dir.path, base);
            let opened = self.open_segment(&path).await;
            if !self.is_unswapped(swaps) {
                continue;
            }
            let opened = match opened {
                Ok(opened) => opened,
                Err(error) => return self.unreadable(base, error.into()),
            };
            if let Some(segment) = self.state.borrow_mut().by_base_mut(base)
                && let Stage::Sealed { file, .. } = &mut segment.stage
            {
                *file = Some(opened);
            }
            self.store.sealed_used(&self.this, base);
            return Ok(());
        }
    }

    /// Handles a read error: ignores it if the segment is no longer in the log.
    pub(super) fn unreadable(&self, base: i64, error: ReadError) -> Result<(), ReadError> {
        match self.state.borrow().by_base(base) {
            Some(_) => Err(error),
            None => Ok(()),
        }
    }

    pub(super) async fn open_segment(&self, path: &Path) -> io::Result<Arc<SegmentFile>> {
        let _using = self.dir.enter()?;
        let options = FileOptions {
            read: true,
            direct: true,
            ..Default::default()
        };
        loop {
            let direct = self.store.ring.open(path, options).await?;
            // Time out and retry: with few descriptors left, readers that each hold one and wait
            // for another would deadlock.
            if let Ok(cached) = tasks::timeout(SECOND_FILE_WITHIN, self.open_by_name(path)).await {
                return Ok(SegmentFile::new(direct, cached?, path.to_owned()));
            }
        }
    }

    pub(super) async fn open_by_name(&self, path: &Path) -> io::Result<File> {
        let _using = self.dir.enter()?;
        let options = FileOptions {
            read: true,
            ..Default::default()
        };
        self.store.ring.open(path, options).await
    }

    pub(super) async fn read_small(&self, path: &Path) -> io::Result<Vec<u8>> {
        let ring = &self.store.ring;
        let file = self.open_by_name(path).await?;
        let bytes = to_usize(ring.file_len(&file)?).max(PAGE_BYTES);
        let block = ring
            .read_at(&file, self.store.pool.allocate(bytes), bytes, 0)
            .await?;
        Ok(block.as_slice().to_vec())
    }
}
