//! The whole cluster in one thread: whichever machine has something to do first does it, and what goes wrong comes in
//! between.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use protocol::types::Uuid;
use runtime::extent::ExtentPool;
use runtime::tasks;

use super::broker::{Broker, Identity, Surroundings};
use super::clients::consumer::Isolation;
use super::clients::{Client, Site, admin, consumer, idempotent, producer, transform};
use super::controller::{CONTROLLERS, Controller};
use super::finale::{Finale, settle};
use super::host::Stop;
use super::invariants::Violation;
use super::machine::Machine;
use super::network::{Listeners, Weather};
use super::plan::{Fault, Plan, Planned, TopicPlan};
use super::random::Random;
use super::settings;
use super::truth::Truth;
use super::world::{MachineId, World};
use crate::metadata::image::{ClusterImage, PartitionImage};

/// The machine of all clients.
pub(crate) const CLIENTS: MachineId = 100;
/// What arrives at a machine that stands still is looked at again after this time.
const LATER: Duration = Duration::from_millis(50);
/// How long a cluster may take to be whole again.
const RECOVERY_MAX: Duration = Duration::from_secs(60);

/// What came of a plan.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) violation: Option<Violation>,
    pub(crate) events: u64,
    pub(crate) tally: BTreeMap<&'static str, u64>,
    /// Of everything that happened.
    pub(crate) digest: u64,
}

/// A broker's machine, and what stays of it between its lives.
struct Node {
    machine: Machine,
    identity: Rc<Cell<Identity>>,
    broker: Option<Rc<Broker>>,
    /// It is started again then.
    starts_at: Option<Duration>,
    /// Its next start is with an empty disk, if the cluster can bear that.
    loses_disk: bool,
}

pub(crate) struct Cluster {
    around: Surroundings,
    nodes: Vec<Node>,
    topics: Vec<TopicPlan>,
    clients: Machine,
    site: Rc<Site>,
    events: u64,
}

/// What is planned, and what ends it.
#[derive(Debug)]
enum Event {
    Begin(Planned),
    Resume(Fault),
}

impl Cluster {
    /// Runs a plan to its end, or to the first broken invariant.
    pub(crate) fn run(plan: &Plan, pool: &ExtentPool) -> Report {
        let mut random = Random::new(plan.seed ^ 0x5EED);
        let world = Rc::new(World::new(random.fork(), plan.weather.clone()));
        let mut cluster = Self::new(plan, &world, pool);
        let planned = plan.faults.iter().cloned();
        let mut events: BTreeMap<(Duration, usize), Event> = planned
            .enumerate()
            .map(|(number, planned)| ((planned.at, number), Event::Begin(planned)))
            .collect();
        while world.violation().is_none() && world.now() < plan.end {
            let next = events
                .first_key_value()
                .map_or(plan.end, |((at, _), _)| *at);
            if cluster.step_before(next.min(plan.end)) {
                continue;
            }
            world.advance(next.min(plan.end));
            if next < plan.end
                && let Some(((_, number), event)) = events.pop_first()
                && let Some((after, event)) = cluster.apply(event)
            {
                events.insert((next + after, number), event);
            }
        }
        cluster.heal();
        cluster.finish(plan.end + RECOVERY_MAX);
        cluster.stop();
        Report {
            violation: world.violation(),
            events: cluster.events,
            tally: world.tally.take(),
            digest: world.digest(),
        }
    }

    fn new(plan: &Plan, world: &Rc<World>, pool: &ExtentPool) -> Self {
        let listeners = Rc::new(Listeners::default());
        let truth = Truth::new(world);
        let around = Surroundings {
            world: Rc::clone(world),
            controller: Controller::new(world, &truth, settings::of_controller()),
            truth,
            pool: pool.clone(),
            listeners: Rc::clone(&listeners),
        };
        let node = |id: MachineId| Node {
            machine: Machine::new(id, world, &listeners),
            identity: Rc::new(Cell::new(new_identity(world))),
            broker: None,
            starts_at: Some(Duration::ZERO),
            loses_disk: false,
        };
        let nodes = (1..=plan.brokers).map(node).collect();
        let mut clients = Machine::new(CLIENTS, world, &listeners);
        let mut site = None;
        clients.start(|ring, _| {
            let made = Site::new(ring, &around, plan);
            begin_clients(&made, plan);
            site = Some(made);
        });
        Self {
            around,
            nodes,
            topics: plan.topics.clone(),
            clients,
            site: site.unwrap(),
            events: 0,
        }
    }

    /// Lets the next thing happen that is due before a time; false when there is none.
    fn step_before(&mut self, limit: Duration) -> bool {
        let world = Rc::clone(&self.around.world);
        let starts = self.nodes.iter().enumerate();
        let starts = starts.filter_map(|(at, node)| Some((node.starts_at?, at)));
        let start = starts.min();
        let machines = self
            .nodes
            .iter()
            .map(|node| &node.machine)
            .chain([&self.clients]);
        let dues = machines.enumerate();
        let due = dues
            .filter_map(|(at, machine)| Some((machine.next_due()?, at)))
            .min();
        let letter = world.next_letter();
        let times = [start.map(|(at, _)| at), due.map(|(at, _)| at), letter];
        let Some(next) = times
            .into_iter()
            .flatten()
            .min()
            .filter(|next| *next < limit)
        else {
            return false;
        };
        self.events += 1;
        world.advance(next);
        if letter == Some(next) {
            if let Some((to, letter)) = world.take_letter() {
                world.note_event(to.into());
                self.deliver(to, letter);
            }
        } else if let Some((_, at)) = start.filter(|(at, _)| *at == next) {
            self.start(at);
        } else if let Some((_, at)) = due {
            world.note_event(at as u64);
            match self.nodes.get_mut(at) {
                Some(node) => node.machine.run(|| {}),
                None => self.clients.run(|| {}),
            }
            self.look_at(at);
        }
        true
    }

    fn deliver(&mut self, to: MachineId, letter: Box<dyn FnOnce()>) {
        if to == CLIENTS {
            return self.clients.run(letter);
        }
        let at = usize::from(to).wrapping_sub(1);
        let Some(node) = self.nodes.get_mut(at) else {
            let _span =
                tracing::info_span!("at", now = ?self.around.world.now(), machine = to).entered();
            return letter(); // a controller
        };
        if node.machine.paused_until > self.around.world.now() {
            let at = node
                .machine
                .paused_until
                .min(self.around.world.now() + LATER);
            return self.around.world.send_at(at, (to, to), letter);
        }
        node.machine.run(letter);
        self.look_at(at);
    }

    /// Takes note of what a broker has done.
    fn look_at(&mut self, at: usize) {
        let Some(node) = self.nodes.get_mut(at) else {
            return;
        };
        if let Some(broker) = &node.broker
            && let Some(shard) = broker.shard()
        {
            broker.audit.look(&self.around, &mut node.machine, &shard);
        }
        if node.broker.as_ref().is_some_and(|broker| broker.has_left()) {
            self.around.world.tally.count("brokers stopped cleanly");
            end(node, Stop::Process);
        }
    }

    /// Whether Kafka's protocol promises that nothing is lost with a broker's disk: the controllers know of every earlier
    /// loss, another replica may lead each partition, and the broker cannot become the last that may.
    fn can_spare(&self, broker: i32, image: &ClusterImage) -> bool {
        let is_known = |node: &Node| {
            let registered = image.brokers.get(&node.machine.id.into());
            registered.is_some_and(|it| it.has_online(node.identity.get().directory))
        };
        let is_spared = |(topic, partition): (&str, &PartitionImage)| {
            let mut electable = partition.isr.iter().chain(&partition.elr);
            let keeps_two = self
                .topics
                .iter()
                .any(|it| it.name == topic && it.in_sync_min > 1);
            electable.any(|id| *id != broker)
                && (!image.is_active(broker) || (keeps_two && !partition.is_reassigned()))
        };
        let mut partitions = image.topics.iter().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|partition| (&*topic.name, partition))
        });
        self.nodes.iter().all(is_known) && partitions.all(is_spared)
    }

    fn lose_disk(&self, node: &Node) {
        let (id, world) = (node.machine.id, &self.around.world);
        if self
            .around
            .controller
            .is_sure(|image| self.can_spare(id.into(), image))
        {
            tracing::info!("broker {id} has lost its disk");
            world.tally.count("disks lost");
            world.lose_letters(id);
            node.machine.host.replace_disk();
            node.identity.set(new_identity(world));
        }
    }

    fn start(&mut self, at: usize) {
        if std::mem::take(&mut self.nodes[at].loses_disk) {
            self.lose_disk(&self.nodes[at]);
        }
        let node = &mut self.nodes[at];
        node.starts_at = None;
        if node.machine.is_running() {
            return;
        }
        let (id, around, identity) = (node.machine.id, &self.around, &node.identity);
        around.world.set_power(id, true);
        tracing::info!("broker {id} starts");
        let mut broker = None;
        node.machine.start(|ring, scheduler| {
            broker = Some(Broker::start(id, around, identity, (ring, scheduler)));
        });
        node.broker = broker;
    }

    /// Carries out what is planned; gives back what ends it, and after which time.
    fn apply(&mut self, event: Event) -> Option<(Duration, Event)> {
        tracing::info!("at {:?}: {event:?}", self.around.world.now());
        match event {
            Event::Begin(Planned { lasts, fault, .. }) => {
                self.begin(&fault, lasts);
                Some((lasts, Event::Resume(fault)))
            }
            Event::Resume(fault) => {
                self.resume(&fault);
                None
            }
        }
    }

    fn begin(&mut self, fault: &Fault, lasts: Duration) {
        let world = Rc::clone(&self.around.world);
        let until = world.now() + lasts;
        match fault {
            Fault::Crash { broker, stop } => {
                let node = self.node(*broker);
                if node.machine.is_running() {
                    world.tally.count("brokers crashed");
                    end(node, *stop);
                }
                node.starts_at = Some(until);
            }
            Fault::LoseDisk { broker } => {
                let node = self.node(*broker);
                end(node, Stop::Power);
                node.starts_at = Some(until);
                node.loses_disk = true;
            }
            Fault::Leave { broker } => {
                let node = self.node(*broker);
                if let Some(broker) = node.broker.clone() {
                    node.machine.run(|| broker.leave());
                    node.starts_at = Some(until);
                }
            }
            Fault::Pause { broker } => self.node(*broker).machine.paused_until = until,
            Fault::Cut {
                one,
                other,
                both_ways,
            } => {
                world.cut(*one, *other);
                if *both_ways {
                    world.cut(*other, *one);
                }
            }
            Fault::Isolate { broker } => {
                for other in self.others(*broker) {
                    world.cut(*broker, other);
                    world.cut(other, *broker);
                }
            }
            Fault::MoveController { to } => self.around.controller.move_to(CONTROLLERS[*to]),
            Fault::SlowDisk { broker } => self
                .node(*broker)
                .machine
                .host
                .set_latency((5_000, 300_000)),
        }
    }

    fn resume(&mut self, fault: &Fault) {
        let world = Rc::clone(&self.around.world);
        match fault {
            Fault::Cut { one, other, .. } => world.mend(*one, *other),
            Fault::Isolate { broker } => {
                for other in self.others(*broker) {
                    world.mend(*broker, other);
                }
            }
            Fault::SlowDisk { broker } => self.node(*broker).machine.host.set_latency((20, 400)),
            Fault::Crash { .. }
            | Fault::LoseDisk { .. }
            | Fault::Leave { .. }
            | Fault::Pause { .. }
            | Fault::MoveController { .. } => {}
        }
    }

    fn node(&mut self, id: MachineId) -> &mut Node {
        &mut self.nodes[usize::from(id) - 1]
    }

    /// All other machines.
    fn others(&self, id: MachineId) -> Vec<MachineId> {
        let brokers = self.nodes.iter().map(|node| node.machine.id);
        let all = brokers.chain(CONTROLLERS).chain([CLIENTS]);
        all.filter(|other| *other != id).collect()
    }

    /// From now on nothing goes wrong.
    fn heal(&mut self) {
        let world = Rc::clone(&self.around.world);
        tracing::info!("the faults are over");
        world.mend_all();
        *world.weather.borrow_mut() = Weather::calm();
        for node in &mut self.nodes {
            node.machine.paused_until = Duration::ZERO;
            node.machine.host.set_latency((20, 400));
            if !node.machine.is_running() {
                node.starts_at = Some(world.now());
            }
        }
    }

    /// Waits until the cluster is whole again, and looks at what is left.
    fn finish(&mut self, limit: Duration) {
        let world = Rc::clone(&self.around.world);
        self.site.is_over.set(true);
        let finale = Rc::new(Finale::default());
        let (site, outcome) = (Rc::clone(&self.site), Rc::clone(&finale));
        self.clients
            .run(move || tasks::spawn(settle(site, outcome)).detach());
        while world.violation().is_none() {
            let differs = match finale.is_done() {
                true => self.difference(),
                false => Some(finale.waits_for()),
            };
            let Some(differs) = differs else {
                break;
            };
            // a broker that was told to stop as the faults ended is started again
            for node in &mut self.nodes {
                if !node.machine.is_running() && node.starts_at.is_none() {
                    node.starts_at = Some(world.now());
                }
            }
            if !self.step_before(limit) {
                world.report("ItGoesOn", format!("after {RECOVERY_MAX:?}: {differs}"));
            }
        }
        self.around.truth.check_acknowledged();
        self.around.truth.check_order();
        self.around.truth.check_transactions();
    }

    /// A partition of which some replica lacks a record, or does not know it to be committed.
    fn difference(&self) -> Option<String> {
        let image = self.around.controller.image();
        let mut partitions = image.topics.iter().flat_map(|topic| {
            let indexes = 0..topic.partition_count();
            indexes.map(move |index| (topic, index))
        });
        partitions.find_map(|(topic, index)| {
            let replicas = &topic.partition(index)?.replicas;
            let ends = replicas.iter().map(|replica| {
                let node = &self.nodes[usize::try_from(*replica - 1).unwrap()];
                let shard = node.broker.as_ref()?.shard()?;
                let log = Rc::clone(shard.partitions.get((topic.id, index))?.log());
                Some((log.end_offset(), log.high_watermark().get()))
            });
            let ends: Vec<_> = ends.collect();
            let is_whole = |end: Option<(i64, i64)>| end.is_some_and(|(end, known)| end == known);
            let differs = !ends.iter().all(|end| is_whole(*end) && *end == ends[0]);
            differs.then(|| format!("{} {index}: {replicas:?} end at {ends:?}", topic.name))
        })
    }

    fn stop(&mut self) {
        for node in &mut self.nodes {
            end(node, Stop::Process);
        }
        self.clients.stop(Stop::Process);
        self.around.world.close_post();
    }
}

/// Ends a broker's process.
fn end(node: &mut Node, stop: Stop) {
    let broker = node.broker.take();
    node.machine.stop(stop);
    let left = broker.map(|broker| broker.forget());
    let is_left = left.is_some_and(|shard| shard.strong_count() > 0);
    assert!(!is_left, "a shard outlives its process");
}

fn new_identity(world: &World) -> Identity {
    let random = &mut *world.random.borrow_mut();
    Identity {
        directory: Uuid::from_u128(u128::from(random.next_u64()) << 64 | 1 << 60),
        epoch: -1,
    }
}

fn begin_clients(site: &Rc<Site>, plan: &Plan) {
    let (made, topics) = (Rc::clone(site), plan.topics.clone());
    let (producers, consumers) = (plan.producers, plan.consumers);
    let (transforms, moves) = (plan.transforms.clone(), plan.moves);
    let begin = async move {
        let admin = Client::new(&made, "admin");
        for topic in &topics {
            admin.create_topic(topic).await;
        }
        let client = |name: String| (Client::new(&made, &name), name);
        for number in 0..producers {
            let (client, name) = client(format!("producer-{number}"));
            match number {
                0 => made.spawn(&name, producer::run(client, producer::Acks::All)),
                1 => made.spawn(&name, idempotent::run(client)),
                _ => made.spawn(&name, producer::run(client, producer::Acks::Leader)),
            }
        }
        for number in 0..consumers {
            let (client, name) = client(format!("consumer-{number}"));
            let isolation = match number {
                0 => Isolation::Uncommitted,
                _ => Isolation::Committed,
            };
            made.spawn(&name, consumer::run(client, isolation));
        }
        for (group, is_newer) in transforms.into_iter().enumerate() {
            let (client, name) = client(format!("transform-{group}"));
            made.spawn(&name, transform::run(client, group, is_newer));
        }
        admin::move_replicas(&admin, moves).await;
    };
    site.spawn("admin", begin);
}
