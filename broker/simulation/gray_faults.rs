//! Faults with which a broker keeps running, but delays its partitions or its clients.

use std::time::Duration;

use super::cluster::Cluster;
use super::controller::CONTROLLERS;
use super::host::USUAL_LATENCY;
use super::world::MachineId;

/// In microseconds.
const SLOW_VOLUME_LATENCY: (u64, u64) = (280_000, 320_000);
/// In each direction.
pub(crate) const SLOW_LINK_LATENCY: Duration = Duration::from_millis(150);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GrayFault {
    /// Every operation of its disks takes about 300 ms.
    SlowVolume,
    /// The same for its first log directory alone.
    SlowDirectory,
    /// Its disks complete nothing for half of the time.
    StallingVolume,
    /// Its connections with other brokers are slow.
    SlowLink,
    /// Its disks hang below the file system. The shards are blocked, while the heartbeats and the watchdog continue.
    BlockedShards,
    /// Only its link to the active controller is down.
    CutFromController,
    /// Other brokers cannot reach its listener. It still reaches theirs, and clients reach it.
    Firewall,
    /// Its connections are silently dropped once. New ones work.
    DroppedConnections,
    RepeatedPauses,
}

impl Cluster<'_> {
    pub(crate) fn begin_gray_fault(
        &mut self,
        broker: MachineId,
        fault: GrayFault,
        until: Duration,
    ) {
        let env = self.env.clone();
        let machine = &mut self.node(broker).machine;
        match fault {
            GrayFault::SlowVolume => machine.host.set_latency(SLOW_VOLUME_LATENCY),
            GrayFault::SlowDirectory => machine.host.set_latency_of(0, SLOW_VOLUME_LATENCY),
            GrayFault::StallingVolume => machine.host.keep_stalling(),
            GrayFault::SlowLink => env.world.slow_links.borrow_mut().extend([machine.id]),
            GrayFault::BlockedShards => machine.blocked_until = until,
            GrayFault::CutFromController => {
                let controller = env.controller.active_machine();
                env.world.cut_link(machine.id, controller);
                env.world.cut_link(controller, machine.id);
            }
            GrayFault::Firewall => env.listeners.connections.raise_firewall(machine.id),
            GrayFault::DroppedConnections => env.listeners.connections.drop_all_of(machine.id),
            GrayFault::RepeatedPauses => machine.keeps_pausing_until = until,
        }
    }

    pub(crate) fn end_gray_fault(&self, broker: MachineId, fault: GrayFault) {
        let machine = &self.current_node(broker).machine;
        match fault {
            GrayFault::SlowVolume | GrayFault::SlowDirectory | GrayFault::StallingVolume => {
                machine.host.set_latency(USUAL_LATENCY);
            }
            GrayFault::SlowLink => self
                .env
                .world
                .slow_links
                .borrow_mut()
                .retain(|id| *id != machine.id),
            GrayFault::CutFromController => {
                for controller in CONTROLLERS {
                    self.env.world.restore_link(machine.id, controller);
                }
            }
            GrayFault::Firewall => self.env.listeners.connections.lower_firewall(machine.id),
            GrayFault::BlockedShards
            | GrayFault::DroppedConnections
            | GrayFault::RepeatedPauses => {}
        }
    }
}
