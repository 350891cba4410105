//! Spreads the new replicas of one topic over the shards of this broker. Pure.
//!
//! Preferred leaders go first and followers fill up, so that both the leaders and all replicas end at most one apart. A
//! replica gets its preferred shard if that leaves the topic even. The others take the remaining places, on the least
//! loaded shard first. Replicas that are already placed stay, and the new ones go where the topic has the fewest.

use super::shards_from;

/// What this broker is for a partition, once a reassignment in progress has completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    PreferredLeader,
    Follower,
    /// A reassignment is removing the replica.
    Leaving,
}

/// A replica that needs a shard.
#[derive(Clone, Copy, Debug)]
pub(super) struct NewReplica {
    pub(super) partition: usize,
    pub(super) role: Role,
    pub(super) preferred: Option<usize>,
}

/// The replicas of one topic on each shard.
pub(super) struct Spread {
    leaders: Vec<usize>,
    replicas: Vec<usize>,
    /// The replicas of other topics.
    load: Vec<usize>,
    /// The shard that wins the next tie.
    next: usize,
}

impl Spread {
    pub(super) fn new(load: Vec<usize>, first: usize) -> Self {
        Self {
            leaders: vec![0; load.len()],
            replicas: vec![0; load.len()],
            load,
            next: first,
        }
    }

    /// Counts a replica that has a shard.
    pub(super) fn count(&mut self, shard: usize, role: Role) {
        self.replicas[shard] += 1;
        self.leaders[shard] += usize::from(role == Role::PreferredLeader);
    }

    /// Chooses a shard for each new replica, and enters it in `shard_of` at the index of its partition.
    pub(super) fn place(mut self, new: &[NewReplica], shard_of: &mut [Option<usize>]) {
        for role in [Role::PreferredLeader, Role::Follower, Role::Leaving] {
            let group = || new.iter().filter(|replica| replica.role == role);
            let is_leader = role == Role::PreferredLeader;
            let count = group().count();
            // Leaders may also take the places that the followers would fill.
            let followers = new.iter().filter(|replica| replica.role == Role::Follower);
            let to_come = if is_leader { followers.count() } else { 0 };
            let mut places = Places {
                leaders: is_leader.then(|| Quota::new(&self.leaders, count)),
                replicas: Quota::new(&self.replicas, count + to_come),
            };
            let mut overflow = Vec::new();
            for replica in group() {
                match replica.preferred {
                    Some(shard) if self.excess(&places, shard) == (false, false) => {
                        shard_of[replica.partition] = Some(shard);
                        self.take(&mut places, shard, role);
                    }
                    Some(_) | None => overflow.push(replica.partition),
                }
            }
            for partition in overflow {
                let shard = self.least_loaded(&places);
                shard_of[partition] = Some(shard);
                self.take(&mut places, shard, role);
                self.next = (shard + 1) % self.load.len();
            }
        }
    }

    /// Whether one more replica on the shard makes the leaders uneven, and whether it makes the replicas uneven.
    fn excess(&self, places: &Places, shard: usize) -> (bool, bool) {
        let leaders = places.leaders.as_ref();
        (
            leaders.is_some_and(|quota| !quota.allows(self.leaders[shard])),
            !places.replicas.allows(self.replicas[shard]),
        )
    }

    fn least_loaded(&self, places: &Places) -> usize {
        let rank = |shard: &usize| {
            let load = (self.replicas[*shard], self.load[*shard]);
            (self.excess(places, *shard), load)
        };
        let least = shards_from(self.next, self.load.len()).min_by_key(rank);
        least.unwrap_or(self.next)
    }

    fn take(&mut self, places: &mut Places, shard: usize, role: Role) {
        if let Some(quota) = &mut places.leaders {
            quota.take(self.leaders[shard]);
        }
        places.replicas.take(self.replicas[shard]);
        self.count(shard, role);
    }
}

/// The places that are open to the replicas of one role.
struct Places {
    /// `None` if the role does not lead.
    leaders: Option<Quota>,
    replicas: Quota,
}

/// The most even result of adding to the counts of the shards: all reach `level`, and `extra` more get one above it.
struct Quota {
    level: usize,
    extra: usize,
}

impl Quota {
    fn new(counts: &[usize], added: usize) -> Self {
        let mut level = counts.iter().copied().min().unwrap_or(0);
        let mut extra = added;
        loop {
            let to_raise = counts.iter().filter(|count| **count <= level).count();
            if extra < to_raise {
                return Self { level, extra };
            }
            extra -= to_raise;
            level += 1;
        }
    }

    /// Whether a shard that has `count` may get one more.
    fn allows(&self, count: usize) -> bool {
        count < self.level || (count == self.level && self.extra > 0)
    }

    fn take(&mut self, count: usize) {
        if count >= self.level {
            self.extra = self.extra.saturating_sub(1);
        }
    }
}
