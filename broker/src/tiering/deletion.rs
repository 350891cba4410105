//! Decides which remote and local segments of a tiered partition are deleted. Pure.
//!
//! A remote segment is deleted in two steps: the leader marks it with `DeleteStarted`, and then removes its objects. A
//! leader never marks a segment that has records of a later leader epoch, because it may have been replaced.

use std::sync::Arc;

use storage::log::cleanup::retention::Retention;
use tier::catalog::{Catalog, Link};
use tier::segment::{Lineage, Segment};

/// The maximum number of remote segments deleted in one step, before other partitions get their turn.
pub(super) const SEGMENTS_MAX: usize = 64;

/// The properties of the leader's log that retention needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct LogState {
    /// The first offset in either tier.
    pub(super) start_offset: i64,
    /// The first offset on the local disk.
    pub(super) local_start_offset: i64,
    pub(super) high_watermark: i64,
    /// The size of the local segments that have no remote copy.
    pub(super) uncopied_bytes: u64,
}

/// The log start offset after retention. It never passes the high watermark.
pub(super) fn next_start_offset(
    catalog: &Catalog,
    lineage: Lineage<'_>,
    log: LogState,
    retention: Retention,
    now_ms: i64,
) -> i64 {
    let remote_only = log.start_offset..log.local_start_offset;
    let start_offset =
        catalog.kept_from(remote_only, lineage, retention, log.uncopied_bytes, now_ms);
    assert!(
        start_offset >= log.start_offset,
        "retention never lowers the log start offset"
    );
    start_offset.min(log.high_watermark)
}

/// The segments to mark: finished copies below the log start offset, and unfinished ones that finished copies replace.
pub(super) fn obsolete_segments(
    catalog: &Catalog,
    lineage: Lineage<'_>,
    start_offset: i64,
    leader_epoch: i32,
) -> Vec<Arc<Segment>> {
    let copied = start_offset..catalog.copied_until(start_offset, lineage);
    catalog.surplus(copied, leader_epoch).collect()
}

/// The segments to mark when no remote data is to be kept.
pub(super) fn all_segments(catalog: &Catalog, leader_epoch: i32) -> Vec<Arc<Segment>> {
    let no_epochs: Lineage<'_> = &|_| None;
    // Every segment is below the highest possible log start offset.
    obsolete_segments(catalog, no_epochs, i64::MAX, leader_epoch)
}

/// The segments to mark after the topic was deleted. No leader follows, so every leader epoch is included.
pub(super) fn of_deleted_topic(catalog: &Catalog) -> Vec<Arc<Segment>> {
    all_segments(catalog, i32::MAX)
}

/// The marked segments whose objects are removed in this step. An unfinished copy may still be uploading, so it must
/// have been marked by `abandoned_before_ms`.
pub(super) fn next_objects(catalog: &Catalog, abandoned_before_ms: i64) -> Vec<Arc<Segment>> {
    catalog
        .ready_for_deletion(abandoned_before_ms)
        .take(SEGMENTS_MAX)
        .collect()
}

/// Tracks how much of the local log may be deleted, while the remote store confirms one copy after another.
///
/// The local log always reaches back to the end of a complete copy, where a new replica can start.
#[derive(Debug)]
pub(super) struct VerifiedCopies {
    /// Local retention has expired the offsets before this one.
    expired_before: i64,
    verified_until: i64,
    /// The end of the last verified copy that is valid up to its end.
    complete_until: i64,
}

impl VerifiedCopies {
    pub(super) fn new(local_start_offset: i64, expired_before: i64) -> Self {
        Self {
            expired_before,
            verified_until: local_start_offset,
            complete_until: local_start_offset,
        }
    }

    /// The offset whose copy is to be verified next; `None` once complete copies cover all expired offsets.
    pub(super) fn next_offset(&self) -> Option<i64> {
        (self.complete_until < self.expired_before).then_some(self.verified_until)
    }

    /// Records that the remote store has the copy of [`Self::next_offset`].
    pub(super) fn add(&mut self, link: &Link) {
        assert!(link.offsets.end > self.verified_until, "a link has offsets");
        self.verified_until = link.offsets.end;
        if link.is_whole() {
            self.complete_until = self.verified_until;
        }
    }

    /// The local segments that end at or before this offset may be deleted.
    pub(super) fn deletable_before(&self) -> i64 {
        self.complete_until.min(self.expired_before)
    }
}

/// The combined result of the three independent operations of a leader's step.
#[derive(Debug)]
pub(super) struct StepOutcome<E> {
    /// Whether the next step runs immediately, instead of in the next round.
    pub(super) has_more_work: bool,
    /// Every failure, to be reported.
    pub(super) errors: Vec<E>,
}

impl<E> StepOutcome<E> {
    /// Each argument is `Ok(true)` if its operation may have more work. Copying continues even if a deletion fails.
    pub(super) fn new(
        copy: Result<bool, E>,
        remote_deletion: Result<bool, E>,
        local_deletion: Result<bool, E>,
    ) -> Self {
        let has_copied = matches!(copy, Ok(true));
        let has_deleted = matches!(remote_deletion, Ok(true)) || matches!(local_deletion, Ok(true));
        let results = [copy, remote_deletion, local_deletion];
        let errors: Vec<E> = results.into_iter().filter_map(Result::err).collect();
        Self {
            has_more_work: has_copied || (has_deleted && errors.is_empty()),
            errors,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use protocol::types::Uuid;
    use storage::log::indexes::leader_epochs::EpochStart;
    use tier::segment::{Event, State};

    use super::*;

    /// The time of every metadata record.
    const EVENT_MS: i64 = 500;
    const FINISHED: &[State] = &[State::CopyStarted, State::CopyFinished];
    const UNFINISHED: &[State] = &[State::CopyStarted];
    const ONE_EPOCH: Lineage<'_> = &|_| Some((0, 1_000));

    /// A segment of 100 bytes whose largest timestamp equals its end offset.
    fn segment(id: u128, offsets: Range<i64>, epoch: i32) -> Segment {
        Segment {
            id: Uuid::from_u128(id),
            max_timestamp: offsets.end,
            epochs: vec![EpochStart {
                epoch,
                start_offset: offsets.start,
            }],
            offsets,
            bytes: 100,
            ..Segment::default()
        }
    }

    fn record(catalog: &mut Catalog, segment: &Segment, states: &[State]) {
        for &state in states {
            catalog.apply(Event {
                segment: segment.clone(),
                state,
                time_ms: EVENT_MS,
            });
        }
    }

    /// Finished copies of the offsets 0 to 300, with the ids 1, 2 and 3.
    fn three_copies() -> Catalog {
        let mut catalog = Catalog::default();
        for (id, offsets) in [(1, 0..100), (2, 100..200), (3, 200..300)] {
            record(&mut catalog, &segment(id, offsets, 0), FINISHED);
        }
        catalog
    }

    fn ids(segments: &[Arc<Segment>]) -> Vec<u128> {
        segments
            .iter()
            .map(|segment| segment.id.to_u128())
            .collect()
    }

    #[test]
    fn retention_counts_both_tiers_and_stops_at_the_high_watermark() {
        let catalog = three_copies();
        let start_offset = |ms, bytes, high_watermark| {
            let log = LogState {
                start_offset: 0,
                local_start_offset: 300,
                high_watermark,
                uncopied_bytes: 50,
            };
            next_start_offset(&catalog, ONE_EPOCH, log, Retention { ms, bytes }, 1_000)
        };
        assert_eq!(start_offset(None, None, 400), 0);
        assert_eq!(start_offset(None, Some(251), 400), 0);
        assert_eq!(start_offset(None, Some(250), 400), 100);
        assert_eq!(start_offset(Some(750), None, 400), 200);
        assert_eq!(start_offset(Some(750), None, 150), 150);
    }

    #[test]
    fn a_finished_copy_is_marked_only_when_the_log_start_offset_has_passed_it() {
        let catalog = three_copies();
        let marked = |start_offset| ids(&obsolete_segments(&catalog, ONE_EPOCH, start_offset, 0));
        assert!(marked(99).is_empty());
        assert_eq!(marked(100), [1]);
        assert_eq!(marked(299), [1, 2]);
    }

    #[test]
    fn an_unfinished_copy_is_marked_only_when_finished_copies_replace_it() {
        let mut catalog = three_copies();
        record(&mut catalog, &segment(4, 200..300, 0), UNFINISHED);
        record(&mut catalog, &segment(5, 300..400, 0), UNFINISHED);
        assert_eq!(ids(&obsolete_segments(&catalog, ONE_EPOCH, 0, 0)), [4]);
    }

    #[test]
    fn segments_of_a_later_leader_are_marked_only_for_a_deleted_topic() {
        let mut catalog = three_copies();
        record(&mut catalog, &segment(4, 300..400, 0), UNFINISHED);
        record(&mut catalog, &segment(5, 400..500, 1), FINISHED);
        assert_eq!(ids(&all_segments(&catalog, 0)), [1, 2, 3, 4]);
        assert_eq!(ids(&of_deleted_topic(&catalog)), [1, 2, 3, 4, 5]);
    }

    #[test]
    fn the_objects_of_an_unfinished_copy_are_removed_after_a_delay() {
        let mut catalog = three_copies();
        record(
            &mut catalog,
            &segment(1, 0..100, 0),
            &[State::DeleteStarted],
        );
        record(
            &mut catalog,
            &segment(4, 200..300, 0),
            &[State::CopyStarted, State::DeleteStarted],
        );
        assert_eq!(ids(&next_objects(&catalog, EVENT_MS - 1)), [1]);
        assert_eq!(ids(&next_objects(&catalog, EVENT_MS)), [1, 4]);
    }

    #[test]
    fn one_step_removes_a_bounded_number_of_segments() {
        let mut catalog = Catalog::default();
        for id in 0..100 {
            record(
                &mut catalog,
                &segment(id, 0..100, 0),
                &[State::CopyStarted, State::DeleteStarted],
            );
        }
        assert_eq!(next_objects(&catalog, EVENT_MS).len(), SEGMENTS_MAX);
    }

    #[test]
    fn local_segments_are_deleted_up_to_a_complete_verified_copy() {
        let link = |stored, valid| Link {
            segment: Arc::new(segment(1, stored, 0)),
            offsets: valid,
        };
        let mut verified = VerifiedCopies::new(0, 250);
        assert_eq!(
            (verified.next_offset(), verified.deletable_before()),
            (Some(0), 0)
        );
        verified.add(&link(0..100, 0..100));
        assert_eq!(
            (verified.next_offset(), verified.deletable_before()),
            (Some(100), 100)
        );
        // After an unclean election only the front of this copy is valid.
        verified.add(&link(100..300, 100..260));
        assert_eq!(
            (verified.next_offset(), verified.deletable_before()),
            (Some(260), 100)
        );
        verified.add(&link(260..400, 260..400));
        assert_eq!(
            (verified.next_offset(), verified.deletable_before()),
            (None, 250)
        );
    }

    #[test]
    fn failed_deletions_are_reported_after_a_successful_copy() {
        let outcome = StepOutcome::new(Ok(true), Err("remote"), Err("local"));
        assert!(outcome.has_more_work);
        assert_eq!(outcome.errors, ["remote", "local"]);
    }

    #[test]
    fn without_a_copy_a_failure_ends_the_round() {
        let has_more_work =
            |copy, remote, local| StepOutcome::<&str>::new(copy, remote, local).has_more_work;
        assert!(has_more_work(Ok(false), Ok(true), Ok(false)));
        assert!(has_more_work(Ok(false), Ok(false), Ok(true)));
        assert!(!has_more_work(Ok(false), Ok(false), Ok(false)));
        assert!(!has_more_work(Ok(false), Ok(true), Err("local")));
        assert!(!has_more_work(Err("copy"), Ok(true), Ok(true)));
    }
}
