//! Iterates over the batches of a sealed segment and verifies their checksums and offsets. Shell.

use std::io;
use std::path::Path;

use protocol::records::{BATCH_HEADER_BYTES, BatchHeader};

use crate::log::ReadError;
use crate::log::reading::batch_rules::OffsetOrder;
use crate::log::reading::window::{Window, open_direct};
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use thiserror::Error;

/// Why a scan stopped before the end of the segment.
#[derive(Debug, Error)]
pub enum ScanError {
    #[error("segment {segment_base} is damaged at byte {position}: {reason}")]
    Corrupt {
        segment_base: i64,
        position: u64,
        reason: String,
    },
    #[error("segment {segment_base} cannot be read: {error}")]
    Io { segment_base: i64, error: io::Error },
}

impl From<ScanError> for ReadError {
    fn from(error: ScanError) -> Self {
        match error {
            ScanError::Corrupt {
                segment_base,
                position,
                ..
            } => Self::Corrupt {
                segment_base,
                position,
            },
            ScanError::Io { error, .. } => Self::Io(error),
        }
    }
}

/// A scan of a segment from its beginning.
pub(crate) struct SegmentScan {
    window: Window,
    base_offset: i64,
    position: u64,
    bytes: u64,
    order: OffsetOrder,
}

impl SegmentScan {
    pub(crate) async fn open(
        ring: &Ring,
        pool: &ExtentPool,
        path: &Path,
        order: OffsetOrder,
        bytes: u64,
    ) -> Result<Self, ScanError> {
        let base_offset = order.next_offset;
        let file = open_direct(ring, path).await;
        let file = file.map_err(unreadable(base_offset))?;
        Ok(Self {
            window: Window::new(ring, pool, &file, 0),
            base_offset,
            position: 0,
            bytes,
            order,
        })
    }

    /// After the last batch: checks that no offsets are missing before the next segment.
    pub(crate) fn check_complete(&self) -> Result<(), ScanError> {
        let order = self.order;
        if order.is_complete() {
            return Ok(());
        }
        Err(ScanError::Corrupt {
            segment_base: self.base_offset,
            position: self.position,
            reason: format!(
                "it ends at offset {} instead of {}",
                order.next_offset, order.end_offset
            ),
        })
    }

    /// Where the next batch begins.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Skips to the batch that begins at `position`.
    pub(crate) fn skip_to(&mut self, position: u64) {
        if position != self.position {
            self.order.gaps_below = i64::MAX;
        }
        self.position = position;
    }

    /// Like [`Self::skip_to`], for a caller that knows the offset there.
    pub(crate) fn resume_at(&mut self, position: u64, offset: i64) {
        (self.position, self.order.next_offset) = (position, offset);
    }

    pub(crate) fn next_offset(&self) -> i64 {
        self.order.next_offset
    }

    /// The next batch; `None` at the end of the segment.
    pub(crate) async fn next(&mut self) -> Result<Option<(BatchHeader, &[u8])>, ScanError> {
        let position = self.position;
        if position == self.bytes {
            return Ok(None);
        }
        let corrupt = |reason: String| ScanError::Corrupt {
            segment_base: self.base_offset,
            position,
            reason,
        };
        let front = self.window.at(position, BATCH_HEADER_BYTES).await;
        let front = front.map_err(unreadable(self.base_offset))?;
        let header = BatchHeader::parse(front).map_err(|error| corrupt(error.to_string()))?;
        let bytes = header.size_bytes();
        if position + bytes as u64 > self.bytes {
            return Err(corrupt("the batch is longer than the segment".into()));
        }
        let batch = self.window.at(position, bytes).await;
        let batch = batch
            .map_err(unreadable(self.base_offset))?
            .get(..bytes)
            .ok_or_else(|| corrupt("the file is shorter than the segment".into()))?;
        self.order
            .verify(&header, batch)
            .map_err(|error| corrupt(error.to_string()))?;
        self.position += bytes as u64;
        Ok(Some((header, batch)))
    }
}

pub(crate) fn unreadable(segment_base: i64) -> impl Fn(io::Error) -> ScanError {
    move |error| ScanError::Io {
        segment_base,
        error,
    }
}
