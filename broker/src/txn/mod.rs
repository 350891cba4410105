//! Transactions: the transaction coordinator, markers, and the verification of transactional
//! writes.
//!
//! The rules are in the `coordinator` crate.
//! Shell: `requests` (requests and effects), `pending_markers` (completes a prepared
//! transaction), `marker_requests` (one attempt to reach its leaders), `markers` (the append at a
//! leader), `admission` (a producer's first write to a partition), `completions` (requests that
//! wait for a completion), `elsewhere` (a coordinator on another broker).

pub(crate) mod admission;
pub(crate) mod completions;
mod elsewhere;
mod marker_requests;
pub(crate) mod markers;
mod pending_markers;
pub(crate) mod producer_ids;
pub(crate) mod requests;
