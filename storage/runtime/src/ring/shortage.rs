//! Handles running out of file descriptors or memory when a file is opened: closes idle files and
//! retries after a backoff. The condition is temporary, whereas an error would take a partition
//! offline. Shell.

use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

use super::{Ring, sys};
use crate::{clock, tasks};

const PAUSE: Duration = Duration::from_millis(50);
/// The minimum interval between warnings.
const WARN_EVERY: Duration = Duration::from_mins(1);

/// The callbacks that close idle files, and the time of the last warning.
#[derive(Default)]
pub(super) struct Shortage {
    close_idle: RefCell<Vec<Box<dyn Fn() -> bool>>>,
    warned: Cell<Option<Duration>>,
}

/// The process or the system has too many files open, or no memory for one more.
#[must_use]
pub fn is_shortage(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM)
    )
}

/// How many descriptors the process may have.
pub fn descriptors_max() -> u64 {
    sys::limit(libc::RLIMIT_NOFILE)
}

impl Ring {
    /// Registers a callback that closes idle files and returns whether it closed any. It is called
    /// when the process is out of descriptors.
    pub fn close_idle_with(&self, close_idle: impl Fn() -> bool + 'static) {
        self.0
            .shortage
            .close_idle
            .borrow_mut()
            .push(Box::new(close_idle));
    }

    /// Whether there is a descriptor again, because idle files were closed.
    fn closes_idle(&self) -> bool {
        let close_idle = self.0.shortage.close_idle.borrow();
        close_idle.iter().any(|close_idle| close_idle())
    }

    /// Closes idle files, or else backs off, before an open is retried.
    pub async fn wait_out_shortage(&self, error: &io::Error) {
        if !self.closes_idle() {
            self.warn_of_shortage(error);
            tasks::sleep(PAUSE).await;
        }
    }

    /// Repeats an operation for as long as it lacks a descriptor or memory.
    ///
    /// # Errors
    /// Any other error of the operation.
    pub async fn retry_on_shortage<T>(
        &self,
        operation: impl AsyncFn() -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            match operation().await {
                Err(error) if is_shortage(&error) => self.wait_out_shortage(&error).await,
                result => return result,
            }
        }
    }

    /// Makes a blocking call that briefly opens a file, and retries while idle files can be closed.
    pub(super) fn call_with_descriptor<T>(
        &self,
        call: impl Fn() -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            match call() {
                Err(error) if is_shortage(&error) => {
                    if !self.closes_idle() {
                        self.warn_of_shortage(&error);
                        return Err(error);
                    }
                }
                result => return result,
            }
        }
    }

    fn warn_of_shortage(&self, error: &io::Error) {
        let warned = &self.0.shortage.warned;
        let now = clock::monotonic();
        if warned.get().is_none_or(|at| now >= at + WARN_EVERY) {
            warned.set(Some(now));
            tracing::warn!(
                "files wait to be opened: {error}; raise the limit (ulimit -n, LimitNOFILE)"
            );
        }
    }
}
