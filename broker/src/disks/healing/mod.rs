//! Replicas that are missing, corrupt, incomplete or on a failed disk give up their role, and are replicated again where that
//! helps. Shell; `rules` decides each step, `detection` finds faults of open logs, `replacement` sets files aside, and
//! `leftovers` deletes them later.
//!
//! The only replica of a partition is left to the operator.

mod detection;
mod leftovers;
mod replacement;
mod rules;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use protocol::types::Uuid;
use runtime::event::Event;
use runtime::{clock, tasks};
use storage::log::LogId;
use storage::store::Store;

use self::leftovers::Leftovers;
pub(crate) use self::rules::Fault;
use self::rules::{Directory, Facts, Leader, Membership, Step};
use super::{Disks, assignment};
use crate::controller::features::ELR;
use crate::host::log_dir::withdrawn_id;
use crate::logging::line_limit::LineLimit;
use crate::metadata::image::directories::{LOST, MIGRATING, UNASSIGNED};
use crate::metadata::image::{ClusterImage, NO_LEADER, PartitionImage, TopicImage};
use crate::metadata::records::DIRECTORIES;
use crate::partition::table::PartitionId;
use crate::replication;
use crate::shard::Shard;
use crate::shard::opening::log_id;
use crate::shard::stalls::{Activity, StallDetail};

/// Steps are retried this often when nothing else happens.
const INTERVAL: Duration = Duration::from_secs(1);
/// The minimum between two requests to the controller.
const REQUEST_PAUSE: Duration = Duration::from_millis(20);
/// A leader with a fault of its own reports it within this time, as a rule.
const LEADER_SETTLES_AFTER: Duration = Duration::from_secs(2);

/// One disk takes thousands of replicas with it.
static LINES: LineLimit = LineLimit::new(50);

/// The replicas of one shard that need attention.
#[derive(Debug)]
pub(crate) struct Healing {
    replicas: RefCell<BTreeMap<PartitionId, Replica>>,
    /// Logs that must not be opened: recovery has failed for them, or they are being set aside.
    closed: RefCell<BTreeSet<PartitionId>>,
    leftovers: Leftovers,
    is_due: Cell<bool>,
    changed: Event,
}

#[derive(Debug)]
struct Replica {
    id: LogId,
    fault: Option<Fault>,
    has_volunteered: bool,
    /// A task works on its files.
    is_busy: bool,
    /// The other broker that leads, and since when.
    leader_since: Option<(i32, Duration)>,
    former_log: Option<FormerLog>,
}

/// A log that was open when its replica was declared lost.
#[derive(Clone, Copy, Debug)]
struct FormerLog {
    leader_epoch: i32,
    high_watermark: i64,
}

/// What one pass over the replicas has decided.
#[derive(Default)]
struct Plan {
    assignments: Vec<(PartitionId, Uuid)>,
    /// Restored replicas of partitions without a leader. Apache Kafka's controller elects by the directories from before a
    /// request, so it needs a second one.
    repeated: Vec<(PartitionId, Uuid)>,
    to_set_aside: Vec<LogId>,
}

impl Healing {
    pub(crate) fn new(unrecovered: &[PartitionId]) -> Self {
        Self {
            replicas: RefCell::default(),
            closed: RefCell::new(unrecovered.iter().copied().collect()),
            leftovers: Leftovers::default(),
            is_due: Cell::default(),
            changed: Event::default(),
        }
    }

    pub(crate) fn is_closed(&self, id: PartitionId) -> bool {
        self.closed.borrow().contains(&id)
    }

    /// The metadata or the state of a log has changed.
    pub(crate) fn wake(&self) {
        self.is_due.set(true);
        self.changed.notify();
    }

    /// Starts to track a replica, or changes what is known of it.
    fn update<R>(&self, id: &LogId, change: impl FnOnce(&mut Replica) -> R) -> R {
        let mut replicas = self.replicas.borrow_mut();
        let replica = replicas
            .entry(id.partition_id())
            .or_insert_with(|| Replica {
                id: id.clone(),
                fault: None,
                has_volunteered: false,
                is_busy: false,
                leader_since: None,
                former_log: None,
            });
        change(replica)
    }

    fn fault(&self, id: PartitionId) -> Option<Fault> {
        self.replicas.borrow().get(&id)?.fault
    }
}

fn takes_line() -> bool {
    LINES.takes_line(clock::monotonic().as_secs())
}

fn partition_in(image: &ClusterImage, (topic, index): PartitionId) -> Option<&PartitionImage> {
    image.topic_by_id(topic)?.partition(index)
}

/// Whether this broker has a replica of the partition, and another one that does not just copy it.
fn is_replicated(shard: &Shard, id: PartitionId) -> bool {
    let own = shard.settings.node_id;
    partition_in(&shard.image(), id).is_some_and(|placed| {
        let is_peer = |other: &i32| *other != own && !placed.adding_replicas.contains(other);
        placed.replicas.contains(&own) && placed.replicas.iter().any(is_peer)
    })
}

/// Records a fault of a replica of this shard.
pub(crate) fn report(shard: &Shard, id: &LogId, fault: Fault) {
    if shard.healing.fault(id.partition_id()) >= Some(fault)
        || !is_replicated(shard, id.partition_id())
    {
        return;
    }
    if takes_line() {
        let cause = fault.description();
        tracing::warn!(partition = %id, cause, "replica cannot serve; another one leads if it can");
    }
    shard
        .healing
        .update(id, |replica| replica.fault = Some(fault));
    shard.healing.wake();
}

/// Whether a log may be opened, as far as the marker of an offline repair goes.
///
/// # Errors
/// The marker cannot be read or removed.
pub(crate) async fn check_marker(shard: &Shard, store: &Store, id: &LogId) -> io::Result<bool> {
    if !store.is_incomplete(id)? {
        return Ok(true);
    }
    if is_replicated(shard, id.partition_id()) {
        report(shard, id, Fault::Incomplete);
        return Ok(false);
    }
    store.accept_incomplete(id).await?;
    Ok(true)
}

/// Called for each partition of this shard that is new in the image, or has changed.
pub(crate) fn assignment_changed(shard: &Shard, topic: &TopicImage, index: i32, is_new: bool) {
    let placed = topic.partition(index);
    let needs_attention = match placed.and_then(|placed| placed.directory(shard.settings.node_id)) {
        Some(directory) => {
            classify(&shard.disks, directory).is_some_and(|state| state != Directory::Online)
        }
        // reassigned while this broker was down
        None => is_new && is_listed(shard, &log_id(topic, index)),
    };
    if needs_attention {
        shard.healing.update(&log_id(topic, index), |_| ());
    }
}

fn is_listed(shard: &Shard, id: &LogId) -> bool {
    shard.disks.stores().any(|store| store.is_listed(id))
}

/// A replica that has left the ISR for a fault must not fetch, or its leader would add it again.
pub(crate) fn may_follow(shard: &Shard, id: PartitionId, placed: &PartitionImage) -> bool {
    let is_online = |directory| classify(&shard.disks, directory) == Some(Directory::Online);
    shard.healing.fault(id) <= Some(Fault::Degraded)
        || placed
            .directory(shard.settings.node_id)
            .is_some_and(is_online)
}

/// `None`: the replica is, or may be, in a directory that is offline as a whole. Heartbeats report those.
fn classify(disks: &Disks, directory: Uuid) -> Option<Directory> {
    match (directory, disks.with_id(directory)) {
        (MIGRATING | UNASSIGNED, _) => Some(Directory::Online),
        (LOST, _) => Some(Directory::Lost),
        (_, Some(at)) if disks.all[at].dir.is_offline() => None,
        (_, Some(at)) if disks.all[at].dir.id.get() == Some(&directory) => Some(Directory::Online),
        (_, Some(_)) => Some(Directory::Withdrawn),
        (_, None) => {
            let mut dirs = disks.all.iter().map(|disk| &disk.dir);
            let are_all_known = dirs.all(|dir| !dir.is_offline() && dir.id.get().is_some());
            are_all_known.then_some(Directory::Lost)
        }
    }
}

/// Takes the replicas of a shard through their steps until it stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let healing = &shard.healing;
    let has_metadata = || shard.image().applied.offset >= 0;
    healing.changed.until(has_metadata).await;
    healing.leftovers.find(&shard);
    tasks::spawn(detection::run(Rc::clone(&shard))).detach();
    while !shard.stop.is_requested() {
        healing.is_due.set(false);
        let plan = plan(&shard);
        healing.leftovers.sweep(&shard);
        if !plan.to_set_aside.is_empty() {
            replacement::begin(&shard, plan.to_set_aside);
        }
        if assignment::send(&shard, &plan.assignments).await {
            assignment::send(&shard, &plan.repeated).await;
            tasks::sleep(REQUEST_PAUSE).await;
        }
        let due = healing.changed.until(|| healing.is_due.get());
        let (Ok(()) | Err(tasks::Elapsed)) = tasks::timeout(INTERVAL, due).await;
    }
}

fn plan(shard: &Rc<Shard>) -> Plan {
    let image = shard.image();
    let mut plan = Plan::default();
    shard.healing.replicas.borrow_mut().retain(|id, replica| {
        let is_tracked = replica.is_busy || replica.advance(shard, &image, &mut plan);
        if !is_tracked {
            shard.stalls.clear(Activity::Recovery, *id);
        }
        is_tracked
    });
    plan
}

impl Replica {
    /// Adds its next step to the plan; says whether it still needs attention.
    fn advance(&mut self, shard: &Rc<Shard>, image: &ClusterImage, plan: &mut Plan) -> bool {
        let id = self.id.partition_id();
        let Some(placed) = partition_in(image, id) else {
            return false;
        };
        let Some(assigned) = placed.directory(shard.settings.node_id) else {
            return self.advance_unassigned(shard, plan);
        };
        let Some(directory) = classify(&shard.disks, assigned) else {
            return false;
        };
        if self.fault.is_none() && shard.partitions.get(id).is_none() {
            if shard.partitions.is_untouched(id) {
                tasks::spawn(replication::open(Rc::clone(shard), id)).detach();
            }
            return !shard.partitions.is_offline(id);
        }
        let facts = self.facts(shard, image, placed, directory);
        let step = rules::next_step(&facts);
        let actual = actual_directory(shard, id, assigned);
        self.has_volunteered = matches!(step, Step::Volunteer | Step::Accept);
        self.report_stall(shard, &facts, step);
        let wanted = match step {
            Step::Done => return false,
            Step::Wait => None,
            Step::Withdraw if directory == Directory::Lost => Some(LOST),
            Step::Withdraw => actual.map(withdrawn_id),
            Step::DeclareLost => {
                self.former_log = shard.partitions.get(id).map(|partition| FormerLog {
                    leader_epoch: placed.leader_epoch,
                    high_watermark: partition.high_watermark().get(),
                });
                Some(LOST)
            }
            Step::SetAside => {
                plan.to_set_aside.push(self.id.clone());
                None
            }
            Step::Volunteer if directory == Directory::Online => None,
            Step::Restore | Step::Volunteer => {
                let without_leader = actual.filter(|_| placed.leader == NO_LEADER);
                plan.repeated
                    .extend(without_leader.map(|actual| (id, actual)));
                actual
            }
            Step::Accept => {
                self.is_busy = true;
                tasks::spawn(replacement::accept(Rc::clone(shard), self.id.clone())).detach();
                None
            }
        };
        plan.assignments.extend(wanted.map(|wanted| (id, wanted)));
        true
    }

    /// The partition has no replica here any more. Files that `replication::leaving` has not deleted are set aside.
    fn advance_unassigned(&mut self, shard: &Shard, plan: &mut Plan) -> bool {
        if shard.replication.leaving.contains(self.id.partition_id()) {
            return true;
        }
        let has_files = self.fault != Some(Fault::Failed) && is_listed(shard, &self.id);
        if has_files {
            plan.to_set_aside.push(self.id.clone());
        }
        has_files
    }

    fn facts(
        &mut self,
        shard: &Shard,
        image: &ClusterImage,
        placed: &PartitionImage,
        mut directory: Directory,
    ) -> Facts {
        let membership = membership(image, placed, shard.settings.node_id);
        let has_data_fault = self.fault > Some(Fault::Degraded);
        if image.metadata_version() < DIRECTORIES
            && has_data_fault
            && membership == Membership::Excluded
        {
            // such a controller cannot be told, but the leader has dropped the replica for its lag
            directory = Directory::Lost;
        }
        let partition = shard.partitions.get(self.id.partition_id());
        let durable = partition.map_or(0, |partition| partition.log().durable().get());
        let former = self.former_log;
        Facts {
            fault: self.fault,
            directory,
            leader: self.leader(shard, image, placed),
            membership,
            has_volunteered: self.has_volunteered,
            is_former_log_fenced: former.is_none_or(|log| log.leader_epoch < placed.leader_epoch),
            has_passed_former_log: former.is_none_or(|log| log.high_watermark <= durable),
        }
    }

    fn leader(&mut self, shard: &Shard, image: &ClusterImage, placed: &PartitionImage) -> Leader {
        let own = shard.settings.node_id;
        let may_lead = |other: &i32| {
            let found = image.brokers.get(other).zip(placed.directory(*other));
            *other != own
                && found.is_some_and(|(broker, dir)| broker.is_active() && broker.has_online(dir))
        };
        let before = self.leader_since.take();
        if placed.leader == own {
            let has_successor = placed.isr.iter().any(may_lead);
            return Leader::Here { has_successor };
        }
        if placed.leader == NO_LEADER {
            let topic = image.topic_by_id(self.id.topic_id);
            let allows_unclean_election =
                topic.is_some_and(|topic| shard.topic_config(image, topic).unclean_leader_election);
            return Leader::None {
                allows_unclean_election,
            };
        }
        let now = clock::monotonic();
        let same = before.filter(|(leader, _)| *leader == placed.leader);
        let since = same.map_or(now, |(_, since)| since);
        self.leader_since = Some((placed.leader, since));
        let is_settled = may_lead(&placed.leader) && now >= since + LEADER_SETTLES_AFTER;
        Leader::Elsewhere { is_settled }
    }

    fn report_stall(&self, shard: &Shard, facts: &Facts, step: Step) {
        let id = self.id.partition_id();
        let obstacle = match (step, facts.leader) {
            (Step::SetAside | Step::Accept | Step::Done, _) => return,
            (Step::Withdraw | Step::DeclareLost | Step::Restore, _) => {
                "the controller has not recorded the directory of the replica"
            }
            (Step::Wait | Step::Volunteer, Leader::None { .. }) => {
                "no complete replica is online; start its broker, or accept the loss with an unclean leader election"
            }
            (Step::Wait | Step::Volunteer, Leader::Here { .. }) => {
                "no other replica is in sync to take over"
            }
            // it catches up, or waits for its disk; the fetcher and the disk report that
            (Step::Wait | Step::Volunteer, Leader::Elsewhere { .. }) => {
                return shard.stalls.clear(Activity::Recovery, id);
            }
        };
        let fault = self.fault.map_or("its log was lost", Fault::description);
        let detail = StallDetail {
            partition: &self.id,
            peer: self.leader_since.map(|(leader, _)| leader),
            cause: &format!("the replica cannot serve because {fault}, and {obstacle}"),
        };
        shard.stalls.report(Activity::Recovery, id, detail);
    }
}

fn membership(image: &ClusterImage, placed: &PartitionImage, own: i32) -> Membership {
    // without eligible leader replicas the last member stays in the ISR, whatever becomes of it
    let is_isr_current = placed.leader != NO_LEADER || image.feature(ELR) > 0;
    let mut eligible = placed
        .isr
        .iter()
        .chain(&placed.elr)
        .chain(&placed.last_known_elr);
    if placed.isr.contains(&own) && is_isr_current {
        Membership::InSync
    } else if eligible.any(|replica| *replica == own) {
        Membership::Eligible
    } else {
        Membership::Excluded
    }
}

/// The id of the directory that a replica is in. One that is not open and not assigned to any gets the first.
fn actual_directory(shard: &Shard, id: PartitionId, assigned: Uuid) -> Option<Uuid> {
    let disks = &shard.disks;
    let of_log = shard
        .partitions
        .get(id)
        .map(|partition| disks.of(partition.log()));
    let at = of_log
        .or_else(|| disks.with_id(assigned))
        .or_else(|| Some(disks.online().next()?.0))?;
    disks.all[at].dir.id.get().copied()
}
