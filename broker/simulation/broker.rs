//! One life of a broker: the real shard with its real storage, on a simulated machine. What stands in for the thread that
//! follows the metadata and speaks to the controllers is here too.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::net::SocketAddr;
use std::rc::{Rc, Weak};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_registration_request::{
    BrokerRegistrationRequest, Feature, Listener,
};
use protocol::types::Uuid;
use runtime::event::Event;
use runtime::extent::ExtentPool;
use runtime::ring::{Ring, SimulatedSocket, Socket};
use runtime::tasks::{self, Scheduler};
use storage::journal::JOURNAL_BYTES_MIN;
use storage::recovery::{RecoveryReport, Topics, recover};
use storage::store::{Durability, Store, StoreOptions};

use super::audit::Audit;
use super::controller::Controller;
use super::network::{Listeners, PORT, address_of};
use super::settings::{self, LISTENER};
use super::truth::Truth;
use super::world::{MachineId, World};
use crate::config::Settings;
use crate::controller::features;
use crate::host::log_dir::LogDir;
use crate::metadata::delta::{ImageChange, MetadataDelta};
use crate::metadata::difference::change_between;
use crate::metadata::image::ClusterImage;
use crate::net::connection;
use crate::quorum::{
    self, AskedOfController, ControlHandle, ControlQueue, ControlRequest, ControlResponse, Envelope,
};
use crate::security;
use crate::shard::mailbox::{Lanes, Mailbox};
use crate::shard::{Parts, Shard, run};

/// Before a controller is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// How long it is asked again and again.
const TIME_LIMIT: Duration = Duration::from_secs(60);
/// Between heartbeats while a broker waits for what they bring about.
const SOON: Duration = Duration::from_millis(50);
/// How long the answer to a change waits until this broker has it.
const CATCH_UP_LIMIT: Duration = Duration::from_secs(2);

/// What a broker's directory says of it. An empty disk has none.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Identity {
    pub(crate) directory: Uuid,
    /// Its epoch at the last start.
    pub(crate) epoch: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Starting,
    Serving,
    Leaving,
    /// The controllers have let it go.
    Left,
}

/// What a broker lives among.
#[derive(Clone, Debug)]
pub(crate) struct Surroundings {
    pub(crate) world: Rc<World>,
    pub(crate) listeners: Rc<Listeners>,
    pub(crate) controller: Rc<Controller>,
    pub(crate) truth: Rc<Truth>,
    pub(crate) pool: ExtentPool,
}

pub(crate) struct Broker {
    pub(crate) id: MachineId,
    around: Surroundings,
    settings: Arc<Settings>,
    identity: Rc<Cell<Identity>>,
    /// The metadata as far as it has come here.
    image: RefCell<Arc<ClusterImage>>,
    /// What the shard has of it, and whether it hears of changes.
    told: RefCell<Option<Arc<ClusterImage>>>,
    flows: Cell<bool>,
    changed: Event,
    phase: Cell<Phase>,
    shard: RefCell<Option<Rc<Shard>>>,
    pub(crate) audit: Audit,
}

impl fmt::Debug for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Broker")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl Broker {
    /// Begins a life, on the machine's own thread.
    pub(crate) fn start(
        id: MachineId,
        around: &Surroundings,
        identity: &Rc<Cell<Identity>>,
        (ring, scheduler): (&Ring, &Rc<Scheduler>),
    ) -> Rc<Self> {
        let broker = Rc::new(Self {
            id,
            around: around.clone(),
            settings: settings::of_broker(id),
            identity: Rc::clone(identity),
            image: RefCell::new(Arc::new(ClusterImage::empty(settings::CLUSTER_ID.into()))),
            told: RefCell::default(),
            flows: Cell::new(false),
            changed: Event::default(),
            phase: Cell::new(Phase::Starting),
            shard: RefCell::default(),
            audit: Audit::default(),
        });
        let hears = Rc::downgrade(&broker);
        let hear = move || {
            if let Some(broker) = Weak::upgrade(&hears) {
                broker.hear();
            }
        };
        around.controller.follow(id, Rc::new(hear));
        let life = Rc::clone(&broker).live(ring.clone(), Rc::clone(scheduler));
        tasks::spawn(life).detach();
        broker
    }

    /// The shard, once there is one.
    pub(crate) fn shard(&self) -> Option<Rc<Shard>> {
        self.shard.borrow().clone()
    }

    /// Lets go of the shard, whose process is gone or ends; what is left of it.
    pub(crate) fn forget(&self) -> Weak<Shard> {
        self.around.controller.unfollow(self.id);
        self.around.listeners.stop(self.id);
        let Some(shard) = self.shard.take() else {
            return Weak::new();
        };
        // they hold each other until the connection ends
        let connections = std::mem::take(&mut *shard.clients.connections.borrow_mut());
        drop(connections);
        // and so do a store and its logs
        shard.disks.stores().for_each(|store| store.abandon());
        Rc::downgrade(&shard)
    }

    /// Whether it has ended a stop that it was asked for.
    pub(crate) fn has_left(&self) -> bool {
        self.phase.get() == Phase::Left && self.shard.borrow().is_none()
    }

    /// Has others lead what it leads, and then stops cleanly.
    pub(crate) fn leave(&self) {
        if self.phase.get() == Phase::Serving {
            self.phase.set(Phase::Leaving);
            self.changed.notify();
        }
    }

    async fn live(self: Rc<Self>, ring: Ring, scheduler: Rc<Scheduler>) {
        self.hear();
        let epoch = self.register().await;
        self.identity.set(Identity {
            epoch,
            ..self.identity.get()
        });
        let is_registered = || self.image.borrow().is_registered(self.id.into(), epoch);
        self.changed.until(is_registered).await;
        let (handle, queue) = quorum::channel();
        tasks::spawn(Rc::clone(&self).beat(epoch)).detach();
        tasks::spawn(Rc::clone(&self).forward(queue)).detach();
        let shard = self.open(ring, handle, &scheduler).await;
        *self.shard.borrow_mut() = Some(Rc::clone(&shard));
        let (reports, _reports) = mpsc::sync_channel(1);
        let served = tasks::spawn(run::serve(Rc::clone(&shard), reports));
        self.flow(&shard);
        self.phase.set(Phase::Serving);
        let is_unfenced = || {
            let image = self.image.borrow();
            let own = image.brokers.get(&self.id.into());
            own.is_some_and(|it| !it.fenced) || self.phase.get() != Phase::Serving
        };
        self.changed.until(is_unfenced).await;
        self.listen(&shard);
        tracing::info!("broker {} serves", self.id);
        drop(shard);
        served.await;
        self.forget();
    }

    /// Registers until the controllers take it; its epoch.
    async fn register(&self) -> i64 {
        let request = self.registration();
        loop {
            if let Some(answer) = self.ask(request.clone(), 4).await
                && answer.error_code == ErrorCode::None.code()
            {
                return answer.broker_epoch;
            }
            tasks::sleep(RETRY_PAUSE).await;
        }
    }

    fn registration(&self) -> BrokerRegistrationRequest {
        let random = &mut *self.around.world.random.borrow_mut();
        let identity = self.identity.get();
        let feature = |feature: &features::SupportedFeature| Feature {
            name: feature.name.to_owned(),
            min_supported_version: feature.min,
            max_supported_version: feature.max,
        };
        BrokerRegistrationRequest {
            broker_id: self.id.into(),
            cluster_id: settings::CLUSTER_ID.to_owned(),
            incarnation_id: Uuid::from_u128(u128::from(random.next_u64()) << 64 | 1 << 60),
            listeners: vec![Listener {
                name: LISTENER.to_owned(),
                host: address_of(self.id).to_string(),
                port: PORT,
                security_protocol: 0,
            }],
            features: features::SUPPORTED.iter().map(feature).collect(),
            log_dirs: vec![identity.directory],
            previous_broker_epoch: identity.epoch,
            ..Default::default()
        }
    }

    /// Brings the storage up and makes the shard, with the metadata as it is now.
    async fn open(&self, ring: Ring, control: ControlHandle, scheduler: &Scheduler) -> Rc<Shard> {
        let image = Arc::clone(&self.image.borrow());
        let recovered = self.recover(&ring, &image).await;
        let options = StoreOptions {
            data_dir: self.settings.data_dir.clone(),
            journal_bytes: JOURNAL_BYTES_MIN + (64 << 10),
            tail_bytes_max: 1 << 20,
            late_tail_bytes_max: 2 << 20,
            durability: Durability::Durable,
            shard: 0,
        };
        let pool = self.around.pool.clone();
        let store = Store::open(ring.clone(), pool.clone(), options, recovered.listed);
        let store = store.await.unwrap();
        let mailbox = Mailbox::new(0, Lanes::new(vec![ring.notifier()], 64), ring.clone());
        let dir = LogDir::new(&self.settings.data_dir);
        dir.id.get_or_init(|| self.identity.get().directory);
        let parts = Parts {
            ring,
            pool,
            stores: vec![(dir, Some(store))],
            mailbox: Rc::clone(&mailbox),
            control,
            own_controller: None,
            broker_epoch: self.identity.get().epoch,
            fenced: recovered.fenced.into(),
            security: security::load(&self.settings.listeners, self.settings.layers()).unwrap(),
        };
        let shard = Rc::new(Shard::new(0, Arc::clone(&self.settings), parts));
        let mut random = self.around.world.random.borrow_mut().fork();
        *shard.random_source.borrow_mut() = Box::new(move || random.next_u64());
        let state = Rc::downgrade(&shard);
        scheduler.add_source(move || {
            if let Some(state) = state.upgrade() {
                mailbox.drain(&state);
            }
            mailbox.has_mail()
        });
        shard.apply_image(Arc::clone(&image), &ImageChange::initial(&image));
        self.told.replace(Some(image));
        shard
    }

    async fn recover(&self, ring: &Ring, image: &ClusterImage) -> RecoveryReport {
        let topics = Topics {
            name_of: &|id| image.topic_by_id(id).map(|topic| topic.name.to_string()),
            is_deleted: &|id| image.topic_by_id(id).is_none(),
        };
        let data_dir = &self.settings.data_dir;
        let recovered = recover(ring, &self.around.pool, data_dir, topics).await;
        recovered.unwrap()
    }

    fn listen(&self, shard: &Rc<Shard>) {
        let shard = Rc::downgrade(shard);
        let accept = move |socket: Rc<dyn SimulatedSocket>, peer: SocketAddr| {
            if let Some(shard) = shard.upgrade()
                && shard.clients.counts.admit(peer.ip(), 0).is_ok()
            {
                connection::open(&shard, Socket::simulated(socket), peer, 0);
            }
        };
        self.around.listeners.listen(self.id, Box::new(accept));
    }

    /// Takes up what has been committed since.
    fn hear(&self) {
        let before = Arc::clone(&self.image.borrow());
        let mut delta = MetadataDelta::new(&before);
        self.around
            .controller
            .bring_up(&mut delta, before.applied.offset);
        let (image, change) = delta.finish();
        if image.applied == before.applied {
            return;
        }
        let image = Arc::new(image);
        *self.image.borrow_mut() = Arc::clone(&image);
        if self.flows.get()
            && let Some(shard) = self.shard()
        {
            shard.apply_image(image, &change);
        }
        self.changed.notify();
    }

    /// Tells the shard what has changed since it was made, and from now on every change.
    fn flow(&self, shard: &Rc<Shard>) {
        self.flows.set(true);
        let image = Arc::clone(&self.image.borrow());
        if let Some(told) = self.told.take() {
            let change = change_between(&told, &image);
            shard.apply_image(image, &change);
        }
    }

    /// Sends heartbeats until the controllers let this broker go.
    async fn beat(self: Rc<Self>, epoch: i64) {
        let interval = self.settings.cluster.heartbeat_interval;
        loop {
            let phase = self.phase.get();
            let request = BrokerHeartbeatRequest {
                broker_id: self.id.into(),
                broker_epoch: epoch,
                current_metadata_offset: self.image.borrow().applied.offset,
                want_fence: phase == Phase::Starting,
                want_shut_down: phase == Phase::Leaving,
                ..Default::default()
            };
            let answer = self.ask(request, 2).await;
            let is_served = answer.as_ref().is_some_and(|answer| !answer.is_fenced);
            let pause = match phase {
                Phase::Leaving if answer.is_some_and(|answer| answer.should_shut_down) => break,
                Phase::Serving if is_served => interval,
                Phase::Starting | Phase::Serving | Phase::Leaving | Phase::Left => SOON,
            };
            let has_changed = || self.phase.get() != phase;
            let _ = tasks::timeout(pause, self.changed.until(has_changed)).await;
        }
        self.phase.set(Phase::Left);
        self.changed.notify();
        if let Some(shard) = self.shard() {
            shard.stop.request();
        }
    }

    /// Hands the shard's requests on to the controllers.
    async fn forward(self: Rc<Self>, queue: ControlQueue) {
        while !queue.is_stopped() {
            queue.ready().await;
            while let Some(quorum::Event::Asked(envelope)) = queue.take() {
                tasks::spawn(Rc::clone(&self).answer(envelope)).detach();
            }
        }
    }

    async fn answer(self: Rc<Self>, envelope: Envelope) {
        let Envelope { request, reply, .. } = envelope;
        let is_change = !matches!(
            request,
            ControlRequest::AllocateProducerIds(..) | ControlRequest::AlterPartition(..)
        );
        let response = self.ask_controller(&request).await;
        if is_change {
            let committed = self.around.controller.image().applied.offset;
            let has_it = || self.image.borrow().applied.offset >= committed;
            let _ = tasks::timeout(CATCH_UP_LIMIT, self.changed.until(has_it)).await;
        }
        reply(response);
    }

    async fn ask<R: AskedOfController>(&self, request: R, version: i16) -> Option<R::Response> {
        R::answer(self.ask_controller(&request.into_control(version)).await)
    }

    /// Asks whoever is active, again when that changes.
    async fn ask_controller(&self, request: &ControlRequest) -> ControlResponse {
        let asked = tasks::timeout(TIME_LIMIT, async {
            loop {
                if let Some(response) = self.ask_once(request).await {
                    return response;
                }
                tasks::sleep(RETRY_PAUSE).await;
            }
        });
        asked.await.unwrap_or(ControlResponse::Unavailable)
    }

    async fn ask_once(&self, request: &ControlRequest) -> Option<ControlResponse> {
        #[derive(Default)]
        struct Slot {
            answer: RefCell<Option<Option<ControlResponse>>>,
            is_there: Event,
        }
        let slot = Rc::new(Slot::default());
        let (controller, answered) = (Rc::clone(&self.around.controller), Rc::clone(&slot));
        let (from, to, request) = (self.id, controller.active_at(), request.clone());
        let reply = Box::new(move |response| {
            *answered.answer.borrow_mut() = Some(response);
            answered.is_there.notify();
        });
        let letter = move || controller.handle((from, to), &request, reply);
        self.around.world.send(from, to, Box::new(letter));
        slot.is_there.until(|| slot.answer.borrow().is_some()).await;
        slot.answer.take().flatten()
    }
}
