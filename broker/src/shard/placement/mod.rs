//! The table that says which shard of this broker owns a partition. Pure; `placer` builds it for each metadata image,
//! `preferred` has the shard that all brokers would choose, and `spread` keeps each topic even.
//!
//! A partition is *placed* when this broker first gets a replica of it, and keeps that shard until its topic is deleted
//! or the process ends, even if the replica is reassigned away in between. Any other partition belongs to its *home*
//! shard, which follows from its id. So an image never changes the owner of a replica, and shards may apply it at
//! different moments. A request that is routed by an older table reaches the home shard, which refuses it.
//!
//! Only `shard::moves` changes an owner. Each shard applies its moves to every table that it gets, because the placer
//! learns of them later.
//!
//! The table is not stored. Data and journals are not tied to a shard, so every start places the replicas anew.

mod placer;
mod preferred;
mod spread;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::sync::mpsc::Sender;

use metadata::buckets::BucketMap;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

pub(crate) use self::placer::{Placer, StartupLogs};

/// The owners of all partitions, as of one metadata image. A clone is cheap.
#[derive(Clone, Debug)]
pub(crate) struct Placement {
    shards: usize,
    /// The topics that have a placed partition.
    topics: BucketMap<Uuid, Arc<TopicPlacement>>,
    /// To the placer that built this table: partitions that have moved, with their new shards.
    moves: Option<Sender<(PartitionId, usize)>>,
}

#[derive(Debug)]
struct TopicPlacement {
    /// The shard of each partition that is placed.
    by_partition: Box<[Option<u16>]>,
    /// The same as sorted pairs of shard and partition.
    by_shard: Box<[(u16, i32)]>,
}

impl TopicPlacement {
    fn shard_of(&self, index: i32) -> Option<usize> {
        self.by_partition
            .get(usize::try_from(index).ok()?)?
            .map(usize::from)
    }
}

impl Placement {
    /// A table in which nothing is placed.
    pub(crate) fn new(shards: usize) -> Self {
        assert!(shards > 0, "a broker has at least one shard");
        Self {
            shards,
            topics: BucketMap::default(),
            moves: None,
        }
    }

    /// The index of the shard that owns a partition. It is defined for any id.
    pub(crate) fn owner_of(&self, id: PartitionId) -> usize {
        self.owners_in(id.topic_id)(id.index)
    }

    /// As [`Self::owner_of`], for many partitions of one topic.
    pub(crate) fn owners_in(&self, topic_id: Uuid) -> impl Fn(i32) -> usize {
        let topic = (self.shards > 1).then(|| self.topics.get(&topic_id));
        move |index| {
            let Some(topic) = topic else { return 0 };
            let placed = topic.and_then(|topic| topic.shard_of(index));
            placed.unwrap_or_else(|| self.home_of(PartitionId::new(topic_id, index)))
        }
    }

    /// The shard of a partition of which this process has or had a replica.
    pub(crate) fn placed_on(&self, id: PartitionId) -> Option<usize> {
        self.topics.get(&id.topic_id)?.shard_of(id.index)
    }

    /// The shard that owns a partition while it is not placed. It is the same in every table.
    pub(crate) fn home_of(&self, id: PartitionId) -> usize {
        let [a, b, c, d, e, f, g, h, ..] = *id.topic_id.as_bytes();
        let shards = self.shards as u64;
        let first = u64::from_be_bytes([a, b, c, d, e, f, g, h]) % shards;
        let home = (first + u64::from(id.index.unsigned_abs())) % shards;
        usize::try_from(home).unwrap_or(0)
    }

    /// The partitions of a topic that are placed on a shard, in order.
    pub(crate) fn partitions_on(&self, shard: usize, topic_id: Uuid) -> Vec<PartitionId> {
        let Some(topic) = self.topics.get(&topic_id) else {
            return Vec::new();
        };
        let all = &topic.by_shard;
        let first = all.partition_point(|(owner, _)| usize::from(*owner) < shard);
        all[first..]
            .iter()
            .take_while(|(owner, _)| usize::from(*owner) == shard)
            .map(|(_, index)| PartitionId::new(topic_id, *index))
            .collect()
    }

    /// Changes the shard of a partition, if it is placed.
    pub(crate) fn set_owner(&mut self, id: PartitionId, shard: usize) {
        let differs = self.placed_on(id).is_some_and(|owner| owner != shard);
        let Some(topic) = self.topics.get(&id.topic_id).filter(|_| differs) else {
            return;
        };
        let owners = topic.by_partition.iter().map(|it| it.map(usize::from));
        let shards: Vec<_> = (owners.zip(0..))
            .map(|(owner, index)| {
                if index == id.index {
                    Some(shard)
                } else {
                    owner
                }
            })
            .collect();
        self.set(id.topic_id, &shards);
    }

    /// Lets the placer take a completed move into account when it places new replicas.
    pub(crate) fn report_move(&self, id: PartitionId, shard: usize) {
        if let Some(moves) = &self.moves {
            let _placer_has_stopped = moves.send((id, shard));
        }
    }

    /// Replaces the shards of a topic's partitions.
    fn set(&mut self, topic_id: Uuid, shards: &[Option<usize>]) {
        let narrow = |shard: &Option<usize>| u16::try_from((*shard)?).ok();
        let by_partition: Box<[_]> = shards.iter().map(narrow).collect();
        let mut by_shard: Box<[_]> = (by_partition.iter().zip(0..))
            .filter_map(|(shard, index)| Some(((*shard)?, index)))
            .collect();
        by_shard.sort_unstable();
        let topic = TopicPlacement {
            by_partition,
            by_shard,
        };
        self.topics.insert(topic_id, Arc::new(topic));
    }
}

/// All shards, beginning with `first`. The order breaks ties, so that they do not all go to shard 0.
fn shards_from(first: usize, shards: usize) -> impl Iterator<Item = usize> {
    (first..shards).chain(0..first)
}
