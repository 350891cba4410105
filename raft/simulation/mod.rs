//! A deterministic simulation for state machines without I/O: a faulty network, disks and clocks, and a quorum that
//! runs on them.
//!
//! `random`, `queue`, `network`, `disk` and `clock` know nothing of raft. `kafka` is a second kind of voter: a model of
//! Apache Kafka's own. One thread, no real time: a seed and a plan replay exactly. Included by tests and examples with
//! `#[path]`.

#![expect(
    clippy::unwrap_used,
    reason = "a simulation that cannot go on is a failed test"
)]

pub(crate) mod application;
pub(crate) mod clock;
pub(crate) mod cluster;
pub(crate) mod disk;
pub(crate) mod invariants;
pub(crate) mod kafka;
pub(crate) mod machine;
pub(crate) mod network;
pub(crate) mod plan;
pub(crate) mod queue;
pub(crate) mod random;
pub(crate) mod seeds;
pub(crate) mod server;
pub(crate) mod shrink;
pub(crate) mod stored;
