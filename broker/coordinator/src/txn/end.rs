//! Ends transactions. The producer (`EndTxn`) or fencing decides the result, and the transaction
//! completes when its markers are written. Pure.
//!
//! With KIP-890 the decision bumps the epoch, so a retry is recognized by its previous epoch.
//! Without it, a retry is recognized by the state alone.

use protocol::error_code::ErrorCode;
use storage::log::producer_state::producer::is_reserved_epoch;

use crate::machine::{Decision, Now};
use crate::txn::transaction::{
    ProducerIdentity, Topics, TransactionMetadata, TransactionState, TransactionVersion,
};
use crate::txn::transactions::{Effect, Prepared, Transactions};

/// A producer's request to commit or abort its transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndRequest {
    pub transactional_id: String,
    pub producer: ProducerIdentity,
    pub committed: bool,
    pub version: TransactionVersion,
}

/// The outcome of an [`EndRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EndOutcome {
    /// This request ended the transaction. Holds the producer id and epoch to use from now on.
    Decided(ProducerIdentity),
    /// As `Decided`, for the retry of an earlier request.
    DecidedBefore(ProducerIdentity),
    /// The caller must allocate a new producer id and call again.
    NeedsProducerId,
    Rejected(ErrorCode),
}

/// The action that a request requires in the current state.
enum Action {
    Decide,
    /// The transaction wrote nothing. With KIP-890 the epoch is still bumped.
    DecideEmpty,
    Repeat,
    Reject(ErrorCode),
}

impl Transactions {
    /// Handles `EndTxn`. `fresh_id` is an unused producer id, passed after `NeedsProducerId`.
    pub fn end(
        &mut self,
        request: &EndRequest,
        fresh_id: Option<i64>,
        now: Now,
    ) -> Decision<Self, EndOutcome> {
        let reject = |error| Decision::only(EndOutcome::Rejected(error));
        let id = &request.transactional_id;
        let Some(metadata) = self.by_id.get(id) else {
            return reject(ErrorCode::InvalidProducerIdMapping);
        };
        let action = match request.version {
            TransactionVersion::Classic => classic_action(metadata, request),
            TransactionVersion::EpochBump => epoch_bump_action(metadata, request),
        };
        let is_empty = match action {
            Action::Reject(error) => return reject(error),
            Action::Repeat => {
                return Decision::only(EndOutcome::DecidedBefore(metadata.producer));
            }
            Action::Decide => false,
            Action::DecideEmpty => true,
        };
        let bumps = request.version == TransactionVersion::EpochBump;
        let mut next = metadata.decided(request.committed, request.version, now.wall_ms);
        if is_empty {
            next.started_ms = Some(now.wall_ms);
        }
        let mut identity = next.producer;
        if bumps && metadata.is_epoch_exhausted() {
            let Some(id) = fresh_id else {
                return Decision::only(EndOutcome::NeedsProducerId);
            };
            next.next_producer_id = Some(id);
            identity = ProducerIdentity { id, epoch: 0 };
        }
        Self::record(id, next, EndOutcome::Decided(identity))
    }

    /// Whether this transaction still waits for its markers.
    pub fn is_prepared(&self, prepared: &Prepared) -> bool {
        self.prepared_metadata(prepared).is_some()
    }

    fn prepared_metadata(&self, prepared: &Prepared) -> Option<&TransactionMetadata> {
        self.by_id
            .get(&prepared.transactional_id)
            .filter(|metadata| {
                metadata.state.prepared() == Some(prepared.committed)
                    && metadata.producer == prepared.producer
                    && metadata.version == prepared.version
                    && metadata.topics == prepared.topics
            })
    }

    /// Records the completion of a prepared transaction after its markers are written.
    pub fn complete(&mut self, prepared: &Prepared, now: Now) -> Decision<Self, ()> {
        let id = &prepared.transactional_id;
        let Some(metadata) = self.prepared_metadata(prepared) else {
            return Decision::only(());
        };
        let mut decision =
            Self::record(id, metadata.completed(prepared.committed, now.wall_ms), ());
        decision.effects.push(Effect::Completed {
            transactional_id: id.clone(),
        });
        decision
    }
}

/// Kafka's state transitions for transactions that keep the epoch (versions 0 and 1).
fn classic_action(metadata: &TransactionMetadata, request: &EndRequest) -> Action {
    if metadata.producer.id != request.producer.id {
        return Action::Reject(ErrorCode::InvalidProducerIdMapping);
    }
    if metadata.producer.epoch != request.producer.epoch {
        return Action::Reject(ErrorCode::ProducerFenced);
    }
    match (metadata.state, request.committed) {
        (TransactionState::Ongoing, _) => Action::Decide,
        (TransactionState::CompleteCommit, true) | (TransactionState::CompleteAbort, false) => {
            Action::Repeat
        }
        (TransactionState::PrepareCommit, true) | (TransactionState::PrepareAbort, false) => {
            Action::Reject(ErrorCode::ConcurrentTransactions)
        }
        (
            TransactionState::Empty
            | TransactionState::CompleteCommit
            | TransactionState::CompleteAbort
            | TransactionState::PrepareCommit
            | TransactionState::PrepareAbort,
            _,
        ) => Action::Reject(ErrorCode::InvalidTxnState),
    }
}

/// Kafka's state transitions for transactions that bump the epoch (version 2).
fn epoch_bump_action(metadata: &TransactionMetadata, request: &EndRequest) -> Action {
    if metadata.state.prepared().is_some() {
        // The request is a retry or belongs to the next transaction. The client retries both.
        return Action::Reject(ErrorCode::ConcurrentTransactions);
    }
    let (current, claimed) = (metadata.producer, request.producer);
    let is_current = claimed.epoch == current.epoch;
    let before_bump = claimed.epoch.checked_add(1) == Some(current.epoch);
    let before_rotation = metadata.was_rotated_from(claimed);
    if current.id != claimed.id && !before_rotation {
        return Action::Reject(ErrorCode::InvalidProducerIdMapping);
    }
    let is_repeated = match metadata.state {
        TransactionState::CompleteCommit | TransactionState::CompleteAbort => {
            // If the transaction kept its epoch, the previous one belongs to a fenced producer.
            metadata.version == TransactionVersion::EpochBump && (before_bump || before_rotation)
        }
        TransactionState::Empty
        | TransactionState::Ongoing
        | TransactionState::PrepareCommit
        | TransactionState::PrepareAbort => false,
    };
    if !is_repeated && !is_current {
        return Action::Reject(ErrorCode::ProducerFenced);
    }
    match (metadata.state, request.committed) {
        (TransactionState::Ongoing, _) => Action::Decide,
        // The producer was fenced at its last epoch. An empty transaction rotates the producer id.
        (TransactionState::CompleteAbort, false) if is_reserved_epoch(current.epoch) => {
            Action::DecideEmpty
        }
        (TransactionState::CompleteCommit, true) | (TransactionState::CompleteAbort, false)
            if is_repeated =>
        {
            Action::Repeat
        }
        (
            TransactionState::Empty
            | TransactionState::CompleteCommit
            | TransactionState::CompleteAbort,
            false,
        ) if !is_repeated => Action::DecideEmpty,
        (
            TransactionState::Empty
            | TransactionState::CompleteCommit
            | TransactionState::CompleteAbort
            | TransactionState::PrepareCommit
            | TransactionState::PrepareAbort,
            _,
        ) => Action::Reject(ErrorCode::InvalidTxnState),
    }
}

impl TransactionMetadata {
    fn decided(&self, committed: bool, version: TransactionVersion, now_ms: i64) -> Self {
        let mut next = self.transition_to(TransactionState::prepare(committed), now_ms);
        if version == TransactionVersion::EpochBump {
            // The largest epoch is reserved for this bump.
            next.producer.epoch = self.producer.epoch.saturating_add(1);
            next.last_epoch = Some(self.producer.epoch);
        }
        next.version = version;
        next
    }

    /// Returns the metadata after the coordinator aborts an ongoing transaction and fences its
    /// producer. If that reaches the reserved epoch, the next `EndTxn` or `InitProducerId` rotates
    /// the producer id, so a timeout never waits for the controller to allocate one.
    pub(crate) fn fenced(&self, now_ms: i64) -> Self {
        self.decided(false, TransactionVersion::EpochBump, now_ms)
    }

    fn completed(&self, committed: bool, now_ms: i64) -> Self {
        let state = if committed {
            TransactionState::CompleteCommit
        } else {
            TransactionState::CompleteAbort
        };
        let producer = match self.next_producer_id {
            Some(id) => ProducerIdentity { id, epoch: 0 },
            None => self.producer,
        };
        Self {
            producer,
            next_producer_id: None,
            topics: Topics::new(),
            ..self.transition_to(state, now_ms)
        }
    }
}
