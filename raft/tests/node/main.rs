//! Tests of Raft nodes with chosen and with arbitrary inputs.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod harness;
mod hostile;
mod rules;
mod scenario;
mod scenarios;
