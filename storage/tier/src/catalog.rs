//! The remote segments of one partition: which are valid for reads, and which may be deleted. Pure.
//!
//! A finished copy is deleted only when the log start offset has passed it. An unfinished copy is
//! also deleted when finished copies cover its offsets. Two brokers that both believe they are the
//! leader therefore cannot each delete the copy that the other relies on.

use std::collections::{BTreeMap, HashMap};
use std::iter;
use std::ops::Range;
use std::sync::Arc;

use protocol::types::Uuid;
use storage::log::cleanup::retention::{OldSegment, Retention, RetentionCheck, RetentionDecision};

use crate::segment::{Event, Lineage, Segment, State};

#[derive(Debug)]
struct Entry {
    segment: Arc<Segment>,
    state: State,
    since_ms: i64,
    was_finished: bool,
}

#[derive(Debug, Default)]
pub struct Catalog {
    /// Ordered by start offset, then by the order in which the copies started.
    entries: BTreeMap<(i64, u64), Entry>,
    keys: HashMap<Uuid, (i64, u64)>,
    begun: u64,
    /// The end offset of the last finished copy that was deleted.
    deleted_before: i64,
    /// Segments that were recently found to be missing from the store.
    pub missing: Vec<Uuid>,
}

/// A remote segment and the range of the log's offsets that it is valid for.
#[derive(Debug, Clone)]
pub struct Link {
    pub segment: Arc<Segment>,
    pub offsets: Range<i64>,
}

impl Link {
    /// Whether the segment is valid up to its end, so that its producer snapshot and leader epochs
    /// apply to the log.
    pub fn is_whole(&self) -> bool {
        self.offsets.end == self.segment.offsets.end
    }
}

impl Catalog {
    /// Applies a metadata event. Backward transitions and updates of unknown segments are ignored,
    /// so a former leader cannot finish a copy that was abandoned.
    pub fn apply(
        &mut self,
        Event {
            segment,
            state,
            time_ms,
        }: Event,
    ) {
        let key = self.keys.get(&segment.id).copied();
        match key.and_then(|key| Some((key, self.entries.get_mut(&key)?))) {
            None if state == State::CopyStarted => {
                self.begun += 1;
                let key = (segment.offsets.start, self.begun);
                self.keys.insert(segment.id, key);
                self.entries.insert(
                    key,
                    Entry {
                        segment: Arc::new(segment),
                        state,
                        since_ms: time_ms,
                        was_finished: false,
                    },
                );
            }
            Some((key, entry))
                if state == State::DeleteFinished && entry.state == State::DeleteStarted =>
            {
                self.keys.remove(&segment.id);
                self.entries.remove(&key);
            }
            Some((_, entry)) if state > entry.state && state != State::DeleteFinished => {
                if entry.was_finished {
                    self.deleted_before = self.deleted_before.max(entry.segment.offsets.end);
                }
                if !segment.custom_metadata.is_empty() {
                    Arc::make_mut(&mut entry.segment).custom_metadata = segment.custom_metadata;
                }
                entry.was_finished |= state == State::CopyFinished;
                (entry.state, entry.since_ms) = (state, time_ms);
            }
            _ => {}
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn state_of(&self, segment: &Segment) -> Option<State> {
        let entry = self.entries.get(self.keys.get(&segment.id)?)?;
        (*entry.segment == *segment).then_some(entry.state)
    }

    fn finished_with(&self, offset: i64) -> impl Iterator<Item = &Arc<Segment>> {
        let before = self
            .entries
            .range(..=(offset, u64::MAX))
            .rev()
            .map(|(_, entry)| entry);
        before
            .filter(move |entry| {
                entry.state == State::CopyFinished
                    && entry.segment.offsets.end > offset
                    && !self.missing.contains(&entry.segment.id)
            })
            .map(|entry| &entry.segment)
    }

    /// The finished segment that has this offset and matches the log's leader epochs.
    pub fn at(&self, offset: i64, lineage: Lineage<'_>) -> Option<Link> {
        let links = self.finished_with(offset).map(|segment| Link {
            segment: Arc::clone(segment),
            offsets: offset..segment.agrees_until(lineage),
        });
        links.into_iter().find(|link| !link.offsets.is_empty())
    }

    /// Of the segments that have this offset in this epoch, the one that ends first.
    pub fn holding(&self, offset: i64, epoch: i32) -> Option<Arc<Segment>> {
        let has_epoch = |segment: &&Arc<Segment>| {
            let run = segment
                .epochs
                .iter()
                .rfind(|run| run.start_offset <= offset);
            run.is_some_and(|run| run.epoch == epoch)
        };
        self.finished_with(offset)
            .filter(has_epoch)
            .min_by_key(|segment| segment.offsets.end)
            .cloned()
    }

    /// The contiguous sequence of segments that starts at an offset.
    pub fn chain(&self, from: i64, lineage: Lineage<'_>) -> impl Iterator<Item = Link> {
        iter::successors(self.at(from, lineage), move |last| {
            self.at(last.offsets.end, lineage)
        })
    }

    /// The first offset at or after `from` that has not been copied.
    pub fn copied_until(&self, from: i64, lineage: Lineage<'_>) -> i64 {
        self.chain(from, lineage)
            .last()
            .map_or(from, |link| link.offsets.end)
    }

    /// The log start offset after retention is applied. `remote` is the range of offsets that are
    /// no longer on local disk, and `uncopied_bytes` is the size of the data that is only on local
    /// disk.
    pub fn kept_from(
        &self,
        remote: Range<i64>,
        lineage: Lineage<'_>,
        retention: Retention,
        uncopied_bytes: u64,
        now_ms: i64,
    ) -> i64 {
        // A former leader may have deleted segments before this broker learned the new log start
        // offset.
        let starts = self
            .entries
            .keys()
            .map(|key| key.0)
            .filter(|offset| remote.contains(offset));
        let first = iter::once(remote.start)
            .chain(starts)
            .find(|offset| self.at(*offset, lineage).is_some());
        let mut start = first
            .unwrap_or(remote.end)
            .min(self.deleted_before)
            .max(remote.start);
        let chain: Vec<_> = self
            .chain(start, lineage)
            .map(|link| {
                (
                    link.segment.max_timestamp,
                    OldSegment {
                        end_offset: link.offsets.end,
                        bytes: bytes_of(&link),
                    },
                )
            })
            .collect();
        let bytes = uncopied_bytes + chain.iter().map(|(_, segment)| segment.bytes).sum::<u64>();
        let mut check = RetentionCheck::new(retention, bytes, start, i64::MAX, now_ms);
        for (max_timestamp, segment) in chain {
            match check.classify(segment) {
                RetentionDecision::Delete => {}
                RetentionDecision::DeleteIfBefore(oldest) if max_timestamp < oldest => {}
                RetentionDecision::DeleteIfBefore(_) | RetentionDecision::Keep => break,
            }
            check.note_deleted(segment);
            start = segment.end_offset;
        }
        start
    }

    /// The segments that a leader should start to delete. `copied` starts at the log start offset
    /// and is covered by finished copies.
    pub fn surplus(
        &self,
        copied: Range<i64>,
        leader_epoch: i32,
    ) -> impl Iterator<Item = Arc<Segment>> {
        let is_surplus = move |entry: &&Entry| match entry.state {
            State::CopyStarted => entry.segment.offsets.end <= copied.end,
            State::CopyFinished => entry.segment.offsets.end <= copied.start,
            State::DeleteStarted | State::DeleteFinished => false,
        };
        self.entries
            .values()
            .filter(is_surplus)
            .filter(move |entry| entry.segment.last_epoch() <= leader_epoch)
            .map(|entry| Arc::clone(&entry.segment))
    }

    /// The segments whose objects can be deleted now. An unfinished copy may still be uploading, so
    /// it must have been abandoned by `abandoned_before_ms`.
    pub fn ready_for_deletion(
        &self,
        abandoned_before_ms: i64,
    ) -> impl Iterator<Item = Arc<Segment>> {
        let deleting = self
            .entries
            .values()
            .filter(|entry| entry.state == State::DeleteStarted);
        deleting
            .filter(move |entry| entry.was_finished || entry.since_ms <= abandoned_before_ms)
            .map(|entry| Arc::clone(&entry.segment))
    }
}

/// Estimates a link's size from its share of the segment's offsets, because copies made by
/// different leaders overlap.
fn bytes_of(link: &Link) -> u64 {
    let count = |offsets: &Range<i64>| offsets.end.abs_diff(offsets.start);
    (u64::from(link.segment.bytes).saturating_mul(count(&link.offsets))
        / count(&link.segment.offsets))
    .max(1)
}

#[cfg(test)]
mod tests {
    use storage::log::indexes::leader_epochs::{EpochStart, LeaderEpochs};

    use super::*;

    fn apply_state(catalog: &mut Catalog, segment: &Segment, state: State) {
        catalog.apply(Event::decode(segment.record(state, 1, 500)).unwrap());
    }

    fn begin(catalog: &mut Catalog, offsets: Range<i64>, epochs: &[(i32, i64)]) -> Segment {
        let epochs = epochs
            .iter()
            .map(|&(epoch, start_offset)| EpochStart {
                epoch,
                start_offset,
            })
            .collect();
        let segment = Segment {
            id: Uuid::from_u128(catalog.begun.into()),
            max_timestamp: offsets.end,
            offsets,
            epochs,
            bytes: 100,
            ..Segment::default()
        };
        apply_state(catalog, &segment, State::CopyStarted);
        segment
    }

    fn copy(catalog: &mut Catalog, offsets: Range<i64>, epochs: &[(i32, i64)]) -> Segment {
        let segment = begin(catalog, offsets, epochs);
        apply_state(catalog, &segment, State::CopyFinished);
        segment
    }

    const ONE_EPOCH: Lineage<'_> = &|_| Some((0, 1000));

    #[test]
    fn after_an_unclean_election_a_copy_counts_as_far_as_its_epochs_agree() {
        let mut catalog = Catalog::default();
        let epochs = LeaderEpochs::from_text("0\n2\n0 0\n2 50\n").unwrap();
        let lineage = |epoch| epochs.end_offset_for(epoch, 300);
        copy(&mut catalog, 0..100, &[(0, 0), (1, 80)]);
        assert_eq!(catalog.copied_until(0, &lineage), 50);
        let ours = copy(&mut catalog, 40..150, &[(0, 40), (2, 50)]);
        copy(&mut catalog, 100..200, &[(1, 100)]);
        assert_eq!(*catalog.at(120, &lineage).unwrap().segment, ours);
        assert_eq!(catalog.copied_until(0, &lineage), 150);
    }

    #[test]
    fn an_unfinished_copy_goes_when_another_has_its_offsets_and_cannot_be_finished_then() {
        let mut catalog = Catalog::default();
        let torn = begin(&mut catalog, 0..100, &[(0, 0)]);
        assert_eq!(catalog.copied_until(0, ONE_EPOCH), 0);
        assert_eq!(catalog.surplus(0..0, 0).count(), 0);
        copy(&mut catalog, 0..100, &[(0, 0)]);
        copy(&mut catalog, 0..100, &[(0, 0)]);
        begin(&mut catalog, 0..100, &[(1, 0)]);
        assert!(
            catalog
                .surplus(0..100, 0)
                .map(|segment| segment.id)
                .eq([torn.id])
        );
        apply_state(&mut catalog, &torn, State::DeleteStarted);
        apply_state(&mut catalog, &torn, State::CopyFinished);
        assert_eq!(
            [499, 500].map(|time| catalog.ready_for_deletion(time).count()),
            [0, 1]
        );
    }

    #[test]
    fn retention_counts_each_offset_once_and_passes_only_gaps_that_were_deleted() {
        let mut catalog = Catalog::default();
        let kept = |catalog: &Catalog, ms, bytes| {
            catalog.kept_from(0..300, ONE_EPOCH, Retention { ms, bytes }, 50, 1000)
        };
        for start in [100, 100, 150, 200] {
            copy(&mut catalog, start..start + 100, &[(0, start)]);
        }
        assert_eq!(kept(&catalog, Some(1), None), 0);
        let first = copy(&mut catalog, 0..100, &[(0, 0)]);
        assert_eq!(
            [251, 250].map(|limit| kept(&catalog, None, Some(limit))),
            [0, 100]
        );
        assert_eq!(kept(&catalog, Some(750), None), 200);
        apply_state(&mut catalog, &first, State::DeleteStarted);
        assert_eq!(kept(&catalog, None, None), 100);
    }

    #[test]
    fn custom_metadata_names_the_objects() {
        let key_with = |fields: &[(u8, &str)]| {
            let mut catalog = Catalog::default();
            let mut segment = begin(&mut catalog, 0..100, &[(0, 0)]);
            // the size, which is not used, and then compact strings
            segment.custom_metadata = vec![u8::try_from(fields.len() + 1).unwrap(), 0, 1, 100];
            for (tag, text) in fields {
                let length = u8::try_from(text.len() + 1).unwrap();
                segment.custom_metadata.extend([*tag, length, length]);
                segment.custom_metadata.extend(text.bytes());
            }
            apply_state(&mut catalog, &segment, State::CopyFinished);
            crate::layout::key("new/", &catalog.at(0, ONE_EPOCH).unwrap().segment, "log")
        };
        let usual = key_with(&[]).unwrap();
        assert_eq!(
            key_with(&[(1, "old/")]).unwrap(),
            usual.replacen("new/", "old/", 1)
        );
        let path = format!("-{}/0/name", Uuid::default());
        assert_eq!(
            key_with(&[(1, ""), (2, &path)]).unwrap(),
            format!("{path}.log")
        );
        assert!(key_with(&[(2, "another-topic/0/name")]).is_err());
    }

    #[test]
    fn a_corrupt_record_is_rejected_or_harmless() {
        let record =
            begin(&mut Catalog::default(), 0..100, &[(0, 0)]).record(State::CopyStarted, 1, 0);
        for (at, byte) in (0..record.len()).flat_map(|at| [(at, 0x7f), (at, 0xff)]) {
            let mut corrupt = record.to_vec();
            corrupt[at] = byte;
            let Ok(event) = Event::decode(corrupt.into()) else {
                continue;
            };
            let (mut catalog, segment) = (Catalog::default(), event.segment.clone());
            catalog.apply(event);
            apply_state(&mut catalog, &segment, State::CopyFinished);
            assert_eq!(
                catalog.kept_from(0..100, ONE_EPOCH, Retention::default(), 0, 0),
                0
            );
        }
    }
}
