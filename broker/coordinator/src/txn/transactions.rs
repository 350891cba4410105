//! The transactional ids of one partition of `__transaction_state`. Pure: replayed records change
//! the state, and the sibling modules make the decisions.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::Settings;
use foldhash::HashMap;
use metadata::image::ClusterImage;
use protocol::codec::DecodeError;
use protocol::error_code::ErrorCode;

use crate::machine::{Decision, EncodedRecord, Machine, Now, Replay, Transaction};
use crate::txn::record::TransactionRecord;
use crate::txn::transaction::{
    ProducerIdentity, Topics, TransactionMetadata, TransactionState, TransactionVersion,
};

/// An action that the shell executes once the records are durable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The transaction is prepared. The shell writes its markers and then completes it.
    WriteMarkers(Prepared),
    /// A transaction is complete, so requests that wait to start the next one may retry.
    Completed { transactional_id: String },
}

/// A transaction in the `PrepareCommit` or `PrepareAbort` state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prepared {
    pub transactional_id: String,
    /// The producer id and epoch that the markers carry.
    pub producer: ProducerIdentity,
    pub committed: bool,
    pub topics: Topics,
    pub version: TransactionVersion,
}

impl Prepared {
    /// Returns `None` if the transaction is not prepared.
    pub(crate) fn of(transactional_id: &str, metadata: &TransactionMetadata) -> Option<Self> {
        Some(Self {
            transactional_id: transactional_id.to_owned(),
            producer: metadata.producer,
            committed: metadata.state.prepared()?,
            topics: metadata.topics.clone(),
            version: metadata.version,
        })
    }
}

/// The settings that the rules need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TransactionSettings {
    pub(crate) ids_max: usize,
    pub(crate) id_expiration_ms: i64,
    pub(crate) abort_interval: Duration,
    pub(crate) expire_interval: Duration,
}

/// The transaction coordinator's state machine for one partition.
#[derive(Debug)]
pub struct Transactions {
    pub(crate) settings: TransactionSettings,
    pub(crate) by_id: HashMap<String, TransactionMetadata>,
    /// The number of ongoing transactions. A partition without any needs no timeout check.
    ongoing_count: usize,
    /// Ids that were prepared at load time and whose markers no task is writing yet.
    pub(crate) to_resume: Vec<String>,
    /// When ongoing transactions are next checked for timeouts.
    pub(crate) abort_at: Option<Duration>,
    /// When transactional ids are next checked for expiration.
    pub(crate) expire_at: Option<Duration>,
    pub(crate) refuses_new_state: bool,
}

impl Transactions {
    pub fn id_count(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn with_settings(settings: TransactionSettings) -> Self {
        Self {
            settings,
            by_id: HashMap::default(),
            ongoing_count: 0,
            to_resume: Vec::new(),
            abort_at: None,
            expire_at: None,
            refuses_new_state: false,
        }
    }

    pub(crate) fn has_ongoing(&self) -> bool {
        self.ongoing_count > 0
    }

    /// Returns the metadata of a transactional id after validating the producer id and epoch.
    ///
    /// # Errors
    /// `INVALID_PRODUCER_ID_MAPPING` or `PRODUCER_FENCED`.
    pub(crate) fn of_producer(
        &self,
        transactional_id: &str,
        producer: ProducerIdentity,
    ) -> Result<&TransactionMetadata, ErrorCode> {
        let metadata = self.by_id.get(transactional_id);
        let metadata = metadata.ok_or(ErrorCode::InvalidProducerIdMapping)?;
        if metadata.producer.id != producer.id {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if metadata.producer.epoch != producer.epoch {
            return Err(ErrorCode::ProducerFenced);
        }
        Ok(metadata)
    }

    /// Returns a decision that persists the new metadata, and writes markers if it is prepared.
    pub(crate) fn record<R>(
        transactional_id: &str,
        metadata: TransactionMetadata,
        response: R,
    ) -> Decision<Self, R> {
        let prepared = Prepared::of(transactional_id, &metadata);
        let record = TransactionRecord {
            transactional_id: transactional_id.to_owned(),
            metadata: Some(metadata),
        };
        let mut decision = Decision::with(vec![record], response);
        decision.effects.extend(prepared.map(Effect::WriteMarkers));
        decision
    }
}

fn is_ongoing(metadata: Option<&TransactionMetadata>) -> bool {
    metadata.is_some_and(|metadata| metadata.state == TransactionState::Ongoing)
}

/// Checks a decision of this coordinator. The rules keep these invariants for any state that was loaded and any request.
fn assert_transition(before: Option<&TransactionMetadata>, after: Option<&TransactionMetadata>) {
    let from = before.map(|metadata| metadata.state);
    let to = after.map(|metadata| metadata.state);
    assert!(
        TransactionState::is_valid_transition(from, to),
        "a transaction cannot go from {from:?} to {to:?}"
    );
    if let (Some(before), Some(after)) = (before, after) {
        // A new producer id starts at epoch 0.
        assert!(
            after.producer.epoch == 0 || after.producer.epoch >= before.producer.epoch,
            "the epoch of a producer never falls"
        );
        assert!(
            to != Some(TransactionState::Ongoing) || after.contains_all(&before.topics),
            "an ongoing transaction keeps its partitions"
        );
    }
}

impl Machine for Transactions {
    type Record = TransactionRecord;
    type Effect = Effect;

    fn new(settings: &Settings, _: &Arc<ClusterImage>) -> Self {
        let transactions = &settings.transactions;
        let millis = transactions.id_expiration.as_millis();
        Self::with_settings(TransactionSettings {
            ids_max: transactions.ids_max,
            id_expiration_ms: i64::try_from(millis).unwrap_or(i64::MAX),
            abort_interval: transactions.abort_interval,
            expire_interval: transactions.expire_interval,
        })
    }

    fn encode(record: &TransactionRecord) -> EncodedRecord {
        record.encode()
    }

    fn encode_for(record: &TransactionRecord, metadata_version: i16) -> EncodedRecord {
        record.encode_for(metadata_version)
    }

    fn decode(
        key: &Bytes,
        value: Option<&Bytes>,
    ) -> Result<Option<TransactionRecord>, DecodeError> {
        TransactionRecord::decode(key, value)
    }

    fn replay(
        &mut self,
        record: TransactionRecord,
        _transaction: Option<Transaction>,
        when: Replay,
    ) {
        if when == Replay::Live {
            let before = self.by_id.get(&record.transactional_id);
            assert_transition(before, record.metadata.as_ref());
        }
        let begins = is_ongoing(record.metadata.as_ref());
        let before = match record.metadata {
            Some(metadata) => self.by_id.insert(record.transactional_id, metadata),
            None => self.by_id.remove(&record.transactional_id),
        };
        self.ongoing_count += usize::from(begins);
        self.ongoing_count -= usize::from(is_ongoing(before.as_ref()));
    }

    /// No transaction writes to this topic.
    fn end_transaction(&mut self, _transaction: Transaction, _committed: bool) {}

    fn loaded(&mut self, now: Now, _image: &ClusterImage) {
        let prepared = |metadata: &TransactionMetadata| metadata.state.prepared().is_some();
        let ids = self.by_id.iter();
        let decided = ids.filter(|(_, metadata)| prepared(metadata));
        self.to_resume = decided.map(|(id, _)| id.clone()).collect();
        self.to_resume.sort_unstable(); // so that the simulation is reproducible
        self.schedule_sweeps(now.monotonic);
    }

    fn next_deadline(&mut self) -> Option<Duration> {
        if !self.to_resume.is_empty() {
            return Some(Duration::ZERO);
        }
        [self.abort_at, self.expire_at].into_iter().flatten().min()
    }

    fn expire(&mut self, now: Now, _image: &ClusterImage) -> Decision<Self, ()> {
        self.sweep(now)
    }

    fn reached_limit(&self) -> Option<&'static str> {
        (self.by_id.len() >= self.settings.ids_max)
            .then_some("millrace.transactional.ids.per.coordinator.max")
    }

    fn refuse_new_state(&mut self, refuses: bool) {
        self.refuses_new_state = refuses;
    }

    fn abandon(&mut self) -> Vec<Effect> {
        Vec::new()
    }

    fn on_write_failure(_effect: Effect) -> Option<Effect> {
        None
    }
}
