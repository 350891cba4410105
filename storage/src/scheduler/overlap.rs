//! When a store may begin a commit while earlier ones are in flight. Pure.
//!
//! With one commit in flight, an append waits half a write for the next one. Several evenly spaced commits shorten that
//! wait, and cost operations and CPU time. So they are used only where the wait is the disk's own latency.

use std::time::Duration;

pub(crate) const COMMITS_IN_FLIGHT_MAX: u32 = 4;
/// On a faster disk the gain is less than what the wake-ups cost.
pub(super) const LATENCY_MIN: Duration = Duration::from_micros(500);
/// A commit that takes this multiple of the idle disk's latency has waited in the disk's queue.
const QUEUED_FACTOR: u32 = 2;

/// The time from the start of one commit to that of the next, or `None` if the next one waits for its end.
pub(super) fn spacing(idle_latency: Duration, last_latency: Duration) -> Option<Duration> {
    let is_own_latency = idle_latency >= LATENCY_MIN && last_latency < QUEUED_FACTOR * idle_latency;
    is_own_latency.then(|| last_latency / COMMITS_IN_FLIGHT_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commits_overlap_only_on_a_slow_disk_without_a_queue() {
        let micros = Duration::from_micros;
        assert_eq!(spacing(micros(1000), micros(1200)), Some(micros(300)));
        assert_eq!(spacing(micros(1000), micros(2000)), None);
        assert_eq!(spacing(micros(100), micros(150)), None);
    }
}
