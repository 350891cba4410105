//! Faults that only an operator ends: a corrupt replica without free space for its copy, full disks, and brokers in maintenance.
//! Each of them moves leadership, which has to come to rest while they last. A check after their end cannot show that.

use super::clients::{Client, operator};
use super::cluster::Cluster;
use super::corruption::{CorruptReplica, Corruption, CorruptionKind};
use super::host::DiskFault;
use super::phases::RECOVERY_MAX;
use super::world::MachineId;
use crate::disks::healing::has_data_fault;

#[derive(Clone, Debug)]
pub(crate) struct LastingFaults {
    /// Otherwise a follower is corrupt. Neither is if the run has had a corruption before.
    pub(crate) is_leader_corrupt: bool,
    /// Of each broker, unless it has the corrupt replica.
    pub(crate) conditions: Vec<Condition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    Healthy,
    InMaintenance,
    Full,
}

impl Cluster<'_> {
    pub(crate) fn run_lasting_faults(&mut self, faults: &LastingFaults) {
        let corrupt_broker = self.corrupt_without_room(faults.is_leader_corrupt);
        let mut in_maintenance = Vec::new();
        for (broker, condition) in (1..).zip(&faults.conditions) {
            match condition {
                Condition::InMaintenance | Condition::Full if Some(broker) == corrupt_broker => {}
                Condition::Healthy => {}
                Condition::InMaintenance => in_maintenance.push(broker),
                Condition::Full => self.break_disks(broker, DiskFault::BelowReserve),
            }
        }
        let client = Client::new(&self.context, "operator");
        self.spawn_client(async move { operator::set_maintenance(&client, &in_maintenance).await });
        self.check_epochs_stand_still();
        self.count_outcome(faults);
        self.heal();
        self.wait_for("CorruptionHeals", RECOVERY_MAX, |cluster| {
            let replica = cluster.unhealed_replica()?;
            Some(format!("broker {} is still corrupt", replica.broker))
        });
    }

    /// Returns the broker of the replica, if the cluster can tolerate the corruption.
    fn corrupt_without_room(&mut self, is_on_leader: bool) -> Option<MachineId> {
        if self.env.checker.corrupt_replica.get().is_some() {
            return None;
        }
        self.corrupt(&Corruption {
            topic: self.plan.topics[0].name.clone(),
            kind: CorruptionKind::WholeReplica,
            is_on_leader,
            second_fault: None,
        })?;
        let broker = self.env.checker.corrupt_replica.get()?.broker;
        self.break_disks(broker, DiskFault::AtReserve);
        Some(broker)
    }

    fn break_disks(&mut self, broker: MachineId, fault: DiskFault) {
        for directory in 0..self.plan.tuning.directories {
            self.break_disk(broker, directory, fault);
        }
    }

    /// The corrupt replica, while its broker knows of the fault.
    fn unhealed_replica(&self) -> Option<&CorruptReplica> {
        let replica = self.env.checker.corrupt_replica.get()?;
        let broker = self.current_node(replica.broker).broker.as_ref()?;
        has_data_fault(broker.shards()?.owner_of(replica.id)?, replica.id).then_some(replica)
    }

    /// Counts where leadership has come to rest, if the corrupt replica is in the ISR.
    fn count_outcome(&self, faults: &LastingFaults) {
        let image = self.env.controller.image();
        let Some(replica) = self.unhealed_replica() else {
            return;
        };
        let broker = i32::from(replica.broker);
        let assignment = replica.assignment(&image);
        let Some(assignment) = assignment.filter(|found| found.isr.contains(&broker)) else {
            return;
        };
        let mut brokers = (1..).zip(&faults.conditions);
        let outcome = match brokers.find(|(id, _)| *id == assignment.leader) {
            Some((leader, _)) if leader == broker => "corrupt leaders at rest",
            Some((_, Condition::Healthy)) => "healthy leaders of a corrupt follower",
            Some((_, Condition::InMaintenance)) => "leaders in maintenance of a corrupt follower",
            Some((_, Condition::Full)) => "full leaders of a corrupt follower",
            None => return,
        };
        self.env.world.coverage.count(outcome);
    }
}
