//! Partitions with several replicas: what a shard does for those that it has one of. Shell.
//!
//! As follower it fetches from the leaders, one connection to each (`fetcher`). As leader it notes what its followers have
//! (`leader`) and tells the controller who is in sync (`in_sync`). A partition with one replica passes all of this by.

pub(crate) mod fetcher;
pub(crate) mod in_sync;
pub(crate) mod leader;
mod leaving;
mod out_of_range;
pub(crate) mod peers;
mod plan;
mod progress;
mod response;
pub(crate) mod throttle;
mod update;

use std::rc::Rc;
use std::sync::Arc;

use crate::disks::healing;
use crate::metadata::delta::ImageChange;
use crate::metadata::image::{ClusterImage, PartitionImage, TopicImage};
use crate::partition::Partition;
use crate::partition::table::PartitionId;
use crate::replication::fetcher::Fetchers;
use crate::replication::in_sync::InSyncChanges;
use crate::replication::leaving::Leaving;
use crate::replication::peers::Peers;
use crate::replication::throttle::Throttles;
use crate::shard::{OPEN_AGAIN_AFTER, Shard};

/// What one shard keeps for it.
#[derive(Default)]
pub(crate) struct Replication {
    pub(crate) fetchers: Fetchers,
    pub(crate) changes: InSyncChanges,
    pub(crate) leaving: Leaving,
    pub(crate) peers: Peers,
    throttles: Throttles,
}

/// Takes up a new image, for the partitions that this shard owns and that have several replicas or had.
pub(crate) fn image_changed(shard: &Rc<Shard>, before: &ClusterImage, change: &ImageChange) {
    for topic in &change.topics_deleted {
        shard.replication.leaving.topic_deleted(topic);
    }
    let created = change.topics_created.iter().map(|topic| (topic, 0));
    let added = change
        .partitions_added
        .iter()
        .map(|(topic, first)| (topic, *first));
    for (topic, first) in created.chain(added) {
        for index in first..topic.partition_count() {
            place(shard, topic, index, None);
        }
    }
    for (topic, index) in &change.partitions_changed {
        let before = before.topic_by_id(topic.id);
        let before = before.and_then(|topic| topic.partition(*index));
        place(shard, topic, *index, before);
    }
}

fn place(shard: &Rc<Shard>, topic: &Arc<TopicImage>, index: i32, before: Option<&PartitionImage>) {
    let id = (topic.id, index);
    let Some(placed) = topic.partition(index) else {
        return;
    };
    let own = shard.settings.node_id;
    if shard.owner_of(id) == shard.index {
        healing::assignment_changed(shard, topic, index, before.is_none());
    }
    let has_replica = placed.replicas.contains(&own);
    let was_alone = before.is_none_or(|before| before.replicas.len() <= 1);
    if shard.owner_of(id) != shard.index || (has_replica && was_alone && placed.replicas.len() <= 1)
    {
        if let Some(partition) = shard.partitions.get(id) {
            take_up(shard, id, &partition);
        }
        return;
    }
    if !has_replica {
        shard.replication.fetchers.forget(id);
        // the metadata has taken this replica away, so nobody needs it
        if before.is_some_and(|before| before.replicas.contains(&own)) {
            if let Some(partition) = shard.partitions.get(id) {
                partition.take_up(placed, own, shard.settings.replication.lag_max);
            }
            shard.replication.leaving.add(shard, topic, index);
        }
        return;
    }
    runtime::tasks::spawn(open(Rc::clone(shard), id)).detach();
}

/// Opens a replica. One that follows is asked for by nobody else, so this waits until there is space for it.
pub(crate) async fn open(shard: Rc<Shard>, id: PartitionId) {
    while !shard.stop.is_requested() {
        shard.replication.leaving.until_gone(id).await;
        match shard.replica(id).await {
            Ok(partition) => return take_up(&shard, id, &partition),
            Err(_) if shard.partitions.may_open_later(id) => {
                runtime::tasks::sleep(OPEN_AGAIN_AFTER).await;
            }
            Err(_) => return, // what keeps it closed has been told
        }
    }
}

/// Gives an open partition its place in the image as it is now.
pub(crate) fn take_up(shard: &Rc<Shard>, id: PartitionId, partition: &Rc<Partition>) {
    let image = shard.image();
    let topic = image.topic_by_id(id.0);
    let Some(placed) = topic.and_then(|topic| topic.partition(id.1)) else {
        return;
    };
    let own = shard.settings.node_id;
    if !placed.replicas.contains(&own) {
        return;
    }
    if placed.leader == own && partition.log().is_truncating() {
        shard.replication.fetchers.forget(id);
        runtime::tasks::spawn(take_up_truncated(Rc::clone(shard), id)).detach();
        return;
    }
    partition.take_up(placed, own, shard.settings.replication.lag_max);
    if placed.leader == own {
        shard.replication.fetchers.forget(id);
        leader::commit(shard, id, partition);
    } else if shard.disks.is_offline(partition.log()) || !healing::may_follow(shard, id, placed) {
        shard.replication.fetchers.forget(id);
    } else {
        shard
            .replication
            .fetchers
            .follow(shard, id, partition, placed.leader);
    }
}

/// A new leader whose log is still being cut where it left the former leader's: the records that go must not be shown to
/// anybody, least of all to followers, with whom they would count as committed.
async fn take_up_truncated(shard: Rc<Shard>, id: PartitionId) {
    if let Some(partition) = shard.partitions.get(id) {
        partition.log().until_truncated().await;
    }
    if let Some(partition) = shard.partitions.get(id) {
        take_up(&shard, id, &partition);
    }
}
