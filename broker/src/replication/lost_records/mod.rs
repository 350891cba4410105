//! Keeps a broker that has started again from leading without records that another replica has. Shell.
//!
//! The controller elects a replica that has not followed since its start only if no other is in sync. It may have crashed
//! with a relaxed topic, or have been restored or repaired. So it first copies from the other replicas what it lacks, and serves
//! nothing meanwhile, so that no follower truncates. `rules` says for which replicas it waits.
//!
//! The committed records that it has lost were committed in their own leader epoch (`Log::set_leader_epoch`), so of the
//! peers that continue its log differently, the one with the latest epoch has them.

mod copy;
mod offers;
mod rules;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use metadata::image::PartitionImage;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::event::Event;
use runtime::tasks;

use self::copy::RecordCopy;
use self::offers::Outages;
use crate::partition::Partition;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::replication::apply_assignment;
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;
use crate::shard::stalls::{StallDetail, StallKind};

/// Each takes a connection and two responses.
const PARTITIONS_AT_ONCE: usize = 8;
/// The partition is unavailable meanwhile.
const BACKOFF_MAX: Duration = Duration::from_millis(200);

pub(super) struct LostRecords {
    /// The replicas that have neither led nor followed since the start.
    pending: RefCell<BTreeMap<PartitionId, Pending>>,
    copying: RefCell<BTreeSet<PartitionId>>,
    copy_ended: Event,
    broker_changes: Cell<u64>,
    broker_changed: Event,
    outages: Outages,
    turns: Semaphore,
}

struct Pending {
    /// The topic is or was relaxed, and the broker has crashed.
    has_lost_memory: bool,
    /// The peers that were being removed at startup.
    being_removed: Vec<i32>,
    _activity: ActivityGuard,
}

impl Default for LostRecords {
    fn default() -> Self {
        Self {
            pending: RefCell::default(),
            copying: RefCell::default(),
            copy_ended: Event::default(),
            broker_changes: Cell::default(),
            broker_changed: Event::default(),
            outages: Outages::default(),
            turns: Semaphore::new(PARTITIONS_AT_ONCE),
        }
    }
}

impl LostRecords {
    fn forget(&self, id: PartitionId) {
        self.pending.borrow_mut().remove(&id);
    }

    /// The replica has appended a response of a leader, so only the ISR or an unclean election can make it the next one.
    pub(super) fn followed(&self, id: PartitionId, is_caught_up: bool) {
        if is_caught_up {
            self.forget(id);
        } else if let Some(replica) = self.pending.borrow_mut().get_mut(&id) {
            replica.has_lost_memory = false;
        }
    }

    pub(super) fn brokers_changed(&self) {
        self.broker_changes.update(|count| count + 1);
        self.broker_changed.notify();
    }
}

/// Notes the replicas of the first image that have peers.
pub(super) fn find(shard: &Shard) {
    let image = shard.image();
    let owned = image.topics.iter().flat_map(|topic| shard.owned_of(topic));
    let mut pending = shard.replication.lost_records.pending.borrow_mut();
    for id in owned.filter(|id| !peers_of(shard, *id).is_empty()) {
        let activities = &shard.partitions.activities;
        let replica = Pending {
            has_lost_memory: shard.relaxed_topics.may_have_lost(id.topic_id),
            being_removed: being_removed(shard, id),
            _activity: activities.begin(id, ReplicaActivity::Recovery),
        };
        pending.insert(id, replica);
    }
}

/// The relaxed topics of which a replica may still lack acknowledged records.
pub(crate) fn pending_topics(shard: &Shard) -> BTreeSet<Uuid> {
    let pending = shard.replication.lost_records.pending.borrow();
    let relaxed = pending
        .iter()
        .filter(|(id, replica)| replica.has_lost_memory && !peers_of(shard, **id).is_empty());
    relaxed.map(|(id, _)| id.topic_id).collect()
}

/// Whether an elected replica waits for the records of its peers.
pub(crate) fn is_copying(shard: &Shard, id: PartitionId) -> bool {
    let copying = shard.replication.lost_records.copying.borrow();
    copying.contains(&id)
}

pub(crate) async fn until_copied(shard: &Shard, id: PartitionId) {
    let ended = &shard.replication.lost_records.copy_ended;
    ended.until(|| !is_copying(shard, id)).await;
}

/// Whether a replica is elected, and has to copy first. It then applies its assignment again when it is done.
pub(super) fn delays_leader(
    shard: &Rc<Shard>,
    id: PartitionId,
    assignment: &PartitionImage,
) -> bool {
    let (state, node_id) = (&shard.replication.lost_records, shard.settings.node_id);
    if assignment.isr.len() > 1 && assignment.isr.contains(&node_id) {
        // A start takes it out of every such ISR, so it has caught up with a leader since.
        state.forget(id);
    }
    let must_copy = assignment.leader == node_id && state.pending.borrow().contains_key(&id);
    if must_copy && state.copying.borrow_mut().insert(id) {
        tasks::spawn(run(Rc::clone(shard), id)).detach();
    }
    must_copy
}

/// The other replicas, if this broker has one.
fn peers_of(shard: &Shard, id: PartitionId) -> Vec<i32> {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let assignment = image
        .partition(id)
        .filter(|found| found.replicas.contains(&node_id));
    let replicas = assignment
        .iter()
        .flat_map(|found| found.replicas.iter().copied());
    replicas.filter(|replica| *replica != node_id).collect()
}

fn being_removed(shard: &Shard, id: PartitionId) -> Vec<i32> {
    let image = shard.image();
    image
        .partition(id)
        .map(|found| found.removing_replicas.to_vec())
        .unwrap_or_default()
}

fn elected(shard: &Shard, id: PartitionId) -> Option<Rc<Partition>> {
    let is_leader = shard.image().partition(id)?.leader == shard.settings.node_id;
    shard
        .partitions
        .get(id)
        .filter(|_| is_leader && !shard.stop.is_requested())
}

async fn run(shard: Rc<Shard>, id: PartitionId) {
    let state = &shard.replication.lost_records;
    let mut copy = RecordCopy::new(&shard, id);
    while let Some(partition) = elected(&shard, id) {
        let broker_changes = state.broker_changes.get();
        let copied = Box::pin(copy.run(&partition)).await;
        let Some(current) = elected(&shard, id) else {
            break;
        };
        let Err((peer, error)) = copied else {
            state.forget(id);
            apply_assignment(&shard, id, &current);
            break;
        };
        let cause = format!(
            "this broker may have lost records while it was down, and leads the partition once it has copied what the other \
             replicas have ({}); repair that broker, or end the wait with \
             unclean.leader.election.enable=true on the topic, which may lose records",
            error.cause
        );
        let detail = StallDetail {
            partition: partition.log().id(),
            peer: Some(peer),
            cause: &cause,
        };
        let backoff = shard.stalls.report(StallKind::Repair, id, detail);
        let changed = state
            .broker_changed
            .until(|| state.broker_changes.get() != broker_changes);
        let (Ok(()) | Err(tasks::Elapsed)) =
            tasks::timeout(backoff.min(BACKOFF_MAX), changed).await;
    }
    state.copying.borrow_mut().remove(&id);
    state.copy_ended.notify();
    shard.stalls.clear(StallKind::Repair, id);
}
