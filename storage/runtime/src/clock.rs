//! The only place that reads the clock. Shell: rules get the time as a parameter.

#![expect(
    unsafe_code,
    reason = "std takes three times as many instructions for a reading"
)]

use std::cell::Cell;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const NANOS_PER_SECOND: u64 = 1_000_000_000;
const NANOS_PER_MILLI: u64 = 1_000_000;

static START_NANOS: OnceLock<u64> = OnceLock::new();
/// When simulated time begins, in milliseconds since the epoch.
const SIMULATED_START_MS: i64 = 1_750_000_000_000;

thread_local! {
    /// The simulated time of this thread, and how far its wall clock is ahead of it. `None` if the
    /// thread uses real time.
    static SIMULATED: Cell<Option<(Duration, i64)>> = const { Cell::new(None) };
    static LATEST_NANOS: Cell<u64> = const { Cell::new(0) };
}

/// Sets the simulated time of this thread.
pub fn simulate(since_start: Duration) {
    simulate_clocks(since_start, 0);
}

/// Like [`simulate`], with the wall clock set ahead by `wall_ahead_ms`.
pub fn simulate_clocks(since_start: Duration, wall_ahead_ms: i64) {
    SIMULATED.set(Some((since_start, wall_ahead_ms)));
    LATEST_NANOS.set(since_start.as_nanos().try_into().unwrap_or(u64::MAX));
}

/// Wall-clock time in milliseconds since the epoch, as record timestamps have it.
pub fn now_ms() -> i64 {
    if let Some((since_start, ahead_ms)) = SIMULATED.get() {
        let elapsed = i64::try_from(since_start.as_millis()).unwrap_or(i64::MAX);
        return SIMULATED_START_MS
            .saturating_add(elapsed)
            .saturating_add(ahead_ms);
    }
    (read_nanos(libc::CLOCK_REALTIME) / NANOS_PER_MILLI).cast_signed()
}

/// A point in time as record timestamps have it.
pub(crate) fn ms_of(time: SystemTime) -> i64 {
    let since_epoch = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since_epoch.as_millis()).unwrap_or(i64::MAX)
}

/// Time since the first call in this process; never goes back.
pub fn monotonic() -> Duration {
    Duration::from_nanos(monotonic_nanos())
}

/// For code that computes with the time for every task or request. A `Duration` takes several times the instructions.
#[inline]
pub fn monotonic_nanos() -> u64 {
    if SIMULATED.get().is_none() {
        let nanos = read_nanos(libc::CLOCK_MONOTONIC);
        LATEST_NANOS.set(nanos.saturating_sub(*START_NANOS.get_or_init(|| nanos)));
    }
    latest_nanos()
}

/// The last value that [`monotonic`] has returned on this thread. The scheduler reads the clock in each turn and between
/// tasks, so in a task this is early by no more than the work that the thread has done since.
#[inline]
pub fn latest() -> Duration {
    Duration::from_nanos(latest_nanos())
}

#[inline]
pub fn latest_nanos() -> u64 {
    LATEST_NANOS.get()
}

/// The CPU time that this thread has taken.
pub fn thread_time() -> Duration {
    Duration::from_nanos(read_nanos(libc::CLOCK_THREAD_CPUTIME_ID))
}

fn read_nanos(clock: libc::clockid_t) -> u64 {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: `time` is writable. These clocks exist on every Linux, so the call cannot fail.
    unsafe { libc::clock_gettime(clock, &raw mut time) };
    let seconds = time.tv_sec.cast_unsigned();
    seconds
        .wrapping_mul(NANOS_PER_SECOND)
        .wrapping_add(time.tv_nsec.cast_unsigned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn monotonic_time_never_goes_back() {
        let times: Vec<Duration> = (0..1000).map(|_| monotonic()).collect();
        assert!(times.is_sorted());
        assert_eq!(times.last(), Some(&latest()));
    }

    #[test]
    fn wall_clock_is_after_2024() {
        assert!(now_ms() > 1_704_067_200_000);
    }
}
