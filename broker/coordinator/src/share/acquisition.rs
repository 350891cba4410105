//! What one fetch acquires from one share partition, and how records that keep failing are
//! throttled. Pure.
//!
//! The records that were first acquired together form an in-flight batch. From half of the delivery
//! limit on, each attempt delivers half as much of that batch, and the last attempt a single record,
//! so that a poison record does not cause its neighbours to be archived.

use std::collections::BTreeMap;
use std::ops::Range;

use config::share_groups::DeliveryRules;
use protocol::messages::AcquiredRecords;

/// A record with fewer deliveries is never throttled.
const THROTTLED_FROM_MIN: i16 = 2;

/// The records that one fetch has acquired from one partition.
#[derive(Debug, Default)]
pub struct Acquisition {
    pub records: Vec<AcquiredRecords>,
    count: i64,
    /// The limit of `count`, once the fetch has reached a throttled record.
    count_max: Option<i64>,
    /// The first offset of the last in-flight batch that this fetch began.
    begun_batch: Option<i64>,
}

impl Acquisition {
    pub(super) fn is_throttled(&self) -> bool {
        self.count_max.is_some()
    }

    pub(super) fn is_full(&self) -> bool {
        self.count_max.is_some_and(|max| self.count >= max)
    }

    /// Returns how many records of an in-flight batch with this delivery count may be added.
    pub(super) fn throttle(
        &mut self,
        in_flight: &Range<i64>,
        deliveries: i16,
        rules: &DeliveryRules,
    ) -> i64 {
        let throttled_from = ((rules.deliveries_max + 1) / 2).max(THROTTLED_FROM_MIN);
        if deliveries >= throttled_from {
            if deliveries >= rules.deliveries_max - 1 {
                self.count_max = Some(1);
            } else if self.count_max.is_none() {
                let halvings = deliveries - throttled_from + 1;
                self.count_max = Some(((in_flight.end - in_flight.start) >> halvings).max(1));
            }
        }
        let first = self.records.first();
        let has_other_batch = first.is_some_and(|first| first.first_offset < in_flight.start);
        match self.count_max {
            None => i64::MAX,
            Some(_) if has_other_batch => 0,
            Some(max) => max - self.count,
        }
    }

    /// Adds offsets of an in-flight batch. A range of the response stays within one such batch.
    pub(super) fn add(
        &mut self,
        in_flight: &Range<i64>,
        offsets: &Range<i64>,
        delivery_count: i16,
    ) {
        let is_continued = |previous: &mut AcquiredRecords| {
            (previous.last_offset + 1, previous.delivery_count) == (offsets.start, delivery_count)
                && previous.first_offset >= in_flight.start
        };
        let previous = self.records.pop_if(is_continued);
        self.records.push(AcquiredRecords {
            first_offset: previous.map_or(offsets.start, |previous| previous.first_offset),
            last_offset: offsets.end - 1,
            delivery_count,
        });
        self.count += offsets.end - offsets.start;
    }
}

/// The end offsets of a share partition's in-flight batches, by their first offsets.
#[derive(Debug, Default)]
pub(super) struct InFlightBatches(BTreeMap<i64, i64>);

impl InFlightBatches {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn insert(&mut self, offsets: &Range<i64>) {
        self.0.insert(offsets.start, offsets.end);
    }

    /// Returns the in-flight batch of `offsets`. New offsets join the batch that the fetch began,
    /// until that has `batch_size` offsets.
    pub(super) fn find_or_add(
        &mut self,
        offsets: &Range<i64>,
        acquisition: &mut Acquisition,
        batch_size: i64,
    ) -> Range<i64> {
        let first = match self.0.range(..=offsets.start).next_back() {
            Some((&first, &end)) if offsets.start < end => return first..end,
            Some((&first, _))
                if acquisition.begun_batch == Some(first) && offsets.start - first < batch_size =>
            {
                first
            }
            Some(_) | None => offsets.start,
        };
        acquisition.begun_batch = Some(first);
        self.0.insert(first, offsets.end);
        first..offsets.end
    }

    pub(super) fn remove_before(&mut self, offset: i64) {
        while let Some(first) = self.0.first_entry()
            && *first.get() <= offset
        {
            first.remove();
        }
    }
}
