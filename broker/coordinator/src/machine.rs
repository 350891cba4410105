//! The interface between the coordinator runtime and the state machine of one partition of an
//! internal topic. Pure values.
//!
//! The state machine turns a request into a [`Decision`]: records and a response. The runtime
//! replays the records, which is the only way to change durable state, and appends them to the
//! partition. It releases the response and the effects when the records are durable. A load replays
//! the same records from the log.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::Settings;
use metadata::image::ClusterImage;
use protocol::codec::DecodeError;
use protocol::error_code::ErrorCode;

/// The `metadata.version` to pass to [`Machine::encode_for`]. With a `transaction.version`, every broker loads tagged
/// fields, and transactions need them.
pub fn encoding_version(metadata_version: i16, transaction_version: i16) -> i16 {
    if transaction_version >= 1 {
        metadata_version.max(crate::codec::TAGGED_VALUES_METADATA_VERSION)
    } else {
        metadata_version
    }
}

/// The error for new state while the broker is short of memory. Clients retry it.
pub(crate) const OUT_OF_MEMORY: ErrorCode = ErrorCode::CoordinatorNotAvailable;

/// The current time. Records use the wall clock, and deadlines use the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    pub wall_ms: i64,
    /// The time since an arbitrary point in the past. It never decreases.
    pub monotonic: Duration,
}

/// The transaction that records belong to. They take effect only with its commit marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Transaction {
    pub producer_id: i64,
    pub producer_epoch: i16,
}

/// When a record is replayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replay {
    /// The record was read from the log during the load, before any request is served.
    Load,
    /// This state machine has just produced the record.
    Live,
}

/// The result of processing a request: the records to write, the effects and the response.
#[derive(Debug)]
pub struct Decision<M: Machine, R> {
    pub records: Vec<M::Record>,
    pub transaction: Option<Transaction>,
    /// The records are independent of each other, so they may be written in several batches.
    pub is_divisible: bool,
    /// Executed in order once the records are durable.
    pub effects: Vec<M::Effect>,
    pub response: R,
}

impl<M: Machine, R> Decision<M, R> {
    /// Creates a decision with a response and no state change.
    pub fn only(response: R) -> Self {
        Self {
            records: Vec::new(),
            transaction: None,
            is_divisible: false,
            effects: Vec::new(),
            response,
        }
    }

    /// Creates a decision whose records are written atomically.
    pub fn with(records: Vec<M::Record>, response: R) -> Self {
        Self {
            records,
            ..Self::only(response)
        }
    }
}

/// A record serialized for the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncodedRecord {
    pub key: Bytes,
    /// `None` for a tombstone.
    pub value: Option<Bytes>,
}

/// The state machine of one coordinator partition.
pub trait Machine: Sized + 'static {
    type Record: 'static;
    /// An action for the shell, such as sending a delayed response.
    type Effect: 'static;

    /// Creates the empty state. `startup_image` is the metadata image at broker startup.
    fn new(settings: &Settings, startup_image: &Arc<ClusterImage>) -> Self;

    fn encode(record: &Self::Record) -> EncodedRecord;

    /// Like [`Machine::encode`], but in a version that every broker of a cluster at this `metadata.version` can
    /// load.
    fn encode_for(record: &Self::Record, _metadata_version: i16) -> EncodedRecord {
        Self::encode(record)
    }

    /// Decodes a record. Returns `None` for a record type that this state machine does not use.
    ///
    /// # Errors
    /// The bytes are not a valid record of the type that the key specifies.
    fn decode(key: &Bytes, value: Option<&Bytes>) -> Result<Option<Self::Record>, DecodeError>;

    fn replay(&mut self, record: Self::Record, transaction: Option<Transaction>, when: Replay);

    /// Commits or aborts a transaction's records after its marker was written to the partition.
    fn end_transaction(&mut self, transaction: Transaction, committed: bool);

    /// Called after the whole log has been replayed and before the first request.
    fn loaded(&mut self, now: Now, image: &ClusterImage);

    /// Returns when [`Machine::expire`] must be called next, by the monotonic clock.
    fn next_deadline(&mut self) -> Option<Duration>;

    /// Like [`Machine::next_deadline`], but only for timeouts whose time clients know, not for periodic work.
    fn next_timeout(&self) -> Option<Duration> {
        None
    }

    fn expire(&mut self, now: Now, image: &ClusterImage) -> Decision<Self, ()>;

    /// Sets whether the next requests are refused if they would add state. A replay never is.
    fn refuse_new_state(&mut self, _refuses: bool) {}

    /// The name of the setting that allows no further entry in this partition, if there is one.
    fn reached_limit(&self) -> Option<&'static str> {
        None
    }

    /// Sets the current `max.message.bytes` of the coordinator's topic.
    fn limit_batch_bytes(&mut self, _bytes_max: usize) {}

    /// Called on unload. Returns the effects that fail the waiting requests.
    fn abandon(&mut self) -> Vec<Self::Effect>;

    /// Returns the replacement for an effect whose records could not be written.
    fn on_write_failure(effect: Self::Effect) -> Option<Self::Effect>;
}
