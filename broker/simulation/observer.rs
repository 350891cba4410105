//! A model of the link thread: it follows the metadata, keeps the broker registered, and forwards the shards' requests to
//! the controller. Messages replace its connections, and [`Identity`] replaces its files.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use config::Settings;
use controller::features;
use host::liveness::Liveness;
use host::log_dir::{LogDir, LogDirs, ids};
use metadata::delta::MetadataDelta;
use metadata::difference::change_between;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::broker_registration_request::{Feature, Listener};
use protocol::messages::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
};
use protocol::types::Uuid;
use quorum::link::incarnation::{NO_EPOCH, successor_epoch};
use quorum::link::needs_fencing;
use quorum::{
    self, ControlHandle, ControlQueue, ControlRequest, ControlResponse, ControllerApi,
    ControllerCall,
};
use runtime::event::Event;
use runtime::{clock, tasks};

use super::broker::{Environment, Exit};
use super::network::{PORT, address_of};
use super::settings::{self, LISTENER};
use super::shards::Shards;
use super::world::{MachineId, World};

/// The backoff before a request to the controller is retried.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// How long a request is retried.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(1);
/// Between heartbeats while a broker waits for what they bring about.
const SHORT_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
/// How long the response to a change waits for this broker to apply the change.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
const HEARTBEAT_VERSION: i16 = 2;

/// The broker's identity, as stored in its log directories.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Identity {
    /// The id of the first directory; the next has the next number.
    directory: u128,
    /// What the marker of a clean shutdown says, if there is one.
    clean_shutdown: Option<i64>,
}

impl Identity {
    pub(crate) fn has_crashed(self) -> bool {
        self.clean_shutdown.is_none()
    }

    /// Of an empty disk.
    pub(crate) fn new(world: &World) -> Self {
        Self {
            directory: random_id(world),
            clean_shutdown: None,
        }
    }
}

fn random_id(world: &World) -> u128 {
    u128::from(world.random.borrow_mut().next_u64()) << 64 | 1 << 60
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Starting,
    Serving,
    ShuttingDown,
    /// The controller has allowed it to shut down.
    ShutDown,
    /// Another process has registered with its node id.
    Replaced,
}

/// `phase` is that in which the heartbeat was sent.
fn record_heartbeat(
    liveness: &Liveness,
    phase: Phase,
    response: &BrokerHeartbeatResponse,
    now: Duration,
) {
    if response.error_code == ErrorCode::None.code() {
        liveness.record_heartbeat(response.is_fenced && phase == Phase::Serving, now);
    }
}

pub(crate) struct Observer {
    machine: MachineId,
    env: Environment,
    settings: Arc<Settings>,
    identity: Rc<Cell<Identity>>,
    pub(crate) dirs: LogDirs,
    liveness: Arc<Liveness>,
    /// The metadata as far as it has come here.
    image: RefCell<Arc<ClusterImage>>,
    /// The shards to which new images are published.
    shards: RefCell<Weak<Shards>>,
    changed: Event,
    phase: Cell<Phase>,
    /// Of its own registration.
    epoch: Cell<Option<i64>>,
}

impl Observer {
    /// Begins to follow the metadata.
    pub(crate) fn start(
        machine: MachineId,
        env: &Environment,
        settings: &Arc<Settings>,
        identity: &Rc<Cell<Identity>>,
        liveness: &Arc<Liveness>,
    ) -> Rc<Self> {
        let paths = settings.log_dirs.iter();
        let dirs = paths.zip(identity.get().directory..).map(|(path, id)| {
            let dir = LogDir::new(path);
            dir.id.get_or_init(|| Uuid::from_u128(id));
            dir
        });
        let observer = Rc::new(Self {
            machine,
            env: env.clone(),
            settings: Arc::clone(settings),
            identity: Rc::clone(identity),
            dirs: dirs.collect(),
            liveness: Arc::clone(liveness),
            image: RefCell::new(Arc::new(ClusterImage::empty(settings::CLUSTER_ID.into()))),
            shards: RefCell::default(),
            changed: Event::default(),
            phase: Cell::new(Phase::Starting),
            epoch: Cell::default(),
        });
        let follower = Rc::downgrade(&observer);
        let catch_up = move || {
            if let Some(observer) = follower.upgrade() {
                observer.catch_up();
            }
        };
        env.controller.follow(machine, Rc::new(catch_up));
        observer
    }

    pub(crate) fn image(&self) -> Arc<ClusterImage> {
        Arc::clone(&self.image.borrow())
    }

    /// Registers. Once the metadata has the registration, returns its epoch and the shards' way to the controller.
    pub(crate) async fn join(self: &Rc<Self>) -> (i64, ControlHandle) {
        self.catch_up();
        let epoch = self.register().await;
        self.epoch.set(Some(epoch));
        self.set_clean_shutdown(None);
        let is_registered = || self.image().is_registered(self.settings.node_id, epoch);
        self.changed.until(is_registered).await;
        let (handle, queue) = quorum::channel();
        tasks::spawn(Rc::clone(self).send_heartbeats(epoch)).detach();
        tasks::spawn(Rc::clone(self).forward(queue)).detach();
        (epoch, handle)
    }

    /// The shards have flushed their logs.
    pub(crate) fn record_clean_shutdown(&self) {
        self.set_clean_shutdown(self.epoch.get());
    }

    fn set_clean_shutdown(&self, clean_shutdown: Option<i64>) {
        self.identity.set(Identity {
            clean_shutdown,
            ..self.identity.get()
        });
    }

    /// Publishes to the shards what has changed since their first image, and from now on every change. Returns when the
    /// broker is unfenced.
    pub(crate) async fn serve(&self, shards: &Rc<Shards>, first: &ClusterImage) {
        if self.phase.get() == Phase::Replaced {
            return;
        }
        self.shards.replace(Rc::downgrade(shards));
        let image = self.image();
        shards.publish(&image, change_between(first, &image));
        self.phase.set(Phase::Serving);
        let is_unfenced = || {
            let image = self.image.borrow();
            let own = image.brokers.get(&self.settings.node_id);
            own.is_some_and(|own| !own.fenced) || self.phase.get() != Phase::Serving
        };
        self.changed.until(is_unfenced).await;
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.phase.get() == Phase::Serving
    }

    /// Requests a controlled shutdown.
    pub(crate) fn shut_down(&self) {
        if self.is_serving() {
            self.phase.set(Phase::ShuttingDown);
            self.changed.notify();
        }
    }

    /// Returns when the broker has to stop its shards, and why.
    pub(crate) async fn stopping(&self) -> Exit {
        let is_over = || matches!(self.phase.get(), Phase::ShutDown | Phase::Replaced);
        self.changed.until(is_over).await;
        if self.phase.get() == Phase::ShutDown {
            Exit::Clean
        } else {
            Exit::Failed
        }
    }

    /// Retries the registration until it succeeds, and returns the broker epoch.
    async fn register(&self) -> i64 {
        let request = self.registration();
        loop {
            if let Some(response) = self.call(request.clone(), 4).await
                && response.error_code == ErrorCode::None.code()
            {
                return response.broker_epoch;
            }
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    fn registration(&self) -> BrokerRegistrationRequest {
        let broker_id = self.settings.node_id;
        let feature = |feature: &features::SupportedFeature| Feature {
            name: feature.name.to_owned(),
            min_supported_version: feature.min,
            max_supported_version: feature.max,
        };
        BrokerRegistrationRequest {
            broker_id,
            cluster_id: settings::CLUSTER_ID.to_owned(),
            incarnation_id: Uuid::from_u128(random_id(&self.env.world)),
            listeners: vec![Listener {
                name: LISTENER.to_owned(),
                host: address_of(MachineId::try_from(broker_id).unwrap()).to_string(),
                port: PORT,
                security_protocol: 0,
            }],
            features: (features::SUPPORTED.iter().map(feature))
                .chain([controller::handover_feature()])
                .collect(),
            rack: self.settings.rack.clone(),
            log_dirs: ids(&self.dirs, |_| true),
            previous_broker_epoch: self.identity.get().clean_shutdown.unwrap_or(NO_EPOCH),
            ..Default::default()
        }
    }

    /// Applies what has been committed since.
    fn catch_up(&self) {
        let before = self.image();
        let mut delta = MetadataDelta::new(&before);
        let controller = &self.env.controller;
        controller.apply_committed(&mut delta, before.applied.offset);
        let (image, change) = delta.finish();
        if image.applied == before.applied {
            return;
        }
        let image = Arc::new(image);
        self.image.replace(Arc::clone(&image));
        let successor = |own| successor_epoch(&image, self.settings.node_id, own);
        if self.epoch.get().and_then(successor).is_some() {
            self.phase.set(Phase::Replaced);
        } else if let Some(shards) = self.shards.borrow().upgrade() {
            shards.publish(&image, change);
        }
        self.changed.notify();
    }

    /// Sends heartbeats until the controller allows this broker to shut down.
    async fn send_heartbeats(self: Rc<Self>, epoch: i64) {
        let interval = self.settings.cluster.heartbeat_interval;
        loop {
            let phase = self.phase.get();
            let request = self.heartbeat(epoch);
            let wants_fence = request.want_fence;
            let response = self.call(request, HEARTBEAT_VERSION).await;
            if let Some(response) = &response {
                record_heartbeat(&self.liveness, phase, response, clock::monotonic());
            }
            let is_served = response
                .as_ref()
                .is_some_and(|response| !response.is_fenced);
            let pause = match phase {
                Phase::ShuttingDown
                    if response.is_some_and(|response| response.should_shut_down) =>
                {
                    break;
                }
                Phase::Serving if is_served || wants_fence => interval,
                Phase::Starting | Phase::Serving | Phase::ShuttingDown => SHORT_HEARTBEAT_INTERVAL,
                Phase::ShutDown | Phase::Replaced => return,
            };
            let has_changed = || self.phase.get() != phase;
            let _ = tasks::timeout(pause, self.changed.until(has_changed)).await;
        }
        self.phase.set(Phase::ShutDown);
        self.changed.notify();
    }

    fn heartbeat(&self, epoch: i64) -> BrokerHeartbeatRequest {
        let phase = self.phase.get();
        let node_id = self.settings.node_id;
        let image = self.image();
        BrokerHeartbeatRequest {
            broker_id: node_id,
            broker_epoch: epoch,
            current_metadata_offset: image.applied.offset,
            want_fence: phase == Phase::Starting
                || needs_fencing(&image, node_id, &self.dirs, self.liveness.blocked()),
            want_shut_down: phase == Phase::ShuttingDown,
            offline_log_dirs: ids(&self.dirs, LogDir::is_offline),
            ..Default::default()
        }
    }

    /// Sends one heartbeat without the machine's thread. `now` is the time on the machine's clock.
    pub(crate) fn send_heartbeat_from_outside(&self, now: Duration) {
        let world = &self.env.world;
        let controller = Rc::clone(&self.env.controller);
        let to = controller.active_machine();
        if world.is_link_down(self.machine, to) {
            return;
        }
        let request = self.heartbeat(self.epoch.get().unwrap());
        let request = request.into_control(HEARTBEAT_VERSION);
        let liveness = Arc::clone(&self.liveness);
        let phase = self.phase.get();
        let reply = Box::new(move |response: Option<ControlResponse>| {
            if let Some(response) = response.and_then(BrokerHeartbeatRequest::unwrap_response) {
                record_heartbeat(&liveness, phase, &response, now);
            }
        });
        // The reply runs on the controller's machine, because a message to this one would wait for its thread.
        let message = move || controller.handle((to, to), &request, reply);
        world.send(self.machine, to, Box::new(message));
    }

    /// Forwards the shards' requests to the controllers.
    async fn forward(self: Rc<Self>, queue: ControlQueue) {
        while !queue.is_stopped() {
            queue.ready().await;
            while let Some(quorum::Event::Request(call)) = queue.take() {
                tasks::spawn(Rc::clone(&self).handle(call)).detach();
            }
        }
    }

    async fn handle(self: Rc<Self>, call: ControllerCall) {
        let ControllerCall { request, reply, .. } = call;
        let is_change = !matches!(
            request,
            ControlRequest::AllocateProducerIds(..) | ControlRequest::AlterPartition(..)
        );
        let response = self.send_to_controller(&request).await;
        if is_change {
            let committed = self.env.controller.image().applied.offset;
            let is_applied = || self.image.borrow().applied.offset >= committed;
            let _ = tasks::timeout(CATCH_UP_TIMEOUT, self.changed.until(is_applied)).await;
        }
        reply(response);
    }

    async fn call<R: ControllerApi>(&self, request: R, version: i16) -> Option<R::Response> {
        R::unwrap_response(
            self.send_to_controller(&request.into_control(version))
                .await,
        )
    }

    /// Sends a request to the active controller, and retries after a failover.
    async fn send_to_controller(&self, request: &ControlRequest) -> ControlResponse {
        let pending = tasks::timeout(REQUEST_TIMEOUT, async {
            loop {
                if let Some(response) = self.call_once(request).await {
                    return response;
                }
                tasks::sleep(RETRY_BACKOFF).await;
            }
        });
        pending.await.unwrap_or(ControlResponse::Unavailable)
    }

    async fn call_once(&self, request: &ControlRequest) -> Option<ControlResponse> {
        #[derive(Default)]
        struct Slot {
            response: RefCell<Option<Option<ControlResponse>>>,
            arrived: Event,
        }
        let slot = Rc::new(Slot::default());
        let (controller, filled) = (Rc::clone(&self.env.controller), Rc::clone(&slot));
        let (from, to, request) = (self.machine, controller.active_machine(), request.clone());
        let reply = Box::new(move |response| {
            *filled.response.borrow_mut() = Some(response);
            filled.arrived.notify();
        });
        let message = move || controller.handle((from, to), &request, reply);
        self.env.world.send(from, to, Box::new(message));
        slot.arrived
            .until(|| slot.response.borrow().is_some())
            .await;
        slot.response.take().flatten()
    }
}
