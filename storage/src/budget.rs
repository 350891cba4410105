//! Throttles background work to a rate in bytes per second, which limits its share of the disk and
//! of its thread. Shell.

use std::time::Duration;

use runtime::{clock, tasks};

/// How far the work may run ahead of its rate before it sleeps.
const AHEAD: Duration = Duration::from_millis(20);

/// A rate limiter for one run of background work.
#[derive(Debug)]
pub struct Budget {
    bytes_per_second: f64,
    begun: Duration,
    spent: f64,
}

impl Budget {
    #[must_use]
    pub fn new(bytes_per_second: f64) -> Self {
        Self {
            bytes_per_second: bytes_per_second.max(1.0),
            begun: clock::monotonic(),
            spent: 0.0,
        }
    }

    /// Accounts for `bytes`, and sleeps if the work is ahead of its rate.
    #[expect(clippy::cast_precision_loss, reason = "a rate")]
    pub async fn spend(&mut self, bytes: usize) {
        self.spent += bytes as f64;
        let due = Duration::try_from_secs_f64(self.spent / self.bytes_per_second);
        let due = self.begun.saturating_add(due.unwrap_or(Duration::MAX));
        let ahead = due.saturating_sub(clock::monotonic());
        if ahead > AHEAD {
            tasks::sleep(ahead).await;
        }
    }
}
