//! The command line of `millrace`. `cli` parses it, and has the commands for a node's configuration and files and for
//! operating a cluster. `commands` are Millrace's own client commands, and `scripts` replace those in Kafka's `bin`
//! directory. Both, like the console, are blocking clients of any Kafka cluster: `cluster` sends the requests, and `views`
//! turns the responses into tables.
#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails in the same two ways: the cluster is unreachable, or returns an error"
)]

#[macro_use]
mod output;

pub mod broker_status;
pub mod cli;
pub mod cluster;
mod commands;
pub mod consumers;
pub mod health;
mod package;
pub mod partial;
mod password_text;
pub mod records;
mod scripts;
pub mod sizes;
mod target;
mod text;
mod topic_pattern;
pub mod views;
