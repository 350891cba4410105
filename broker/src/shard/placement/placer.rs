//! Builds the placement table for each metadata image from that of the image before. Pure.
//!
//! Only a topic that brings a new replica to this broker is examined as a whole. Any other change costs one step for
//! each changed partition.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{self, Receiver};
use std::sync::{Arc, OnceLock};

use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, PartitionImage, TopicImage};
use protocol::partition_id::PartitionId;

use super::preferred::preferred_shards;
use super::spread::{NewReplica, Role, Spread};
use super::{Placement, shards_from};

/// A shard with fewer replicated partitions than this is never crowded.
const CROWDED_MIN: usize = 2;
/// A crowded shard is above the mean by this fraction of it.
const CROWDED_DIVISOR: usize = 4;
/// A topic of several partitions is spread already, and tolerates this many more replicas on a shard.
const CROWDED_TOLERANCE: usize = 2;

/// The partitions of which recovery found a log. It is set before the second image is placed.
pub(crate) type StartupLogs = Arc<OnceLock<BTreeSet<PartitionId>>>;

/// Places the replicas of one broker. It must see every image that the shards get, in order.
pub(crate) struct Placer {
    node_id: i32,
    startup_logs: StartupLogs,
    image: Arc<ClusterImage>,
    table: Placement,
    moves: Receiver<(PartitionId, usize)>,
    /// By shard. Internal topics are left out: they are even by themselves, and most of their partitions are idle.
    loads: Vec<Load>,
}

/// The number of replicas on a shard.
#[derive(Clone, Copy, Default)]
struct Load {
    all: usize,
    /// Those of replicated partitions. Brokers that have the same partitions agree on this number.
    replicated: usize,
}

impl Placer {
    pub(crate) fn new(node_id: i32, shards: usize, startup_logs: StartupLogs) -> Self {
        let (reports, moves) = mpsc::channel();
        Self {
            node_id,
            startup_logs,
            image: Arc::new(ClusterImage::empty("".into())),
            table: Placement {
                moves: Some(reports),
                ..Placement::new(shards)
            },
            moves,
            loads: vec![Load::default(); shards],
        }
    }

    /// Returns the table that belongs to the next image.
    pub(crate) fn place(&mut self, image: &Arc<ClusterImage>, change: &ImageChange) -> Placement {
        let before = std::mem::replace(&mut self.image, Arc::clone(image));
        while let Ok((id, shard)) = self.moves.try_recv() {
            if let Some(topic) = before.topic_by_id(id.topic_id) {
                self.count(topic, id.index, usize::saturating_sub);
                self.table.set_owner(id, shard);
                self.count(topic, id.index, usize::saturating_add);
            }
        }
        for topic in &change.topics_deleted {
            self.forget(topic);
        }
        let mut grown = BTreeMap::new();
        for (topic, index) in &change.partitions_changed {
            if let Some(old) = before.topic_by_id(topic.id) {
                self.count(old, *index, usize::saturating_sub);
            }
            self.count(topic, *index, usize::saturating_add);
            if self.needs_shard(topic, *index) {
                grown.insert(&topic.name, topic);
            }
        }
        let added = change.partitions_added.iter().map(|(topic, _)| topic);
        for topic in added.chain(&change.topics_created) {
            if (0..topic.partition_count()).any(|index| self.needs_shard(topic, index)) {
                grown.insert(&topic.name, topic);
            }
        }
        // Small topics come last, because they can fill the gaps that large ones leave.
        let mut grown: Vec<_> = grown.into_values().collect();
        grown.sort_by_key(|topic| std::cmp::Reverse(topic.partitions.len()));
        for topic in grown {
            let known = before.topic_by_id(topic.id);
            self.place_topic(topic, known.map_or(0, |old| old.partitions.len()));
        }
        self.table.clone()
    }

    fn forget(&mut self, topic: &TopicImage) {
        for index in 0..topic.partition_count() {
            self.count(topic, index, usize::saturating_sub);
        }
        self.table.topics.remove(&topic.id);
    }

    /// Adds a replica to the load of its shard, or subtracts it, if it is placed and assigned to this broker.
    fn count(&mut self, topic: &TopicImage, index: i32, apply: fn(usize, usize) -> usize) {
        if let Some(partition) = topic.partition(index)
            && let Some(shard) = self.table.placed_on(PartitionId::new(topic.id, index))
            && partition.replicas.contains(&self.node_id)
            && !topic.internal
        {
            let load = &mut self.loads[shard];
            let is_replicated = target_replicas(partition).count() > 1;
            load.all = apply(load.all, 1);
            load.replicated = apply(load.replicated, usize::from(is_replicated));
        }
    }

    fn needs_shard(&self, topic: &TopicImage, index: i32) -> bool {
        let id = PartitionId::new(topic.id, index);
        let is_assigned = |partition: &PartitionImage| partition.replicas.contains(&self.node_id);
        topic.partition(index).is_some_and(is_assigned) && self.table.placed_on(id).is_none()
    }

    /// Places the new replicas of a topic, of which the previous image had `known` partitions.
    fn place_topic(&mut self, topic: &TopicImage, known: usize) {
        let ids: Vec<_> = (0..topic.partition_count())
            .map(|index| PartitionId::new(topic.id, index))
            .collect();
        let first = self.table.home_of(PartitionId::new(topic.id, 0));
        let assignment: Vec<Vec<i32>> = (topic.partitions.iter())
            .map(|partition| target_replicas(partition).collect())
            .collect();
        let preferred = preferred_shards(&assignment, first, self.loads.len());
        let mut shard_of: Vec<_> = ids.iter().map(|id| self.table.placed_on(*id)).collect();
        let mut spread = Spread::new(self.loads.iter().map(|load| load.all).collect(), first);
        let (mut new, mut uncounted) = (Vec::new(), Vec::new());
        for (partition, id) in ids.iter().enumerate() {
            let Some(role) = role_of(self.node_id, &topic.partitions[partition]) else {
                continue;
            };
            if shard_of[partition].is_none() {
                uncounted.push(id.index);
                // The home shard may still be setting aside the log of a replica that was reassigned while the
                // broker was down.
                let has_old_log = partition < known && self.had_log_at_startup(*id);
                shard_of[partition] = has_old_log.then(|| self.table.home_of(*id));
            }
            match shard_of[partition] {
                Some(_) if role == Role::Leaving => {}
                Some(shard) => spread.count(shard, role),
                None => new.push(NewReplica {
                    partition,
                    role,
                    preferred: preferred[partition],
                }),
            }
        }
        if !topic.internal && ids.len() < self.loads.len() {
            self.avoid_crowded(&mut new, &shard_of);
        }
        spread.place(&new, &mut shard_of);
        self.table.set(topic.id, &shard_of);
        for index in uncounted {
            self.count(topic, index, usize::saturating_add);
        }
    }

    fn had_log_at_startup(&self, id: PartitionId) -> bool {
        let logs = self.startup_logs.get();
        logs.is_some_and(|logs| logs.contains(&id))
    }

    /// For a topic with fewer partitions than shards, replaces each preferred shard that is clearly above the mean with
    /// the least loaded one. Roles play no part, so brokers that got the same partitions in the same order still agree.
    fn avoid_crowded(&self, new: &mut [NewReplica], shard_of: &[Option<usize>]) {
        let shards = self.loads.len();
        let load = |shard: &usize| self.loads[*shard].replicated;
        let preferred = || new.iter().filter_map(|replica| replica.preferred);
        let total = (0..shards).map(|shard| load(&shard)).sum::<usize>() + preferred().count();
        let mut crowded = total.div_ceil(shards) + total / shards / CROWDED_DIVISOR;
        crowded = crowded.max(CROWDED_MIN);
        if shard_of.len() > 1 {
            crowded += CROWDED_TOLERANCE;
        }
        let placed = shard_of.iter().flatten().copied();
        let mut taken: BTreeSet<usize> = placed.chain(preferred()).collect();
        for shard in new.iter_mut().flat_map(|replica| &mut replica.preferred) {
            let free = shards_from(*shard, shards).filter(|other| !taken.contains(other));
            if load(shard) >= crowded
                && let Some(other) = free.min_by_key(load)
                && load(&other) < load(shard)
            {
                taken.insert(other);
                *shard = other;
            }
        }
    }
}

/// The replicas that remain when a reassignment in progress has completed, the preferred leader first.
fn target_replicas(partition: &PartitionImage) -> impl Iterator<Item = i32> {
    let replicas = partition.replicas.iter().copied();
    replicas.filter(|replica| !partition.removing_replicas.contains(replica))
}

/// `None` if the broker has no replica.
fn role_of(node_id: i32, partition: &PartitionImage) -> Option<Role> {
    let role = match target_replicas(partition).position(|replica| replica == node_id) {
        Some(0) => Role::PreferredLeader,
        Some(_) => Role::Follower,
        None => Role::Leaving,
    };
    partition.replicas.contains(&node_id).then_some(role)
}
