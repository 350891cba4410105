//! A shard: everything that one core owns. Shell.
//!
//! Its thread is the only one that ever touches these fields. What crosses to another thread goes
//! through the mailbox, or is immutable (the cluster image, the settings), or is a plain counter.

pub(crate) mod append_order;
pub(crate) mod balancing;
mod caches;
pub(crate) mod computing;
pub(crate) mod connection_counts;
pub(crate) mod conversion_memory;
mod deleted_names;
pub(crate) mod fetch_sessions;
pub(crate) mod fetches;
#[cfg(test)]
pub(crate) mod fixtures;
pub(crate) mod image;
pub(crate) mod long_work;
pub(crate) mod mailbox;
pub(crate) mod moves;
pub(crate) mod opening;
pub(crate) mod owners;
pub(crate) mod placement;
pub(crate) mod refused_first_batches;
pub(crate) mod request_memory;
pub(crate) mod run;
pub(crate) mod semaphore;
pub(crate) mod stalls;
pub(crate) mod topic_configs;
pub(crate) mod topic_creation;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use config::Settings;
use config::dynamic::ConfigMap;
use config::topic::TopicConfig;
use coordinator::group::Groups;
use coordinator::share::states::ShareStates;
use coordinator::txn::transactions::Transactions;
use host::log_dir::LogDir;
use host::logging::loggers::Loggers;
use host::random::random_source;
use metadata::client_metrics::Telemetry;
use metadata::config_catalog::ConfigCatalog;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, ConfigResource, ResourceType, TopicImage};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use quorum::{ControlHandle, ControlRequest, ControlResponse, ControllerApi};
use runtime::event::Event;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use security::SharedSecurity;
use security::principal::Requester;
use storage::store::Store;

pub(crate) use self::opening::{OPEN_RETRY_BACKOFF, delete_log};
use crate::coordinator_runtime;
use crate::coordinator_runtime::group::GroupCoordination;
use crate::disks::Disks;
use crate::disks::healing::Healing;
use crate::disks::relaxed_topics::RelaxedTopics;
use crate::load::counters::LoadCounters;
use crate::load::reached_limits::ReachedLimits;
use crate::maintenance::high_watermarks::HighWatermarks;
use crate::maintenance::tombstones::Tombstones;
use crate::metrics::meters::Meters;
use crate::metrics::partition_changes;
use crate::net::clients::Clients;
use crate::net::node_connections;
use crate::net::uncounted::ConnectionId;
use crate::partition::config::{is_internal, log_config};
use crate::partition::table::PartitionTable;
use crate::replication::{self, Replication};
use crate::shard::append_order::AppendOrder;
use crate::shard::computing::Computing;
use crate::shard::connection_counts::ConnectionLimits;
use crate::shard::deleted_names::DeletedNames;
use crate::shard::fetches::Fetches;
use crate::shard::image::ShardImage;
use crate::shard::long_work::LongWork;
use crate::shard::mailbox::{HasMailbox, Mailbox};
use crate::shard::moves::Moves;
use crate::shard::placement::Placement;
use crate::shard::refused_first_batches::RefusedFirstBatches;
use crate::shard::run::Stop;
use crate::shard::stalls::Stalls;
use crate::shard::topic_configs::TopicConfigs;
use crate::shard::topic_creation::TopicCreations;
use crate::share::{self, Shares};
use crate::tiering::Tiering;
use crate::txn::requests::TransactionCoordination;
use crate::watchdog::BrokerCondition;

/// The shard that accepts connections, for all.
pub(crate) const ACCEPTOR: usize = 0;
/// The shard that changes the levels of loggers, for all.
pub(crate) const LOGGERS_OWNER: usize = 0;

/// The cost of reconfiguring one log, in entries of long work.
const RECONFIGURE_COST: usize = 5;

/// What one core owns.
pub(crate) struct Shard {
    pub(crate) index: usize,
    pub(crate) settings: Arc<Settings>,
    pub(crate) ring: Ring,
    pub(crate) pool: ExtentPool,
    pub(crate) disks: Disks,
    pub(crate) tiering: Tiering,
    pub(crate) mailbox: Rc<Mailbox<Self>>,
    pub(crate) append_order: AppendOrder,
    pub(crate) refused_first_batches: RefCell<RefusedFirstBatches>,
    pub(crate) deleted_names: RefCell<DeletedNames>,
    pub(crate) long_work: LongWork,
    pub(crate) clients: Clients,
    pub(crate) fetches: Fetches,
    pub(crate) groups: GroupCoordination,
    pub(crate) transactions: TransactionCoordination,
    pub(crate) shares: Shares,
    pub(crate) partitions: PartitionTable,
    pub(crate) replication: Replication,
    pub(crate) high_watermarks: HighWatermarks,
    pub(crate) tombstones: Tombstones,
    pub(crate) healing: Healing,
    pub(crate) condition: Arc<BrokerCondition>,
    pub(crate) moves: Moves,
    pub(crate) topic_configs: TopicConfigs,
    pub(crate) computing: Computing,
    pub(crate) telemetry: Telemetry,
    pub(crate) meters: RefCell<Meters>,
    pub(crate) load: LoadCounters,
    pub(crate) stalls: Stalls,
    pub(crate) reached_limits: ReachedLimits,
    pub(crate) topic_creations: TopicCreations,
    /// Only the instance on [`LOGGERS_OWNER`] is used.
    pub(crate) loggers: RefCell<Loggers>,
    /// The handle for requests to the active controller, local or remote.
    pub(crate) control: ControlHandle,
    /// This process's controller, which serves requests from other nodes.
    pub(crate) own_controller: Option<ControlHandle>,
    /// The epoch of this process's own registration, used in every request. The image may hold a successor's
    /// (KIP-903).
    pub(crate) broker_epoch: i64,
    pub(crate) relaxed_topics: Arc<RelaxedTopics>,
    pub(crate) catalog: ConfigCatalog,
    pub(crate) image: RefCell<Rc<ShardImage>>,
    /// The owners of the partitions of `image`.
    pub(crate) placement: RefCell<Placement>,
    /// The settings with the dynamic broker configs applied.
    pub(crate) current_settings: RefCell<Arc<Settings>>,
    settings_changed: Event,

    /// A source of unpredictable numbers.
    pub(crate) random_source: RefCell<Box<dyn FnMut() -> u64>>,
    pub(crate) stop: Stop,
}

impl std::fmt::Debug for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shard")
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

impl HasMailbox for Shard {
    fn mailbox(&self) -> &Rc<Mailbox<Self>> {
        &self.mailbox
    }
}

/// The components of a shard that are created outside it.
pub(crate) struct Parts {
    pub(crate) ring: Ring,
    pub(crate) pool: ExtentPool,
    pub(crate) stores: Vec<(Arc<LogDir>, Option<Rc<Store>>)>,
    pub(crate) mailbox: Rc<Mailbox<Shard>>,
    pub(crate) control: ControlHandle,
    pub(crate) own_controller: Option<ControlHandle>,
    pub(crate) broker_epoch: i64,
    pub(crate) relaxed_topics: Arc<RelaxedTopics>,
    pub(crate) unrecovered: Arc<[PartitionId]>,
    pub(crate) condition: Arc<BrokerCondition>,
    pub(crate) security: SharedSecurity,
}

impl Shard {
    /// Creates a shard with an empty metadata image.
    pub(crate) fn new(index: usize, settings: Arc<Settings>, parts: Parts) -> Self {
        let shards = parts.mailbox.lanes().shards();
        let partitions = PartitionTable::default();
        let empty_image = Arc::new(ClusterImage::empty("".into()));
        Self {
            index,
            ring: parts.ring,
            pool: parts.pool,
            append_order: AppendOrder::new(parts.stores.len()),
            disks: Disks::new(&settings, parts.stores),
            tiering: Tiering::new(&settings),
            mailbox: parts.mailbox,
            refused_first_batches: Default::default(),
            deleted_names: RefCell::default(),
            long_work: Default::default(),
            clients: Clients::new(&settings, shards, parts.security),
            fetches: Fetches::new(&settings, index, shards),
            groups: Default::default(),
            transactions: Default::default(),
            shares: Default::default(),
            replication: Default::default(),
            relaxed_topics: parts.relaxed_topics,
            high_watermarks: Default::default(),
            tombstones: Default::default(),
            healing: Healing::new(&parts.unrecovered, partitions.activities.clone()),
            condition: parts.condition,
            partitions,
            moves: Moves::default(),
            topic_configs: Default::default(),
            computing: Default::default(),
            placement: RefCell::new(Placement::new(shards)),
            telemetry: Default::default(),
            meters: RefCell::default(),
            load: LoadCounters::default(),
            stalls: Stalls::default(),
            reached_limits: ReachedLimits::default(),
            topic_creations: TopicCreations::default(),
            loggers: RefCell::new(Loggers::read(&settings.log_filter)),
            control: parts.control,
            own_controller: parts.own_controller,
            broker_epoch: parts.broker_epoch,
            catalog: ConfigCatalog::new(settings.layers().clone()),
            image: RefCell::new(Rc::new(ShardImage::new(empty_image))),

            random_source: RefCell::new(Box::new(random_source())),
            stop: Stop::default(),
            current_settings: RefCell::new(Arc::clone(&settings)),
            settings_changed: Event::default(),
            settings,
        }
    }

    /// The shard's current metadata image.
    pub(crate) fn image(&self) -> Rc<ShardImage> {
        Rc::clone(&self.image.borrow())
    }

    /// Returns an unpredictable number.
    pub(crate) fn random(&self) -> u64 {
        (self.random_source.borrow_mut())()
    }

    /// The shard that owns a partition. It changes when this broker first gets a replica of it, when that moves, and
    /// when its topic is deleted.
    pub(crate) fn owner_of(&self, id: PartitionId) -> usize {
        self.placement.borrow().owner_of(id)
    }

    /// The partitions of a topic of which this shard has or had a replica.
    pub(crate) fn owned_of(&self, topic: &TopicImage) -> Vec<PartitionId> {
        self.placement.borrow().partitions_on(self.index, topic.id)
    }

    /// Runs `call` on the shard `owner`: directly if that is this shard, otherwise through the mailbox. The call
    /// may wait for anything.
    pub(crate) async fn call<R, F, Fut>(self: &Rc<Self>, owner: usize, call: F) -> R
    where
        R: Send + 'static,
        F: FnOnce(Rc<Self>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
    {
        if owner == self.index {
            return call(Rc::clone(self)).await;
        }
        self.mailbox.send(owner, call).await.await
    }

    /// Like [`Shard::call`], on the owner of a partition, after a move of it that is in progress.
    pub(crate) async fn call_owner<R, F, Fut>(self: &Rc<Self>, id: PartitionId, call: F) -> R
    where
        R: Send + 'static,
        F: FnOnce(Rc<Self>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
    {
        self.moves.wait_for(|moving| moving == id).await;
        self.call(self.owner_of(id), call).await
    }

    /// Sends a request to the controller, in its original or the newest version, and waits for the response.
    /// Returns `None` if the controller is unreachable or could not write.
    pub(crate) async fn send_to_controller<R: ControllerApi>(
        &self,
        request: R,
        version: i16,
    ) -> Option<R::Response> {
        let request = request.into_control(version);
        R::unwrap_response(self.submit(&self.control, request, None).await)
    }

    /// Like [`Shard::send_to_controller`], on behalf of a client. A request that arrived on a `controller_listener`, as
    /// those of other nodes do, goes to this process's controller, which handles it if it is responsible.
    pub(crate) async fn send_to_controller_as<R: ControllerApi>(
        &self,
        requester: Requester,
        controller_listener: Option<&str>,
        request: R,
        version: i16,
    ) -> ControlResponse {
        let controller = match (controller_listener, &self.own_controller) {
            (Some(name), Some(own)) => &own.for_listener(name),
            (Some(_), None) => return ControlResponse::Unavailable,
            (None, _) => &self.control,
        };
        let request = request.into_control(version);
        self.submit(controller, request, Some(Box::new(requester)))
            .await
    }

    async fn submit(
        &self,
        controller: &ControlHandle,
        request: ControlRequest,
        requester: Option<Box<Requester>>,
    ) -> ControlResponse {
        let lanes = Arc::clone(self.mailbox.lanes());
        let shard = self.index;
        let (slot, pending) = self.mailbox.open_slot();
        let reply = Box::new(move |response: ControlResponse| {
            lanes.reply_from_control(shard, slot, Box::new(response));
        });
        controller.submit(request, requester, reply);
        let response = pending.await;
        self.reached_limits.report_rejection(&response);
        response
    }

    /// Notifies the acceptor that a connection of this shard has closed.
    pub(crate) fn release_connection(self: &Rc<Self>, peer: SocketAddr, listener: usize) {
        let (shard, served_by) = (Rc::clone(self), self.index);
        let release = move |acceptor: Rc<Self>| {
            node_connections::release(&acceptor, served_by, ConnectionId { listener, peer });
            std::future::ready(())
        };
        runtime::tasks::spawn(async move { shard.call(ACCEPTOR, release).await }).detach();
    }

    /// Applies a new metadata image. Images arrive in the order in which the controller committed them.
    pub(crate) fn apply_image(
        self: &Rc<Self>,
        image: Arc<ClusterImage>,
        placement: Placement,
        change: &ImageChange,
    ) {
        runtime::tasks::name_step("applying cluster metadata");
        let placement_before = self.placement.replace(self.moves.apply_to(placement));
        self.topic_configs.forget(&image, change);
        let registration = image.brokers.get(&self.settings.node_id);
        self.condition.shards[self.index].set_unfenced(registration.is_some_and(|own| !own.fenced));
        let before = self.image.replace(Rc::new(ShardImage::new(image)));
        self.telemetry.invalidate();
        crate::disks::assignment::image_changed(self, change);
        self.healing.wake();
        if self.index == ACCEPTOR {
            partition_changes::count(&before, change, self.settings.node_id);
        }
        replication::image_changed(self, &before, change);
        coordinator_runtime::image_changed::<Groups>(self, change);
        coordinator_runtime::image_changed::<Transactions>(self, change);
        coordinator_runtime::image_changed::<ShareStates>(self, change);
        share::leader::image_changed(self, change);
        fetches::image_changed(self, change);
        coordinator_runtime::group::topics_deleted(self, change);
        self.delete_logs(&change.topics_deleted, &placement_before);
        self.deleted_names
            .borrow_mut()
            .add(&change.topics_deleted, runtime::clock::latest());
        if topic_configs::changes_defaults(change) {
            self.apply_broker_configs();
        } else {
            self.reconfigure_topics(&change.configs_changed);
        }
    }

    /// The effective settings of a topic of this image.
    pub(crate) fn topic_config(&self, image: &ClusterImage, topic: &TopicImage) -> Rc<TopicConfig> {
        let layers = || self.catalog.layers(image, self.settings.node_id);
        self.topic_configs.of(image, topic, layers)
    }

    pub(crate) fn allows_unclean_election(&self, topic_id: Uuid) -> bool {
        let image = self.image();
        let topic = image.topic_by_id(topic_id);
        topic.is_some_and(|topic| self.topic_config(&image, topic).unclean_leader_election)
    }

    /// Waits for the next change of the dynamic broker configs.
    pub(crate) async fn next_settings(&self) {
        let known = Arc::clone(&self.current_settings.borrow());
        let is_replaced = || !Arc::ptr_eq(&known, &self.current_settings.borrow());
        self.settings_changed.until(is_replaced).await;
    }

    /// Runs `work`. Calls `apply` with the current settings first, and after each change meanwhile.
    pub(crate) async fn applying_settings<T>(
        &self,
        apply: impl Fn(&Settings),
        work: impl Future<Output = T>,
    ) -> T {
        let follow = async {
            loop {
                apply(&self.current_settings.borrow());
                self.next_settings().await;
            }
        };
        futures_lite::future::or(follow, work).await
    }

    /// The known dynamic configs of a broker. The others stay in the metadata, but have no effect.
    pub(crate) fn dynamic_configs(&self, resource: &ConfigResource) -> ConfigMap {
        let image = self.image();
        let values = image.configs.of(resource);
        let mut configs = values.map(|values| (**values).clone()).unwrap_or_default();
        configs.retain(|name, _| ConfigCatalog::setting(ResourceType::Broker, name).is_some());
        configs
    }

    /// Applies the dynamic broker configs, which include the defaults of all topics.
    fn apply_broker_configs(self: &Rc<Self>) {
        let cluster = self.dynamic_configs(&ConfigResource::default_broker());
        let broker = self.dynamic_configs(&ConfigResource::broker(self.settings.node_id));
        let earlier = Arc::clone(&self.current_settings.borrow());
        let (settings, problems) = earlier.with_dynamic(&cluster, &broker);
        *self.current_settings.borrow_mut() = Arc::new(settings);
        for problem in problems {
            tracing::error!("ignored invalid dynamic broker config: {problem}");
        }
        self.settings_changed.notify();
        let current = Arc::clone(&self.current_settings.borrow());
        let listeners = &self.settings.listeners;
        self.clients
            .counts
            .set_limits(ConnectionLimits::new(&current, listeners));
        self.clients.rates.set_limits(&current, listeners);
        self.clients.security_changed.notify();
        for disk in &self.disks.all {
            disk.dir.set_cordoned(current.is_cordoned(&disk.dir.path));
        }
        let open = self.partitions.all_open().into_iter();
        self.reconfigure(open.map(|(id, _)| id).collect());
    }

    /// Applies changed topic configs to the open logs.
    fn reconfigure_topics(self: &Rc<Self>, changed: &BTreeSet<ConfigResource>) {
        let image = self.image();
        let of_topics = changed
            .iter()
            .filter(|resource| resource.kind == ResourceType::Topic);
        let topics = of_topics.filter_map(|resource| image.topic(&resource.name));
        let ids = topics.flat_map(|topic| {
            (0..topic.partition_count()).map(|index| PartitionId::new(topic.id, index))
        });
        self.reconfigure(ids.collect());
    }

    /// Reconfigures a few logs immediately, and many in pieces in the background.
    fn reconfigure(self: &Rc<Self>, ids: Vec<PartitionId>) {
        let shard = Rc::clone(self);
        let mut reconfigured = Box::pin(async move {
            let mut pieces = shard.long_work.pieces();
            for id in ids {
                pieces.spend(RECONFIGURE_COST).await;
                shard.reconfigure_log(id);
            }
        });
        let context = &mut std::task::Context::from_waker(std::task::Waker::noop());
        if reconfigured.as_mut().poll(context).is_pending() {
            runtime::tasks::spawn(reconfigured).detach();
        }
    }

    fn reconfigure_log(&self, id: PartitionId) {
        let image = self.image();
        if let (Some(partition), Some(topic)) =
            (self.partitions.get(id), image.topic_by_id(id.topic_id))
        {
            let config = self.topic_config(&image, topic);
            let settings = self.current_settings.borrow();
            let config = log_config(
                &config,
                &settings,
                id,
                is_internal(topic),
                self.relaxed_topics.is_listed(topic.id),
            );
            partition.log().set_config(config);
        }
    }
}
