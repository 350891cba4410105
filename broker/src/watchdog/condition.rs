//! What the shards report to the watchdog, and what it has found. Shell; all threads share it without a lock.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use host::liveness::Liveness;
use runtime::timeline::nanos;

use super::delays::Writes;

const FOLLOWER_SLOTS: usize = 251;

/// Why the replicas of a broker delay their partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    SlowDisk,
    Pauses,
    Unreachable,
}

impl Cause {
    pub(crate) const ALL: [Self; 3] = [Self::SlowDisk, Self::Pauses, Self::Unreachable];

    /// The value of the metrics' label.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::SlowDisk => "slow_disk",
            Self::Pauses => "pauses",
            Self::Unreachable => "unreachable",
        }
    }

    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::SlowDisk => "writes to its log directory are slow or hang. Check the disk",
            Self::Pauses => {
                "its process keeps pausing. Check its host, its CPU quota and its memory"
            }
            Self::Unreachable => {
                "its followers cannot reach it. Check the firewall and its inter-broker listener"
            }
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Symptom {
    pub(crate) cause: Cause,
    /// By how much it delays a write.
    pub(crate) delay: Duration,
}

/// What the watchdog has found about one log directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// Its replicas are slow now. Those of other brokers may be as slow.
    pub(crate) symptom: Option<Symptom>,
    /// A replica has had a symptom while its peers were well, and the quiet period has not ended.
    pub(crate) sickness: Option<Cause>,
    /// The recent delay of writes, also if it is too short for a symptom.
    pub(crate) delay: Duration,
}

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
pub(crate) struct DirectoryCondition {
    commits: AtomicU64,
    commit_nanos: AtomicU64,
    oldest_commit_nanos: AtomicU64,
    written_bytes: AtomicU64,
    catch_up_bytes: AtomicU64,
    /// A sickness that a shard has confirmed, until the findings show it.
    confirmed: ArcSwapOption<Cause>,
    findings: ArcSwap<Findings>,
}

impl DirectoryCondition {
    /// Adds the writes of one shard since its last report.
    pub(crate) fn report_writes(&self, writes: Writes) {
        self.commits.fetch_add(writes.commits, Relaxed);
        self.commit_nanos
            .fetch_add(nanos(writes.commit_time), Relaxed);
        self.oldest_commit_nanos
            .fetch_max(nanos(writes.oldest_commit), Relaxed);
        self.written_bytes.fetch_add(writes.bytes, Relaxed);
        self.catch_up_bytes
            .fetch_add(writes.catch_up_bytes, Relaxed);
    }

    pub(super) fn take_writes(&self) -> Writes {
        Writes {
            commits: self.commits.swap(0, Relaxed),
            commit_time: Duration::from_nanos(self.commit_nanos.swap(0, Relaxed)),
            oldest_commit: Duration::from_nanos(self.oldest_commit_nanos.swap(0, Relaxed)),
            bytes: self.written_bytes.swap(0, Relaxed),
            catch_up_bytes: self.catch_up_bytes.swap(0, Relaxed),
        }
    }

    /// Records that a replica has a symptom while its peers are well. That begins or extends the quiet period.
    pub(crate) fn confirm(&self, cause: Cause) {
        if self.confirmed() != Some(cause) {
            self.confirmed.store(Some(Arc::new(cause)));
        }
    }

    pub(super) fn confirmed(&self) -> Option<Cause> {
        self.confirmed.load().as_deref().copied()
    }

    /// The cause for which a quiet period lasts, or begins with the watchdog's next check.
    pub(crate) fn sickness(&self) -> Option<Cause> {
        self.confirmed().or_else(|| self.findings().sickness)
    }

    pub(crate) fn findings(&self) -> Findings {
        **self.findings.load()
    }

    /// The confirmation is cleared last, so that [`Self::sickness`] has no gap.
    pub(super) fn publish(&self, findings: Findings, has_confirmation: bool) {
        if self.findings() != findings {
            self.findings.store(Arc::new(findings));
        }
        if has_confirmation {
            self.confirmed.store(None);
        }
    }
}
