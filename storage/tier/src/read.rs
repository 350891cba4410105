//! Reads batches from a remote segment: locates them with its indexes and verifies their CRCs.
//! Shell.

use std::ops::Range;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use bytes::Bytes;
use object_store::ObjectStoreExt as _;
use protocol::records::{
    BATCH_HEADER_BYTES, BatchError, BatchHeader, BatchIter, first_at_or_after,
};
use storage::log::TimestampOffset;
use storage::log::reading::batch_rules::OffsetOrder;

use crate::layout;
use crate::layout::{CHUNK_BYTES, INDEXES, Index, LOG, MANIFEST};
use crate::remote::Bucket;
use crate::scan::bytes_needed;
use crate::segment::Segment;

const CHUNKS_AHEAD: usize = 2;
const SEARCHED_AT_ONCE: usize = 256 << 10;

tokio::task_local! {
    /// While it is set, the read of a chunk that is not cached fails.
    static CACHE_ONLY: ();
}

impl Bucket {
    async fn chunk(
        &self,
        segment: &Segment,
        suffix: &'static str,
        number: usize,
        is_done_with: bool,
    ) -> Result<Bytes> {
        let id = (segment.id, suffix, number);
        if CACHE_ONLY.try_with(|()| ()).is_ok() {
            ensure!(self.cache.has(id).await, "its .{suffix} is not cached");
        }
        let download = async {
            let from = (number * CHUNK_BYTES) as u64;
            let chunk = self
                .store
                .get_range(&self.key(segment, suffix)?, from..from + CHUNK_BYTES as u64)
                .await?;
            self.downloads.admit(chunk.len()).await;
            Ok(chunk)
        };
        self.cache.get(id, is_done_with, Box::pin(download)).await
    }

    async fn range(
        &self,
        segment: &Segment,
        suffix: &'static str,
        range: Range<usize>,
    ) -> Result<Bytes> {
        let mut joined = Vec::new();
        while joined.len() < range.len() {
            let position = range.start + joined.len();
            let from = position % CHUNK_BYTES;
            let to = CHUNK_BYTES.min(from + range.end - position);
            let is_done_with =
                suffix != LOG || to == CHUNK_BYTES || range.end == segment.bytes as usize;
            let chunk = self
                .chunk(segment, suffix, position / CHUNK_BYTES, is_done_with)
                .await?;
            ensure!(chunk.len() >= to, "its .{suffix} is too short");
            if to - from == range.len() {
                return Ok(chunk.slice(from..to));
            }
            joined.extend_from_slice(&chunk[from..to]);
        }
        Ok(joined.into())
    }

    pub(crate) async fn index(&self, segment: &Segment, index: Index) -> Result<Bytes> {
        let index_range =
            layout::index_range(&self.chunk(segment, MANIFEST, 0, true).await?, index)?;
        self.range(segment, INDEXES, index_range).await
    }

    /// The byte range of the first batch whose last offset is at least `offset`.
    async fn find(&self, segment: &Segment, offset: i64) -> Result<Option<Range<usize>>> {
        let indexed = layout::position_of(
            &self.index(segment, Index::Offset).await?,
            offset - segment.offsets.start,
        );
        let mut position = indexed;
        ensure!(
            indexed == 0 || indexed < segment.bytes as usize,
            "its index is corrupt"
        );
        while position < segment.bytes as usize {
            let head = self
                .range(segment, LOG, position..position + BATCH_HEADER_BYTES)
                .await?;
            if let Err(BatchError::OldFormat { magic }) = BatchHeader::parse(&head) {
                bail!(
                    "it has message format v{magic} at byte {position}, which is not converted in the remote tier; read these records from a Kafka broker, or delete them"
                );
            }
            let header = BatchHeader::parse(&head)?;
            let end = position + bytes_needed(&head)?;
            let is_behind = position == indexed && indexed > 0 && header.base_offset > offset;
            ensure!(
                segment.offsets.contains(&header.base_offset) && !is_behind,
                "it is corrupt at byte {position}"
            );
            if header.last_offset() >= offset {
                return Ok(Some(position..end));
            }
            position = end;
        }
        Ok(None)
    }

    /// Returns verified batches, and the file position at which they end.
    async fn batches(
        &self,
        segment: &Segment,
        offsets: Range<i64>,
        bytes_max: usize,
    ) -> Result<(Bytes, usize)> {
        let Some(first) = self.find(segment, offsets.start).await? else {
            return Ok(Default::default());
        };
        let end = (first.start + bytes_max)
            .min(segment.bytes as usize)
            .max(first.end);
        let read = self.range(segment, LOG, first.start..end).await?;
        let mut complete_bytes = 0;
        let mut order = OffsetOrder::of_segment(segment.offsets.clone(), i64::MAX);
        for (_, header, batch) in
            BatchIter::new(&read).take_while(|(_, header, _)| header.base_offset < offsets.end)
        {
            if order.verify(&header, batch).is_err() {
                ensure!(complete_bytes > 0, "it is corrupt at byte {}", first.start);
                break;
            }
            complete_bytes += batch.len();
        }
        Ok((read.slice(..complete_bytes), first.start + complete_bytes))
    }

    pub(crate) async fn is_cached(
        &self,
        segment: &Segment,
        offsets: Range<i64>,
        bytes_max: usize,
    ) -> bool {
        let read = self.batches(segment, offsets, bytes_max);
        CACHE_ONLY.scope((), read).await.is_ok()
    }

    pub(crate) async fn read(
        self: &Arc<Self>,
        segment: &Arc<Segment>,
        offsets: Range<i64>,
        bytes_max: usize,
        next: Option<Arc<Segment>>,
    ) -> Result<Bytes> {
        let (batches, end) = self.batches(segment, offsets, bytes_max).await?;
        let chunks = |segment: &Segment| (segment.bytes as usize).div_ceil(CHUNK_BYTES);
        for number in (end / CHUNK_BYTES + 1..).take(CHUNKS_AHEAD) {
            match (number.checked_sub(chunks(segment)), &next) {
                (None, _) => self.read_ahead(segment, number).await,
                (Some(number), Some(next)) if number < chunks(next) => {
                    self.read_ahead(next, number).await
                }
                (Some(_), _) => {}
            }
        }
        // Copy, so that a slow client does not keep a whole chunk in memory.
        Ok(Bytes::copy_from_slice(&batches))
    }

    async fn read_ahead(self: &Arc<Self>, segment: &Arc<Segment>, number: usize) {
        if self.cache.may_read_ahead((segment.id, LOG, number)).await {
            let bucket = Arc::clone(self);
            let segment = Arc::clone(segment);
            // Errors are ignored here. A reader that needs the chunk gets the error itself.
            tokio::spawn(async move {
                bucket.chunk(&segment, LOG, number, false).await?;
                bucket.index(&segment, Index::Offset).await
            });
        }
    }

    pub(crate) async fn search(
        &self,
        segment: &Segment,
        offsets: Range<i64>,
        timestamp: i64,
        decompressed_bytes_max: usize,
    ) -> Result<Option<TimestampOffset>> {
        let passed =
            layout::offset_before(&self.index(segment, Index::Timestamp).await?, timestamp);
        let mut next = offsets.start.max(segment.offsets.start + passed);
        while next < offsets.end {
            let (batches, _) = self
                .batches(segment, next..offsets.end, SEARCHED_AT_ONCE)
                .await?;
            next = offsets.end;
            for (_, header, batch) in BatchIter::new(&batches) {
                if header.max_timestamp >= timestamp
                    && let Some(found) =
                        first_at_or_after(batch, timestamp, offsets.start, decompressed_bytes_max)?
                {
                    return Ok(Some(TimestampOffset {
                        offset: found.offset,
                        timestamp: found.timestamp,
                        leader_epoch: header.partition_leader_epoch,
                    }));
                }
                next = header.next_offset();
            }
        }
        Ok(None)
    }
}
