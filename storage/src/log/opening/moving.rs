//! Moves a log to another data directory while it is in use. Shell.
//!
//! Sealed segments are copied into a `-future` directory. Appends then pause for these steps:
//! 1. A checkpoint releases the log's journal entries, and the remaining files are copied.
//! 2. The log is removed from the old inventory.
//! 3. The copy is renamed to the partition's name and added to the new inventory.
//! 4. The old directory is renamed for removal.
//!
//! A crash between steps 3 and 4 leaves two identical logs, and only the new one is listed.
//!
//! Each file is verified as it is copied (`file_copy`), so step 2 begins only with an intact copy.

use std::cmp::{max, min};
use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use runtime::clock;

use crate::log::cleanup::delete::remove_in_background;
use crate::log::directory::{self, FUTURE_SUFFIX};
use crate::log::directory_access::PartitionDir;
use crate::log::file_changes::Scope;
use crate::log::opening::file_copy::{FileCopy, MoveError, Transfer, corrupt_source};
use crate::log::partition_dir::{displace, make_dir, own_files, set_aside, topic_of};
use crate::log::{DirectoryTopic, Generation, Log, LogId};
use crate::store::Store;

/// Roughly the most that is left to copy while appends are paused.
const LAST_BYTES: u64 = 8 << 20;

/// A move of one log that is in progress.
#[derive(Debug)]
pub struct Move {
    log: Rc<Log>,
    target: Rc<Store>,
    future: PathBuf,
    /// The sealed segments copied so far. They are valid while the log has this `generation`.
    copied: BTreeSet<i64>,
    generation: Generation,
}

fn future(store: &Store, id: &LogId) -> PathBuf {
    directory::displaced_path(&store.path_of(id), 0, FUTURE_SUFFIX)
}

/// `None` unless the file is a segment.
fn segment_base_of(file: &Path) -> Option<i64> {
    directory::offset_in(file.file_name()?.to_str()?, "log")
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
            let is_deleted = |topic_id| target.is_deleted_topic(topic_id);
            make_dir(ring, &target.pool, &future, log.id.topic_id, &is_deleted).await?;
        }
        ring.sync_dir(&target.options.data_dir).await?;
        Ok(Self {
            generation: log.generation(),
            log,
            target,
            future,
            copied: BTreeSet::new(),
        })
    }

    /// Copies until little is left. Calls `pace` with each step and the offset up to
    /// which everything has been copied.
    ///
    /// # Errors
    /// A file or its copy is corrupt, or a disk operation or `pace` failed.
    pub async fn catch_up(
        &mut self,
        pace: &impl AsyncFn(Transfer, i64) -> io::Result<()>,
    ) -> Result<(), MoveError> {
        while let Some((base, is_sealed)) = self.next_segment() {
            pace(Transfer::Copied(0), base).await?;
            if !is_sealed {
                self.log.until_truncated().await;
                self.log.roll_at(self.log.end_offset(), clock::now_ms());
                self.log.seal_rolled().await?;
                continue;
            }
            let pace = async |transfer| pace(transfer, base).await;
            if self.is_copied(self.copy_segment(base, &pace).await)? {
                self.copied.insert(base);
            } else {
                self.log.until_truncated().await;
            }
        }
        Ok(())
    }

    /// The first uncopied segment and whether it is sealed, or `None` if little is left.
    fn next_segment(&mut self) -> Option<(i64, bool)> {
        if std::mem::replace(&mut self.generation, self.log.generation()) != self.generation {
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
    pub async fn finish(&mut self) -> Result<bool, MoveError> {
        let log = Rc::clone(&self.log);
        if self.next_segment().is_some() || log.is_truncating() {
            return Ok(false);
        }
        let _pause = log.pause_appends();
        log.leave_journal().await.map_err(io::Error::other)?;
        let guard = log.lock_files(Scope::All).await;
        let source = Rc::clone(&log.store);
        let old = Rc::clone(&log.dir);
        let _using = old.enter()?;
        if log.has_failed() {
            return Err(io::Error::other("the log is offline").into());
        }
        if self.next_segment().is_some() {
            return Ok(false);
        }
        old.ensure(&source).await?;
        if !self.is_copied(self.copy_rest().await)? {
            return Ok(false);
        }
        let ring = &source.ring;
        let target_dir = self.target.path_of(&log.id);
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
        // Make readers reopen their files, and invalidate any compaction in progress.
        guard.next_generation();
        guard.count_truncation();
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
    async fn copy_rest(&self) -> Result<(), MoveError> {
        let ring = &self.target.ring;
        let mut copied: BTreeSet<PathBuf> =
            BTreeSet::from([self.future.join(directory::METADATA_FILE)]);
        let unpaced = async |_| Ok(());
        for base in self.segment_bases() {
            let files = directory::segment_files(&self.future, base);
            if !self.copied.contains(&base) || !ring.exists(&files[0]) {
                self.copy_segment(base, &unpaced).await?;
            }
            copied.extend(files);
        }
        for file in own_files(ring, &self.future)?.0 {
            if !copied.contains(&file) {
                ring.unlink(&file).await?;
            }
        }
        for file in own_files(ring, &self.log.dir.path)?.0 {
            let is_temporary = file
                .extension()
                .is_some_and(|extension| extension == "deleted" || extension == "cleaned");
            let copy = self.copy_of(&file, &unpaced);
            if !is_temporary && !ring.exists(&copy.to) {
                copy.copy_file().await?;
            }
        }
        if !Self::was_started(&self.target, &self.log.id) {
            let metadata = self.future.join(directory::METADATA_FILE);
            return Err(MoveError::CorruptCopy(metadata));
        }
        Ok(ring.sync_dir(&self.future).await?)
    }

    fn segment_bases(&self) -> Vec<i64> {
        let state = self.log.state.borrow();
        Vec::from_iter(state.segments.iter().map(|segment| segment.base_offset))
    }

    /// Copies a segment and those of its indexes that it has. Its batches must all be in its file.
    async fn copy_segment(
        &self,
        base: i64,
        pace: &impl AsyncFn(Transfer) -> io::Result<()>,
    ) -> Result<(), MoveError> {
        let ring = &self.target.ring;
        let Some(job) = self.log.segment_job(base) else {
            return Ok(());
        };
        let [segment, indexes @ ..] = directory::segment_files(&self.log.dir.path, base);
        if let Err(error) = self.log.check_segment_files(base).await
            && error.is_corruption()
        {
            return Err(corrupt_source(&segment, &error));
        }
        let copy = self.copy_of(&segment, pace);
        // An empty segment may have no file yet.
        if job.bytes > 0 || ring.exists(&segment) {
            copy.copy_segment(&job).await?;
        } else {
            ring.unlink_if_there(&copy.to).await?;
        }
        for index in indexes {
            let copy = self.copy_of(&index, pace);
            if ring.exists(&index) {
                copy.copy_file().await?;
            } else {
                ring.unlink_if_there(&copy.to).await?;
            }
        }
        Ok(())
    }

    fn copy_of<'a, P>(&'a self, file: &'a Path, pace: P) -> FileCopy<'a, P> {
        FileCopy {
            target: &self.target,
            from: file,
            to: self.future.join(file.file_name().unwrap_or_default()),
            pace,
        }
    }

    /// Whether the log still relies on a file whose copy has failed. One that is deleted, truncated or compacted during
    /// its copy only looks corrupt.
    fn is_current(&self, file: &Path) -> bool {
        match segment_base_of(file) {
            Some(base) => self.log.has_same_segment(base, self.generation),
            None => !self.log.is_replaced_since(self.generation) && self.target.ring.exists(file),
        }
    }

    /// Returns false if the copy has to be repeated because its source has changed. Reports a corrupt source.
    fn is_copied(&self, result: Result<(), MoveError>) -> Result<bool, MoveError> {
        if let Err(error @ MoveError::CorruptSource { path, .. }) = &result {
            if !self.is_current(path) {
                return Ok(false);
            }
            tracing::error!(partition = %self.log.id, "{error}; the broker repairs it from another replica; if there is none, see `millrace log repair`");
            self.log.report_corruption(segment_base_of(path));
        }
        result.map(|()| true)
    }

    /// Switches the log to the target store.
    fn switch(&self, target_dir: PathBuf) {
        let log = &self.log;
        let before = log.state.borrow().memory_bytes();
        while log.release_oldest().is_some() {}
        log.store.memory.freed(before);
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
        self.target.memory.taken(log, memory);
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
