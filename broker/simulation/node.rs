//! A broker's machine, and what stays of it from one process to the next.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use super::broker::{Broker, Environment, Exit};
use super::clients::consumer::Positions;
use super::data_loss::Loss;
use super::disk::Disk;
use super::healing::HealingAudit;
use super::host::Stop;
use super::machine::Machine;
use super::observer::Identity;
use super::world::MachineId;

/// A service manager restarts a process after this time.
const RESTART_DELAY: Duration = Duration::from_secs(1);

pub(crate) struct Node {
    pub(crate) broker_id: MachineId,
    pub(crate) machine: Machine,
    pub(crate) identity: Rc<Cell<Identity>>,
    pub(crate) broker: Option<Rc<Broker>>,
    /// It is started again then.
    pub(crate) starts_at: Option<Duration>,
    /// What happens to its data before the next start, if the cluster can tolerate that.
    pub(crate) loss: Option<Loss>,
    /// The broker epoch that was registered when it last lost data.
    pub(crate) lost_in_epoch: Option<i64>,
    /// A file system snapshot that is going to be restored.
    pub(crate) snapshot: Option<Box<(Disk, Identity)>>,
    /// Another machine has taken its node id; it is never started again.
    pub(crate) is_replaced: bool,
    /// Those of its last process, if that has shut down cleanly: the next one has to start with them.
    pub(crate) high_watermarks: Positions,
    /// From when one of its replicas is corrupted.
    pub(crate) healing: Option<HealingAudit>,
    env: Environment,
}

impl Node {
    /// With an empty disk, and about to start.
    pub(crate) fn new(broker_id: MachineId, machine: MachineId, env: &Environment) -> Self {
        Self {
            broker_id,
            machine: Machine::new(machine, &env.world, &env.listeners),
            identity: Rc::new(Cell::new(Identity::new(&env.world))),
            broker: None,
            starts_at: Some(env.world.now()),
            loss: None,
            lost_in_epoch: None,
            snapshot: None,
            is_replaced: false,
            high_watermarks: Positions::default(),
            healing: None,
            env: env.clone(),
        }
    }

    pub(crate) fn start(&mut self) {
        self.starts_at = None;
        if self.machine.is_running() || self.is_replaced {
            return;
        }
        let ids = (self.broker_id, self.machine.id);
        self.env.world.set_power(self.machine.id, true);
        tracing::info!("broker {} starts", self.broker_id);
        let mut broker = None;
        self.machine.start(|ring, scheduler| {
            let runtime = (ring, scheduler);
            let started = Broker::start(ids, &self.env, &self.identity, runtime);
            let high_watermarks = std::mem::take(&mut self.high_watermarks);
            started.audit.expect_high_watermarks(high_watermarks);
            broker = Some(started);
        });
        self.broker = broker;
    }

    /// Does something in its process, then everything that is possible at this moment, and audits the result.
    pub(crate) fn run(&mut self, first: impl FnOnce()) {
        self.machine.run(first);
        let Some(broker) = self.broker.clone() else {
            return;
        };
        let mut needs_restart = false;
        if let Some(shards) = broker.shards() {
            while shards.have_mail() {
                self.machine.run(|| {});
            }
            if let Some(healing) = &mut self.healing {
                healing.check(&self.env, &self.machine, &shards);
            }
            for shard in shards.iter() {
                let machine = &mut self.machine;
                broker.audit.check_shard(machine, shard, self.is_replaced);
            }
            self.env
                .checker
                .refusals
                .forget_explained(self.broker_id, &shards);
            needs_restart = shards.have_failed_directory() && !self.machine.host.has_disk_fault();
        }
        let exit = broker.exit();
        if exit.is_some() && !self.machine.host.has_had_disk_fault() {
            self.high_watermarks = broker.last_high_watermarks.take();
        }
        drop(broker);
        match exit {
            Some(Exit::Clean) => self.env.world.coverage.count("brokers stopped cleanly"),
            Some(Exit::Failed) => self.env.world.coverage.count("brokers that exited"),
            None if needs_restart => self.env.world.coverage.count("restarts for a disk"),
            None => return,
        }
        self.restart();
    }

    /// When the watchdog of its process runs next.
    pub(crate) fn next_check(&self) -> Option<Duration> {
        let due = self.broker.as_ref()?.next_check()?;
        Some(self.machine.process_runs_from(due))
    }

    pub(crate) fn run_other_threads(&self) {
        if let Some(broker) = &self.broker {
            broker.run_other_threads(&self.machine);
        }
    }

    /// Kills the process; the next one starts soon, unless its start is planned already.
    pub(crate) fn restart(&mut self) {
        self.stop(Stop::Process);
        let soon = self.env.world.now() + RESTART_DELAY;
        self.starts_at.get_or_insert(soon);
    }

    /// Kills the process.
    pub(crate) fn stop(&mut self, stop: Stop) {
        let broker = self.broker.take();
        self.machine.stop(stop);
        if let Some(healing) = &mut self.healing {
            healing.process_stopped();
        }
        let shards = broker.map(|broker| broker.forget()).unwrap_or_default();
        let is_left = shards.iter().any(|shard| shard.strong_count() > 0);
        assert!(!is_left, "a shard outlives its process");
    }
}
