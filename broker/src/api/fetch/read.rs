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
use super::records::Reading;
use super::watches::SessionWatches;
use crate::disks::healing;
use crate::partition::followers::FollowerFetch;
use crate::partition::{Access, Bounds, Isolation, check_epoch};
use crate::replication::leader::{self, Follower};
use crate::replication::response::is_failed_read;
use crate::replication::throttle::Reservation;
use crate::shard::Shard;
use crate::shard::fetch_sessions::PartitionFetch;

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
    /// Its share of the response, for a read from the disk or the remote tier. It is nothing for a follower that has too
    /// much to write.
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

    pub(super) fn is_remote(&self) -> bool {
        matches!(self.records, Ok(Records::InRemoteTier))
    }

    /// Whether the partition's records could not be read from the disk or the remote tier.
    pub(super) fn is_unreadable(&self) -> bool {
        matches!(
            self.records,
            Err(ErrorCode::KafkaStorageError | ErrorCode::CorruptMessage)
        )
    }

    fn slice(&self) -> Option<&LogSlice> {
        match &self.records {
            Ok(Records::Slice(slice) | Records::Committed(slice, _)) => Some(slice),
            Ok(_) | Err(_) => None,
        }
    }

    /// The offset after its records, if it has any.
    pub(super) fn end_offset(&self) -> Option<i64> {
        let slice = self.slice().filter(|slice| !slice.is_empty());
        slice.map(|slice| slice.end_offset)
    }

    pub(super) fn bytes(&self) -> usize {
        self.slice().map_or(0, |slice| slice.bytes)
    }

    /// What it counts towards `min_bytes`. A partition that has more than one read returns counts as full, because
    /// waiting would add nothing.
    pub(super) fn available_bytes(&self, isolation: Isolation) -> usize {
        let full = self.params.bytes_limit().max(1);
        match (&self.records, self.slice()) {
            (Ok(Records::InRemoteTier), _) => full,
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
    /// The records are only in the remote tier, and are read when the response has room for them.
    InRemoteTier,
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
        for (number, read) in reads.iter().enumerate() {
            if number % READS_PER_YIELD == READS_PER_YIELD - 1 {
                tasks::yield_now().await;
            }
            let partition_max = read.params.bytes_limit();
            let limit = budget.limit(partition_max);
            let result = match read_now(&shard, &watches, read, limit, pass) {
                Some(result) => result,
                None => Box::pin(read_and_watch(&shard, &watches, read, limit, pass)).await,
            };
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
        async move { read_and_watch(&shard, &watches, &read, limit, Pass::Disk).await }
    };
    tasks::for_each(reads, CONCURRENT_DISK_READS_MAX, read_one).await
}

/// Reads one partition, and turns its watch on for the state that the result shows. Returns `None`, and changes nothing, if
/// that needs a wait.
pub(super) fn read_now(
    shard: &Rc<Shard>,
    watches: &SessionWatches,
    read: &PartitionRead,
    limit: Limit,
    pass: Pass,
) -> Option<ReadResult> {
    let (params, open) = (watches.params, shard.partitions.get(read.partition)?);
    let partition = match shard.check_epoch(
        read.partition,
        Some(open),
        params.access,
        read.params.current_leader_epoch,
    ) {
        Ok(partition) => partition,
        Err(error) => return Some(rejected(shard, read, params, error)),
    };
    let mut reading = Reading::new(shard, &partition, read, params, limit, pass);
    let records = reading.in_memory().transpose()?;
    Some(watch(&reading, watches, records))
}

/// As [`read_now`], but waits for the log to open, and for its files.
pub(super) async fn read_and_watch(
    shard: &Rc<Shard>,
    watches: &SessionWatches,
    read: &PartitionRead,
    limit: Limit,
    pass: Pass,
) -> ReadResult {
    let params = watches.params;
    let replica = shard.replica_in_epoch(
        read.partition,
        params.access,
        read.params.current_leader_epoch,
    );
    let partition = match replica.await {
        Ok(partition) => partition,
        Err(error) => return rejected(shard, read, params, error),
    };
    let mut reading = Reading::new(shard, &partition, read, params, limit, pass);
    let records = match reading.in_memory().transpose() {
        Some(records) => records,
        None => reading.load().await,
    };
    watch(&reading, watches, records)
}

fn watch(
    reading: &Reading<'_>,
    watches: &SessionWatches,
    records: Result<Records, ErrorCode>,
) -> ReadResult {
    let Reading {
        shard,
        partition,
        read,
        params,
        interruptions,
        ..
    } = *reading;
    match records {
        // Errors carry no offsets, except these: a follower needs the log start offset, or the high watermark.
        Ok(_) | Err(ErrorCode::OffsetMovedToTieredStorage) => {}
        Err(error) if params.follower.is_some() && is_failed_read(error.code()) => {}
        Err(ErrorCode::OffsetOutOfRange) => {
            let error = partition.state().out_of_range(params.access);
            return rejected(shard, read, params, error);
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
        let is_idle =
            result.bytes() == 0 && leader::is_settled(shard, partition, follower, position);
        result.idle_offset = result.idle_offset.filter(|_| is_idle);
    }
    if let Some(watch) = watches.get(read.id) {
        watch.turn_on(partition, interest, result.idle_offset);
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

pub(super) fn follower_fetch(follower: Follower, params: PartitionFetch) -> FollowerFetch {
    FollowerFetch {
        broker_epoch: follower.epoch,
        log_start_offset: params.log_start_offset,
        fetch_offset: params.reported_offset,
        sent_offset: params.fetch_offset,
    }
}
