//! Which replica should move to which shard. Pure.
//!
//! A topic whose preferred leaders or replicas are uneven moves its lightest one, because its partitions tend to be alike.
//! A shard with much more load than another gives up the replica that evens them out best. Each move lowers the sum of the
//! squared counts or weights, and [`Restrictions`] keep one kind from undoing the other, so a steady load ends in no move.

use std::collections::{BTreeMap, BTreeSet};

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

/// By how many a topic's preferred leaders on two shards may differ.
const LEADERS_APART_MAX: usize = 1;
/// The same for all its replicas. New ones may be placed this far apart.
const REPLICAS_APART_MAX: usize = 2;
/// A shard that is busy for less of its time keeps its load.
const BUSY_MIN: f64 = 0.3;
/// The target must be less busy by this much, because connections keep a shard busy too.
const BUSY_GAP_MIN: f64 = 0.1;
/// A shard is overloaded when its replicas have this many times the weight of the target's.
const WEIGHT_RATIO_MIN: f64 = 1.5;
/// Beside a shard's busiest replica, one with a smaller part of its weight is not worth a pause.
const NOTICEABLE_PART: f64 = 0.1;
/// A move must gain this part of the replica's weight. Otherwise the two shards would only change places.
const GAIN_PART_MIN: f64 = 0.25;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ShardLoad {
    /// The fraction of its time.
    pub(super) busy: f64,
    /// Of the traffic of all its replicas.
    pub(super) weight: f64,
    /// The greatest weight of one of them.
    pub(super) busiest_replica: f64,
}

impl ShardLoad {
    fn notices(self, replica: &Replica) -> bool {
        replica.weight > NOTICEABLE_PART * self.busiest_replica
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Replica {
    pub(super) id: PartitionId,
    pub(super) shard: usize,
    pub(super) is_preferred_leader: bool,
    /// Of its traffic; zero unless it is among the busiest.
    pub(super) weight: f64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Move {
    pub(super) id: PartitionId,
    pub(super) from: usize,
    pub(super) to: usize,
}

/// Uneven topics come first, because they often are the reason for an overloaded shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    UnevenTopic(Uuid),
    OverloadedShard(usize),
}

impl Cause {
    pub(super) fn description(self) -> &'static str {
        match self {
            Self::UnevenTopic(_) => "its topic was uneven",
            Self::OverloadedShard(_) => "its shard had more load",
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Restrictions {
    /// Replicas that could not move a short time ago.
    pub(super) refused: BTreeSet<PartitionId>,
    /// Replicas that have moved for their load, with the shards that they left. They do not move for their topic, and those
    /// shards get no noticeable load for one.
    pub(super) moved_for_load: BTreeMap<PartitionId, usize>,
}

/// Collects the next move for each cause.
pub(super) struct Planner {
    shards: Vec<ShardLoad>,
    restrictions: Restrictions,
    moves: BTreeMap<Cause, Move>,
    /// By overloaded shard, the best move so far.
    reliefs: BTreeMap<usize, (Merit, Move)>,
}

/// A greater one is better.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
struct Merit {
    keeps_leaders_even: bool,
    /// By how much the greater weight of the two shards falls.
    gain: f64,
}

impl Planner {
    pub(super) fn new(shards: Vec<ShardLoad>, restrictions: Restrictions) -> Self {
        Self {
            shards,
            restrictions,
            moves: BTreeMap::new(),
            reliefs: BTreeMap::new(),
        }
    }

    /// Considers this broker's replicas of one topic.
    pub(super) fn add_topic(&mut self, topic_id: Uuid, replicas: &[Replica]) {
        let (mut leaders, mut all) = (vec![0; self.shards.len()], vec![0; self.shards.len()]);
        for replica in replicas {
            leaders[replica.shard] += usize::from(replica.is_preferred_leader);
            all[replica.shard] += 1;
        }
        let refused = &self.restrictions.refused;
        let movable = replicas.iter().filter(|it| !refused.contains(&it.id));
        let (preferred, followers): (Vec<&Replica>, _) =
            movable.partition(|replica| replica.is_preferred_leader);
        let evening = self
            .even_out(&preferred, &leaders, &all, LEADERS_APART_MAX)
            .or_else(|| self.even_out(&followers, &all, &all, REPLICAS_APART_MAX));
        self.moves
            .extend(evening.map(|next| (Cause::UnevenTopic(topic_id), next)));
        for replica in preferred.into_iter().chain(followers) {
            if let Some((merit, next)) = self.relieve(replica, &leaders)
                && (self.reliefs.get(&next.from)).is_none_or(|(best, _)| merit > *best)
            {
                self.reliefs.insert(next.from, (merit, next));
            }
        }
    }

    pub(super) fn finish(mut self) -> BTreeMap<Cause, Move> {
        for (shard, (_, next)) in self.reliefs {
            self.moves.insert(Cause::OverloadedShard(shard), next);
        }
        self.moves
    }

    /// Moves the lightest candidate of the shard with the highest of the `counts` to a shard with the lowest.
    fn even_out(
        &self,
        candidates: &[&Replica],
        counts: &[usize],
        all: &[usize],
        apart_max: usize,
    ) -> Option<Move> {
        let moved_for_load = &self.restrictions.moved_for_load;
        let is_relieved = |shard: usize| moved_for_load.values().any(|left| *left == shard);
        let weight_of = |shard: usize| self.shards[shard].weight;
        let to = (0..counts.len()).min_by(|one, other| {
            let rank = |shard: &usize| (counts[*shard], is_relieved(*shard), all[*shard]);
            let by_weight = weight_of(*one).total_cmp(&weight_of(*other));
            rank(one).cmp(&rank(other)).then(by_weight)
        })?;
        let takes_load = !is_relieved(to);
        let allowed = candidates.iter().filter(|replica| {
            counts[replica.shard] > counts[to] + apart_max
                && !moved_for_load.contains_key(&replica.id)
                && (takes_load || !self.shards[to].notices(replica))
        });
        let replica = allowed.min_by(|one, other| {
            let by_count = counts[other.shard].cmp(&counts[one.shard]);
            by_count.then(one.weight.total_cmp(&other.weight))
        })?;
        Some(Move {
            id: replica.id,
            from: replica.shard,
            to,
        })
    }

    /// The best move of a replica that takes load off its shard. `leaders` counts those of its topic.
    fn relieve(&self, replica: &Replica, leaders: &[usize]) -> Option<(Merit, Move)> {
        let (id, from, source) = (replica.id, replica.shard, self.shards[replica.shard]);
        if source.busy < BUSY_MIN || !source.notices(replica) {
            return None;
        }
        let mut best: Option<(Merit, Move)> = None;
        for (to, target) in self.shards.iter().enumerate() {
            let gap = source.weight - target.weight;
            let merit = Merit {
                keeps_leaders_even: !replica.is_preferred_leader || leaders[to] < leaders[from],
                gain: replica.weight.min(gap - replica.weight),
            };
            let is_worthwhile = source.busy >= target.busy + BUSY_GAP_MIN
                && source.weight >= WEIGHT_RATIO_MIN * target.weight
                && merit.gain >= GAIN_PART_MIN * replica.weight;
            let is_better = best.is_none_or(|(other, next)| {
                merit > other || (merit == other && target.busy < self.shards[next.to].busy)
            });
            if is_worthwhile && is_better {
                best = Some((merit, Move { id, from, to }));
            }
        }
        best
    }
}
