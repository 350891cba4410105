//! A fault that waits for a step in the healing of the corrupt replica. These steps take milliseconds, so faults at random
//! times miss them.

use std::time::Duration;

use metadata::image::directories::LOST;

use super::cluster::Cluster;
use super::corruption::CorruptReplica;
use super::host::Stop;
use super::plan::Fault;
use super::random::Random;
use super::world::MachineId;
use crate::disks::healing::has_data_fault;

#[derive(Clone, Copy, Debug)]
pub(crate) struct SecondFault {
    pub(crate) step: HealingStep,
    /// After that step.
    pub(crate) delay: Duration,
    pub(crate) lasts: Duration,
    pub(crate) target: Target,
    pub(crate) kind: FaultKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HealingStep {
    Undetected,
    Detected,
    DeclaredLost,
    SettingAside,
    /// The new log is open, and not electable yet.
    Copying,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Target {
    CorruptReplica,
    /// Its leader, or its successor if it leads.
    Peer,
    AllPeers,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum FaultKind {
    Pause,
    Isolate,
    Crash(Stop),
    ControlledShutdown,
    SlowDisk,
    /// All brokers become replicas, and the new ones copy the leader's log.
    AddReplicas,
}

impl SecondFault {
    pub(crate) fn draw(random: &mut Random, steps: &[HealingStep]) -> Self {
        let delay_max = random.choose(&[0, 5_000, 30_000]);
        Self {
            step: random.choose(steps),
            delay: Duration::from_micros(random.between((0, delay_max))),
            lasts: Duration::from_millis(random.choose(&[500, 3_000, 3_000])),
            target: random.choose(&[Target::CorruptReplica, Target::Peer, Target::AllPeers]),
            kind: random.choose(&[
                FaultKind::Pause,
                FaultKind::Isolate,
                FaultKind::Crash(Stop::Process),
                FaultKind::Crash(Stop::Power),
                FaultKind::ControlledShutdown,
                FaultKind::SlowDisk,
            ]),
        }
    }
}

impl Cluster<'_> {
    /// The faults to begin, once healing has reached the step.
    pub(crate) fn second_faults(&self, second: SecondFault) -> Option<Vec<Fault>> {
        let replica = self.env.checker.corrupt_replica.get()?;
        if !self.has_reached(replica, second.step)? {
            return None;
        }
        let image = self.env.controller.image();
        let assignment = replica.assignment(&image)?;
        let ids = assignment
            .replicas
            .iter()
            .map(|id| MachineId::try_from(*id).unwrap());
        let mut peers: Vec<_> = ids.filter(|id| *id != replica.broker).collect();
        peers.sort_by_key(|id| i32::from(*id) != assignment.leader);
        let brokers = match second.target {
            Target::CorruptReplica => &[replica.broker],
            Target::Peer => &peers[..1],
            Target::AllPeers => &peers[..],
        };
        self.env
            .world
            .coverage
            .count("second faults during healing");
        let faults = brokers.iter().map(|&broker| match second.kind {
            FaultKind::Pause => Fault::Pause { broker },
            FaultKind::Isolate => Fault::Isolate { broker },
            FaultKind::Crash(stop) => Fault::Crash { broker, stop },
            FaultKind::ControlledShutdown => Fault::ControlledShutdown { broker },
            FaultKind::SlowDisk => Fault::SlowDisk { broker },
            FaultKind::AddReplicas => Fault::AddReplicas { id: replica.id },
        });
        Some(faults.collect())
    }

    /// `None`: the broker is not running.
    fn has_reached(&self, replica: &CorruptReplica, step: HealingStep) -> Option<bool> {
        let shards = self
            .current_node(replica.broker)
            .broker
            .as_ref()?
            .shards()?;
        let shard = shards.owner_of(replica.id)?;
        let is_lost = replica
            .assignment(&shard.image())
            .is_some_and(|assignment| assignment.directory(replica.broker.into()) == Some(LOST));
        let has_fault = has_data_fault(shard, replica.id);
        Some(match step {
            HealingStep::Undetected => true,
            HealingStep::Detected => has_fault,
            HealingStep::DeclaredLost => is_lost,
            HealingStep::SettingAside => shard.healing.is_closed(replica.id),
            HealingStep::Copying => {
                is_lost && !has_fault && shard.partitions.get(replica.id).is_some()
            }
        })
    }
}
