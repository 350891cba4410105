//! One process of a broker on a simulated machine, from its start to its exit: real shards, and a model of the link thread.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::Arc;

use config::Settings;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks::{self, Scheduler};
use tempfile::TempDir;

use super::audit::Audit;
use super::checker::Checker;
use super::clients::consumer::Positions;
use super::controller::Controller;
use super::network::Listeners;
use super::observer::{Identity, Observer};
use super::settings::{self, Tuning};
use super::shards::{Assembly, Shards};
use super::world::{MachineId, World};
use crate::shard::Shard;

/// How often a broker with several shards restarts with a different number of them.
const RESIZED_PERMILLE: u64 = 200;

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
        let broker = Rc::new(Self {
            machine,
            env: env.clone(),
            observer: Observer::start(machine, env, &settings, identity),
            settings,
            shards: RefCell::default(),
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

    /// Starts a controlled shutdown.
    pub(crate) fn shut_down(&self) {
        self.observer.shut_down();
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
            control,
            broker_epoch,
            image: &image,
        };
        let Some(shards) = assembly.open(scheduler).await else {
            return Exit::Failed;
        };
        self.shards.replace(Some(Rc::clone(&shards)));
        let served = shards.serve();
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
