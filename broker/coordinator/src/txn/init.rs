//! Handles `InitProducerId` for a transactional id: assigns a producer id and an epoch that fences
//! the previous producer. Pure.

use protocol::error_code::ErrorCode;
use storage::log::producer_state::producer::is_reserved_epoch;

use crate::machine::{Decision, Now, OUT_OF_MEMORY};
use crate::txn::transaction::{ProducerIdentity, Topics, TransactionMetadata, TransactionState};
use crate::txn::transactions::Transactions;

/// A producer's request for a producer id and an epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InitRequest {
    pub transactional_id: String,
    pub timeout_ms: i32,
    /// The producer's current id and epoch, sent to recover from an error. The recovery succeeds
    /// only if no other producer has replaced it (KIP-360).
    pub expected: Option<ProducerIdentity>,
}

/// The outcome of an [`InitRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InitOutcome {
    Ready(ProducerIdentity),
    /// The caller must allocate a new producer id and call again.
    NeedsProducerId,
    Rejected(ErrorCode),
}

impl Transactions {
    /// Handles `InitProducerId`. `fresh_id` is an unused producer id, passed after
    /// `NeedsProducerId`.
    pub fn init(
        &mut self,
        request: &InitRequest,
        fresh_id: Option<i64>,
        now: Now,
    ) -> Decision<Self, InitOutcome> {
        let reject = |error| Decision::only(InitOutcome::Rejected(error));
        let id = &request.transactional_id;
        let Some(metadata) = self.by_id.get(id) else {
            if self.by_id.len() >= self.settings.ids_max {
                return reject(ErrorCode::PolicyViolation);
            }
            if self.refuses_new_state {
                return reject(OUT_OF_MEMORY);
            }
            let Some(producer_id) = fresh_id else {
                return Decision::only(InitOutcome::NeedsProducerId);
            };
            let metadata = TransactionMetadata::new(producer_id, request.timeout_ms, now.wall_ms);
            return self.ready(id, metadata, now);
        };
        if request
            .expected
            .is_some_and(|expected| !is_known(metadata, expected))
        {
            return reject(ErrorCode::ProducerFenced);
        }
        match metadata.state {
            TransactionState::PrepareCommit | TransactionState::PrepareAbort => {
                reject(ErrorCode::ConcurrentTransactions)
            }
            TransactionState::Ongoing => {
                // The new producer retries until the old producer's transaction is aborted.
                let mut aborted = metadata.fenced(now.wall_ms);
                if request.expected.is_none() {
                    aborted.last_epoch = None;
                }
                let retry = InitOutcome::Rejected(ErrorCode::ConcurrentTransactions);
                Self::record(id, aborted, retry)
            }
            TransactionState::Empty
            | TransactionState::CompleteCommit
            | TransactionState::CompleteAbort => {
                match next_identity(metadata, request.expected, fresh_id) {
                    Ok(next) => {
                        let metadata = initialized(metadata, next, request.timeout_ms, now.wall_ms);
                        self.ready(id, metadata, now)
                    }
                    Err(outcome) => Decision::only(outcome),
                }
            }
        }
    }

    fn ready(
        &mut self,
        id: &str,
        metadata: TransactionMetadata,
        now: Now,
    ) -> Decision<Self, InitOutcome> {
        self.expire_at
            .get_or_insert(now.monotonic + self.settings.expire_interval);
        let outcome = InitOutcome::Ready(metadata.producer);
        Self::record(id, metadata, outcome)
    }
}

/// Whether `expected` has the current producer id, or the other id of a rotation.
fn is_known(metadata: &TransactionMetadata, expected: ProducerIdentity) -> bool {
    expected.id == metadata.producer.id
        || metadata.was_rotated_from(expected)
        || metadata.is_rotating_to(expected)
}

/// The producer's new id and epoch, and its previous epoch.
#[derive(Debug, Clone, Copy)]
struct Next {
    producer: ProducerIdentity,
    last_epoch: Option<i16>,
}

fn next_identity(
    metadata: &TransactionMetadata,
    expected: Option<ProducerIdentity>,
    fresh_id: Option<i64>,
) -> Result<Next, InitOutcome> {
    let current = metadata.producer;
    let is_current = expected.is_none_or(|expected| expected.epoch == current.epoch);
    // The producer has missed the last bump, because its transaction timed out or a response was
    // lost, and no other producer has initialized since.
    let is_behind = expected
        .zip(metadata.last_epoch)
        .is_some_and(|(expected, last_epoch)| {
            expected.epoch == last_epoch || metadata.was_rotated_from(expected)
        });
    if (is_current && metadata.is_epoch_exhausted())
        || (is_behind && is_reserved_epoch(current.epoch))
    {
        let id = fresh_id.ok_or(InitOutcome::NeedsProducerId)?;
        return Ok(Next {
            producer: ProducerIdentity { id, epoch: 0 },
            last_epoch: expected.map(|_| current.epoch),
        });
    }
    if is_current && let Some(epoch) = current.epoch.checked_add(1) {
        return Ok(Next {
            producer: ProducerIdentity { epoch, ..current },
            last_epoch: expected.map(|_| current.epoch),
        });
    }
    if is_behind {
        return Ok(Next {
            producer: current,
            last_epoch: metadata.last_epoch,
        });
    }
    Err(InitOutcome::Rejected(ErrorCode::ProducerFenced))
}

fn initialized(
    metadata: &TransactionMetadata,
    next: Next,
    timeout_ms: i32,
    now_ms: i64,
) -> TransactionMetadata {
    // A request that repeats a rotation may itself be retried.
    let previous_producer_id = if next.producer == metadata.producer {
        metadata.previous_producer_id
    } else {
        Some(metadata.producer.id)
    };
    TransactionMetadata {
        producer: next.producer,
        previous_producer_id,
        last_epoch: next.last_epoch,
        timeout_ms,
        topics: Topics::new(),
        started_ms: None,
        ..metadata.transition_to(TransactionState::Empty, now_ms)
    }
}
