//! Finds out that this broker is sick, although its process runs. Shell.
//!
//! The [`Watchdog`] runs on a thread of its own, so that neither a disk nor a shard can block it. It reads what the shards
//! report in [`BrokerCondition`], and publishes its findings there:
//!
//! | finding | consequence |
//! |---|---|
//! | a shard or the local controller is blocked (`progress`) | the heartbeats ask for the broker to be fenced |
//! | the broker is fenced, and its metadata does not show that (`peers`) | it closes and refuses client connections (`thread`) |
//! | the process pauses, or a log directory is slow (`findings`) | its `quiet_period` goes on; `replication::sickness` decides when one begins |
//! | other brokers still cannot reach a leader that has handed over (`reachability`) | its quiet period goes on |

mod condition;
mod findings;
pub(crate) mod peers;
mod progress;
mod quiet_period;
pub(crate) mod reachability;
pub(crate) mod thread;
mod waits;

use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use host::liveness::BlockedThreads;
use host::log_dir::LogDirs;
use quorum::ControlHandle;

pub(crate) use self::condition::{BrokerCondition, DirectoryCondition};
pub(crate) use self::findings::{Cause, Findings};
use self::progress::Progress;
pub(crate) use self::quiet_period::{QuietPeriod, RELAPSE_WITHIN};
pub(crate) use self::waits::{WAIT_MIN, WORSE_FACTOR, Waits};

/// A pause of 300 ms always makes a sleep of this length too long by [`WAIT_MIN`].
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The shards report this often.
pub(crate) const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Longer than a slow disk takes to go on standby, which affects only the replicas on that disk.
const SHARD_BLOCKED_AFTER: Duration = Duration::from_secs(8);
/// Until the broker is fenced, its clients do not learn that its partitions have other leaders.
const CONTROLLER_BLOCKED_AFTER: Duration = Duration::from_secs(5);
/// The shards of a healthy broker learn within this time that it has been fenced.
const METADATA_DELAY_MAX: Duration = Duration::from_millis(600);
/// A controller that has resigned is elected again while the other voters have no majority, which may change at any time.
const RESIGNATION_INTERVAL: Duration = Duration::from_secs(15);

pub(crate) struct Watchdog {
    node_id: i32,
    condition: Arc<BrokerCondition>,
    dirs: LogDirs,
    controller: Option<ControlHandle>,
    shard_progress: Vec<Progress>,
    controller_progress: Progress,
    /// Of each log directory, as it was logged.
    sickness: Vec<Option<Cause>>,
    last_check: Duration,
    /// For how long the broker has been fenced without all of its shards knowing.
    unaware_for: Duration,
    /// The local controller does not resign again before this time.
    next_resignation: Duration,
}

impl Watchdog {
    /// `controller` is the controller in this process, if there is one.
    pub(crate) fn new(
        settings: &Settings,
        condition: Arc<BrokerCondition>,
        dirs: LogDirs,
        controller: Option<ControlHandle>,
        now: Duration,
    ) -> Self {
        Self {
            node_id: settings.node_id,
            shard_progress: vec![Progress::default(); condition.shards.len()],
            controller_progress: Progress::default(),
            sickness: vec![None; dirs.len()],
            last_check: now,
            unaware_for: Duration::ZERO,
            next_resignation: Duration::ZERO,
            condition,
            dirs,
            controller,
        }
    }

    /// Call this after each sleep of [`CHECK_INTERVAL`]. `throttled` returns for how long the CPU quota has been exhausted
    /// since its last call. A pause for that reason comes with the load, so it is no symptom.
    pub(crate) fn check(&mut self, now: Duration, throttled: impl FnOnce() -> Duration) {
        let expected = std::mem::replace(&mut self.last_check, now) + CHECK_INTERVAL;
        let late_by = now.saturating_sub(expected);
        let pause = (late_by >= WAIT_MIN && throttled() < late_by / 2).then_some(late_by);
        self.check_threads();
        self.check_replacement();
        self.check_quorum_leadership(now);
        for index in 0..self.dirs.len() {
            self.check_directory(index, pause, now);
        }
    }

    fn check_threads(&mut self) {
        let mut blocked_shard = None;
        for (index, progress) in self.shard_progress.iter_mut().enumerate() {
            if progress.check(self.condition.shards[index].reports()) >= SHARD_BLOCKED_AFTER {
                blocked_shard = Some(index);
            }
        }
        let is_controller_blocked = self.controller.as_ref().is_some_and(|controller| {
            self.controller_progress.check(controller.rounds()) >= CONTROLLER_BLOCKED_AFTER
        });
        let blocked = BlockedThreads {
            shard: blocked_shard.is_some(),
            controller: is_controller_blocked,
        };
        let before = self.condition.liveness.blocked();
        self.condition.liveness.set_blocked(blocked);
        match (before.shard, blocked_shard) {
            (false, Some(shard)) => tracing::error!(
                shard,
                "a shard is blocked, so the broker asks to be fenced unless it is the last one; check the disks"
            ),
            (true, None) => tracing::info!("no shard is blocked any more"),
            (false, None) | (true, Some(_)) => {}
        }
        match (before.controller, blocked.controller) {
            (false, true) => tracing::warn!(
                "the metadata log of this node is blocked, so its broker asks to be fenced; check the disk"
            ),
            (true, false) => tracing::info!("the metadata log of this node is no longer blocked"),
            (false, false) | (true, true) => {}
        }
    }

    fn check_replacement(&mut self) {
        let liveness = &self.condition.liveness;
        let is_blocked = liveness.blocked().any();
        let is_unaware = self
            .condition
            .shards
            .iter()
            .any(|shard| shard.is_unfenced());
        self.unaware_for = if liveness.is_fenced() && is_unaware {
            self.unaware_for + CHECK_INTERVAL
        } else {
            Duration::ZERO
        };
        let is_replaced =
            self.unaware_for > METADATA_DELAY_MAX || (liveness.is_fenced() && is_blocked);
        match (self.condition.set_replaced(is_replaced), is_replaced) {
            (false, true) => tracing::warn!(
                "this broker is fenced and cannot follow the metadata, so it closes and refuses client connections; \
                 check its disks and its link to the active controller"
            ),
            (true, false) => tracing::info!("this broker accepts client connections again"),
            (false, false) | (true, true) => {}
        }
    }

    /// The shards serve the controller listener, so nodes whose connections are on a blocked one get no metadata. The
    /// controller resigns only after it has fenced its broker, which its successor would do much later.
    fn check_quorum_leadership(&mut self, now: Duration) {
        let liveness = &self.condition.liveness;
        if let Some(controller) = &self.controller
            && liveness.blocked().shard
            && now >= self.next_resignation
            && liveness.is_fenced()
            && controller.leader() == Some(self.node_id)
        {
            tracing::warn!("the active controller resigns, because a shard of its node is blocked");
            drop(controller.resign());
            self.next_resignation = now + RESIGNATION_INTERVAL;
        }
    }

    fn check_directory(&mut self, index: usize, pause: Option<Duration>, now: Duration) {
        let shared = &self.condition.directories[index];
        if let Some(pause) = pause {
            shared.update(|findings| findings.pauses.record(pause, now));
        }
        if shared.findings().symptom(now).is_some() {
            shared.update(|findings| findings.quiet_period.extend(now));
        }
        let (findings, directory) = (shared.findings(), self.dirs[index].path.display());
        let sickness = findings.sickness(now);
        match sickness {
            _ if std::mem::replace(&mut self.sickness[index], sickness) == sickness => {}
            Some(cause) => tracing::warn!(
                %directory,
                quiet_period_seconds = findings.quiet_period.length().as_secs(),
                "this broker is sick while its peers are well: {}",
                cause.description()
            ),
            None => {
                tracing::info!(%directory, "quiet period has ended, so this broker counts as well again");
            }
        }
    }
}
