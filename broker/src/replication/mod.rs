//! Replication of the partitions that one shard owns. Shell.
//!
//! As a follower, the shard fetches over one connection to each leader (`fetcher`). As a leader, it tracks the progress
//! of its followers (`leader`) and sends ISR changes to the controller (`isr_changes`), also for `sickness`. It gives way
//! through `handover`, and takes over after a start through `lost_records`. A partition with a single replica bypasses all of this.

mod fetch_size;
pub(crate) mod fetcher;
pub(crate) mod handover;
pub(crate) mod isr_changes;
pub(crate) mod leader;
pub(crate) mod lost_records;
mod out_of_range;
pub(crate) mod peer_fetch;
pub(crate) mod peers;
mod plan;
mod progress;
mod receive;
mod removal;
mod requests;
pub(crate) mod response;
pub(crate) mod sickness;
pub(crate) mod throttle;
mod update;

use std::rc::Rc;
use std::sync::Arc;

use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use protocol::partition_id::PartitionId;

use crate::disks::healing;
use crate::partition::Partition;
use crate::replication::fetcher::Fetchers;
use crate::replication::handover::Handovers;
use crate::replication::isr_changes::IsrChanges;
use crate::replication::lost_records::LostRecords;
use crate::replication::peers::Peers;
use crate::replication::removal::Removals;
use crate::replication::sickness::Sickness;
use crate::replication::throttle::Throttles;
use crate::shard::{OPEN_RETRY_BACKOFF, Shard};

/// The most fetches that a follower has in flight on one connection.
pub(crate) const FETCHES_IN_FLIGHT_MAX: usize = 8;

/// The replication state of one shard.
#[derive(Default)]
pub(crate) struct Replication {
    pub(crate) fetchers: Fetchers,
    pub(crate) isr_changes: IsrChanges,
    pub(crate) removals: Removals,
    pub(crate) peers: Peers,
    pub(crate) sickness: Sickness,
    throttles: Throttles,
    lost_records: LostRecords,
    handovers: Handovers,
}

/// Applies a new metadata image to the partitions that this shard owns and that are or were replicated.
pub(crate) fn image_changed(shard: &Rc<Shard>, before: &ClusterImage, change: &ImageChange) {
    if change.initial {
        lost_records::find(shard);
    }
    if change.brokers_changed {
        shard.replication.lost_records.brokers_changed();
    }
    if change.initial || !change.configs_changed.is_empty() {
        handover::maintenance::check(shard);
    }
    for topic in &change.topics_deleted {
        shard.replication.removals.topic_deleted(topic);
    }
    let created = change.topics_created.iter().map(|topic| (topic, 0));
    let added = change
        .partitions_added
        .iter()
        .map(|(topic, first)| (topic, *first));
    for (topic, first) in created.chain(added) {
        for index in first..topic.partition_count() {
            partition_changed(shard, topic, index, None);
        }
    }
    for (topic, index) in &change.partitions_changed {
        let before = before.topic_by_id(topic.id);
        let before = before.and_then(|topic| topic.partition(*index));
        partition_changed(shard, topic, *index, before);
    }
}

/// Opens, updates or removes the local replica of a new or changed partition. `before` is its previous state.
pub(crate) fn partition_changed(
    shard: &Rc<Shard>,
    topic: &Arc<TopicImage>,
    index: i32,
    before: Option<&PartitionImage>,
) {
    let id = PartitionId::new(topic.id, index);
    let Some(assignment) = topic.partition(index) else {
        return;
    };
    let node_id = shard.settings.node_id;
    if shard.owner_of(id) == shard.index {
        healing::assignment_changed(shard, topic, index, before.is_none());
        if let Some(before) =
            before.filter(|it| it.leader != node_id && assignment.leader == node_id)
        {
            sickness::took_over(shard, assignment, before.leader);
        }
    }
    let has_replica = assignment.replicas.contains(&node_id);
    let was_single_replica = before.is_none_or(|before| before.replicas.len() <= 1);
    if shard.owner_of(id) != shard.index
        || (has_replica && was_single_replica && assignment.replicas.len() <= 1)
    {
        if let Some(partition) = shard.partitions.get(id) {
            apply_assignment(shard, id, &partition);
        }
        return;
    }
    if !has_replica {
        shard.replication.fetchers.forget(id);
        // the replica was reassigned to another broker, so its data is no longer needed
        if before.is_some_and(|before| before.replicas.contains(&node_id)) {
            if let Some(partition) = shard.partitions.get(id) {
                partition.become_leader_or_follower(
                    assignment,
                    node_id,
                    shard.settings.replication.lag_max,
                );
            }
            shard.replication.removals.add(shard, topic, index);
        }
        return;
    }
    let applying = open(Rc::clone(shard), id);
    if shard.partitions.get(id).is_some() {
        // It must have its new role before the tasks that coordinators start for this image run.
        runtime::tasks::spawn(applying).detach();
    } else {
        runtime::tasks::spawn_background(applying).detach();
    }
}

/// Opens a replica and applies its assignment. No client request opens a follower, so this retries until there is space
/// for it.
pub(crate) async fn open(shard: Rc<Shard>, id: PartitionId) {
    while !shard.stop.is_requested() {
        shard.replication.removals.until_deleted(id).await;
        match shard.replica(id).await {
            Ok(partition) => return apply_assignment(&shard, id, &partition),
            Err(_) if shard.partitions.may_open_later(id) => {
                runtime::tasks::sleep(OPEN_RETRY_BACKOFF).await;
            }
            Err(_) => return, // the cause has already been logged
        }
    }
}

/// Makes an open partition leader or follower, according to the current metadata image.
pub(crate) fn apply_assignment(shard: &Rc<Shard>, id: PartitionId, partition: &Rc<Partition>) {
    let image = shard.image();
    let Some(assignment) = image.partition(id) else {
        return;
    };
    let node_id = shard.settings.node_id;
    if !assignment.replicas.contains(&node_id) || shard.replication.removals.contains(id) {
        // It was reassigned while it was being opened, and neither leads nor fetches until it is deleted.
        partition.become_follower(assignment.leader_epoch);
        return;
    }
    if assignment.leader == node_id && partition.log().is_truncating() {
        shard.replication.fetchers.forget(id);
        runtime::tasks::spawn(apply_after_truncation(Rc::clone(shard), id)).detach();
        return;
    }
    if lost_records::delays_leader(shard, id, assignment) {
        shard.replication.fetchers.forget(id);
        partition.become_follower(assignment.leader_epoch);
        return;
    }
    let is_new_epoch = assignment.leader_epoch > partition.leader_epoch();
    partition.become_leader_or_follower(assignment, node_id, shard.settings.replication.lag_max);
    if assignment.leader == node_id {
        shard.replication.fetchers.forget(id);
        handover::leading(shard, partition);
        leader::commit(shard, id, partition);
    } else if shard.disks.is_offline(partition.log()) || !healing::may_follow(shard, id, assignment)
    {
        shard.replication.fetchers.forget(id);
    } else {
        shard
            .replication
            .fetchers
            .follow(shard, id, partition, assignment.leader, is_new_epoch);
    }
}

/// Delays leadership until the truncation of diverging records has finished. These records must not be served, least of
/// all to followers, whose fetches would commit them.
async fn apply_after_truncation(shard: Rc<Shard>, id: PartitionId) {
    if let Some(partition) = shard.partitions.get(id) {
        partition.log().until_truncated().await;
    }
    if let Some(partition) = shard.partitions.get(id) {
        apply_assignment(&shard, id, &partition);
    }
}
