//! Splits the time of a request into Kafka's request phases. Pure.

use std::ops::Range;
use std::time::Duration;

use hdrhistogram::Histogram;
use protocol::api_key::ApiKey;

/// The properties of a request that its timing metrics need.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestInfo {
    pub(crate) key: ApiKey,
    pub(crate) is_from_follower: bool,
    pub(crate) correlation_id: i32,
    /// How long the request itself asked to wait.
    pub(crate) wait_ms: u32,
}

impl RequestInfo {
    pub(crate) fn new(key: ApiKey, correlation_id: i32) -> Self {
        let waits = matches!(
            key,
            ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::ShareFetch
        );
        Self {
            key,
            is_from_follower: false,
            correlation_id,
            wait_ms: if waits { u32::MAX } else { 0 },
        }
    }
}

/// Timestamps of a request, on the monotonic clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    pub(crate) request: RequestInfo,
    pub(crate) received: Duration,
    pub(crate) begun: Duration,
    /// When the handler returned and the next request could be read.
    pub(crate) handled: Duration,
    /// When the response was ready.
    pub(crate) ready: Option<Duration>,
}

/// Request queue, local, remote, response queue, response send and total time.
pub(crate) type Phases<T> = [T; 6];
pub(super) const TOTAL: usize = 5;

impl Timing {
    pub(crate) fn phases(&self, sending: &Range<Duration>) -> Phases<Duration> {
        let ready = self.ready.unwrap_or(sending.start);
        [
            (self.received, self.begun),
            (self.begun, self.handled),
            (self.handled, ready),
            (ready, sending.start),
            (sending.start, sending.end),
            (self.received, sending.end),
        ]
        .map(|(from, to)| to.saturating_sub(from))
    }

    /// Returns the total time minus the wait that the request asked for.
    pub(crate) fn excluding_requested_wait(
        &self,
        [_, _, remote, .., whole]: &Phases<Duration>,
    ) -> Duration {
        whole.saturating_sub(Duration::from_millis(self.request.wait_ms.into()).min(*remote))
    }
}

/// Latency histograms of one API, in microseconds.
#[derive(Debug, Clone)]
pub(crate) struct RequestTimes {
    pub(super) phases: Phases<Histogram<u64>>,
    pub(super) sum: Duration,
    /// The phases that took no time, as queues mostly do. They enter the histograms of the total to which these are added.
    zeros: Phases<u64>,
}

impl Default for RequestTimes {
    #[expect(clippy::expect_used, reason = "the bounds are constants")]
    fn default() -> Self {
        const MICROS_MAX: u64 = 600_000_000;
        Self {
            phases: std::array::from_fn(|_| {
                Histogram::new_with_max(MICROS_MAX, 1).expect("valid bounds")
            }),
            sum: Duration::ZERO,
            zeros: Phases::default(),
        }
    }
}

impl RequestTimes {
    pub(super) fn record(&mut self, phases: &Phases<Duration>) {
        self.sum += phases[TOTAL];
        for ((histogram, zeros), time) in self.phases.iter_mut().zip(&mut self.zeros).zip(phases) {
            if time.is_zero() {
                *zeros += 1;
            } else {
                histogram.saturating_record(
                    time.as_secs() * 1_000_000 + u64::from(time.subsec_micros()),
                );
            }
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.sum += other.sum;
        for ((own, other), zeros) in self.phases.iter_mut().zip(&other.phases).zip(other.zeros) {
            *own += other;
            own.saturating_record_n(0, zeros);
        }
    }
}
