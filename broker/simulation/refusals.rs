//! Checks that the health check knows of every partition that keeps refusing writes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;

use super::shards::Shards;
use super::world::{MachineId, World};
use crate::load::unavailable;
use crate::shard::Shard;

const REFUSALS: [ErrorCode; 3] = [
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::KafkaStorageError,
    ErrorCode::NotEnoughReplicas,
];
/// Longer than an election takes.
const UNREPORTED_MAX: Duration = Duration::from_secs(3);
/// Refusals that are further apart may have different causes.
const GAP_MAX: Duration = Duration::from_secs(1);

/// The times of the first and the last refusal that the health check would not explain.
#[derive(Default)]
pub(crate) struct Refusals(RefCell<BTreeMap<(MachineId, PartitionId), Range<Duration>>>);

impl Refusals {
    pub(crate) fn record_response(
        &self,
        world: &World,
        replica: (MachineId, PartitionId),
        error_code: i16,
    ) {
        let (mut all, now) = (self.0.borrow_mut(), world.now());
        let earlier = all
            .remove(&replica)
            .filter(|times| now < times.end + GAP_MAX);
        if !REFUSALS.map(ErrorCode::code).contains(&error_code) {
            return;
        }
        let since = earlier.map_or(now, |times| times.start);
        all.insert(replica, since..now);
        if now > since + UNREPORTED_MAX {
            world.report(
                "HealthReportsRefusals",
                format!("{replica:?} responds {error_code} since {since:?}"),
            );
        }
    }

    /// Forgets the refusals of a broker for which its status or its metadata has a cause.
    pub(crate) fn forget_explained(&self, broker: MachineId, shards: &Shards) {
        self.0.borrow_mut().retain(|(refuser, id), _| {
            *refuser != broker
                || !shards
                    .owner_of(*id)
                    .is_some_and(|shard| is_explained(shard, *id))
        });
    }
}

fn is_explained(shard: &Shard, id: PartitionId) -> bool {
    let image = shard.image();
    let Some((topic, assignment)) = image.topic_by_id(id.topic_id).zip(image.partition(id)) else {
        return true;
    };
    assignment.leader != shard.settings.node_id
        || assignment.isr.len() < shard.topic_config(&image, topic).min_insync_replicas as usize
        || shard
            .partitions
            .get(id)
            .is_some_and(|partition| partition.log().lacks_space())
        || unavailable::cause(shard, id, assignment).is_some()
}
