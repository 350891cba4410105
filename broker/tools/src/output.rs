//! Standard output, the exit code and Ctrl-C. Shell.

use std::io;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use signal_hook::consts::{SIGINT, SIGTERM};

/// Prints a line, or returns the error. Line breaks and tabs pass, so text from the cluster goes through `text::escaped` first.
macro_rules! say {
    ($($argument:tt)*) => {
        std::io::Write::write_all(&mut std::io::stdout(), $crate::text::output_line(&format!($($argument)*)).as_bytes())?
    };
}

/// Prints a line to standard error; nobody is left to tell when that fails.
macro_rules! remark {
    ($($argument:tt)*) => {
        drop(std::io::Write::write_all(&mut std::io::stderr(), $crate::text::output_line(&format!($($argument)*)).as_bytes()))
    };
}

/// A reader that has seen enough (`| head`) is no failure.
pub(crate) fn exit_code(
    done: Result<()>,
    tell: impl FnOnce(&anyhow::Error) -> Result<()>,
) -> ExitCode {
    let is_unread = |error: &anyhow::Error| {
        error
            .downcast_ref::<io::Error>()
            .is_some_and(|it| it.kind() == io::ErrorKind::BrokenPipe)
    };
    match done {
        Err(error) if !is_unread(&error) => {
            drop(tell(&error));
            ExitCode::FAILURE
        }
        Ok(()) | Err(_) => ExitCode::SUCCESS,
    }
}

/// Tells whether the process is to end; a second signal ends it at once.
pub(crate) fn interruption() -> Result<impl Fn() -> bool> {
    let is_to_end = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register_conditional_default(signal, Arc::clone(&is_to_end))?;
        signal_hook::flag::register(signal, Arc::clone(&is_to_end))?;
    }
    Ok(move || is_to_end.load(Ordering::Relaxed))
}
