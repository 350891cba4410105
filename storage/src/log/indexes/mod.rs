//! The offset index, the aborted transactions and the leader epochs, which derive from the segments.

pub mod aborted;
pub(super) mod bisection;
pub mod derived;
pub mod index;
pub(super) mod index_files;
pub mod leader_epochs;
