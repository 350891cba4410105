//! Collects a log's input for a round of compaction. Shell; `compaction::plan` decides.

use foldhash::HashMap;
use std::sync::Arc;

use crate::compaction::clean::{CleanError, CleanJob, CleanLimits};
use crate::compaction::output::OutputDir;
use crate::compaction::plan::{self, Candidate, Cleanable, Lags};
use crate::compaction::retain::LastWritten;
use crate::log::{Log, ReadError};
use crate::throttle::SharedRate;

impl Log {
    /// The cleaner of this replica has changed nothing from this offset on.
    pub fn compacted_below(&self) -> i64 {
        let state = self.state.borrow();
        state.first_dirty.max(state.gaps_below)
    }

    /// Returns the range that can be compacted now, if any.
    ///
    /// # Errors
    /// An index cannot be read.
    pub async fn cleanable(
        &self,
        lags: &Lags,
        now_ms: i64,
    ) -> Result<Option<Cleanable>, ReadError> {
        let mut sealed = self.sealed_segments();
        let by_age = lags.min_compaction_lag_ms > 0 || lags.max_compaction_lag_ms < i64::MAX;
        let first_dirty = self.state.borrow().first_dirty;
        if by_age {
            let is_dirty = |segment: &&mut Candidate| segment.end_offset > first_dirty;
            for segment in sealed.iter_mut().filter(is_dirty) {
                segment.max_timestamp = self.last_written(segment.base_offset).await?;
                let first = self.first_timestamp(segment).await;
                let first = first.filter(|timestamp| *timestamp >= 0);
                segment.first_timestamp = first.unwrap_or(segment.max_timestamp);
            }
        }
        if self.is_truncating() {
            return Ok(None); // the log lists its former segments until the truncation ends
        }
        let stable = self.stable.get();
        Ok(plan::cleanable(&sealed, first_dirty, stable, lags, now_ms))
    }

    /// The timestamp of a segment's first batch, which is read only once.
    async fn first_timestamp(&self, segment: &Candidate) -> Option<i64> {
        let base = segment.base_offset;
        let known = self.state.borrow().by_base(base)?.first_timestamp;
        if known.is_some() {
            return known;
        }
        let first = base.max(self.start_offset());
        let timestamp = self
            .header_at(first, segment.end_offset)
            .await?
            .max_timestamp;
        self.state.borrow_mut().by_base_mut(base)?.first_timestamp = Some(timestamp);
        Some(timestamp)
    }

    /// Builds the job that compacts `cleanable`.
    ///
    /// # Errors
    /// A list of aborted transactions cannot be read, or the log changed meanwhile.
    pub async fn clean_job(
        &self,
        cleanable: &Cleanable,
        limits: CleanLimits,
        now_ms: i64,
        delete_retention_ms: i64,
    ) -> Result<CleanJob, CleanError> {
        let mut segments = self.sealed_segments();
        segments.truncate(cleanable.segments_count);
        let (Some(first), Some(last)) = (segments.first(), segments.last()) else {
            return Err(CleanError::Superseded);
        };
        if last.end_offset != cleanable.end_offset {
            return Err(CleanError::Superseded);
        }
        let truncations = self.truncations_count();
        for segment in &segments {
            // The round would make a loss look like one of its own gaps.
            self.check_segment_files(segment.base_offset).await?;
        }
        let aborted = self.aborted_transactions(first.base_offset, last.end_offset);
        Ok(CleanJob {
            scheduler: Arc::clone(self.store.scheduler()),
            dir: OutputDir {
                path: self.dir.path.clone(),
                topic_id: self.id.topic_id,
                account: Arc::clone(&self.store.options.account),
                uses_reserve: self.config.get().uses_reserve,
                locks: self.store.options.directory_locks.clone(),
            },
            aborted: aborted.await?,
            modified_ms: (segments.iter())
                .map(|segment| (segment.base_offset, self.modified_ms(segment.base_offset)))
                .collect(),
            segments,
            truncations,
            gaps_below: self.offsets().gaps_below,
            first_dirty: cleanable.first_dirty,
            last_written: self.last_written_by_producers(),
            limits,
            now_ms,
            delete_retention_ms,
            removable_below: i64::MAX,
            decompressed_bytes_max: self.config.get().decompressed_bytes_max,
            rate: SharedRate::new(limits.bytes_per_second),
            is_cancelled: Arc::default(),
            rounds_running: Default::default(),
        })
    }

    /// Returns the leading sealed segments, without their timestamps.
    fn sealed_segments(&self) -> Vec<Candidate> {
        let state = self.state.borrow();
        let sealed = state.segments.iter().enumerate();
        let sealed = sealed.take_while(|(_, segment)| segment.is_sealed());
        sealed
            .map(|(at, segment)| Candidate {
                base_offset: segment.base_offset,
                end_offset: state.end_of(at),
                bytes: segment.appended,
                max_timestamp: 0,
                first_timestamp: 0,
            })
            .collect()
    }

    fn last_written_by_producers(&self) -> HashMap<i64, LastWritten> {
        let state = self.state.borrow();
        let producers = state.producers.iter();
        producers
            .map(|(producer_id, producer)| {
                let last = LastWritten {
                    last_data_offset: producer.marks().last().map(|mark| mark.last_offset),
                    producer_epoch: producer.epoch,
                };
                (producer_id, last)
            })
            .collect()
    }
}
