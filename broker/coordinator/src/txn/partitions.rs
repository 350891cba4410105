//! Tracks the partitions of a transaction. They are added explicitly (`AddPartitionsToTxn`) or by
//! the first write (KIP-890), and can be verified before a write. Pure.

use protocol::error_code::ErrorCode;
use storage::log::producer_state::producer::is_reserved_epoch;

use crate::machine::{Decision, Now};
use crate::txn::transaction::{
    ProducerIdentity, Topics, TransactionMetadata, TransactionState, TransactionVersion,
};
use crate::txn::transactions::Transactions;

/// A request to add partitions to a transaction, or to verify them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionsRequest {
    pub transactional_id: String,
    pub producer: ProducerIdentity,
    pub topics: Topics,
    pub version: TransactionVersion,
}

/// Whether this request or an earlier one added the partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Added {
    Now,
    /// An earlier request added them. Its record may not be durable yet, so the caller must wait
    /// for it.
    Before,
}

impl Transactions {
    /// Adds partitions, and begins the transaction if none is ongoing.
    pub fn add_partitions(
        &mut self,
        request: &PartitionsRequest,
        now: Now,
    ) -> Decision<Self, Result<Added, ErrorCode>> {
        let id = &request.transactional_id;
        let metadata = match self.undecided(request) {
            Ok(metadata) => metadata,
            Err(error) => return Decision::only(Err(error)),
        };
        let is_ongoing = metadata.state == TransactionState::Ongoing;
        if is_ongoing && metadata.contains_all(&request.topics) {
            return Decision::only(Ok(Added::Before));
        }
        if !is_ongoing && is_reserved_epoch(metadata.producer.epoch) {
            // Older coordinators assigned this epoch. A timeout could not fence its producer.
            return Decision::only(Err(ErrorCode::ProducerFenced));
        }
        let mut next = metadata.transition_to(TransactionState::Ongoing, now.wall_ms);
        if !is_ongoing {
            next.started_ms = Some(now.wall_ms);
        }
        for (topic, partitions) in &request.topics {
            let known = next.topics.entry(topic.clone()).or_default();
            known.extend(partitions);
        }
        next.version = request.version;
        self.abort_at
            .get_or_insert(now.monotonic + self.settings.abort_interval);
        Self::record(id, next, Ok(Added::Now))
    }

    /// Returns the partitions that are not in the transaction, to which the producer may not write.
    ///
    /// # Errors
    /// The producer may not write at all.
    pub fn missing_partitions(&self, request: &PartitionsRequest) -> Result<Topics, ErrorCode> {
        let known = &self.undecided(request)?.topics;
        let mut missing = request.topics.clone();
        missing.retain(|topic, partitions| {
            let known = known.get(topic);
            partitions.retain(|index| known.is_none_or(|known| !known.contains(index)));
            !partitions.is_empty()
        });
        Ok(missing)
    }

    /// Returns the producer's transaction, or an error if it is prepared and its markers are in
    /// flight.
    fn undecided(&self, request: &PartitionsRequest) -> Result<&TransactionMetadata, ErrorCode> {
        let known = self.by_id.get(&request.transactional_id);
        if known.is_some_and(|metadata| metadata.is_rotating_to(request.producer)) {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        let metadata = self.of_producer(&request.transactional_id, request.producer)?;
        if metadata.state.prepared().is_some() {
            return Err(ErrorCode::ConcurrentTransactions);
        }
        Ok(metadata)
    }
}
