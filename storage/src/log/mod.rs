//! One partition's log. It lives on one shard; `append` is synchronous and does no I/O, `read`
//! returns ranges of a segment. Shell.
//!
//! Produce walk: [`Log::append`] -> `writer` -> (at the end of the turn) `commit` and the journal.
//! Fetch walk: [`Log::read`] -> `tail`, or `reader` for what is no longer in memory.

pub mod cleanup;
mod config;
pub(crate) mod directory;
mod directory_access;
mod file_changes;
pub mod gap;
mod high_watermark;
mod id;
pub mod indexes;
mod invariants;
pub mod opening;
pub(crate) mod partition_dir;
pub mod partition_offsets;
pub mod producer_state;
pub mod reading;
pub mod repair;
mod replaceable;
mod segment;
mod state;
pub mod writing;

use std::cell::{Cell, RefCell};
use std::fmt;
use std::ops::Range;
use std::rc::{Rc, Weak};

use thiserror::Error;

pub use self::cleanup::expire::RetentionError;
pub use self::cleanup::start_offset::StartOffsetError;
pub use self::cleanup::tiered::{Copyable, TierEnd};
pub use self::cleanup::truncate::TruncateError;
pub use self::config::LogConfig;
pub(crate) use self::file_changes::Generation;
pub use self::id::LogId;
pub use self::opening::file_copy::{MoveError, Transfer};
pub use self::opening::handover::ClosedLog;
pub use self::opening::moving::Move;
pub use self::opening::open_error::OpenError;
pub use self::partition_dir::DirectoryTopic;
pub(crate) use self::partition_dir::{Covered, adopt_dir, covered};
pub use self::producer_state::producers::SequenceError;
pub use self::reading::read_committed::ProducerState;
pub use self::reading::reader::OnDisk;
pub(crate) use self::reading::shared_file::SharedFiles;
pub use self::reading::slice::{LogPart, LogSlice, PIECE_BYTES, Piece, SegmentRange};
pub use self::reading::timestamps::TimestampOffset;
pub use self::repair::hole::Hole;
pub use self::repair::segment_copy::{CopyError, SegmentCopy};
pub(crate) use self::state::QueuedFor;
pub use self::writing::append::{AppendError, Appended, Origin};
pub(crate) use self::writing::commit::FLUSH_BYTES_MIN;
pub(crate) use self::writing::disk::SegmentWriter;
pub use self::writing::disk::is_full;

use self::directory_access::PartitionDir;
use self::file_changes::FileChanges;
use self::reading::latest_timestamps::LatestTimestamps;
pub use self::reading::read_range::ReadRequest;
use self::reading::shared_file::SharedFile;
use self::reading::watchers::Watchers;
use self::replaceable::Replaceable;
use self::segment::{Segment, Stage};
use self::state::State;
use self::writing::checkpoint::Capture;
use crate::store::Store;
use runtime::event::Event;
use runtime::watermark::Watermark;

/// Why a read failed.
#[derive(Debug, Error)]
pub enum ReadError {
    #[error("offset outside {start}..={end}")]
    OutOfRange { start: i64, end: i64 },
    #[error("the segment's file cannot be read: {0}")]
    Io(#[from] std::io::Error),
    #[error("segment {segment_base} is damaged at byte {position}")]
    Corrupt { segment_base: i64, position: u64 },
    /// The batch's checksum is valid, so every replica has the same batch.
    #[error("the batch at offset {base_offset} is too large or malformed for a timestamp lookup")]
    Unsearchable { base_offset: i64 },
}

/// The log of one partition replica: its segments, offsets and producer state.
pub struct Log {
    this: Weak<Self>,
    id: LogId,
    /// A move to another data directory replaces `store` and `dir`.
    store: Replaceable<Rc<Store>>,
    dir: Replaceable<Rc<PartitionDir>>,
    config: Cell<LogConfig>,
    state: RefCell<State>,
    /// The log end offset.
    appended: Watermark,
    /// First offset that is not durable on this broker.
    durable: Watermark,
    /// First offset that the other replicas lack.
    replicated: Cell<i64>,
    /// See [`Self::set_leader_epoch`].
    leader_epoch: Cell<i32>,
    /// The first uncommitted offset. Consumers, retention and compaction stay below it.
    high_watermark: Watermark,
    /// The last stable offset.
    stable: Watermark,
    watchers: Watchers,
    /// See [`Store::second`].
    last_read_second: Cell<Option<u64>>,
    /// Notified when a position in `state` moved.
    changed: Event,
    file_changes: FileChanges,
    /// The segment files of the log's former shards, which responses in flight may still read.
    inherited_files: RefCell<Vec<std::sync::Weak<SharedFile>>>,
    /// A cache of the segments' timestamps.
    latest_timestamps: RefCell<LatestTimestamps>,
    capture: RefCell<Capture>,
    /// A task is waiting for the log to become idle, to complete the last batch in its file.
    completing: Cell<bool>,
    deleted: Cell<bool>,
    corrupt_segments: RefCell<repair::corrupt_segments::CorruptSegments>,
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl Log {
    /// Creates an empty log. Does no I/O: the first flush creates the directory and the files.
    #[must_use]
    pub fn create(store: &Rc<Store>, id: LogId, config: LogConfig) -> Rc<Self> {
        let state = State::new(Segment::new(0, runtime::clock::now_ms()));
        Self::from_state(store, id, config, state, false)
    }

    /// Whether the partition has files. Also true if an error prevents finding out.
    #[must_use]
    pub fn exists(store: &Store, id: &LogId) -> bool {
        match partition_dir::topic_of(&store.ring, &store.path_of(id)) {
            Ok(DirectoryTopic::Is(topic_id)) => topic_id == id.topic_id,
            Ok(DirectoryTopic::Nothing) => false,
            Ok(DirectoryTopic::Unreadable) | Err(_) => true,
        }
    }

    fn from_state(
        store: &Rc<Store>,
        id: LogId,
        config: LogConfig,
        state: State,
        dir_exists: bool,
    ) -> Rc<Self> {
        let stable = state.last_stable_offset(state.end_offset);
        let dir = PartitionDir::new(store, store.path_of(&id), id.clone(), dir_exists);
        let log = Rc::new_cyclic(|this| Self {
            this: this.clone(),
            dir: Replaceable::new(Rc::new(dir)),
            id,
            store: Replaceable::new(Rc::clone(store)),
            config: Cell::new(config),
            appended: Watermark::new(state.end_offset),
            durable: Watermark::new(state.end_offset),
            replicated: Cell::new(i64::MAX),
            leader_epoch: Cell::new(-1),
            high_watermark: Watermark::new(state.end_offset),
            stable: Watermark::new(stable),
            state: RefCell::new(state),
            watchers: Watchers::default(),
            last_read_second: Cell::default(),
            changed: Event::default(),
            file_changes: FileChanges::default(),
            inherited_files: RefCell::default(),
            latest_timestamps: RefCell::default(),
            capture: RefCell::default(),
            completing: Cell::default(),
            deleted: Cell::new(false),
            corrupt_segments: RefCell::default(),
        });
        log.check_invariants();
        store.register(&log);
        log
    }

    /// Reads whole batches, starting with the one that contains `offset`. All are below `upto`
    /// (exclusive) and total at most `bytes_max`; with `at_least_one`, the first batch is returned
    /// regardless of its size. The result is empty if there is nothing below `upto`.
    ///
    /// # Errors
    /// The offset is not in the log, or the file cannot be read.
    pub async fn read(
        &self,
        offset: i64,
        bytes_max: usize,
        upto: i64,
        at_least_one: bool,
    ) -> Result<LogSlice, ReadError> {
        let request = ReadRequest {
            offset,
            bytes_max,
            upto,
            at_least_one,
        };
        match self.read_tail(&request)? {
            Some(slice) => Ok(slice),
            // Boxed to keep the futures of reads from the tail small.
            None => Box::pin(self.read_files(request)).await,
        }
    }

    pub(crate) fn last_read_second(&self) -> Option<u64> {
        self.last_read_second.get()
    }

    /// The fetches that wait for this log to change.
    pub fn watchers(&self) -> &Watchers {
        &self.watchers
    }

    /// Reads from memory only. Returns `None` if the data must be read from disk.
    ///
    /// # Errors
    /// The offset is not in the log.
    pub fn read_tail(&self, request: &ReadRequest) -> Result<Option<LogSlice>, ReadError> {
        self.last_read_second.set(Some(self.store.memory.second()));
        let state = self.state.borrow();
        let start = state.start_offset;
        let end = state.end_offset;
        if request.offset < start || request.offset > end {
            return Err(ReadError::OutOfRange { start, end });
        }
        if request.offset >= request.upto.min(end) {
            return Ok(Some(LogSlice::default()));
        }
        Ok(self.read_memory(&state, request))
    }

    /// Whether the topic was deleted. Appends and waits report only `StorageFailed`.
    pub fn is_deleted(&self) -> bool {
        self.deleted.get()
    }

    /// Whether a write has failed. The log then rejects appends until a restart.
    #[must_use]
    #[inline]
    pub fn has_failed(&self) -> bool {
        self.state.borrow().failed || self.store.is_failed()
    }

    pub fn id(&self) -> &LogId {
        &self.id
    }

    pub fn store(&self) -> &Rc<Store> {
        &self.store
    }

    /// The first offset on this broker's disk.
    #[inline]
    pub fn start_offset(&self) -> i64 {
        self.state.borrow().start_offset
    }

    /// The log end offset, which the next record will get.
    #[inline]
    pub fn end_offset(&self) -> i64 {
        self.state.borrow().end_offset
    }

    /// KIP-101: the largest known epoch not above `epoch`, and where it ends.
    pub fn end_offset_for_epoch(&self, epoch: i32) -> Option<(i32, i64)> {
        let state = self.state.borrow();
        state.epochs.end_offset_for(epoch, state.end_offset)
    }

    pub fn latest_epoch(&self) -> Option<i32> {
        self.state.borrow().epochs.latest()
    }

    /// Starts a new leader epoch at the log end offset, before it has any record (KIP-101). An
    /// older or equal epoch is ignored.
    pub fn begin_epoch(&self, epoch: i32) {
        let state = &mut *self.state.borrow_mut();
        if state.epochs.assign(epoch, state.end_offset) {
            state.epochs_saved = false;
        }
    }

    pub fn size_bytes(&self) -> u64 {
        self.state
            .borrow()
            .segments
            .iter()
            .map(|segment| segment.appended)
            .sum()
    }

    pub fn config(&self) -> LogConfig {
        self.config.get()
    }

    pub fn set_config(&self, config: LogConfig) {
        self.config.set(config);
        if !config.is_relaxed {
            self.commit_deferred();
        }
    }

    /// Returns the writer of an unsealed segment, creating it if necessary.
    fn writer(&self, segment_base: i64) -> Rc<SegmentWriter> {
        self.writer_in(&mut self.state.borrow_mut(), segment_base)
    }

    fn writer_in(&self, state: &mut State, segment_base: i64) -> Rc<SegmentWriter> {
        let make = || SegmentWriter::new(&self.dir, segment_base);
        let stage = state
            .by_base_mut(segment_base)
            .map(|segment| &mut segment.stage);
        match stage {
            Some(Stage::Open(writer) | Stage::Closing { writer, .. }) => {
                Rc::clone(writer.get_or_insert_with(make))
            }
            Some(Stage::Sealed { .. }) | None => make(),
        }
    }

    /// Frees the oldest tail block that has been written to its file; returns `None` if there is
    /// none. Any part that must stay is checked again after the next write.
    pub(crate) fn release_oldest(&self) -> Option<usize> {
        let state = &mut *self.state.borrow_mut();
        let last = state.segments.len() - 1;
        let (at, segment) = state
            .segments
            .iter_mut()
            .enumerate()
            .find(|(_, segment)| segment.has_memory())?;
        let dropped = segment.evict_oldest(at == last);
        if dropped.is_some() {
            return dropped;
        }
        state.blocks_waiting += 1;
        segment.shrink_tail(&self.store.pool)
    }

    pub(crate) fn tail_blocks(&self) -> usize {
        let segments = &self.state.borrow().segments;
        segments.iter().map(|segment| segment.tail.blocks()).sum()
    }

    /// Records that a write to a segment's file has completed.
    fn pages_written(&self, segment_base: i64, range: &Range<u64>) {
        if let Some(segment) = self.state.borrow_mut().by_base_mut(segment_base) {
            segment.pages_written(range);
        }
        self.retry_block_eviction();
        self.changed.notify();
    }

    /// Retries the release of blocks that could not be freed earlier.
    fn retry_block_eviction(&self) {
        let waiting = std::mem::take(&mut self.state.borrow_mut().blocks_waiting);
        self.store.memory.release_when_due(&self.this, waiting);
    }

    /// Schedules a flush if there are whole pages that have not been written to the file.
    pub(crate) fn want_flush(self: &Rc<Self>) {
        let mut state = self.state.borrow_mut();
        let unwritten = state
            .unsealed()
            .any(|segment| crate::units::page_floor(segment.gathered) > segment.issued);
        if unwritten && !std::mem::replace(&mut state.listed.flush, true) {
            self.store.list_for_flush(self);
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        let held = self.state.get_mut().memory_bytes();
        self.store.memory.freed(held);
    }
}
