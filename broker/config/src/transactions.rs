//! The settings of the transaction coordinator. Pure.

use std::time::Duration;

use super::effective::Reader;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionSettings {
    /// Maximum transaction timeout that a producer may request.
    pub timeout_ms_max: i32,
    /// Maximum number of transactional ids per partition of the transaction state topic.
    pub ids_max: usize,
    pub id_expiration: Duration,
    /// Interval between checks for timed-out transactions.
    pub abort_interval: Duration,
    /// Interval between checks for expired transactional ids.
    pub expire_interval: Duration,
    /// How long adding a partition waits for the previous transaction to complete.
    pub add_partitions_wait_max: Duration,
    /// Whether the writes of older clients are verified against their transaction.
    pub verifies_partitions: bool,
}

impl TransactionSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        Self {
            timeout_ms_max: read.i32("transaction.max.timeout.ms"),
            ids_max: usize::try_from(read.long("millrace.transactional.ids.per.coordinator.max"))
                .unwrap_or(usize::MAX),
            id_expiration: read.duration("transactional.id.expiration.ms"),
            abort_interval: read
                .duration("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
            expire_interval: read
                .duration("transaction.remove.expired.transaction.cleanup.interval.ms"),
            add_partitions_wait_max: read.duration("add.partitions.to.txn.retry.backoff.max.ms"),
            verifies_partitions: read.bool("transaction.partition.verification.enable"),
        }
    }
}
