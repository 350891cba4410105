//! Relates a worker's monotonic clock to the coordinator's, and bounds the error. Pure.
//!
//! A worker reads its clock between the sending of a ping and the arrival of the response, so each
//! round trip confines the offset to a range, whatever the delay in each direction. The offset is
//! fixed before the run. Later round trips show how far the true one drifts from it.

/// Round trips are combined over this time, within which drift is negligible.
const WINDOW_NANOS: u64 = 2_000_000_000;

/// One ping. `sent` and `received` are the coordinator's times, in nanoseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct RoundTrip {
    pub(super) sent: u64,
    pub(super) at_worker: u64,
    pub(super) received: u64,
}

/// The possible values of the coordinator's time minus the worker's.
#[derive(Debug, Clone, Copy)]
struct OffsetRange {
    low: i64,
    high: i64,
}

impl OffsetRange {
    const ANY: Self = Self {
        low: i64::MIN,
        high: i64::MAX,
    };

    fn narrowed_by(self, trip: &RoundTrip) -> Self {
        let minus_worker = |at: u64| at.wrapping_sub(trip.at_worker).cast_signed();
        Self {
            low: self.low.max(minus_worker(trip.sent)),
            high: self.high.min(minus_worker(trip.received)),
        }
    }

    fn distance_from(self, offset: i64) -> u64 {
        offset.abs_diff(self.low).max(offset.abs_diff(self.high))
    }
}

#[derive(Debug)]
pub(super) struct WorkerClock {
    /// The coordinator's time minus the worker's, in nanoseconds.
    pub(super) offset: i64,
    /// The largest possible error of `offset` so far, in nanoseconds.
    pub(super) error: u64,
    window: OffsetRange,
    window_began: Option<u64>,
}

impl WorkerClock {
    pub(super) fn new(trips: &[RoundTrip]) -> Self {
        let range = trips
            .iter()
            .fold(OffsetRange::ANY, OffsetRange::narrowed_by);
        let offset = range.low.midpoint(range.high);
        Self {
            offset,
            error: range.distance_from(offset),
            window: OffsetRange::ANY,
            window_began: None,
        }
    }

    /// Takes a round trip that was made during the run.
    pub(super) fn observe(&mut self, trip: &RoundTrip) {
        self.window = self.window.narrowed_by(trip);
        let began = *self.window_began.get_or_insert(trip.sent);
        if trip.sent.saturating_sub(began) >= WINDOW_NANOS {
            self.error = self.error.max(self.window.distance_from(self.offset));
            self.window = OffsetRange::ANY;
            self.window_began = None;
        }
    }
}

/// The largest possible error of a time that is measured from one worker to another.
pub(crate) fn error_between_workers(errors: impl Iterator<Item = u64>) -> u64 {
    let mut errors: Vec<u64> = errors.collect();
    errors.sort_unstable();
    match errors.as_slice() {
        [.., second, largest] => second.saturating_add(*largest),
        [_] | [] => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    fn trip(sent: u64, offset: i64, there: u64, back: u64) -> RoundTrip {
        RoundTrip {
            sent,
            at_worker: (sent + there).checked_add_signed(-offset).unwrap(),
            received: sent + there + back,
        }
    }

    #[test]
    fn the_bound_holds_for_any_delays() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..1000 {
            let offset = random.i64(-(1 << 50)..1 << 50);
            let slow = random.u64(1..50 * MS);
            let trips: Vec<_> = (0..8)
                .map(|number| {
                    let (there, back) = (slow + random.u64(..MS), random.u64(..MS));
                    trip((1 << 51) + number * 100 * MS, offset, there, back)
                })
                .collect();
            let clock = WorkerClock::new(&trips);
            assert!(clock.offset.abs_diff(offset) <= clock.error);
            assert!(clock.error <= slow / 2 + MS);
        }
    }

    #[test]
    fn drift_widens_the_bound_and_a_slow_ping_does_not() {
        let mut clock = WorkerClock::new(&[trip(1000 * MS, 0, MS, MS)]);
        for number in 0..50 {
            let delay = if number % 2 == 0 { MS } else { 90 * MS };
            clock.observe(&trip((2000 + number * 100) * MS, 0, delay, MS));
        }
        assert_eq!(clock.error, MS);
        for number in 0..50 {
            clock.observe(&trip((7000 + number * 100) * MS, 5_000_000, MS, MS));
        }
        assert_eq!(clock.error, 6 * MS);
    }

    #[test]
    fn the_two_largest_errors_add_up() {
        assert_eq!(error_between_workers([5, 1, 7].into_iter()), 12);
        assert_eq!(error_between_workers([5].into_iter()), 0);
    }
}
