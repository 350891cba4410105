//! Loads a coordinator by replaying its partition from the log start offset. Shell.
//!
//! The log is read in chunks and replayed as long work, so neither memory use nor the latency of
//! other tasks grows with the size of the log.

use std::borrow::Cow;
use std::rc::Rc;

use bytes::Bytes;
use coordinator::machine::{Replay, Transaction};
use protocol::error_code::ErrorCode;
use protocol::records::{
    BatchHeader, BatchIter, ControlRecord, ControlType, RecordIter, records_of,
};
use thiserror::Error;

use super::Coordinated;
use super::commit_wait::wait_for_commit;
use super::running::end_of_log;
use crate::partition::Partition;
use crate::shard::Shard;
use crate::shard::long_work::Pieces;

/// The size of one read.
const READ_CHUNK_BYTES: usize = 1 << 20;

/// Why a partition cannot be loaded.
#[derive(Debug, Error)]
pub(super) enum LoadError {
    #[error("its log cannot be read: {0:?}")]
    Read(ErrorCode),
    #[error("its log cannot be read: {0}")]
    Io(#[from] std::io::Error),
    #[error("the batch at offset {0} is corrupt")]
    Corrupt(i64),
}

/// Replays all committed records. Records of an unknown type are skipped.
///
/// # Errors
/// The log cannot be read or is corrupt.
pub(super) async fn load<M: Coordinated>(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
) -> Result<M, LoadError> {
    let mut machine = M::new(
        &shard.settings,
        &M::coordinators(shard).startup_image(shard).shared(),
    );
    let bytes_max = shard.settings.limits.decompressed_bytes_max as usize;
    // Wait for the appends of an earlier coordinator of this partition, so that they are replayed
    // too.
    let epoch = partition.leader_epoch();
    let end = end_of_log(shard, partition).await;
    let committed = wait_for_commit(shard, partition, end, epoch, |_| false);
    committed.await.map_err(LoadError::Read)?;
    let mut offset = partition.bounds().log_start_offset;
    let mut pieces = shard.long_work.pieces();
    while offset < partition.high_watermark().get() {
        let read = partition.read(offset, READ_CHUNK_BYTES, true).await;
        let slice = read.map_err(LoadError::Read)?;
        let chunk = Bytes::from(slice.to_vec(&shard.ring, &shard.pool).await?);
        let before = offset;
        for (_, header, batch) in BatchIter::new(&chunk) {
            if header.next_offset() > offset {
                let batch = chunk.slice_ref(batch);
                let replayed =
                    replay_batch(&mut machine, (&header, &batch), bytes_max, &mut pieces);
                let replayed = replayed.await;
                replayed.ok_or(LoadError::Corrupt(header.base_offset))?;
                offset = header.next_offset();
            }
        }
        if offset == before {
            return Err(LoadError::Corrupt(offset));
        }
    }
    Ok(machine)
}

/// Replays one batch. Returns `None` if the batch is corrupt.
async fn replay_batch<M: Coordinated>(
    machine: &mut M,
    (header, batch): (&BatchHeader, &Bytes),
    bytes_max: usize,
    pieces: &mut Pieces<'_>,
) -> Option<()> {
    let payload = match records_of(batch, header, bytes_max).ok()? {
        Cow::Borrowed(payload) => batch.slice_ref(payload),
        Cow::Owned(payload) => payload.into(),
    };
    let producer = Transaction {
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
    };
    for record in RecordIter::new(&payload) {
        pieces.spend(1).await;
        let record = record.ok()?;
        if header.is_control() {
            let control = ControlRecord::from_record(&record).ok()?;
            match control.map(|control| control.control_type()) {
                Some(ControlType::Commit) => machine.end_transaction(producer, true),
                Some(ControlType::Abort) => machine.end_transaction(producer, false),
                Some(_) | None => {}
            }
            continue;
        }
        let key = payload.slice_ref(record.key?);
        let value = record.value.map(|value| payload.slice_ref(value));
        match M::decode(&key, value.as_ref()) {
            Ok(Some(record)) => {
                let transaction = header.is_transactional().then_some(producer);
                machine.replay(record, transaction, Replay::Load);
            }
            Ok(None) => {}
            Err(error) => {
                let offset = header.base_offset + i64::from(record.offset_delta);
                tracing::warn!(
                    offset,
                    "skipped a coordinator record that cannot be decoded: {error}"
                );
            }
        }
    }
    Some(())
}
