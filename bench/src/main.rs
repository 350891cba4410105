//! The load generator: our own Kafka client on the broker's runtime, so that it uses little CPU
//! next to the broker that it measures.
//!
//! `arguments` parses the command line, `workload` describes a load, `load` generates it, `run`
//! coordinates a run, `remote` spreads it over several machines, and `report` presents the results.
//! `local` starts brokers for the commands that bring their own.
//!
//! Errors are printed without their sources, so each message includes its cause.

mod arguments;
mod client;
mod commands;
mod compare;
mod interrupt;
mod load;
mod local;
mod measure;
mod remote;
mod report;
mod run;
mod self_test;
mod workload;

use std::io::{self, Write};
use std::process::ExitCode;

use host::Resource;
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Enough for the largest workload: each producer has a connection to each broker.
const OPEN_FILES: u64 = 1 << 20;

fn main() -> ExitCode {
    let command = match arguments::parse(std::env::args_os()) {
        Ok(command) => command,
        Err(error) => return wrong_usage(&error),
    };
    // If the limit stays too low, connecting fails with an error that says so.
    drop(host::raise(Resource::Descriptors, OPEN_FILES));
    match commands::execute(command) {
        Ok(code) => code,
        Err(commands::Failure::Usage(why)) => wrong_usage(&arguments::conflict(&why.to_string())),
        Err(commands::Failure::Other(why)) => {
            drop(writeln!(io::stderr(), "millrace-bench: {why}"));
            ExitCode::FAILURE
        }
    }
}

/// Also what `--help` and `--version` print, which is no failure.
fn wrong_usage(error: &clap::Error) -> ExitCode {
    drop(error.print());
    ExitCode::from(u8::try_from(error.exit_code()).unwrap_or(2))
}
