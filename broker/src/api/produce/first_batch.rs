//! Keeps a producer from skipping its first batch for a partition. Shell.
//!
//! A partition that does not know a producer accepts any sequence, because the producer's state may have expired. It
//! requires the sequence 0 where that cannot be the reason:
//!
//! * The log has never had a record (KAFKA-15591), unless a topic of its name was just deleted. A librdkafka producer that
//!   has retried a batch since then takes any error for fatal, and stops writing to all its topics.
//! * The transaction coordinator has just added the partition for this batch (KIP-890).
//! * This broker has just refused the producer's first batch. The shard of the connection and the shard of the partition
//!   each remember their own refusals, because each sees the producer's batches in order. A refusal from before a restart of
//!   the log does not count: another leader may have accepted the retry, among the records that this replica skipped.

use std::time::Duration;

use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::records::BatchHeader;
use runtime::clock;
use storage::log::Log;

use super::Produce;
use super::append::Append;
use crate::partition::{Admission, Partition};
use crate::shard::Shard;
use crate::shard::refused_first_batches::ProducerPartition;

impl Produce {
    /// Remembers the first batches among those that the connection's shard has refused, from this position on.
    #[cold]
    pub(super) fn remember_refusals(&self, first_position: usize) {
        let request = &self.request;
        let validated = request.partitions.iter().zip(&self.outcomes);
        for (partition, outcome) in validated.skip(first_position) {
            if let Some(Ok(batch)) = request.records_slice(partition).map(BatchHeader::parse) {
                let shard = &self.call.connection.shard;
                let topic = request.topic_of(partition);
                remember_refusal(shard, &batch, topic, partition.index, outcome.error_code);
            }
        }
    }
}

impl Append {
    /// Marks the batch if the connection's shard has refused the first one. `topic` is as the request names it.
    #[inline]
    pub(super) fn look_up_refusal(&mut self, shard: &Shard, topic: &TopicRef) {
        self.first_batch_refused_at = refusal_before(shard, self, topic);
    }

    /// Remembers that the partition's shard has refused the batch.
    #[cold]
    pub(super) fn remember_refusal(&self, owner: &Shard, error: ErrorCode) {
        let topic = TopicRef::Id(self.id.topic_id);
        remember_refusal(owner, self.header(), &topic, self.id.index, error);
    }

    /// Rejects a batch that skips its producer's first one.
    #[inline(always)]
    pub(super) fn check_first_batch(
        &self,
        owner: &Shard,
        partition: &Partition,
    ) -> Result<(), ErrorCode> {
        let log = partition.log();
        let refused_here_at = refusal_before(owner, self, &TopicRef::Id(self.id.topic_id));
        let refused_at = refused_here_at.max(self.first_batch_refused_at);
        let is_first_expected = refused_at.is_some_and(|at| !partition.has_restarted_since(at))
            || matches!(self.admission, Admission::Added);
        let batch = self.header();
        let skips_first = (is_first_expected || log.appended().get() == 0)
            && batch.has_producer_id()
            && batch.base_sequence != 0
            && log.producer(batch.producer_id).is_none();
        if skips_first && (is_first_expected || !was_just_recreated(owner, log)) {
            return Err(skipping_error(log, is_first_expected));
        }
        Ok(())
    }
}

#[cold]
fn was_just_recreated(owner: &Shard, log: &Log) -> bool {
    let deleted = owner.deleted_names.borrow();
    deleted.contains(&log.id().topic, clock::latest())
}

#[cold]
fn skipping_error(log: &Log, is_first_expected: bool) -> ErrorCode {
    if !is_first_expected {
        // Clients then raise their epoch, and begin at 0.
        ErrorCode::UnknownProducerId
    } else if log.has_refused_producers() {
        // The error of the first batch. Any other would abort a transaction that only has to wait.
        ErrorCode::NotEnoughReplicas
    } else {
        ErrorCode::OutOfOrderSequenceNumber
    }
}

#[inline(always)]
fn refusal_before(shard: &Shard, append: &Append, topic: &TopicRef) -> Option<Duration> {
    if shard.refused_first_batches.borrow().is_empty() {
        return None;
    }
    find_refusal(shard, append, topic)
}

#[cold]
fn find_refusal(shard: &Shard, append: &Append, topic: &TopicRef) -> Option<Duration> {
    let batch = append.header();
    let key = ProducerPartition::new(batch, topic, append.id.index);
    let mut refused = shard.refused_first_batches.borrow_mut();
    refused.refusal_before(key, batch.base_sequence, clock::latest())
}

fn remember_refusal(
    shard: &Shard,
    batch: &BatchHeader,
    topic: &TopicRef,
    partition: i32,
    error: ErrorCode,
) {
    if error.is_retriable() && batch.has_producer_id() && batch.base_sequence == 0 {
        let key = ProducerPartition::new(batch, topic, partition);
        let mut refused = shard.refused_first_batches.borrow_mut();
        refused.insert(key, clock::latest());
    }
}
