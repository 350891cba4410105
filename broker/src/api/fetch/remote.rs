//! Reads the partitions of a consumer's fetch whose records are only in the remote tier. Shell.
//!
//! As in Kafka, the response waits for these reads for up to `remote.fetch.max.wait.ms`, whatever the other partitions
//! have and whatever the request's own wait is. But a response that has records does not wait for the same read twice.

use std::rc::Rc;
use std::time::Duration;

use runtime::tasks;

use super::budget::Limit;
use super::read::{self, PartitionRead, Pass, ReadResult, Records};
use super::watches::SessionWatches;
use crate::partition::Isolation;
use crate::shard::Shard;
use crate::shard::semaphore::Permit;
use crate::tiering::fetches::{self, RemoteRead};

/// What a fetch may read however many other fetches and responses hold remote records.
const BYTES_MIN: usize = 256 << 10;

/// The memory for the remote records of one fetch. Unlike local records, they stay in memory until they are sent.
pub(super) struct Allowance {
    pub(super) bytes: usize,
    _reserved: Option<Permit>,
}

impl Allowance {
    /// Takes up to half of what the shard has free for responses. It never waits, so a client that stalls makes the
    /// responses of others smaller, but does not delay them.
    pub(super) fn reserve(shard: &Shard, wanted: usize) -> Self {
        let reading = &shard.fetches.remote_records;
        let not_sending = shard.clients.sending_responses.free_bytes();
        let free = not_sending.saturating_sub(reading.used_bytes());
        let bytes = wanted.min(free / 2);
        Self {
            bytes: bytes.max(BYTES_MIN),
            _reserved: reading.try_acquire(bytes),
        }
    }
}

/// The limits of one round of remote reads.
#[derive(Debug, Clone, Copy)]
pub(super) struct RemoteLimits {
    /// The most that one partition reads, unless its first batch is larger.
    pub(super) bytes_max: usize,
    pub(super) deadline: Duration,
    /// Whether other partitions of the fetch have records.
    pub(super) has_records: bool,
}

/// Reads the partitions of one shard. Runs on that shard, and claims their watches before it returns the future.
pub(super) fn read_here(
    shard: Rc<Shard>,
    watches: Rc<SessionWatches>,
    reads: Vec<PartitionRead>,
    limits: RemoteLimits,
) -> impl Future<Output = Vec<ReadResult>> {
    for read in &reads {
        watches.begin_read(*read);
    }
    let isolation = watches.params.isolation;
    let is_passed_over = move |shard: &Shard, read: &PartitionRead| {
        let fetches = &shard.tiering.fetches;
        limits.has_records
            && fetches.is_overdue(read.partition, read.params.fetch_offset, isolation)
    };
    // Those reads still count as this fetch's, or it would take all slots of a store that hangs.
    let passed_over = reads.iter().filter(|read| is_passed_over(&shard, read));
    let reads_max = shard.tiering.fetches.reads_per_fetch;
    let concurrency = reads_max.saturating_sub(passed_over.count());
    tasks::for_each(reads, concurrency.max(1), move |read| {
        let mut limits = limits;
        if is_passed_over(&shard, &read) {
            limits.deadline = Duration::ZERO;
        }
        let may_download = concurrency > 0;
        read_one(
            Rc::clone(&shard),
            Rc::clone(&watches),
            read,
            limits,
            may_download,
        )
    })
}

async fn read_one(
    shard: Rc<Shard>,
    watches: Rc<SessionWatches>,
    read: PartitionRead,
    limits: RemoteLimits,
    may_download: bool,
) -> ReadResult {
    let limit = read.grant.unwrap_or(Limit::NOTHING);
    let validate = || read::read_and_watch(&shard, &watches, &read, limit, Pass::Again);
    let result = validate().await;
    let partition = shard.partitions.get(read.partition);
    let Some(partition) = partition.filter(|_| result.is_remote()) else {
        return result;
    };
    let wanted = RemoteRead {
        offset: read.params.fetch_offset,
        bytes_max: limit.bytes.min(limits.bytes_max),
        isolation: watches.params.isolation,
    };
    let found = if may_download || fetches::is_cached(&shard, partition.log(), wanted).await {
        fetches::read(&shard, partition.log(), wanted, limits.deadline).await
    } else {
        None
    };
    // The leadership or the log start offset may have changed during the read.
    let mut result = validate().await;
    match found.filter(|_| result.is_remote()) {
        None => {}
        Some(Err(error)) => result = ReadResult::failed(read.id, read.params, error),
        Some(Ok((batches, aborted))) => {
            let slice = fetches::slice(&batches, limit.bytes, limit.min_one_batch);
            result.records = Ok(if wanted.isolation == Isolation::ReadCommitted {
                Records::Committed(slice, aborted)
            } else {
                Records::Slice(slice)
            });
        }
    }
    result
}
