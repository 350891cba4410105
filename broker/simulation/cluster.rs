//! The whole cluster in one thread: the earliest event of any machine runs next.

use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::extent::ExtentPool;
use runtime::tasks;

use super::broker::Environment;
use super::checker::Checker;
use super::clients::ClientContext;
use super::controller::Controller;
use super::host::Stop;
use super::machine::Machine;
use super::network::Listeners;
use super::node::Node;
use super::plan::Plan;
use super::settings;
use super::world::{MachineId, Message, World};
use crate::partition::Partition;

/// The machine of all clients.
pub(crate) const CLIENTS: MachineId = 100;
/// Delivery to a paused machine is retried after this time.
const REDELIVERY_DELAY: Duration = Duration::from_millis(50);

pub(crate) struct Cluster<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) env: Environment,
    /// In the order of their machines' numbers.
    pub(crate) nodes: Vec<Node>,
    clients: Machine,
    pub(crate) context: Rc<ClientContext>,
    pub(crate) events: u64,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(plan: &'a Plan, world: &Rc<World>, pool: &ExtentPool) -> Self {
        let listeners = Rc::new(Listeners::default());
        let checker = Checker::new(world);
        let settings = settings::of_controller(plan.tuning.timeouts);
        let env = Environment {
            world: Rc::clone(world),
            controller: Controller::new(world, &checker, settings),
            checker,
            pool: pool.clone(),
            listeners: Rc::clone(&listeners),
            tuning: plan.tuning,
            link_files: Rc::new(tempfile::tempdir().unwrap()),
        };
        let nodes = (1..=plan.brokers).map(|id| Node::new(id, id, &env));
        let nodes = nodes.collect();
        let mut clients = Machine::new(CLIENTS, world, &listeners);
        let mut context = None;
        clients.start(|ring, _| context = Some(ClientContext::new(ring, &env, plan)));
        Self {
            plan,
            env,
            nodes,
            clients,
            context: context.unwrap(),
            events: 0,
        }
    }

    /// The machine that has a broker's node id now.
    pub(crate) fn node(&mut self, broker: MachineId) -> &mut Node {
        let mut nodes = self.nodes.iter_mut();
        nodes.rfind(|node| node.broker_id == broker).unwrap()
    }

    /// The same, read-only.
    pub(crate) fn current_node(&self, broker: MachineId) -> &Node {
        let mut nodes = self.nodes.iter();
        nodes.rfind(|node| node.broker_id == broker).unwrap()
    }

    /// A broker's replica, if it is open.
    pub(crate) fn replica(&self, broker: i32, id: PartitionId) -> Option<Rc<Partition>> {
        let node = self.current_node(MachineId::try_from(broker).unwrap());
        Some(node.broker.as_ref()?.shards()?.replica(id)?.1)
    }

    /// Starts a task on the clients' machine.
    pub(crate) fn spawn_client(&mut self, task: impl Future<Output = ()> + 'static) {
        self.clients.run(move || tasks::spawn(task).detach());
    }

    /// Runs the next event that is due before `limit`. Returns false if there is none.
    pub(crate) fn step_before(&mut self, limit: Duration) -> bool {
        let world = Rc::clone(&self.env.world);
        let starts = self.nodes.iter().enumerate();
        let starts = starts.filter_map(|(at, node)| Some((node.starts_at?, at)));
        let start = starts.min();
        let machines = self.nodes.iter().map(|node| &node.machine);
        let dues = machines.chain([&self.clients]).enumerate();
        let due = dues
            .filter_map(|(at, machine)| Some((machine.next_due()?, at)))
            .min();
        let message = world.next_message_at();
        let checks = self.nodes.iter().enumerate();
        let checks = checks.filter_map(|(at, node)| Some((node.next_check()?, at)));
        let check = checks.min();
        let times = [start, check, due].into_iter().flatten().map(|(at, _)| at);
        let next = times.chain(message).min();
        let Some(next) = next.filter(|next| *next < limit) else {
            return false;
        };
        self.events += 1;
        world.advance(next);
        if message == Some(next) {
            if let Some((to, message)) = world.take_message() {
                world.record_event(to.into());
                self.deliver(to, message);
            }
        } else if let Some((_, at)) = start.filter(|(at, _)| *at == next) {
            self.carry_out_loss(at);
            self.nodes[at].start();
        } else if let Some((_, at)) = check.filter(|(at, _)| *at == next) {
            self.nodes[at].run_other_threads();
        } else if let Some((_, at)) = due {
            world.record_event(at as u64);
            match self.nodes.get_mut(at) {
                Some(node) => node.run(|| {}),
                None => self.clients.run(|| {}),
            }
        }
        true
    }

    fn deliver(&mut self, to: MachineId, message: Message) {
        let now = self.env.world.now();
        if to == CLIENTS {
            return self.clients.run(message);
        }
        let Some(node) = self.nodes.get_mut(usize::from(to).wrapping_sub(1)) else {
            let _span = tracing::info_span!("at", ?now, machine = to).entered();
            return message(); // a controller
        };
        let resumes_at = node.machine.thread_runs_from(now);
        if resumes_at > now {
            let at = resumes_at.min(now + REDELIVERY_DELAY);
            return self.env.world.send_at(at, (to, to), message);
        }
        node.run(message);
    }

    pub(crate) fn stop(&mut self) {
        for node in &mut self.nodes {
            node.stop(Stop::Process);
        }
        self.clients.stop(Stop::Process);
        self.env.world.drop_all_messages();
    }
}
