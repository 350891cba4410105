//! Appends the batches of a produce request on the shard that owns their partitions. Shell.

use std::future::Future;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::Traffic;
use bytes::Bytes;
use coordinator::txn::transaction::ProducerIdentity;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::{ProduceOutcome, ProducePartition};
use protocol::records::{BatchHeader, ValidBatch};
use runtime::clock;
use smallvec::SmallVec;
use storage::log::Appended;

use crate::metrics::meters::{TopicCounter, TopicSums};
use crate::partition::{Access, Admission, Partition, PendingAppends, Until};
use crate::shard::Shard;

/// A keyed request seldom has more batches for one shard.
const PARTITIONS_INLINE: usize = 64;

/// A validated batch.
#[derive(Clone)]
pub(super) struct Append {
    /// The index of the partition in the request.
    pub(super) position: usize,
    pub(super) id: PartitionId,
    pub(super) owner: usize,
    pub(super) admission: Admission,
    /// When the connection's shard refused the producer's first batch for this partition.
    pub(super) first_batch_refused_at: Option<Duration>,
    batch: ValidBatch,
    /// Where the records are in the request, unless they were `converted`.
    partition: ProducePartition,
    converted: Option<Box<Bytes>>,
}

pub(super) struct AppendResult {
    pub(super) position: usize,
    error_code: ErrorCode,
    /// Where the batch is in the leader's log, even if it was not acknowledged.
    appended: Option<Appended>,
}

/// `body` is that of the request. `report` takes each result, and returns the key for it in `pending`.
#[inline]
pub(super) fn append_all(
    shard: &Shard,
    body: &[u8],
    appends: &[Append],
    pending: &mut PendingAppends,
    mut report: impl FnMut(AppendResult) -> usize,
) {
    let now_ms = clock::now_ms();
    let mut sums = TopicSums::new(
        &shard.meters,
        [
            TopicCounter::Produces,
            TopicCounter::MessagesIn,
            TopicCounter::BytesIn,
        ],
    );
    pending.reserve(appends.len());
    let mut partitions = SmallVec::<_, PARTITIONS_INLINE>::new();
    partitions.extend(appends.iter().map(|append| shard.partitions.get(append.id)));
    if appends.len() > 1 {
        // In a loop of their own, the cache misses overlap.
        for (append, partition) in appends.iter().zip(&partitions) {
            if let Some(partition) = partition {
                partition.log().prefetch_producer(append.producer().id);
            }
        }
    }
    for (append, partition) in appends.iter().zip(&mut partitions) {
        let result = |error_code, appended| AppendResult {
            position: append.position,
            error_code,
            appended,
        };
        match append.run(shard, partition.take(), body, now_ms, pending) {
            Ok((partition, appended)) => {
                let records = append.batch.header.records_count.unsigned_abs().into();
                sums.add(append.id.topic_id, [1, records, append.bytes() as u64]);
                pending.add(
                    report(result(ErrorCode::None, Some(appended))),
                    partition,
                    &appended,
                );
            }
            Err(error) => {
                append.remember_refusal(shard, error);
                report(result(error, None));
            }
        }
    }
}

/// Appends at once. The future completes when all appended batches have reached `until`.
pub(super) fn append_and_wait(
    shard: &Shard,
    body: &[u8],
    appends: &[Append],
    until: Until,
) -> impl Future<Output = Vec<AppendResult>> + use<> {
    let (mut pending, mut results) = (
        PendingAppends::new(until),
        Vec::with_capacity(appends.len()),
    );
    append_all(shard, body, appends, &mut pending, |result| {
        results.push(result);
        results.len() - 1
    });
    async move {
        pending
            .wait_for_all(|at, error| results[at].error_code = error)
            .await;
        results
    }
}

impl Append {
    #[inline]
    pub(super) fn new(
        position: usize,
        partition: ProducePartition,
        id: PartitionId,
        owner: usize,
        batch: ValidBatch,
        converted: Option<Bytes>,
    ) -> Self {
        Self {
            position,
            id,
            owner,
            admission: Admission::Unchecked,
            first_batch_refused_at: None,
            batch,
            partition,
            converted: converted.map(Box::new),
        }
    }

    pub(super) fn header(&self) -> &BatchHeader {
        &self.batch.header
    }

    pub(super) fn bytes(&self) -> usize {
        self.batch.header.size_bytes()
    }

    fn producer(&self) -> ProducerIdentity {
        producer_of(&self.batch.header)
    }

    pub(super) fn traffic(&self) -> Traffic {
        Traffic::of_batch(self.batch.header.records_count, self.bytes())
    }

    #[inline(always)]
    fn run(
        &self,
        shard: &Shard,
        open: Option<Rc<Partition>>,
        body: &[u8],
        now_ms: i64,
        pending: &PendingAppends,
    ) -> Result<(Rc<Partition>, Appended), ErrorCode> {
        let partition = shard.check_access(self.id, open, Access::Produce)?;
        if pending.is_too_late_for(&partition) {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        let producer = self.producer();
        partition.check_admission(producer.id, producer.epoch, self.admission)?;
        self.check_first_batch(shard, &partition)?;
        let records = match &self.converted {
            Some(records) => &records[..],
            None => self.partition.records_in(body).unwrap_or_default(),
        };
        let appended = partition.append(records, &self.batch, now_ms)?;
        (shard.load).count_appended(self.id, &partition, self.traffic());
        Ok((partition, appended))
    }
}

pub(super) fn producer_of(batch: &BatchHeader) -> ProducerIdentity {
    ProducerIdentity {
        id: batch.producer_id,
        epoch: batch.producer_epoch,
    }
}

impl AppendResult {
    /// Fills in the placeholder of its partition.
    #[inline]
    pub(super) fn apply_to(&self, outcomes: &mut [ProduceOutcome]) {
        let outcome = &mut outcomes[self.position];
        outcome.error_code = self.error_code;
        if let Some(appended) = &self.appended {
            outcome.base_offset = appended.base_offset;
            outcome.log_append_time_ms = appended.log_append_time_ms;
            outcome.log_start_offset = appended.log_start_offset;
        }
    }
}
