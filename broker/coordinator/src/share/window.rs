//! The in-flight records of a share partition: which member holds each, and its delivery count.
//! Pure.
//!
//! All offsets before the start offset are finished, and no offset from the end offset on has been
//! read. Between them are spans, each a maximal range of offsets with the same state. A change
//! takes effect immediately and is queued for the next write.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use config::share_groups::DeliveryRules;
use protocol::error_code::ErrorCode;

use crate::share::acknowledgement::{AcknowledgeType, Acknowledgements};
use crate::share::acquisition::{Acquisition, InFlightBatches};
use crate::share::dead_letter::{Cause, DeadLetter};
use crate::share::state::{
    ACKNOWLEDGED, ARCHIVED, ARCHIVING, AVAILABLE, State, StateBatch, combine_batches,
};

/// The holder of a lock: a member in one of its sessions. The member may acknowledge records from
/// any of its sessions, but closing a session releases only that session's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub member: Arc<str>,
    pub session: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum RecordState {
    Available,
    Locked(Holder, Duration),
    /// Waits to be written to the dead-letter topic. The cause is not persisted, so a loaded record
    /// has none.
    Archiving(Option<Cause>),
    /// Acknowledged or archived.
    Finished(i8),
}

impl RecordState {
    fn undeliverable(cause: Cause, rules: &DeliveryRules) -> Self {
        if rules.has_dead_letter_topic {
            Self::Archiving(Some(cause))
        } else {
            Self::Finished(ARCHIVED)
        }
    }

    fn is_archiving(&self) -> bool {
        matches!(self, Self::Archiving(_))
    }

    fn persisted(&self) -> i8 {
        match self {
            Self::Available | Self::Locked(..) => AVAILABLE,
            Self::Archiving(_) => ARCHIVING,
            Self::Finished(state) => *state,
        }
    }
}

#[derive(Clone, Debug)]
struct Span {
    end: i64,
    record_state: RecordState,
    deliveries: i16,
}

/// Limits what one fetch may still acquire.
#[derive(Clone, Debug)]
pub struct AcquireLimits {
    pub holder: Holder,
    pub records: i64,
    /// Whether `records` is a strict limit, even if that splits a record batch (KIP-1206).
    pub is_exact: bool,
    /// Unless `is_exact`, an in-flight batch ends with the record batch that reaches this size.
    pub batch_size: i64,
}

#[derive(Debug, Default)]
pub struct Window {
    start: i64,
    end: i64,
    log_start: i64,
    /// Contiguous spans, keyed by their first offset.
    spans: BTreeMap<i64, Span>,
    in_flight: InFlightBatches,
    /// The changes since the last write.
    changes: Vec<StateBatch>,
    is_changed: bool,
    /// The number of offsets in the state `Archiving`.
    archiving: i64,
}

impl Window {
    /// Restores a window. Offsets between the batches were never acknowledged, so they are
    /// available.
    pub fn new(start: i64, batches: &[StateBatch]) -> Self {
        let mut window = Self {
            start,
            end: start,
            ..Self::default()
        };
        for batch in combine_batches(batches, start) {
            let record_state = match batch.delivery_state {
                ..ACKNOWLEDGED => RecordState::Available,
                ACKNOWLEDGED => RecordState::Finished(ACKNOWLEDGED),
                ARCHIVING => RecordState::Archiving(None),
                ARCHIVED.. => RecordState::Finished(ARCHIVED),
            };
            let offsets = batch.first_offset..batch.last_offset + 1;
            window.extend(offsets.end);
            window.in_flight.insert(&offsets);
            window.set(offsets, record_state, batch.delivery_count);
        }
        window
    }

    /// Returns the next fetch offset, or `None` if the window is full and has nothing to redeliver.
    pub fn next_offset(&self, rules: &DeliveryRules) -> Option<i64> {
        let room_end = self.room_end(rules);
        let mut available = self
            .spans
            .iter()
            .filter(|(_, span)| span.record_state == RecordState::Available);
        let next_available =
            available.find(|(first, span)| span.deliveries > 0 || **first < room_end);
        next_available
            .map(|(first, _)| *first)
            .or_else(|| (self.end < room_end).then_some(self.end))
    }

    /// Locks the available records of one record batch and adds them to `acquisition`. Returns false
    /// if the fetch should stop acquiring from this partition.
    pub fn acquire(
        &mut self,
        batch: &Range<i64>,
        acquire_limits: &mut AcquireLimits,
        acquisition: &mut Acquisition,
        rules: &DeliveryRules,
        now: Duration,
    ) -> bool {
        let room_end = self.room_end(rules);
        let takes_new = batch.start < room_end && !acquisition.is_throttled();
        if acquire_limits.records <= 0 || (batch.start >= self.end && !takes_new) {
            return false;
        }
        self.extend(batch.end);
        for (offsets, deliveries) in self.find(batch, |record_state| {
            *record_state == RecordState::Available
        }) {
            let room = if deliveries == 0 {
                room_end - offsets.start
            } else {
                i64::MAX
            };
            if room <= 0 || (deliveries == 0 && acquisition.is_throttled()) {
                continue;
            }
            let (records_max, batch_size) = if acquire_limits.is_exact {
                (acquire_limits.records.min(room), i64::MAX)
            } else {
                (i64::MAX, acquire_limits.batch_size)
            };
            let in_flight = self
                .in_flight
                .find_or_add(&offsets, acquisition, batch_size);
            let records_max = records_max.min(acquisition.throttle(&in_flight, deliveries, rules));
            if records_max <= 0 {
                return false;
            }
            let taken = offsets.start..offsets.end.min(offsets.start.saturating_add(records_max));
            let delivery_count = deliveries.saturating_add(1);
            acquisition.add(&in_flight, &taken, delivery_count);
            acquire_limits.records -= taken.end - taken.start;
            self.set(
                taken,
                RecordState::Locked(acquire_limits.holder.clone(), now + rules.lock_time),
                delivery_count,
            );
        }
        acquire_limits.records > 0 && !acquisition.is_full()
    }

    /// Archives the available offsets before the log start offset. Locked ones stay with their
    /// members.
    pub fn archive_deleted(&mut self, log_start: i64) {
        self.log_start = log_start;
        self.archive_gap(&(0..log_start));
    }

    /// Archives offsets that have no deliverable record: compacted, deleted, aborted, or control
    /// records.
    pub fn archive_gap(&mut self, offsets: &Range<i64>) {
        if offsets.start.max(self.start) < offsets.end {
            self.extend(offsets.end);
            for (offsets, deliveries) in self.find(offsets, |record_state| {
                *record_state == RecordState::Available
            }) {
                self.transition(offsets, RecordState::Finished(ARCHIVED), deliveries);
            }
        }
    }

    /// Applies all acknowledgements or none. Offsets before the start offset are already finished,
    /// and acknowledging them again is harmless.
    ///
    /// # Errors
    /// `INVALID_RECORD_STATE` if the member has not acquired an offset or may not renew it, and
    /// `INVALID_REQUEST` for an offset past the in-flight records.
    pub fn acknowledge(
        &mut self,
        member: &str,
        all: &Acknowledgements,
        rules: &DeliveryRules,
        now: Duration,
    ) -> Result<(), ErrorCode> {
        let is_foreign = |record_state: &RecordState| match record_state {
            RecordState::Locked(holder, _) => *holder.member != *member,
            RecordState::Available | RecordState::Archiving(_) | RecordState::Finished(_) => true,
        };
        for (offsets, acknowledge_type) in all {
            if offsets.end > self.end {
                return Err(if self.spans.is_empty() {
                    ErrorCode::InvalidRecordState
                } else {
                    ErrorCode::InvalidRequest
                });
            }
            let is_refused = *acknowledge_type == AcknowledgeType::Renew && !rules.may_renew;
            if (is_refused && offsets.end > self.start)
                || !self.find(offsets, is_foreign).is_empty()
            {
                return Err(ErrorCode::InvalidRecordState);
            }
        }
        for (offsets, acknowledge_type) in all {
            for (offsets, deliveries) in self.find(offsets, |_| true) {
                match acknowledge_type {
                    AcknowledgeType::Accept => {
                        self.transition(offsets, RecordState::Finished(ACKNOWLEDGED), deliveries);
                    }
                    AcknowledgeType::Gap => {
                        self.transition(offsets, RecordState::Finished(ARCHIVED), deliveries);
                    }
                    AcknowledgeType::Reject => {
                        let rejected = RecordState::undeliverable(Cause::Rejected, rules);
                        self.transition(offsets, rejected, deliveries);
                    }
                    AcknowledgeType::Release => self.release(offsets, deliveries, rules),
                    AcknowledgeType::Renew => self.renew(offsets, now + rules.lock_time),
                }
            }
        }
        Ok(())
    }

    /// Releases the locks for whose holder and deadline `should_release` returns true. Their delivery
    /// counts are kept.
    pub fn unlock(
        &mut self,
        rules: &DeliveryRules,
        should_release: impl Fn(&Holder, Duration) -> bool,
    ) {
        let should_release = |record_state: &RecordState| match record_state {
            RecordState::Locked(holder, until) => should_release(holder, *until),
            RecordState::Available | RecordState::Archiving(_) | RecordState::Finished(_) => false,
        };
        for (offsets, deliveries) in self.find(&(self.start..self.end), should_release) {
            self.release(offsets, deliveries, rules);
        }
    }

    /// Returns when the earliest lock expires.
    pub fn next_deadline(&self) -> Option<Duration> {
        self.spans
            .values()
            .filter_map(|span| match span.record_state {
                RecordState::Locked(_, until) => Some(until),
                RecordState::Available | RecordState::Archiving(_) | RecordState::Finished(_) => {
                    None
                }
            })
            .min()
    }

    pub fn has_dead_letters(&self) -> bool {
        self.archiving > 0
    }

    /// Returns the first records that wait to be written to the dead-letter topic.
    pub fn dead_letters(&self, rules: &DeliveryRules, count_max: usize) -> Vec<DeadLetter> {
        let of_spans = self.spans.iter().filter_map(|(first, span)| {
            let RecordState::Archiving(cause) = span.record_state else {
                return None;
            };
            let likely_cause = if span.deliveries < rules.deliveries_max {
                Cause::Rejected
            } else {
                Cause::DeliveryLimit
            };
            Some((*first..span.end).map(move |offset| DeadLetter {
                offset,
                delivery_count: span.deliveries,
                cause: cause.unwrap_or(likely_cause),
            }))
        });
        of_spans.flatten().take(count_max).collect()
    }

    /// Archives records that [`Self::dead_letters`] has returned.
    pub fn archive(&mut self, letters: &[DeadLetter]) {
        for run in letters.chunk_by(|letter, next| letter.offset + 1 == next.offset) {
            let offsets = run[0].offset..run[run.len() - 1].offset + 1;
            for (offsets, deliveries) in self.find(&offsets, RecordState::is_archiving) {
                self.archiving -= offsets.end - offsets.start;
                self.transition(offsets, RecordState::Finished(ARCHIVED), deliveries);
            }
        }
    }

    pub fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// Takes the changes to persist. The caller fills in the epochs.
    pub fn take_changes(&mut self) -> State {
        self.is_changed = false;
        let finished = self
            .spans
            .iter()
            .filter(|(_, span)| matches!(span.record_state, RecordState::Finished(_)));
        let finished: i64 = finished.map(|(first, span)| span.end - first).sum();
        State {
            start_offset: self.start,
            delivery_complete_count: i32::try_from(finished).unwrap_or(i32::MAX),
            batches: combine_batches(&std::mem::take(&mut self.changes), self.start),
            ..State::default()
        }
    }

    /// Returns the first offset beyond the limit of record locks. Deleted records do not count, unless
    /// dead letters are waiting or entries have accumulated behind them, which only this limit bounds.
    fn room_end(&self, rules: &DeliveryRules) -> i64 {
        let entries = self.spans.len().max(self.in_flight.count());
        let has_many_entries = i64::try_from(entries).is_ok_and(|n| n > rules.locks_max);
        let first = if self.has_dead_letters() || has_many_entries {
            self.start
        } else {
            self.start.max(self.log_start)
        };
        first.saturating_add(rules.locks_max)
    }

    fn renew(&mut self, offsets: Range<i64>, until: Duration) {
        if let Some((_, span)) = self.spans.range(..=offsets.start).next_back()
            && let RecordState::Locked(holder, _) = &span.record_state
        {
            let renewed = RecordState::Locked(holder.clone(), until);
            let deliveries = span.deliveries;
            self.set(offsets, renewed, deliveries);
        }
    }

    fn release(&mut self, offsets: Range<i64>, deliveries: i16, rules: &DeliveryRules) {
        let record_state = if deliveries < rules.deliveries_max {
            RecordState::Available
        } else {
            RecordState::undeliverable(Cause::DeliveryLimit, rules)
        };
        self.transition(offsets, record_state, deliveries);
    }

    /// Applies a state change and queues it for the next write.
    fn transition(&mut self, offsets: Range<i64>, record_state: RecordState, delivery_count: i16) {
        self.is_changed = true;
        self.changes.push(StateBatch {
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
            delivery_state: record_state.persisted(),
            delivery_count,
        });
        self.set(offsets, record_state, delivery_count);
    }

    /// Returns the subranges of `offsets` whose state matches, with their delivery counts.
    fn find(
        &self,
        offsets: &Range<i64>,
        is_match: impl Fn(&RecordState) -> bool,
    ) -> Vec<(Range<i64>, i16)> {
        let spans = self
            .spans
            .range(..offsets.end)
            .rev()
            .take_while(|(_, span)| span.end > offsets.start);
        let matching = spans.filter(|(_, span)| is_match(&span.record_state));
        let mut found: Vec<_> = matching
            .map(|(first, span)| {
                (
                    offsets.start.max(*first)..offsets.end.min(span.end),
                    span.deliveries,
                )
            })
            .collect();
        found.reverse();
        found
    }

    fn extend(&mut self, end: i64) {
        if end > self.end {
            let first = std::mem::replace(&mut self.end, end);
            self.set(first..end, RecordState::Available, 0);
        }
    }

    /// Sets the state of offsets that lie within one span or directly after the last. Merges equal
    /// neighbours, and advances the start offset past finished spans.
    fn set(
        &mut self,
        Range { start, mut end }: Range<i64>,
        record_state: RecordState,
        deliveries: i16,
    ) {
        if record_state.is_archiving() {
            self.archiving += end - start;
        }
        for at in [end, start] {
            if let Some((_, span)) = self.spans.range_mut(..at).next_back()
                && span.end > at
            {
                let following = span.clone();
                span.end = at;
                self.spans.insert(at, following);
            }
        }
        self.spans.remove(&start);
        let has_same_state =
            |span: &Span| span.record_state == record_state && span.deliveries == deliveries;
        if self.spans.get(&end).is_some_and(has_same_state) {
            end = self
                .spans
                .remove(&end)
                .map_or(end, |following| following.end);
        }
        let before = self
            .spans
            .range(..start)
            .next_back()
            .filter(|(_, span)| has_same_state(span));
        self.spans.insert(
            before.map_or(start, |(first, _)| *first),
            Span {
                end,
                record_state,
                deliveries,
            },
        );
        while let Some(first) = self.spans.first_entry()
            && matches!(first.get().record_state, RecordState::Finished(_))
        {
            self.start = first.remove().end;
        }
        self.in_flight.remove_before(self.start);
        let first = self.spans.first_key_value().map(|(first, _)| *first);
        assert_eq!(
            first.unwrap_or(self.end),
            self.start,
            "the spans begin at the start offset"
        );
    }
}
