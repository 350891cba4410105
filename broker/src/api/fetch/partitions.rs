//! The partitions of a fetch session: which of them a fetch must read, in which order, and which of them its response
//! lists. Pure.
//!
//! A partition is *idle* when the client has read it to its end and its owner watches it. All others are *due*, and
//! only those are read. A partition becomes due when the client changes its parameters or its owner sends a notice.

use foldhash::{HashMap, HashSet};
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use slab::Slab;

use super::unwritten::{Unwritten, UnwrittenTotal};
use crate::partition::Bounds;
use crate::shard::fetch_sessions::PartitionFetch;

/// The estimated memory for a partition: its entries here, and its watch on the owner.
const PARTITION_BYTES: usize = 512;
/// A session keeps room for this many partitions, or for `SLOTS_PER_PARTITION_MAX` times as many as it has.
const SLOTS_KEPT: usize = 16;
const SLOTS_PER_PARTITION_MAX: usize = 4;
/// The invariants of larger sessions are not checked, so that a fetch does not visit their idle partitions.
const CHECKED_PARTITIONS_MAX: usize = 64;

/// The offsets that are returned with an error.
pub(super) const NO_BOUNDS: Bounds = Bounds {
    high_watermark: -1,
    last_stable_offset: -1,
    log_start_offset: -1,
    log_end_offset: -1,
};

/// A partition as a request names it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct PartitionKey {
    pub(super) topic: TopicRef,
    pub(super) partition: i32,
}

impl PartitionKey {
    /// The memory charged for it. The topic name is counted for each partition although they share it, which avoids
    /// tracking the sharing.
    pub(super) fn held_bytes(&self) -> usize {
        let name = match &self.topic {
            TopicRef::Name(name) => name.len(),
            TopicRef::Id(_) => 0,
        };
        PARTITION_BYTES + name
    }
}

/// A partition that the client may read, and the shard that owns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) id: PartitionId,
    pub(super) owner: usize,
}

/// Identifies one read of a partition, and the watch that it leaves on the owner. A later read makes it stale.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ReadId {
    /// The partition's index in its session.
    pub(super) slot: usize,
    number: u64,
}

/// What a response says about a partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Report {
    pub(super) bounds: Bounds,
    pub(super) has_records: bool,
    /// Set for an error, a diverging epoch and a preferred replica.
    pub(super) has_failed: bool,
    /// The fetch offset at which there is nothing to do until the owner sends a notice.
    pub(super) idle_offset: Option<i64>,
}

/// One partition of a session.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) key: PartitionKey,
    pub(super) params: PartitionFetch,
    pub(super) target: Result<Target, ErrorCode>,
    /// Its place in the serving order. One that returned records or could not be read moves to the end, so that a small
    /// `max_bytes` starves none.
    pub(super) position: u64,
    /// The offsets that the client knows.
    pub(super) sent: Bounds,
    unwritten: Unwritten,
    /// The number of the last read, unless the partition has changed since.
    read: Option<u64>,
    idle_offset: Option<i64>,
    /// Whether it is in `SessionPartitions::maybe_due`.
    is_listed: bool,
}

/// The partitions of one session.
#[derive(Debug, Default)]
pub(super) struct SessionPartitions {
    entries: Slab<Entry>,
    slots: HashMap<PartitionKey, usize>,
    /// Includes the topic of every target.
    topics: HashSet<Uuid>,
    /// Includes every partition that is due.
    maybe_due: Vec<usize>,
    /// The watches that are no longer needed, as owner and slot.
    unwatched: Vec<(usize, usize)>,
    /// The source of positions and of the numbers of reads.
    sequence: u64,
    held_bytes: usize,
    unwritten: UnwrittenTotal,
}

impl SessionPartitions {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn held_bytes(&self) -> usize {
        self.held_bytes
    }

    pub(super) fn get(&self, slot: usize) -> &Entry {
        &self.entries[slot]
    }

    /// Does nothing in a release build.
    pub(super) fn check_invariants(&self) {
        if !cfg!(debug_assertions) || self.len() > CHECKED_PARTITIONS_MAX {
            return;
        }
        let (mut held_bytes, mut listed) = (0, 0);
        let mut unwritten = UnwrittenTotal::default();
        for (slot, entry) in &self.entries {
            unwritten.add(&entry.unwritten);
            held_bytes += entry.key.held_bytes();
            listed += usize::from(entry.is_listed);
            assert_eq!(
                self.slots.get(&entry.key),
                Some(&slot),
                "its key finds a partition"
            );
            assert!(
                entry.is_listed || entry.idle_offset == Some(entry.params.fetch_offset),
                "a partition that is due is listed"
            );
            assert!(
                entry.idle_offset.is_none() || (entry.read.is_some() && entry.target.is_ok()),
                "an idle partition has a watch"
            );
            if let Ok(target) = entry.target {
                assert!(
                    self.has_topic(&target.id.topic_id),
                    "a change of its topic is noticed"
                );
            }
        }
        assert_eq!(
            self.slots.len(),
            self.len(),
            "no key outlasts its partition"
        );
        assert_eq!(self.held_bytes, held_bytes, "every partition is charged");
        assert_eq!(
            self.unwritten, unwritten,
            "all unwritten records are counted"
        );
        assert!(
            self.maybe_due.len() == listed
                && self.maybe_due.iter().all(|slot| self.get(*slot).is_listed),
            "the list has exactly the listed partitions"
        );
    }

    /// Applies an incremental fetch request.
    pub(super) fn update(
        &mut self,
        changed: Vec<(PartitionKey, PartitionFetch)>,
        forgotten: &[PartitionKey],
    ) {
        for (key, params) in changed {
            self.add_or_update(key, params);
        }
        let slots = forgotten.iter().filter_map(|key| self.slots.get(key));
        self.forget(&slots.copied().collect::<Vec<_>>());
    }

    /// Applies a full fetch request, and returns the slots in its order. A partition that it repeats has the first
    /// place and the last parameters, as in Kafka.
    pub(super) fn replace(&mut self, all: Vec<(PartitionKey, PartitionFetch)>) -> Vec<usize> {
        let before = self.sequence;
        let mut last = before;
        let mut slots = Vec::with_capacity(all.len());
        for (key, params) in all {
            let slot = self.add_or_update(key, params);
            let position = self.entries[slot].position;
            let is_repeated = before < position && position <= last;
            if !is_repeated {
                last = self.move_to_end(slot);
                slots.push(slot);
            }
        }
        if slots.len() < self.entries.len() {
            let entries = self.entries.iter();
            let omitted = entries.filter(|(_, entry)| entry.position <= before);
            self.forget(&omitted.map(|(slot, _)| slot).collect::<Vec<_>>());
            slots = self.all_slots();
            self.sort(&mut slots);
        }
        slots
    }

    fn add_or_update(&mut self, key: PartitionKey, mut params: PartitionFetch) -> usize {
        let Some(&slot) = self.slots.get(&key) else {
            return self.add(key, params);
        };
        if params.is_reset {
            self.entries[slot].sent = NO_BOUNDS;
            self.invalidate(slot);
        }
        if !self.entries[slot].unwritten.is_empty() {
            params.fetch_offset = self.note_written(slot, params);
        }
        let before = std::mem::replace(&mut self.entries[slot].params, params);
        let moved = PartitionFetch {
            fetch_offset: params.fetch_offset,
            reported_offset: params.fetch_offset,
            ..before
        };
        // With an epoch, the owner must check the new offset for divergence.
        let has_only_moved =
            params == moved && params.last_fetched_epoch < 0 && !before.is_continued();
        if params != before {
            if has_only_moved {
                self.list(slot);
            } else {
                self.invalidate(slot);
            }
        }
        slot
    }

    /// Applies the position of a pipelining follower, and returns where the next read begins.
    #[inline(never)]
    fn note_written(&mut self, slot: usize, params: PartitionFetch) -> i64 {
        let entry = &mut self.entries[slot];
        let is_same_epoch = params.current_leader_epoch == entry.params.current_leader_epoch;
        self.unwritten.remove(&entry.unwritten);
        if params.is_reset || !is_same_epoch {
            entry.unwritten = Unwritten::default();
        }
        entry.unwritten.remove_before(params.reported_offset);
        self.unwritten.add(&entry.unwritten);
        if entry.unwritten.is_empty() {
            params.reported_offset
        } else {
            entry.params.fetch_offset
        }
    }

    /// Records that a pipelining follower has been sent records up to `end_offset`. The next read begins there.
    #[inline(never)]
    pub(super) fn continue_after(&mut self, slot: usize, end_offset: i64, bytes: usize) {
        let entry = &mut self.entries[slot];
        self.unwritten.remove(&entry.unwritten);
        entry.unwritten.add(entry.params.fetch_offset, bytes);
        entry.params.fetch_offset = end_offset;
        self.unwritten.add(&entry.unwritten);
    }

    /// Whether a pipelining follower may be sent further records of a partition.
    #[inline(never)]
    pub(super) fn takes_records(
        &self,
        slot: usize,
        unwritten_bytes_max: usize,
        response_bytes_max: usize,
    ) -> bool {
        let Entry {
            unwritten, params, ..
        } = &self.entries[slot];
        (unwritten.is_empty() || !params.waits_for_write)
            && unwritten.takes_more(self.unwritten, unwritten_bytes_max, response_bytes_max)
    }

    fn add(&mut self, key: PartitionKey, params: PartitionFetch) -> usize {
        self.held_bytes += key.held_bytes();
        let slot = self.entries.insert(Entry {
            key: key.clone(),
            params,
            target: Err(ErrorCode::UnknownTopicOrPartition),
            position: 0,
            sent: NO_BOUNDS,
            unwritten: Unwritten::default(),
            read: None,
            idle_offset: None,
            is_listed: false,
        });
        self.slots.insert(key, slot);
        self.move_to_end(slot);
        self.list(slot);
        slot
    }

    /// Removes partitions. The others may get new slots.
    fn forget(&mut self, slots: &[usize]) {
        if slots.is_empty() {
            return;
        }
        for &slot in slots {
            let Some(entry) = self.entries.try_remove(slot) else {
                continue;
            };
            self.slots.remove(&entry.key);
            self.held_bytes -= entry.key.held_bytes();
            self.unwritten.remove(&entry.unwritten);
            if let Ok(target) = entry.target {
                self.unwatched.push((target.owner, slot));
            }
        }
        self.maybe_due.retain(|slot| self.entries.contains(*slot));
        if self.topics.len() > SLOTS_PER_PARTITION_MAX * self.len() {
            self.prune_topics();
        }
        if self.entries.capacity() > SLOTS_KEPT.max(SLOTS_PER_PARTITION_MAX * self.len()) {
            self.compact();
        }
    }

    /// Releases the memory of forgotten partitions, for which the session is no longer charged. The others get new
    /// slots, and so need new watches.
    fn compact(&mut self) {
        self.slots = HashMap::default();
        self.maybe_due = Vec::new();
        for (old_slot, mut entry) in std::mem::take(&mut self.entries) {
            if let Ok(target) = entry.target {
                self.unwatched.push((target.owner, old_slot));
            }
            entry.is_listed = false;
            let key = entry.key.clone();
            let slot = self.entries.insert(entry);
            self.slots.insert(key, slot);
            self.invalidate(slot);
        }
    }

    pub(super) fn move_to_end(&mut self, slot: usize) -> u64 {
        self.sequence += 1;
        self.entries[slot].position = self.sequence;
        self.sequence
    }

    fn list(&mut self, slot: usize) {
        if !std::mem::replace(&mut self.entries[slot].is_listed, true) {
            self.maybe_due.push(slot);
        }
    }

    fn invalidate(&mut self, slot: usize) {
        let entry = &mut self.entries[slot];
        entry.read = None;
        entry.idle_offset = None;
        self.list(slot);
    }

    /// Makes every partition due.
    pub(super) fn invalidate_all(&mut self) {
        for slot in self.all_slots() {
            self.invalidate(slot);
        }
    }

    pub(super) fn all_slots(&self) -> Vec<usize> {
        self.entries.iter().map(|(slot, _)| slot).collect()
    }

    /// The partitions that a new fetch must read, in serving order.
    pub(super) fn due(&mut self) -> Vec<usize> {
        self.maybe_due.retain(|slot| {
            let entry = &mut self.entries[*slot];
            entry.is_listed = entry.idle_offset != Some(entry.params.fetch_offset);
            entry.is_listed
        });
        let mut due = self.maybe_due.clone();
        self.sort(&mut due);
        due
    }

    /// Sorts partitions into serving order.
    pub(super) fn sort(&self, slots: &mut [usize]) {
        slots.sort_unstable_by_key(|slot| self.entries[*slot].position);
    }

    /// Sets what a partition's name stands for. A change makes it due.
    pub(super) fn set_target(&mut self, slot: usize, target: Result<Target, ErrorCode>) {
        let before = std::mem::replace(&mut self.entries[slot].target, target);
        if before != target {
            self.topics.extend(target.map(|target| target.id.topic_id));
            self.invalidate(slot);
            if let Ok(before) = before {
                self.unwatched.push((before.owner, slot));
            }
        }
    }

    pub(super) fn has_topic(&self, id: &Uuid) -> bool {
        self.topics.contains(id)
    }

    /// Forgets the topics that no target has any more.
    pub(super) fn prune_topics(&mut self) {
        let targets = self.entries.iter().flat_map(|(_, entry)| entry.target);
        self.topics = targets.map(|target| target.id.topic_id).collect();
    }

    /// Takes the watches that are no longer needed, as owner and slot. They must be removed before the next read.
    pub(super) fn take_unwatched(&mut self) -> Vec<(usize, usize)> {
        std::mem::take(&mut self.unwatched)
    }

    /// Begins a read. The partition stays due until the result is recorded.
    pub(super) fn begin_read(&mut self, slot: usize) -> ReadId {
        self.invalidate(slot);
        self.sequence += 1;
        let number = self.sequence;
        self.entries[slot].read = Some(number);
        ReadId { slot, number }
    }

    fn is_current(&self, read: ReadId) -> bool {
        let entry = self.entries.get(read.slot);
        entry.is_some_and(|entry| entry.read == Some(read.number))
    }

    /// Applies a notice that a partition has changed since a read. Returns whether it must be read again: not if that
    /// is known already, or a later read has seen the change.
    pub(super) fn notice(&mut self, read: ReadId) -> bool {
        let is_current = self.is_current(read);
        if is_current {
            self.invalidate(read.slot);
        }
        is_current
    }

    /// Whether the result that an owner has pushed for `offset` can take the place of a read. If so, the partition is
    /// due until the result is recorded.
    pub(super) fn accept_push(&mut self, read: ReadId, offset: i64) -> bool {
        let fits = self.is_current(read) && self.entries[read.slot].params.fetch_offset == offset;
        if fits {
            self.entries[read.slot].idle_offset = None;
            self.list(read.slot);
        }
        fits
    }

    /// Records the result of a read for the response. Returns whether an incremental response must list the partition.
    pub(super) fn record(&mut self, read: ReadId, report: Report) -> bool {
        if report.has_records {
            self.move_to_end(read.slot);
        }
        let is_current = self.is_current(read);
        let entry = &mut self.entries[read.slot];
        entry.idle_offset = report.idle_offset.filter(|_| is_current);
        // After a failure the client knows no offsets, so the recovery is reported too.
        let known = if report.has_failed {
            NO_BOUNDS
        } else {
            report.bounds
        };
        let before = std::mem::replace(&mut entry.sent, known);
        report.has_records
            || report.has_failed
            || before.high_watermark != known.high_watermark
            || before.log_start_offset != known.log_start_offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(partition: i32) -> PartitionKey {
        PartitionKey {
            topic: TopicRef::Name("t".into()),
            partition,
        }
    }

    fn at(partition: i32, fetch_offset: i64) -> (PartitionKey, PartitionFetch) {
        let params = PartitionFetch {
            fetch_offset,
            reported_offset: fetch_offset,
            is_reset: false,
            waits_for_write: false,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
            bytes_max: 100,
        };
        (key(partition), params)
    }

    #[test]
    fn a_pipelining_follower_is_read_after_what_it_was_sent_until_it_has_written_that() {
        let mut partitions = SessionPartitions::default();
        let slot = partitions.replace(vec![at(0, 10)])[0];
        let mut report = |sent: &[i64], offset, is_reset| {
            for end_offset in sent {
                partitions.continue_after(slot, *end_offset, 100);
            }
            let (key, params) = at(0, offset);
            partitions.update(vec![(key, PartitionFetch { is_reset, ..params })], &[]);
            partitions.check_invariants();
            (
                partitions.get(slot).params.fetch_offset,
                partitions.unwritten.bytes,
            )
        };
        assert_eq!(report(&[20, 30], 10, false), (30, 200));
        assert_eq!(report(&[], 20, false), (30, 100));
        assert_eq!(report(&[], 28, false), (28, 0), "a part was not appended");
        assert_eq!(report(&[40, 50], 28, true), (28, 0));
    }

    fn on(owner: usize) -> Target {
        let id = PartitionId::new(Uuid::ZERO, 0);
        Target { id, owner }
    }

    fn read_to(end: i64, has_records: bool) -> Report {
        let bounds = Bounds {
            high_watermark: end,
            last_stable_offset: end,
            log_start_offset: 0,
            log_end_offset: end,
        };
        Report {
            bounds,
            has_records,
            has_failed: false,
            idle_offset: Some(end),
        }
    }

    /// A session of three empty partitions after its first response, and their reads. Each has the slot of its index.
    fn idle_session() -> (SessionPartitions, Vec<ReadId>) {
        let mut session = SessionPartitions::default();
        session.replace(vec![at(0, 0), at(1, 0), at(2, 0)]);
        let mut reads = Vec::new();
        for slot in session.due() {
            session.set_target(slot, Ok(on(7)));
            let read = session.begin_read(slot);
            assert!(session.record(read, read_to(0, false)));
            reads.push(read);
        }
        assert_eq!(session.due(), [0; 0]);
        (session, reads)
    }

    #[test]
    fn a_notice_makes_only_its_partition_due() {
        let (mut session, reads) = idle_session();
        assert!(session.notice(reads[1]));
        assert!(!session.notice(reads[1]), "it is known already");
        assert_eq!(session.due(), [1]);
        let read = session.begin_read(1);
        assert!(!session.notice(reads[1]), "the later read has seen it");
        assert_eq!(session.due(), [1], "the fetch was cancelled");
        assert!(!session.record(read, read_to(0, false)), "nothing is new");
        assert_eq!(session.due(), [0; 0]);
    }

    #[test]
    fn a_notice_before_the_response_is_not_lost() {
        let (mut session, _) = idle_session();
        let read = session.begin_read(0);
        assert!(session.notice(read));
        session.record(read, read_to(0, false));
        assert_eq!(session.due(), [0]);
    }

    #[test]
    fn after_records_only_the_expected_offset_needs_no_read() {
        for (next_offset, due) in [(5, vec![]), (0, vec![1]), (3, vec![1]), (6, vec![1])] {
            let (mut session, reads) = idle_session();
            assert!(session.accept_push(reads[1], 0));
            assert!(session.record(reads[1], read_to(5, true)));
            session.update(vec![at(1, next_offset)], &[]);
            assert_eq!(session.due(), due, "at {next_offset}");
        }
    }

    #[test]
    fn a_push_for_another_offset_or_read_is_refused() {
        let (mut session, reads) = idle_session();
        assert!(!session.accept_push(reads[0], 5));
        session.begin_read(0);
        assert!(!session.accept_push(reads[0], 0));
    }

    #[test]
    fn new_parameters_and_a_new_owner_need_a_read() {
        let (mut session, _) = idle_session();
        let (key, mut params) = at(2, 0);
        params.current_leader_epoch = 4;
        session.update(vec![at(0, 0), (key, params)], &[]);
        session.set_target(0, Ok(on(7)));
        session.set_target(1, Ok(on(8)));
        assert_eq!(session.due(), [1, 2]);
        assert_eq!(session.take_unwatched(), [(7, 1)]);
    }

    #[test]
    fn a_partition_that_returned_records_is_served_last() {
        let (mut session, reads) = idle_session();
        session.record(reads[0], read_to(5, true));
        session.invalidate_all();
        assert_eq!(session.due(), [1, 2, 0]);
    }

    #[test]
    fn a_failure_and_the_recovery_from_it_are_reported() {
        let (mut session, _) = idle_session();
        let failure = Report {
            has_failed: true,
            idle_offset: None,
            ..read_to(0, false)
        };
        for report in [failure, failure, read_to(0, false)] {
            let read = session.begin_read(0);
            assert!(session.record(read, report));
            assert_eq!(session.due().is_empty(), !report.has_failed);
        }
    }

    #[test]
    fn a_forgotten_partition_loses_its_watch_and_its_notices() {
        let (mut session, reads) = idle_session();
        session.update(vec![at(1, 9)], &[key(1), key(1), key(9)]);
        assert_eq!(session.take_unwatched(), [(7, 1)]);
        assert_eq!(session.held_bytes(), 2 * key(0).held_bytes());
        assert_eq!(session.due(), [0; 0]);
        session.update(vec![at(5, 0)], &[]);
        assert!(!session.notice(reads[1]), "its slot is another's now");
        assert_eq!(session.due(), [1]);
    }

    #[test]
    fn the_memory_of_forgotten_partitions_is_released() {
        let mut session = SessionPartitions::default();
        session.replace((0..1_000).map(|partition| at(partition, 0)).collect());
        session.set_target(999, Ok(on(7)));
        let read = session.begin_read(999);
        session.record(read, read_to(0, false));
        let slots = session.replace(vec![at(999, 0), at(500, 0)]);
        let listed = slots.iter().map(|slot| session.get(*slot).key.partition);
        assert_eq!(listed.collect::<Vec<_>>(), [999, 500]);
        assert_eq!(session.take_unwatched(), [(7, 999)]);
        assert_eq!(session.due(), slots);
        let forgotten: Vec<_> = (0..999).map(key).collect();
        session.update((0..999).map(|index| at(index, 0)).collect(), &forgotten);
        assert_eq!(session.due(), [0]);
        assert_eq!(session.get(0).key, key(999));
        assert!(session.entries.capacity() <= SLOTS_KEPT);
        assert!(session.slots.capacity() <= SLOTS_KEPT);
        assert!(session.maybe_due.capacity() <= SLOTS_KEPT);
    }

    #[test]
    fn a_full_request_sets_the_order_and_keeps_idle_partitions_idle() {
        let (mut session, _) = idle_session();
        let slots = session.replace(vec![at(2, 0), at(3, 0), at(0, 0), at(3, 4), at(2, 0)]);
        assert_eq!(slots, [2, 3, 0]);
        assert_eq!(session.get(3).params.fetch_offset, 4);
        assert_eq!(session.take_unwatched(), [(7, 1)]);
        assert_eq!(session.due(), [3]);
    }
}
