//! What the shards report to the watchdog, and what it has found. Shell; all threads share it without a lock.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use arc_swap::ArcSwap;
use host::liveness::Liveness;

use super::Findings;

const FOLLOWER_SLOTS: usize = 251;

#[derive(Debug)]
pub(crate) struct BrokerCondition {
    pub(crate) liveness: Arc<Liveness>,
    pub(crate) shards: Vec<ShardCondition>,
    /// In the order of `log.dirs`.
    pub(crate) directories: Vec<DirectoryCondition>,
    /// The second of each follower's last fetch, by its id modulo the length. A collision only hides a silence.
    follower_fetches: Vec<AtomicU64>,
    is_replaced: AtomicBool,
}

impl BrokerCondition {
    pub(crate) fn new(shards: usize, directories: usize) -> Arc<Self> {
        Arc::new(Self {
            shards: (0..shards).map(|_| Default::default()).collect(),
            directories: (0..directories).map(|_| Default::default()).collect(),
            follower_fetches: (0..FOLLOWER_SLOTS).map(|_| Default::default()).collect(),
            liveness: Arc::default(),
            is_replaced: AtomicBool::new(false),
        })
    }

    /// Records a fetch request of a follower. It writes once a second, so that the shards can share the cache line.
    pub(crate) fn note_fetch(&self, follower: i32, now: Duration) {
        let last_fetch = self.last_fetch(follower);
        if last_fetch.load(Relaxed) < now.as_secs() {
            last_fetch.store(now.as_secs(), Relaxed);
        }
    }

    /// For how long no shard has had a fetch request of a follower, rounded up to the start of a second.
    pub(crate) fn follower_silence(&self, follower: i32, now: Duration) -> Duration {
        now.saturating_sub(Duration::from_secs(self.last_fetch(follower).load(Relaxed)))
    }

    fn last_fetch(&self, follower: i32) -> &AtomicU64 {
        &self.follower_fetches[follower.unsigned_abs() as usize % FOLLOWER_SLOTS]
    }

    /// Whether the broker is fenced, and cannot tell its clients which brokers lead instead.
    pub(crate) fn is_replaced(&self) -> bool {
        self.is_replaced.load(Relaxed)
    }

    /// Returns the previous value.
    pub(super) fn set_replaced(&self, is_replaced: bool) -> bool {
        self.is_replaced.swap(is_replaced, Relaxed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct ShardCondition {
    reports: AtomicU64,
    is_unfenced: AtomicBool,
}

impl ShardCondition {
    /// A shard calls this every second.
    pub(crate) fn report_progress(&self) {
        self.reports.fetch_add(1, Relaxed);
    }

    pub(super) fn reports(&self) -> u64 {
        self.reports.load(Relaxed)
    }

    /// Records what the shard's metadata image says about its broker.
    pub(crate) fn set_unfenced(&self, is_unfenced: bool) {
        self.is_unfenced.store(is_unfenced, Relaxed);
    }

    pub(super) fn is_unfenced(&self) -> bool {
        self.is_unfenced.load(Relaxed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct DirectoryCondition(ArcSwap<Findings>);

impl DirectoryCondition {
    pub(crate) fn findings(&self) -> Arc<Findings> {
        self.0.load_full()
    }

    /// `change` runs again if another thread has been faster.
    pub(crate) fn update(&self, change: impl Fn(&mut Findings)) {
        self.0.rcu(|before| {
            let mut findings = **before;
            change(&mut findings);
            findings
        });
    }
}
