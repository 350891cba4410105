//! The keys of the records. Pure.

use std::fmt;
use std::str::FromStr;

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

/// Draws keys.
#[derive(Debug)]
pub(crate) struct KeySource {
    keys: Keys,
    next: u64,
    /// The shares of a Zipf distribution, summed up.
    cumulative: Vec<f64>,
}

impl KeySource {
    pub(crate) fn new(keys: Keys) -> Self {
        let mut cumulative = Vec::new();
        if let Keys::Zipf(count, exponent) = keys {
            let mut sum = 0.0;
            for rank in 1..=count {
                sum += f64::from(rank).powf(-exponent);
                cumulative.push(sum);
            }
        }
        Self {
            keys,
            next: 0,
            cumulative,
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
            Keys::Uniform(count) => Some(random.u64(0..u64::from(count))),
            Keys::Zipf(..) => {
                let sum = self.cumulative.last().copied().unwrap_or(0.0);
                let target = random.f64() * sum;
                Some(self.cumulative.partition_point(|below| *below < target) as u64)
            }
            Keys::Sequential => {
                self.next += 1;
                Some(self.next - 1)
            }
        }
    }
}

impl FromStr for Keys {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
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
            _ => Err(format!(
                "'{text}' is no distribution of keys: none, 'round-robin N', 'uniform N', \
                 'zipf S N' or sequential"
            )),
        }
    }
}

fn cardinality(text: &str) -> Result<u32, String> {
    let count = units::whole(text)?;
    if !(1..=CARDINALITY_MAX).contains(&count) {
        return Err(format!("between 1 and {CARDINALITY_MAX} keys"));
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
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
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
    fn zipf_prefers_the_first_keys() {
        let mut source = KeySource::new(Keys::Zipf(100, 1.0));
        let mut random = fastrand::Rng::with_seed(1);
        let mut counts = [0_u32; 100];
        for _ in 0..100_000 {
            counts[usize::try_from(source.next(&mut random).unwrap()).unwrap()] += 1;
        }
        let ratio = f64::from(counts[0]) / f64::from(counts[9]);
        assert!((9.0..11.0).contains(&ratio), "{ratio}");
    }
}
