//! Divides the cores of this machine between brokers and the generator. Pure.

use serde::Serialize;

const THREADS_MAX: usize = 256;
/// The generator builds and compresses every record, so it can need more CPU than the brokers.
const THREADS_PER_SHARD: usize = 2;

/// The cores that this process may use.
#[derive(Debug, Clone)]
pub(super) struct Cores {
    pub(super) allowed: Vec<usize>,
    /// Fewer than `allowed` under a CPU quota.
    pub(super) count: usize,
}

/// The processes and threads of one measurement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Layout {
    pub(super) brokers: usize,
    /// Of each broker.
    pub(super) shards: usize,
    pub(super) generator_threads: usize,
}

/// The CPU affinity of each process.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Placement {
    /// A broker pins its shards to the first of its cores. Its other threads may use all of them.
    pub(super) brokers: Vec<Vec<usize>>,
    pub(super) generator: Vec<usize>,
}

impl Layout {
    /// Unless `threads` is given, the generator gets the cores that the shards leave free, but at
    /// least a quarter of the machine, and no more than it needs to saturate the shards.
    pub(super) fn new(brokers: usize, shards: usize, threads: Option<usize>, cores: usize) -> Self {
        let all_shards = brokers * shards;
        let available = match cores.saturating_sub(all_shards) {
            0 => cores / 4,
            free => free,
        };
        let chosen = available.min(all_shards * THREADS_PER_SHARD);
        Self {
            brokers,
            shards,
            generator_threads: threads.unwrap_or_else(|| chosen.clamp(1, THREADS_MAX)),
        }
    }

    pub(super) fn all_shards(self) -> usize {
        self.brokers * self.shards
    }

    pub(super) fn busy_threads(self) -> usize {
        self.all_shards() + self.generator_threads
    }

    /// `None` if the shards cannot have a core each. Nothing is pinned then.
    pub(super) fn placement(self, cores: &Cores) -> Option<Placement> {
        if cores.count < cores.allowed.len() {
            return None;
        }
        let (of_shards, free) = cores.allowed.split_at_checked(self.all_shards())?;
        let brokers = of_shards.chunks(self.shards);
        let generator = if self.generator_threads <= free.len() {
            free
        } else {
            &cores.allowed
        };
        Some(Placement {
            brokers: brokers.map(|own| [own, free].concat()).collect(),
            generator: generator.to_vec(),
        })
    }

    pub(super) fn to_text(self) -> String {
        format!(
            "{} with {}{}, {}",
            counted(self.brokers, "broker"),
            counted(self.shards, "shard"),
            if self.brokers > 1 { " each" } else { "" },
            counted(self.generator_threads, "generator thread"),
        )
    }
}

pub(super) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The shards per broker that leave the generator as many cores as one broker has.
pub(super) fn equal_share(cores: usize, brokers: usize) -> usize {
    cores / (brokers + 1)
}

/// The powers of two below `cores`, `cores` itself, and the [`equal_share`].
pub(super) fn shard_counts(cores: usize, brokers: usize) -> Vec<usize> {
    let powers = std::iter::successors(Some(1), |count| Some(count * 2));
    let mut counts: Vec<usize> = powers.take_while(|count| *count < cores).collect();
    counts.extend([cores, equal_share(cores, brokers).max(1)]);
    counts.sort_unstable();
    counts.dedup();
    counts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cores(allowed: &[usize]) -> Cores {
        Cores {
            allowed: allowed.to_vec(),
            count: allowed.len(),
        }
    }

    #[test]
    fn shard_counts_double_up_to_the_cores() {
        assert_eq!(shard_counts(1, 3), [1]);
        assert_eq!(shard_counts(2, 3), [1, 2]);
        assert_eq!(shard_counts(64, 3), [1, 2, 4, 8, 16, 32, 64]);
        assert_eq!(shard_counts(48, 3), [1, 2, 4, 8, 12, 16, 32, 48]);
    }

    #[test]
    fn the_generator_gets_the_free_cores_that_it_needs() {
        let threads =
            |brokers, shards, cores| Layout::new(brokers, shards, None, cores).generator_threads;
        assert_eq!([1, 8, 16, 64].map(|n| threads(3, n, 64)), [6, 40, 16, 16]);
        assert_eq!([threads(1, 1, 2), threads(3, 2, 2)], [1, 1]);
        assert_eq!(Layout::new(1, 1, Some(7), 2).generator_threads, 7);
    }

    #[test]
    fn no_two_brokers_pin_shards_to_one_core() {
        let machine = cores(&[2, 3, 4, 5, 8, 9, 10, 11]);
        let placement = Layout::new(3, 2, None, 8).placement(&machine).unwrap();
        let expected = [[2, 3, 10, 11], [4, 5, 10, 11], [8, 9, 10, 11]];
        assert_eq!(placement.brokers, expected);
        assert_eq!(placement.generator, [10, 11]);
        let crowded = Layout::new(3, 2, Some(3), 8).placement(&machine).unwrap();
        assert_eq!(crowded.generator, machine.allowed);
    }

    #[test]
    fn nothing_is_pinned_without_a_whole_core_for_each_shard() {
        let mut machine = cores(&[0, 1, 2, 3]);
        assert_eq!(Layout::new(3, 2, None, 4).placement(&machine), None);
        machine.count = 2;
        assert_eq!(Layout::new(1, 1, None, 2).placement(&machine), None);
    }
}
