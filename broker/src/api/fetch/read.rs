//! Reads the partitions of a consumer's or follower's fetch on the shards that own them. Shell.

use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;

use protocol::error_code::ErrorCode;
use protocol::fetch::EpochEndOffset;
use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::LogSlice;
use storage::log::aborted::AbortedTransaction;

use crate::maintenance::tombstones;
use crate::partition::{Bounds, Isolation, Partition};
use crate::replication::leader::{self, Follower};
use crate::replication::throttle::Reservation;
use crate::shard::Shard;
use crate::shard::fetch_sessions::{PartitionFetch, ReportedState, SentBounds};
use crate::tiering::fetches;

/// The number of partitions read before yielding to the shard's other tasks.
const READS_PER_YIELD: usize = 128;
/// The number of partitions of a fetch that are read from disk concurrently. With serial reads, a lagging consumer
/// would never catch up with producers that keep the disk busy.
const CONCURRENT_DISK_READS_MAX: usize = 8;

/// The offsets that are returned with an error.
const NO_BOUNDS: Bounds = Bounds {
    high_watermark: -1,
    last_stable_offset: -1,
    log_start_offset: -1,
    log_end_offset: -1,
};

/// The kind of fetcher, which determines how far it may read and from which replica.
#[derive(Debug, Clone, Copy)]
pub(super) struct FetchParams {
    pub(super) isolation: Isolation,
    /// `None` for a consumer.
    pub(super) follower: Option<Follower>,
    /// Whether it may fetch from a follower.
    pub(super) may_fetch_from_follower: bool,
    /// A broker in the consumer's rack, if the consumer should read from that rack.
    pub(super) broker_in_client_rack: Option<i32>,
    /// A delayed fetch reads several times. Only the first read updates the follower's position.
    pub(super) is_first_read: bool,
}

/// One partition for its owning shard to read.
#[derive(Debug, Clone, Copy)]
pub(super) struct PartitionRead {
    /// The index of the partition in the fetch.
    pub(super) position: usize,
    pub(super) id: PartitionId,
    pub(super) partition_fetch: PartitionFetch,
    /// The offsets that the session last sent to the client.
    pub(super) last_sent: SentBounds,
}

/// The result of reading one partition.
#[derive(Debug)]
pub(super) struct ReadResult {
    pub(super) read: PartitionRead,
    pub(super) bounds: Bounds,
    pub(super) result: Result<Records, ErrorCode>,
    /// The bytes reserved from the leader's replication throttle.
    pub(super) reservation: Option<Reservation>,
}

impl ReadResult {
    /// The state that a response would report for this partition.
    pub(super) fn reported_state(&self) -> ReportedState {
        match &self.result {
            Ok(Records::Slice(slice) | Records::Committed(slice, _)) => {
                ReportedState::new(self.bounds, !slice.is_empty())
            }
            Ok(Records::RemotePending) => ReportedState::new(self.bounds, false),
            // These are always sent, whatever the session has cached.
            Ok(Records::Diverging(_) | Records::PreferredReplica(_)) | Err(_) => {
                ReportedState::FAILED
            }
        }
    }

    pub(super) fn has_changed(&self) -> bool {
        self.reported_state().has_changed(self.read.last_sent)
    }

    /// Returns `None` if the client has read the partition to its end and nothing has changed.
    fn if_needed_in_response(self, isolation: Isolation) -> Option<Self> {
        let at_end = self.read.partition_fetch.fetch_offset == self.bounds.readable_end(isolation);
        (!at_end || self.has_changed()).then_some(self)
    }

    pub(super) fn bytes(&self) -> usize {
        match &self.result {
            Ok(Records::Slice(slice) | Records::Committed(slice, _)) => slice.bytes,
            Ok(Records::Diverging(_) | Records::PreferredReplica(_) | Records::RemotePending)
            | Err(_) => 0,
        }
    }
}

#[derive(Debug)]
pub(super) enum Records {
    Slice(LogSlice),
    /// For `read_committed`: with the aborted transactions that the client skips.
    Committed(LogSlice, Vec<AbortedTransaction>),
    /// The client's log is not a prefix of ours (KIP-595): it must truncate.
    Diverging(EpochEndOffset),
    /// The preferred read replica for the consumer (KIP-392).
    PreferredReplica(i32),
    /// The records are still being read from remote storage.
    RemotePending,
}

/// How much one partition may still add to a fetch.
#[derive(Debug, Clone, Copy)]
struct Limit {
    bytes_left: usize,
    /// No records have been read yet, so one batch is returned whatever its size (KIP-74).
    min_one_batch: bool,
}

impl Limit {
    /// The maximum number of bytes for this partition.
    fn bytes(self, partition_fetch: PartitionFetch) -> usize {
        usize::try_from(partition_fetch.bytes_max)
            .unwrap_or(0)
            .min(self.bytes_left)
    }
}

/// Reads the partitions of one shard. Runs on that shard.
pub(super) async fn read_here(
    shard: Rc<Shard>,
    reads: Arc<[PartitionRead]>,
    bytes_max: usize,
    params: FetchParams,
) -> Vec<ReadResult> {
    let isolation = params.isolation;
    let mut all = Vec::new();
    let mut from_disk = VecDeque::new();
    let mut total_bytes = 0;
    for (number, read) in reads.iter().enumerate() {
        if number % READS_PER_YIELD == READS_PER_YIELD - 1 {
            tasks::yield_now().await;
        }
        let limit = Limit {
            bytes_left: bytes_max.saturating_sub(total_bytes),
            min_one_batch: total_bytes == 0,
        };
        let found = read_one(Rc::clone(&shard), *read, limit, params);
        if total_bytes > 0 && is_on_disk(&shard, read) {
            total_bytes += limit.bytes(read.partition_fetch); // assume that the read reaches its limit
            from_disk.push_back(tasks::spawn(found));
            if from_disk.len() < CONCURRENT_DISK_READS_MAX {
                continue;
            }
        } else {
            let found = found.await;
            total_bytes += found.bytes();
            all.extend(found.if_needed_in_response(isolation));
        }
        if from_disk.len() == CONCURRENT_DISK_READS_MAX
            && let Some(oldest) = from_disk.pop_front()
        {
            all.extend(oldest.await.if_needed_in_response(isolation));
        }
    }
    for found in from_disk {
        all.extend(found.await.if_needed_in_response(isolation));
    }
    all
}

fn is_on_disk(shard: &Shard, read: &PartitionRead) -> bool {
    let partition = shard.partitions.get(read.id);
    partition.is_some_and(|partition| {
        partition
            .log()
            .is_on_disk(read.partition_fetch.fetch_offset)
    })
}

async fn read_one(
    shard: Rc<Shard>,
    read: PartitionRead,
    limit: Limit,
    params: FetchParams,
) -> ReadResult {
    let mut bounds = NO_BOUNDS;
    let partition = if params.may_fetch_from_follower {
        shard.replica(read.id).await
    } else {
        shard.partition(read.id).await
    };
    let result = match partition {
        Ok(partition) => {
            let found = read_for(&shard, &partition, &read, limit, params).await;
            bounds = partition.bounds();
            found
        }
        Err(error) => Err(error),
    };
    // Errors carry no offsets, except this one: the follower needs the log start offset.
    if result
        .as_ref()
        .is_err_and(|error| *error != ErrorCode::OffsetMovedToTieredStorage)
    {
        bounds = NO_BOUNDS;
    }
    let reservation = match (&result, params.follower) {
        (Ok(Records::Slice(slice)), Some(_)) => leader::reserve(&shard, read.id, slice.bytes),
        _ => None,
    };
    ReadResult {
        read,
        bounds,
        result,
        reservation,
    }
}

async fn read_for(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    read: &PartitionRead,
    limit: Limit,
    params: FetchParams,
) -> Result<Records, ErrorCode> {
    let offset = read.partition_fetch.fetch_offset;
    let Some(follower) = params.follower else {
        if let Some(broker_in_client_rack) = params.broker_in_client_rack
            && let Some(preferred) =
                leader::replica_in_rack(shard, partition, broker_in_client_rack, offset)
        {
            return Ok(Records::PreferredReplica(preferred));
        }
        return read_partition(
            shard,
            partition,
            read.partition_fetch,
            limit,
            params.isolation,
        )
        .await;
    };
    leader::check(shard, read.id, follower)?;
    // a throttled fetch gets no records, but is validated and counts for the ISR
    let is_throttled = leader::is_throttled(shard, read.id, follower);
    let limit = if is_throttled {
        Limit {
            bytes_left: 0,
            min_one_batch: false,
        }
    } else {
        limit
    };
    let mut found = read_partition(
        shard,
        partition,
        read.partition_fetch,
        limit,
        params.isolation,
    )
    .await?;
    let Records::Slice(slice) = &mut found else {
        return Ok(found);
    };
    let last_epoch = read.partition_fetch.last_fetched_epoch;
    if !slice.is_empty()
        && let Some(rest) = leader::gap_remainder(shard, partition, offset, last_epoch).await
    {
        *slice = rest;
    }
    // The reads may have waited for the disk. What was validated before them proves nothing in a later leader or broker epoch.
    partition.check_leader_epoch(read.partition_fetch.current_leader_epoch)?;
    leader::check(shard, read.id, follower)?;
    if let Some(start) =
        tombstones::check_follower(shard, read.id, partition, follower.id, read.partition_fetch)?
    {
        return Ok(Records::Diverging(start));
    }
    if params.is_first_read {
        let offsets = (read.partition_fetch.log_start_offset, offset);
        leader::fetched(shard, read.id, partition, follower, offsets);
    }
    Ok(found)
}

async fn read_partition(
    shard: &Rc<Shard>,
    partition: &Partition,
    partition_fetch: PartitionFetch,
    limit: Limit,
    isolation: Isolation,
) -> Result<Records, ErrorCode> {
    partition.check_leader_epoch(partition_fetch.current_leader_epoch)?;
    if let Some(end) = partition.divergence(
        partition_fetch.last_fetched_epoch,
        partition_fetch.fetch_offset,
    )? {
        return Ok(Records::Diverging(end));
    }
    if partition_fetch.fetch_offset == partition.readable_end(isolation).get() {
        return Ok(Records::Slice(LogSlice::default())); // the case for most partitions of a fetch
    }
    let found = read_local(partition, partition_fetch, limit, isolation).await;
    // Checked after the read, because the local segment may have been deleted meanwhile.
    if !partition.log().is_remote(partition_fetch.fetch_offset) {
        return found;
    }
    if isolation == Isolation::LogEnd {
        return Err(ErrorCode::OffsetMovedToTieredStorage);
    }
    let bytes_max = usize::try_from(partition_fetch.bytes_max).unwrap_or(0);
    let Some(piece) = fetches::poll(
        shard,
        partition.log(),
        partition_fetch.fetch_offset,
        bytes_max,
        isolation,
    ) else {
        return Ok(Records::RemotePending);
    };
    let (batches, aborted) = piece?;
    let slice = fetches::slice(&batches, limit.bytes(partition_fetch), limit.min_one_batch);
    Ok(if isolation == Isolation::ReadCommitted {
        Records::Committed(slice, aborted)
    } else {
        Records::Slice(slice)
    })
}

async fn read_local(
    partition: &Partition,
    partition_fetch: PartitionFetch,
    limit: Limit,
    isolation: Isolation,
) -> Result<Records, ErrorCode> {
    let (offset, bytes_max) = (partition_fetch.fetch_offset, limit.bytes(partition_fetch));
    let records = match isolation {
        Isolation::ReadUncommitted => {
            let slice = partition
                .read(offset, bytes_max, limit.min_one_batch)
                .await?;
            Records::Slice(slice)
        }
        Isolation::LogEnd => {
            let slice = partition
                .read_to_end(offset, bytes_max, limit.min_one_batch)
                .await?;
            Records::Slice(slice)
        }
        Isolation::ReadCommitted => {
            let read = partition.read_committed(offset, bytes_max, limit.min_one_batch);
            let (slice, aborted) = read.await?;
            Records::Committed(slice, aborted)
        }
    };
    if partition_fetch.bytes_max < 0 && offset < partition.readable_end(isolation).get() {
        // Kafka returns the same generic error
        return Err(ErrorCode::UnknownServerError);
    }
    Ok(records)
}
