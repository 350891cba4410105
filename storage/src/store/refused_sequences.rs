//! Keeps a refused producer's batches in order when the producer state has room again. Pure.
//!
//! A producer whose state was evicted goes on at any sequence, with several batches in flight. If the first is refused and
//! the second appended, the retry of the first is out of order, and its records are lost. So after a refusal, a log takes
//! such a batch only when it comes again, and no earlier one has come in between. Clients retry in order, so it is then
//! the first. This stays true when entries are forgotten, which only costs a retry.

use std::hash::BuildHasher as _;

use foldhash::HashMap;
use foldhash::quality::FixedState;
use protocol::partition_id::PartitionId;
use protocol::records::BatchHeader;

const ENTRIES_MAX: usize = 50_000;

/// A hash of a producer, its epoch and a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Sender(u64);

impl Sender {
    pub(super) fn new(id: PartitionId, batch: &BatchHeader) -> Self {
        Self(FixedState::default().hash_one((id, batch.producer_id, batch.producer_epoch)))
    }
}

/// The earliest refused sequence of each sender.
#[derive(Debug, Default)]
pub(super) struct RefusedSequences(HashMap<Sender, i32>);

impl RefusedSequences {
    pub(super) fn refuse(&mut self, sender: Sender, sequence: i32) {
        if self.0.len() >= ENTRIES_MAX {
            self.0.clear();
        }
        let earliest = self.0.entry(sender).or_insert(sequence);
        if precedes(sequence, *earliest) {
            *earliest = sequence;
        }
    }

    /// Whether no refused batch of the sender can precede this one. Otherwise it counts as refused too.
    pub(super) fn is_next(&mut self, sender: Sender, sequence: i32) -> bool {
        let is_next = match self.0.get(&sender) {
            Some(earliest) if !precedes(sequence, *earliest) => sequence == *earliest,
            Some(_) | None => sequence == 0,
        };
        if is_next {
            self.0.remove(&sender);
        } else {
            self.refuse(sender, sequence);
        }
        is_next
    }
}

/// Sequences wrap after `i32::MAX`.
fn precedes(sequence: i32, other: i32) -> bool {
    (1..=i32::MAX / 2).contains(&(other.wrapping_sub(sequence) & i32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SENDER: Sender = Sender(u64::MAX);

    #[test]
    fn only_the_earliest_refused_batch_is_next() {
        for [first, second] in [[0, 5], [7, 8], [i32::MAX, 0]] {
            let mut refused = RefusedSequences::default();
            refused.refuse(SENDER, first);
            refused.refuse(SENDER, second);
            assert!(!refused.is_next(SENDER, second));
            assert!(refused.is_next(SENDER, first));
        }
    }

    #[test]
    fn a_forgotten_refusal_costs_a_retry() {
        let mut refused = RefusedSequences::default();
        refused.refuse(SENDER, 7);
        for other in 0..ENTRIES_MAX as u64 {
            refused.refuse(Sender(other), 0);
        }
        assert!(refused.0.len() <= ENTRIES_MAX);
        let are_next = [8, 7, 8, 7].map(|sequence| refused.is_next(SENDER, sequence));
        assert_eq!(are_next, [false, false, false, true]);
    }
}
