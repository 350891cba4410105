//! Lists the batches in a chunk of a log, so that members that acquire a few records each share one
//! search. Shell.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::records::BatchIter;
use storage::log::LogSlice;

use crate::partition::{Isolation, Partition};
use crate::shard::Shard;
use crate::tiering::fetches::{self, RemoteRead};
use crate::tiering::read;

const CHUNK_BYTES: usize = 128 << 10;

/// A contiguous range of offsets. Parts with deliverable records have their positions in `slice`.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    isolation: Isolation,
    pub(crate) slice: LogSlice,
    parts: Vec<(Range<i64>, Option<Range<usize>>)>,
}

impl ReadAhead {
    /// Also returns a copy of the chunk.
    ///
    /// # Errors
    /// Those of the read, or `REQUEST_TIMED_OUT` if the remote tier has no result by `remote_deadline`.
    pub(crate) async fn read(
        shard: &Rc<Shard>,
        log: &Partition,
        mut offset: i64,
        isolation: Isolation,
        remote_deadline: Duration,
    ) -> Result<(Self, Bytes), ErrorCode> {
        let local = read_local(shard, log, offset, isolation).await;
        let (slice, (piece, aborted)) = if log.log().is_remote(offset) {
            let wanted = RemoteRead {
                offset,
                bytes_max: CHUNK_BYTES,
                isolation,
            };
            let found = fetches::read(shard, log.log(), wanted, remote_deadline).await;
            let (piece, aborted) = found.ok_or(ErrorCode::RequestTimedOut)??;
            (fetches::slice(&piece, piece.len(), true), (piece, aborted))
        } else {
            local?
        };
        let mut parts = Vec::new();
        for (position, header, batch) in BatchIter::new(&piece) {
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
                has_records.then(|| position..position + batch.len()),
            ));
        }
        let chunk = Self {
            isolation,
            slice,
            parts,
        };
        Ok((chunk, piece))
    }

    /// Returns the parts from the one that contains `offset`, or an empty slice if none contains
    /// it.
    pub(crate) fn from(
        &self,
        offset: i64,
        isolation: Isolation,
    ) -> &[(Range<i64>, Option<Range<usize>>)] {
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
) -> Result<(LogSlice, read::RemoteBatches), ErrorCode> {
    let (slice, aborted) = if isolation == Isolation::ReadCommitted {
        log.read_committed(offset, CHUNK_BYTES, true).await?
    } else {
        (log.read(offset, CHUNK_BYTES, true).await?, Vec::new())
    };
    let piece = slice.to_vec(&shard.ring, &shard.pool).await;
    let piece = piece.map_err(|_| ErrorCode::KafkaStorageError)?;
    Ok((slice, (piece.into(), aborted)))
}
