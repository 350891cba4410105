//! Decides what all shards may write to one log directory, by what its disk completes. Pure: the time is a parameter.
//!
//! * Small journal commits and the metadata log begin at once. A store has several in flight if that helps (`overlap`).
//! * All other writes together stay within a limit of bytes in flight (`queue_limit`). Shards take turns (`in_flight`),
//!   and within a shard small writes pass large ones (`fair_queue`).
//! * A commit without a small append waits until its shard's writes have begun, so that the next ones are larger.
//! * Commits keep to a rate if operations are scarce, and all writes do if there is a budget (`operation_limit`).
//!
//! This file collects the completions and publishes the results. `policy` finds what the disk lacks, `direct` chooses
//! between journal and segment, and `background` leaves the disk to the producers. A store waits in `store::writes`.

mod atomics;
mod background;
mod direct;
mod fair_queue;
mod in_flight;
mod operation_limit;
mod overlap;
mod policy;
mod queue_limit;
#[cfg(test)]
mod tests;

use std::hash::Hasher as _;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use async_lock::Mutex;
use runtime::timeline::{Timeline, nanos, time_for};
use siphasher::sip::SipHasher13;

pub(crate) use self::direct::{DirectWrites, MEDIUM_BYTES_MIN};
pub(crate) use self::fair_queue::FairQueue;
pub(crate) use self::in_flight::{Permit, Waiter};
pub(crate) use self::operation_limit::{OPERATION_BYTES, operations_of};
pub(crate) use self::overlap::COMMITS_IN_FLIGHT_MAX;

use self::atomics::{AtomicRate, CoveredTime, Minimum};
use self::background::BackgroundRate;
use self::in_flight::InFlight;
use self::operation_limit::OperationLimit;
use self::overlap::Overlap;
use self::policy::{Policy, Rates, Resource, Window};
use self::queue_limit::{Interval, QueueLimit};

/// How often the limit of bytes in flight changes.
pub(crate) const INTERVAL: Duration = Duration::from_millis(50);
/// Several periods of a throttle, which may work in steps of 100 ms.
const WINDOW: Duration = Duration::from_millis(500);
/// A write is slow if it takes this much longer than is to be expected from the fastest commit and from its size.
const COMMIT_SLOW_BY: Duration = Duration::from_millis(8);
/// A write to a segment also waits for the file system's own journal.
const SEGMENT_SLOW_BY: Duration = Duration::from_millis(20);
const FASTEST_FACTOR: u64 = 3;
/// A single write of any disk transfers 100 MB/s.
const NANOS_PER_BYTE: u64 = 10;
/// The longest that a commit waits in order to grow.
pub(crate) const COMMIT_WAIT_MAX: Duration = Duration::from_millis(50);
/// A commit of this size takes its turn among the other shards' writes.
pub(crate) const LARGE_COMMIT_BYTES_MIN: u64 = 64 * 1024;
/// A write counts as this many bytes more, so that the limit also bounds the number of small ones.
pub(crate) const WRITE_OVERHEAD_BYTES: u64 = 16 * 1024;

/// A completed write of a journal or a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Completion {
    pub(crate) bytes: u64,
    pub(crate) is_commit: bool,
    pub(crate) begin: Duration,
    pub(crate) end: Duration,
}

/// What a scheduler has found. Rates are per second.
#[derive(Debug, Clone, Copy)]
pub struct SchedulerStatus {
    pub bytes_limit: Option<f64>,
    pub operations_limit: Option<f64>,
    pub direct_share: f64,
    pub background_rate: Option<f64>,
    /// Read and written since startup.
    pub background_bytes: u64,
    /// For how long the disk has been saturated since startup, by what it lacked.
    pub short_of_bandwidth: Duration,
    pub short_of_operations: Duration,
}

/// What the shards and the background threads share about one log directory.
#[derive(Debug)]
pub struct DiskScheduler {
    pub(crate) in_flight: Arc<InFlight>,
    pub(crate) operations: OperationLimit,
    random_seed: Option<u64>,
    /// Only tried, by a thread that finds the interval over.
    rules: Mutex<Rules>,
    interval: IntervalCounters,
    window: WindowCounters,
    found: Findings,
    background: Timeline,
    background_bytes: AtomicU64,
}

#[derive(Debug, Default)]
struct Rules {
    queue_limit: QueueLimit,
    overlap: Overlap,
    policy: Policy,
    background: BackgroundRate,
    window_begin: Duration,
    completed_bytes_before: u64,
}

#[derive(Debug, Default)]
struct IntervalCounters {
    begin_nanos: AtomicU64,
    fast_commit_nanos: AtomicU64,
    slow_commit_nanos: AtomicU64,
    overlapping_commits: AtomicU64,
    fastest_commit: Minimum,
}

#[derive(Debug, Default)]
struct WindowCounters {
    bytes: AtomicU64,
    operations: AtomicU64,
    background_bytes: AtomicU64,
    expected_background_bytes: AtomicU64,
    has_producers: AtomicBool,
    slow: CoveredTime,
    paced: CoveredTime,
}

/// The results of the rules.
#[derive(Debug, Default)]
struct Findings {
    /// Since startup.
    fastest_commit: Minimum,
    fast_latency_nanos: AtomicU64,
    idle_latency_nanos: AtomicU64,
    /// By [`Resource`]. At most one is set.
    limits: [AtomicRate; 2],
    /// By [`Resource`]: the total length of the saturated windows.
    shortage_nanos: [AtomicU64; 2],
    is_scarce: AtomicBool,
    may_overlap: AtomicBool,
    direct_share: AtomicRate,
    background_rate: AtomicRate,
}

impl Default for DiskScheduler {
    fn default() -> Self {
        Self::new(None)
    }
}

impl DiskScheduler {
    /// `writes_per_second` replaces the limit of operations that would be found.
    #[must_use]
    pub fn new(writes_per_second: Option<NonZeroU32>) -> Self {
        let rules = Rules::default();
        Self {
            in_flight: InFlight::new(rules.queue_limit.bytes()),
            operations: OperationLimit::new(writes_per_second),
            random_seed: None,
            interval: IntervalCounters::default(),
            window: WindowCounters::default(),
            found: Findings {
                fast_latency_nanos: nanos(rules.queue_limit.fast_latency()).into(),
                ..Findings::default()
            },
            rules: Mutex::new(rules),
            background: Timeline::default(),
            background_bytes: AtomicU64::new(0),
        }
    }

    /// For crash tests: with a seed, every commit draws its share of direct writes, among appends of any size, and the
    /// disk seems to have a latency in most intervals.
    #[must_use]
    pub fn with_random_choices(self, random_seed: Option<u64>) -> Self {
        Self {
            random_seed,
            ..self
        }
    }

    /// For the commits of one store.
    pub(crate) fn direct_writes(&self) -> DirectWrites {
        DirectWrites::new(self.random_seed.map_or(MEDIUM_BYTES_MIN, |_| 1))
    }

    /// The share of the appends of medium size that bypass the journal.
    pub(crate) fn direct_share(&self, now: Duration) -> f64 {
        match self.draw(now, 3) {
            Some(halves) => halves as f64 / 2.0,
            None => self.found.direct_share.get().unwrap_or(0.0),
        }
    }

    /// With a seed, returns a random number below `count`.
    fn draw(&self, now: Duration, count: u64) -> Option<u64> {
        Some(SipHasher13::new_with_keys(self.random_seed?, nanos(now)).finish() % count)
    }

    /// Whether a commit takes so long on the idle disk that it pays to do more meanwhile.
    pub fn has_latency(&self) -> bool {
        self.idle_latency() >= overlap::LATENCY_MIN
    }

    /// The bytes in flight that keep the disk busy, if a commit takes very long even while it is idle.
    pub fn bytes_for_high_latency(&self) -> Option<u64> {
        (self.idle_latency() > queue_limit::VERY_SLOW).then(|| self.in_flight.limit())
    }

    fn idle_latency(&self) -> Duration {
        Duration::from_nanos(self.found.idle_latency_nanos.load(Relaxed))
    }

    /// How long after a commit its store may begin the next one, or `None` if only after its end.
    pub(crate) fn commit_spacing(&self, now: Duration) -> Option<Duration> {
        let has_spare_operations = || {
            self.found.may_overlap.load(Relaxed)
                && !self.is_scarce()
                && self.operations.is_unused(now)
        };
        let may_overlap = match self.draw(now, 4) {
            Some(random) => random > 0,
            None => self.has_latency() && has_spare_operations(),
        };
        may_overlap.then(|| self.idle_latency() / overlap::COMMITS_PER_LATENCY)
    }

    pub(crate) fn note_overlapping_commit(&self) {
        self.interval.overlapping_commits.fetch_add(1, Relaxed);
    }

    /// Whether the disk has been saturated in the last seconds, or would be without direct writes.
    pub(crate) fn is_scarce(&self) -> bool {
        self.found.is_scarce.load(Relaxed)
    }

    /// A larger write is divided, so that a commit never queues behind all of it.
    pub(crate) fn piece_bytes(&self) -> u64 {
        let operations = self.in_flight.limit() / 2 / OPERATION_BYTES;
        operations.max(1) * OPERATION_BYTES
    }

    /// Records the wait of a commit for the limit of operations that was found.
    pub(crate) fn commit_waited(&self, begin: Duration, end: Duration) {
        self.window.paced.add(begin, end);
    }

    /// Records a wait for the write budget, which counts as if the disk had that limit.
    pub(crate) fn budget_waited(&self, begin: Duration, end: Duration) {
        self.window.slow.add(begin, end);
    }

    /// Records the wait of a write or a commit behind other writes.
    pub(crate) fn queue_waited(&self, begin: Duration, end: Duration) {
        if end > begin + COMMIT_SLOW_BY {
            self.window.slow.add(begin, end);
        }
    }

    pub(crate) fn completed(&self, write: Completion) {
        let latency = nanos(write.end - write.begin);
        let waited = latency.saturating_sub(NANOS_PER_BYTE * write.bytes);
        let slow_by = if write.is_commit {
            self.commit_completed(latency, waited);
            COMMIT_SLOW_BY
        } else {
            SEGMENT_SLOW_BY
        };
        let fastest = self.found.fastest_commit.get().unwrap_or(0);
        if waited > FASTEST_FACTOR * fastest + nanos(slow_by) {
            self.window.slow.add(write.begin, write.end);
        }
        self.window.bytes.fetch_add(write.bytes, Relaxed);
        (self.window.operations).fetch_add(operations_of(write.bytes), Relaxed);
        self.advance(write.end);
    }

    /// `waited` is the latency without the transfer of the commit's own bytes.
    fn commit_completed(&self, latency: u64, waited: u64) {
        self.found.fastest_commit.add(latency);
        self.interval.fastest_commit.add(latency);
        let time = if waited <= self.found.fast_latency_nanos.load(Relaxed) {
            &self.interval.fast_commit_nanos
        } else {
            &self.interval.slow_commit_nanos
        };
        time.fetch_add(latency, Relaxed);
    }

    /// Records an append for which a producer waits, and the background work that it will cause.
    pub(crate) fn note_producer(&self, background_bytes: u64) {
        if background_bytes > 0 {
            self.window
                .expected_background_bytes
                .fetch_add(background_bytes, Relaxed);
        }
        if !self.window.has_producers.load(Relaxed) {
            self.window.has_producers.store(true, Relaxed);
        }
    }

    /// The bytes per second that background work may read and write. Without producers it has no limit.
    pub fn background_rate(&self) -> Option<f64> {
        self.found.background_rate.get()
    }

    /// Accounts for bytes that background work reads or writes, and returns when it may continue.
    pub fn reserve_background(&self, bytes: usize, now: Duration) -> Duration {
        self.window
            .background_bytes
            .fetch_add(bytes as u64, Relaxed);
        self.background_bytes.fetch_add(bytes as u64, Relaxed);
        self.advance(now);
        self.background_rate().map_or(now, |rate| {
            let time = time_for(bytes as f64, rate);
            self.background.reserve(time, now, Duration::MAX)
        })
    }

    pub fn status(&self) -> SchedulerStatus {
        let short_of = |resource: Resource| {
            Duration::from_nanos(self.found.shortage_nanos[resource as usize].load(Relaxed))
        };
        let limit_of = |resource: Resource| self.found.limits[resource as usize].get();
        SchedulerStatus {
            bytes_limit: limit_of(Resource::Bandwidth),
            operations_limit: limit_of(Resource::Operations),
            direct_share: self.found.direct_share.get().unwrap_or(0.0),
            background_rate: self.background_rate(),
            background_bytes: self.background_bytes.load(Relaxed),
            short_of_bandwidth: short_of(Resource::Bandwidth),
            short_of_operations: short_of(Resource::Operations),
        }
    }

    /// Applies the rules if the interval is over.
    pub(crate) fn advance(&self, now: Duration) {
        let begin = &self.interval.begin_nanos;
        let elapsed = || now.saturating_sub(Duration::from_nanos(begin.load(Relaxed)));
        if elapsed() < INTERVAL {
            return;
        }
        let Some(mut rules) = self.rules.try_lock().filter(|_| elapsed() >= INTERVAL) else {
            return;
        };
        let interval_time = elapsed();
        begin.store(nanos(now), Relaxed);
        self.end_interval(&mut rules, interval_time);
        let window_time = now.saturating_sub(rules.window_begin);
        if window_time >= WINDOW {
            rules.window_begin = now;
            self.end_window(&mut rules, window_time);
        }
    }

    fn end_interval(&self, rules: &mut Rules, time: Duration) {
        let completed = self.in_flight.completed_bytes();
        let bytes = completed - std::mem::replace(&mut rules.completed_bytes_before, completed);
        let take_time = |nanos: &AtomicU64| Duration::from_nanos(nanos.swap(0, Relaxed));
        let limit = &mut rules.queue_limit;
        let interval = Interval {
            bytes_per_second: bytes as f64 / time.as_secs_f64(),
            was_used: self.in_flight.take_was_used(),
            fast_time: take_time(&self.interval.fast_commit_nanos),
            slow_time: take_time(&self.interval.slow_commit_nanos),
            fastest_commit: (self.interval.fastest_commit.take()).map(Duration::from_nanos),
            overlapping_commits: self.interval.overlapping_commits.swap(0, Relaxed),
        };
        limit.update(interval);
        (self.found.fast_latency_nanos).store(nanos(limit.fast_latency()), Relaxed);
        let random_latency = self
            .draw(time, 4)
            .map(|count| overlap::LATENCY_MIN.mul_f64(count as f64));
        let idle_latency = random_latency.or(limit.idle_latency).unwrap_or_default();
        (self.found.idle_latency_nanos).store(nanos(idle_latency), Relaxed);
        self.found
            .may_overlap
            .store(rules.overlap.update(interval, idle_latency), Relaxed);
        self.in_flight.set_limit(limit.bytes());
    }

    fn end_window(&self, rules: &mut Rules, time: Duration) {
        let seen = &self.window;
        let found = &self.found;
        let take_rate = |count: &AtomicU64| count.swap(0, Relaxed) as f64 / time.as_secs_f64();
        let window = Window {
            rates: Rates {
                bytes: take_rate(&seen.bytes),
                operations: take_rate(&seen.operations),
            },
            slow: seen.slow.take().div_duration_f64(time),
            paced: seen.paced.take().div_duration_f64(time),
        };
        let policy = &mut rules.policy;
        policy.update(window);
        if let Some(resource) = policy.shortage() {
            found.shortage_nanos[resource as usize].fetch_add(nanos(time), Relaxed);
        }
        for resource in [Resource::Bandwidth, Resource::Operations] {
            let limit = policy.limit().filter(|limit| limit.resource == resource);
            found.limits[resource as usize].set(limit.map(|limit| limit.rates.of(resource)));
        }
        self.operations.set_found(policy.pace());
        found.direct_share.set(Some(policy.direct_share()));
        let is_scarce = policy.was_saturated() || policy.direct_share() > 0.0;
        found.is_scarce.store(is_scarce, Relaxed);
        let used = take_rate(&seen.background_bytes);
        let expected = take_rate(&seen.expected_background_bytes);
        let has_producers = seen.has_producers.swap(false, Relaxed);
        let rate = has_producers.then(|| rules.background.update(window, used, expected));
        found.background_rate.set(rate);
    }
}
