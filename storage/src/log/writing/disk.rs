//! The files of a partition's unsealed segments. They are created by the first write and
//! written with direct I/O. Shell.
//!
//! A full disk is not a failure. A direct write that ran out of space is retried until there is
//! space, and meanwhile the store rejects new appends. If the process is out of file descriptors,
//! it waits for one (`ring::shortage`).

use std::cell::{Cell, RefCell};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use async_lock::Semaphore;
use futures_util::future::join_all;

use crate::disk_account::Reservation;
use crate::log::directory;
use crate::log::directory_access::PartitionDir;
use crate::log::segment::PageWrite;
use crate::log::writing::pieces::{Piece, disk_bytes, pieces};
use crate::log::writing::preallocation::step_bytes;
use crate::store::{OpenFile, Purpose, Store};
use crate::units::{page_ceil, page_floor};
use runtime::event::Event;
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{File, FileOptions, Ring, WriteSync};

/// What the syncs for a new segment file count as in the write budget.
const NEW_FILE_OPERATIONS: u64 = 2;

/// The file of an unsealed segment.
#[derive(Debug)]
pub(crate) struct SegmentWriter {
    this: Weak<Self>,
    dir: Rc<PartitionDir>,
    base_offset: i64,
    /// Closed when it is idle and the descriptor is needed elsewhere.
    file: RefCell<Option<OpenFile>>,
    /// Whether the file was used since the store last scanned for files to close.
    used: Cell<bool>,
    /// The file has a durable name, and the inventory knows of it.
    made: Cell<bool>,
    opening: Semaphore,
    /// The preallocated length of the file.
    reserved: Cell<u64>,
    reserving: Cell<bool>,
    /// The position of the first page that no write has covered. Beyond it there is only
    /// preallocated space.
    fresh_from: Cell<u64>,
    /// A partial last page is being written, so no other write may include that page.
    writes_rest: Cell<bool>,
    idle: Event,
}

impl SegmentWriter {
    pub(crate) fn new(dir: &Rc<PartitionDir>, base_offset: i64) -> Rc<Self> {
        Rc::new_cyclic(|this| Self {
            this: Weak::clone(this),
            dir: Rc::clone(dir),
            base_offset,
            file: RefCell::default(),
            used: Cell::default(),
            made: Cell::default(),
            opening: Semaphore::new(1),
            reserved: Cell::default(),
            reserving: Cell::default(),
            fresh_from: Cell::default(),
            writes_rest: Cell::default(),
            idle: Event::default(),
        })
    }

    pub(crate) fn path(&self) -> PathBuf {
        directory::segment_path(&self.dir.path, self.base_offset)
    }

    /// Returns the file, opening or creating it if necessary. On return its name is durable and the
    /// partition is in the inventory.
    pub(crate) async fn file(&self, store: &Store) -> io::Result<File> {
        if self.made.get()
            && let Some(file) = self.open_file()
        {
            return Ok(file);
        }
        let _opening = self.opening.acquire().await;
        let _using = self.dir.enter()?;
        if !self.made.get() {
            self.make(store).await?;
            self.made.set(true);
        }
        self.open(store).await
    }

    /// Creates the file. No step holds a descriptor while it waits for another, because writers
    /// could deadlock when few are left.
    async fn make(&self, store: &Store) -> io::Result<()> {
        store.writes.count(NEW_FILE_OPERATIONS);
        self.dir.ensure(store).await?;
        self.open(store).await?;
        store.ring.sync_dir(&self.dir.path).await?;
        if !store.is_listed(&self.dir.id) {
            // Sync the inode too: on some file systems the name alone would not survive a power
            // failure.
            let file = self.open(store).await?;
            store.ring.sync_all(&file).await?;
            drop(file);
            store.list(&self.dir.id).await?;
        }
        Ok(())
    }

    async fn open(&self, store: &Store) -> io::Result<File> {
        if let Some(file) = self.open_file() {
            return Ok(file);
        }
        let options = FileOptions {
            create: !self.made.get(),
            ..FileOptions::READ_WRITE.direct()
        };
        let file = store.ring.open(&self.path(), options).await?;
        *self.file.borrow_mut() = Some(OpenFile::new(file.clone()));
        store.open_files.note_open(&self.this);
        Ok(file)
    }

    fn open_file(&self) -> Option<File> {
        self.used.set(true);
        let file = self.file.borrow();
        file.as_ref().map(|open| open.file().clone())
    }

    pub(crate) fn preallocated_bytes(&self) -> u64 {
        self.reserved.get()
    }

    pub(crate) fn is_made(&self) -> bool {
        self.made.get()
    }

    pub(crate) fn is_open(&self) -> bool {
        self.file.borrow().is_some()
    }

    /// Closes the file unless an operation is in flight or it was used since the last call. Returns
    /// whether it is closed.
    pub(crate) fn closes(&self) -> bool {
        let mut file = self.file.borrow_mut();
        let in_use = file.as_ref().is_some_and(|open| !open.file().is_idle());
        if in_use || self.used.replace(false) {
            return false;
        }
        *file = None;
        true
    }

    /// Writes whole pages. Waits while a partial last page is being written.
    pub(crate) async fn write_pages(
        &self,
        store: &Store,
        write: &PageWrite,
        purpose: Purpose,
    ) -> io::Result<()> {
        self.idle.until(|| !self.writes_rest.get()).await;
        self.reserve(store, write.range.end).await;
        self.write(store, write, purpose).await
    }

    /// Blocks other writes until [`Self::write_rest`] has completed.
    pub(crate) fn begin_rest(&self) {
        assert!(!self.writes_rest.replace(true), "one last page at a time");
    }

    /// Writes all that the file lacks, the partial last page with it.
    pub(crate) async fn write_rest(&self, store: &Store, write: &PageWrite) -> io::Result<()> {
        let whole_pages_end = page_floor(write.range.end);
        if write.range.start < whole_pages_end {
            // Preallocate only for a log that has filled a page.
            self.reserve(store, write.range.end).await;
        }
        let written = self.write(store, write, Purpose::Checkpoint).await;
        self.writes_rest.set(false);
        self.idle.notify();
        written
    }

    async fn write(&self, store: &Store, write: &PageWrite, purpose: Purpose) -> io::Result<()> {
        let fresh_from = self.fresh_from.get();
        let end = page_ceil(write.range.end);
        self.fresh_from.set(fresh_from.max(end));
        // The kernel completes a write inline if it covers only written pages or only preallocated
        // space, but hands a mixed one to a thread, so that case is split. A synchronous write is
        // not split, because each part would cost a disk flush, and neither is one to a saturated disk.
        let apart = write.range.start < fresh_from
            && purpose != Purpose::Direct
            && !store.scheduler().is_scarce();
        let piece_bytes = store.scheduler().piece_bytes();
        let start = write.range.start;
        if !apart && disk_bytes(&write.slices) <= piece_bytes {
            return (self.write_piece(store, &write.slices, start, 0, purpose)).await;
        }
        let pieces = pieces(&write.slices, piece_bytes, apart);
        let write_piece = |Piece { slices, offset }| async move {
            (self.write_piece(store, &slices, start, offset, purpose)).await
        };
        // Every piece must end before an error is returned.
        let written = join_all(pieces.into_iter().map(write_piece)).await;
        written.into_iter().collect()
    }

    /// Writes the piece at `offset` within a write that begins at `start`.
    async fn write_piece(
        &self,
        store: &Store,
        slices: &[ExtentSlice],
        start: u64,
        offset: u64,
        purpose: Purpose,
    ) -> io::Result<()> {
        // A flush of the journal makes no other file durable: it may be a single write with FUA, and it need not record
        // that the preallocated space of a segment has been written.
        let sync = if purpose == Purpose::Direct {
            WriteSync::Data
        } else {
            WriteSync::None
        };
        let bytes = disk_bytes(slices);
        loop {
            let written = async {
                let file = self.file(store).await?;
                let _permit = store.writes.turn(offset, bytes).await;
                let write =
                    (store.ring).write_at(&file, slices.iter().cloned(), start + offset, sync);
                store.writes.timed(purpose, bytes, write).await
            };
            match written.await {
                Err(error) if is_full(&error) => {
                    store.wait_for_space().await?;
                    // The deletion that frees the space waits for this write.
                    self.dir.check_not_removed()?;
                }
                written => return written,
            }
        }
    }

    /// Preallocates space beyond `end`, because writes that extend a file are handed to a kernel
    /// thread, one at a time. The extra space reads as zeros and is truncated when the segment is
    /// sealed, closed or recovered. If the disk is full nothing is lost yet, but further appends
    /// are rejected.
    async fn reserve(&self, store: &Store, end: u64) {
        let Ok(file) = self.file(store).await else {
            return;
        };
        // Checked after the wait for the file, during which a later write may have preallocated.
        if self.reserving.get() || end <= self.reserved.get() {
            return;
        }
        self.reserving.set(true);
        let from = self.reserved.get();
        let (account, free_bytes) = (&store.options.account, store.free_bytes());
        let step = account.reserve(step_bytes(end, account.available(free_bytes)), free_bytes);
        let grown = end + step.as_ref().map_or(0, Reservation::bytes);
        match store.ring.allocate(&file, from, grown - from).await {
            Ok(()) => self.reserved.set(grown),
            Err(error) if is_full(&error) => store.set_disk_full(),
            // The file system does not support preallocation, so writes extend the file.
            Err(_) => self.reserved.set(u64::MAX / 2),
        }
        self.reserving.set(false);
    }

    /// Makes the file durable with exactly `bytes`.
    pub(crate) async fn finish(&self, store: &Store, bytes: u64) -> io::Result<()> {
        let file = self.file(store).await?;
        store.ring.truncate(&file, bytes).await?;
        store.writes.count(1);
        store.ring.sync_all(&file).await
    }

    pub(crate) async fn sync(&self, store: &Store) -> io::Result<()> {
        let file = self.file(store).await?;
        store.writes.count(1);
        store.ring.sync_data(&file).await
    }
}

/// Writes a small file atomically: under a temporary name, synced, then renamed. The caller syncs
/// the directory.
pub(crate) async fn write_file(
    ring: &Ring,
    pool: &ExtentPool,
    path: &Path,
    bytes: &[u8],
) -> io::Result<()> {
    let unfinished = path.with_extension("tmp");
    write_file_over(ring, pool, &unfinished, path, bytes).await
}

/// Like [`write_file`], but overwrites and renames the file at `unfinished`.
pub(crate) async fn write_file_over(
    ring: &Ring,
    pool: &ExtentPool,
    unfinished: &Path,
    path: &Path,
    bytes: &[u8],
) -> io::Result<()> {
    let mut file = ring.open(unfinished, FileOptions::CREATE).await?;
    if ring.has_other_name(&file) {
        // The spare file is hard-linked, for example from a backup, so do not overwrite it.
        ring.unlink(unfinished).await?;
        file = ring.open(unfinished, FileOptions::CREATE).await?;
    }
    if ring.file_len(&file)? > 0 {
        ring.truncate(&file, 0).await?;
    }
    write_at(ring, pool, &file, bytes, 0).await?;
    ring.sync_data(&file).await?;
    ring.rename(unfinished, path).await
}

/// Writes bytes of a small file, through the page cache.
pub(crate) async fn write_at(
    ring: &Ring,
    pool: &ExtentPool,
    file: &File,
    bytes: &[u8],
    position: u64,
) -> io::Result<()> {
    if bytes.is_empty() {
        return Ok(());
    }
    let mut block = pool.allocate(bytes.len());
    let _all = block.append(bytes);
    ring.write_at(file, vec![block.freeze()], position, WriteSync::None)
        .await
}

/// Whether the disk is full or the quota is exceeded. Compares the error kind, because some
/// libraries discard the OS error code.
#[must_use]
pub fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_lite::future::poll_once;

    use super::*;
    use crate::log::{Log, LogConfig};
    use crate::store::fixtures::{log_id, with_store};

    #[test]
    fn a_write_that_waited_for_the_file_keeps_the_preallocation_of_a_later_write() {
        let (earlier_end, later_end) = (4 << 10, 512 << 10);
        with_store(async |store| {
            let writer = Log::create(&store, log_id(0), LogConfig::default()).writer(0);
            let mut creation = pin!(writer.file(&store));
            let mut earlier = pin!(writer.reserve(&store, earlier_end));
            assert!(poll_once(&mut creation).await.is_none());
            assert!(poll_once(&mut earlier).await.is_none());

            creation.await.unwrap();
            writer.reserve(&store, later_end).await;
            earlier.await;

            let expected = later_end + step_bytes(later_end, u64::MAX);
            assert_eq!(writer.reserved.get(), expected);
            assert_eq!(writer.path().metadata().unwrap().len(), expected);
        });
    }
}
