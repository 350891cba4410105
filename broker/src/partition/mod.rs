//! A partition on the shard that owns it: its log, and its role as leader or follower. Shell.
//!
//! This is the fourth step of the produce and fetch paths in `broker/README.md`.

pub(crate) mod activities;
pub(crate) mod config;
mod conflicts;
pub(crate) mod followers;
mod handover;
mod known_open;
mod leader_period;
mod pending;
mod role;
mod state;
pub(crate) mod table;
#[cfg(test)]
mod tests;
mod transaction;

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::fetch::EpochEndOffset;
use protocol::records::ValidBatch;
use runtime::clock;
use runtime::watermark::Watermark;
use storage::log::indexes::aborted::AbortedTransaction;
use storage::log::producer_state::transactions::Marker;
use storage::log::{
    AppendError, Appended, Log, LogSlice, Origin, ReadError, SequenceError, StartOffsetError,
    TimestampOffset, TruncateError,
};

pub(crate) use self::pending::{PendingAppends, Until};
use self::role::ReplicaRole;
pub(crate) use self::role::{CommitRules, Leadership};
pub(crate) use self::state::{Access, ReplicaState};
pub(crate) use self::transaction::{Admission, TransactionStatus};
use crate::load::counters::PartitionCounter;

/// A partition that this broker has a replica of.
#[derive(Debug)]
pub(crate) struct Partition {
    log: Rc<Log>,
    role: ReplicaRole,
    /// When [`Self::restart_at`] was last called.
    restarted_at: Cell<Option<Duration>>,
    pub(crate) load: PartitionCounter,
}

/// `isolation.level`: which transactional records a fetch may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Isolation {
    ReadUncommitted,
    /// Only records before the first open transaction.
    ReadCommitted,
    /// For followers: includes records above the high watermark.
    LogEnd,
}

impl Isolation {
    /// Parses the isolation level of a request.
    ///
    /// # Errors
    /// `UNKNOWN_SERVER_ERROR` for any level other than 0 and 1, as in Kafka.
    pub(crate) fn from_level(level: i8) -> Result<Self, ErrorCode> {
        match level {
            0 => Ok(Self::ReadUncommitted),
            1 => Ok(Self::ReadCommitted),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }
}

/// The offsets that consumers may read: from the log's start to before the high watermark, or to
/// before the last stable offset.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Bounds {
    pub(crate) high_watermark: i64,
    pub(crate) last_stable_offset: i64,
    pub(crate) log_start_offset: i64,
    pub(crate) log_end_offset: i64,
}

impl Bounds {
    /// First offset that is not to be read at this isolation level.
    pub(crate) fn readable_end(&self, isolation: Isolation) -> i64 {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark,
            Isolation::ReadCommitted => self.last_stable_offset,
            Isolation::LogEnd => self.log_end_offset,
        }
    }
}

impl Partition {
    /// Creates a partition that this broker leads as the only replica, until [`Partition::become_leader_or_follower`]
    /// applies its assignment.
    pub(crate) fn new(log: Rc<Log>, leader_epoch: i32) -> Self {
        // The log's snapshot may have producers that have expired since.
        log.expire_producers(clock::now_ms());
        let role = ReplicaRole::alone(leader_epoch);
        let load = PartitionCounter::default();
        Self {
            log,
            role,
            restarted_at: Cell::default(),
            load,
        }
    }

    /// Empties a follower's log, so that it continues at `offset`. It knows no producer of the records before that.
    pub(crate) async fn restart_at(&self, offset: i64) -> Result<(), TruncateError> {
        self.restarted_at.set(Some(clock::latest()));
        self.log.restart_at(offset).await
    }

    pub(crate) fn has_restarted_since(&self, time: Duration) -> bool {
        self.restarted_at.get().is_some_and(|at| at > time)
    }

    pub(crate) fn log(&self) -> &Rc<Log> {
        &self.log
    }

    /// First offset that consumers may not read yet.
    pub(crate) fn high_watermark(&self) -> &Watermark {
        self.log.high_watermark()
    }

    pub(crate) fn bounds(&self) -> Bounds {
        let bounds = Bounds {
            high_watermark: self.high_watermark().get(),
            last_stable_offset: self.log.last_stable().get(),
            log_start_offset: self.log.earliest_offset(),
            log_end_offset: self.log.end_offset(),
        };
        assert!(
            bounds.last_stable_offset <= bounds.high_watermark
                && bounds.high_watermark <= bounds.log_end_offset,
            "last stable offset <= high watermark <= log end offset: {bounds:?}"
        );
        bounds
    }

    /// First offset that is not to be read at this isolation level.
    pub(crate) fn readable_end(&self, isolation: Isolation) -> &Watermark {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark(),
            Isolation::ReadCommitted => self.log.last_stable(),
            Isolation::LogEnd => self.log.appended(),
        }
    }

    /// Appends one validated batch; it is acknowledged when the high watermark has passed it.
    ///
    /// # Errors
    /// The Kafka error code for the log's rejection.
    #[inline(always)]
    pub(crate) fn append(
        &self,
        records: &[u8],
        batch: &ValidBatch,
        now_ms: i64,
    ) -> Result<Appended, ErrorCode> {
        self.state().check(Access::Write)?;
        if !self.log.take_space(records.len()) {
            ReplicaState::FullLeader.check(Access::Produce)?;
        }
        let appended = self.log.append(
            Origin::Client {
                batch: records,
                valid: batch,
                leader_epoch: self.leader_epoch(),
            },
            now_ms,
        );
        appended.map_err(|error| self.append_error(&error))
    }

    /// Appends a transaction marker, which ends a producer's transaction in this partition. It takes effect when the
    /// high watermark has passed it.
    ///
    /// # Errors
    /// The Kafka error code for the log's rejection.
    pub(crate) fn append_marker(
        &self,
        marker: &Marker,
        now_ms: i64,
    ) -> Result<Appended, ErrorCode> {
        self.state().check(Access::Write)?;
        let appended = self.log.append(
            Origin::Coordinator {
                marker,
                leader_epoch: self.leader_epoch(),
            },
            now_ms,
        );
        appended.map_err(|error| self.append_error(&error))
    }

    /// Reads whole batches below the high watermark, starting with the one that contains `offset`.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE`, or `KAFKA_STORAGE_ERROR` if the log is offline.
    pub(crate) async fn read(
        &self,
        offset: i64,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<LogSlice, ErrorCode> {
        let end_offset = self.high_watermark().get();
        self.read_before(end_offset, offset, bytes_max, at_least_one)
            .await
    }

    /// Reads for a follower, including records that are not committed or not yet durable here.
    ///
    /// # Errors
    /// As [`Partition::read`].
    pub(crate) async fn read_to_end(
        &self,
        offset: i64,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<LogSlice, ErrorCode> {
        let end_offset = self.log.end_offset();
        self.read_before(end_offset, offset, bytes_max, at_least_one)
            .await
    }

    /// Reads for a `read_committed` consumer, up to the last stable offset. Also returns the aborted transactions,
    /// whose records the client skips.
    ///
    /// # Errors
    /// As [`Partition::read`].
    pub(crate) async fn read_committed(
        &self,
        offset: i64,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<(LogSlice, Vec<AbortedTransaction>), ErrorCode> {
        let end_offset = self.log.last_stable().get();
        let slice = self
            .read_before(end_offset, offset, bytes_max, at_least_one)
            .await?;
        if slice.is_empty() {
            return Ok((slice, Vec::new()));
        }
        let aborted = self
            .log
            .aborted_transactions(offset, slice.end_offset)
            .await;
        if offset < self.log.start_offset() {
            // The slice stays readable after its segment is deleted, but its aborted transactions do not.
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let aborted = aborted.map_err(|error| self.read_error(&error))?;
        Ok((slice, aborted))
    }

    async fn read_before(
        &self,
        end_offset: i64,
        offset: i64,
        bytes_max: usize,
        at_least_one: bool,
    ) -> Result<LogSlice, ErrorCode> {
        let read = self
            .log
            .read(offset, bytes_max, end_offset, at_least_one)
            .await;
        read.map_err(|error| self.read_error(&error))
    }

    /// Durably deletes the records before an offset, and returns the new log start offset.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE` beyond the high watermark, or `KAFKA_STORAGE_ERROR`.
    pub(crate) async fn delete_records(&self, before: i64) -> Result<i64, ErrorCode> {
        let advanced = self.log.advance_start_offset(before).await;
        advanced.map_err(|error| match error {
            StartOffsetError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            StartOffsetError::Io(_) | StartOffsetError::StorageFailed => {
                if !self.log.is_deleted() {
                    tracing::error!(partition = %self.log.id(), "failed to delete records: {error}");
                }
                ErrorCode::KafkaStorageError
            }
        })
    }

    /// Returns the diverging epoch (KIP-595) if the client has reached `offset` in `epoch`, but that epoch ended
    /// earlier in this log. An epoch of `-1` skips the check.
    ///
    /// # Errors
    /// `OFFSET_OUT_OF_RANGE` if the epoch is unknown.
    pub(crate) fn divergence(
        &self,
        epoch: i32,
        offset: i64,
    ) -> Result<Option<EpochEndOffset>, ErrorCode> {
        if epoch < 0 {
            return Ok(None);
        }
        let (found_epoch, end_offset) = self
            .end_offset_for_epoch(epoch)
            .ok_or(ErrorCode::OffsetOutOfRange)?;
        let diverges = found_epoch < epoch || end_offset < offset;
        Ok(diverges.then_some(EpochEndOffset {
            epoch: found_epoch,
            end_offset,
        }))
    }

    /// Validates the client's current leader epoch (KIP-320).
    ///
    /// # Errors
    /// `FENCED_LEADER_EPOCH` for an older one, `UNKNOWN_LEADER_EPOCH` for a newer one.
    pub(crate) fn check_leader_epoch(&self, claimed: i32) -> Result<(), ErrorCode> {
        check_epoch(claimed, self.leader_epoch())
    }

    pub(crate) fn leader_epoch(&self) -> i32 {
        self.role.leader_epoch()
    }

    /// The first readable record at or after `timestamp`.
    ///
    /// # Errors
    /// `KAFKA_STORAGE_ERROR`: the log cannot be read.
    pub(crate) async fn offset_for_timestamp(
        &self,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<Option<TimestampOffset>, ErrorCode> {
        let found = self.log.offset_for_timestamp(timestamp).await;
        self.readable(found, isolation)
    }

    /// The readable record with the largest timestamp.
    ///
    /// # Errors
    /// `KAFKA_STORAGE_ERROR`: the log cannot be read.
    pub(crate) async fn offset_of_max_timestamp(
        &self,
        isolation: Isolation,
    ) -> Result<Option<TimestampOffset>, ErrorCode> {
        let found = self.log.max_timestamp().await;
        self.readable(found, isolation)
    }

    fn readable(
        &self,
        found: Result<Option<TimestampOffset>, ReadError>,
        isolation: Isolation,
    ) -> Result<Option<TimestampOffset>, ErrorCode> {
        let end = self.readable_end(isolation).get();
        let found = found.map_err(|error| self.read_error(&error))?;
        Ok(found.filter(|found| found.offset < end))
    }

    #[cold]
    fn read_error(&self, error: &ReadError) -> ErrorCode {
        match error {
            ReadError::OutOfRange { .. } => ErrorCode::OffsetOutOfRange,
            // retriable: another replica takes over
            ReadError::Corrupt { .. } if self.has_other_isr_member() => {
                ErrorCode::KafkaStorageError
            }
            // The topic was deleted, or the replica reassigned, during the read.
            ReadError::Io(_) if self.log.is_deleted() => ErrorCode::KafkaStorageError,
            ReadError::Io(_) => {
                tracing::error!(partition = %self.log.id(), "read failed: {error}");
                ErrorCode::KafkaStorageError
            }
            ReadError::Unsearchable { .. } => {
                tracing::warn!(partition = %self.log.id(), "read failed: {error}");
                ErrorCode::CorruptMessage
            }
            // No retry will help, and this is the only error code on which clients give up.
            ReadError::Corrupt { .. } => {
                tracing::error!(
                    partition = %self.log.id(),
                    "read failed: {error}; `millrace log verify` says what is lost, `millrace log repair` drops it"
                );
                ErrorCode::CorruptMessage
            }
        }
    }

    fn has_other_isr_member(&self) -> bool {
        let isr_size = self.with_followers(|followers, _| followers.isr().members.len());
        !self.is_led_here() || isr_size > Some(1)
    }

    /// Maps an append error to its Kafka error code.
    #[cold]
    fn append_error(&self, error: &AppendError) -> ErrorCode {
        match error {
            AppendError::Sequence(SequenceError::OutOfOrder { .. }) => {
                ErrorCode::OutOfOrderSequenceNumber
            }
            AppendError::Sequence(SequenceError::StaleEpoch { .. }) => {
                ErrorCode::InvalidProducerEpoch
            }
            AppendError::Sequence(SequenceError::OutsideTransaction { .. }) => {
                ErrorCode::InvalidTxnState
            }
            AppendError::Sequence(SequenceError::StaleCoordinator { .. }) => {
                ErrorCode::TransactionCoordinatorFenced
            }
            // Every client retries this, and none looks for another leader.
            AppendError::TooManyProducers => ErrorCode::NotEnoughReplicas,
            AppendError::Corrupt(_) => ErrorCode::CorruptMessage,
            AppendError::NotNext { .. } => ErrorCode::UnknownServerError,
            AppendError::BatchTooLarge { .. } => ErrorCode::MessageTooLarge,
            // retriable: space is freed, or the broker restarts
            AppendError::JournalFull
            | AppendError::DiskFull
            | AppendError::Truncating
            | AppendError::Closing => ErrorCode::KafkaStorageError,
            AppendError::StorageFailed => self.offline_error(),
        }
    }

    /// The error code for a log that accepts no more writes, and whose appended records may never become durable.
    fn offline_error(&self) -> ErrorCode {
        let leads = self.is_led_here() && !self.role.has_moved();
        match (self.log.is_deleted(), leads) {
            (false, _) => ErrorCode::KafkaStorageError,
            (true, true) => ErrorCode::UnknownTopicOrPartition,
            // the replica has moved to another broker or shard, perhaps with what was appended
            (true, false) => ErrorCode::NotLeaderOrFollower,
        }
    }

    /// The largest epoch not above `epoch` and the offset at which it ended (KIP-101).
    pub(crate) fn end_offset_for_epoch(&self, epoch: i32) -> Option<(i32, i64)> {
        if epoch == self.leader_epoch() {
            return Some((epoch, self.log.end_offset()));
        }
        self.log.end_offset_for_epoch(epoch)
    }
}

/// Implements [`Partition::check_leader_epoch`]; `-1` skips the check.
pub(crate) fn check_epoch(claimed: i32, current: i32) -> Result<(), ErrorCode> {
    match claimed {
        -1 => Ok(()),
        _ if claimed < current => Err(ErrorCode::FencedLeaderEpoch),
        _ if claimed > current => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}
