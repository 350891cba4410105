//! Recognizes a producer whose requests in flight are its limit. Pure.
//!
//! A broker does not know a client's `max.in.flight.requests.per.connection`. But a connection that is at that limit nearly
//! always has the most requests in flight that it ever has, whereas the mean of any other is far below its peak.

use std::time::Duration;

use admin::broker_status::Traffic;

/// The mean of the requests in flight, as a part of their peak. The rest of the time they are on the network or in the client.
const OCCUPANCY_MIN: f64 = 0.6;
/// Half of the default `batch.size`. Smaller batches are not full, so they grow when the producer has more to send.
const BATCH_BYTES_MIN: f64 = 8192.0;

/// The produce requests of one connection.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct InFlight {
    /// The sum of their times in the broker.
    pub(super) nanos: u64,
    pub(super) peak: u8,
}

impl InFlight {
    pub(super) fn time(self) -> Duration {
        Duration::from_nanos(self.nanos)
    }

    /// Whether they have limited a connection that had this traffic in `interval`.
    pub(super) fn is_limit(self, traffic: &Traffic, interval: Duration) -> bool {
        let mean = self.time().div_duration_f64(interval);
        let has_full_batches = traffic
            .batch_bytes()
            .is_some_and(|bytes| bytes >= BATCH_BYTES_MIN);
        has_full_batches && self.peak > 0 && mean >= OCCUPANCY_MIN * f64::from(self.peak)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a thousand requests a second.
    fn is_limit(response_micros: u64, peak: u8, batch_bytes: usize) -> bool {
        let nanos = 1000 * response_micros * 1000;
        let traffic = Traffic::of_batch(1, batch_bytes);
        InFlight { nanos, peak }.is_limit(&traffic, Duration::from_secs(1))
    }

    #[test]
    fn a_producer_that_stays_near_its_peak_with_full_batches_is_limited() {
        assert!(is_limit(4400, 5, 16_000));
        assert!(is_limit(900, 1, 16_000));
    }

    #[test]
    fn other_producers_are_not_limited() {
        assert!(!is_limit(1500, 5, 16_000), "it has requests to spare");
        assert!(!is_limit(4400, 20, 16_000), "it may send more than five");
        assert!(!is_limit(4400, 5, 300), "its batches can grow");
        assert!(!is_limit(0, 0, 16_000), "it has had no response");
    }
}
