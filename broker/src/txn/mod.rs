//! Transactions: the transaction coordinator, markers, and the verification of transactional
//! writes.
//!
//! The rules are in `coordinator::txn`.
//! Shell: `requests` (requests and effects), `pending_markers` (completes a prepared
//! transaction), `marker_requests` (one attempt to reach its leaders), `markers` (the append at a
//! leader), `verification` (a producer's first write to a partition), `completions` (requests that
//! wait for a completion), `remote_coordinator` (a coordinator on another broker), `batches` (one
//! request to a broker for many transactions), `producer_ids` (blocks of ids from the controller).

mod batch_queue;
pub(crate) mod batches;
pub(crate) mod completions;
mod marker_requests;
pub(crate) mod markers;
mod pending_markers;
pub(crate) mod producer_ids;
mod remote_coordinator;
pub(crate) mod requests;
pub(crate) mod verification;
