//! Transactions: the transaction coordinator, markers, and the verification of transactional
//! writes.
//!
//! The rules are pure: `transaction` (one id), `record` (Kafka's format), `transactions` (one
//! partition of `__transaction_state`) with `init`, `partitions`, `end`, `sweep` and `describe`.
//! Shell: `coordinator` (requests and effects), `pending_markers` (completes a prepared
//! transaction), `marker_requests` (one attempt to reach its leaders), `markers` (the append at a
//! leader), `admission` (a producer's first write to a partition), `completions` (requests that
//! wait for a completion), `elsewhere` (a coordinator on another broker).

pub(crate) mod admission;
pub(crate) mod completions;
pub(crate) mod coordinator;
pub(crate) mod describe;
mod elsewhere;
pub(crate) mod end;
pub(crate) mod init;
mod marker_requests;
pub(crate) mod markers;
pub(crate) mod partitions;
mod pending_markers;
pub(crate) mod producer_ids;
pub(crate) mod record;
mod sweep;
pub(crate) mod transaction;
pub(crate) mod transactions;

#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
