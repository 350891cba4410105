//! The course of a seed: a burst without any fault, the faults under load, recovery, an outage of one broker, a gray
//! failure, faults that last, and the last checks. The time limits of most liveness invariants are here.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::extent::ExtentPool;

use super::clients::{burst, workload};
use super::cluster::Cluster;
use super::corruption::Corruption;
use super::host::DiskFault;
use super::invariants::Violation;
use super::liveness::{self, Progress};
use super::plan::{AFTERMATH, Fault, Plan, Planned, Setting, TABLE};
use super::random::Random;
use super::world::{MachineId, World};

/// How long a cluster may take to recover.
pub(crate) const RECOVERY_MAX: Duration = Duration::from_mins(1);
/// The same under quotas, which limit the last reads of all records to as little as 2 kB/s.
const THROTTLED_RECOVERY_MAX: Duration = Duration::from_mins(10);
/// How long the other replicas may take to serve, beyond the timeouts that detect an outage.
const FAILOVER_MARGIN: Duration = Duration::from_secs(10);
/// How often a corruption that the cluster cannot tolerate is tried again.
const CORRUPTION_RETRY: Duration = Duration::from_millis(200);
/// How long the faults go on after a corruption, so that its healing is among them.
const DETECTION_TIME: Duration = Duration::from_secs(2);

/// The result of running a plan.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) violation: Option<Violation>,
    pub(crate) events: u64,
    /// Of each partition, during the plan's `compared_faults`.
    pub(crate) longest_gaps: Vec<Duration>,
    pub(crate) coverage: BTreeMap<&'static str, u64>,
    /// Of everything that happened.
    pub(crate) digest: u64,
}

#[derive(Debug)]
enum Event<'a> {
    /// With how long it lasts.
    Begin(Fault, Duration),
    End(Fault),
    Corrupt(&'a Corruption),
}

/// The coming events by their time, and when the faults stop.
struct Schedule<'a> {
    events: VecDeque<(Duration, Event<'a>)>,
    end: Duration,
}

impl<'a> Schedule<'a> {
    fn new(plan: &'a Plan, began: Duration) -> Self {
        let mut schedule = Self {
            events: VecDeque::new(),
            end: began + plan.end,
        };
        for Planned { at, lasts, fault } in &plan.faults {
            schedule.add(began + *at, Event::Begin(fault.clone(), *lasts));
        }
        if let Some((at, corruption)) = &plan.corruption {
            schedule.add(began + *at, Event::Corrupt(corruption));
        }
        schedule
    }

    fn add(&mut self, at: Duration, event: Event<'a>) {
        let index = self.events.partition_point(|(other, _)| *other <= at);
        self.events.insert(index, (at, event));
    }
}

/// Runs a plan to its end, or to the first broken invariant.
pub(crate) fn run(plan: &Plan, pool: &ExtentPool) -> Report {
    let mut random = Random::new(plan.seed ^ 0x5EED);
    let world = Rc::new(World::new(random.fork(), plan.network_latency.clone()));
    let mut cluster = Cluster::new(plan, &world, pool);
    if plan.workload.has_bursts {
        cluster.saturate();
    }
    cluster.run_faults();
    world.have_faults_ended.set(true);
    cluster.recover();
    cluster.check_healed();
    if let Some((broker, fault)) = &plan.outage {
        cluster.run_outage(*broker, fault);
        cluster.recover();
    }
    if let Some(phase) = plan.gray_phase {
        cluster.run_gray_phase(phase);
        cluster.recover();
    }
    let mut longest_gaps = Vec::new();
    if !plan.compared_faults.is_empty() {
        longest_gaps = cluster.run_compared_faults();
        cluster.recover();
    }
    if let Some(faults) = &plan.lasting_faults {
        cluster.run_lasting_faults(faults);
        cluster.recover();
    }
    cluster.check_tables();
    cluster.check_epochs_stand_still();
    cluster.check_compaction_completes();
    let checker = &cluster.env.checker;
    checker.check_acknowledged();
    checker.check_order();
    checker.check_transactions();
    cluster.stop();
    Report {
        violation: world.violation(),
        events: cluster.events,
        longest_gaps,
        coverage: world.coverage.take(),
        digest: world.digest(),
    }
}

impl Cluster<'_> {
    /// Runs until `missing` names nothing any more. The invariant is broken if that takes longer than `limit`.
    pub(crate) fn wait_for(
        &mut self,
        invariant: &'static str,
        limit: Duration,
        missing: impl Fn(&Self) -> Option<String>,
    ) {
        let world = Rc::clone(&self.env.world);
        let deadline = world.now() + limit;
        while world.violation().is_none()
            && let Some(missing) = missing(self)
        {
            if !self.step_before(deadline) {
                world.report(invariant, format!("after {limit:?}: {missing}"));
            }
        }
    }

    fn saturate(&mut self) {
        let progress = Rc::new(Progress::default());
        let (context, topics) = (Rc::clone(&self.context), self.plan.topics.clone());
        self.spawn_client(burst::without_fault(context, topics, Rc::clone(&progress)));
        self.wait_for("NoStallWithoutFault", RECOVERY_MAX, |_| progress.missing());
    }

    fn run_faults(&mut self) {
        let (world, plan) = (Rc::clone(&self.env.world), self.plan);
        let began = world.now();
        self.context.began.set(began);
        self.spawn_client(workload::run(Rc::clone(&self.context), plan.clone()));
        let mut schedule = Schedule::new(plan, began);
        let mut second_fault = plan
            .corruption
            .as_ref()
            .and_then(|(_, first)| first.second_fault);
        while world.violation().is_none() && world.now() < schedule.end {
            if let Some(second) = second_fault
                && let Some(faults) = self.second_faults(second)
            {
                second_fault = None;
                let at = world.now() + second.delay;
                schedule.end = schedule.end.max(at + second.lasts + AFTERMATH);
                for fault in faults {
                    schedule.add(at, Event::Begin(fault, second.lasts));
                }
            }
            let end = schedule.end;
            let next = schedule.events.front().map_or(end, |(at, _)| *at);
            if self.step_before(next.min(end)) {
                continue;
            }
            world.advance(next.min(end));
            match schedule.events.pop_front().filter(|_| next < end) {
                Some((_, Event::Begin(fault, lasts))) => {
                    self.begin_fault(&fault, lasts);
                    schedule.add(next + lasts, Event::End(fault));
                }
                Some((_, Event::End(fault))) => self.end_fault(&fault),
                Some((_, Event::Corrupt(corruption))) => match self.corrupt(corruption) {
                    Some(()) => schedule.end = end.max(next + DETECTION_TIME),
                    None => schedule.add(next + CORRUPTION_RETRY, Event::Corrupt(corruption)),
                },
                None => {}
            }
        }
    }

    /// Ends all faults, and waits until the cluster has recovered.
    fn recover(&mut self) {
        self.heal();
        self.context.is_over.set(true);
        self.wait_for("CorruptionHeals", RECOVERY_MAX, Self::unhealed);
        let progress = Rc::new(Progress::default());
        self.spawn_client(liveness::check_recovery(
            Rc::clone(&self.context),
            Rc::clone(&progress),
        ));
        let has_quotas = self
            .plan
            .workload
            .changed_settings
            .contains(&Setting::Quotas);
        let limit = if has_quotas {
            THROTTLED_RECOVERY_MAX
        } else {
            RECOVERY_MAX
        };
        self.wait_for("ClusterRecovers", limit, |cluster| {
            progress.missing().or_else(|| cluster.difference())
        });
    }

    /// What is left of the corruption.
    fn unhealed(&self) -> Option<String> {
        let replica = self.env.checker.corrupt_replica.get()?;
        let node = self.current_node(replica.broker);
        let segment = replica.corrupt_segment(&node.machine.host)?;
        Some(format!(
            "broker {} has {}",
            replica.broker,
            segment.display()
        ))
    }

    /// Consumes the replica that was corrupted. `check_tables` reads those of the compacted topic.
    fn check_healed(&mut self) {
        let replica = self.env.checker.corrupt_replica.get();
        let end = replica
            .filter(|replica| replica.topic != TABLE)
            .and_then(|replica| {
                let shards = self
                    .current_node(replica.broker)
                    .broker
                    .as_ref()?
                    .shards()?;
                Some(shards.replica(replica.id)?.1.high_watermark().get())
            });
        if let Some(end) = end {
            let (context, progress) = (Rc::clone(&self.context), Rc::new(Progress::default()));
            self.spawn_client(liveness::read_healed(context, end, Rc::clone(&progress)));
            self.wait_for("CorruptionHeals", RECOVERY_MAX, |_| progress.missing());
        }
    }

    /// One broker of a healthy cluster has a fault until the others have taken over.
    fn run_outage(&mut self, broker: MachineId, fault: &Fault) {
        let timeouts = self.plan.tuning.timeouts;
        let limit = timeouts.session() + timeouts.replica_lag() + FAILOVER_MARGIN;
        self.env.world.coverage.count("outages");
        self.begin_fault(fault, limit);
        // all at once: a replica of an idle partition is found to lag only after a write
        let (plan, mut probes) = (self.plan, Vec::new());
        for topic in &plan.topics {
            for index in 0..topic.partitions {
                let progress = Rc::new(Progress::default());
                probes.push(Rc::clone(&progress));
                let (context, partition) = (Rc::clone(&self.context), (topic.clone(), index));
                self.spawn_client(liveness::write_without(
                    context, partition, broker, progress,
                ));
            }
        }
        self.wait_for("HealthyReplicasServe", limit, |_| {
            probes.iter().find_map(|progress| progress.missing())
        });
        if matches!(fault, Fault::Disk { fault, .. } if *fault == DiskFault::Failed) {
            self.end_fault(fault);
        }
    }

    /// A partition of which some replica lacks a record, or does not know it to be committed.
    fn difference(&self) -> Option<String> {
        let image = self.env.controller.image();
        let mut partitions = image.topics.iter().flat_map(|topic| {
            let indexes = 0..topic.partition_count();
            indexes.map(move |index| (topic, index))
        });
        partitions.find_map(|(topic, index)| {
            let replicas = &topic.partition(index)?.replicas;
            let ends = replicas.iter().map(|replica| {
                let partition = self.replica(*replica, PartitionId::new(topic.id, index))?;
                let log = partition.log();
                Some((log.end_offset(), log.high_watermark().get()))
            });
            let ends: Vec<_> = ends.collect();
            let is_committed =
                |end: Option<(i64, i64)>| end.is_some_and(|(end, known)| end == known);
            let differs = !ends.iter().all(|end| is_committed(*end) && *end == ends[0]);
            differs.then(|| format!("{} {index}: {replicas:?} end at {ends:?}", topic.name))
        })
    }

    /// Reads every replica of the compacted topic from its start.
    fn check_tables(&mut self) {
        let Some(table) = self.env.controller.image().topic(TABLE).cloned() else {
            return;
        };
        let mut readings = Vec::new();
        for node in self.nodes.iter_mut().filter(|node| !node.is_replaced) {
            let Some(broker) = node.broker.clone() else {
                continue;
            };
            let ids = (0..table.partition_count()).map(|index| PartitionId::new(table.id, index));
            for replica in ids.filter_map(|id| broker.shards()?.replica(id)) {
                let progress = Rc::new(Progress::default());
                readings.push(Rc::clone(&progress));
                node.machine
                    .run(|| broker.audit.check_table(replica, progress));
            }
        }
        self.wait_for("CompactedKeepsLatest", RECOVERY_MAX, |_| {
            readings.iter().find_map(|progress| progress.missing())
        });
    }
}
