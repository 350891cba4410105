//! The distribution of a duration, for the metrics. Pure.

use std::time::Duration;

use hdrhistogram::Histogram;

const MICROS_MAX: u64 = 600_000_000;

#[derive(Debug, Clone)]
pub struct DurationHistogram {
    /// Every power of two is the bound of a bucket.
    pub micros: Histogram<u64>,
    pub sum: Duration,
}

impl Default for DurationHistogram {
    #[expect(clippy::expect_used, reason = "the bounds are constants")]
    fn default() -> Self {
        Self {
            micros: Histogram::new_with_max(MICROS_MAX, 1).expect("valid bounds"),
            sum: Duration::ZERO,
        }
    }
}

impl DurationHistogram {
    pub fn record(&mut self, time: Duration) {
        self.sum += time;
        self.micros
            .saturating_record(time.as_secs() * 1_000_000 + u64::from(time.subsec_micros()));
    }

    pub fn add(&mut self, other: &Self) {
        self.sum += other.sum;
        self.micros += &other.micros;
    }
}
