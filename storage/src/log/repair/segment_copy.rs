//! Replaces a corrupt segment by a copy of its valid batches, in which the batches of another
//! replica fill the holes. Shell; `copy_rules` decides.
//!
//! The log is unchanged until one rename replaces the file, so it is safe to crash at any step.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;

use protocol::records::BatchIter;
use runtime::clock;
use runtime::ring::{File, FileOptions};
use thiserror::Error;

use crate::log::file_changes::Scope;
use crate::log::indexes::index_files::read_last_entries;
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::scan::SegmentScan;
use crate::log::repair::copy_rules::NextBatch;
use crate::log::segment::Segment;
use crate::log::writing::disk::write_at;
use crate::log::{Generation, Log, directory};
use crate::scrub::{ScrubJob, check_segment};
use crate::throttle::yield_to_producers;

/// The size of one synced write. The next journal write queues behind it.
const WRITE_BYTES: usize = 1024 * 1024;

/// Why a segment was not replaced.
#[derive(Debug, Error)]
pub enum CopyError {
    /// Only a copy of the whole replica helps.
    #[error("{0}")]
    NotReplaceable(&'static str),
    #[error("the log changed during the copy")]
    Superseded,
    #[error("the disk does not return the copy that was written: {0}")]
    CorruptCopy(String),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The copy of one segment. A log has at most one at a time.
#[derive(Debug)]
pub struct SegmentCopy {
    log: Rc<Log>,
    base: i64,
    end_offset: i64,
    /// The size of the segment as it was written.
    bytes: u64,
    generation: Generation,
    /// `None` until the first write.
    file: Option<File>,
    next_offset: i64,
    written: u64,
    pending: Vec<u8>,
    bytes_from_peers: usize,
}

impl SegmentCopy {
    /// Prepares the copy of the segment with this base offset. An active segment is rolled first.
    ///
    /// # Errors
    /// The segment was compacted, is gone, or cannot be sealed.
    pub async fn begin(log: &Rc<Log>, base: i64) -> Result<Self, CopyError> {
        if base == log.state.borrow().active_base() {
            log.roll_at(log.end_offset(), clock::now_ms());
        }
        log.seal_rolled().await?;
        if base < log.compacted_below() {
            return Err(CopyError::NotReplaceable("it has been compacted"));
        }
        let job = log.scrub_job(base).ok_or(CopyError::Superseded)?;
        // The file may have been truncated, so the last entry of its index counts.
        let index = read_last_entries(&log.store, &log.dir.path, base, u64::MAX).await;
        let last = index
            .ok()
            .and_then(|(index, _)| index.entries().last().copied());
        let end = last.filter(|last| base + i64::from(last.offset_delta) == job.end_offset);
        Ok(Self {
            log: Rc::clone(log),
            base,
            end_offset: job.end_offset,
            bytes: end.map_or(job.bytes, |end| end.position.into()),
            generation: job.generation,
            file: None,
            next_offset: base,
            written: 0,
            pending: Vec::new(),
            bytes_from_peers: 0,
        })
    }

    /// The disk space that the copy needs.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Copies valid batches of the old file. Returns the offset of the batch that has to come from
    /// another replica, or `None` at the end of the segment.
    ///
    /// # Errors
    /// The copy cannot be written, or the log has changed.
    pub async fn copy_valid_batches(&mut self) -> Result<Option<i64>, CopyError> {
        let (store, path) = (Rc::clone(&self.log.store), self.segment_path());
        let order = OffsetOrder::of_segment(self.base..self.end_offset, 0);
        let scan = SegmentScan::open(&store.ring, &store.pool, &path, order, self.bytes);
        if let Ok(mut scan) = scan.await {
            scan.resume_at(self.position(), self.next_offset);
            while let Ok(Some((header, batch))) = scan.next().await
                && self.next_batch().matches(&header)
            {
                self.append(batch, header.next_offset()).await?;
            }
        }
        self.check_current()?;
        Ok((self.next_offset < self.end_offset).then_some(self.next_offset))
    }

    /// Copies the leading batches of another replica that continue the copy. Returns whether there
    /// were any.
    ///
    /// # Errors
    /// As [`Self::copy_valid_batches`].
    pub async fn copy_from_peer(&mut self, records: &[u8]) -> Result<bool, CopyError> {
        self.check_current()?;
        let before = self.next_offset;
        for (_, header, batch) in BatchIter::new(records) {
            if !self.next_batch().matches_peer(&header, batch) {
                break;
            }
            self.bytes_from_peers += batch.len();
            self.append(batch, header.next_offset()).await?;
        }
        Ok(self.next_offset > before)
    }

    /// Replaces the segment's file by the complete copy. Returns the bytes from other replicas.
    ///
    /// # Errors
    /// As [`Self::copy_valid_batches`], or the fault is not in this file.
    ///
    /// # Panics
    /// The copy is not complete.
    pub async fn finish(&mut self) -> Result<usize, CopyError> {
        assert_eq!(
            (self.next_offset, self.position()),
            (self.end_offset, self.bytes)
        );
        let (log, base) = (Rc::clone(&self.log), self.base);
        let was_intact = self.bytes_from_peers == 0;
        if was_intact && log.corrupt_segments.borrow().found_intact.contains(&base) {
            return Err(CopyError::NotReplaceable(
                "reads fail although its batches are valid",
            ));
        }
        self.write_pending().await?;
        self.read_back().await?;
        let guard = log.lock_files(Scope::All).await;
        let _using = log.dir.enter()?;
        log.open_for_responses(base..self.end_offset).await;
        self.check_current()?;
        let ring = &log.store.ring;
        // Retention counts from this time for records without a timestamp.
        ring.set_modified_ms(&self.copy_path(), log.modified_ms(base))?;
        // Readers may open either file meanwhile, because every batch keeps its position.
        ring.rename(&self.copy_path(), &self.segment_path()).await?;
        self.replace_in_memory();
        guard.next_generation();
        ring.sync_dir(&log.dir.path).await?;
        let mut segments = log.corrupt_segments.borrow_mut();
        segments.bases.remove(&base);
        segments.found_intact.extend(was_intact.then_some(base));
        Ok(self.bytes_from_peers)
    }

    /// Deletes an unfinished copy. If that fails, the next open of the log does it.
    pub async fn discard(self) {
        if let Ok(_using) = self.log.dir.enter() {
            drop(self.log.store.ring.unlink_if_there(&self.copy_path()).await);
        }
    }

    /// Verifies the complete copy as the disk returns it, because the old file still has most of its batches.
    async fn read_back(&self) -> Result<(), CopyError> {
        let store = Rc::clone(&self.log.store);
        let job = ScrubJob {
            path: self.copy_path(),
            bytes: self.bytes,
            ..self.log.scrub_job(self.base).ok_or(CopyError::Superseded)?
        };
        let pace = async |batch: &[u8]| {
            yield_to_producers(store.scheduler(), batch.len()).await;
            Ok(())
        };
        let checked = check_segment(&store.ring, &store.pool, &job, pace).await;
        self.check_current()?;
        checked.map_err(|fault| CopyError::CorruptCopy(fault.to_string()))
    }

    fn replace_in_memory(&self) {
        let log = &self.log;
        let mut freed = 0;
        if let Some(segment) = log.state.borrow_mut().by_base_mut(self.base) {
            segment.retire_sealed();
            let old = std::mem::replace(segment, Segment::sealed(self.base, self.bytes));
            freed = old.tail.memory_bytes();
            segment.aborted = old.aborted;
            segment.aborted_saved = old.aborted_saved;
        }
        log.store.memory.freed(freed);
    }

    async fn append(&mut self, batch: &[u8], next_offset: i64) -> Result<(), CopyError> {
        self.pending.extend_from_slice(batch);
        self.next_offset = next_offset;
        if self.pending.len() >= WRITE_BYTES {
            self.write_pending().await?;
        }
        Ok(())
    }

    async fn write_pending(&mut self) -> Result<(), CopyError> {
        yield_to_producers(self.log.store.scheduler(), self.pending.len()).await;
        self.check_current()?;
        let _using = self.log.dir.enter()?;
        let (ring, pool) = (&self.log.store.ring, &self.log.store.pool);
        let file = match self.file.take() {
            Some(file) => file,
            None => self.create_file().await?,
        };
        write_at(ring, pool, &file, &self.pending, self.written).await?;
        ring.sync_data(&file).await?;
        self.file = Some(file);
        self.written = self.position();
        self.pending.clear();
        Ok(())
    }

    async fn create_file(&self) -> io::Result<File> {
        let (ring, path) = (&self.log.store.ring, self.copy_path());
        ring.unlink_if_there(&path).await?;
        ring.open(&path, FileOptions::CREATE).await
    }

    fn check_current(&self) -> Result<(), CopyError> {
        if self.log.is_truncating() || !self.log.has_same_segment(self.base, self.generation) {
            return Err(CopyError::Superseded);
        }
        Ok(())
    }

    fn next_batch(&self) -> NextBatch {
        NextBatch {
            offset: self.next_offset,
            leader_epoch: self.log.state.borrow().epochs.epoch_of(self.next_offset),
            segment_end: self.end_offset,
            bytes_left: self.bytes - self.position(),
        }
    }

    fn position(&self) -> u64 {
        self.written + self.pending.len() as u64
    }

    fn segment_path(&self) -> PathBuf {
        directory::segment_path(&self.log.dir.path, self.base)
    }

    fn copy_path(&self) -> PathBuf {
        self.log.dir.path.join(directory::SEGMENT_COPY_FILE)
    }
}
