//! Repairs replicas from their peers, and never leaves less than there was. Shell.
//!
//! `detection` finds the faults of open logs. `segments` replaces a corrupt segment while its replica stays in service.
//! For any other fault, `replica` takes the steps that `rules` decides: the replica gives up its role, and is replicated again
//! where that helps. `replacement` sets its files aside, and `leftovers` keeps them until the new copy is complete.
//!
//! A replica that is intact but delays its partition goes on standby by `sick_rules`, for which `sickness` gathers the facts.
//!
//! The only replica of a partition is left to the operator.

mod copies;
mod copy_source;
mod detection;
mod fencing;
mod leftovers;
mod peer_reads;
mod probes;
mod replacement;
mod replica;
mod room;
mod rules;
mod segments;
mod sick_rules;
mod sickness;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::time::Duration;

use metadata::image::directories::{LOST, MIGRATING, UNASSIGNED, corrupt_id, standby_id};
use metadata::image::{PartitionImage, TopicImage};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::event::Event;
use runtime::{clock, tasks};
use storage::log::{Log, LogId};
use storage::store::Store;

use self::leftovers::Leftovers;
pub(crate) use self::probes::INTACT_LOG_EPOCH;
pub(crate) use self::replacement::detach_salvaged_entries;
use self::replica::{Plan, Replica};
use self::rules::Directory;
pub(crate) use self::rules::Fault;
use self::segments::SegmentRepairs;
pub(crate) use self::sickness::may_be_unreachable;
use super::Disks;
use super::assignment::{self, IsrLimit};
use crate::partition::activities::{Activities, ReplicaActivity};
use crate::shard::Shard;
use crate::shard::opening::log_id;
use crate::shard::stalls::{StallDetail, StallKind};

/// Steps are retried this often when nothing else happens.
const INTERVAL: Duration = Duration::from_secs(1);
/// The minimum interval between two requests to the controller.
const REQUEST_PAUSE: Duration = Duration::from_millis(20);

/// The replicas of one shard that need attention.
#[derive(Debug)]
pub(crate) struct Healing {
    replicas: RefCell<BTreeMap<PartitionId, Replica>>,
    /// Logs that must not be opened: recovery has failed or is needed for them, or they are being set aside.
    closed: RefCell<BTreeSet<PartitionId>>,
    /// The logs of offline replicas, while they are flushed before they are set aside.
    closing_logs: RefCell<BTreeMap<PartitionId, Rc<Log>>>,
    activities: Activities,
    leftovers: Leftovers,
    segments: SegmentRepairs,
    /// The brokers to which a probe is in flight.
    probed_peers: RefCell<BTreeSet<i32>>,
    is_due: Cell<bool>,
    changed: Event,
}

impl Healing {
    pub(crate) fn new(unrecovered: &[PartitionId], activities: Activities) -> Self {
        Self {
            activities,
            replicas: RefCell::default(),
            closed: RefCell::new(unrecovered.iter().copied().collect()),
            closing_logs: RefCell::default(),
            leftovers: Leftovers::default(),
            segments: SegmentRepairs::new(),
            probed_peers: RefCell::default(),
            is_due: Cell::default(),
            changed: Event::default(),
        }
    }

    /// Keeps a log from being opened until its files have been set aside, or the broker restarts.
    pub(crate) fn close(&self, id: PartitionId) {
        self.closed.borrow_mut().insert(id);
    }

    /// Ends [`Self::close`]. Every shard begins with the logs that recovery has failed for, but only their owner heals them.
    pub(crate) fn allow_opening(&self, id: PartitionId) {
        self.closed.borrow_mut().remove(&id);
    }

    /// Stops the writes of a log that is being set aside, because a new topic may reuse its name immediately.
    pub(crate) fn partition_deleted(&self, id: PartitionId) {
        if let Some(log) = self.closing_logs.borrow().get(&id) {
            log.begin_deletion();
        }
    }

    pub(crate) fn clear_fault(&self, id: &LogId) {
        self.update(id, |replica| replica.fault = None);
        self.wake();
    }

    pub(crate) fn is_closed(&self, id: PartitionId) -> bool {
        self.closed.borrow().contains(&id)
    }

    /// The index of the log directory that has room for the new copy of a replica.
    pub(super) fn reserved_directory(&self, id: PartitionId) -> Option<usize> {
        Some(self.replicas.borrow().get(&id)?.room.as_ref()?.dir_index)
    }

    /// Schedules a pass, after the metadata or the state of a log has changed.
    pub(crate) fn wake(&self) {
        self.is_due.set(true);
        self.changed.notify();
    }

    /// Takes a replica through the next pass, which decides whether it needs attention.
    fn track(&self, id: &LogId) {
        if !self.replicas.borrow().contains_key(&id.partition_id()) {
            self.update(id, |_| ());
            self.wake();
        }
    }

    /// Starts to track a replica, or changes what is known of it.
    fn update<R>(&self, id: &LogId, change: impl FnOnce(&mut Replica) -> R) -> R {
        let mut replicas = self.replicas.borrow_mut();
        let entry = replicas.entry(id.partition_id());
        let replica = entry.or_insert_with(|| {
            Replica::new(
                id.clone(),
                self.activities
                    .begin(id.partition_id(), ReplicaActivity::Healing),
            )
        });
        change(replica)
    }

    fn fault(&self, id: PartitionId) -> Option<Fault> {
        self.replicas.borrow().get(&id)?.fault
    }
}

/// Whether this broker has a replica of the partition, and there is another one that a reassignment is not still
/// adding.
pub(super) fn is_replicated(shard: &Shard, id: PartitionId) -> bool {
    let node_id = shard.settings.node_id;
    shard.image().partition(id).is_some_and(|partition| {
        let is_peer = |other: &i32| *other != node_id && !partition.adding_replicas.contains(other);
        partition.replicas.contains(&node_id) && partition.replicas.iter().any(is_peer)
    })
}

/// Whether a replica of this shard is known to be unable to return all of its records.
pub(crate) fn has_data_fault(shard: &Shard, id: PartitionId) -> bool {
    shard.healing.fault(id) > Some(Fault::Degraded) || shard.healing.segments.contains(id)
}

/// Whether a replica waits to be replicated again, and has no records that an operator could recover.
pub(crate) fn has_lost_log(shard: &Shard, id: PartitionId) -> bool {
    let image = shard.image();
    let is_lost = matches!(
        shard.healing.fault(id),
        Some(Fault::Incomplete | Fault::Unusable)
    );
    is_lost
        && !shard.healing.leftovers.contains(id)
        && image.topic_by_id(id.topic_id).is_some_and(|topic| {
            let log = log_id(topic, id.index);
            let mut disks = shard.disks.all.iter();
            disks.all(|disk| disk.store().is_some_and(|store| store.has_no_records(&log)))
        })
}

/// Called for a log that has just been opened, with the corruption that was found before a restart.
pub(crate) fn log_opened(shard: &Shard, log: &Log) {
    log.restore_corruption();
    if log.needs_whole_copy() {
        report(shard, log.id(), Fault::Corrupt);
    }
}

fn report_stall(shard: &Shard, id: &LogId, cause: &str) {
    let detail = StallDetail {
        partition: id,
        peer: None,
        cause: &cause,
    };
    shard
        .stalls
        .report(StallKind::Repair, id.partition_id(), detail);
}

/// Records a fault of a replica of this shard.
pub(crate) fn report(shard: &Shard, id: &LogId, fault: Fault) {
    if shard.healing.fault(id.partition_id()) >= Some(fault)
        || !is_replicated(shard, id.partition_id())
    {
        return;
    }
    let cause = fault.description();
    tracing::warn!(partition = %id, cause, "replica cannot serve; another one leads if it can");
    shard
        .healing
        .update(id, |replica| replica.fault = Some(fault));
    shard.healing.wake();
}

/// Whether a log may be opened, given the marker that an offline repair may have left.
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
    let partition = topic.partition(index);
    let needs_attention =
        match partition.and_then(|partition| partition.directory(shard.settings.node_id)) {
            Some(directory) => {
                classify(&shard.disks, directory).is_some_and(|state| state != Directory::Online)
            }
            // reassigned while this broker was down
            None => is_new && is_listed(shard, &log_id(topic, index)),
        };
    let on_standby = (partition.and_then(|partition| partition.directory(shard.settings.node_id)))
        .filter(|directory| classify(&shard.disks, *directory) == Some(Directory::Standby));
    if let Some(dir_index) = on_standby.and_then(|directory| shard.disks.with_id(directory))
        && is_new
    {
        // A restart does not show that the directory is well.
        let (lag_max, now) = (shard.settings.replication.lag_max, clock::monotonic());
        let shared = &shard.condition.directories[dir_index];
        shared.update(|findings| findings.quiet_period.begin_or_extend(lag_max, now));
    }
    if needs_attention {
        shard.healing.track(&log_id(topic, index));
    }
}

fn is_listed(shard: &Shard, id: &LogId) -> bool {
    shard.disks.stores().any(|store| store.is_listed(id))
}

/// A replica that has left the ISR for a fault must not fetch, or its leader would add it again, or truncate it before it
/// is set aside. One that cannot be copied goes back into service instead.
pub(crate) fn may_follow(shard: &Shard, id: PartitionId, partition: &PartitionImage) -> bool {
    if fencing::excludes(shard, id) {
        return false;
    }
    let is_online =
        |directory| classify(&shard.disks, directory).is_some_and(Directory::is_electable);
    let node_id = shard.settings.node_id;
    let cannot_copy =
        (shard.healing.replicas.borrow().get(&id)).is_some_and(|replica| replica.cannot_copy);
    let is_in_service = partition.directory(node_id).is_some_and(is_online)
        && (partition.isr.contains(&node_id) || cannot_copy);
    shard.healing.fault(id) <= Some(Fault::Degraded) || is_in_service
}

/// `None`: the replica is, or may be, in a directory that is offline as a whole. Heartbeats report those.
fn classify(disks: &Disks, directory: Uuid) -> Option<Directory> {
    match (directory, disks.with_id(directory)) {
        (MIGRATING | UNASSIGNED, _) => Some(Directory::Online),
        (LOST, _) => Some(Directory::Lost),
        (_, Some(dir_index)) if disks.all[dir_index].dir.is_offline() => None,
        (_, Some(dir_index)) => Some(match *disks.all[dir_index].dir.id.get()? {
            actual if directory == actual => Directory::Online,
            actual if directory == corrupt_id(actual) => Directory::Corrupt,
            actual if directory == standby_id(actual) => Directory::Standby,
            _ => Directory::Withdrawn,
        }),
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
    let mut fencing = fencing::Fencing::default();
    while !shard.stop.is_requested() {
        healing.is_due.set(false);
        let plan = plan(&shard);
        healing.leftovers.sweep(&shard);
        if !plan.to_set_aside.is_empty() {
            replacement::begin(&shard, plan.to_set_aside);
        }
        probes::send_all(&shard, plan.probes);
        if cfg!(debug_assertions) {
            check_invariants(&shard);
        }
        let has_sent_sick = assignment::send(&shard, &plan.sick, IsrLimit::Minimum).await;
        if assignment::send(&shard, &plan.assignments, IsrLimit::None).await || has_sent_sick {
            assignment::send(&shard, &plan.repeated, IsrLimit::None).await;
            tasks::sleep(REQUEST_PAUSE).await;
        }
        fencing.update(&shard).await;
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
            shard.stalls.clear(StallKind::Repair, *id);
        }
        is_tracked
    });
    plan
}

/// Nothing reads or writes a log while its files are renamed.
fn check_invariants(shard: &Shard) {
    for id in shard.healing.closed.borrow().iter() {
        assert!(
            shard.partitions.get(*id).is_none(),
            "{id:?} is closed and open"
        );
    }
    for (id, replica) in shard.healing.replicas.borrow().iter() {
        let is_open = shard.partitions.get(*id).is_some();
        assert!(
            !(replica.is_busy && is_open),
            "{id:?} is open while its files change"
        );
    }
    shard.healing.leftovers.check_invariants();
}
