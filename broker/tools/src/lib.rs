//! Commands for any Kafka cluster: `commands` are our own, `scripts` those of Kafka's `bin` directory. Both, and the console,
//! are clients that do one thing at a time: `cluster` asks, `views` has the answers as tables.
#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails in the same two ways: the cluster is out of reach, or refuses"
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
