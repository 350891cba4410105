//! How a command reports: its tables, a confirmation on a terminal, and what failed. Shell.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;

use admin::text::with_causes;
use admin::views::Table;
use anyhow::Result;
use host::escape::escaped;

use crate::output::exit_code;
use crate::tables::print_table;

const PRINTED_FAILURES_MAX: usize = 20;

pub(super) type Failures = Vec<anyhow::Error>;

#[derive(Debug)]
pub(super) struct Output {
    pub(super) is_json: bool,
    /// What failed without stopping the command. It is printed after the result, and makes the exit code 1.
    pub(super) failures: Failures,
}

impl Output {
    pub(super) fn new(is_json: bool) -> Self {
        Self {
            is_json,
            failures: Failures::new(),
        }
    }

    pub(super) fn table(&self, table: &Table) -> Result<()> {
        print_table(table, self.is_json)
    }

    /// Says what has changed, or sums up a table, but only to a person: a pipe or a file gets nothing.
    pub(super) fn confirm(&self, text: &str) -> Result<()> {
        if !self.is_json && io::stdout().is_terminal() {
            outln!("{}", escaped(text));
        }
        Ok(())
    }
}

/// Prints the errors, and returns the exit code.
pub(super) fn finish(failures: Failures, done: Result<()>) -> ExitCode {
    let print = |error: &anyhow::Error| errln!("millrace: {}", escaped(&with_causes(error)));
    let count = failures.len();
    for failure in failures.into_iter().take(PRINTED_FAILURES_MAX) {
        print(&failure);
    }
    if count > PRINTED_FAILURES_MAX {
        errln!("millrace: and {} more errors", count - PRINTED_FAILURES_MAX);
    }
    let code = exit_code(done, |error| {
        print(error);
        Ok(())
    });
    if count == 0 { code } else { ExitCode::FAILURE }
}
