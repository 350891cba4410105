//! The journal of one shard: a circular file, written with direct, synchronous writes, a few at a
//! time. Shell; `format` and `space` hold the rules, `staging` the memory of a commit.
//!
//! A new journal is only preallocated, so creating it takes milliseconds. Zeros are written a
//! bounded distance ahead of the head, so that a commit is a plain overwrite and needs no file
//! system metadata update.
//!
//! If a checkpoint finds many logs with little data each, the file grows, so that later checkpoints
//! find more per log.

pub mod format;
mod prewrite;
pub mod space;
pub(crate) mod staging;

use std::cell::{Cell, Ref, RefCell};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use thiserror::Error;

use self::format::{FormatError, PAGE_BYTES, SUPERBLOCKS_BYTES, Superblock};
use self::prewrite::Prewriter;
pub(crate) use self::prewrite::WRITE_BYTES_MAX as PREWRITE_BYTES_MAX;
use self::space::{GROWTH_MAX, JournalSpace};
use self::staging::Staging;
use crate::units::to_usize;
use runtime::extent::{ExtentPool, ExtentSlice};
use runtime::ring::{File, FileOptions, Ring, WriteSync, if_there};

/// The minimum size of a journal.
pub const JOURNAL_BYTES_MIN: u64 = SUPERBLOCKS_BYTES + JournalSpace::REGION_BYTES_MIN;

/// A write of zeros repeats a block of this size. A larger one would cost an idle shard a huge page.
const ZEROS_BYTES: usize = 32 * 1024;

/// Why a journal cannot be used.
#[derive(Debug, Error)]
pub enum JournalError {
    #[error("journal of {bytes} bytes is below the minimum of {JOURNAL_BYTES_MIN}")]
    TooSmall { bytes: u64 },
    #[error("journal {path} cannot be used")]
    Format { path: PathBuf, source: FormatError },
    #[error("journal {path}: {source}")]
    Io { path: PathBuf, source: io::Error },
}

/// A position in the journal, between two commits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct JournalMark {
    position: u64,
    /// The sequence of the first commit after the mark.
    pub(crate) sequence: u64,
}

/// A commit that has been assigned its position and only needs to be written.
#[derive(Debug)]
pub(crate) struct AllocatedCommit {
    slices: Vec<ExtentSlice>,
    /// The byte offset in the region.
    region_offset: u64,
    pub(crate) bytes: u64,
    pub(crate) sequence: u64,
}

/// An open journal file and its write position.
#[derive(Debug)]
pub(crate) struct Journal {
    ring: Ring,
    pool: ExtentPool,
    file: File,
    superblock: Cell<Superblock>,
    space: RefCell<JournalSpace>,
    next_sequence: Cell<u64>,
    /// The sequence of the first commit that is not acknowledged.
    written_sequence: Cell<u64>,
    prewriter: Prewriter,
    /// The file that a new one has replaced at startup. Closing it frees its space, which can take a second.
    pub(crate) replaced: RefCell<Option<File>>,
    pub(crate) was_unsynced: bool,
}

impl Journal {
    /// Opens the journal at `path`, which recovery has emptied, or creates one of `bytes`. An
    /// existing journal of another size is replaced. One that has only grown stays unless the disk
    /// `has_space` for both.
    pub(crate) async fn open(
        ring: &Ring,
        pool: &ExtentPool,
        path: &Path,
        bytes: u64,
        has_space: bool,
    ) -> Result<Self, JournalError> {
        if bytes < JOURNAL_BYTES_MIN {
            return Err(JournalError::TooSmall { bytes });
        }
        let io = |source| JournalError::Io {
            path: path.to_owned(),
            source,
        };
        let mut lap_bytes = (bytes - SUPERBLOCKS_BYTES) / PAGE_BYTES * PAGE_BYTES;
        let region_bytes = lap_bytes * GROWTH_MAX;
        let existing = if_there(open_direct(ring, path).await).map_err(io)?;
        let (mut opened, mut replaced, mut was_unsynced) = (None, None, false);
        if let Some(file) = existing {
            let superblock = read_superblock(ring, pool, &file).await.map_err(io)?;
            let superblock = superblock.map_err(|source| JournalError::Format {
                path: path.to_owned(),
                source,
            })?;
            was_unsynced = superblock.relaxed;
            let file_bytes = ring.file_len(&file).map_err(io)?;
            let found_lap = file_bytes.saturating_sub(SUPERBLOCKS_BYTES);
            let has_grown = (lap_bytes..=region_bytes).contains(&found_lap)
                && found_lap.is_multiple_of(PAGE_BYTES);
            if superblock.region_bytes == region_bytes
                && (found_lap == lap_bytes || (has_grown && !has_space))
            {
                lap_bytes = found_lap;
                opened = Some((file, superblock));
            } else if has_space && ring.is_open_once(&file) && !ring.has_other_name(&file) {
                replaced = Some(file);
            }
        }
        let (file, superblock) = match opened {
            Some(opened) => opened,
            None => create(ring, pool, path, lap_bytes).await.map_err(io)?,
        };
        let journal = Self {
            ring: ring.clone(),
            pool: pool.clone(),
            file,
            superblock: Cell::new(superblock),
            space: RefCell::new(JournalSpace::new(
                region_bytes,
                lap_bytes,
                superblock.live_start,
            )),
            next_sequence: Cell::new(superblock.next_sequence),
            written_sequence: Cell::new(superblock.next_sequence),
            replaced: RefCell::new(replaced),
            was_unsynced,
            prewriter: Prewriter::new(&superblock, lap_bytes),
        };
        // Earlier versions did not sync the commits of a relaxed broker.
        if superblock.relaxed {
            let next = Superblock {
                relaxed: false,
                ..superblock
            };
            journal.write_superblock(next).await.map_err(io)?;
        }
        Ok(journal)
    }

    pub(crate) fn space(&self) -> Ref<'_, JournalSpace> {
        self.space.borrow()
    }

    /// Assigns a commit its sequence and position.
    pub(crate) fn allocate(&self, staging: Staging) -> AllocatedCommit {
        let bytes = staging.padded_bytes();
        let region_offset = {
            let mut space = self.space.borrow_mut();
            let position = space.allocate(bytes);
            space.region_offset_of(position)
        };
        self.prewriter.reached(region_offset + bytes);
        let earlier_in_flight = self.commits_in_flight();
        let sequence = self.next_sequence.replace(self.next_sequence.get() + 1);
        let slices = staging.finish(
            self.superblock.get().incarnation,
            sequence,
            earlier_in_flight,
        );
        AllocatedCommit {
            slices,
            region_offset,
            bytes,
            sequence,
        }
    }

    /// Writes a commit, which is durable on return.
    pub(crate) async fn write(&self, commit: &AllocatedCommit) -> io::Result<()> {
        self.prewriter
            .stay_out_of(commit.region_offset..commit.region_offset + commit.bytes)
            .await;
        let position = SUPERBLOCKS_BYTES + commit.region_offset;
        let slices = commit.slices.iter().cloned();
        let written = self
            .ring
            .write_at(&self.file, slices, position, WriteSync::Data);
        written.await
    }

    /// Records that the oldest commit in flight is durable.
    pub(crate) fn acknowledge_next(&self) {
        self.written_sequence.update(|sequence| sequence + 1);
    }

    /// The commits that are allocated and not acknowledged.
    pub(crate) fn commits_in_flight(&self) -> u32 {
        u32::try_from(self.next_sequence.get() - self.written_sequence.get()).unwrap_or(u32::MAX)
    }

    /// Every commit before this sequence can be read back.
    pub(crate) fn written_sequence(&self) -> u64 {
        self.written_sequence.get()
    }

    /// Where the next commit goes.
    pub(crate) fn mark(&self) -> JournalMark {
        let space = self.space.borrow();
        JournalMark {
            position: space.head(),
            sequence: self.next_sequence.get(),
        }
    }

    /// Releases the commits before the mark. Their segments must be synced.
    pub(crate) async fn release(&self, mark: JournalMark) -> io::Result<()> {
        let next = Superblock {
            live_start: mark.position,
            next_sequence: mark.sequence,
            prewritten: self.prewriter.is_done(self.space.borrow().lap_bytes()),
            ..self.superblock.get()
        };
        self.write_superblock(next).await?;
        self.space.borrow_mut().release(mark.position);
        Ok(())
    }

    /// Lengthens the file and its laps.
    ///
    /// # Errors
    /// There is not enough space. The journal is unchanged.
    pub(crate) async fn grow_to(&self, lap_bytes: u64) -> io::Result<()> {
        let before = self.space().lap_bytes();
        let end = SUPERBLOCKS_BYTES + before;
        if let Err(error) = self.extend_file(end, lap_bytes - before).await {
            self.ring.truncate(&self.file, end).await?; // undo a partial allocation
            return Err(error);
        }
        self.space.borrow_mut().lengthen(lap_bytes);
        Ok(())
    }

    async fn extend_file(&self, end: u64, bytes: u64) -> io::Result<()> {
        self.ring.allocate(&self.file, end, bytes).await?;
        self.ring.sync_all(&self.file).await
    }

    /// The size and the write of the next zeros ahead of the head, if any are wanted. Commits may wait for that write.
    pub(crate) fn prewrite(&self) -> Option<(u64, impl Future<Output = io::Result<()>>)> {
        let (head, lap_bytes) = self.head_in_lap();
        let range = self.prewriter.next(head, lap_bytes)?;
        Some((range.end - range.start, self.write_zeros(range)))
    }

    async fn write_zeros(&self, range: Range<u64>) -> io::Result<()> {
        let bytes = to_usize(range.end - range.start);
        let mut block = self.pool.allocate(ZEROS_BYTES);
        while block.remaining() > 0 {
            block.append(&[0; to_usize(PAGE_BYTES)]);
        }
        let starts = (0..bytes).step_by(ZEROS_BYTES);
        let zeros = starts.map(|start| block.slice(0..ZEROS_BYTES.min(bytes - start)));
        let position = SUPERBLOCKS_BYTES + range.start;
        let written = self
            .ring
            .write_at(&self.file, zeros, position, WriteSync::None)
            .await;
        self.prewriter.written();
        written
    }

    pub(crate) fn needs_prewrite_soon(&self) -> bool {
        self.prewriter.is_nearly_overtaken(self.head_in_lap().0)
    }

    pub(crate) fn wants_prewrite(&self) -> bool {
        let (head, lap_bytes) = self.head_in_lap();
        self.prewriter.wants_more(head, lap_bytes)
    }

    /// The region offset of the next commit, and the length of a lap.
    fn head_in_lap(&self) -> (u64, u64) {
        let space = self.space.borrow();
        (space.region_offset_of(space.head()), space.lap_bytes())
    }

    async fn write_superblock(&self, next: Superblock) -> io::Result<()> {
        let next = Superblock {
            generation: next.generation + 1,
            ..next
        };
        put_superblock(&self.ring, &self.pool, &self.file, &next).await?;
        self.superblock.set(next);
        Ok(())
    }
}

/// Returns a random number that distinguishes this journal's commits from older content of its
/// pages.
#[must_use]
pub(crate) fn new_incarnation() -> u64 {
    RandomState::new().hash_one(std::process::id())
}

/// The name of a shard's journal.
#[must_use]
pub(crate) fn file_name(shard: u32) -> String {
    format!("journal-{shard}")
}

pub(crate) async fn open_direct(ring: &Ring, path: &Path) -> io::Result<File> {
    ring.open(path, FileOptions::READ_WRITE.direct()).await
}

pub(crate) async fn read_superblock(
    ring: &Ring,
    pool: &ExtentPool,
    file: &File,
) -> io::Result<Result<Superblock, FormatError>> {
    let bytes = to_usize(SUPERBLOCKS_BYTES);
    let pages = ring.read_at(file, pool.allocate(bytes), bytes, 0).await?;
    Ok(Superblock::newest(pages.as_slice()))
}

/// Writes a superblock over the older of the two.
pub(crate) async fn put_superblock(
    ring: &Ring,
    pool: &ExtentPool,
    file: &File,
    superblock: &Superblock,
) -> io::Result<()> {
    let mut page = pool.allocate(to_usize(PAGE_BYTES));
    let _all = page.append(&superblock.encode());
    let position = superblock.file_position();
    ring.write_at(file, vec![page.freeze()], position, WriteSync::Data)
        .await
}

/// Creates an empty journal under a temporary name and renames it, so that a journal is always
/// complete.
async fn create(
    ring: &Ring,
    pool: &ExtentPool,
    path: &Path,
    lap_bytes: u64,
) -> io::Result<(File, Superblock)> {
    let unfinished = path.with_extension("new");
    ring.unlink_if_there(&unfinished).await?;
    let options = FileOptions {
        create_new: true,
        ..FileOptions::READ_WRITE.direct()
    };
    let file = ring.open(&unfinished, options).await?;
    let bytes = SUPERBLOCKS_BYTES + lap_bytes;
    match ring.allocate(&file, 0, bytes).await {
        // ramfs and ext3 cannot preallocate, and allocate space when it is written.
        Err(error) if error.raw_os_error() == Some(libc::EOPNOTSUPP) => {
            ring.truncate(&file, bytes).await?;
        }
        allocated => allocated?,
    }
    let superblock = Superblock {
        generation: 1,
        incarnation: new_incarnation(),
        region_bytes: lap_bytes * GROWTH_MAX,
        live_start: 0,
        next_sequence: 1,
        relaxed: false,
        prewritten: false,
    };
    put_superblock(ring, pool, &file, &superblock).await?;
    ring.sync_all(&file).await?;
    ring.rename(&unfinished, path).await?;
    if let Some(directory) = path.parent() {
        ring.sync_dir(directory).await?;
    }
    Ok((file, superblock))
}
