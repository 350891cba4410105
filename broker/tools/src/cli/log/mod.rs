//! `millrace log`: dumps, verifies and repairs log files without a running broker. Shell.
//!
//! `dump` and `verify` are read-only. `verify` and `repair` lock the data directory so that no
//! broker can use it meanwhile; `dump` warns if a broker holds the lock.

pub(crate) mod arguments;
mod decode;
mod dump;
mod progress;
mod repair;
mod target;
mod verify;

use std::io::{self, BufWriter, StdoutLock, Write as _};
use std::process::ExitCode;

use self::arguments::LogCommand;
use self::target::Target;
use super::row::Row;
use crate::output::is_broken_pipe;

/// Exit code when corruption was found or a repair is needed.
const CORRUPT: u8 = 3;

/// Runs a `log` subcommand.
pub(super) fn run(command: &LogCommand) -> ExitCode {
    let done = match command {
        LogCommand::Dump(arguments) => {
            if let Some(note) = arguments
                .paths
                .first()
                .and_then(|path| target::in_use(path))
            {
                super::print_error(&note);
            }
            let mut output = Output::new(arguments.json, ClosedPipe::Stops);
            let dumped = dump::run(arguments, &mut output);
            dumped.and_then(|()| Ok(output.finish()?)).map(|()| 0)
        }
        LogCommand::Verify(arguments) => {
            Target::lock_for_reading(arguments).and_then(|target| verify::run(&target, arguments))
        }
        LogCommand::Repair(arguments) => repair::run(arguments),
    };
    match done {
        // A reader that closes the pipe early (`| head`) is not a failure.
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        done => super::exit_code(done),
    }
}

/// What it means for a command that its reader has closed the pipe.
#[derive(Clone, Copy)]
enum ClosedPipe {
    Stops,
    /// The exit code or the changes of the command matter without its output.
    IsIgnored,
}

/// Rows on standard output, as text or JSON.
struct Output {
    json: bool,
    closed_pipe: ClosedPipe,
    writer: BufWriter<StdoutLock<'static>>,
}

impl Output {
    fn new(json: bool, closed_pipe: ClosedPipe) -> Self {
        Self {
            json,
            closed_pipe,
            writer: BufWriter::with_capacity(1 << 16, io::stdout().lock()),
        }
    }

    fn row(&mut self, row: &Row) -> io::Result<()> {
        let written = self.writer.write_all(row.render(self.json).as_bytes());
        self.check(written)
    }

    /// Prints a human-readable line, except in JSON mode.
    fn line(&mut self, text: &str) -> io::Result<()> {
        if self.json {
            return Ok(());
        }
        let written = writeln!(self.writer, "{text}");
        self.check(written)
    }

    fn finish(&mut self) -> io::Result<()> {
        let written = self.writer.flush();
        self.check(written)
    }

    fn check(&self, written: io::Result<()>) -> io::Result<()> {
        match (written, self.closed_pipe) {
            (Err(error), ClosedPipe::IsIgnored) if error.kind() == io::ErrorKind::BrokenPipe => {
                Ok(())
            }
            (written, _) => written,
        }
    }
}
