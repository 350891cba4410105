//! How each fault begins and ends.

use std::rc::Rc;
use std::time::Duration;

use super::clients::scripted::{self, ScriptedRequest};
use super::clients::{Client, admin};
use super::cluster::{CLIENTS, Cluster};
use super::controller::CONTROLLERS;
use super::corruption::Corruption;
use super::data_loss::Loss;
use super::host::{DiskFault, Stop, USUAL_LATENCY};
use super::network::NetworkLatency;
use super::plan::Fault;
use super::world::MachineId;

/// In microseconds.
const SLOW_LATENCY: (u64, u64) = (5_000, 300_000);
/// After the session timeout of a broker, until an operator acts on it.
const OPERATOR_DELAY: Duration = Duration::from_millis(400);

impl Cluster<'_> {
    pub(crate) fn begin_fault(&mut self, fault: &Fault, lasts: Duration) {
        let world = Rc::clone(&self.env.world);
        tracing::info!("at {:?} begins {fault:?} for {lasts:?}", world.now());
        let until = world.now() + lasts;
        match *fault {
            Fault::Crash { broker, stop } => {
                self.count_crash(broker);
                self.kill(broker, stop, until);
            }
            Fault::CrashAll { loser } => self.crash_all(loser, until),
            Fault::LoseDisk { broker } => {
                self.kill(broker, Stop::Power, until);
                self.node(broker).loss = Some(Loss::Disk);
            }
            Fault::DamageReplica { broker, damage } => {
                self.shut_down(broker, until);
                self.node(broker).loss = Some(Loss::Replica(damage));
            }
            Fault::ControlledShutdown { broker } => self.shut_down(broker, until),
            Fault::Pause { broker } => self.node(broker).machine.paused_until = until,
            Fault::Replace { broker } => {
                let replaced_at = self.when_fenced();
                let node = self.node(broker);
                node.machine.paused_until = until;
                node.starts_at = Some(replaced_at);
                node.loss = Some(Loss::Machine);
            }
            Fault::RestoreSnapshot { broker } => {
                let node = self.node(broker);
                let disk = node.machine.host.with_disk(|disk, _| disk.clone());
                node.snapshot = Some(Box::new((disk, node.identity.get())));
            }
            Fault::NetworkPartition {
                one,
                other,
                both_ways,
            } => {
                let (one, other) = (self.machine_of(one), self.machine_of(other));
                world.cut_link(one, other);
                if both_ways {
                    world.cut_link(other, one);
                }
            }
            Fault::Isolate { broker } => {
                for (machine, other) in self.links_of(broker) {
                    world.cut_link(machine, other);
                    world.cut_link(other, machine);
                }
            }
            Fault::MoveController { to } => self.env.controller.move_to(CONTROLLERS[to]),
            Fault::SlowDisk { broker } => self.node(broker).machine.host.set_latency(SLOW_LATENCY),
            Fault::Gray { broker, fault } => self.begin_gray_fault(broker, fault, until),
            Fault::Disk {
                broker,
                directory,
                fault,
            } => self.break_disk(broker, directory, fault),
            Fault::AddReplicas { id } => {
                let client = Client::new(&self.context, "reassigner");
                self.spawn_client(admin::add_replicas(client, id));
            }
            Fault::SkipEpochs {
                ref transactional_id,
                epoch,
            } => self.skip_epochs(transactional_id, epoch),
            Fault::Request { broker, request } => self.send_scripted(broker, request),
            Fault::Corrupt(ref corruption) => self.corrupt_as_scripted(corruption),
        }
    }

    fn send_scripted(&mut self, broker: MachineId, request: ScriptedRequest) {
        let client = Client::new(&self.context, "script");
        let topic = self.plan.topics[0].name.clone();
        self.spawn_client(scripted::send(client, broker, topic, request));
    }

    fn corrupt_as_scripted(&mut self, corruption: &Corruption) {
        if self.corrupt(corruption).is_none() {
            let detail = format!("{corruption:?} is not possible");
            self.env.world.report("ScriptSucceeds", detail);
        }
    }

    pub(crate) fn end_fault(&mut self, fault: &Fault) {
        let world = Rc::clone(&self.env.world);
        tracing::info!("at {:?} ends {fault:?}", world.now());
        match *fault {
            Fault::NetworkPartition { one, other, .. } => {
                world.restore_link(self.machine_of(one), self.machine_of(other));
            }
            Fault::Isolate { broker } => {
                for (machine, other) in self.links_of(broker) {
                    world.restore_link(machine, other);
                }
            }
            Fault::SlowDisk { broker } => self.node(broker).machine.host.set_latency(USUAL_LATENCY),
            Fault::Gray { broker, fault } => self.end_gray_fault(broker, fault),
            Fault::Disk { broker, fault, .. } => {
                let node = self.node(broker);
                node.machine.host.repair_disks();
                if fault == DiskFault::Failed {
                    node.restart();
                }
            }
            Fault::Replace { .. } => self.wake_replaced(),
            Fault::RestoreSnapshot { broker } => {
                let restored_at = self.when_fenced();
                self.kill(broker, Stop::Process, restored_at);
                self.node(broker).loss = Some(Loss::SinceSnapshot);
            }
            Fault::Crash { .. }
            | Fault::CrashAll { .. }
            | Fault::LoseDisk { .. }
            | Fault::DamageReplica { .. }
            | Fault::ControlledShutdown { .. }
            | Fault::Pause { .. }
            | Fault::AddReplicas { .. }
            | Fault::SkipEpochs { .. }
            | Fault::Request { .. }
            | Fault::Corrupt(_)
            | Fault::MoveController { .. } => {}
        }
    }

    /// Ends all faults.
    pub(crate) fn heal(&mut self) {
        let world = Rc::clone(&self.env.world);
        tracing::info!("at {:?} the faults are over", world.now());
        world.restore_all_links();
        world.slow_links.take();
        *world.network_latency.borrow_mut() = NetworkLatency::low();
        self.wake_replaced();
        for node in &mut self.nodes {
            node.machine.resume();
            self.env
                .listeners
                .connections
                .lower_firewall(node.machine.id);
            node.machine.host.set_latency(USUAL_LATENCY);
            node.machine.host.repair_disks();
            if node.machine.is_running() {
                node.loss = None;
            } else {
                node.starts_at = Some(world.now());
            }
        }
    }

    fn count_crash(&self, broker: MachineId) {
        let Some(process) = &self.current_node(broker).broker else {
            return;
        };
        let coverage = &self.env.world.coverage;
        coverage.count("brokers crashed");
        if process
            .shards()
            .is_some_and(|shards| shards.have_directory_move())
        {
            coverage.count("crashes during a move between directories");
        }
    }

    fn kill(&mut self, broker: MachineId, stop: Stop, until: Duration) {
        let node = self.node(broker);
        node.stop(stop);
        node.starts_at = Some(until);
    }

    fn crash_all(&mut self, loser: MachineId, until: Duration) {
        for broker in 1..=self.plan.brokers {
            self.kill(broker, Stop::Process, until);
        }
        self.node(loser).loss = Some(Loss::RelaxedReplica);
    }

    /// The signal is a message, so that a paused process gets it when it resumes.
    fn shut_down(&mut self, broker: MachineId, until: Duration) {
        let world = Rc::clone(&self.env.world);
        let node = self.node(broker);
        let Some(process) = node.broker.as_ref().map(Rc::downgrade) else {
            return;
        };
        let signal = move || {
            if let Some(process) = process.upgrade() {
                process.shut_down();
            }
        };
        let machine = node.machine.id;
        world.send_at(world.now(), (machine, machine), Box::new(signal));
        node.starts_at = Some(until);
    }

    pub(crate) fn break_disk(&mut self, broker: MachineId, directory: usize, fault: DiskFault) {
        self.env.world.coverage.count(match fault {
            DiskFault::Failed => "disks failed",
            DiskFault::Full => "disks full",
            DiskFault::BelowReserve => "disks below their reserve",
            DiskFault::AtReserve => "disks without free space for a copy",
            DiskFault::Hung => "disks hung",
        });
        if matches!(fault, DiskFault::Failed | DiskFault::Hung) {
            self.env.checker.leader_acks.excuse(broker.into());
        }
        self.node(broker).machine.host.break_disk(directory, fault);
    }

    /// A time by which a broker that stops its heartbeats now has been fenced.
    fn when_fenced(&self) -> Duration {
        self.env.world.now() + self.plan.tuning.timeouts.session() + OPERATOR_DELAY
    }

    /// A replaced process wakes up if its successor has registered. Else it could keep the node id, so the operator kills it.
    fn wake_replaced(&mut self) {
        let (world, image) = (&self.env.world, self.env.controller.image());
        let replaced = self.nodes.iter_mut().filter(|node| node.is_replaced);
        for node in replaced.filter(|node| node.machine.paused_until > world.now()) {
            node.machine.paused_until = Duration::ZERO;
            let registered = image.brokers.get(&node.broker_id.into());
            if registered.map(|broker| broker.epoch) > node.lost_in_epoch {
                world.coverage.count("replaced processes that woke up");
            } else {
                node.stop(Stop::Process);
            }
        }
    }

    /// The machine of a broker; any other number is a machine's already.
    fn machine_of(&self, id: MachineId) -> MachineId {
        let node = self.nodes.iter().rfind(|node| node.broker_id == id);
        node.map_or(id, |node| node.machine.id)
    }

    /// A broker's machine with each of the others.
    fn links_of(&self, broker: MachineId) -> Vec<(MachineId, MachineId)> {
        let machine = self.machine_of(broker);
        let nodes = self.nodes.iter().map(|node| node.machine.id);
        let all = nodes.chain(CONTROLLERS).chain([CLIENTS]);
        let others = all.filter(|other| *other != machine);
        others.map(|other| (machine, other)).collect()
    }
}
