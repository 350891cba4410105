//! Tests of the built load generator.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod fake_broker;
mod loads;
mod payloads;
mod usage;
mod workers;
