//! Decides whether a load has reached its steady state. Pure.

use super::timeline::Point;

/// The last seconds are compared with as many before them.
const WINDOW_SECONDS: usize = 4;
/// The rate of a steady closed loop varies by about this fraction on a shared machine.
const RATE_CHANGE_MAX: f64 = 0.1;
/// A broker whose memory grows faster is still filling its cache, and pays for page faults.
const MEMORY_GROWTH_MAX: f64 = 0.02;
/// A JVM's compiler never stops entirely. Below this share of a core it has finished the request path.
const COMPILER_CORES_MAX: f64 = 0.03;

/// Whether the rate is steady, the memory of the local brokers has stopped growing, and their compilers are idle.
pub(super) fn is_steady(timeline: &[Point]) -> bool {
    let mut windows = timeline.rchunks_exact(WINDOW_SECONDS);
    let (Some(later), Some(earlier)) = (windows.next(), windows.next()) else {
        return false;
    };
    let change = |of: fn(&Point) -> u64| {
        let [before, after] = [earlier, later].map(|window| window.iter().map(of).sum::<u64>());
        after as f64 / before.max(1) as f64 - 1.0
    };
    let is_compiler_idle = |window: &[Point]| {
        let seconds: f64 = window
            .iter()
            .map(|point| point.usage.compiler_seconds)
            .sum();
        seconds <= COMPILER_CORES_MAX * WINDOW_SECONDS as f64
    };
    change(|point| point.counts.acked + point.counts.received).abs() <= RATE_CHANGE_MAX
        && change(|point| point.usage.broker_rss_bytes) <= MEMORY_GROWTH_MAX
        && is_compiler_idle(earlier)
        && is_compiler_idle(later)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::interval::Interval;

    fn is_steady_after(seconds: u64, rate_and_memory: fn(u64) -> (u64, u64)) -> bool {
        let point = |second| {
            let mut point = Point::new(second, &Interval::default(), None);
            (point.counts.acked, point.usage.broker_rss_bytes) = rate_and_memory(second);
            point
        };
        is_steady(&(0..seconds).map(point).collect::<Vec<_>>())
    }

    #[test]
    fn a_compiler_must_have_been_idle_in_both_windows() {
        let mut point = Point::new(0, &Interval::default(), None);
        (point.counts.acked, point.usage.compiler_seconds) = (100, 0.01);
        let mut timeline = vec![point; 9];
        timeline[0].usage.compiler_seconds = 0.5;
        assert!(!is_steady(&timeline[..8]));
        assert!(is_steady(&timeline));
    }

    #[test]
    fn both_rate_and_memory_must_be_level() {
        assert!(is_steady_after(8, |_| (100, 100)));
        assert!(is_steady_after(8, |_| (100, 0)));
        assert!(is_steady_after(20, |second| (100, second.min(10))));
        assert!(!is_steady_after(7, |_| (100, 100)));
        assert!(!is_steady_after(8, |_| (0, 100)));
        assert!(!is_steady_after(8, |second| (100 + 5 * second, 100)));
        assert!(!is_steady_after(8, |second| (100 - 5 * second, 100)));
        assert!(!is_steady_after(8, |second| (100, 100 + second)));
    }
}
