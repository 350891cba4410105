//! Decides when a terminating pod stops although that is not safe. Pure.

use std::time::Duration;

use clap::Args;

#[derive(Args, Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// Stop anyway after this time
    #[arg(long, value_name = "SECONDS")]
    wait: u64,
    /// The same while the quorum needs this node and no other controller is terminating, as in a rolling update
    #[arg(long, value_name = "SECONDS")]
    quorum_wait: u64,
}

/// What a pod that may not stop yet has found.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    pub(super) waited: Duration,
    /// How long it had waited when the quorum last needed it and it was the only terminating controller.
    pub(super) needed_at: Option<Duration>,
}

impl Waiting {
    pub(super) fn has_timed_out(&self, timeouts: Timeouts) -> bool {
        // When the missing voter returns, it gets the usual time to catch up. That also bridges an election.
        let needed_seconds = self.needed_at.map_or(0, |at| at.as_secs() + 1);
        let timeout = needed_seconds
            .saturating_add(timeouts.wait)
            .min(timeouts.quorum_wait.max(timeouts.wait));
        self.waited.as_secs() >= timeout
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stops(waited: u64, needed_at: Option<u64>) -> bool {
        let waiting = Waiting {
            waited: Duration::from_secs(waited),
            needed_at: needed_at.map(Duration::from_secs),
        };
        waiting.has_timed_out(Timeouts {
            wait: 300,
            quorum_wait: 5000,
        })
    }

    #[test]
    fn the_wait_begins_again_while_the_quorum_needs_the_node() {
        assert!(!stops(299, None) && stops(300, None));
        assert!(!stops(1300, Some(1000)) && stops(1301, Some(1000)));
        assert!(stops(5000, Some(5000)));
    }
}
