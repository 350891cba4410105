//! Looks up an offset by timestamp: first by the segments' largest timestamps, then in an index,
//! then in the records of a batch. Shell.

use std::time::Duration;

use protocol::records::{
    BatchError, RecordTimestamp, SMALL_PAYLOAD_BYTES_MAX, is_decompressing_large_payload,
};
use protocol::records::{BatchIter, check_crc, first_at_or_after};

use crate::log::indexes::index::IndexKey;
use crate::log::reading::latest_timestamps::LatestTimestamps;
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
    batch: &[u8],
    timestamp: i64,
    offset_min: i64,
    bytes_max: usize,
) -> Result<Option<RecordTimestamp>, BatchError> {
    let search = |bytes_max| first_at_or_after(batch, timestamp, offset_min, bytes_max);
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
        loop {
            let (swaps, start_offset) = (self.swaps.get(), self.start_offset());
            let found = self.search(timestamp).await;
            let is_out_of_range = matches!(found, Err(ReadError::OutOfRange { .. }));
            if is_out_of_range && self.start_offset() != start_offset {
                continue; // the records were deleted during the search
            }
            // Retry if segments were replaced meanwhile, because some may have been skipped.
            if self.swaps.get() == swaps {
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
            let (_, latest) = &*self.latest_timestamps.borrow();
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

    /// The first record that has the largest timestamp of the log.
    ///
    /// # Errors
    /// A file is unreadable or corrupt.
    pub async fn max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        self.load_sealed_timestamps(i64::MAX).await?;
        let (mut max, mut next) = {
            let (_, latest) = &*self.latest_timestamps.borrow();
            (latest.max(), Some(latest.end()))
        };
        while let Some(base) = next {
            max = max.max(self.segment_max_timestamp(base).await?);
            next = self.segment_after(base);
        }
        match max {
            Some(max) => self.offset_for_timestamp(max).await,
            None => Ok(None),
        }
    }

    /// Caches the largest timestamps of the sealed segments, at least up to the first that reaches
    /// `timestamp`.
    async fn load_sealed_timestamps(&self, timestamp: i64) -> Result<(), ReadError> {
        while let Some(unread) = self.note_read_timestamps() {
            let is_found = {
                let (_, latest) = &*self.latest_timestamps.borrow();
                latest.first_with(timestamp).is_some()
            };
            if is_found {
                break;
            }
            let max = self.segment_max_timestamp(unread).await?;
            let state = self.state.borrow();
            let (_, latest) = &mut *self.latest_timestamps.borrow_mut();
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
        let (swaps, latest) = &mut *self.latest_timestamps.borrow_mut();
        let begin = state.segments.front()?.base_offset;
        if (*swaps, latest.begin()) != (self.swaps.get(), begin) {
            (*swaps, *latest) = (self.swaps.get(), LatestTimestamps::new(begin));
        }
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
        let known = {
            let state = self.state.borrow();
            match state
                .by_base(base)
                .map(|segment| (&segment.stage, &segment.index))
            {
                Some((Stage::Sealed { max_timestamp, .. }, _)) => *max_timestamp,
                Some((Stage::Open(_) | Stage::Closing { .. }, index)) => {
                    return Ok(index.max_timestamp());
                }
                None => return Ok(None),
            }
        };
        if known.is_some() {
            return Ok(known);
        }
        self.read_consistently(base, async |segment| self.open_index(segment).await)
            .await?;
        let state = self.state.borrow();
        Ok(state
            .by_base(base)
            .and_then(|segment| segment.index.max_timestamp()))
    }

    /// Walks over the batches of a segment from the index's boundary on.
    async fn search_segment(
        &self,
        base: i64,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, ReadError> {
        let look_up = async |segment| self.look_up(segment, IndexKey::Timestamp(timestamp)).await;
        let Some(entry) = self.read_consistently(base, look_up).await? else {
            return Ok(None);
        };
        let (mut offset, end) = {
            let state = self.state.borrow();
            let end = state
                .end_of(state.segment_of(base))
                .min(self.high_watermark.get());
            (base + i64::from(entry.offset_delta), end)
        };
        let start = self.start_offset();
        offset = offset.max(start);
        while offset < end {
            let slice = self.read(offset, READ_BYTES, end, true).await?;
            let bytes = slice.to_vec(&self.store.ring, &self.store.pool).await?;
            let before = offset;
            for (position, header, batch) in BatchIter::new(&bytes) {
                if header.max_timestamp >= timestamp {
                    let unreadable = || match check_crc(batch, &header) {
                        Ok(()) => ReadError::Unsearchable {
                            base_offset: header.base_offset,
                        },
                        Err(_) => ReadError::Corrupt {
                            segment_base: base,
                            position: position as u64,
                        },
                    };
                    let bytes_max = self.config.get().decompressed_bytes_max;
                    let found = search_batch(batch, timestamp, start, bytes_max)
                        .await
                        .map_err(|_| unreadable())?;
                    if let Some(found) = found {
                        return Ok(Some(TimestampOffset {
                            offset: found.offset,
                            timestamp: found.timestamp,
                            leader_epoch: header.partition_leader_epoch,
                        }));
                    }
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
