//! What a ring does when the process or the system has no descriptor, or no memory, left for another file: it has
//! idle files closed, and opens again after a pause. A shortage passes; an error would take a partition out of
//! service for it. Shell.

use std::cell::{Cell, RefCell};
use std::io;
use std::time::Duration;

use super::{Ring, sys};
use crate::{clock, tasks};

const PAUSE: Duration = Duration::from_millis(50);
/// One warning tells of all that a shortage holds up for this long.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// See the module.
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
    /// Says how to close files that nobody uses at the moment; the function answers whether it closed any. It is
    /// called when there is no descriptor left.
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

    /// Returns when it is worth trying again to open a file.
    pub(super) async fn pass_shortage(&self, error: &io::Error) {
        if !self.closes_idle() {
            self.warn_of_shortage(error);
            tasks::sleep(PAUSE).await;
        }
    }

    /// Makes a plain call that opens a file for a moment, again as long as that closes idle files.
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
        let (warned, now) = (&self.0.shortage.warned, clock::monotonic());
        if warned.get().is_none_or(|at| now >= at + WARN_EVERY) {
            warned.set(Some(now));
            tracing::warn!(
                "files wait to be opened: {error}; a higher limit helps (ulimit -n, LimitNOFILE)"
            );
        }
    }
}
