//! The committed offsets of one group, and the pending offsets of open transactions. Pure.
//!
//! Offsets belong to a topic id, not to a topic name. All offsets under one name, including pending
//! ones, have the same id: the first offset of a recreated topic removes those of the old topic.
//!
//! There may be millions of offsets, so the rare fields (metadata, expiration time) are allocated
//! only when set. A transaction's offsets are pending until its marker. Among several commits for
//! one partition, the last one written wins, regardless of the order of the markers.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::types::Uuid;

/// A committed offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CommittedOffset {
    pub(crate) offset: i64,
    /// The commit time, by the wall clock.
    pub(crate) commit_ms: i64,
    /// -1 if the client sent none.
    pub(crate) leader_epoch: i32,
    rare: Option<Box<RareFields>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct RareFields {
    metadata: String,
    expire_ms: i64,
}

/// The expiration time of an offset that uses the default retention.
pub(crate) const NEVER: i64 = -1;

impl CommittedOffset {
    pub(crate) fn new(offset: i64, leader_epoch: i32, commit_ms: i64) -> Self {
        Self {
            offset,
            commit_ms,
            leader_epoch,
            rare: None,
        }
    }

    /// Sets the client's metadata and the wall-clock expiration time (-1 for none).
    pub(crate) fn with(mut self, metadata: String, expire_ms: i64) -> Self {
        if !metadata.is_empty() || expire_ms != NEVER {
            self.rare = Some(Box::new(RareFields {
                metadata,
                expire_ms,
            }));
        }
        self
    }

    pub(crate) fn metadata(&self) -> &str {
        self.rare.as_ref().map_or("", |rare| &rare.metadata)
    }

    /// Returns the expiration time, if the client overrode the retention.
    pub(crate) fn expire_ms(&self) -> Option<i64> {
        let expire_ms = self.rare.as_ref().map(|rare| rare.expire_ms);
        expire_ms.filter(|expire_ms| *expire_ms != NEVER)
    }
}

/// An offset that takes effect if its transaction commits.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Pending {
    committed: CommittedOffset,
    /// Whether a later record has already replaced it.
    is_superseded: bool,
    /// Its sequence number among this group's pending offsets.
    order: u64,
}

/// The offsets of one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicOffsets<T> {
    pub(crate) topic_id: Uuid,
    pub(crate) partitions: BTreeMap<i32, T>,
}

/// Offsets by topic name.
type ByTopic<T> = BTreeMap<Rc<str>, TopicOffsets<T>>;

/// The topic partition that an offset belongs to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TopicIdPartition<'a> {
    pub(crate) topic: &'a Rc<str>,
    pub(crate) topic_id: Uuid,
    pub(crate) partition: i32,
}

/// The committed offsets of a group, and its pending offsets by producer id.
#[derive(Debug, Default)]
pub struct Offsets {
    committed: ByTopic<CommittedOffset>,
    pending: BTreeMap<i64, ByTopic<Pending>>,
    order_next: u64,
}

impl Offsets {
    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.committed.get(topic)?.partitions.get(&partition)
    }

    /// Returns the offsets committed under this topic name. The topic may have been deleted.
    pub(crate) fn of_topic(&self, topic: &str) -> Option<&TopicOffsets<CommittedOffset>> {
        self.committed.get(topic)
    }

    /// Every committed offset, by topic.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&Rc<str>, &TopicOffsets<CommittedOffset>)> {
        self.committed.iter()
    }

    /// Whether there are neither committed nor pending offsets.
    pub(crate) fn is_empty(&self) -> bool {
        self.committed.is_empty() && self.pending.is_empty()
    }

    pub fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Whether the partition has a committed or a pending offset.
    pub(crate) fn has(&self, topic: &str, partition: i32) -> bool {
        self.get(topic, partition).is_some() || self.is_pending(topic, partition)
    }

    /// Whether an open transaction has an offset for this partition.
    pub(crate) fn is_pending(&self, topic: &str, partition: i32) -> bool {
        self.pending.values().any(|offsets| {
            let of_topic = offsets.get(topic);
            of_topic.is_some_and(|of_topic| of_topic.partitions.contains_key(&partition))
        })
    }

    /// How many topics have a committed offset.
    pub(crate) fn topic_count(&self) -> usize {
        self.committed.len()
    }

    /// Returns the partitions with a committed or a pending offset, for the topic ids that `accepts`
    /// selects. A partition that has both appears twice.
    pub(crate) fn partitions(
        &self,
        accepts: impl Fn(Uuid) -> bool + Copy,
    ) -> impl Iterator<Item = (&Rc<str>, i32)> {
        let pending = self.pending.values();
        let pending = pending.flat_map(move |offsets| partitions_of(offsets, accepts));
        partitions_of(&self.committed, accepts).chain(pending)
    }

    pub(crate) fn commit(&mut self, at: TopicIdPartition<'_>, committed: CommittedOffset) {
        self.remove_deleted_topic(at);
        self.supersede(at, u64::MAX);
        put(&mut self.committed, at, committed);
    }

    pub(crate) fn commit_pending(
        &mut self,
        producer_id: i64,
        at: TopicIdPartition<'_>,
        committed: CommittedOffset,
    ) {
        self.remove_deleted_topic(at);
        let pending = Pending {
            committed,
            is_superseded: false,
            order: self.order_next,
        };
        self.order_next += 1;
        put(self.pending.entry(producer_id).or_default(), at, pending);
    }

    /// Ends the producer's transaction.
    pub(crate) fn end_transaction(&mut self, producer_id: i64, commits: bool) {
        let Some(ended) = self.pending.remove(&producer_id) else {
            return;
        };
        for (topic, of_topic) in ended {
            for (partition, pending) in of_topic.partitions {
                let at = TopicIdPartition {
                    topic: &topic,
                    topic_id: of_topic.topic_id,
                    partition,
                };
                if commits && !pending.is_superseded {
                    self.supersede(at, pending.order);
                    put(&mut self.committed, at, pending.committed);
                }
            }
        }
    }

    /// Removes the committed and the pending offsets of a partition.
    pub(crate) fn delete(&mut self, topic: &str, partition: i32) {
        take(&mut self.committed, topic, partition);
        self.pending.retain(|_, of_producer| {
            take(of_producer, topic, partition);
            !of_producer.is_empty()
        });
    }

    /// Removes the offsets of a deleted topic that had the same name.
    fn remove_deleted_topic(&mut self, at: TopicIdPartition<'_>) {
        let is_former = |offsets: Option<Uuid>| offsets.is_some_and(|id| id != at.topic_id);
        if is_former(self.committed.get(at.topic).map(|known| known.topic_id)) {
            self.committed.remove(at.topic);
        }
        self.pending.retain(|_, of_producer| {
            if is_former(of_producer.get(at.topic).map(|known| known.topic_id)) {
                of_producer.remove(at.topic);
            }
            !of_producer.is_empty()
        });
    }

    /// Marks the partition's pending offsets that were written earlier than `before` as replaced.
    fn supersede(&mut self, at: TopicIdPartition<'_>, before: u64) {
        for of_producer in self.pending.values_mut() {
            let of_topic = of_producer.get_mut(at.topic);
            let pending = of_topic.and_then(|known| known.partitions.get_mut(&at.partition));
            if let Some(pending) = pending {
                pending.is_superseded |= pending.order < before;
            }
        }
    }
}

fn partitions_of<T>(
    offsets: &ByTopic<T>,
    accepts: impl Fn(Uuid) -> bool,
) -> impl Iterator<Item = (&Rc<str>, i32)> {
    let admitted = offsets
        .iter()
        .filter(move |(_, of_topic)| accepts(of_topic.topic_id));
    admitted.flat_map(|(topic, of_topic)| {
        let partitions = of_topic.partitions.keys();
        partitions.map(move |partition| (topic, *partition))
    })
}

fn put<T>(offsets: &mut ByTopic<T>, at: TopicIdPartition<'_>, value: T) {
    if let Some(of_topic) = offsets.get_mut(at.topic) {
        of_topic.partitions.insert(at.partition, value);
        return;
    }
    let of_topic = TopicOffsets {
        topic_id: at.topic_id,
        partitions: BTreeMap::from([(at.partition, value)]),
    };
    offsets.insert(Rc::clone(at.topic), of_topic);
}

fn take<T>(offsets: &mut ByTopic<T>, topic: &str, partition: i32) {
    if let Some(of_topic) = offsets.get_mut(topic) {
        of_topic.partitions.remove(&partition);
        if of_topic.partitions.is_empty() {
            offsets.remove(topic);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(offset: i64) -> CommittedOffset {
        CommittedOffset::new(offset, -1, 0)
    }

    const ID: Uuid = Uuid::from_bytes([1; 16]);

    fn offsets() -> (Offsets, Rc<str>) {
        (Offsets::default(), "topic".into())
    }

    /// A partition of the topic with this name and an id.
    fn of(topic: &Rc<str>, partition: i32) -> TopicIdPartition<'_> {
        TopicIdPartition {
            topic,
            topic_id: ID,
            partition,
        }
    }

    fn committed(offsets: &Offsets) -> Option<i64> {
        offsets.get("topic", 0).map(|committed| committed.offset)
    }

    #[test]
    fn a_pending_offset_counts_once_its_transaction_commits() {
        let (mut offsets, topic) = offsets();
        offsets.commit(of(&topic, 0), at(1));
        offsets.commit_pending(7, of(&topic, 0), at(5));
        assert!(offsets.is_pending("topic", 0));
        assert_eq!(committed(&offsets), Some(1));
        offsets.end_transaction(7, true);
        assert!(!offsets.is_pending("topic", 0));
        assert_eq!(committed(&offsets), Some(5));
    }

    #[test]
    fn an_aborted_transaction_leaves_nothing() {
        let (mut offsets, topic) = offsets();
        offsets.commit_pending(7, of(&topic, 0), at(5));
        offsets.end_transaction(7, false);
        assert!(offsets.is_empty());
    }

    #[test]
    fn the_last_written_commit_wins() {
        let (mut offsets, topic) = offsets();
        offsets.commit_pending(7, of(&topic, 0), at(5));
        offsets.commit(of(&topic, 0), at(6));
        offsets.end_transaction(7, true);
        assert_eq!(
            committed(&offsets),
            Some(6),
            "written after the pending one"
        );
        offsets.commit_pending(8, of(&topic, 0), at(7));
        offsets.commit_pending(9, of(&topic, 0), at(8));
        offsets.end_transaction(9, true);
        offsets.end_transaction(8, true);
        assert_eq!(committed(&offsets), Some(8), "whatever the markers' order");
    }

    #[test]
    fn deletion_takes_the_pending_ones_too() {
        let (mut offsets, topic) = offsets();
        offsets.commit(of(&topic, 0), at(1));
        offsets.commit_pending(7, of(&topic, 1), at(2));
        assert_eq!(offsets.partitions(|_| true).count(), 2);
        offsets.delete("topic", 0);
        offsets.delete("topic", 1);
        assert!(offsets.is_empty());
    }

    #[test]
    fn the_first_offset_of_a_new_topic_ends_those_of_the_one_that_had_its_name() {
        let (mut offsets, topic) = offsets();
        offsets.commit(of(&topic, 0), at(1));
        offsets.commit(of(&topic, 1), at(2));
        offsets.commit_pending(7, of(&topic, 0), at(3));
        let new = TopicIdPartition {
            topic_id: Uuid::from_bytes([2; 16]),
            ..of(&topic, 1)
        };
        offsets.commit(new, at(4));
        offsets.end_transaction(7, true);
        assert_eq!(offsets.get("topic", 1), Some(&at(4)));
        assert_eq!(offsets.partitions(|_| true).count(), 1);
    }

    #[test]
    fn a_committed_offset_is_small() {
        assert!(size_of::<CommittedOffset>() <= 32);
        let with_text = at(1).with("text".to_owned(), NEVER);
        assert_eq!(
            (with_text.metadata(), with_text.expire_ms()),
            ("text", None)
        );
        assert_eq!(at(1).with(String::new(), 9).expire_ms(), Some(9));
    }
}
