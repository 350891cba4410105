//! Models of Kafka clients: they know the cluster by what brokers answer, ask again when they are refused, and note what
//! they were promised and given.

pub(crate) mod admin;
pub(crate) mod burst;
pub(crate) mod consumer;
pub(crate) mod group;
pub(crate) mod idempotent;
pub(crate) mod producer;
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
use protocol::messages::metadata_request::MetadataRequest;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::ring::Ring;
use runtime::tasks;

use self::values::Value;
use super::broker::Surroundings;
use super::network::{PORT, address_of};
use super::plan::{OUTPUT, Plan, is_plain};
use super::random::Random;
use super::world::MachineId;

/// `request.timeout.ms`: then the connection is given up.
const ANSWER_LIMIT: Duration = Duration::from_secs(3);
/// `retry.backoff.ms`.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// Clients are busy so long before and after a fault begins.
const BUSY: Duration = Duration::from_millis(15);

/// Asks for all topics.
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
pub(crate) struct Site {
    pub(crate) ring: Ring,
    pub(crate) around: Surroundings,
    pub(crate) brokers: Vec<MachineId>,
    /// The faults are over; whoever produces or reads for ever comes to an end.
    pub(crate) is_over: Cell<bool>,
    /// Clients that have not come to their end.
    pub(crate) at_work: RefCell<BTreeSet<String>>,
    writers: Cell<u16>,
    /// When the times of the plan begin.
    pub(crate) began: Cell<Duration>,
    /// In their order.
    faults_at: Vec<Duration>,
    idle_ms: u64,
}

impl Site {
    pub(crate) fn new(ring: &Ring, around: &Surroundings, plan: &Plan) -> Rc<Self> {
        Rc::new(Self {
            ring: ring.clone(),
            around: around.clone(),
            brokers: (1..=plan.brokers).collect(),
            faults_at: plan.faults.iter().map(|planned| planned.at).collect(),
            began: Cell::default(),
            idle_ms: plan.idle_ms,
            is_over: Cell::new(false),
            at_work: RefCell::default(),
            writers: Cell::default(),
        })
    }

    /// Lets a client do its work, which the finale waits for.
    pub(crate) fn spawn(self: &Rc<Self>, name: &str, work: impl Future<Output = ()> + 'static) {
        let (site, name) = (Rc::clone(self), name.to_owned());
        site.at_work.borrow_mut().insert(name.clone());
        let work = async move {
            work.await;
            site.at_work.borrow_mut().remove(&name);
        };
        tasks::spawn(work).detach();
    }
}

/// One client with its connections.
pub(crate) struct Client {
    pub(crate) site: Rc<Site>,
    pub(crate) name: String,
    pub(crate) random: RefCell<Random>,
    connections: RefCell<BTreeMap<MachineId, Connection>>,
    pub(crate) topics: RefCell<Vec<Topic>>,
    /// The highest leader epoch seen of each partition. Like Kafka's clients, it ignores a leader of an older one (KIP-320).
    leader_epochs: RefCell<BTreeMap<(Uuid, i32), i32>>,
    /// As the values of its records name it.
    pub(crate) writer: u16,
    numbers: Cell<u64>,
    /// Who last answered for its group, and for its transactional id.
    coordinators: [Cell<Option<MachineId>>; 2],
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.name).finish()
    }
}

impl Client {
    pub(crate) fn new(site: &Rc<Site>, name: &str) -> Rc<Self> {
        let random = site.around.world.random.borrow_mut().fork();
        site.writers.set(site.writers.get() + 1);
        Rc::new(Self {
            site: Rc::clone(site),
            name: name.to_owned(),
            random: RefCell::new(random),
            connections: RefCell::default(),
            topics: RefCell::default(),
            leader_epochs: RefCell::default(),
            writer: site.writers.get(),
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
        let now = self.site.around.world.now() - self.site.began.get();
        let fault_at = self.site.faults_at.iter().find(|at| now < **at + BUSY);
        let until_busy = fault_at.map_or(Duration::MAX, |at| at.saturating_sub(now + BUSY));
        let idle = Duration::from_millis(self.draw((0, self.site.idle_ms)));
        tasks::sleep(idle.min(until_busy) + Duration::from_micros(self.draw((100, 12_000)))).await;
    }

    async fn connect(&self, broker: MachineId) -> Option<Connection> {
        let address = SocketAddr::new(address_of(broker), PORT);
        let ring = self.site.ring.clone();
        Connection::open(ring, address, &self.name).await.ok()
    }

    /// Asks a broker. `None`: nobody knows whether it was done.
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
        let asked = tasks::timeout(ANSWER_LIMIT, async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => self.connect(broker).await?,
            };
            let response = connection.call_up_to(request, newest).await.ok()?;
            self.connections.borrow_mut().insert(broker, connection);
            Some(response)
        });
        let answer = asked.await.ok().flatten();
        tracing::info!("{} asks {broker}: {request:?} -> {answer:?}", self.name);
        answer
    }

    pub(crate) fn any_broker(&self) -> MachineId {
        self.random.borrow_mut().choose(&self.site.brokers)
    }

    /// Learns from some broker which topics there are, and who leads them.
    pub(crate) async fn refresh(&self) {
        self.refresh_from(self.any_broker()).await;
    }

    pub(crate) async fn refresh_from(&self, broker: MachineId) {
        let Some(answer) = self.call(broker, &all_topics()).await else {
            return;
        };
        let topics = answer.topics.into_iter().filter(|topic| !topic.is_internal);
        let topics = topics.filter_map(|topic| {
            let mut leaders = vec![None; topic.partitions.len()];
            for partition in topic.partitions {
                let broker = MachineId::try_from(partition.leader_id).ok();
                let epoch = partition.leader_epoch;
                let mut leader_epochs = self.leader_epochs.borrow_mut();
                let id = (topic.topic_id, partition.partition_index);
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
    }

    /// Refreshes until it knows a topic.
    pub(crate) async fn discover(&self, name: &str) {
        while !self.topics.borrow().iter().any(|topic| topic.name == name) {
            self.refresh().await;
            tasks::sleep(RETRY_PAUSE).await;
        }
    }

    /// The name of a partition's topic, and who leads it, if that is known.
    pub(crate) fn leader_of(&self, (topic, index): PartitionId) -> Option<(String, Leader)> {
        let topics = self.topics.borrow();
        let topic = topics.iter().find(|it| it.id == topic)?;
        let leader = topic.leaders[usize::try_from(index).unwrap()]?;
        Some((topic.name.clone(), leader))
    }

    /// The partition of the output topic that an offset belongs to.
    pub(crate) fn output_for(&self, offset: i64) -> PartitionId {
        let topics = self.topics.borrow();
        let output = topics.iter().find(|topic| topic.name == OUTPUT).unwrap();
        let count = i64::try_from(output.leaders.len()).unwrap();
        (output.id, i32::try_from(offset % count).unwrap())
    }

    /// Some partition whose leader is known, of the plain topics.
    pub(crate) fn any_partition(&self) -> Option<(PartitionId, String, Leader)> {
        self.any_partition_of(is_plain)
    }

    /// The same of the topics that are wanted.
    pub(crate) fn any_partition_of(
        &self,
        wants: impl Fn(&str) -> bool,
    ) -> Option<(PartitionId, String, Leader)> {
        let topics = self.topics.borrow();
        let wanted = topics.iter().filter(|topic| wants(&topic.name));
        let led = wanted.flat_map(|topic| {
            let led = (0..).zip(&topic.leaders);
            led.filter_map(|(index, leader)| Some(((topic.id, index), &topic.name, (*leader)?)))
        });
        let led: Vec<_> = led.collect();
        let at = self.random.borrow_mut().below(led.len() as u64);
        let (id, name, leader) = led.get(usize::try_from(at).unwrap())?;
        Some((*id, (*name).clone(), *leader))
    }
}
