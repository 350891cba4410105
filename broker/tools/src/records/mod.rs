//! The loops of the commands that consume records until a signal arrives, or produce them from standard input.

pub(crate) mod consumer;
pub(crate) mod lines;
pub(crate) mod open_transactions;
pub(crate) mod share_consumer;
