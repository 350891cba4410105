//! The ledger of all records: which were acknowledged to producers, and which consumers received.
//! Pure.
//!
//! Records are numbered from 0 per producer and partition, so a few ranges describe them all.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A set of numbers, stored as half-open ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ranges(Vec<(u64, u64)>);

impl Ranges {
    /// Adds a number. Returns false if it was already present.
    #[inline]
    pub(crate) fn insert(&mut self, number: u64) -> bool {
        match self.0.last_mut() {
            Some((_, end)) if *end == number => {
                *end += 1;
                true
            }
            Some((_, end)) if number > *end => {
                self.0.push((number, number + 1));
                true
            }
            None => {
                self.0.push((number, number + 1));
                true
            }
            Some(_) => self.insert_below(number),
        }
    }

    fn insert_below(&mut self, number: u64) -> bool {
        let index = self.0.partition_point(|(start, _)| *start <= number);
        if index > 0 && self.0[index - 1].1 > number {
            return false;
        }
        let joins_before = index > 0 && self.0[index - 1].1 == number;
        let joins_after = self
            .0
            .get(index)
            .is_some_and(|(start, _)| *start == number + 1);
        match (joins_before, joins_after) {
            (true, true) => {
                let (_, end) = self.0.remove(index);
                self.0[index - 1].1 = end;
            }
            (true, false) => self.0[index - 1].1 += 1,
            (false, true) => self.0[index].0 = number,
            (false, false) => self.0.insert(index, (number, number + 1)),
        }
        true
    }

    /// Adds a range of numbers that are not present yet.
    pub(crate) fn extend(&mut self, start: u64, end: u64) {
        match self.0.last_mut() {
            Some((_, last)) if *last == start => *last = end,
            Some((_, last)) if start < *last => {
                for number in start..end {
                    self.insert(number);
                }
            }
            Some(_) | None => self.0.push((start, end)),
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.0.iter().map(|(start, end)| end - start).sum()
    }

    /// How many of these numbers are not in `other`.
    pub(crate) fn missing_in(&self, other: &Self) -> u64 {
        let mut missing = 0;
        let mut others = other.0.iter().peekable();
        for (start, end) in &self.0 {
            let mut at = *start;
            while at < *end {
                while others.next_if(|(_, other_end)| *other_end <= at).is_some() {}
                match others.peek() {
                    Some((other_start, other_end)) if *other_start < *end => {
                        missing += other_start.saturating_sub(at);
                        at = (*other_end).min(*end);
                    }
                    Some(_) | None => {
                        missing += end - at;
                        at = *end;
                    }
                }
            }
        }
        missing
    }

    pub(crate) fn common_with(&self, other: &Self) -> u64 {
        self.len() - self.missing_in(other)
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (start, end) in &other.0 {
            self.extend(*start, *end);
        }
    }
}

/// A producer, and the index of a partition among all partitions of the run.
pub(crate) type Route = (u32, usize);

/// One producer's acknowledged and aborted records in one partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ProducedRecords {
    pub(crate) acked: Ranges,
    pub(crate) aborted: Ranges,
}

/// The records that one subscription received from one producer in one partition.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ConsumedRecords {
    numbers: Ranges,
    highest: Option<u64>,
    pub(crate) duplicates: u64,
    pub(crate) out_of_order: u64,
}

impl ConsumedRecords {
    /// Registers a received record. Returns false for a duplicate.
    #[inline]
    pub(crate) fn register(&mut self, number: u64) -> bool {
        if !self.numbers.insert(number) {
            self.duplicates += 1;
            return false;
        }
        if self.highest.is_some_and(|highest| number < highest) {
            self.out_of_order += 1;
        }
        self.highest = Some(self.highest.map_or(number, |highest| highest.max(number)));
        true
    }

    /// Registers `count` consecutive records, at least one. Returns how many were not duplicates.
    pub(crate) fn register_all(&mut self, first: u64, count: u32) -> usize {
        let end = first + u64::from(count);
        if self.highest >= Some(first) {
            return (first..end).filter(|number| self.register(*number)).count();
        }
        self.numbers.extend(first, end);
        self.highest = Some(end - 1);
        count as usize
    }

    /// Adds the records that another member of the subscription received.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.duplicates += other.duplicates + self.numbers.common_with(&other.numbers);
        self.out_of_order += other.out_of_order;
        self.numbers.merge(&other.numbers);
        self.highest = self.highest.max(other.highest);
    }
}

pub(crate) type Produced = BTreeMap<Route, ProducedRecords>;
/// By subscription.
pub(crate) type Consumed = BTreeMap<u32, BTreeMap<Route, ConsumedRecords>>;

/// The result of comparing produced and consumed records.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DeliveryCheck {
    pub(crate) acked: u64,
    /// Distinct records, summed over the subscriptions.
    pub(crate) received: u64,
    /// Acknowledged, but a subscription never got them.
    pub(crate) lost: u64,
    pub(crate) duplicated: u64,
    pub(crate) out_of_order: u64,
    /// Received although their transaction was aborted.
    pub(crate) aborted_seen: u64,
    /// Received but never acknowledged: the broker stored them, but could not confirm it.
    pub(crate) unconfirmed: u64,
    pub(crate) corrupt: u64,
}

impl DeliveryCheck {
    /// Compares both sides of the ledger. `complete` means that consumers were expected to read
    /// everything.
    pub(crate) fn new(produced: &Produced, consumed: &Consumed, complete: bool) -> Self {
        let nothing = ConsumedRecords::default();
        let mut delivery = Self::default();
        for produced_records in produced.values() {
            delivery.acked += produced_records.acked.len();
        }
        for by_route in consumed.values() {
            for (route, produced_records) in produced {
                let consumed_records = by_route.get(route).unwrap_or(&nothing);
                if complete {
                    delivery.lost += produced_records.acked.missing_in(&consumed_records.numbers);
                }
                delivery.aborted_seen += produced_records
                    .aborted
                    .common_with(&consumed_records.numbers);
            }
            for (route, consumed_records) in by_route {
                delivery.received += consumed_records.numbers.len();
                delivery.duplicated += consumed_records.duplicates;
                delivery.out_of_order += consumed_records.out_of_order;
                delivery.unconfirmed += match produced.get(route) {
                    Some(produced_records) => {
                        consumed_records.numbers.missing_in(&produced_records.acked)
                            - produced_records
                                .aborted
                                .common_with(&consumed_records.numbers)
                    }
                    None => consumed_records.numbers.len(),
                };
            }
        }
        delivery
    }

    /// Whether the broker violated a delivery guarantee.
    pub(crate) fn is_violated(&self, duplicates_allowed: bool) -> bool {
        let violations = self.lost + self.out_of_order + self.aborted_seen + self.corrupt;
        violations > 0 || (self.duplicated > 0 && !duplicates_allowed)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn ranges(numbers: &[u64]) -> (Ranges, BTreeSet<u64>) {
        let (mut ranges, mut set) = (Ranges::default(), BTreeSet::new());
        for number in numbers {
            assert_eq!(ranges.insert(*number), set.insert(*number), "{number}");
        }
        (ranges, set)
    }

    proptest! {
        #[test]
        fn ranges_are_sets(
            first in prop::collection::vec(0..60_u64, 0..80),
            second in prop::collection::vec(0..60_u64, 0..80),
        ) {
            let (mut first, mut first_set) = ranges(&first);
            let (second, second_set) = ranges(&second);
            prop_assert_eq!(first.len(), first_set.len() as u64);
            let missing = first_set.difference(&second_set).count() as u64;
            prop_assert_eq!(first.missing_in(&second), missing);
            prop_assert!(first.0.windows(2).all(|pair| pair[0].1 < pair[1].0));
            first.merge(&second);
            first_set.extend(second_set);
            prop_assert_eq!(first.len(), first_set.len() as u64);
        }
    }

    fn produced_records(numbers: std::ops::Range<u64>) -> Produced {
        let mut produced_records = ProducedRecords::default();
        produced_records.acked.extend(numbers.start, numbers.end);
        [((0, 0), produced_records)].into()
    }

    fn received(numbers: &[u64]) -> Consumed {
        let mut consumed_records = ConsumedRecords::default();
        for number in numbers {
            consumed_records.register(*number);
        }
        [(0, [((0, 0), consumed_records)].into())].into()
    }

    #[test]
    fn each_kind_of_violation_is_counted_separately() {
        let produced = produced_records(0..5);
        let delivery = |numbers: &[u64]| DeliveryCheck::new(&produced, &received(numbers), true);
        assert!(!delivery(&[0, 1, 2, 3, 4]).is_violated(false));
        assert_eq!(delivery(&[0, 1, 3, 4]).lost, 1);
        assert_eq!(delivery(&[0, 1, 2, 2, 3, 4]).duplicated, 1);
        let reordered = delivery(&[0, 2, 1, 3, 4]);
        assert_eq!((reordered.out_of_order, reordered.lost), (1, 0));
        let more = delivery(&[0, 1, 2, 3, 4, 5, 6]);
        assert_eq!((more.unconfirmed, more.is_violated(false)), (2, false));
        assert!(!delivery(&[0, 1, 2, 2, 3, 4]).is_violated(true));
    }

    #[test]
    fn aborted_records_must_not_be_seen() {
        let mut produced = produced_records(0..3);
        produced.values_mut().next().unwrap().aborted.extend(3, 5);
        let delivery = DeliveryCheck::new(&produced, &received(&[0, 1, 2, 4]), true);
        assert_eq!((delivery.aborted_seen, delivery.unconfirmed), (1, 0));
        assert!(delivery.is_violated(true));
    }

    #[test]
    fn a_record_that_two_members_received_is_a_duplicate() {
        let (mut first, mut second) = (ConsumedRecords::default(), ConsumedRecords::default());
        for number in 0..10 {
            first.register(number);
        }
        for number in 8..12 {
            second.register(number);
        }
        first.merge(&second);
        assert_eq!((first.duplicates, first.numbers.len()), (2, 12));
    }
}
