//! Standard output, the exit code and Ctrl-C. Shell.

use std::io;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use signal_hook::consts::{SIGINT, SIGTERM};

/// Prints a line, or returns the error. Line breaks and tabs are not escaped, so pass text from the cluster through
/// `host::escape::escaped` first.
macro_rules! outln {
    ($($argument:tt)*) => {
        std::io::Write::write_all(&mut std::io::stdout(), $crate::text::output_line(&format!($($argument)*)).as_bytes())?
    };
}

/// Prints a line to standard error. A failure is ignored, because there is nowhere to report it.
macro_rules! errln {
    ($($argument:tt)*) => {
        drop(std::io::Write::write_all(&mut std::io::stderr(), $crate::text::output_line(&format!($($argument)*)).as_bytes()))
    };
}

/// Reports an error and returns the exit code. A closed pipe (`| head`) is not a failure.
pub(crate) fn exit_code(
    done: Result<()>,
    report: impl FnOnce(&anyhow::Error) -> Result<()>,
) -> ExitCode {
    let is_broken_pipe = |error: &anyhow::Error| {
        error
            .downcast_ref::<io::Error>()
            .is_some_and(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
    };
    match done {
        Err(error) if !is_broken_pipe(&error) => {
            drop(report(&error));
            ExitCode::FAILURE
        }
        Ok(()) | Err(_) => ExitCode::SUCCESS,
    }
}

/// Installs signal handlers, and returns a function that reports whether a signal has arrived. A second signal
/// terminates the process immediately.
pub(crate) fn interruption() -> Result<impl Fn() -> bool> {
    let is_interrupted = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register_conditional_default(signal, Arc::clone(&is_interrupted))?;
        signal_hook::flag::register(signal, Arc::clone(&is_interrupted))?;
    }
    Ok(move || is_interrupted.load(Ordering::Relaxed))
}
