//! The command line of `millrace`. `cli` parses it, and has the commands for a node's configuration and files and for
//! operating a cluster. `client_commands` are Millrace's own commands for topics, groups and records, and `kafka_scripts`
//! replace those in Kafka's `bin` directory. They reach a cluster through the crates `admin` and `operations`.

#[macro_use]
mod output;

pub mod cli;
mod client_commands;
mod kafka_scripts;
mod name_pattern;
mod password_text;
mod records;
mod tables;
mod target;
mod text;
