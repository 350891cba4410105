//! The state machines of the group, transaction and share coordinators. A request becomes records and a response,
//! and replaying records changes the state. The broker's `coordinator_runtime` owns their logs and timers.
//!
//! Pure but for three log lines about groups; the head of each file that logs says so.

mod codec;
pub mod group;
pub mod machine;
pub mod share;
pub mod txn;
