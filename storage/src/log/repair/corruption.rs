//! Tracks the corrupt ranges that the scrubber found in sealed segments. A read stops before such a
//! range and fails if it starts inside one, so corrupt bytes are never served. Shell only because
//! it is part of the log. Also has the other file checks whose failure makes the broker replace the
//! replica.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use protocol::records::{BatchIter, check_crc};
use runtime::ring::is_shortage;

use crate::log::Hole;
use crate::log::indexes::index_files::{SegmentRef, is_invalid};
use crate::log::reading::read_range::Bounds;
use crate::log::reading::shared_file::Superseded;
use crate::log::repair::segment_end::{self, Loss};
use crate::log::{Generation, Log, ReadError, directory};
use crate::scrub::ScrubJob;

/// As much as a follower fetches of one partition by default.
const VERIFIED_BYTES: usize = 1 << 20;

impl ReadError {
    /// Whether the error means that the log's files do not return what was written to them.
    #[must_use]
    pub fn is_corruption(&self) -> bool {
        match self {
            Self::OutOfRange { .. } | Self::Unsearchable { .. } => false,
            Self::Io(error) => !is_shortage(error) && !Superseded::is_cause_of(error),
            Self::Corrupt { .. } => true,
        }
    }
}

/// A corrupt byte range of a segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CorruptRange {
    pub(crate) positions: Range<u64>,
    /// The first offset that the range held.
    pub(crate) first_offset: i64,
}

impl Log {
    /// Reports the segments in which reads for responses have failed. Those run on any shard.
    pub(crate) fn report_failed_files(&self) {
        for segment in &self.state.borrow().segments {
            if segment
                .files
                .records()
                .is_some_and(|file| file.take_failure())
            {
                self.report_corruption(Some(segment.base_offset));
            }
        }
    }

    /// Runs work that opens segment files by their paths. If it fails, reports the segment that
    /// `corrupt_base` finds in the error, unless the log was truncated or moved meanwhile.
    ///
    /// # Errors
    /// That of the work.
    pub async fn reporting_corruption<T, E>(
        &self,
        work: impl Future<Output = Result<T, E>>,
        corrupt_base: impl FnOnce(&E) -> Option<i64>,
    ) -> Result<T, E> {
        let truncations = self.truncations_count();
        work.await.inspect_err(|error| {
            if self.truncations_count() == truncations
                && let Some(base) = corrupt_base(error)
            {
                self.report_corruption(Some(base));
            }
        })
    }

    /// Whether the log's directory was deleted or renamed from outside, while the data directory is still there.
    pub fn is_directory_missing(&self) -> bool {
        let metadata = self.dir.path.join(directory::METADATA_FILE);
        let is_gone = |error: io::Error| error.kind() == io::ErrorKind::NotFound;
        self.dir.exists()
            && !self.deleted.get()
            && self.store.ring.file_info(&metadata).is_err_and(is_gone)
            && self.store.is_data_dir_present()
    }

    /// Whether a read from this offset finds a corrupt batch, in a file or in the tail.
    pub async fn is_corrupt_at(&self, offset: i64) -> bool {
        self.forget_verified();
        let truncations = self.truncations_count();
        let read = self.read_bytes(offset, VERIFIED_BYTES, self.end_offset());
        let is_corrupt = match read.await {
            Ok(bytes) => {
                let valid = BatchIter::new(&bytes)
                    .take_while(|(_, header, batch)| check_crc(batch, header).is_ok());
                valid.map(|(.., batch)| batch.len()).sum::<usize>() < bytes.len()
            }
            Err(error) => error.is_corruption(),
        };
        is_corrupt && self.truncations_count() == truncations
    }

    /// The base offsets of the sealed segments, oldest first.
    #[must_use]
    pub fn sealed_bases(&self) -> Vec<i64> {
        let state = self.state.borrow();
        let sealed = state.segments.iter().filter(|segment| segment.is_sealed());
        sealed.map(|segment| segment.base_offset).collect()
    }

    /// Returns `None` unless the log has this sealed segment. Any compaction or truncation of the log outdates a job,
    /// so make it just before its scan.
    #[must_use]
    pub fn scrub_job(&self, base_offset: i64) -> Option<ScrubJob> {
        let is_sealed = self.state.borrow().by_base(base_offset)?.is_sealed();
        self.segment_job(base_offset).filter(|_| is_sealed)
    }

    /// Like [`Self::scrub_job`], also for a segment that is not sealed. All its batches must be in its file.
    pub(in crate::log) fn segment_job(&self, base_offset: i64) -> Option<ScrubJob> {
        let state = self.state.borrow();
        let segment = state.by_base(base_offset)?;
        let end_offset = self.end_of_segment(base_offset);
        Some(ScrubJob {
            scheduler: Arc::clone(self.store.scheduler()),
            path: directory::segment_path(&self.dir.path, base_offset),
            base_offset,
            end_offset,
            bytes: segment.appended,
            generation: self.generation(),
            gaps_below: state.gaps_below,
            epochs: state.epochs.within(base_offset..end_offset),
        })
    }

    /// Whether the result of a scrub applies. A file that is deleted, moved, truncated or compacted during its scan
    /// ends early or cannot be opened again, even while the log still lists it.
    #[must_use]
    pub fn is_unchanged_since(&self, job: &ScrubJob) -> bool {
        self.has_same_segment(job.base_offset, job.generation)
    }

    /// Whether the log has this segment, and has replaced none since `generation` was read.
    pub(in crate::log) fn has_same_segment(&self, base: i64, generation: Generation) -> bool {
        let is_listed = self.state.borrow().by_base(base).is_some();
        is_listed && !self.has_failed() && !self.is_replaced_since(generation)
    }

    /// Records the result of a scrub, replacing the previous one: reads of these ranges fail from
    /// now on. The caller has checked [`Self::is_unchanged_since`].
    pub fn mark_corrupt_ranges(&self, job: &ScrubJob, holes: &[Hole]) {
        let mut state = self.state.borrow_mut();
        let Some(segment) = state.by_base_mut(job.base_offset) else {
            return;
        };
        let corrupt_ranges = holes.iter().map(|hole| CorruptRange {
            positions: hole.position..hole.position + hole.bytes,
            first_offset: hole.first_offset,
        });
        segment.corrupt_ranges = corrupt_ranges.collect();
    }

    /// Returns the first corrupt range within `range`, or an error if `range` starts inside one.
    pub(in crate::log) fn corruption_within(
        &self,
        base: i64,
        range: &Range<u64>,
    ) -> Result<Option<CorruptRange>, ReadError> {
        let state = self.state.borrow();
        let segment = state.by_base(base);
        let corrupt = segment.and_then(|segment| first_within(&segment.corrupt_ranges, range));
        match corrupt {
            Some(corrupt) if corrupt.positions.start <= range.start => Err(ReadError::Corrupt {
                segment_base: base,
                position: corrupt.positions.start,
            }),
            corrupt => Ok(corrupt.cloned()),
        }
    }

    /// Checks that a gap between a segment's last batch and the next segment is allowed. Only
    /// compaction and repair leave gaps; any other gap means that a segment is missing.
    pub(in crate::log) async fn check_gap(
        &self,
        segment: SegmentRef,
        bounds: Bounds,
    ) -> Result<(), ReadError> {
        self.check_segment_end(segment).await?;
        if bounds.end_offset <= self.state.borrow().gaps_below {
            return Ok(());
        }
        Err(ReadError::Corrupt {
            segment_base: segment.base,
            position: bounds.bytes,
        })
    }

    /// Verifies what the batches of a sealed segment cannot show: its size, that the next segment is
    /// there, and its transaction index.
    ///
    /// # Errors
    /// One of them is wrong, which has been reported, or a file cannot be read.
    pub async fn check_segment_files(&self, base: i64) -> Result<(), ReadError> {
        let check = async |segment| {
            self.check_segment_end(segment).await?;
            if self.with_segment(segment, |segment| segment.is_sealed())? {
                self.verify_aborted(segment).await?;
            }
            Ok(())
        };
        Box::pin(self.read_consistently(base, check))
            .await
            .map(drop)
    }

    pub(in crate::log) async fn check_segment_end(
        &self,
        segment: SegmentRef,
    ) -> Result<(), ReadError> {
        if !self.with_segment(segment, |segment| segment.is_sealed())? {
            return Ok(());
        }
        let (_, index_end) = match self.read_last_entry(segment).await {
            Err(error) if is_invalid(&error) => return Ok(()),
            read => read?,
        };
        let base = segment.base;
        let bytes = self.with_segment(segment, |segment| segment.appended)?;
        let offsets = base..self.end_of_segment(base);
        let path = |base| directory::segment_path(&self.dir.path, base);
        match segment_end::loss(&index_end, offsets, bytes, self.offsets()) {
            None => return Ok(()),
            Some(Loss::Size(expected)) => {
                tracing::error!(partition = %self.id, bytes, expected, "{} is damaged: its index has another size for it", path(base).display());
            }
            Some(Loss::Segment(missing)) => {
                tracing::error!(partition = %self.id, segment = %path(missing).display(), "segment file is missing");
                self.report_irreplaceable(base);
            }
        }
        Err(ReadError::Corrupt {
            segment_base: base,
            position: bytes,
        })
    }

    pub(in crate::log) fn end_of_segment(&self, base: i64) -> i64 {
        let state = self.state.borrow();
        state.end_of(state.segment_of(base))
    }
}

fn first_within<'a>(
    corrupt_ranges: &'a [CorruptRange],
    range: &Range<u64>,
) -> Option<&'a CorruptRange> {
    corrupt_ranges
        .iter()
        .find(|corrupt| corrupt.positions.start < range.end && range.start < corrupt.positions.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_finds_the_first_corrupt_range_that_it_overlaps() {
        let corrupt = |positions| CorruptRange {
            positions,
            first_offset: 7,
        };
        let corrupt_ranges = [corrupt(100..200), corrupt(500..600)];
        let start =
            |range| first_within(&corrupt_ranges, &range).map(|corrupt| corrupt.positions.start);
        assert_eq!(start(0..1_000), Some(100));
        assert_eq!(start(200..1_000), Some(500));
        assert_eq!(start(200..500), None);
        assert_eq!(start(150..160), Some(100));
    }
}
