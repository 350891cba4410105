//! The rate of all background work on a disk while producers write to it. Pure.
//!
//! The rate rises while it is used and writes are fast, and falls when they are not. So it needs no known limit, and it
//! also suits disks whose reads and writes share one.

use super::policy::Window;

/// Background work backs off if writes are slow during more of a window.
const SLOW_MAX: f64 = 0.1;
/// The rate is at least this part of what the disk writes.
const SHARE_MIN: f64 = 0.125;
const BYTES_PER_SECOND_MIN: f64 = 4e6;
/// A rate that is not used rises no further, so that the next job does not begin with a burst.
const UNUSED_BYTES_PER_SECOND_MAX: f64 = 32e6;
/// The rate counts as used from this part of it.
const USED_FROM: f64 = 0.7;
const DECREASE: f64 = 0.75;
const INCREASE: f64 = 1.08;
/// After this many increases in a row, the disk is far from the rate at which it was last slow.
const INCREASES_BEFORE_FAST: u32 = 8;
const FAST_INCREASE: f64 = 1.2;

#[derive(Debug)]
pub(super) struct BackgroundRate {
    bytes_per_second: f64,
    increases: u32,
}

impl Default for BackgroundRate {
    fn default() -> Self {
        Self {
            bytes_per_second: UNUSED_BYTES_PER_SECOND_MAX,
            increases: 0,
        }
    }
}

impl BackgroundRate {
    /// Returns the rate for the next window. `used` is what background work has read and written per second in this one, and
    /// `expected` what it needs to keep up with the appends. With less, a saturated disk would also fill up.
    pub(super) fn update(&mut self, window: Window, used: f64, expected: f64) -> f64 {
        let rate = &mut self.bytes_per_second;
        if window.slow > SLOW_MAX {
            *rate *= DECREASE;
            self.increases = 0;
        } else if used >= USED_FROM * *rate || *rate < UNUSED_BYTES_PER_SECOND_MAX {
            self.increases = self.increases.saturating_add(1);
            *rate *= if self.increases > INCREASES_BEFORE_FAST {
                FAST_INCREASE
            } else {
                INCREASE
            };
        }
        *rate = rate
            .max(expected + SHARE_MIN * window.rates.bytes)
            .max(BYTES_PER_SECOND_MIN);
        *rate
    }
}
