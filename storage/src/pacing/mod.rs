//! Paces the writes of all shards to one log directory by what its disk completes. Pure: the time is a parameter.
//!
//! This file collects the completions and publishes the results. `policy` finds the limit, `direct` chooses between
//! journal and segment, `background` leaves the disk to the producers, and `write_budget` is a configured limit.

mod background;
mod direct;
mod policy;
#[cfg(test)]
mod tests;
mod timeline;
mod write_budget;

use std::hash::Hasher as _;
use std::num::NonZeroU32;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use async_lock::Mutex;
use siphasher::sip::SipHasher13;

pub(crate) use self::direct::DirectWrites;
pub(crate) use self::write_budget::{OPERATION_BYTES, operations_of};

use self::background::BackgroundRate;
use self::policy::{Policy, Rates, Resource, Window};
use self::timeline::{AtomicRate, CoveredTime, Timeline, nanos};
use self::write_budget::WriteBudget;

/// Several periods of a throttle, which may work in steps of 100 ms.
const WINDOW: Duration = Duration::from_millis(500);
/// A write is slow if it takes this much longer than is to be expected from the fastest commit and from its size.
const COMMIT_SLOW_BY: Duration = Duration::from_millis(8);
/// A write to a segment also waits for the file system's own journal.
const SEGMENT_SLOW_BY: Duration = Duration::from_millis(20);
const FASTEST_FACTOR: u64 = 3;
/// A single write of any disk transfers 100 MB/s.
const NANOS_PER_BYTE: u64 = 10;
/// Writes for this much of the disk's time may begin at once, so that a commit on an idle disk does not wait.
const BURST: Duration = Duration::from_millis(5);
/// This bounds the harm of a limit that is too low.
pub(crate) const COMMIT_WAIT_MAX: Duration = Duration::from_millis(50);

/// A completed write of a journal or a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Completion {
    pub(crate) bytes: u64,
    pub(crate) is_commit: bool,
    pub(crate) begin: Duration,
    pub(crate) end: Duration,
}

/// What a pacer has found. Rates are per second.
#[derive(Debug, Clone, Copy)]
pub struct PacingStatus {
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
#[derive(Debug, Default)]
pub struct DiskPacer {
    budget: Option<WriteBudget>,
    random_seed: Option<u64>,
    /// Only tried, by a thread that finds the window over.
    rules: Mutex<(Policy, BackgroundRate)>,
    seen: Seen,
    /// By [`Resource`]. At most one is set.
    limits: [AtomicRate; 2],
    /// By [`Resource`]: the pace of commits, and the time that writes have taken at that pace.
    paces: [(AtomicRate, Timeline); 2],
    /// By [`Resource`]: the total length of the saturated windows.
    shortage_nanos: [AtomicU64; 2],
    direct_share: AtomicRate,
    background_rate: AtomicRate,
    background: Timeline,
    background_bytes: AtomicU64,
}

/// The counters of the current window.
#[derive(Debug, Default)]
struct Seen {
    begin_nanos: AtomicU64,
    bytes: AtomicU64,
    operations: AtomicU64,
    background_bytes: AtomicU64,
    expected_background_bytes: AtomicU64,
    has_producers: AtomicBool,
    slow: CoveredTime,
    paced: CoveredTime,
    /// Of all windows; 0 before the first commit.
    fastest_commit_nanos: AtomicU64,
}

impl DiskPacer {
    /// `writes_per_second` replaces the pace that would be found.
    #[must_use]
    pub fn new(writes_per_second: Option<NonZeroU32>) -> Self {
        Self {
            budget: writes_per_second.map(WriteBudget::new),
            ..Self::default()
        }
    }

    /// For crash tests: with a seed, every commit draws its share of direct writes, among appends of any size.
    #[must_use]
    pub fn with_random_direct_writes(self, random_seed: Option<u64>) -> Self {
        Self {
            random_seed,
            ..self
        }
    }

    /// The rate per second at which the disk was last saturated, if this resource was the scarce one.
    fn limit(&self, resource: Resource) -> Option<f64> {
        self.limits[resource as usize].get()
    }

    /// For the commits of one store.
    pub(crate) fn direct_writes(&self) -> DirectWrites {
        DirectWrites::new(self.random_seed.map_or(direct::MEDIUM_BYTES_MIN, |_| 1))
    }

    /// The share of the appends of medium size that bypass the journal.
    pub(crate) fn direct_share(&self, now: Duration) -> f64 {
        let Some(seed) = self.random_seed else {
            return self.direct_share.get().unwrap_or(0.0);
        };
        let random = SipHasher13::new_with_keys(seed, nanos(now)).finish();
        (random % 3) as f64 / 2.0
    }

    /// Whether the disk has been saturated in the last seconds, or would be without direct writes.
    pub(crate) fn is_scarce(&self) -> bool {
        self.paces.iter().any(|(pace, _)| pace.get().is_some()) || self.direct_share.get().is_some()
    }

    pub(crate) fn budget(&self) -> Option<&WriteBudget> {
        self.budget.as_ref()
    }

    /// Accounts for a write that begins. Later commits wait for it.
    pub(crate) fn submitted(&self, bytes: u64, now: Duration) {
        for ((pace, timeline), amount) in self.paces.iter().zip([bytes, operations_of(bytes)]) {
            if let Some(per_second) = pace.get().filter(|_| self.budget.is_none()) {
                let time = Duration::from_secs_f64(amount as f64 / per_second);
                timeline.reserve(time, now, now + BURST + COMMIT_WAIT_MAX);
            }
        }
    }

    /// When a commit that is ready now should begin. It waits only if both rates are exceeded, because a pace for one
    /// alone would make that one look scarce.
    pub(crate) fn next_commit(&self) -> Duration {
        let paced = self.paces.iter().filter(|(pace, _)| pace.get().is_some());
        let free_from = paced.map(|(_, timeline)| timeline.free_from()).min();
        free_from.unwrap_or_default().saturating_sub(BURST)
    }

    /// When a large segment write should begin. It leaves half of a burst to the commits.
    pub(crate) fn next_large_write(&self) -> Duration {
        self.next_commit() + BURST / 2
    }

    /// Records a wait for [`Self::next_commit`].
    pub(crate) fn commit_waited(&self, begin: Duration, end: Duration) {
        self.seen.paced.add(begin, end);
    }

    /// Records a wait for the write budget, which counts as if the disk had that limit.
    pub(crate) fn budget_waited(&self, begin: Duration, end: Duration) {
        self.seen.slow.add(begin, end);
    }

    /// Records the wait of a segment write behind the other writes of its store.
    pub(crate) fn queue_waited(&self, begin: Duration, end: Duration) {
        if end > begin + COMMIT_SLOW_BY {
            self.seen.slow.add(begin, end);
        }
    }

    pub(crate) fn fastest_commit(&self) -> Duration {
        Duration::from_nanos(self.seen.fastest_commit_nanos.load(Relaxed))
    }

    pub(crate) fn completed(&self, write: Completion) {
        let seen = &self.seen;
        let latency = nanos(write.end - write.begin);
        let mut fastest = seen.fastest_commit_nanos.load(Relaxed);
        if write.is_commit && (fastest == 0 || latency < fastest) {
            fastest = latency;
            seen.fastest_commit_nanos.store(fastest, Relaxed);
        }
        let slow_by = if write.is_commit {
            COMMIT_SLOW_BY
        } else {
            SEGMENT_SLOW_BY
        };
        if latency > FASTEST_FACTOR * fastest + NANOS_PER_BYTE * write.bytes + nanos(slow_by) {
            seen.slow.add(write.begin, write.end);
        }
        seen.bytes.fetch_add(write.bytes, Relaxed);
        seen.operations
            .fetch_add(operations_of(write.bytes), Relaxed);
        self.advance(write.end);
    }

    /// Records an append for which a producer waits, and the background work that it will cause.
    pub(crate) fn note_producer(&self, background_bytes: u64) {
        if background_bytes > 0 {
            self.seen
                .expected_background_bytes
                .fetch_add(background_bytes, Relaxed);
        }
        if !self.seen.has_producers.load(Relaxed) {
            self.seen.has_producers.store(true, Relaxed);
        }
    }

    /// The bytes per second that background work may read and write. Without producers it has no limit.
    pub fn background_rate(&self) -> Option<f64> {
        self.background_rate.get()
    }

    /// Accounts for bytes that background work reads or writes, and returns when it may continue.
    pub fn reserve_background(&self, bytes: usize, now: Duration) -> Duration {
        self.seen.background_bytes.fetch_add(bytes as u64, Relaxed);
        self.background_bytes.fetch_add(bytes as u64, Relaxed);
        self.advance(now);
        self.background_rate().map_or(now, |rate| {
            let time = Duration::from_secs_f64(bytes as f64 / rate);
            self.background.reserve(time, now, Duration::MAX)
        })
    }

    pub fn status(&self) -> PacingStatus {
        let short_of = |resource: Resource| {
            Duration::from_nanos(self.shortage_nanos[resource as usize].load(Relaxed))
        };
        PacingStatus {
            bytes_limit: self.limit(Resource::Bandwidth),
            operations_limit: self.limit(Resource::Operations),
            direct_share: self.direct_share.get().unwrap_or(0.0),
            background_rate: self.background_rate(),
            background_bytes: self.background_bytes.load(Relaxed),
            short_of_bandwidth: short_of(Resource::Bandwidth),
            short_of_operations: short_of(Resource::Operations),
        }
    }

    /// Applies the rules if the window is over.
    pub(crate) fn advance(&self, now: Duration) {
        let seen = &self.seen;
        let elapsed = || now.saturating_sub(Duration::from_nanos(seen.begin_nanos.load(Relaxed)));
        if elapsed() < WINDOW {
            return;
        }
        let Some(mut rules) = self.rules.try_lock().filter(|_| elapsed() >= WINDOW) else {
            return;
        };
        let time = elapsed();
        seen.begin_nanos.store(nanos(now), Relaxed);
        let take_rate = |count: &AtomicU64| count.swap(0, Relaxed) as f64 / time.as_secs_f64();
        let window = Window {
            rates: Rates {
                bytes: take_rate(&seen.bytes),
                operations: take_rate(&seen.operations),
            },
            slow: seen.slow.take().div_duration_f64(time),
            paced: seen.paced.take().div_duration_f64(time),
        };
        let (policy, background) = &mut *rules;
        policy.update(window);
        if let Some(resource) = policy.shortage() {
            self.shortage_nanos[resource as usize].fetch_add(nanos(time), Relaxed);
        }
        for resource in [Resource::Bandwidth, Resource::Operations] {
            let limit = policy.limit().filter(|limit| limit.resource == resource);
            self.limits[resource as usize].set(limit.map(|limit| limit.rates.of(resource)));
            self.paces[resource as usize].0.set(policy.pace(resource));
        }
        self.direct_share.set(Some(policy.direct_share()));
        let used = take_rate(&seen.background_bytes);
        let expected = take_rate(&seen.expected_background_bytes);
        let has_producers = seen.has_producers.swap(false, Relaxed);
        self.background_rate
            .set(has_producers.then(|| background.update(window, used, expected)));
    }
}
