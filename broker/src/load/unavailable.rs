//! Finds the partitions that the metadata shows as led by this broker, but that clients cannot use. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::UnavailablePartitions;
use metadata::image::{PartitionImage, is_internal_topic};
use protocol::partition_id::PartitionId;

use crate::disks;
use crate::partition::Partition;
use crate::replication::lost_records;
use crate::shard::Shard;
use crate::shard::opening::log_id;
use crate::shard::owners::on_owners;
use crate::shard::stalls::StallKind;

/// The status names this many partitions for each cause, so that its size is bounded.
const EXAMPLES_MAX: usize = 5;
/// A follower that does not fetch for this long delays clients as much as a leader election.
const SILENCE_MIN: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Cause {
    /// What the leader itself waits for, and the remedy.
    Local(&'static str),
    /// This member of the ISR lacks records, and does not fetch them.
    SilentFollower(i32),
}

impl Cause {
    fn without_partitions(self) -> UnavailablePartitions {
        match self {
            Self::Local(cause) => UnavailablePartitions {
                cause: cause.to_owned(),
                ..Default::default()
            },
            Self::SilentFollower(id) => UnavailablePartitions {
                cause: format!(
                    "their high watermark has waited at least {} s for broker {id}. Check its disk, and its link to the leader",
                    SILENCE_MIN.as_secs()
                ),
                follower: Some(id),
                ..Default::default()
            },
        }
    }
}

pub(super) async fn of_broker(shard: &Rc<Shard>) -> Vec<UnavailablePartitions> {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let mut by_cause = BTreeMap::new();
    for (cause, name) in on_owners(shard, shards, |owner, ()| of_shard(owner)).await {
        let entry = by_cause
            .entry(cause)
            .or_insert_with(|| cause.without_partitions());
        entry.count += 1;
        if entry.examples.len() < EXAMPLES_MAX {
            entry.examples.push(name);
        }
    }
    by_cause.into_values().collect()
}

async fn of_shard(shard: Rc<Shard>) -> Vec<(Cause, String)> {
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

/// What the partition waits for. A full disk and a small ISR are problems of their own.
pub(crate) fn cause(shard: &Shard, id: PartitionId, assignment: &PartitionImage) -> Option<Cause> {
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
            lost_records::is_copying(shard, id),
            "after its start it waits for the records of the other replicas. Start their brokers and restore any damaged files, or accept a loss with unclean.leader.election.enable=true",
        ),
        (
            // A share group reports its stall under the partition that it consumes, which other clients can use.
            log.is_some_and(|log| is_internal_topic(&log.id().topic))
                && shard.stalls.is_stalled(StallKind::Coordinator, id),
            "their coordinator cannot load or write its state. The broker's log line `stalled` has the cause",
        ),
    ];
    let first = || {
        causes
            .into_iter()
            .find_map(|(holds, cause)| holds.then_some(cause))
    };
    let local = disks::write_fault(shard, assignment).or_else(first);
    (local.map(Cause::Local))
        .or_else(|| silent_follower(shard, partition.as_ref()?).map(Cause::SilentFollower))
}

/// A follower that is merely slow keeps fetching. Its fetches of other partitions do not count, because only one of its
/// disks may hang.
fn silent_follower(shard: &Shard, partition: &Partition) -> Option<i32> {
    let threshold = SILENCE_MIN.max(2 * shard.settings.replication.fetch_wait_max);
    let high_watermark = partition.high_watermark().get();
    partition.with_followers(|followers, at| {
        let (id, silence) = followers.silences(at).max_by_key(|(_, silence)| *silence)?;
        (silence >= threshold && high_watermark < at.log_end).then_some(id)
    })?
}
