//! The transaction coordinator's rules: `transaction` (one id), `record` (Kafka's format), and `transactions` (one
//! partition of `__transaction_state`) with `init`, `partitions`, `end`, `sweep` and `describe`. Pure.

pub mod describe;
pub mod end;
pub mod init;
pub mod partitions;
pub mod record;
#[cfg(test)]
mod simulation;
pub(crate) mod sweep;
#[cfg(test)]
mod tests;
pub mod transaction;
pub mod transactions;
