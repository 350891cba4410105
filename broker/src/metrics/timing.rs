//! Splits the time of a request into Kafka's request phases. Pure.

use std::ops::Range;
use std::time::Duration;

use hdrhistogram::Histogram;
use protocol::api_key::ApiKey;
use runtime::histogram::DurationHistogram;

const NANOS_PER_MICRO: u64 = 1_000;
const NANOS_PER_MILLI: u64 = 1_000_000;

/// The properties of a request that its timing metrics need.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestInfo {
    pub(crate) key: ApiKey,
    pub(crate) is_from_follower: bool,
    /// The requests of its connection that had no response when it was queued, including itself.
    pub(crate) in_flight: u8,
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
            in_flight: 0,
            correlation_id,
            wait_ms: if waits { u32::MAX } else { 0 },
        }
    }
}

/// Timestamps of a request, in nanoseconds of the monotonic clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    pub(crate) request: RequestInfo,
    pub(crate) received: u64,
    pub(crate) begun: u64,
    /// When the handler returned and the next request could be read.
    pub(crate) handled: u64,
    /// When the response was ready.
    pub(crate) ready: Option<u64>,
}

/// Request queue, local, remote, response queue, response send and total time.
pub(crate) type Phases<T> = [T; 6];
pub(super) const TOTAL: usize = 5;

impl Timing {
    pub(crate) fn phases(&self, sending: &Range<u64>) -> Phases<u64> {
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
        [_, _, remote, .., whole]: &Phases<u64>,
    ) -> Duration {
        let requested = u64::from(self.request.wait_ms) * NANOS_PER_MILLI;
        Duration::from_nanos(whole.saturating_sub(requested.min(*remote)))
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
    fn default() -> Self {
        Self {
            phases: std::array::from_fn(|_| DurationHistogram::default().micros),
            sum: Duration::ZERO,
            zeros: Phases::default(),
        }
    }
}

impl RequestTimes {
    pub(super) fn record(&mut self, phases: &Phases<u64>) {
        self.sum += Duration::from_nanos(phases[TOTAL]);
        for ((histogram, zeros), nanos) in self.phases.iter_mut().zip(&mut self.zeros).zip(phases) {
            match nanos / NANOS_PER_MICRO {
                0 => *zeros += 1,
                micros => histogram.saturating_record(micros),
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
