//! A model of the watchdog's thread, around the real [`Watchdog`]. It runs outside the machine's thread, so it continues while
//! the shards are blocked.

use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use host::log_dir::LogDirs;
use runtime::clock;

use super::broker::Environment;
use super::machine::Machine;
use crate::watchdog::{BrokerCondition, CHECK_INTERVAL, Cause, Watchdog};

pub(crate) struct WatchdogThread {
    watchdog: Watchdog,
    condition: Arc<BrokerCondition>,
    env: Environment,
    /// Of any log directory, at the last check.
    sickness: Option<Cause>,
    /// The world's time of the next check, unless the process is paused then.
    pub(crate) next_check: Duration,
}

impl WatchdogThread {
    /// Call this on the machine's thread, whose clock it reads.
    pub(crate) fn start(
        env: &Environment,
        settings: &Settings,
        condition: &Arc<BrokerCondition>,
        dirs: &LogDirs,
    ) -> Self {
        let now = clock::monotonic();
        Self {
            watchdog: Watchdog::new(settings, Arc::clone(condition), dirs.clone(), None, now),
            condition: Arc::clone(condition),
            env: env.clone(),
            sickness: None,
            next_check: env.world.now() + CHECK_INTERVAL,
        }
    }

    pub(crate) fn check(&mut self, machine: &Machine) {
        let was_replaced = self.condition.is_replaced();
        let former_sickness = self.sickness;
        self.watchdog.check(machine.own_now(), || Duration::ZERO);
        self.next_check = self.env.world.now() + CHECK_INTERVAL;
        let is_replaced = self.condition.is_replaced();
        let listeners = &self.env.listeners;
        listeners.set_refusing(machine.id, is_replaced);
        if is_replaced {
            listeners.connections.reset_clients_of(machine.id);
        }
        let coverage = &self.env.world.coverage;
        if is_replaced && !was_replaced {
            coverage.count(if self.condition.liveness.blocked().shard {
                "blocked brokers that sent their clients away"
            } else {
                "cut off brokers that sent their clients away"
            });
        }
        let mut directories = self.condition.directories.iter();
        self.sickness = directories.find_map(|it| it.findings().sickness(machine.own_now()));
        if let (None, Some(cause)) = (former_sickness, self.sickness) {
            coverage.count(match cause {
                Cause::SlowDisk => "quiet periods for a slow disk",
                Cause::SlowLink => "quiet periods for a slow link",
                Cause::Pauses => "quiet periods for pauses",
                Cause::Unreachable => "quiet periods for an unreachable leader",
            });
        }
    }
}
