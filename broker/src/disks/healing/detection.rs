//! Finds the faults of open logs, once a second and away from the request path. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::Log;

use super::{Fault, INTERVAL, is_replicated, report, segments, sickness};
use crate::partition::Partition;
use crate::partition::activities::ReplicaActivity;
use crate::replication;
use crate::shard::Shard;

/// The approximate number of partition directories whose existence is checked in one round.
const DIRECTORIES_PER_ROUND: usize = 128;
/// A follower that stays at one offset for this many rounds may be rejecting the batch that it is sent.
const STUCK_ROUNDS: u32 = 2;

/// For how many rounds some follower of a partition has been at an offset that is read from the disk.
type FollowerPositions = BTreeMap<(PartitionId, i64), u32>;

pub(super) async fn run(shard: Rc<Shard>) {
    let mut positions = FollowerPositions::new();
    let mut round: u128 = 0;
    while !shard.stop.is_requested() {
        for id in shard.disks.stores().flat_map(|store| store.take_corrupt()) {
            if let Some(partition) = shard.partitions.get(id)
                && is_replicated(&shard, id)
            {
                handle_corruption(&shard, partition.log());
            }
        }
        if shard.image().brokers.len() > 1 {
            positions = check_all(&shard, round, &positions).await;
        }
        round += 1;
        tasks::sleep(INTERVAL).await;
    }
}

fn handle_corruption(shard: &Rc<Shard>, log: &Rc<Log>) {
    segments::begin(shard, log);
    if log.needs_whole_copy() {
        report(shard, log.id(), Fault::Corrupt);
    }
}

async fn check_all(
    shard: &Rc<Shard>,
    round: u128,
    before: &FollowerPositions,
) -> FollowerPositions {
    let open = shard.partitions.all_open();
    let rounds = (open.len() / DIRECTORIES_PER_ROUND + 1) as u128;
    let mut pieces = shard.long_work.pieces();
    let mut positions = FollowerPositions::new();
    for (id, partition) in open {
        pieces.spend(1).await;
        let PartitionId {
            topic_id: topic,
            index,
        } = id;
        let turn = topic.to_u128().wrapping_add(index.unsigned_abs().into());
        check_log(shard, partition.log(), turn % rounds == round % rounds);
        if sickness::symptom(shard, &partition).is_some() && is_replicated(shard, id) {
            shard.healing.track(partition.log().id());
        }
        for offset in lagging_followers(&partition) {
            let seen = before.get(&(id, offset));
            let rounds = seen.map_or(0, |rounds| rounds.saturating_add(1));
            if positions.insert((id, offset), rounds).is_none() && rounds == STUCK_ROUNDS {
                tasks::spawn(verify(Rc::clone(partition.log()), offset)).detach();
            }
        }
    }
    positions
}

fn check_log(shard: &Rc<Shard>, log: &Log, is_directory_due: bool) {
    let id = log.id().partition_id();
    let disk = &shard.disks.all[shard.disks.of(log)];
    if log.is_deleted() || disk.dir.is_offline() {
        return;
    }
    let known = shard.healing.fault(id);
    let has_just_failed = log.has_failed() && known < Some(Fault::Failed);
    let is_missing = (is_directory_due || has_just_failed)
        && !disk.hang.is_hung()
        && !shard
            .partitions
            .activities
            .has(id, ReplicaActivity::DirectoryMove)
        && is_replicated(shard, id)
        && log.is_directory_missing();
    let lacks_room = shard.healing.segments.lacks_room(id);
    if is_missing {
        report(shard, log.id(), Fault::Unusable);
    } else if has_just_failed {
        report(shard, log.id(), Fault::Failed);
    } else if known == Some(Fault::Corrupt) && !log.needs_whole_copy() {
        tracing::info!(partition = %log.id(), "replica is back in service, because its corrupt segments were deleted");
        shard.healing.clear_fault(log.id());
        // decides again whether it follows
        tasks::spawn(replication::open(Rc::clone(shard), id)).detach();
    } else if log.lacks_space() || log.store().is_disk_full() || disk.hang.is_hung() || lacks_room {
        report(shard, log.id(), Fault::Degraded);
    } else if known == Some(Fault::Degraded) {
        shard.healing.clear_fault(log.id());
    }
}

fn lagging_followers(partition: &Partition) -> Vec<i64> {
    let is_on_disk = |offset: &i64| partition.log().is_on_disk(*offset);
    let offsets = partition
        .with_followers(|followers, _| followers.end_offsets().filter(is_on_disk).collect());
    offsets.unwrap_or_default()
}

/// Verifies the batch at which a follower is stuck. A leader does not verify what it has in memory, and the protocol has
/// no way to report a corrupt batch to it.
async fn verify(log: Rc<Log>, offset: i64) {
    if log.is_corrupt_at(offset).await && !log.has_failed() {
        tracing::error!(partition = %log.id(), offset, "a follower cannot fetch past a corrupt batch");
        log.report_corruption(Some(offset));
    }
}
