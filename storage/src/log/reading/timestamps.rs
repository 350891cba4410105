//! Looks up an offset by timestamp: first by the segments' largest timestamps, then in an index,
//! then in the records of a batch. Shell.

use std::time::Duration;

use protocol::records::{
    BatchError, BatchHeader, BatchIter, RecordTimestamp, SMALL_PAYLOAD_BYTES_MAX, check_crc,
    first_at_or_after, is_decompressing_large_payload, max_timestamp_record,
};

use crate::log::indexes::index::IndexKey;
use crate::log::segment::{Segment, Stage};
use crate::log::{Log, ReadError};

const READ_BYTES: usize = 64 * 1024;
const LARGE_PAYLOAD_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A record found by its timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampOffset {
    pub offset: i64,
    pub timestamp: i64,
    pub leader_epoch: i32,
}

/// The shard serves other requests while a large batch waits for its turn to be decompressed.
async fn search_batch(
    bytes_max: usize,
    search: impl Fn(usize) -> Result<Option<RecordTimestamp>, BatchError>,
) -> Result<Option<RecordTimestamp>, BatchError> {
    if let Ok(found) = search(bytes_max.min(SMALL_PAYLOAD_BYTES_MAX)) {
        return Ok(found);
    }
    while is_decompressing_large_payload() {
        runtime::tasks::sleep(LARGE_PAYLOAD_POLL_INTERVAL).await;
    }
    search(bytes_max)
}

impl Log {
    /// The first durable record whose timestamp is at least `timestamp`.
    ///
    /// # Errors
    /// A file is unreadable or corrupt.
    pub async fn offset_for_timestamp(
        &self,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        self.search_consistently(async || self.search(timestamp).await)
            .await
    }

    /// Repeats `search` if the log has changed in a way that may have misled it.
    async fn search_consistently(
        &self,
        search: impl AsyncFn() -> Result<Option<TimestampOffset>, ReadError>,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        loop {
            let generation = self.generation();
            let start_offset = self.start_offset();
            let found = search().await;
            let is_missed = matches!(found, Ok(None) | Err(ReadError::OutOfRange { .. }));
            if is_missed && self.start_offset() != start_offset {
                continue; // the records were deleted during the search
            }
            // Retry if segments were replaced meanwhile, because some may have been skipped.
            if self.generation() == generation {
                if let Err(ReadError::Corrupt { segment_base, .. }) = found {
                    self.report_corruption(Some(segment_base));
                }
                return found;
            }
        }
    }

    async fn search(&self, timestamp: i64) -> Result<Option<TimestampOffset>, ReadError> {
        self.load_sealed_timestamps(timestamp).await?;
        let mut next = {
            let latest = self.latest_timestamps.borrow();
            Some(latest.first_with(timestamp).unwrap_or_else(|| latest.end()))
        };
        while let Some(base) = next {
            if self
                .segment_max_timestamp(base)
                .await?
                .is_some_and(|max| max >= timestamp)
                && let Some(found) = self.search_segment(base, timestamp).await?
            {
                return Ok(Some(found));
            }
            next = self.segment_after(base);
        }
        Ok(None)
    }

    /// The first record that has the largest timestamp at or above the log start offset.
    ///
    /// # Errors
    /// A file is unreadable or corrupt.
    pub async fn max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        let search = async || match self.largest_timestamp().await? {
            Some(max) => self.search(max).await,
            None => Ok(None),
        };
        self.search_consistently(search).await
    }

    async fn largest_timestamp(&self) -> Result<Option<i64>, ReadError> {
        self.load_sealed_timestamps(i64::MAX).await?;
        let first = self.segment_base(self.start_offset());
        let of_later = match self.segment_after(first) {
            Some(second) => self.largest_timestamp_from(second).await?,
            None => None,
        };
        let of_first = match self.segment_max_timestamp(first).await? {
            Some(max) if Some(max) > of_later => self.largest_undeleted(first, max).await?,
            Some(_) | None => None,
        };
        Ok(of_first.max(of_later))
    }

    /// The largest timestamp of the segment at `base` and of all later ones.
    async fn largest_timestamp_from(&self, base: i64) -> Result<Option<i64>, ReadError> {
        let mut max = None;
        let mut next = Some(base);
        {
            let latest = self.latest_timestamps.borrow();
            let holder = latest.max().and_then(|max| latest.first_with(max));
            if holder >= Some(base) {
                max = latest.max();
                next = Some(latest.end());
            }
        }
        while let Some(base) = next {
            max = max.max(self.segment_max_timestamp(base).await?);
            next = self.segment_after(base);
        }
        Ok(max)
    }

    /// The largest timestamp at or above the log start offset in a segment whose records reach `segment_max`. The
    /// index also covers deleted records, so the others are read if one of those may have `segment_max`.
    async fn largest_undeleted(
        &self,
        base: i64,
        segment_max: i64,
    ) -> Result<Option<i64>, ReadError> {
        let start = self.start_offset();
        if start <= base || self.first_candidate(base, segment_max).await? >= Some(start) {
            return Ok(Some(segment_max));
        }
        let bytes_max = self.config.get().decompressed_bytes_max;
        let mut max = None;
        let visit = async |header: &BatchHeader, batch: &[u8]| {
            let of_batch = if header.base_offset >= start {
                (header.records_count > 0).then_some(header.max_timestamp)
            } else {
                let search = |bytes_max| max_timestamp_record(batch, start, bytes_max);
                let found = search_batch(bytes_max, search).await?;
                found.map(|record| record.timestamp)
            };
            max = max.max(of_batch);
            Ok(max.filter(|max| *max >= segment_max))
        };
        self.walk_segment(base, start, visit).await?;
        Ok(max)
    }

    /// Caches the largest timestamps of the sealed segments, at least up to the first that reaches
    /// `timestamp`.
    async fn load_sealed_timestamps(&self, timestamp: i64) -> Result<(), ReadError> {
        while let Some(unread) = self.note_read_timestamps() {
            let known = self.latest_timestamps.borrow().first_with(timestamp);
            if known.is_some() {
                break;
            }
            let max = self.segment_max_timestamp(unread).await?;
            let state = self.state.borrow();
            let mut latest = self.latest_timestamps.borrow_mut();
            // A truncation may have made it the active segment meanwhile.
            if latest.end() == unread && state.by_base(unread).is_some_and(Segment::is_sealed) {
                latest.note(state.end_of(state.segment_of(unread)), max);
            }
        }
        Ok(())
    }

    /// Caches the timestamps that are in memory. Returns the first sealed segment whose index must
    /// be read.
    fn note_read_timestamps(&self) -> Option<i64> {
        let state = self.state.borrow();
        let mut latest = self.latest_timestamps.borrow_mut();
        latest.reset_if_changed(state.segments.front()?.base_offset, self.generation());
        let first = state.segment_of(latest.end());
        for (at, segment) in state.segments.iter().enumerate().skip(first) {
            match &segment.stage {
                Stage::Sealed {
                    max_timestamp: Some(max),
                    ..
                } => latest.note(state.end_of(at), Some(*max)),
                Stage::Sealed { .. } => return Some(segment.base_offset),
                Stage::Open(_) | Stage::Closing { .. } => break,
            }
        }
        None
    }

    /// The base offset of the segment after another.
    fn segment_after(&self, base: i64) -> Option<i64> {
        let state = self.state.borrow();
        let after = |segment: &Segment| segment.base_offset <= base;
        let at = state.segments.partition_point(after);
        state.segments.get(at).map(|segment| segment.base_offset)
    }

    pub(in crate::log) async fn segment_max_timestamp(
        &self,
        base: i64,
    ) -> Result<Option<i64>, ReadError> {
        match self.state.borrow().by_base(base) {
            None => return Ok(None),
            Some(segment) => match segment.stage {
                Stage::Open(_) | Stage::Closing { .. } => return Ok(segment.index.max_timestamp()),
                Stage::Sealed {
                    max_timestamp: Some(max),
                    ..
                } => return Ok(Some(max)),
                Stage::Sealed { .. } => {}
            },
        }
        self.read_consistently(base, async |segment| self.open_index(segment).await)
            .await?;
        let state = self.state.borrow();
        Ok(state
            .by_base(base)
            .and_then(|segment| segment.index.max_timestamp()))
    }

    /// The offset before which no record of a segment reaches `timestamp`, according to its index.
    async fn first_candidate(&self, base: i64, timestamp: i64) -> Result<Option<i64>, ReadError> {
        let look_up = async |segment| self.look_up(segment, IndexKey::Timestamp(timestamp)).await;
        let entry = self.read_consistently(base, look_up).await?;
        Ok(entry.map(|entry| base + i64::from(entry.offset_delta)))
    }

    async fn search_segment(
        &self,
        base: i64,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        let Some(candidate) = self.first_candidate(base, timestamp).await? else {
            return Ok(None);
        };
        let start = self.start_offset();
        let bytes_max = self.config.get().decompressed_bytes_max;
        let visit = async |header: &BatchHeader, batch: &[u8]| {
            if header.max_timestamp < timestamp {
                return Ok(None);
            }
            let search = |bytes_max| first_at_or_after(batch, timestamp, start, bytes_max);
            let found = search_batch(bytes_max, search).await?;
            Ok(found.map(|found| TimestampOffset {
                offset: found.offset,
                timestamp: found.timestamp,
                leader_epoch: header.partition_leader_epoch,
            }))
        };
        self.walk_segment(base, candidate.max(start), visit).await
    }

    /// Visits the committed batches of a segment from `offset` on, until `visit` returns a value.
    async fn walk_segment<T>(
        &self,
        base: i64,
        mut offset: i64,
        mut visit: impl AsyncFnMut(&BatchHeader, &[u8]) -> Result<Option<T>, BatchError>,
    ) -> Result<Option<T>, ReadError> {
        let end = self.end_of_segment(base).min(self.high_watermark.get());
        while offset < end {
            let bytes = self.read_bytes(offset, READ_BYTES, end).await?;
            let before = offset;
            for (position, header, batch) in BatchIter::new(&bytes) {
                let unreadable = |_| match check_crc(batch, &header) {
                    Ok(()) => ReadError::Unsearchable {
                        base_offset: header.base_offset,
                    },
                    Err(_) => ReadError::Corrupt {
                        segment_base: base,
                        position: position as u64,
                    },
                };
                if let Some(found) = visit(&header, batch).await.map_err(unreadable)? {
                    return Ok(Some(found));
                }
                offset = header.next_offset();
            }
            if bytes.is_empty() {
                // Compaction left nothing up to the end of the segment.
                break;
            }
            if offset == before {
                return Err(ReadError::Corrupt {
                    segment_base: base,
                    position: 0,
                });
            }
        }
        Ok(None)
    }
}
