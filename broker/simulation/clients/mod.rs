//! Models of Kafka clients: they discover the cluster from metadata responses, retry after errors, and record what was
//! acknowledged and consumed.

pub(crate) mod admin;
pub(crate) mod burst;
pub(crate) mod consumer;
pub(crate) mod group;
pub(crate) mod idempotent;
pub(crate) mod latency_probe;
pub(crate) mod operator;
pub(crate) mod producer;
pub(crate) mod scripted;
pub(crate) mod table;
pub(crate) mod transaction;
pub(crate) mod transactional_producer;
pub(crate) mod transform;
pub(crate) mod values;
pub(crate) mod workload;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use client::Connection;
use protocol::codec::Request;
use protocol::messages::MetadataRequest;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::ring::Ring;
use runtime::tasks;

use self::consumer::ConsumerConfig;
use self::values::Value;
use super::broker::Environment;
use super::network::{PORT, address_of};
use super::plan::{OUTPUT, Plan, is_plain};
use super::random::Random;
use super::world::MachineId;

/// `request.timeout.ms`: after it the connection is closed.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// `retry.backoff.ms`.
pub(crate) const RETRY_BACKOFF: Duration = Duration::from_millis(100);
/// Clients are busy so long before and after a fault begins.
const BUSY: Duration = Duration::from_millis(15);

/// A metadata request for all topics.
pub(crate) fn all_topics() -> MetadataRequest {
    MetadataRequest {
        topics: None,
        ..Default::default()
    }
}

/// What a client knows of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Leader {
    pub(crate) broker: MachineId,
    pub(crate) epoch: i32,
}

/// A topic as a broker describes it.
#[derive(Clone, Debug)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) id: Uuid,
    pub(crate) leaders: Vec<Option<Leader>>,
}

/// What all clients of a machine share.
pub(crate) struct ClientContext {
    pub(crate) ring: Ring,
    pub(crate) env: Environment,
    pub(crate) brokers: Vec<MachineId>,
    /// The faults are over; the clients stop.
    pub(crate) is_over: Cell<bool>,
    /// The clients that are still running.
    pub(crate) running: RefCell<BTreeSet<String>>,
    writers: Cell<u16>,
    /// When the times of the plan begin.
    pub(crate) began: Cell<Duration>,
    /// In their order.
    faults_at: Vec<Duration>,
    idle_ms: u64,
}

impl ClientContext {
    pub(crate) fn new(ring: &Ring, env: &Environment, plan: &Plan) -> Rc<Self> {
        Rc::new(Self {
            ring: ring.clone(),
            env: env.clone(),
            brokers: (1..=plan.brokers).collect(),
            faults_at: plan.faults.iter().map(|planned| planned.at).collect(),
            began: Cell::default(),
            idle_ms: plan.idle_ms,
            is_over: Cell::new(false),
            running: RefCell::default(),
            writers: Cell::default(),
        })
    }

    /// Starts a client's task. The final checks wait for it.
    pub(crate) fn spawn(self: &Rc<Self>, name: &str, work: impl Future<Output = ()> + 'static) {
        let (context, name) = (Rc::clone(self), name.to_owned());
        context.running.borrow_mut().insert(name.clone());
        let work = async move {
            work.await;
            context.running.borrow_mut().remove(&name);
        };
        tasks::spawn(work).detach();
    }
}

/// One client with its connections.
pub(crate) struct Client {
    pub(crate) context: Rc<ClientContext>,
    pub(crate) name: String,
    pub(crate) random: RefCell<Random>,
    connections: RefCell<BTreeMap<MachineId, Connection>>,
    pub(crate) topics: RefCell<Vec<Topic>>,
    /// The highest leader epoch seen of each partition. Like Kafka's clients, it ignores a leader of an older one (KIP-320).
    leader_epochs: RefCell<BTreeMap<PartitionId, i32>>,
    consumer_config: Cell<ConsumerConfig>,
    /// The brokers that it fetches from instead of the leaders, until they return an error.
    pub(crate) read_replicas: RefCell<BTreeMap<PartitionId, MachineId>>,
    /// Identifies this client in the values of its records.
    pub(crate) writer: u16,
    numbers: Cell<u64>,
    /// The cached coordinators of its group and of its transactional id.
    coordinators: [Cell<Option<MachineId>>; 2],
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.name).finish()
    }
}

impl Client {
    pub(crate) fn new(context: &Rc<ClientContext>, name: &str) -> Rc<Self> {
        let random = context.env.world.random.borrow_mut().fork();
        context.writers.set(context.writers.get() + 1);
        Rc::new(Self {
            context: Rc::clone(context),
            name: name.to_owned(),
            random: RefCell::new(random),
            connections: RefCell::default(),
            topics: RefCell::default(),
            leader_epochs: RefCell::default(),
            consumer_config: Cell::default(),
            read_replicas: RefCell::default(),
            writer: context.writers.get(),
            numbers: Cell::default(),
            coordinators: Default::default(),
        })
    }

    /// Values that no other record has.
    pub(crate) fn next_values(&self, count: u64) -> Vec<Value> {
        let first = self.numbers.get();
        self.numbers.set(first + count);
        let writer = self.writer;
        (first..first + count)
            .map(|number| Value { writer, number })
            .collect()
    }

    pub(crate) fn draw(&self, from_to: (u64, u64)) -> u64 {
        self.random.borrow_mut().between(from_to)
    }

    pub(crate) async fn pause(&self, millis: (u64, u64)) {
        tasks::sleep(Duration::from_millis(self.draw(millis))).await;
    }

    /// Waits before the next piece of work. Requests are what a seed costs, so they are spent where a fault meets them.
    pub(crate) async fn idle(&self) {
        let now = self.context.env.world.now() - self.context.began.get();
        let fault_at = self.context.faults_at.iter().find(|at| now < **at + BUSY);
        let until_busy = fault_at.map_or(Duration::MAX, |at| at.saturating_sub(now + BUSY));
        let idle = Duration::from_millis(self.draw((0, self.context.idle_ms)));
        tasks::sleep(idle.min(until_busy) + Duration::from_micros(self.draw((100, 12_000)))).await;
    }

    async fn connect(&self, broker: MachineId) -> Option<Connection> {
        let address = SocketAddr::new(address_of(broker), PORT);
        let ring = self.context.ring.clone();
        Connection::open(ring, address, &self.name).await.ok()
    }

    /// Sends a request to a broker. `None`: there was no response, so the outcome is unknown.
    pub(crate) async fn call<R: Request>(
        &self,
        broker: MachineId,
        request: &R,
    ) -> Option<R::Response> {
        self.call_up_to(broker, request, i16::MAX).await
    }

    /// The same in a version that is not newer than `newest`.
    pub(crate) async fn call_up_to<R: Request>(
        &self,
        broker: MachineId,
        request: &R,
        newest: i16,
    ) -> Option<R::Response> {
        let kept = self.connections.borrow_mut().remove(&broker);
        let pending = tasks::timeout(REQUEST_TIMEOUT, async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => self.connect(broker).await?,
            };
            let response = connection.call_up_to(request, newest).await.ok()?;
            self.connections.borrow_mut().insert(broker, connection);
            Some(response)
        });
        let response = Box::pin(pending).await.ok().flatten();
        tracing::info!(
            "{} sends to {broker}: {request:?} -> {response:?}",
            self.name
        );
        response
    }

    pub(crate) fn any_broker(&self) -> MachineId {
        self.random.borrow_mut().choose(&self.context.brokers)
    }

    /// Refreshes the metadata from a random broker.
    pub(crate) async fn refresh(&self) {
        self.refresh_from(self.any_broker()).await;
    }

    /// Returns whether the broker has responded.
    pub(crate) async fn refresh_from(&self, broker: MachineId) -> bool {
        let Some(response) = self.call(broker, &all_topics()).await else {
            return false;
        };
        let topics = response
            .topics
            .into_iter()
            .filter(|topic| !topic.is_internal);
        let topics = topics.filter_map(|topic| {
            let mut leaders = vec![None; topic.partitions.len()];
            for partition in topic.partitions {
                let broker = MachineId::try_from(partition.leader_id).ok();
                let epoch = partition.leader_epoch;
                let mut leader_epochs = self.leader_epochs.borrow_mut();
                let id = PartitionId::new(topic.topic_id, partition.partition_index);
                let latest = leader_epochs.entry(id).or_insert(epoch);
                *latest = epoch.max(*latest);
                let broker = broker.filter(|_| epoch == *latest);
                leaders[usize::try_from(partition.partition_index).unwrap()] =
                    broker.map(|broker| Leader { broker, epoch });
            }
            let (name, id) = (topic.name?, topic.topic_id);
            Some(Topic { name, id, leaders })
        });
        *self.topics.borrow_mut() = topics.collect();
        true
    }

    /// Refreshes until it knows a topic.
    pub(crate) async fn discover(&self, name: &str) {
        while !self.topics.borrow().iter().any(|topic| topic.name == name) {
            self.refresh().await;
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    /// The name of a partition's topic, and its leader, if that is known.
    pub(crate) fn leader_of(
        &self,
        PartitionId { topic_id, index }: PartitionId,
    ) -> Option<(String, Leader)> {
        let topics = self.topics.borrow();
        let topic = topics.iter().find(|topic| topic.id == topic_id)?;
        let leader = topic.leaders[usize::try_from(index).unwrap()]?;
        Some((topic.name.clone(), leader))
    }

    /// The partition of the output topic that an offset belongs to.
    pub(crate) fn output_for(&self, offset: i64) -> PartitionId {
        let topics = self.topics.borrow();
        let output = topics.iter().find(|topic| topic.name == OUTPUT).unwrap();
        let count = i64::try_from(output.leaders.len()).unwrap();
        PartitionId::new(output.id, i32::try_from(offset % count).unwrap())
    }

    /// Some partition whose leader is known, of the plain topics.
    pub(crate) fn any_partition(&self) -> Option<(PartitionId, String, Leader)> {
        self.any_partition_of(is_plain)
    }

    /// The same, among the topics that `is_subscribed` selects.
    pub(crate) fn any_partition_of(
        &self,
        is_subscribed: impl Fn(&str) -> bool,
    ) -> Option<(PartitionId, String, Leader)> {
        let topics = self.topics.borrow();
        let subscribed = topics.iter().filter(|topic| is_subscribed(&topic.name));
        let led = subscribed.flat_map(|topic| {
            let led = (0..).zip(&topic.leaders);
            led.filter_map(|(index, leader)| {
                Some((PartitionId::new(topic.id, index), &topic.name, (*leader)?))
            })
        });
        let led: Vec<_> = led.collect();
        let at = self.random.borrow_mut().below(led.len() as u64);
        let (id, name, leader) = led.get(usize::try_from(at).unwrap())?;
        Some((*id, (*name).clone(), *leader))
    }
}
