//! The commands that start their own brokers on this machine: `headline` and `scale`. `wait-for-disk` offers their wait
//! between two measurements to scripts that start other brokers. Shell.

mod affinity;
mod cluster;
pub(crate) mod disk_pauses;
mod figures;
mod formatting;
pub(crate) mod headline;
mod kafka;
mod layout;
mod load;
mod production;
mod progress;
pub(crate) mod scale;
mod settings;
mod site;
pub(crate) mod time;

use std::io::{self, Write};
use std::process::ExitCode;

use anyhow::{Result, anyhow};
use serde::Serialize;

use crate::run::INTERRUPTED;

fn to_json(results: &impl Serialize) -> Result<String> {
    Ok(serde_json::to_string_pretty(results)? + "\n")
}

fn print(text: &str) -> Result<()> {
    let written = io::stdout().write_all(text.as_bytes());
    written.map_err(|error| anyhow!("standard output: {error}"))
}

fn exit_code(is_interrupted: bool, has_failed: bool) -> ExitCode {
    if is_interrupted {
        ExitCode::from(INTERRUPTED)
    } else if has_failed {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    }
}
