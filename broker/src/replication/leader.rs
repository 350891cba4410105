//! The leader's handling of follower fetches. Shell; `partition::followers` has the rules.

use std::rc::Rc;

use metadata::image::{ClusterImage, PartitionImage};
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::records::BATCH_HEADER_BYTES;
use storage::log::{LogPart, LogSlice, gap};

use crate::partition::followers::FollowerFetch;
use crate::partition::{CommitRules, Partition};
use crate::replication::sickness;
use crate::replication::throttle::{self, Reservation, Traffic};
use crate::shard::Shard;

/// The follower that sent a fetch request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Follower {
    pub(crate) id: i32,
    /// Its broker epoch, or -1 if the request has none.
    pub(crate) epoch: i64,
}

/// Checks that a broker may fetch a partition as a follower.
///
/// # Errors
/// `UNKNOWN_LEADER_EPOCH` if this broker's metadata assigns it no replica; `NOT_LEADER_OR_FOLLOWER` instead if the fetch
/// has no `leader_epoch`, and if the follower's broker epoch is stale.
pub(crate) fn check(
    shard: &Shard,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
    follower: Follower,
    leader_epoch: i32,
) -> Result<(), ErrorCode> {
    let image = shard.image();
    let topic = image.topic_by_id(topic).ok_or(ErrorCode::UnknownTopicId)?;
    let assignment = topic
        .partition(index)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if !assignment.replicas.contains(&follower.id) || follower.id == shard.settings.node_id {
        return Err(match leader_epoch {
            ..0 => ErrorCode::NotLeaderOrFollower,
            0.. => ErrorCode::UnknownLeaderEpoch,
        });
    }
    let registered = image.brokers.get(&follower.id).map(|broker| broker.epoch);
    match registered {
        Some(epoch) if follower.epoch >= 0 && follower.epoch < epoch => {
            Err(ErrorCode::NotLeaderOrFollower)
        }
        _ => Ok(()),
    }
}

/// Records a follower's fetch, which may advance the high watermark and expand the ISR.
pub(crate) fn fetched(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
    follower: Follower,
    fetch: FollowerFetch,
) {
    partition.follower_fetched(follower.id, fetch);
    commit(shard, id, partition);
    let image = shard.image();
    let is_eligible = image.is_active(follower.id) && is_registered(&image, follower);
    let joins = partition.with_followers(|followers, _| {
        is_eligible
            && !followers.isr().members.contains(&follower.id)
            && offset_to_join(shard, id, partition, follower.id)
                .map(|offset| offset.max(partition.offset_for_successor()))
                .is_some_and(|offset| followers.maybe_expand_isr(follower.id, offset))
    });
    if joins == Some(true) {
        // The other replicas may be ahead of the leader's own disk. Without this the high watermark would pass the new member
        // when that write completes.
        commit(shard, id, partition);
        shard.replication.isr_changes.enqueue(shard, id);
    }
}

/// The offset that a follower needs to join the ISR. One that is kept out joins only if the ISR cannot spare it, or a member
/// is no better. On standby it may be unable to append, and would leave and join for as long as the high watermark stands
/// still. So even then it joins only if it has every record, or if that commits more of them.
fn offset_to_join(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    follower: i32,
) -> Option<i64> {
    let (image, high_watermark) = (shard.image(), partition.high_watermark().get());
    let kept_out = image
        .partition(id)
        .filter(|assignment| sickness::is_kept_out(shard, assignment, follower));
    let Some((assignment, topic)) = kept_out.zip(image.topic_by_id(id.topic_id)) else {
        return Some(high_watermark);
    };
    let min_isr = shard.topic_config(&image, topic).min_insync_replicas as usize;
    let end_offset = partition.log().end_offset();
    let commits_more = end_offset.min(high_watermark + 1);
    let is_wanted = || sickness::is_wanted(shard, id, partition, follower);
    if sickness::is_in_quiet_period(shard, assignment, follower) {
        // The ISR may have a member on standby, which its waits show to accept writes.
        is_wanted().then_some(high_watermark)
    } else if controller::can_be_spared(&image, assignment, follower, min_isr) {
        is_wanted().then_some(commits_more)
    } else if assignment.isr.len() + 1 == min_isr.min(assignment.replicas.len()) {
        Some(commits_more)
    } else {
        Some(end_offset)
    }
}

/// Whether a follower's session need not repeat this fetch while the partition is idle.
pub(crate) fn is_settled(
    shard: &Shard,
    partition: &Partition,
    follower: Follower,
    fetch: FollowerFetch,
) -> bool {
    let id = partition.log().id().partition_id();
    let stays_out = || offset_to_join(shard, id, partition, follower.id).is_none();
    partition.with_followers(|all, _| all.is_settled(follower.id, fetch, stays_out)) == Some(true)
}

/// Has the idle followers fetch again that no longer stay out of the ISR.
pub(super) fn wake_returning(shard: &Shard, id: PartitionId, partition: &Partition) {
    let image = shard.image();
    let returns = partition.with_followers(|followers, at| {
        let mut idle = followers.complete_outside_isr(at.log_end);
        idle.any(|one| image.is_active(one) && offset_to_join(shard, id, partition, one).is_some())
    });
    if returns == Some(true) {
        partition.log().watchers().interrupt();
    }
}

/// Returns the preferred read replica for a consumer in the same rack as broker `same_rack_as`. Returns `None` if the
/// consumer should stay with the leader.
pub(crate) fn replica_in_rack(
    shard: &Shard,
    partition: &Partition,
    same_rack_as: i32,
    offset: i64,
) -> Option<i32> {
    let image = shard.image();
    let rack = |id: i32| image.brokers.get(&id)?.rack.as_ref();
    let client_rack = rack(same_rack_as)?;
    // A follower learns of a new log start offset only with its next fetch.
    let is_deleted = offset < partition.log().earliest_offset();
    if is_deleted || rack(shard.settings.node_id) == Some(client_rack) {
        return None;
    }
    let is_in_rack = |id: i32| rack(id) == Some(client_rack);
    let most_caught_up = partition.with_followers(|followers, _| {
        // Without a controller, a failed follower stays in the ISR and would send the consumer back.
        let stays_in_sync = |id| followers.proposed_isr().is_none_or(|isr| isr.contains(&id));
        followers.most_caught_up(offset, |id| is_in_rack(id) && stays_in_sync(id))
    });
    most_caught_up.flatten()
}

/// Whether a follower gets no records now because of `leader.replication.throttled.rate`.
pub(crate) fn is_throttled(shard: &Shard, id: PartitionId, follower: Follower) -> bool {
    throttle::of(shard, Traffic::Leader).is_some_and(|throttle| throttle.delay().is_some())
        && throttle::covers(shard, Traffic::Leader, id)
        && !throttle::is_exempt(shard, id, follower.id)
}

/// Reserves throttle quota for records that were read for a follower. They count only until the response is built,
/// which may have no room for them.
pub(crate) fn reserve(shard: &Shard, id: PartitionId, bytes: usize) -> Option<Reservation> {
    if bytes == 0 {
        return None;
    }
    let throttle = throttle::of(shard, Traffic::Leader)?;
    throttle::covers(shard, Traffic::Leader, id).then(|| throttle.reserve_for_response(bytes))
}

/// Counts bytes of a throttled replica that are sent to a follower.
pub(crate) fn sent(shard: &Shard, id: PartitionId, follower: Follower, bytes: usize) {
    if let Some(throttle) = throttle::of(shard, Traffic::Leader) {
        throttle.record(bytes, throttle::is_exempt(shard, id, follower.id));
    }
}

/// Returns the remainder of a gap batch for a follower whose log ends inside it. It replaces the stored batch, because
/// Apache Kafka's followers reject a batch that begins before their log end offset.
pub(crate) async fn gap_remainder(
    shard: &Shard,
    partition: &Partition,
    offset: i64,
    last_epoch: i32,
) -> Option<LogSlice> {
    // no batch with records is this small
    let empty = partition.read_to_end(offset, BATCH_HEADER_BYTES, false);
    let empty = empty.await.ok()?;
    let batch = empty.to_vec(&shard.ring, &shard.pool).await.ok()?;
    let remainder = gap::remainder(&batch, offset, last_epoch)?;
    Some(LogSlice {
        bytes: remainder.len(),
        end_offset: empty.end_offset,
        parts: [LogPart::Remote(remainder)].into(),
    })
}

/// Advances the high watermark of a partition as far as its replicas and `min.insync.replicas` allow.
pub(crate) fn commit(shard: &Rc<Shard>, id: PartitionId, partition: &Rc<Partition>) {
    let image = shard.image();
    let Some(topic) = image.topic_by_id(id.topic_id) else {
        return;
    };
    // A follower whose disk has just failed was caught up a moment ago, but it will not fetch again.
    let is_isr_eligible = |follower| {
        let assignment = topic.partition(id.index);
        assignment.is_some_and(|assignment| {
            (image.is_replica_online(assignment, follower)
                || controller::is_corrupt(&image, assignment, follower))
                && offset_to_join(shard, id, partition, follower).is_some()
        })
    };
    partition.commit_replicated(&CommitRules {
        min_isr: shard.topic_config(&image, topic).min_insync_replicas as usize,
        is_isr_eligible: &is_isr_eligible,
    });
}

/// Whether the follower's broker epoch is current. A broker that has lost its disk registers again, and its earlier
/// fetches must not bring it into the ISR (KIP-903).
fn is_registered(image: &ClusterImage, follower: Follower) -> bool {
    follower.epoch < 0 || image.is_registered(follower.id, follower.epoch)
}

/// Whether the ISR is large enough to accept a write with `acks=all`.
pub(crate) fn has_min_isr(assignment: &PartitionImage, min_isr: usize) -> bool {
    assignment.isr.len() >= min_isr.min(assignment.replicas.len())
}
