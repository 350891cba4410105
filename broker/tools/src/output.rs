//! Standard output, the exit code and Ctrl-C. Shell.

use std::io;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::Result;
use host::escape::escaped;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::emulate_default_handler;

/// How long a command may clean up after SIGTERM. Unlike a person, a supervisor sends no second signal.
pub(crate) const SIGTERM_GRACE: Duration = Duration::from_secs(10);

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

pub(crate) fn warn(text: &str) {
    errln!("millrace: warning: {}", escaped(text));
}

pub(crate) fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let cause = error.downcast_ref::<io::Error>();
    cause.is_some_and(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
}

/// Reports an error and returns the exit code. A closed pipe (`| head`) is not a failure.
pub(crate) fn exit_code(
    done: Result<()>,
    report: impl FnOnce(&anyhow::Error) -> Result<()>,
) -> ExitCode {
    match done {
        Err(error) if !is_broken_pipe(&error) => {
            drop(report(&error));
            ExitCode::FAILURE
        }
        Ok(()) | Err(_) => ExitCode::SUCCESS,
    }
}

/// Catches the first SIGINT or SIGTERM, so that a command can clean up. The process ends at a second signal, or
/// [`SIGTERM_GRACE`] after SIGTERM.
pub(crate) struct Interruption {
    is_next_signal_fatal: Arc<AtomicBool>,
}

impl Interruption {
    pub(crate) fn catch() -> Result<Self> {
        let terminations = Signals::new([SIGTERM])?;
        thread::Builder::new().spawn(|| terminate_after_grace(terminations))?;
        let is_next_signal_fatal = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM] {
            signal_hook::flag::register_conditional_default(
                signal,
                Arc::clone(&is_next_signal_fatal),
            )?;
            signal_hook::flag::register(signal, Arc::clone(&is_next_signal_fatal))?;
        }
        Ok(Self {
            is_next_signal_fatal,
        })
    }

    pub(crate) fn has_arrived(&self) -> bool {
        self.is_next_signal_fatal.load(Ordering::Relaxed)
    }

    /// From now on a signal ends the process at once. Returns whether one has been caught.
    pub(crate) fn release(self) -> bool {
        self.is_next_signal_fatal.swap(true, Ordering::Relaxed)
    }
}

fn terminate_after_grace(mut terminations: Signals) {
    if let Some(signal) = terminations.forever().next() {
        #[expect(clippy::disallowed_methods, reason = "this thread runs no task")]
        thread::sleep(SIGTERM_GRACE);
        drop(emulate_default_handler(signal)); // it fails only for an unknown signal
    }
}
