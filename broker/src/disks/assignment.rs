//! Keeps the log directory of each of this shard's replicas current in the metadata. A new replica is assigned to the
//! requested directory, or to that with the fewest. Shell.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::delta::ImageChange;
use metadata::image::directories::{MIGRATING, UNASSIGNED};
use metadata::records::DIRECTORIES;
use protocol::messages::AssignReplicasToDirsRequest;
use protocol::messages::assign_replicas_to_dirs_request::{
    DirectoryData, PartitionData, TopicData,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::tasks;
use storage::log::LogId;

use super::{Disks, locate, requested};
use crate::shard::Shard;

const PAUSE: Duration = Duration::from_millis(50);
/// The same limit for one request as in Kafka's brokers.
const REPLICAS_MAX: usize = 2_250;

/// The partitions that have changed since their last check.
pub(super) type Unchecked = RefCell<BTreeSet<PartitionId>>;

/// The directories that the metadata records for this shard's replicas, as of their last check.
#[derive(Default)]
struct Recorded {
    directories: BTreeMap<PartitionId, Uuid>,
    counts: BTreeMap<Uuid, usize>,
}

impl Recorded {
    fn set(&mut self, id: PartitionId, directory: Option<Uuid>) {
        if let Some(before) = self.directories.remove(&id) {
            self.counts.entry(before).and_modify(|count| *count -= 1);
        }
        if let Some(directory) = directory {
            self.directories.insert(id, directory);
            *self.counts.entry(directory).or_default() += 1;
        }
    }

    /// The number of replicas in each log directory.
    fn counts_by_index(&self, disks: &Disks) -> Vec<usize> {
        let mut counts = vec![0; disks.all.len()];
        for (directory, count) in &self.counts {
            if let Some(dir_index) = disks.with_id(*directory) {
                counts[dir_index] += count;
            }
        }
        counts
    }
}

/// Schedules a check of the partitions that a new image has changed.
pub(crate) fn image_changed(shard: &Shard, change: &ImageChange) {
    requested::image_changed(shard, change);
    if change.brokers_changed || change.features_changed {
        shard.disks.schedule_assignment_check();
    }
    let grown = change.partitions_added.iter().map(|(topic, _)| topic);
    let new = grown
        .chain(&change.topics_created)
        .flat_map(|topic| shard.owned_of(topic));
    let changed = (change.partitions_changed.iter())
        .map(|(topic, index)| PartitionId::new(topic.id, *index))
        .filter(|id| shard.owner_of(*id) == shard.index);
    let deleted = change.topics_deleted.iter().flat_map(|topic| {
        (0..topic.partition_count()).map(|index| PartitionId::new(topic.id, index))
    });
    schedule_check(shard, new.chain(changed).chain(deleted));
    shard.disks.changed.notify(); // logs wait for their directories before they open
}

pub(crate) fn schedule_check(shard: &Shard, ids: impl IntoIterator<Item = PartitionId>) {
    let disks = &shard.disks;
    if disks.all.len() == 1 {
        return;
    }
    let was_idle = disks.unchecked.borrow().is_empty();
    disks.unchecked.borrow_mut().extend(ids);
    if was_idle {
        disks.changed.notify();
    }
}

pub(crate) async fn run(shard: Rc<Shard>) {
    let disks = &shard.disks;
    let mut recorded = Recorded::default();
    while disks.all.len() > 1 && !shard.stop.is_requested() {
        let is_due = || disks.is_stale.get() || !disks.unchecked.borrow().is_empty();
        disks.changed.until(is_due).await;
        let mut ids = disks.unchecked.take();
        if disks.is_stale.take() {
            ids.extend(recorded.directories.keys());
        }
        let unreported = unreported(&shard, &ids, &mut recorded).await.into_iter();
        let assignments: Vec<_> = unreported
            .filter_map(|(id, dir_index)| Some((id, *disks.all[dir_index].dir.id.get()?)))
            .collect();
        if send(&shard, &assignments, IsrLimit::None).await {
            ids.retain(|id| recorded.directories.contains_key(id));
            schedule_check(&shard, ids);
        }
        tasks::sleep(PAUSE).await;
    }
}

/// How far the ISR may shrink when a replica goes on standby.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum IsrLimit {
    None,
    /// A replica that the ISR cannot spare only gives up leadership. Apache Kafka's controller ignores this.
    Minimum,
}

/// Asks the controller to record these directory ids, and returns whether anything was sent. A later image shows the
/// result.
pub(super) async fn send(
    shard: &Shard,
    assignments: &[(PartitionId, Uuid)],
    limit: IsrLimit,
) -> bool {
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
            keeps_min_isr: limit == IsrLimit::Minimum,
        };
        shard.send_to_controller(request, 0).await;
    }
    true
}

/// Returns those of `ids` whose directory the controller has yet to record, each with the index of that directory.
/// Replicas that the metadata has in a lost directory are left out: `healing` decides when they are back.
async fn unreported(
    shard: &Shard,
    ids: &BTreeSet<PartitionId>,
    recorded: &mut Recorded,
) -> Vec<(PartitionId, usize)> {
    let (disks, image, mut pieces) = (&shard.disks, shard.image(), shard.long_work.pieces());
    let (mut unreported, mut new) = (Vec::new(), Vec::new());
    for &id in ids {
        pieces.spend(1).await;
        let directory = locate::assigned_directory(shard, &image, id)
            .filter(|_| shard.owner_of(id) == shard.index);
        recorded.set(id, directory);
        let Some((directory, topic)) = directory.zip(image.topic_by_id(id.topic_id)) else {
            continue;
        };
        let target = disks.announced_directory(id);
        let target = target.or_else(|| Some(disks.of(shard.partitions.get(id)?.log())));
        match disks.with_id(directory) {
            Some(dir_index) => {
                unreported.extend(
                    target
                        .filter(|index| *index != dir_index)
                        .map(|index| (id, index)),
                );
            }
            None if directory == UNASSIGNED || directory == MIGRATING => {
                new.push((topic, id, target))
            }
            None => {}
        }
    }
    let mut counts = recorded.counts_by_index(disks);
    for (topic, id, target) in new.into_iter().take(REPLICAS_MAX) {
        pieces.spend(10).await;
        let log = LogId {
            topic_id: id.topic_id,
            topic: Arc::clone(&topic.name),
            partition: id.index,
        };
        let dir_index = target
            .or_else(|| locate::directories_with_log(disks, &log).next())
            .or_else(|| requested::directory(disks, &topic.name, id.index))
            .unwrap_or_else(|| least_loaded(shard, &counts));
        counts[dir_index] += 1;
        unreported.push((id, dir_index));
    }
    unreported.truncate(REPLICAS_MAX);
    unreported
}

/// Returns the online directory with the fewest replicas, preferring those that are neither cordoned nor full.
/// Each shard breaks ties differently.
pub(super) fn least_loaded(shard: &Shard, counts: &[usize]) -> usize {
    let rank = |dir_index: &usize| {
        (
            shard.disks.all[*dir_index].dir.is_cordoned(),
            shard.disks.all[*dir_index].is_full(),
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
