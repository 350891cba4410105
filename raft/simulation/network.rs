//! A simulated network that drops, duplicates, delays (and so reorders) messages, and has partitions, including one-way
//! ones.

use super::random::Random;

/// How the network treats messages now. Probabilities are in permille, times in microseconds.
#[derive(Clone, Debug)]
pub(crate) struct NetworkConditions {
    pub(crate) loss: u64,
    pub(crate) duplication: u64,
    pub(crate) delay: (u64, u64),
    /// Share of messages that take `long_delay`.
    pub(crate) straggling: u64,
    pub(crate) long_delay: (u64, u64),
}

impl NetworkConditions {
    pub(crate) fn healthy() -> Self {
        Self {
            loss: 0,
            duplication: 0,
            delay: (100, 3_000),
            straggling: 0,
            long_delay: (0, 0),
        }
    }
}

/// A link that drops all messages in one direction.
#[derive(Debug)]
struct BlockedLink {
    from: i32,
    to: i32,
    until: u64,
}

#[derive(Debug)]
pub(crate) struct Network {
    pub(crate) conditions: NetworkConditions,
    blocked_links: Vec<BlockedLink>,
    random: Random,
}

impl Network {
    pub(crate) fn new(conditions: NetworkConditions, random: Random) -> Self {
        Self {
            conditions,
            blocked_links: Vec::new(),
            random,
        }
    }

    pub(crate) fn block(&mut self, from: i32, to: i32, until: u64) {
        self.blocked_links.push(BlockedLink { from, to, until });
    }

    pub(crate) fn heal(&mut self) {
        self.blocked_links.clear();
        self.conditions = NetworkConditions::healthy();
    }

    pub(crate) fn is_blocked(&self, from: i32, to: i32, now: u64) -> bool {
        self.blocked_links
            .iter()
            .any(|link| link.from == from && link.to == to && now < link.until)
    }

    /// The arrival times of a message that is sent now: none, one or two.
    pub(crate) fn arrivals(&mut self, from: i32, to: i32, now: u64) -> Vec<u64> {
        let mut arrivals = Vec::new();
        if self.is_blocked(from, to, now) || self.random.chance(self.conditions.loss) {
            return arrivals;
        }
        let copies = 1 + u64::from(self.random.chance(self.conditions.duplication));
        for _ in 0..copies {
            let straggles = self.random.chance(self.conditions.straggling);
            let delay = if straggles {
                self.conditions.long_delay
            } else {
                self.conditions.delay
            };
            arrivals.push(now + self.random.between(delay));
        }
        arrivals
    }
}
