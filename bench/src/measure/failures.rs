//! Counts errors by their message. Pure.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of distinct messages that are kept. Further ones only add to the total.
const MESSAGES_MAX: usize = 20;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Failures {
    pub(crate) by_message: BTreeMap<String, u64>,
    pub(crate) total: u64,
}

impl Failures {
    pub(crate) fn add(&mut self, why: &impl fmt::Display) {
        self.count(why.to_string(), 1);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (why, count) in &other.by_message {
            self.count(why.clone(), *count);
        }
        let listed: u64 = other.by_message.values().sum();
        self.total += other.total - listed;
    }

    fn count(&mut self, why: String, count: u64) {
        self.total += count;
        if self.by_message.len() < MESSAGES_MAX || self.by_message.contains_key(&why) {
            *self.by_message.entry(why).or_insert(0) += count;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_counted_and_only_a_few_are_spelled_out() {
        let mut failures = Failures::default();
        for number in 0..1000 {
            failures.add(&format!("failure {}", number % 50));
        }
        let mut merged = Failures::default();
        merged.merge(&failures);
        merged.merge(&failures);
        assert_eq!(
            (merged.total, merged.by_message.len()),
            (2000, MESSAGES_MAX)
        );
        assert_eq!(merged.by_message["failure 0"], 40);
    }
}
