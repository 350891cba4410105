//! Command-line tools for any Kafka cluster: `commands` are Millrace's own, and `scripts` replace those in Kafka's
//! `bin` directory. Both, like the console, are blocking clients: `cluster` sends the requests, and `views` turns the
//! responses into tables.
#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails in the same two ways: the cluster is unreachable, or returns an error"
)]

#[macro_use]
mod output;

pub mod cluster;
pub mod commands;
pub mod records;
pub mod scripts;
mod target;
pub mod text;
pub mod views;

pub use self::target::{Properties, PropertyReader, Target};
