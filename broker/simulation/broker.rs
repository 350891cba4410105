//! One process of a broker on a simulated machine, from its start to its exit: real shards, the real watchdog, and a
//! model of the link thread.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use runtime::clock;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks::{self, Scheduler};
use tempfile::TempDir;

use super::audit::Audit;
use super::checker::Checker;
use super::clients::consumer::Positions;
use super::controller::Controller;
use super::machine::Machine;
use super::network::Listeners;
use super::observer::{Identity, Observer};
use super::settings::{self, Tuning};
use super::shards::{Assembly, Shards};
use super::watchdog::WatchdogThread;
use super::world::{MachineId, World};
use crate::replication::handover;
use crate::shard::Shard;
use crate::watchdog::BrokerCondition;

/// How often a broker with several shards restarts with a different number of them.
const RESIZED_PERMILLE: u64 = 200;
/// For how long a shutdown waits until followers have the acknowledged records.
const SHUTDOWN_WAIT_MAX: Duration = Duration::from_secs(2);

/// The parts of the simulation that all brokers share.
#[derive(Clone, Debug)]
pub(crate) struct Environment {
    pub(crate) world: Rc<World>,
    pub(crate) listeners: Rc<Listeners>,
    pub(crate) controller: Rc<Controller>,
    pub(crate) checker: Rc<Checker>,
    pub(crate) pool: ExtentPool,
    pub(crate) tuning: Tuning,
    /// For the files that the link thread writes without the ring.
    pub(crate) link_files: Rc<TempDir>,
}

/// How a process has exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    /// After a controlled shutdown.
    Clean,
    Failed,
}

pub(crate) struct Broker {
    machine: MachineId,
    env: Environment,
    settings: Arc<Settings>,
    observer: Rc<Observer>,
    shards: RefCell<Option<Rc<Shards>>>,
    pub(crate) condition: Arc<BrokerCondition>,
    /// It starts with the shards.
    watchdog: RefCell<Option<WatchdogThread>>,
    exit: Cell<Option<Exit>>,
    /// When its clean shutdown began.
    pub(crate) last_high_watermarks: RefCell<Positions>,
    pub(crate) audit: Audit,
}

impl Broker {
    /// Begins a process, on the machine's own thread.
    pub(crate) fn start(
        (id, machine): (MachineId, MachineId),
        env: &Environment,
        identity: &Rc<Cell<Identity>>,
        (ring, scheduler): (&Ring, &Rc<Scheduler>),
    ) -> Rc<Self> {
        let settings = settings::of_broker(id, &tuning_of_start(env));
        let condition = BrokerCondition::new(settings.shards as usize, settings.log_dirs.len());
        let broker = Rc::new(Self {
            machine,
            env: env.clone(),
            observer: Observer::start(machine, env, &settings, identity, &condition.liveness),
            settings,
            shards: RefCell::default(),
            condition,
            watchdog: RefCell::default(),
            exit: Cell::default(),
            last_high_watermarks: RefCell::default(),
            audit: Audit::new(id, env),
        });
        let (process, ring, scheduler) = (Rc::clone(&broker), ring.clone(), Rc::clone(scheduler));
        let main = async move {
            let exit = Box::pin(process.run(&ring, &scheduler)).await;
            process.exit.set(Some(exit));
        };
        tasks::spawn(main).detach();
        broker
    }

    /// The shards, once there are any.
    pub(crate) fn shards(&self) -> Option<Rc<Shards>> {
        self.shards.borrow().clone()
    }

    pub(crate) fn exit(&self) -> Option<Exit> {
        self.exit.get()
    }

    /// When the watchdog wakes up next, unless the process is paused then.
    pub(crate) fn next_check(&self) -> Option<Duration> {
        Some(self.watchdog.borrow().as_ref()?.next_check)
    }

    /// Runs the threads that do not depend on the shards. The link's tasks share the shards' thread here, so its
    /// heartbeats are sent on its behalf while that is blocked.
    pub(crate) fn run_other_threads(&self, machine: &Machine) {
        let now = self.env.world.now();
        let _span = tracing::info_span!("at", ?now, machine = machine.id).entered();
        if let Some(watchdog) = self.watchdog.borrow_mut().as_mut() {
            watchdog.check(machine);
        }
        if machine.blocked_until > now {
            self.observer.send_heartbeat_from_outside(machine.own_now());
        }
    }

    /// Starts a controlled shutdown.
    pub(crate) fn shut_down(&self) {
        let Some(shards) = self.shards().filter(|_| self.observer.is_serving()) else {
            return;
        };
        let shard = Rc::clone(shards.iter().next().unwrap());
        let (env, observer) = (self.env.clone(), Rc::clone(&self.observer));
        let shutting_down = async move {
            let deadline = clock::monotonic() + SHUTDOWN_WAIT_MAX;
            handover::prepare_shutdown(&shard, SHUTDOWN_WAIT_MAX).await;
            if clock::monotonic() >= deadline {
                env.checker.leader_acks.excuse(shard.settings.node_id);
            }
            observer.shut_down();
        };
        tasks::spawn(shutting_down).detach();
    }

    /// Drops the shards of a process that has ended. The weak references let the caller check for leaks.
    pub(crate) fn forget(&self) -> Vec<Weak<Shard>> {
        self.env.controller.unfollow(self.machine);
        self.env.listeners.stop(self.machine);
        let shards = self.shards.take();
        shards.map(|shards| shards.abandon()).unwrap_or_default()
    }

    async fn run(&self, ring: &Ring, scheduler: &Scheduler) -> Exit {
        let (broker_epoch, control) = self.observer.join().await;
        let image = self.observer.image();
        let assembly = Assembly {
            env: &self.env,
            settings: &self.settings,
            ring,
            dirs: &self.observer.dirs,
            condition: &self.condition,
            control,
            broker_epoch,
            image: &image,
        };
        let Some(shards) = assembly.open(scheduler).await else {
            return Exit::Failed;
        };
        self.shards.replace(Some(Rc::clone(&shards)));
        let served = shards.serve();
        let watchdog = WatchdogThread::start(
            &self.env,
            &self.settings,
            &self.condition,
            &self.observer.dirs,
        );
        self.watchdog.replace(Some(watchdog));
        self.observer.serve(&shards, &image).await;
        self.listen(&shards);
        tracing::info!("broker {} serves", self.settings.node_id);
        let exit = self.observer.stopping().await;
        let mut high_watermarks = shards.high_watermarks();
        shards.iter().for_each(|shard| shard.stop.request());
        let mut is_flushed = true;
        for shard in served {
            is_flushed &= shard.await;
        }
        if is_flushed {
            shards.relaxed_topics.close();
            self.observer.record_clean_shutdown();
            high_watermarks.retain(|id, _| shards.is_assigned(*id));
            self.last_high_watermarks.replace(high_watermarks);
        }
        exit
    }

    fn listen(&self, shards: &Rc<Shards>) {
        let shards = Rc::downgrade(shards);
        let accept = move |socket, peer| {
            if let Some(shards) = shards.upgrade() {
                shards.accept(socket, peer);
            }
        };
        self.env.listeners.listen(self.machine, Box::new(accept));
    }
}

fn tuning_of_start(env: &Environment) -> Tuning {
    let (mut tuning, random) = (env.tuning, &mut *env.world.random.borrow_mut());
    if tuning.shards > 1 && random.chance(RESIZED_PERMILLE) {
        tuning.shards = random.choose(&[1, 2, 3, 4]);
    }
    tuning
}
