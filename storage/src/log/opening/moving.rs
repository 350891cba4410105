//! Moves a log to another data directory while it is in use. Shell.
//!
//! Sealed segments are copied into a `-future` directory. Appends then pause for these steps:
//! 1. A checkpoint releases the log's journal entries, and the remaining files are copied.
//! 2. The log is removed from the old inventory.
//! 3. The copy is renamed to the partition's name and added to the new inventory.
//! 4. The old directory is renamed for removal.
//!
//! A crash between steps 3 and 4 leaves two identical logs, and only the new one is listed.

use std::cmp::{max, min};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use runtime::clock;
use runtime::ring::{FileOptions, WriteSync, is_shortage};

use crate::log::cleanup::delete::remove_in_background;
use crate::log::directory::{self, FUTURE_SUFFIX};
use crate::log::directory_access::PartitionDir;
use crate::log::partition_dir::{displace, make_dir, own_files, set_aside, topic_of};
use crate::log::{DirectoryTopic, Log, LogId};
use crate::store::Store;
use crate::units::to_usize;

/// The size of one copy operation. It is small because journal writes queue behind it.
const PIECE_BYTES: usize = 256 << 10;
/// Roughly the most that is left to copy while appends are paused.
const LAST_BYTES: u64 = 8 << 20;

/// A move of one log that is in progress.
#[derive(Debug)]
pub struct Move {
    log: Rc<Log>,
    target: Rc<Store>,
    future: PathBuf,
    /// The sealed segments copied so far. Valid while the log's swap count equals `swaps`.
    copied: BTreeSet<i64>,
    swaps: u64,
}

fn target_path(store: &Store, id: &LogId) -> PathBuf {
    directory::partition_path(&store.options.data_dir, &id.topic, id.partition)
}

fn future(store: &Store, id: &LogId) -> PathBuf {
    directory::displaced_path(&target_path(store, id), 0, FUTURE_SUFFIX)
}

impl Move {
    /// Whether an interrupted move to this store has left a `-future` directory.
    pub fn was_started(target: &Store, id: &LogId) -> bool {
        topic_of(&target.ring, &future(target, id))
            .is_ok_and(|topic| topic == DirectoryTopic::Is(id.topic_id))
    }

    /// # Errors
    /// The target cannot be written.
    pub async fn begin(log: Rc<Log>, target: Rc<Store>) -> io::Result<Self> {
        let ring = &target.ring;
        let future = future(&target, &log.id);
        // An older copy must not be found in the target once the metadata assigns the log to it.
        if target.is_listed(&log.id) || Log::exists(&target, &log.id) {
            return Err(io::Error::other(
                "the target directory already has an older copy of the partition",
            ));
        }
        // A log without records may have no directory yet. After a crash the copy alone would look like a lost disk.
        log.dir.ensure(&log.store).await?;
        if !Self::was_started(&target, &log.id) {
            let _locked = target.options.directory_locks.lock(&future).await;
            make_dir(ring, &target.pool, &future, log.id.topic_id, &|topic_id| {
                target.is_deleted_topic(topic_id)
            })
            .await?;
        }
        ring.sync_dir(&target.options.data_dir).await?;
        Ok(Self {
            swaps: log.swaps.get(),
            log,
            target,
            future,
            copied: BTreeSet::new(),
        })
    }

    /// Copies until little is left. Calls `pace` with the size of each piece and the offset up to
    /// which everything has been copied.
    ///
    /// # Errors
    /// A disk operation or `pace` failed.
    pub async fn catch_up(
        &mut self,
        pace: &impl AsyncFn(usize, i64) -> io::Result<()>,
    ) -> io::Result<()> {
        loop {
            let Some((base, is_sealed)) = self.next_segment() else {
                return Ok(());
            };
            pace(0, base).await?;
            if !is_sealed {
                self.log.until_truncated().await;
                self.log.roll_at(self.log.end_offset(), clock::now_ms());
                self.log.seal_rolled().await?;
                continue;
            }
            for file in directory::segment_files(&self.log.dir.path, base) {
                match self
                    .copy(file, u64::MAX, async |bytes| pace(bytes, base).await)
                    .await
                {
                    // Not every segment has every file. Any that is required is copied at the end.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    copied => copied?,
                }
            }
            self.copied.insert(base);
        }
    }

    /// The first uncopied segment and whether it is sealed, or `None` if little is left.
    fn next_segment(&mut self) -> Option<(i64, bool)> {
        if std::mem::replace(&mut self.swaps, self.log.swaps.get()) != self.swaps {
            self.copied.clear();
        }
        let state = self.log.state.borrow();
        let next = state
            .segments
            .iter()
            .find(|segment| !self.copied.contains(&segment.base_offset))?;
        (self.log.bytes_from(next.base_offset).0 > LAST_BYTES)
            .then(|| (next.base_offset, next.is_sealed()))
    }

    /// Runs the final steps and returns true, or returns false if too much is left to copy. Appends
    /// are rejected meanwhile. The future must not be dropped.
    ///
    /// # Errors
    /// The log stays where it was. It goes offline if the copy may already have been renamed.
    pub async fn finish(&mut self) -> io::Result<bool> {
        let log = Rc::clone(&self.log);
        if self.next_segment().is_some() || log.is_truncating() {
            return Ok(false);
        }
        log.truncating.update(|count| count + 1);
        let finished = self.take_steps(&log).await;
        log.truncating.update(|count| count - 1);
        log.changed.notify();
        finished
    }

    async fn take_steps(&mut self, log: &Rc<Log>) -> io::Result<bool> {
        log.leave_journal().await.map_err(io::Error::other)?;
        let _maintenance = log.maintenance.acquire().await;
        let _saving = log.saving_offsets.acquire().await;
        let source = Rc::clone(&log.store);
        let old = Rc::clone(&log.dir);
        let _using = old.enter()?;
        if log.has_failed() {
            return Err(io::Error::other("the log is offline"));
        }
        if self.next_segment().is_some() {
            return Ok(false);
        }
        old.ensure(&source).await?;
        self.copy_rest().await?;
        let ring = &source.ring;
        let target_dir = target_path(&self.target, &log.id);
        let was_listed = source.is_listed(&log.id);
        old.wait_for_predecessor(&target_dir).await?;
        let locks = &source.options.directory_locks;
        // In sorted order, because a new topic of this name may move the other way.
        let _first = locks.lock(min(&old.path, &target_dir)).await;
        let _second = locks.lock(max(&old.path, &target_dir)).await;
        old.check_not_removed()?;

        if ring.exists(&target_dir) {
            set_aside(ring, &target_dir).await?;
        }
        source.unlist(&log.id).await;
        let named = async {
            ring.rename(&self.future, &target_dir).await?;
            ring.sync_dir(&self.target.options.data_dir).await?;

            if was_listed {
                self.target.list(&log.id).await
            } else {
                Ok(())
            }
        };
        named
            .await
            .inspect_err(|error| log.fail(&format!("move to {}: {error}", target_dir.display())))?;
        self.switch(target_dir.clone());
        old.note_removed();
        match displace(ring, &old.path, directory::MOVED_SUFFIX).await {
            Ok(renamed) => remove_in_background(Rc::clone(&source), renamed),
            Err(error) => tracing::warn!(
                "failed to remove {} after its log moved; the next startup removes it: {error}",
                old.path.display()
            ),
        }
        Ok(true)
    }

    /// Durably brings the copy's set of files in line with the log's.
    async fn copy_rest(&self) -> io::Result<()> {
        let ring = &self.target.ring;
        let dir = &self.log.dir.path;
        let counts = |file: &PathBuf| {
            file.extension()
                .is_none_or(|extension| extension != "deleted" && extension != "cleaned")
        };
        let files = own_files(ring, dir)?.0.into_iter().filter(counts);
        let mut missing: BTreeMap<PathBuf, PathBuf> = files
            .map(|path| (self.future.join(path.file_name().unwrap_or_default()), path))
            .collect();
        let mut copied: BTreeSet<PathBuf> = self
            .copied
            .iter()
            .flat_map(|base| directory::segment_files(&self.future, *base))
            .collect();
        copied.insert(self.future.join(directory::METADATA_FILE));
        for file in own_files(ring, &self.future)?.0 {
            if !copied.contains(&file) || missing.remove(&file).is_none() {
                ring.unlink(&file).await?;
            }
        }
        let end = self.log.state.borrow().end_point();
        for file in missing.into_values() {
            let is_active = file == directory::segment_path(dir, end.segment_base);
            self.copy(
                file,
                if is_active { end.position } else { u64::MAX },
                async |_| Ok(()),
            )
            .await?;
        }
        ring.sync_dir(&self.future).await
    }

    async fn copy(
        &self,
        file: PathBuf,
        bytes_max: u64,
        pace: impl AsyncFn(usize) -> io::Result<()>,
    ) -> io::Result<()> {
        let ring = &self.target.ring;
        let direct = FileOptions {
            direct: true,
            ..FileOptions::default()
        };
        let from = ring
            .open(
                &file,
                FileOptions {
                    read: true,
                    ..direct
                },
            )
            .await?;
        let copy = self.future.join(file.file_name().unwrap_or_default());
        let to = ring
            .open(
                &copy,
                FileOptions {
                    write: true,
                    create: true,
                    ..direct
                },
            )
            .await?;
        let bytes = ring.file_len(&from)?.min(bytes_max);
        for position in (0..bytes).step_by(PIECE_BYTES) {
            let mut piece = ring
                .read_at(
                    &from,
                    self.target.pool.allocate(PIECE_BYTES),
                    PIECE_BYTES,
                    position,
                )
                .await
                .map_err(|error| self.unreadable(&file, error))?;
            let read = piece.len();
            if read < PIECE_BYTES.min(to_usize(bytes - position)) {
                return Err(self.unreadable(&file, io::ErrorKind::UnexpectedEof.into()));
            }
            piece.zero_page_tail();
            ring.write_at(
                &to,
                [piece.padded_slice(0..read)],
                position,
                WriteSync::None,
            )
            .await?;
            pace(read).await?;
        }
        ring.truncate(&to, bytes).await?;
        ring.sync_all(&to).await
    }

    /// Reports a file of the log that cannot be read, unless it has been replaced meanwhile.
    fn unreadable(&self, file: &Path, error: io::Error) -> io::Error {
        let log = &self.log;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let is_current = !log.is_swapped_since(self.swaps) && log.store.ring.exists(file);
        if is_current && !is_shortage(&error) {
            log.report_corruption(directory::offset_in(&name, "log"));
        }
        error
    }

    /// Switches the log to the target store.
    fn switch(&self, target_dir: PathBuf) {
        let log = &self.log;
        let before = log.state.borrow().memory_bytes();
        while log.release_oldest().is_some() {}
        log.store.memory_freed(before);
        log.store.unregister(log);
        log.store.replace(Rc::clone(&self.target));
        let dir = PartitionDir::new(&self.target, target_dir, log.id.clone(), true);
        log.dir.replace(Rc::new(dir));
        let memory = {
            let state = &mut *log.state.borrow_mut();
            state.close_files();
            state.listed.flush = false;
            state.listed.deferred = false;
            state.blocks_waiting = 0;
            state.memory_bytes()
        };
        self.target.register(log);
        self.target.memory_taken(log, memory);
        // Make readers reopen their files, and invalidate any compaction in progress.
        log.swaps.update(|count| count + 1);
        log.truncations.update(|count| count + 1);
    }

    /// Removes the copy, unless that of a new topic of the same name has replaced it.
    ///
    /// # Errors
    /// As unlink(2).
    pub async fn abort(self) -> io::Result<()> {
        let _locked = self.target.options.directory_locks.lock(&self.future).await;
        match topic_of(&self.target.ring, &self.future) {
            Ok(found) if found.is_other_than(self.log.id.topic_id) => Ok(()),
            Ok(_) | Err(_) => self.target.remove_dir(&self.future).await,
        }
    }
}
