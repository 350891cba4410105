//! Waits and measures time on threads that run no tasks. Shell.

use std::time::Duration;

use runtime::clock;

/// The time since `began` on the monotonic clock.
pub(super) fn since(began: Duration) -> Duration {
    clock::monotonic().saturating_sub(began)
}

#[expect(
    clippy::disallowed_methods,
    reason = "no task runs on this thread meanwhile"
)]
pub(crate) fn sleep(time: Duration) {
    std::thread::sleep(time);
}
