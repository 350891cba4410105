//! The commands that start their own brokers on this machine: `headline` and `scale`. Shell.

mod affinity;
mod cluster;
mod figures;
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

use serde::Serialize;

use crate::run::INTERRUPTED;

fn to_json(results: &impl Serialize) -> Result<String, String> {
    let json = serde_json::to_string_pretty(results);
    Ok(json.map_err(|error| error.to_string())? + "\n")
}

fn print(text: &str) -> Result<(), String> {
    let written = io::stdout().write_all(text.as_bytes());
    written.map_err(|error| format!("standard output: {error}"))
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
