//! The whole cluster in one thread: whichever machine has something to do first does it.

use std::rc::Rc;
use std::time::Duration;

use runtime::extent::ExtentPool;
use runtime::tasks;

use super::broker::Surroundings;
use super::clients::Site;
use super::controller::Controller;
use super::host::Stop;
use super::machine::Machine;
use super::network::Listeners;
use super::node::Node;
use super::plan::Plan;
use super::settings;
use super::truth::Truth;
use super::world::{Letter, MachineId, World};

/// The machine of all clients.
pub(crate) const CLIENTS: MachineId = 100;
/// What arrives at a machine that stands still is looked at again after this time.
const LATER: Duration = Duration::from_millis(50);

pub(crate) struct Cluster<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) around: Surroundings,
    /// In the order of their machines' numbers.
    pub(crate) nodes: Vec<Node>,
    clients: Machine,
    pub(crate) site: Rc<Site>,
    pub(crate) events: u64,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(plan: &'a Plan, world: &Rc<World>, pool: &ExtentPool) -> Self {
        let listeners = Rc::new(Listeners::default());
        let truth = Truth::new(world);
        let settings = settings::of_controller(plan.tuning.timeouts);
        let around = Surroundings {
            world: Rc::clone(world),
            controller: Controller::new(world, &truth, settings),
            truth,
            pool: pool.clone(),
            listeners: Rc::clone(&listeners),
            tuning: plan.tuning,
        };
        let nodes = (1..=plan.brokers).map(|id| Node::new(id, id, &around));
        let nodes = nodes.collect();
        let mut clients = Machine::new(CLIENTS, world, &listeners);
        let mut site = None;
        clients.start(|ring, _| site = Some(Site::new(ring, &around, plan)));
        Self {
            plan,
            around,
            nodes,
            clients,
            site: site.unwrap(),
            events: 0,
        }
    }

    /// The machine that has a broker's node id now.
    pub(crate) fn node(&mut self, broker: MachineId) -> &mut Node {
        let mut nodes = self.nodes.iter_mut();
        nodes.rfind(|node| node.broker_id == broker).unwrap()
    }

    /// Starts a task on the clients' machine.
    pub(crate) fn spawn_client(&mut self, task: impl Future<Output = ()> + 'static) {
        self.clients.run(move || tasks::spawn(task).detach());
    }

    /// Lets the next thing happen that is due before a time; false when there is none.
    pub(crate) fn step_before(&mut self, limit: Duration) -> bool {
        let world = Rc::clone(&self.around.world);
        let starts = self.nodes.iter().enumerate();
        let starts = starts.filter_map(|(at, node)| Some((node.starts_at?, at)));
        let start = starts.min();
        let machines = self.nodes.iter().map(|node| &node.machine);
        let dues = machines.chain([&self.clients]).enumerate();
        let due = dues
            .filter_map(|(at, machine)| Some((machine.next_due()?, at)))
            .min();
        let letter = world.next_letter();
        let times = [start.map(|(at, _)| at), due.map(|(at, _)| at), letter];
        let next = times.into_iter().flatten().min();
        let Some(next) = next.filter(|next| *next < limit) else {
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
            self.carry_out_loss(at);
            self.nodes[at].start();
        } else if let Some((_, at)) = due {
            world.note_event(at as u64);
            match self.nodes.get_mut(at) {
                Some(node) => node.run(|| {}),
                None => self.clients.run(|| {}),
            }
        }
        true
    }

    fn deliver(&mut self, to: MachineId, letter: Letter) {
        let now = self.around.world.now();
        if to == CLIENTS {
            return self.clients.run(letter);
        }
        let Some(node) = self.nodes.get_mut(usize::from(to).wrapping_sub(1)) else {
            let _span = tracing::info_span!("at", ?now, machine = to).entered();
            return letter(); // a controller
        };
        if node.machine.paused_until > now {
            let at = node.machine.paused_until.min(now + LATER);
            return self.around.world.send_at(at, (to, to), letter);
        }
        node.run(letter);
    }

    pub(crate) fn stop(&mut self) {
        for node in &mut self.nodes {
            node.stop(Stop::Process);
        }
        self.clients.stop(Stop::Process);
        self.around.world.close_post();
    }
}
