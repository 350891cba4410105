//! Reads records and looks up offsets that are only in the remote store. Each call takes as long as the store does.
//! Shell.
//!
//! A failed read returns `KAFKA_STORAGE_ERROR`, which clients retry. It never returns `OFFSET_OUT_OF_RANGE`, which
//! would make them skip the data.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use host::process_metrics::ProcessMetric;
use protocol::error_code::ErrorCode;
use protocol::records::{BatchBuilder, BatchHeader, BatchIter, BatchOptions};
use runtime::clock;
use storage::log::indexes::aborted::AbortedTransaction;
use storage::log::{Log, TimestampOffset};
use tier::catalog::Link;

use super::records;
use crate::partition::{Isolation, Partition};
use crate::shard::Shard;

/// Whole batches and, for `read_committed` consumers, the aborted transactions among them.
pub(crate) type RemoteBatches = (Bytes, Vec<AbortedTransaction>);

fn report_read_error(
    shard: &Shard,
    log: &Log,
    began: Duration,
    error: &anyhow::Error,
) -> ErrorCode {
    if log.is_deleted() {
        // The replica has left this shard during the read, and its catalog with it.
        return ErrorCode::NotLeaderOrFollower;
    }
    (shard.tiering.store_failure).record(error, began, Duration::ZERO);
    ProcessMetric::RemoteFetchErrors.add(1);
    tracing::error!(partition = %log.id(), "the remote tier cannot be read: {error:#}");
    ErrorCode::KafkaStorageError
}

async fn link_at(shard: &Rc<Shard>, log: &Log, offset: i64) -> anyhow::Result<Link> {
    let known = || {
        shard
            .tiering
            .with_lineage(log, |catalog, lineage| catalog.at(offset, lineage))
    };
    if let Some(link) = known() {
        return Ok(link);
    }
    shard.tiering.remote()?;
    Box::pin(records::catch_up_on(shard, log.id().partition_id())).await?;
    known().with_context(|| format!("there is no copy of offset {offset}; restore the objects, or delete the records up to the next one"))
}

pub(super) async fn remote_batches(
    shard: &Rc<Shard>,
    log: &Log,
    offset: i64,
    bytes_max: usize,
    isolation: Isolation,
) -> Result<RemoteBatches, ErrorCode> {
    let began = clock::monotonic();
    let read = async {
        let mut link = link_at(shard, log, offset).await?;
        let next = shard
            .tiering
            .with_lineage(log, |catalog, lineage| {
                catalog.at(link.offsets.end, lineage)
            })
            .filter(|following| log.is_remote(following.offsets.start));
        // The local log serves everything from its first offset on, because it knows what is committed.
        link.offsets.end = link.offsets.end.min(log.start_offset());
        let batches = shard
            .tiering
            .remote()?
            .read(&link, bytes_max, next.map(|following| following.segment))
            .await
            .inspect_err(|error| {
                if tier::is_missing(error) {
                    // another leader may have made a copy too
                    shard
                        .tiering
                        .with_catalog(link.segment.partition, |catalog| {
                            catalog.missing.push(link.segment.id)
                        });
                }
            })?;
        ProcessMetric::RemoteFetches.add(1);
        ProcessMetric::RemoteFetchBytes.add(batches.len());
        if batches.is_empty() {
            return Ok((empty_batch(&link), Vec::new()));
        }
        let last = BatchIter::new(&batches)
            .map(|(_, header, _)| header)
            .filter(BatchHeader::is_transactional)
            .last();
        match last.filter(|_| isolation == Isolation::ReadCommitted) {
            Some(last) => Ok((
                batches,
                aborted(shard, log, offset..last.next_offset()).await?,
            )),
            None => Ok((batches, Vec::new())),
        }
    };
    Box::pin(read)
        .await
        .map_err(|error| report_read_error(shard, log, began, &error))
}

/// A batch without records, for offsets that compaction had removed before the topic was tiered.
fn empty_batch(link: &Link) -> Bytes {
    let last_offset_delta = Some(
        i32::try_from(link.offsets.end - link.offsets.start - 1)
            .unwrap_or(0)
            .max(0),
    );
    BatchBuilder::new(BatchOptions {
        base_offset: link.offsets.start,
        last_offset_delta,
        partition_leader_epoch: -1,
        ..BatchOptions::default()
    })
    .build()
}

/// Collects the aborted transactions that overlap `read`. Each is indexed with its marker, which may be in this
/// segment, a later one, or the local log.
async fn aborted(
    shard: &Rc<Shard>,
    log: &Log,
    read: Range<i64>,
) -> anyhow::Result<Vec<AbortedTransaction>> {
    let mut found = Vec::new();
    let mut next = read.start;
    let mut is_complete = false;
    let mut pieces = shard.long_work.pieces();
    while !is_complete {
        pieces.spend(1).await;
        if next < log.start_offset() {
            let link = link_at(shard, log, next).await?;
            is_complete = link.segment.has_aborted
                && shard
                    .tiering
                    .remote()?
                    .aborted(&link)
                    .await?
                    .collect(read.start, read.end, &mut found);
            next = link.offsets.end;
        } else {
            found.extend(log.aborted_transactions(read.start, read.end).await?);
            is_complete = next >= log.start_offset();
        }
    }
    found.sort_unstable_by_key(|txn| (txn.first_offset, txn.producer_id));
    found.dedup_by_key(|txn| (txn.first_offset, txn.producer_id));
    Ok(found)
}

/// Returns the first readable record at or after a timestamp, in the remote store or the local log.
pub(crate) async fn offset_for_timestamp(
    shard: &Rc<Shard>,
    partition: &Partition,
    timestamp: i64,
    isolation: Isolation,
) -> Result<Option<TimestampOffset>, ErrorCode> {
    let log = partition.log();
    let mut next = 0;
    let mut pieces = shard.long_work.pieces();
    loop {
        next = log.earliest_offset().max(next);
        if !log.is_remote(next) {
            let found = partition.offset_for_timestamp(timestamp, isolation).await;
            if !log.is_remote(next) {
                return found;
            }
        }
        let began = clock::monotonic();
        let searched = async {
            let link = link_at(shard, log, next).await?;
            next = link.offsets.end;
            if link.segment.max_timestamp >= timestamp {
                let bytes_max = log.config().decompressed_bytes_max;
                shard
                    .tiering
                    .remote()?
                    .search(&link, timestamp, bytes_max)
                    .await
            } else {
                Ok(None)
            }
        };
        if let Some(found) = Box::pin(searched)
            .await
            .map_err(|error| report_read_error(shard, log, began, &error))?
        {
            return Ok(Some(found));
        }
        pieces.spend(1).await;
    }
}

/// Returns the first offset that is not in the remote store.
pub(crate) async fn first_uncopied(shard: &Rc<Shard>, log: &Log) -> Result<i64, ErrorCode> {
    let began = clock::monotonic();
    Box::pin(records::catch_up_on(shard, log.id().partition_id()))
        .await
        .map_err(|error| report_read_error(shard, log, began, &error))?;
    if log.is_deleted() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(shard.tiering.uncopied(log))
}
