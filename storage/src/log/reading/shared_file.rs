//! A segment or index file that any shard reads through the page cache, so that readers of the same
//! bytes share one disk read. Shell.
//!
//! A reference to it holds no descriptor. Opening the file and reading from the disk take a permit.
//! No reader holds a descriptor while it waits for a permit or a client, so responses cannot use up
//! the descriptors, however many files they refer to and however slow their clients are.
#![expect(
    clippy::disallowed_types,
    reason = "no lock is held across a wait, and reads from the tail take none"
)]

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use async_lock::{Semaphore, SemaphoreGuard};
use runtime::clock;
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{File, FileOptions, Ring, descriptors_max, is_shortage};
use thiserror::Error;

use super::page_cache::Probe;
use super::verified::{VerifiedRanges, Version};
use crate::log::reading::page_cache;
use crate::log::reading::range_check::RangeCheck;
use crate::units::to_usize;

/// The reads that one store has in flight, and likewise its readaheads. The next journal write
/// queues behind them.
const READS_MAX: usize = 8;
/// Files that stay open between reads may use one in this many descriptors.
const DESCRIPTORS_ONE_IN: u64 = 4;

/// The number of those files, across all shards.
static OPEN_COUNT: AtomicU64 = AtomicU64::new(0);

/// The log no longer has the bytes that a read had found. This is no fault of the disk.
#[derive(Debug, Error)]
#[error("the segment was deleted, truncated, compacted or moved during the read")]
pub(in crate::log) struct Superseded;

impl Superseded {
    pub(in crate::log) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Self>())
    }
}

/// The limits that the files of one store share.
#[derive(Debug)]
pub(crate) struct SharedFiles {
    reads: Semaphore,
    readaheads: Semaphore,
    /// In the order in which they were opened.
    open: Mutex<VecDeque<Weak<SharedFile>>>,
    /// Some file has a failure that its log has not reported.
    has_new_failure: AtomicBool,
}

impl Default for SharedFiles {
    fn default() -> Self {
        Self {
            reads: Semaphore::new(READS_MAX),
            readaheads: Semaphore::new(READS_MAX),
            open: Mutex::default(),
            has_new_failure: AtomicBool::default(),
        }
    }
}

impl SharedFiles {
    /// Whether a read of any file has failed since the last call, on any shard.
    pub(crate) fn take_failure(&self) -> bool {
        self.has_new_failure.swap(false, Ordering::AcqRel)
    }

    /// Closes the file that was opened first. Returns whether there was one.
    pub(crate) fn close_oldest(&self) -> bool {
        let oldest = {
            let mut open = lock(&self.open);
            std::iter::from_fn(|| open.pop_front()).find_map(|file| file.upgrade())
        };
        oldest.is_some_and(|file| file.state().descriptor.take().is_some())
    }

    /// Closes the files that have not been read since the last call.
    pub(crate) fn close_idle(&self) {
        lock(&self.open).retain(|file| {
            let Some(file) = file.upgrade() else {
                return false;
            };
            let mut state = file.state();
            if !std::mem::take(&mut state.was_used) {
                state.descriptor = None;
            }
            state.descriptor.is_some()
        });
    }

    fn note_open(&self, file: Weak<SharedFile>) {
        // The limit may have changed since startup.
        if OPEN_COUNT.load(Ordering::Relaxed) > descriptors_max() / DESCRIPTORS_ONE_IN {
            self.close_oldest();
        }
        lock(&self.open).push_back(file);
    }
}

/// An open file that counts towards the limit.
#[derive(Debug)]
struct Descriptor {
    file: File,
    probe: Option<Probe>,
}

impl Descriptor {
    fn new(file: File) -> Self {
        OPEN_COUNT.fetch_add(1, Ordering::Relaxed);
        Self { file, probe: None }
    }

    /// The position of the first of these pages that may have to be read from the disk, or else their end.
    fn cached_end(&mut self, pages: &Range<u64>) -> u64 {
        if self
            .probe
            .as_ref()
            .is_none_or(|probe| probe.bytes < pages.end)
        {
            self.probe = Probe::new(&self.file, pages.end);
        }
        self.probe
            .as_ref()
            .map_or(pages.start, |probe| probe.cached_end(pages))
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        OPEN_COUNT.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
pub(in crate::log) struct SharedFile {
    path: PathBuf,
    limits: Arc<SharedFiles>,
    state: Mutex<FileState>,
}

#[derive(Debug, Default)]
struct FileState {
    descriptor: Option<Descriptor>,
    was_used: bool,
    /// The path may name another file now, so only a descriptor that is open already can be read.
    is_retired: bool,
    failure: Option<Failure>,
    written: Written,
    verified: VerifiedRanges,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Failure {
    New,
    Handled,
}

/// Where the bytes are that have left a segment's tail.
#[derive(Debug, Default, Clone)]
pub(in crate::log) struct Written {
    /// Before this position they are in the file, in pages that will not change.
    pub(in crate::log) end: u64,
    /// The partial page that follows, if its block has been evicted.
    pub(in crate::log) last_page: Option<ExtentSlice>,
}

impl SharedFile {
    pub(in crate::log) fn new(path: PathBuf, limits: &Arc<SharedFiles>) -> Arc<Self> {
        Arc::new(Self {
            path,
            limits: Arc::clone(limits),
            state: Mutex::default(),
        })
    }

    pub(in crate::log) fn path(&self) -> &Path {
        &self.path
    }

    /// Must be called before the file is renamed, replaced or removed.
    pub(in crate::log) fn retire(&self) {
        self.state().is_retired = true;
    }

    pub(in crate::log) fn is_retired(&self) -> bool {
        self.state().is_retired
    }

    pub(in crate::log) fn written(&self) -> Written {
        self.state().written.clone()
    }

    pub(in crate::log) fn set_written(&self, written: Written) {
        self.state().written = written;
    }

    /// Whether a read for a response has ever failed.
    pub(in crate::log) fn has_failed(&self) -> bool {
        self.state().failure.is_some()
    }

    /// A lack of descriptors or memory is no corruption.
    pub(in crate::log) fn note_failure(&self, error: &io::Error) {
        if is_shortage(error) {
            self.state().failure.get_or_insert(Failure::Handled);
        } else {
            self.state().failure = Some(Failure::New);
            self.limits.has_new_failure.store(true, Ordering::Release);
        }
    }

    /// Whether a read has found corruption since the last call.
    pub(in crate::log) fn take_failure(&self) -> bool {
        let mut state = self.state();
        state.failure.is_some() && state.failure.replace(Failure::Handled) == Some(Failure::New)
    }

    /// Must be called before a read relies on what was verified earlier. `appended` is as in [`Version`].
    pub(in crate::log) fn begin_read(&self, appended: Option<u64>) {
        let file = self.state().open_file().ok().flatten();
        let changed = file.as_ref().and_then(page_cache::changed_at);
        let verified = &mut self.state().verified;
        match changed {
            Some(changed) => verified.begin_read(Version { changed, appended }, clock::latest()),
            None => verified.clear(),
        }
    }

    pub(in crate::log) fn forget_verified(&self) {
        self.state().verified.clear();
    }

    /// Whether a read from this position continues a recent one.
    pub(in crate::log) fn is_sequential(&self, position: u64) -> bool {
        self.state()
            .verified
            .has_seen_any(&(position.saturating_sub(1)..position))
    }

    /// Returns the open file if the page cache has all of this range, and it was verified there.
    pub(in crate::log) fn open_if_verified(&self, range: &Range<u64>) -> Option<File> {
        let mut state = self.state();
        let is_verified = state.failure.is_none()
            && range.end <= state.written.end
            && state.verified.is_valid(range);
        let file = state.open_file().ok()?.filter(|_| is_verified)?;
        state.forget_evicted(range);
        state.verified.is_valid(range).then_some(file)
    }

    /// Begins a few reads. The caller must not hold another reader.
    pub(in crate::log) fn reader<'a>(
        self: &'a Arc<Self>,
        ring: &'a Ring,
        pool: &'a ExtentPool,
    ) -> FileReader<'a> {
        FileReader {
            shared: self,
            permit: self.limits.reads.try_acquire(),
            file: self.state().open_file().ok().flatten(),
            ring,
            pool,
            has_waited: false,
        }
    }

    /// Brings a range into the page cache, unless the store has enough readaheads in flight.
    pub(in crate::log) async fn read_ahead(
        self: &Arc<Self>,
        ring: &Ring,
        pool: &ExtentPool,
        range: Range<u64>,
    ) -> io::Result<()> {
        let Some(_permit) = self.limits.readaheads.try_acquire() else {
            return Ok(());
        };
        let file = self.open(ring).await?;
        self.state().forget_evicted(&range);
        page_cache::will_need(&file, &range);
        let last_byte = ring.read_at(&file, pool.allocate(1), 1, range.end - 1);
        last_byte.await.map(drop)
    }

    pub(in crate::log) async fn open(self: &Arc<Self>, ring: &Ring) -> io::Result<File> {
        if let Some(file) = self.state().open_file()? {
            return Ok(file);
        }
        let opened = ring.open(&self.path, FileOptions::READ).await;
        let mut state = self.state();
        if let Some(file) = state.open_file()? {
            return Ok(file);
        }
        let file = opened?;
        page_cache::disable_readahead(&file);
        state.descriptor = Some(Descriptor::new(file.clone()));
        drop(state);
        self.limits.note_open(Arc::downgrade(self));
        Ok(file)
    }

    fn state(&self) -> MutexGuard<'_, FileState> {
        lock(&self.state)
    }
}

impl FileState {
    /// Must be called before a range is read, because what then comes from the disk has not been verified.
    fn forget_evicted(&mut self, range: &Range<u64>) {
        let pages = page_cache::pages_of(range);
        if !self.verified.has_seen_any(&pages) {
            return;
        }
        let cached_end = self
            .descriptor
            .as_mut()
            .map_or(pages.start, |open| open.cached_end(&pages));
        if cached_end < pages.end {
            self.verified.forget(&(cached_end..pages.end));
        }
    }

    /// Returns `None` if the file has to be opened.
    fn open_file(&mut self) -> io::Result<Option<File>> {
        self.was_used = true;
        match &self.descriptor {
            Some(Descriptor { file, .. }) => Ok(Some(file.clone())),
            None if self.is_retired => Err(io::Error::other(Superseded)),
            None => Ok(None),
        }
    }
}

/// Keeps the descriptor and the permit from one read to the next.
#[derive(Debug)]
pub(in crate::log) struct FileReader<'a> {
    shared: &'a Arc<SharedFile>,
    permit: Option<SemaphoreGuard<'a>>,
    pub(in crate::log) file: Option<File>,
    ring: &'a Ring,
    pool: &'a ExtentPool,
    /// Whether a read has missed the page cache.
    pub(in crate::log) has_waited: bool,
}

impl FileReader<'_> {
    pub(in crate::log) async fn file_bytes(&mut self) -> io::Result<u64> {
        self.ring.file_len(&self.open().await?)
    }

    async fn open(&mut self) -> io::Result<File> {
        if self.permit.is_none() {
            self.file = None;
            self.permit = Some(self.shared.limits.reads.acquire().await);
        }
        let file = match self.file.take() {
            Some(file) => file,
            None => self.shared.open(self.ring).await?,
        };
        Ok(self.file.insert(file).clone())
    }

    /// Lets a read that the page cache can serve pass those that wait for the disk. A miss makes
    /// the kernel start to read, so one byte is tried first.
    fn read_without_permit(&self, position: u64, bytes: usize) -> Option<ExtentSlice> {
        let file = self.file.as_ref().filter(|_| self.permit.is_none())?;
        self.shared
            .state()
            .forget_evicted(&(position..position + bytes as u64));
        let read = |position, bytes| {
            let mut block = self.pool.allocate(bytes);
            self.ring.read_cached(file, &mut block, bytes, position);
            (block.len() == bytes).then(|| block.freeze())
        };
        read(position + bytes as u64 / 2, 1)?;
        read(position, bytes)
    }

    /// Reads exactly this range. A shorter file is an unexpected end.
    pub(in crate::log) async fn read(&mut self, range: Range<u64>) -> io::Result<ExtentSlice> {
        let bytes = to_usize(range.end - range.start);
        if let Some(cached) = self.read_without_permit(range.start, bytes) {
            return Ok(cached);
        }
        let (ring, file) = (self.ring, &self.open().await?);
        self.shared.state().forget_evicted(&range);
        let mut block = self.pool.allocate(bytes);
        ring.read_cached(file, &mut block, bytes, range.start);
        let cached = block.len();
        if cached < bytes {
            self.has_waited = true;
            let position = range.start + cached as u64;
            block = ring.read_at(file, block, bytes - cached, position).await?;
        }
        if block.len() < bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(block.freeze())
    }
}

/// The verification of one read, which its ranges share.
#[derive(Debug, Clone)]
pub(in crate::log) struct SharedCheck(Arc<Mutex<RangeCheck>>);

impl SharedCheck {
    pub(in crate::log) fn new(check: RangeCheck) -> Self {
        Self(Arc::new(Mutex::new(check)))
    }

    /// As [`RangeCheck::take`]. If the piece is from a file, that file remembers what was verified.
    pub(in crate::log) fn take(
        &self,
        position: u64,
        piece: &[u8],
        from: Option<&SharedFile>,
    ) -> io::Result<()> {
        let mut check = lock(&self.0);
        let start = check.valid_end();
        let taken = check.take(position, piece);
        taken.map_err(|corrupt| io::Error::new(io::ErrorKind::InvalidData, corrupt))?;
        if let Some(file) = from {
            let piece = position..position + piece.len() as u64;
            let valid = start..check.valid_end();
            file.state()
                .verified
                .note(piece, valid, &mut check.generation);
        }
        Ok(())
    }

    /// As [`RangeCheck::skipped_before`].
    pub(in crate::log) fn skipped_before(&self, position: u64) -> Range<u64> {
        lock(&self.0).skipped_before(position)
    }

    /// As [`RangeCheck::skip`].
    pub(in crate::log) fn skip(&self, piece: &Range<u64>) -> bool {
        lock(&self.0).skip(piece)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
