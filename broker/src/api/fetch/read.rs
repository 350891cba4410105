//! Reads the partitions of a consumer's or follower's fetch on the shards that own them, and turns their watches on.
//! Shell.

use std::rc::Rc;

use metadata::image::NO_LEADER;
use protocol::error_code::ErrorCode;
use protocol::fetch::EpochEndOffset;
use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::indexes::aborted::AbortedTransaction;
use storage::log::reading::watchers::Interest;
use storage::log::{LogSlice, OnDisk};

use super::budget::{Budget, Limit};
use super::partitions::{NO_BOUNDS, ReadId};
use super::watches::SessionWatches;
use crate::disks::healing;
use crate::maintenance::tombstones;
use crate::partition::followers::FollowerFetch;
use crate::partition::{Access, Bounds, Isolation, Partition, check_epoch};
use crate::replication::leader::{self, Follower};
use crate::replication::response::is_failed_read;
use crate::replication::throttle::Reservation;
use crate::shard::Shard;
use crate::shard::fetch_sessions::PartitionFetch;
use crate::tiering::fetches;

/// The number of partitions read before yielding to the shard's other tasks.
const READS_PER_YIELD: usize = 128;
/// The number of partitions of a fetch that are read from disk concurrently. With serial reads, a lagging consumer
/// would never catch up with producers that keep the disk busy.
const CONCURRENT_DISK_READS_MAX: usize = 8;

/// The kind of fetcher, which determines how far it may read and from which replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FetchParams {
    pub(super) isolation: Isolation,
    /// `None` for a consumer.
    pub(super) follower: Option<Follower>,
    pub(super) access: Access,
    /// A broker in the consumer's rack, if the consumer should read from that rack.
    pub(super) broker_in_client_rack: Option<i32>,
}

/// The step of a fetch to which a read belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    /// The request has just arrived. Only this read updates a follower's position.
    First,
    /// The partition has changed while the fetch waits.
    Again,
    /// The response has room for records that are on the disk. Only this read loads them.
    Disk,
}

/// One partition for its owning shard to read.
#[derive(Debug, Clone, Copy)]
pub(super) struct PartitionRead {
    pub(super) id: ReadId,
    pub(super) partition: PartitionId,
    pub(super) params: PartitionFetch,
    /// Its share of the response in [`Pass::Disk`].
    pub(super) grant: Option<Limit>,
}

/// The result of reading one partition.
#[derive(Debug)]
pub(super) struct ReadResult {
    pub(super) read: ReadId,
    pub(super) params: PartitionFetch,
    pub(super) bounds: Bounds,
    pub(super) records: Result<Records, ErrorCode>,
    /// The fetch offset at which the client needs no read until the watch sends a notice.
    pub(super) idle_offset: Option<i64>,
    /// The fetch offset is in an older segment than the end of what the client may read.
    pub(super) is_in_older_segment: bool,
    /// The bytes reserved from the leader's replication throttle.
    pub(super) reservation: Option<Reservation>,
}

impl ReadResult {
    pub(super) fn failed(read: ReadId, params: PartitionFetch, error: ErrorCode) -> Self {
        Self {
            read,
            params,
            bounds: NO_BOUNDS,
            records: Err(error),
            idle_offset: None,
            is_in_older_segment: false,
            reservation: None,
        }
    }

    /// Whether the client must do something other than fetch on. That is always sent, and at once.
    pub(super) fn has_failed(&self) -> bool {
        matches!(
            self.records,
            Ok(Records::Diverging(_) | Records::PreferredReplica(_)) | Err(_)
        )
    }

    fn slice(&self) -> Option<&LogSlice> {
        match &self.records {
            Ok(Records::Slice(slice) | Records::Committed(slice, _)) => Some(slice),
            Ok(_) | Err(_) => None,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.slice().map_or(0, |slice| slice.bytes)
    }

    /// What it counts towards `min_bytes`. A partition that has more than one read returns counts as full, because
    /// waiting would add nothing.
    pub(super) fn available_bytes(&self, isolation: Isolation) -> usize {
        let full = self.params.bytes_limit().max(1);
        match (&self.records, self.slice()) {
            (Ok(Records::OnDisk(on_disk)), _) if on_disk.has_more => full,
            (Ok(Records::OnDisk(on_disk)), _) => on_disk.bytes.clamp(1, full),
            (_, Some(slice)) if slice.is_empty() => 0,
            (_, Some(slice)) if slice.end_offset < self.bounds.readable_end(isolation) => {
                slice.bytes.max(full)
            }
            (_, Some(slice)) => slice.bytes,
            (_, None) => 0,
        }
    }

    /// Whether it has records for which the response had no room.
    pub(super) fn is_left_out(&self, isolation: Isolation) -> bool {
        self.slice().is_some_and(LogSlice::is_empty)
            && self.params.fetch_offset < self.bounds.readable_end(isolation)
    }

    /// The bytes that it is expected to add to the response. For records on the disk that is an estimate.
    fn expected_bytes(&self) -> usize {
        match &self.records {
            Ok(Records::OnDisk(on_disk)) => on_disk.bytes.min(self.params.bytes_limit()),
            Ok(_) | Err(_) => self.bytes(),
        }
    }

    /// The offset of the client's next fetch, if that is the end of what it may read.
    fn end_reached(&self, isolation: Isolation) -> Option<i64> {
        let slice = self.slice()?;
        let next_offset = if slice.is_empty() {
            self.params.fetch_offset
        } else {
            slice.end_offset
        };
        (next_offset == self.bounds.readable_end(isolation)).then_some(next_offset)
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
    /// The records are on the disk, and are read when the response has room for them.
    OnDisk(OnDisk),
    /// The records are still being read from remote storage.
    RemotePending,
}

/// Reads the partitions of one shard. Runs on that shard, and claims their watches before it returns the future, so
/// in the order of the session's messages.
pub(super) fn read_here(
    shard: Rc<Shard>,
    watches: Rc<SessionWatches>,
    reads: Vec<PartitionRead>,
    bytes_max: usize,
    pass: Pass,
) -> impl Future<Output = Vec<ReadResult>> {
    for read in &reads {
        watches.begin_read(*read);
    }
    async move {
        if pass == Pass::Disk {
            return read_from_disk(shard, watches, reads).await;
        }
        let mut all = Vec::with_capacity(reads.len());
        let mut budget = Budget::new(bytes_max);
        for (number, read) in reads.into_iter().enumerate() {
            if number % READS_PER_YIELD == READS_PER_YIELD - 1 {
                tasks::yield_now().await;
            }
            let partition_max = read.params.bytes_limit();
            let limit = budget.limit(partition_max);
            let result = read_and_watch(&shard, &watches, read, limit, pass).await;
            budget.admit(result.bytes(), partition_max);
            all.push(result);
        }
        all
    }
}

async fn read_from_disk(
    shard: Rc<Shard>,
    watches: Rc<SessionWatches>,
    reads: Vec<PartitionRead>,
) -> Vec<ReadResult> {
    let read_one = move |read: PartitionRead| {
        let (shard, watches) = (Rc::clone(&shard), Rc::clone(&watches));
        let limit = read.grant.unwrap_or(Limit::NOTHING);
        async move { read_and_watch(&shard, &watches, read, limit, Pass::Disk).await }
    };
    tasks::for_each(reads, CONCURRENT_DISK_READS_MAX, read_one).await
}

/// Reads one partition, and turns its watch on for the state that the result shows.
pub(super) async fn read_and_watch(
    shard: &Rc<Shard>,
    watches: &SessionWatches,
    read: PartitionRead,
    limit: Limit,
    pass: Pass,
) -> ReadResult {
    let params = watches.params;
    let epoch = read.params.current_leader_epoch;
    let replica = shard.replica_in_epoch(read.partition, params.access, epoch);
    let partition = match replica.await {
        Ok(partition) => partition,
        Err(error) => return rejected(shard, &read, params, error),
    };
    let interruptions = partition.log().watchers().interruptions();
    let records = match params.follower {
        Some(follower) => read_for_follower(shard, &partition, &read, limit, pass, follower).await,
        None => read_for_consumer(shard, &partition, &read, limit, pass, params).await,
    };
    match records {
        // Errors carry no offsets, except these: a follower needs the log start offset, or the high watermark.
        Ok(_) | Err(ErrorCode::OffsetMovedToTieredStorage) => {}
        Err(error) if params.follower.is_some() && is_failed_read(error.code()) => {}
        Err(ErrorCode::OffsetOutOfRange) => {
            let error = partition.state().out_of_range(params.access);
            return rejected(shard, &read, params, error);
        }
        Err(error) => return ReadResult::failed(read.id, read.params, error),
    }
    let mut result = ReadResult {
        read: read.id,
        params: read.params,
        bounds: partition.bounds(),
        records,
        idle_offset: None,
        is_in_older_segment: false,
        reservation: None,
    };
    result.idle_offset = result.end_reached(params.isolation);
    if result.idle_offset.is_none() {
        let end = result.bounds.readable_end(params.isolation);
        result.is_in_older_segment = read.params.fetch_offset < partition.log().segment_base(end);
    }
    let interest = if params.isolation == Isolation::LogEnd {
        Interest::Appended
    } else {
        Interest::Committed
    };
    if let Some(follower) = params.follower {
        result.reservation = leader::reserve(shard, read.partition, result.expected_bytes());
        let position = follower_fetch(follower, read.params);
        let is_idle = result.bytes() == 0 && partition.is_follower_settled(follower.id, position);
        result.idle_offset = result.idle_offset.filter(|_| is_idle);
    }
    if let Some(watch) = watches.get(read.id) {
        watch.turn_on(&partition, interest, result.idle_offset);
        if partition.log().watchers().interruptions() != interruptions {
            watch.fire();
        }
    }
    result
}

/// The result of a read that the state of the replica does not allow. A consumer with a rack is sent back to the leader,
/// because older clients stay with their preferred replica for minutes after an error.
fn rejected(
    shard: &Shard,
    read: &PartitionRead,
    params: FetchParams,
    error: ErrorCode,
) -> ReadResult {
    let is_recovery = params.access == Access::Inspect && params.isolation == Isolation::LogEnd;
    if is_recovery && healing::has_lost_log(shard, read.partition) {
        // The crashed leader must not wait for this replica, which waits for a leader to copy.
        return ReadResult::failed(read.id, read.params, ErrorCode::OffsetOutOfRange);
    }
    let mut result = ReadResult::failed(read.id, read.params, error);
    let image = shard.image();
    if params.access == Access::Consume
        && params.broker_in_client_rack.is_some()
        && let Some(assignment) = image.partition(read.partition)
        && ![NO_LEADER, shard.settings.node_id].contains(&assignment.leader)
        // After a reassignment the consumer needs new metadata: it may not know the leader's address.
        && assignment.replicas.contains(&shard.settings.node_id)
        && check_epoch(read.params.current_leader_epoch, assignment.leader_epoch).is_ok()
    {
        result.records = Ok(Records::PreferredReplica(assignment.leader));
    }
    result
}

fn follower_fetch(follower: Follower, params: PartitionFetch) -> FollowerFetch {
    FollowerFetch {
        broker_epoch: follower.epoch,
        log_start_offset: params.log_start_offset,
        fetch_offset: params.fetch_offset,
    }
}

async fn read_for_consumer(
    shard: &Rc<Shard>,
    partition: &Partition,
    read: &PartitionRead,
    limit: Limit,
    pass: Pass,
    params: FetchParams,
) -> Result<Records, ErrorCode> {
    let offset = read.params.fetch_offset;
    if let Some(broker) = params.broker_in_client_rack
        && let Some(preferred) = leader::replica_in_rack(shard, partition, broker, offset)
    {
        return Ok(Records::PreferredReplica(preferred));
    }
    read_partition(shard, partition, read.params, limit, pass, params.isolation).await
}

async fn read_for_follower(
    shard: &Rc<Shard>,
    partition: &Rc<Partition>,
    read: &PartitionRead,
    limit: Limit,
    pass: Pass,
    follower: Follower,
) -> Result<Records, ErrorCode> {
    let (id, params) = (read.partition, read.params);
    leader::check(shard, id, follower, params.current_leader_epoch)?;
    // A throttled fetch gets no records, but is validated and counts for the ISR. Records on the disk passed the
    // throttle and reserved their quota when they were found.
    let is_throttled = pass != Pass::Disk && leader::is_throttled(shard, id, follower);
    let limit = if is_throttled { Limit::NOTHING } else { limit };
    let found = read_partition(shard, partition, params, limit, pass, Isolation::LogEnd).await;
    // The reads may wait for the disk. What was validated before them proves nothing in a later leader or broker epoch.
    let check_epochs = || {
        partition.check_leader_epoch(params.current_leader_epoch)?;
        leader::check(shard, id, follower, params.current_leader_epoch)
    };
    // After a failed read, no follower is told to discard its log: it may have the only intact copy.
    let mut found = found.or_else(|error| check_epochs().and(Err(error)))?;
    match &mut found {
        Records::Diverging(_) => return Ok(found),
        Records::OnDisk(_) if is_throttled => found = Records::Slice(LogSlice::default()),
        Records::Slice(slice) if !slice.is_empty() => {
            let (offset, last_epoch) = (params.fetch_offset, params.last_fetched_epoch);
            if let Some(rest) = leader::gap_remainder(shard, partition, offset, last_epoch).await {
                *slice = rest;
            }
        }
        Records::Slice(_)
        | Records::Committed(..)
        | Records::PreferredReplica(_)
        | Records::OnDisk(_)
        | Records::RemotePending => {}
    }
    check_epochs()?;
    if let Some(start) = tombstones::check_follower(shard, id, partition, follower.id, params)? {
        return Ok(Records::Diverging(start));
    }
    if pass == Pass::First {
        let position = follower_fetch(follower, params);
        leader::fetched(shard, id, partition, follower, position);
    }
    Ok(found)
}

async fn read_partition(
    shard: &Rc<Shard>,
    partition: &Partition,
    partition_fetch: PartitionFetch,
    limit: Limit,
    pass: Pass,
    isolation: Isolation,
) -> Result<Records, ErrorCode> {
    partition.check_leader_epoch(partition_fetch.current_leader_epoch)?;
    if let Some(end) = partition.divergence(
        partition_fetch.last_fetched_epoch,
        partition_fetch.fetch_offset,
    )? {
        return Ok(Records::Diverging(end));
    }
    let readable_end = partition.readable_end(isolation).get();
    if partition_fetch.fetch_offset == readable_end {
        return Ok(Records::Slice(LogSlice::default()));
    }
    if pass != Pass::Disk
        && let Some(on_disk) = partition
            .log()
            .on_disk(partition_fetch.fetch_offset, readable_end)
    {
        check_bytes_max(partition_fetch)?;
        return Ok(Records::OnDisk(on_disk));
    }
    let found = read_local(partition, partition_fetch, limit, isolation).await;
    // Checked after the read, because the local segment may have been deleted meanwhile.
    if !partition.log().is_remote(partition_fetch.fetch_offset) {
        return found;
    }
    if isolation == Isolation::LogEnd {
        return Err(ErrorCode::OffsetMovedToTieredStorage);
    }
    let bytes_max = partition_fetch.bytes_limit();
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
    let slice = fetches::slice(&batches, limit.bytes, limit.min_one_batch);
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
    let (offset, bytes_max) = (partition_fetch.fetch_offset, limit.bytes);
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
    if offset < partition.readable_end(isolation).get() {
        check_bytes_max(partition_fetch)?;
    }
    Ok(records)
}

/// Rejects a negative `partition_max_bytes` for a partition that has records, with Kafka's generic error.
fn check_bytes_max(partition_fetch: PartitionFetch) -> Result<(), ErrorCode> {
    if partition_fetch.bytes_max < 0 {
        return Err(ErrorCode::UnknownServerError);
    }
    Ok(())
}
