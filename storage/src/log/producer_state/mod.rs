//! The sequences and open transactions of producers, and their snapshots.

pub(super) mod idle_producers;
pub mod producer;
pub mod producers;
pub mod snapshot;
pub mod transactions;
