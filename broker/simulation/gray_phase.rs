//! A phase in which a healthy cluster has one lasting gray failure, or a fault that must not be taken for one.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::ClusterImage;
use protocol::partition_id::PartitionId;

use super::clients::latency_probe::{self, Service};
use super::cluster::Cluster;
use super::gray_faults::GrayFault;
use super::liveness::{self, Progress};
use super::phases::RECOVERY_MAX;
use super::plan::Fault;
use super::world::MachineId;
use crate::watchdog::{BrokerCondition, Findings, WAIT_MIN};

/// For how long all partitions must accept writes at their usual latency.
const STEADY_FOR: Duration = Duration::from_secs(4);
/// How long that may take to be complete, beyond the timeouts that detect an outage.
const MASKING_MARGIN: Duration = Duration::from_secs(20);
/// Longer than a leader takes to find a slow disk, or the watchdog to ask the peers whether its broker is fenced.
const FALSE_ALARM_TIME: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GrayPhase {
    OneBroker {
        fault: GrayFault,
        /// The position of the broker in the ISR of a partition. The leader counts as the first.
        position: usize,
    },
    AllVolumesSlow,
    NoQuorum,
}

impl Cluster<'_> {
    pub(crate) fn run_gray_phase(&mut self, phase: GrayPhase) {
        self.wait_for("ClusterRecovers", RECOVERY_MAX, Self::remaining_sickness);
        let image = self.env.controller.image();
        let partitions = self.partitions_with_three_replicas(&image);
        if partitions.is_empty() {
            return;
        }
        match phase {
            GrayPhase::OneBroker { fault, position } => {
                let partition = image.partition(partitions[0]).unwrap();
                let mut isr = partition.isr.to_vec();
                isr.sort_by_key(|id| *id != partition.leader);
                let broker = MachineId::try_from(isr[position % isr.len()]).unwrap();
                self.check_masking(&partitions, broker, fault);
            }
            GrayPhase::AllVolumesSlow => self.check_slow_volumes(&partitions),
            GrayPhase::NoQuorum => self.check_without_quorum(&partitions),
        }
    }

    /// What keeps a recovered cluster from being well.
    fn remaining_sickness(&self) -> Option<String> {
        let are_all_active = |image: &ClusterImage| {
            (1..=self.plan.brokers).all(|broker| image.is_active(broker.into()))
        };
        if !self.env.controller.holds(are_all_active) {
            return Some("a broker is fenced, or no controller is active".to_owned());
        }
        let broker = self.find_broker(|condition, now| {
            let is_sick =
                |it: &Findings| it.quiet_period.lasts(now) || it.longest_wait(now) >= WAIT_MIN;
            condition.is_replaced()
                || condition
                    .directories
                    .iter()
                    .any(|it| is_sick(&it.findings()))
        })?;
        Some(format!("the watchdog of broker {broker} has findings"))
    }

    /// `is_selected` also gets the time of the broker's clock.
    fn find_broker(
        &self,
        is_selected: impl Fn(&BrokerCondition, Duration) -> bool,
    ) -> Option<MachineId> {
        (1..=self.plan.brokers).find(|id| {
            let node = self.current_node(*id);
            (node.broker.as_ref())
                .is_some_and(|it| is_selected(&it.condition, node.machine.own_now()))
        })
    }

    pub(crate) fn partitions_with_three_replicas(&self, image: &ClusterImage) -> Vec<PartitionId> {
        let planned = self.plan.topics.iter();
        let topics = planned.filter_map(|topic| image.topic(&topic.name));
        let partitions = topics.flat_map(|topic| {
            (0..)
                .zip(&topic.partitions)
                .filter(|(_, partition)| partition.replicas.len() >= 3)
                .map(|(index, _)| PartitionId::new(topic.id, index))
        });
        partitions.collect()
    }

    /// Starts to write to the partitions, and returns when all of them serve. `broker` is the clients' first source of
    /// metadata, and need not stay in the ISR.
    pub(crate) fn start_probes(
        &mut self,
        partitions: &[PartitionId],
        broker: MachineId,
    ) -> Rc<Service> {
        let service = Service::new(partitions, broker, self.env.world.now());
        self.spawn_client(latency_probe::start(
            Rc::clone(&self.context),
            Rc::clone(&service),
        ));
        self.wait_for("ClusterRecovers", RECOVERY_MAX, |_| {
            service.missing(Duration::ZERO)
        });
        service
    }

    fn check_masking(&mut self, partitions: &[PartitionId], broker: MachineId, fault: GrayFault) {
        let timeouts = self.plan.tuning.timeouts;
        let limit = timeouts.session() + timeouts.replica_lag() + MASKING_MARGIN;
        let service = self.start_probes(partitions, broker);
        self.begin_fault(&Fault::Gray { broker, fault }, limit);
        // Some faults have no effect until the broker is fenced.
        service.count_from(self.env.world.now() + timeouts.session());
        let staleness = Rc::new(Progress::default());
        if fault == GrayFault::CutFromController {
            let context = Rc::clone(&self.context);
            self.spawn_client(liveness::check_fenced_broker(
                context,
                broker,
                Rc::clone(&staleness),
            ));
        } else {
            staleness.finish();
        }
        self.wait_for("GrayFailureIsMasked", limit, |_| {
            service.missing(STEADY_FOR).or_else(|| staleness.missing())
        });
        self.env.world.coverage.count("gray failures masked");
        service.stop();
    }

    fn check_slow_volumes(&mut self, partitions: &[PartitionId]) {
        let service = self.start_probes(partitions, 1);
        for broker in 1..=self.plan.brokers {
            let fault = GrayFault::SlowVolume;
            self.begin_fault(&Fault::Gray { broker, fault }, FALSE_ALARM_TIME);
        }
        self.watch_for_false_alarm("EquallySlowReplicasStay", |cluster| {
            let image = cluster.env.controller.image();
            let mut assignments = partitions.iter().filter_map(|id| image.partition(*id));
            let found = assignments.find(|partition| {
                let mut replicas = partition.replicas.iter();
                replicas.any(|id| controller::is_on_standby(&image, partition, *id))
            })?;
            Some(format!("a replica is on standby: {found:?}"))
        });
        let slow = self.find_broker(|condition, now| {
            (condition.directories.iter()).any(|it| it.findings().symptom(now).is_some())
        });
        if slow.is_some() {
            let coverage = &self.env.world.coverage;
            coverage.count("symptoms while all volumes are slow");
        }
        service.stop();
    }

    fn check_without_quorum(&mut self, partitions: &[PartitionId]) {
        let service = self.start_probes(partitions, 1);
        self.env.controller.resign();
        self.watch_for_false_alarm("LeadersServeWithoutQuorum", |cluster| {
            let broker = cluster.find_broker(|condition, _| condition.is_replaced())?;
            Some(format!("broker {broker} sends its clients away"))
        });
        self.wait_for("LeadersServeWithoutQuorum", STEADY_FOR, |_| {
            service.missing(STEADY_FOR)
        });
        self.env.world.coverage.count("phases without a quorum");
        self.env.controller.restore_quorum();
        service.stop();
    }

    /// Runs for [`FALSE_ALARM_TIME`]. The invariant is broken if `alarm` names anything meanwhile.
    fn watch_for_false_alarm(
        &mut self,
        invariant: &'static str,
        alarm: impl Fn(&Self) -> Option<String>,
    ) {
        let world = Rc::clone(&self.env.world);
        let end = world.now() + FALSE_ALARM_TIME;
        while world.violation().is_none() && self.step_before(end) {
            if let Some(detail) = alarm(self) {
                world.report(invariant, detail);
            }
        }
    }
}
