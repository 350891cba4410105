//! Closes a log so that another shard of this process can open it. Shell.
//!
//! The files do not move. They are completed and the journal releases the log, as before a truncation, so the next owner
//! may do anything to it. A crash at any point leaves what a crash of an idle broker would.

use std::io;
use std::rc::Rc;
use std::sync::{Arc, Weak};

use crate::log::Log;
use crate::log::directory::segment_path;
use crate::log::file_changes::Scope;
use crate::log::partition_dir::{DirectoryTopic, list, of_unknown_topic, read_offsets, topic_of};
use crate::log::producer_state::producers::Producers;
use crate::log::producer_state::transactions::Unsettled;
use crate::log::reading::shared_file::SharedFile;
use crate::log::segment::Stage;

/// What the files of a closed log do not say.
#[derive(Debug)]
pub struct ClosedLog {
    end_offset: i64,
    high_watermark: i64,
    /// A snapshot lacks the offsets of their last markers, by which a verified produce is checked.
    producers: Producers,
    unsettled: Unsettled,
    /// Those that responses in flight refer to.
    files: Vec<Weak<SharedFile>>,
}

impl Log {
    /// Completes the files, calls `release`, and closes the log unless that fails. Appends are rejected meanwhile, but reads
    /// are served. Nothing runs between `release` and the end of the log's service. The future must not be dropped.
    ///
    /// # Errors
    /// The log stays in service.
    pub async fn hand_over<T, E: From<io::Error>>(
        self: &Rc<Self>,
        release: impl FnOnce() -> Result<T, E>,
    ) -> Result<(ClosedLog, T), E> {
        let closed = self.close_if_released(release).await?;
        self.shut_down().await;
        Ok(closed)
    }

    async fn close_if_released<T, E: From<io::Error>>(
        self: &Rc<Self>,
        release: impl FnOnce() -> Result<T, E>,
    ) -> Result<(ClosedLog, T), E> {
        let pause = self.pause_appends();
        let truncations = self.truncations_count();
        self.store.checkpoints.is_handing_over.set(true);
        let left = self.leave_journal().await;
        self.store.checkpoints.is_handing_over.set(false);
        left.map_err(io::Error::other)?;
        let guard = self.lock_files(Scope::All).await;
        if self.dir.exists() {
            // The next owner scans these batches, and would not open the log if one is corrupt.
            self.verify_before(self.end_offset())
                .await
                .map_err(io::Error::other)?;
        }
        self.open_for_responses(0..i64::MAX).await;
        let is_truncated = self.truncations_count() != truncations || !pause.is_alone();
        if self.has_failed() || is_truncated || self.state.borrow().listed.dirty {
            return Err(io::Error::other("the log has changed while it was flushed").into());
        }
        self.check_files_for_opening()?;
        let released = release()?;
        // Responses in flight continue from the files.
        let before = self.state.borrow().memory_bytes();
        while self.release_oldest().is_some() {}
        let freed = before - self.state.borrow().memory_bytes();
        self.store.memory.freed(freed);
        self.state.borrow_mut().active().leave_tail_to_readers();
        // A scrub in progress must not take the next owner's changes for corruption.
        guard.next_generation();
        self.begin_deletion();
        let state = &mut *self.state.borrow_mut();
        let mut files = self.inherited_files.take();
        files.retain(|file| file.strong_count() > 0);
        let own_files = state
            .segments
            .iter()
            .filter_map(|segment| segment.files.records());
        files.extend(
            own_files
                .filter(|file| Arc::strong_count(file) > 1)
                .map(Arc::downgrade),
        );
        let closed = ClosedLog {
            end_offset: state.end_offset,
            high_watermark: self.high_watermark.get(),
            producers: std::mem::take(&mut state.producers),
            unsettled: std::mem::take(&mut state.unsettled),
            files,
        };
        Ok((closed, released))
    }

    /// An open log may serve without some of the files that the next owner needs to open it.
    fn check_files_for_opening(&self) -> io::Result<()> {
        if !self.dir.exists() {
            return Ok(());
        }
        let (ring, dir) = (&self.store.ring, &self.dir.path);
        let (bases, snapshots) = list(ring, dir)?;
        for segment in &self.state.borrow().segments {
            let base = segment.base_offset;
            let is_complete = match (&segment.stage, bases.binary_search(&base)) {
                (Stage::Sealed { .. }, listed) => listed.is_ok(),
                (_, Ok(_)) => ring.file_info(&segment_path(dir, base))?.bytes >= segment.appended,
                (_, Err(_)) => segment.appended == 0,
            };
            if !is_complete {
                let reason = format!("the file of segment {base} is missing or too short");
                return Err(io::Error::other(reason));
            }
        }
        if topic_of(ring, dir)? != DirectoryTopic::Is(self.id.topic_id) {
            return Err(of_unknown_topic());
        }
        let begins_remotely = read_offsets(ring, dir)?.has_remote_before(bases.first().copied());
        if begins_remotely && snapshots.is_empty() {
            return Err(io::Error::other("every .snapshot file is missing"));
        }
        Ok(())
    }

    /// Gives a log that has just been opened the producers, the high watermark and the last stable offset with which it was
    /// closed. Returns false if it is another log, because the replica was replaced in between.
    #[must_use]
    pub fn resume(&self, closed: ClosedLog) -> bool {
        self.inherited_files.replace(closed.files);
        if self.end_offset() != closed.end_offset {
            return false;
        }
        self.state.borrow_mut().unsettled = closed.unsettled;
        self.state.borrow_mut().producers = closed.producers;
        self.store.producers_added(&self.id, self.producers_count());
        self.forget_high_watermark();
        self.set_replicated(closed.high_watermark);
        true
    }
}
