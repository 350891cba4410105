//! Keeps the log directory of each of this shard's replicas current in the metadata. A new replica is assigned to the
//! directory with the fewest. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::ClusterImage;
use metadata::image::directories::{MIGRATING, UNASSIGNED};
use metadata::records::DIRECTORIES;
use protocol::messages::assign_replicas_to_dirs_request::{
    AssignReplicasToDirsRequest, DirectoryData, PartitionData, TopicData,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::tasks;
use storage::log::LogId;

use super::locate;
use crate::shard::Shard;

const PAUSE: Duration = Duration::from_millis(50);
/// The same limit for one request as in Kafka's brokers.
const REPLICAS_MAX: usize = 2_250;

pub(crate) async fn run(shard: Rc<Shard>) {
    let disks = &shard.disks;
    while disks.all.len() > 1 && !shard.stop.is_requested() {
        disks.changed.until(|| disks.is_stale.get()).await;
        disks.is_stale.set(false);
        let unreported = unreported(&shard, &shard.image()).await.into_iter();
        let assignments: Vec<_> = unreported
            .filter_map(|(id, dir_index)| Some((id, *disks.all[dir_index].dir.id.get()?)))
            .collect();
        if send(&shard, &assignments).await {
            disks.is_stale.set(true);
        }
        tasks::sleep(PAUSE).await;
    }
}

/// Asks the controller to record these directory ids, and returns whether anything was sent. A later image shows the
/// result.
pub(super) async fn send(shard: &Shard, assignments: &[(PartitionId, Uuid)]) -> bool {
    if assignments.is_empty() || shard.image().metadata_version() < DIRECTORIES {
        return false;
    }
    for chunk in assignments.chunks(REPLICAS_MAX) {
        let mut by_directory: BTreeMap<Uuid, Vec<TopicData>> = BTreeMap::new();
        for &(
            PartitionId {
                topic_id,
                index: partition_index,
            },
            directory,
        ) in chunk
        {
            by_directory.entry(directory).or_default().push(TopicData {
                topic_id,
                partitions: vec![PartitionData { partition_index }],
            });
        }
        let directories = by_directory.into_iter();
        let broker_id = shard.settings.node_id;
        let request = AssignReplicasToDirsRequest {
            broker_id,
            broker_epoch: shard.broker_epoch,
            directories: directories
                .map(|(id, topics)| DirectoryData { id, topics })
                .collect(),
        };
        shard.send_to_controller(request, 0).await;
    }
    true
}

/// Returns the replicas whose directory the controller has yet to record, each with the index of that directory.
/// Replicas that the metadata has in a lost directory are left out: `healing` decides when they are back.
async fn unreported(shard: &Shard, image: &ClusterImage) -> Vec<(PartitionId, usize)> {
    let (disks, mut pieces) = (&shard.disks, shard.long_work.pieces());
    let (mut counts, mut unreported, mut new) = (vec![0; disks.all.len()], Vec::new(), Vec::new());
    for topic in image.topics.iter() {
        for id in shard.owned_of(topic) {
            pieces.spend(1).await;
            let Some(recorded) = locate::assigned_directory(shard, image, id) else {
                continue;
            };
            let target = disks
                .moves
                .borrow()
                .get(&id)
                .and_then(|moving| moving.announced());
            let target = target.or_else(|| Some(disks.of(shard.partitions.get(id)?.log())));
            match disks.with_id(recorded) {
                Some(dir_index) => {
                    counts[dir_index] += 1;
                    unreported.extend(
                        target
                            .filter(|index| *index != dir_index)
                            .map(|index| (id, index)),
                    );
                }
                None if recorded == UNASSIGNED || recorded == MIGRATING => {
                    new.push((topic, id, target))
                }
                None => {}
            }
        }
    }
    for (topic, id, target) in new.into_iter().take(REPLICAS_MAX) {
        pieces.spend(10).await;
        let log = LogId {
            topic_id: id.topic_id,
            topic: Arc::clone(&topic.name),
            partition: id.index,
        };
        let dir_index = target
            .or_else(|| locate::directories_with_log(disks, &log).next())
            .unwrap_or_else(|| least_loaded(shard, &counts));
        counts[dir_index] += 1;
        unreported.push((id, dir_index));
    }
    unreported.truncate(REPLICAS_MAX);
    unreported
}

/// Returns the online directory with the fewest replicas, preferring those that are not cordoned. Each shard breaks
/// ties differently.
pub(super) fn least_loaded(shard: &Shard, counts: &[usize]) -> usize {
    let rank = |dir_index: &usize| {
        (
            shard.disks.all[*dir_index].dir.is_cordoned(),
            counts[*dir_index],
            (dir_index + shard.index) % counts.len(),
        )
    };
    shard
        .disks
        .online()
        .map(|(index, _)| index)
        .min_by_key(rank)
        .unwrap_or(0)
}
