//! The offsets of a share partition that are in flight: who has each, and how often it was delivered. Pure.
//!
//! Everything before the start is finished, nothing from the end on was ever read. Between them lie spans, each as long as its
//! offsets agree. A change counts at once, and is noted for the next write.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::share_fetch_response::AcquiredRecords;

use super::acknowledgement::{Acknowledgements, Verdict};
use super::state::{ACKNOWLEDGED, ARCHIVED, AVAILABLE, State, StateBatch, combined};
use crate::config::share_groups::DeliveryRules;

/// A member in one of its sessions: it may acknowledge what it got in any, and the end of one frees only that one's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Holder {
    pub(crate) member: Arc<str>,
    pub(crate) session: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Standing {
    Available,
    Locked(Holder, Duration),
    /// Acknowledged or archived.
    Finished(i8),
}

#[derive(Clone, Debug)]
struct Span {
    end: i64,
    standing: Standing,
    deliveries: i16,
}

/// What one fetch may still take.
#[derive(Clone, Debug)]
pub(crate) struct Appetite {
    pub(crate) holder: Holder,
    pub(crate) records: i64,
    /// Not more than these records, also if a batch of the log is cut for it (KIP-1206).
    pub(crate) is_exact: bool,
    /// A range of acquired records ends at the first end of a log batch after so many.
    pub(crate) batch_size: i64,
}

#[derive(Debug, Default)]
pub(super) struct Window {
    start: i64,
    end: i64,
    /// By their first offsets, without a hole.
    spans: BTreeMap<i64, Span>,
    /// Since the last write.
    changes: Vec<StateBatch>,
    is_changed: bool,
}

impl Window {
    /// Offsets between the batches were never acknowledged: they are available.
    pub(super) fn new(start: i64, batches: &[StateBatch]) -> Self {
        let mut window = Self {
            start,
            end: start,
            ..Self::default()
        };
        for batch in combined(batches, start) {
            let standing = match batch.delivery_state {
                ..ACKNOWLEDGED => Standing::Available,
                state => Standing::Finished(state),
            };
            window.extend(batch.last_offset + 1);
            window.set(
                batch.first_offset..batch.last_offset + 1,
                standing,
                batch.delivery_count,
            );
        }
        window
    }

    /// Where a fetch reads; none while the window is full and nothing in it is to be delivered again.
    pub(super) fn next_offset(&self, rules: &DeliveryRules) -> Option<i64> {
        let room_end = self.start.saturating_add(rules.locks_max);
        let mut available = self
            .spans
            .iter()
            .filter(|(_, span)| span.standing == Standing::Available);
        let again = available.find(|(first, span)| span.deliveries > 0 || **first < room_end);
        again
            .map(|(first, _)| *first)
            .or_else(|| (self.end < room_end).then_some(self.end))
    }

    /// Locks what is available of one batch of the log, and adds it to `acquired`; false when the fetch takes no more here.
    ///
    /// Records that have failed often come in ever smaller parts, and alone at last: a bad one takes no others with it.
    pub(super) fn acquire(
        &mut self,
        batch: &Range<i64>,
        appetite: &mut Appetite,
        acquired: &mut Vec<AcquiredRecords>,
        rules: &DeliveryRules,
        now: Duration,
    ) -> bool {
        let room_end = self.start.saturating_add(rules.locks_max);
        if appetite.records <= 0 || batch.start >= self.end.max(room_end) {
            return false;
        }
        self.extend(batch.end);
        let suspect_from = ((rules.deliveries_max + 1) / 2).max(2);
        for (offsets, deliveries) in self.find(batch, |it| *it == Standing::Available) {
            let is_suspect = deliveries >= suspect_from;
            let room = if deliveries == 0 {
                room_end - offsets.start
            } else {
                i64::MAX
            };
            let most = match is_suspect {
                true if !acquired.is_empty() => return false,
                true if deliveries >= rules.deliveries_max - 1 => 1,
                true => ((batch.end - batch.start) >> (deliveries - suspect_from + 1))
                    .clamp(1, appetite.records),
                false if appetite.is_exact => appetite.records.min(room),
                false if room <= 0 => 0,
                false => i64::MAX,
            };
            if most <= 0 {
                continue;
            }
            let taken = offsets.start..offsets.end.min(offsets.start.saturating_add(most));
            let delivery_count = deliveries.saturating_add(1);
            let goes_on = |it: &mut AcquiredRecords| {
                let has_room =
                    appetite.is_exact || taken.start - it.first_offset < appetite.batch_size;
                (it.last_offset + 1, it.delivery_count) == (taken.start, delivery_count) && has_room
            };
            let first_offset = acquired
                .pop_if(goes_on)
                .map_or(taken.start, |it| it.first_offset);
            acquired.push(AcquiredRecords {
                first_offset,
                last_offset: taken.end - 1,
                delivery_count,
            });
            appetite.records -= taken.end - taken.start;
            self.set(
                taken,
                Standing::Locked(appetite.holder.clone(), now + rules.lock_time),
                delivery_count,
            );
            if is_suspect {
                return false;
            }
        }
        appetite.records > 0
    }

    /// Archives offsets without a record for anybody: compacted, deleted, aborted, or those of markers.
    pub(super) fn pass_over(&mut self, offsets: &Range<i64>) {
        if offsets.start.max(self.start) < offsets.end {
            self.extend(offsets.end);
            for (offsets, deliveries) in self.find(offsets, |it| *it == Standing::Available) {
                self.settle(offsets, ARCHIVED, deliveries);
            }
        }
    }

    /// All of them count, or none. What lies before the start is finished, and saying it again does no harm.
    pub(super) fn acknowledge(
        &mut self,
        member: &str,
        all: &Acknowledgements,
        rules: &DeliveryRules,
        now: Duration,
    ) -> Result<(), ErrorCode> {
        let is_foreign =
            |it: &Standing| !matches!(it, Standing::Locked(holder, _) if *holder.member == *member);
        for (offsets, verdict) in all {
            if offsets.end > self.end {
                return Err(if self.spans.is_empty() {
                    ErrorCode::InvalidRecordState
                } else {
                    ErrorCode::InvalidRequest
                });
            } else if !self.find(offsets, is_foreign).is_empty()
                || (*verdict == Verdict::Renew && !rules.may_renew)
            {
                return Err(ErrorCode::InvalidRecordState);
            }
        }
        for (offsets, verdict) in all {
            for (offsets, deliveries) in self.find(offsets, |_| true) {
                match verdict {
                    Verdict::Accept => self.settle(offsets, ACKNOWLEDGED, deliveries),
                    Verdict::Reject => self.settle(offsets, ARCHIVED, deliveries),
                    Verdict::Release => self.give_back(offsets, deliveries, rules),
                    Verdict::Renew => self.renew(offsets, now + rules.lock_time),
                }
            }
        }
        Ok(())
    }

    /// Ends the locks that `is_over` says of, by holder and deadline; their deliveries count.
    pub(super) fn unlock(
        &mut self,
        rules: &DeliveryRules,
        is_over: impl Fn(&Holder, Duration) -> bool,
    ) {
        let is_over = |it: &Standing| matches!(it, Standing::Locked(holder, until) if is_over(holder, *until));
        for (offsets, deliveries) in self.find(&(self.start..self.end), is_over) {
            self.give_back(offsets, deliveries, rules);
        }
    }

    /// When the first lock runs out.
    pub(super) fn next_deadline(&self) -> Option<Duration> {
        self.spans
            .values()
            .filter_map(|span| match span.standing {
                Standing::Locked(_, until) => Some(until),
                Standing::Available | Standing::Finished(_) => None,
            })
            .min()
    }

    pub(super) fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// What is to be written, without its epochs.
    pub(super) fn take_changes(&mut self) -> State {
        self.is_changed = false;
        let finished = self
            .spans
            .iter()
            .filter(|(_, span)| matches!(span.standing, Standing::Finished(_)));
        let finished: i64 = finished.map(|(first, span)| span.end - first).sum();
        State {
            start_offset: self.start,
            finished: i32::try_from(finished).unwrap_or(i32::MAX),
            batches: combined(&std::mem::take(&mut self.changes), self.start),
            ..State::default()
        }
    }

    fn renew(&mut self, offsets: Range<i64>, until: Duration) {
        if let Some((
            _,
            Span {
                standing: Standing::Locked(holder, _),
                deliveries,
                ..
            },
        )) = self.spans.range(..=offsets.start).next_back()
        {
            self.set(
                offsets,
                Standing::Locked(holder.clone(), until),
                *deliveries,
            );
        }
    }

    fn give_back(&mut self, offsets: Range<i64>, deliveries: i16, rules: &DeliveryRules) {
        let state = if deliveries < rules.deliveries_max {
            AVAILABLE
        } else {
            ARCHIVED
        };
        self.settle(offsets, state, deliveries);
    }

    /// A change that is written.
    fn settle(&mut self, offsets: Range<i64>, delivery_state: i8, delivery_count: i16) {
        self.is_changed = true;
        self.changes.push(StateBatch {
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
            delivery_state,
            delivery_count,
        });
        let standing = if delivery_state == AVAILABLE {
            Standing::Available
        } else {
            Standing::Finished(delivery_state)
        };
        self.set(offsets, standing, delivery_count);
    }

    /// The parts of these offsets that stand so, with their deliveries.
    fn find(
        &self,
        offsets: &Range<i64>,
        is_meant: impl Fn(&Standing) -> bool,
    ) -> Vec<(Range<i64>, i16)> {
        let spans = self
            .spans
            .range(..offsets.end)
            .rev()
            .take_while(|(_, span)| span.end > offsets.start);
        let meant = spans.filter(|(_, span)| is_meant(&span.standing));
        let mut found: Vec<_> = meant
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
            self.set(first..end, Standing::Available, 0);
        }
    }

    /// For offsets within one span, or right behind the last. Neighbours that agree become one; the start moves over what is
    /// finished.
    fn set(&mut self, Range { start, mut end }: Range<i64>, standing: Standing, deliveries: i16) {
        for at in [end, start] {
            if let Some((_, span)) = self.spans.range_mut(..at).next_back()
                && span.end > at
            {
                let behind = span.clone();
                span.end = at;
                self.spans.insert(at, behind);
            }
        }
        self.spans.remove(&start);
        let agrees = |span: &Span| span.standing == standing && span.deliveries == deliveries;
        if self.spans.get(&end).is_some_and(agrees) {
            end = self.spans.remove(&end).map_or(end, |behind| behind.end);
        }
        let before = self
            .spans
            .range(..start)
            .next_back()
            .filter(|(_, span)| agrees(span));
        self.spans.insert(
            before.map_or(start, |(first, _)| *first),
            Span {
                end,
                standing,
                deliveries,
            },
        );
        while let Some(first) = self.spans.first_entry()
            && matches!(first.get().standing, Standing::Finished(_))
        {
            self.start = first.remove().end;
        }
        let first = self.spans.first_key_value().map(|(first, _)| *first);
        assert_eq!(
            first.unwrap_or(self.end),
            self.start,
            "the spans begin at the start offset"
        );
    }
}
