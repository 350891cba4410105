//! Buffers a chunk of a log by batch, so that members that acquire a few records each share one
//! read. Shell.

use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::records::BatchIter;

use crate::partition::{Isolation, Partition};
use crate::shard::Shard;
use crate::tiering::read;

const CHUNK_BYTES: usize = 128 << 10;

/// A contiguous range of offsets. Parts without deliverable records have no bytes.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    isolation: Isolation,
    parts: Vec<(Range<i64>, Option<Bytes>)>,
}

impl ReadAhead {
    pub(crate) async fn read(
        shard: &Rc<Shard>,
        log: &Partition,
        mut offset: i64,
        isolation: Isolation,
    ) -> Result<Self, ErrorCode> {
        let local = read_local(shard, log, offset, isolation).await;
        let (piece, aborted) = if log.log().is_remote(offset) {
            read::remote_batches(shard, log.log(), offset, CHUNK_BYTES, isolation).await?
        } else {
            local?
        };
        let mut parts = Vec::new();
        for (_, header, batch) in BatchIter::new(&piece) {
            if offset < header.base_offset {
                parts.push((offset..header.base_offset, None));
            }
            offset = header.next_offset();
            let is_aborted = header.is_transactional()
                && aborted.iter().any(|transaction| {
                    transaction.producer_id == header.producer_id
                        && (transaction.first_offset..transaction.last_offset)
                            .contains(&header.base_offset)
                });
            let has_records = !is_aborted && !header.is_control() && header.records_count > 0;
            parts.push((
                header.base_offset..offset,
                has_records.then(|| piece.slice_ref(batch)),
            ));
        }
        Ok(Self { isolation, parts })
    }

    /// Returns the parts from the one that contains `offset`, or an empty slice if none contains
    /// it.
    pub(crate) fn from(&self, offset: i64, isolation: Isolation) -> &[(Range<i64>, Option<Bytes>)] {
        let skipped = self
            .parts
            .partition_point(|(offsets, _)| offsets.end <= offset);
        match &self.parts[skipped..] {
            parts @ [(first, _), ..] if first.start <= offset && isolation == self.isolation => {
                parts
            }
            _ => &[],
        }
    }
}

async fn read_local(
    shard: &Shard,
    log: &Partition,
    offset: i64,
    isolation: Isolation,
) -> Result<read::RemoteBatches, ErrorCode> {
    let (slice, aborted) = if isolation == Isolation::ReadCommitted {
        log.read_committed(offset, CHUNK_BYTES, true).await?
    } else {
        (log.read(offset, CHUNK_BYTES, true).await?, Vec::new())
    };
    let piece = slice.to_vec(&shard.ring, &shard.pool).await;
    Ok((
        piece.map_err(|_| ErrorCode::KafkaStorageError)?.into(),
        aborted,
    ))
}
