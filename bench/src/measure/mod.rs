//! Measurements: latencies, counters per interval, and the resource usage of processes.

pub(crate) mod brokers;
pub(crate) mod failures;
pub(crate) mod interval;
pub(crate) mod latencies;
pub(crate) mod machine;
pub(crate) mod process;
mod scrape;

use runtime::clock;

/// Nanoseconds on the process's monotonic clock.
pub(crate) fn now() -> u64 {
    u64::try_from(clock::monotonic().as_nanos()).unwrap_or(u64::MAX)
}
