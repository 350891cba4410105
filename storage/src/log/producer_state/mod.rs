//! The sequences and open transactions of producers, and their snapshots.

pub(crate) mod eviction;
pub(crate) mod idle_producers;
pub mod producer;
pub mod producers;
pub mod snapshot;
pub mod transactions;
