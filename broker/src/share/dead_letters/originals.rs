//! Reads the original records of dead letters, from the local log or the remote tier. Shell.

use std::rc::Rc;

use bytes::Bytes;
use coordinator::share::dead_letter::DeadLetter;
use coordinator::share::dead_letter::batch::{BATCH_BYTES, DeadLetterBatch};
use protocol::error_code::ErrorCode;
use protocol::records::{BatchError, CompressionError, CopyLimits, KeyAndValue, copy_records};

use crate::partition::{Isolation, Partition};
use crate::shard::Shard;
use crate::share::read_ahead::ReadAhead;
use crate::tiering::fetches;

/// The records were delivered already, so their transactions no longer matter.
const ISOLATION: Isolation = Isolation::ReadUncommitted;
/// A batch with a larger decompressed size is read on the computing thread.
const INLINE_BYTES_MAX: usize = 256 << 10;
/// The cost of reading one batch, in entries of long work.
const BATCH_COST: usize = 32;

/// Adds the first of `letters` to the batch until it is full, and at least one. A letter whose
/// original is lost is added without it.
///
/// # Errors
/// An original exists, but cannot be read now.
pub(super) async fn fill(
    shard: &Rc<Shard>,
    log: &Partition,
    batch: &mut DeadLetterBatch<'_>,
    mut letters: &[DeadLetter],
) -> Result<(), ErrorCode> {
    let mut pieces = shard.long_work.pieces();
    let mut chunk = None;
    while let Some(&DeadLetter { offset, .. }) = letters.first() {
        pieces.spend(BATCH_COST).await;
        let part_of = |(chunk, bytes): &(ReadAhead, Bytes)| {
            let (offsets, positions) = chunk.from(offset, ISOLATION).first()?.clone();
            Some((offsets, positions.map(|positions| bytes.slice(positions))))
        };
        if chunk.as_ref().and_then(part_of).is_none() {
            chunk = read(shard, log, offset).await?;
        }
        let part = chunk.as_ref().and_then(part_of);
        let (offsets, source) = part.unwrap_or((offset..offset + 1, None));
        let in_part = letters.partition_point(|letter| letter.offset < offsets.end);
        let (wanted, following) = letters.split_at(in_part);
        let originals = match source {
            Some(source) => copy(shard, source, wanted, batch.bytes_max()).await?,
            None => vec![None; wanted.len()],
        };
        let mut copied = wanted.iter().zip(&originals);
        let has_room = copied.all(|(letter, original)| batch.push(letter, original.as_ref()));
        if !has_room || originals.len() < wanted.len() {
            break;
        }
        letters = following;
    }
    Ok(())
}

/// Returns `None` if the offset is deleted or corrupt.
async fn read(
    shard: &Rc<Shard>,
    log: &Partition,
    offset: i64,
) -> Result<Option<(ReadAhead, Bytes)>, ErrorCode> {
    let bounds = log.bounds();
    if !(bounds.log_start_offset..bounds.log_end_offset).contains(&offset) {
        return Ok(None);
    } else if offset >= bounds.high_watermark {
        // A new leader's high watermark may be behind the former leader's.
        return Err(ErrorCode::OffsetNotAvailable);
    }
    match ReadAhead::read(shard, log, offset, ISOLATION, fetches::deadline(shard)).await {
        Err(ErrorCode::OffsetOutOfRange | ErrorCode::CorruptMessage) => Ok(None),
        result => result.map(Some),
    }
}

/// Returns the originals of the first of `letters`, which are all in the batch `source`.
async fn copy(
    shard: &Shard,
    source: Bytes,
    letters: &[DeadLetter],
    record_bytes_max: usize,
) -> Result<Vec<Option<KeyAndValue>>, ErrorCode> {
    let offsets: Vec<_> = letters.iter().map(|letter| letter.offset).collect();
    let mut limits = CopyLimits {
        record_bytes_max,
        total_bytes: record_bytes_max.min(BATCH_BYTES),
        decompressed_bytes_max: INLINE_BYTES_MAX,
    };
    let mut copies = copy_records(&source, &offsets, limits);
    if let Err(BatchError::Compression(CompressionError::TooLarge { .. })) = copies {
        let bytes_max = shard.settings.limits.decompressed_bytes_max as usize;
        limits.decompressed_bytes_max = bytes_max.max(source.len());
        let work = move || copy_records(&source, &offsets, limits);
        copies = shard.computing.run(work).await.map_err(|error| {
            tracing::error!("cannot spawn a thread to decompress a large batch: {error}");
            ErrorCode::KafkaStorageError
        })?;
    }
    Ok(copies.unwrap_or_else(|_| vec![None; letters.len()]))
}
