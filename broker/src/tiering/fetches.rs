//! Remote reads for fetch requests. A fetch starts a read and waits as it does for new records. The result is cached
//! until the fetch checks again, or for the client's next fetch. So a slow remote store delays no other partition, and
//! its data is still delivered. Shell.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use foldhash::HashMap;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::records::BatchIter;
use runtime::{clock, tasks};
use storage::log::{Log, LogPart, LogSlice};

use super::read;
use super::read::RemoteBatches;
use crate::partition::Isolation;
use crate::shard::Shard;

const BYTES_MAX: usize = 2 << 20;
const RESULT_TTL: Duration = Duration::from_secs(5);
/// Delays the result of a failed read, because clients retry immediately.
const FAILURE_DELAY: Duration = Duration::from_millis(300);

/// Identifies a remote read.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Key {
    id: PartitionId,
    offset: i64,
    is_read_committed: bool,
}

impl Key {
    fn new(id: PartitionId, offset: i64, isolation: Isolation) -> Self {
        Self {
            id,
            offset,
            is_read_committed: isolation == Isolation::ReadCommitted,
        }
    }
}

struct Outcome {
    piece: Result<RemoteBatches, ErrorCode>,
    at: Duration,
    is_delivered: bool,
}

#[derive(Default)]
pub(crate) struct RemoteFetches {
    /// The value is `None` while the read is in flight.
    reads: RefCell<HashMap<Key, Option<Outcome>>>,
}

impl RemoteFetches {
    pub(crate) fn forget_old(&self) {
        self.reads.borrow_mut().retain(|_, read| {
            read.as_ref()
                .is_none_or(|outcome| clock::monotonic() < outcome.at + RESULT_TTL)
        });
    }
}

/// Returns the result of the remote read at `offset`, or `None` until there is one. Starts the read if there is room
/// for it.
pub(crate) fn poll(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    offset: i64,
    bytes_max: usize,
    isolation: Isolation,
) -> Option<Result<RemoteBatches, ErrorCode>> {
    let key = Key::new(log.id().partition_id(), offset, isolation);
    let mut reads = shard.tiering.fetches.reads.borrow_mut();
    if let Some(read) = reads.get_mut(&key) {
        let outcome = read.as_mut()?;
        outcome.is_delivered = true;
        return Some(
            outcome
                .piece
                .clone()
                .inspect_err(|_| drop(reads.remove(&key))),
        );
    }
    let reads_max = shard
        .settings
        .per_shard(shard.settings.tiering.reads_max)
        .max(8);
    let is_full = reads.len() >= reads_max;
    // Evict results that were delivered: those of this partition, or all of them if the cache is full.
    reads.retain(|other, read| {
        !read
            .as_ref()
            .is_some_and(|outcome| outcome.is_delivered && (is_full || other.id == key.id))
    });
    if reads.len() < reads_max {
        reads.insert(key, None);
        let (shard, log) = (Rc::clone(shard), Rc::clone(log));
        tasks::spawn(async move {
            let piece =
                read::remote_batches(&shard, &log, offset, bytes_max.min(BYTES_MAX), isolation)
                    .await;
            if piece.is_err() {
                tasks::sleep(FAILURE_DELAY).await;
            }
            let fetches = &shard.tiering.fetches;
            fetches.reads.borrow_mut().insert(
                key,
                Some(Outcome {
                    piece,
                    at: clock::monotonic(),
                    is_delivered: false,
                }),
            );
            log.watchers().interrupt();
        })
        .detach();
    }
    None
}

/// Returns the batches that fit into `bytes_max`. With `at_least_one`, the first batch is returned regardless of its
/// size.
pub(crate) fn slice(batches: &Bytes, bytes_max: usize, at_least_one: bool) -> LogSlice {
    let fitting = BatchIter::new(batches)
        .take_while(|(at, _, batch)| at + batch.len() <= bytes_max || (*at == 0 && at_least_one));
    fitting
        .last()
        .map_or_else(LogSlice::default, |(at, header, batch)| {
            let bytes = at + batch.len();
            LogSlice {
                parts: [LogPart::Remote(batches.slice(..bytes))].into(),
                bytes,
                end_offset: header.next_offset(),
            }
        })
}
