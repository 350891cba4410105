//! Keeps the tombstones and transaction markers of compacted topics until every replica has them. Shell; `rules` has the rules
//! and their reasons.

pub(super) mod rules;

use std::cell::RefCell;
use std::time::Duration;

use foldhash::HashMap;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::fetch::EpochEndOffset;
use protocol::partition_id::PartitionId;
use runtime::clock;

use crate::disks::healing;
use crate::partition::Partition;
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::shard::Shard;
use crate::shard::fetch_sessions::PartitionFetch;
use crate::shard::stalls::{StallDetail, StallKind};

/// The compacted partitions that a shard leads without a full ISR.
#[derive(Debug, Default)]
pub(crate) struct Tombstones {
    waiting: RefCell<HashMap<PartitionId, Waiting>>,
}

#[derive(Debug)]
struct Waiting {
    leader_epoch: i32,
    since: Duration,
    /// Followers that began with an empty log in this leader epoch, so that all their records come from this broker's
    /// log.
    copying: Vec<i32>,
    _activity: ActivityGuard,
}

fn with_waiting<R>(
    shard: &Shard,
    id: PartitionId,
    leader_epoch: i32,
    call: impl FnOnce(&mut Waiting) -> R,
) -> R {
    let mut all = shard.tombstones.waiting.borrow_mut();
    let waiting = all.entry(id).or_insert_with(|| Waiting {
        leader_epoch,
        since: clock::monotonic(),
        copying: Vec::new(),
        _activity: shard
            .partitions
            .activities
            .begin(id, ReplicaActivity::KeepingTombstones),
    });
    if waiting.leader_epoch != leader_epoch {
        waiting.leader_epoch = leader_epoch;
        waiting.copying.clear();
    }
    call(waiting)
}

/// The offset below which the cleaner may remove expired tombstones and markers of a partition now.
pub(super) fn removable_below(shard: &Shard, id: PartitionId) -> i64 {
    let image = shard.image();
    image.partition(id).map_or(0, |assignment| {
        rules::removable_below(assignment, shard.high_watermarks.purge_offset(id))
    })
}

/// Checks a follower's fetch. Returns the diverging epoch that makes it truncate its whole log, when it may have missed
/// tombstones or markers.
///
/// # Errors
/// `KAFKA_STORAGE_ERROR` instead, while this replica is corrupt: the follower may have the only intact copy of some records.
pub(crate) fn check_follower(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    follower: i32,
    params: PartitionFetch,
) -> Result<Option<EpochEndOffset>, ErrorCode> {
    let Some(purge_offset) = missed_purge_offset(shard, id, partition, follower, params) else {
        return Ok(None);
    };
    if healing::has_data_fault(shard, id) {
        return Err(ErrorCode::KafkaStorageError);
    }
    tracing::warn!(
        partition = %partition.log().id(), follower, fetch_offset = params.reported_offset, purge_offset,
        "follower may have missed removed tombstones or transaction markers; it replicates the partition again"
    );
    Ok(Some(EpochEndOffset {
        epoch: params.last_fetched_epoch,
        end_offset: partition.log().earliest_offset(),
    }))
}

/// The purge offset, if the follower has to discard its log for ending below it. Notes the followers that begin a copy.
fn missed_purge_offset(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    follower: i32,
    params: PartitionFetch,
) -> Option<i64> {
    let fetch_offset = params.reported_offset;
    if fetch_offset >= partition.high_watermark().get() {
        return None; // every fetch of an in-sync replica
    }
    let image = shard.image();
    let PartitionId { topic_id, index } = id;
    let topic = image.topic_by_id(topic_id)?;
    if !shard.topic_config(&image, topic).cleanup_policy.compact {
        return None;
    }
    let log_start_offset = partition.log().earliest_offset();
    let track_copying = |waiting: &mut Waiting| {
        if fetch_offset <= log_start_offset && !waiting.copying.contains(&follower) {
            waiting.copying.push(follower);
        }
        waiting.copying.contains(&follower)
    };
    let is_copying = with_waiting(shard, id, partition.leader_epoch(), track_copying);
    let purge_offset = shard.high_watermarks.purge_offset(id);
    // Without an epoch in the request the response cannot name one.
    let can_truncate = params.last_fetched_epoch >= 0;
    if is_copying
        || !can_truncate
        || !rules::may_have_missed(
            topic.partition(index)?,
            follower,
            fetch_offset,
            purge_offset,
        )
    {
        return None;
    }
    purge_offset
}

/// Called periodically for each replicated partition: reports a replica that has kept tombstones from being removed for longer
/// than `delete.retention.ms`.
pub(super) fn report_missing_replica(
    shard: &Shard,
    image: &ClusterImage,
    id: PartitionId,
    partition: &Partition,
) {
    let Some((replica, delete_retention)) = awaited_replica(shard, image, id) else {
        return;
    };
    let PartitionId { topic_id, index } = id;
    let topic = image.topic_by_id(topic_id);
    let assignment = topic.and_then(|topic| topic.partition(index));
    let is_in_isr =
        |follower: &i32| assignment.is_some_and(|assignment| assignment.isr.contains(follower));
    let since = |waiting: &mut Waiting| {
        // a follower that has finished its copy may be restored from a backup later
        waiting.copying.retain(|follower| !is_in_isr(follower));
        waiting.since
    };
    let since = with_waiting(shard, id, partition.leader_epoch(), since);
    if clock::monotonic().saturating_sub(since) >= delete_retention {
        let detail = StallDetail {
            partition: partition.log().id(),
            peer: Some(replica),
            cause: &"tombstones and transaction markers are kept for a replica that is not in the ISR; \
                     start its broker or reassign the partition",
        };
        shard
            .stalls
            .report(StallKind::KeepingTombstones, id, detail);
    }
}

/// Forgets the partitions that no longer wait for a replica.
pub(super) fn forget_complete(shard: &Shard) {
    let image = shard.image();
    shard.tombstones.waiting.borrow_mut().retain(|id, _| {
        let is_waiting = awaited_replica(shard, &image, *id).is_some();
        if !is_waiting {
            shard.stalls.clear(StallKind::KeepingTombstones, *id);
        }
        is_waiting
    });
}

/// For a compacted partition that this broker leads, returns a replica that is not in the ISR, and
/// `delete.retention.ms`.
fn awaited_replica(
    shard: &Shard,
    image: &ClusterImage,
    PartitionId { topic_id, index }: PartitionId,
) -> Option<(i32, Duration)> {
    let topic = image.topic_by_id(topic_id)?;
    let assignment = topic.partition(index)?;
    if assignment.leader != shard.settings.node_id {
        return None;
    }
    let replica = rules::missing_replica(assignment)?;
    let config = shard.topic_config(image, topic);
    let delete_retention = Duration::from_millis(config.delete_retention_ms);
    let is_compacted = config.cleanup_policy.compact;
    is_compacted.then_some((replica, delete_retention))
}
