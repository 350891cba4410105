//! Remembers the last error of the remote store for the health check. Pure but for the clock.
//!
//! Whatever has failed is retried, and fails again while the fault lasts. So an error is reported until its retry is overdue.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use admin::text::{truncated_error, with_causes};
use runtime::clock;

/// Longer than a client waits before it retries a fetch.
const RETRY_MARGIN: Duration = Duration::from_secs(10);
/// A request to a store that does not respond fails within this time.
const ATTEMPT_TIME_MAX: Duration = Duration::from_mins(3);
/// What follows this in an error response of S3 can repeat the request's credentials.
const END_OF_MESSAGE: &str = "</Message>";

#[derive(Debug, Default)]
pub(crate) struct StoreFailure {
    error: RefCell<String>,
    reported_until: Cell<Duration>,
}

impl StoreFailure {
    /// Records the error of an attempt that began at `began` and is retried after `pause`, if the store has caused it.
    pub(super) fn record(&self, error: &anyhow::Error, began: Duration, pause: Duration) {
        if !tier::is_store_error(error) {
            return;
        }
        let now = clock::monotonic();
        let attempt_time = now.saturating_sub(began).min(ATTEMPT_TIME_MAX);
        let overdue_at = now + pause + attempt_time + RETRY_MARGIN;
        self.reported_until.update(|until| until.max(overdue_at));
        let text = with_causes(error);
        let message = text.split_inclusive(END_OF_MESSAGE).next();
        self.error
            .replace(truncated_error(message.unwrap_or_default()));
    }

    pub(crate) fn current(&self) -> Option<String> {
        (clock::monotonic() < self.reported_until.get()).then(|| self.error.borrow().clone())
    }
}
