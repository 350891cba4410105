//! Finds the partitions that the metadata shows as led by this broker, but that clients cannot use. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;

use admin::broker_status::UnavailablePartitions;
use metadata::image::{PartitionImage, is_internal_topic};
use protocol::partition_id::PartitionId;

use crate::disks;
use crate::replication::lost_records;
use crate::shard::Shard;
use crate::shard::opening::log_id;
use crate::shard::owners::on_owners;
use crate::shard::stalls::Activity;

/// The status names this many partitions for each cause, so that its size is bounded.
const EXAMPLES_MAX: usize = 5;

pub(super) async fn of_broker(shard: &Rc<Shard>) -> Vec<UnavailablePartitions> {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let mut by_cause = BTreeMap::new();
    for (cause, name) in on_owners(shard, shards, |owner, ()| of_shard(owner)).await {
        let entry = by_cause
            .entry(cause)
            .or_insert_with(|| UnavailablePartitions {
                cause: cause.to_owned(),
                ..Default::default()
            });
        entry.count += 1;
        if entry.examples.len() < EXAMPLES_MAX {
            entry.examples.push(name);
        }
    }
    by_cause.into_values().collect()
}

async fn of_shard(shard: Rc<Shard>) -> Vec<(&'static str, String)> {
    let (image, mut pieces) = (shard.image(), shard.long_work.pieces());
    let mut found = Vec::new();
    for topic in image.topics.iter() {
        for id in shard.owned_of(topic) {
            pieces.spend(1).await;
            if let Some(assignment) = topic.partition(id.index)
                && assignment.leader == shard.settings.node_id
                && let Some(cause) = cause(&shard, id, assignment)
            {
                found.push((cause, log_id(topic, id.index).to_string()));
            }
        }
    }
    found
}

/// What the partition waits for, and the remedy. A full disk and a small ISR are problems of their own.
pub(crate) fn cause(
    shard: &Shard,
    id: PartitionId,
    assignment: &PartitionImage,
) -> Option<&'static str> {
    let partition = shard.partitions.get(id);
    let log = partition.as_ref().map(|partition| partition.log());
    let causes = [
        (
            shard.partitions.is_offline(id) || shard.healing.is_closed(id),
            "their files are missing or cannot be opened. Restore them, or see `millrace log repair`",
        ),
        (
            shard.partitions.may_open_later(id),
            "opening them needs more disk space, file descriptors or memory. Free some",
        ),
        (
            log.is_some_and(|log| log.has_failed()),
            "a write has failed. Repair the disk, and restart the broker",
        ),
        (
            log.is_some_and(|log| log.is_corrupt()),
            "some of their records are corrupt. Start the other replicas, or see `millrace log repair`",
        ),
        (
            lost_records::is_pending(shard, id),
            "after a crash it waits for the records of the other replicas. Start their brokers and restore any damaged files, or accept a loss with unclean.leader.election.enable=true",
        ),
        (
            // A share group reports its stall under the partition that it consumes, which other clients can use.
            log.is_some_and(|log| is_internal_topic(&log.id().topic))
                && shard.stalls.is_stalled(Activity::Coordinator, id),
            "their coordinator cannot load or write its state. The broker's log line `stalled` has the cause",
        ),
    ];
    let first = || {
        causes
            .into_iter()
            .find_map(|(holds, cause)| holds.then_some(cause))
    };
    disks::write_fault(shard, assignment).or_else(first)
}
