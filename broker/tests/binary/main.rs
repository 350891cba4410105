//! Tests of the built broker: its commands, startup, shutdown and dynamic configs.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod cli_configuration;
mod cli_log;
mod dynamic_configs;
mod start_and_stop;
