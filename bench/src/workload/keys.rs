//! The keys of the records. Pure.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::str::FromStr;

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

use super::units;

const CARDINALITY_MAX: u64 = 1 << 20;

/// A distribution of keys. A key is the text of its number.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) enum Keys {
    /// No key: the producer chooses the partitions.
    None,
    /// This many keys, in turn.
    RoundRobin(u32),
    /// This many keys, uniformly distributed.
    Uniform(u32),
    /// This many keys, the n-th with a share of 1/n^s.
    Zipf(u32, f64),
    /// Every record has a key of its own.
    Sequential,
}

/// The distance between the sequential keys of two producers.
const KEYS_PER_PRODUCER: u64 = 1_000_000_000_000;

/// Draws the keys of one producer.
#[derive(Debug)]
pub(crate) struct KeySource {
    keys: Keys,
    producer: u32,
    next: u64,
    /// The shares of a Zipf distribution, summed up.
    cumulative: Rc<[f64]>,
    /// Forked from the producer's generator. The producers' own generators have similar seeds, and
    /// the numbers that they draw are correlated.
    random: Option<fastrand::Rng>,
}

thread_local! {
    /// The Zipf table that was built last. It has up to 8 MiB, so the producers of a thread share
    /// it.
    static ZIPF_TABLE: RefCell<(Keys, Rc<[f64]>)> = RefCell::new((Keys::None, Rc::default()));
}

fn zipf_table(count: u32, exponent: f64) -> Rc<[f64]> {
    ZIPF_TABLE.with_borrow_mut(|(keys, table)| {
        if *keys != Keys::Zipf(count, exponent) {
            let mut sum = 0.0;
            let sums = (1..=count).map(|rank| {
                sum += f64::from(rank).powf(-exponent);
                sum
            });
            (*keys, *table) = (Keys::Zipf(count, exponent), sums.collect());
        }
        Rc::clone(table)
    })
}

impl KeySource {
    pub(crate) fn new(keys: Keys, producer: u32) -> Self {
        let cumulative = if let Keys::Zipf(count, exponent) = keys {
            zipf_table(count, exponent)
        } else {
            Rc::default()
        };
        Self {
            keys,
            producer,
            next: 0,
            cumulative,
            random: None,
        }
    }

    /// The next record's key.
    pub(crate) fn next(&mut self, random: &mut fastrand::Rng) -> Option<u64> {
        match self.keys {
            Keys::None => None,
            Keys::RoundRobin(count) => {
                let key = self.next;
                self.next = (key + 1) % u64::from(count);
                Some(key)
            }
            Keys::Uniform(count) => Some(self.forked(random).u64(0..u64::from(count))),
            Keys::Zipf(..) => {
                let sum = self.cumulative.last().copied().unwrap_or(0.0);
                let target = self.forked(random).f64() * sum;
                Some(self.cumulative.partition_point(|below| *below < target) as u64)
            }
            Keys::Sequential => {
                self.next += 1;
                let first = u64::from(self.producer).wrapping_mul(KEYS_PER_PRODUCER);
                Some(first.wrapping_add(self.next - 1))
            }
        }
    }

    fn forked(&mut self, random: &mut fastrand::Rng) -> &mut fastrand::Rng {
        self.random.get_or_insert_with(|| random.fork())
    }
}

impl FromStr for Keys {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        match words.as_slice() {
            ["none" | "NO_KEY"] => Ok(Self::None),
            ["round-robin", count] => Ok(Self::RoundRobin(cardinality(count)?)),
            // What the OpenMessaging Benchmark calls them: it has 10,000 keys.
            ["KEY_ROUND_ROBIN"] => Ok(Self::RoundRobin(10_000)),
            ["RANDOM_NANO"] => Ok(Self::Uniform(10_000)),
            ["uniform", count] => Ok(Self::Uniform(cardinality(count)?)),
            ["zipf", exponent, count] => {
                let exponent = units::quantity(exponent)?;
                Ok(Self::Zipf(cardinality(count)?, exponent))
            }
            ["sequential"] => Ok(Self::Sequential),
            _ => bail!(
                "'{text}' is not a key distribution: none, 'round-robin N', 'uniform N', \
                 'zipf S N' or sequential"
            ),
        }
    }
}

fn cardinality(text: &str) -> Result<u32> {
    let count = units::whole(text)?;
    if !(1..=CARDINALITY_MAX).contains(&count) {
        bail!("between 1 and {CARDINALITY_MAX} keys");
    }
    Ok(u32::try_from(count).unwrap_or(u32::MAX))
}

impl fmt::Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => write!(f, "none"),
            Self::RoundRobin(count) => write!(f, "round-robin {count}"),
            Self::Uniform(count) => write!(f, "uniform {count}"),
            Self::Zipf(count, exponent) => write!(f, "zipf {exponent} {count}"),
            Self::Sequential => write!(f, "sequential"),
        }
    }
}

impl TryFrom<String> for Keys {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Self> {
        text.parse()
    }
}

impl From<Keys> for String {
    fn from(keys: Keys) -> Self {
        keys.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn producers_share_no_sequential_key() {
        let mut random = fastrand::Rng::with_seed(1);
        let keys = [0, 1].map(|producer| {
            let mut source = KeySource::new(Keys::Sequential, producer);
            [(); 2].map(|()| source.next(&mut random).unwrap())
        });
        assert_eq!(keys, [[0, 1], [KEYS_PER_PRODUCER, KEYS_PER_PRODUCER + 1]]);
    }

    #[test]
    fn valid_texts_round_trip_and_invalid_ones_are_rejected() {
        for text in [
            "none",
            "round-robin 7",
            "uniform 10",
            "zipf 1.1 1000",
            "sequential",
        ] {
            assert_eq!(text.parse::<Keys>().unwrap().to_string(), text);
        }
        for text in ["", "uniform 0", "zipf 1", "uniform 2M", "hot"] {
            assert!(text.parse::<Keys>().is_err(), "{text}");
        }
    }

    #[test]
    fn producers_of_a_thread_share_the_zipf_table() {
        let [first, second, other] = [1.0, 1.0, 2.0].map(|s| KeySource::new(Keys::Zipf(2, s), 0));
        assert!(Rc::ptr_eq(&first.cumulative, &second.cumulative));
        assert_eq!(*first.cumulative, [1.0, 1.5]);
        assert_eq!(*other.cumulative, [1.0, 1.25]);
    }

    /// Producers' seeds differ only in a few bits, from bit 32 on.
    #[test]
    fn uniform_keys_are_independent_between_producers() {
        let keys_of = |producer: u64| -> Vec<u64> {
            let mut source = KeySource::new(Keys::Uniform(16), 0);
            let mut random = fastrand::Rng::with_seed(1 ^ (producer << 32));
            (0..16_000)
                .filter_map(|_| source.next(&mut random))
                .collect()
        };
        let first = keys_of(0);
        for producer in [1, 2, 3, 64, 199] {
            let mut differences = [0; 16];
            for (one, other) in first.iter().zip(keys_of(producer)) {
                differences[usize::try_from((16 + one - other) % 16).unwrap()] += 1;
            }
            let is_even = differences.iter().all(|count| (870..1130).contains(count));
            assert!(is_even, "{producer}: {differences:?}");
        }
    }

    #[test]
    fn zipf_prefers_the_first_keys() {
        let mut source = KeySource::new(Keys::Zipf(100, 1.0), 0);
        let mut random = fastrand::Rng::with_seed(1);
        let mut counts = [0_u32; 100];
        for _ in 0..100_000 {
            counts[usize::try_from(source.next(&mut random).unwrap()).unwrap()] += 1;
        }
        let ratio = f64::from(counts[0]) / f64::from(counts[9]);
        assert!((9.0..11.0).contains(&ratio), "{ratio}");
    }
}
