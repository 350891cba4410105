//! The groups of one partition of `__consumer_offsets`: their members and their offsets. Pure.
//!
//! A group has offsets and a type. In a classic group the members compute the assignment; in a
//! consumer (KIP-848), share or streams group the coordinator does. A group that only commits
//! offsets is an empty classic group. Only `Groups::replay` changes durable state.
//!
//! Each type has a folder, and `common` has what they share. No type imports another, except that
//! `consumer` imports `classic` for online migration.

mod admission;
pub mod classic;
pub mod common;
pub mod consumer;
mod deadlines;
pub mod delete;
pub mod describe;
#[cfg(test)]
mod migration_tests;

#[cfg(test)]
mod harness;
mod machine;
pub mod offset_commit;
pub mod offset_fetch;
pub(crate) mod offsets;
pub mod operation;
mod outdated_offsets;
pub mod record;
mod retention;
mod scan;
#[cfg(test)]
mod settings_tests;
pub mod share;
mod stored;
pub mod streams;
#[cfg(test)]
mod tests;
mod timer_queue;
#[cfg(test)]
mod topic_id_tests;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::groups::GroupSettings;
use foldhash::{HashMap, HashSet};
use metadata::image::ClusterImage;
use protocol::messages::coordinator::{OffsetCommitKey, OffsetCommitValue};

use self::classic::ClassicGroup;
use self::consumer::group::ConsumerGroup;
use self::consumer::records::ConsumerRecord;
use self::offsets::{CommittedOffset, Offsets, TopicIdPartition};
use self::outdated_offsets::OutdatedOffsets;
use self::record::GroupRecord;
use self::scan::GroupScan;
use self::timer_queue::TimerQueue;
use crate::group::share::ShareGroup;
use crate::group::streams::StreamsGroup;
use crate::machine::{Decision, Replay, Transaction};

/// A group id, shared by everything that refers to the group.
pub(crate) type GroupId = Rc<str>;

/// The group coordinator's state machine for one partition.
#[derive(Debug)]
pub struct Groups {
    settings: GroupSettings,
    /// Sorted, so that a long scan of all groups can resume where it paused.
    groups: BTreeMap<GroupId, Group>,
    /// The interned names of all topics that have an offset.
    topic_names: HashSet<Rc<str>>,
    /// The groups in which a producer has pending offsets.
    transactions: HashMap<i64, BTreeSet<GroupId>>,
    timers: TimerQueue,
    outdated_offsets: OutdatedOffsets,
    /// The scan for offsets of deleted topics.
    deleted_topics_scan: GroupScan,
    /// The scan for expired offsets.
    expiration_scan: GroupScan,
    /// When the next expiration scan starts, by the monotonic clock.
    retention_at: Duration,
    refuses_new_state: bool,
}

/// One group. A new group is an empty classic group, and remains one if it only commits offsets.
#[derive(Debug)]
pub struct Group {
    pub id: GroupId,
    pub offsets: Offsets,
    pub kind: Kind,
}

/// The group type: the protocol that the members use.
#[derive(Debug)]
pub enum Kind {
    Classic(ClassicGroup),
    Consumer(ConsumerGroup),
    Share(Box<ShareGroup>),
    Streams(Box<StreamsGroup>),
}

impl Default for Kind {
    fn default() -> Self {
        Self::Classic(ClassicGroup::default())
    }
}

/// The result of an operation on groups.
pub type GroupDecision<R> = Decision<Groups, R>;

impl Groups {
    /// Creates the empty state before a load. `startup_image` is the metadata image at broker startup.
    pub(crate) fn new(settings: GroupSettings, startup_image: Arc<ClusterImage>) -> Self {
        Self {
            settings,
            groups: BTreeMap::new(),
            topic_names: HashSet::default(),
            transactions: HashMap::default(),
            timers: TimerQueue::default(),
            outdated_offsets: OutdatedOffsets::new(startup_image),
            deleted_topics_scan: GroupScan::default(),
            expiration_scan: GroupScan::default(),
            retention_at: Duration::MAX,
            refuses_new_state: false,
        }
    }

    pub fn len(&self) -> usize {
        self.groups.len()
    }

    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    pub fn get(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    /// Applies a record. This is the only way to change durable state.
    pub(crate) fn replay(
        &mut self,
        record: GroupRecord,
        transaction: Option<Transaction>,
        when: Replay,
    ) {
        match record {
            GroupRecord::OffsetCommit { key, value } => match value {
                Some(value) => self.replay_commit(&key, value, transaction, when),
                None => self.replay_offset_tombstone(&key),
            },
            GroupRecord::GroupMetadata { group, value } => match value {
                // The record was built from the live classic group, which is already up to date.
                Some(_) if when == Replay::Live && self.is_classic(&group) => {}
                Some(value) => {
                    let group = self.group_or_new(&group);
                    group.kind = Kind::Classic(ClassicGroup::from_record(&value));
                }
                // The tombstone does not apply to a group that has migrated to another protocol.
                None if self.is_classic(&group) => self.remove_kind(&group),
                None => {}
            },
            GroupRecord::Consumer { group, record } => self.replay_consumer(&group, record),
            GroupRecord::Share(group, record) => record.replay(self, &group),
            GroupRecord::Streams(group, record) => record.replay(self, &group),
        }
    }

    /// Commits or discards a transaction's pending offsets when its marker is written.
    pub(crate) fn end_transaction(&mut self, transaction: Transaction, commits: bool) {
        let producer_id = transaction.producer_id;
        for group_id in self.transactions.remove(&producer_id).unwrap_or_default() {
            if let Some(group) = self.groups.get_mut(&group_id) {
                group.offsets.end_transaction(producer_id, commits);
            }
        }
    }

    fn replay_commit(
        &mut self,
        key: &OffsetCommitKey,
        value: OffsetCommitValue,
        transaction: Option<Transaction>,
        when: Replay,
    ) {
        let topic = self.topic_name(&key.topic);
        let (topic_id, is_outdated) = match when {
            Replay::Live => (Some(value.topic_id), false),
            Replay::Load => self.outdated_offsets.topic_of(&topic, &value),
        };
        let committed =
            CommittedOffset::new(value.offset, value.leader_epoch, value.commit_timestamp)
                .with(value.metadata, value.expire_timestamp);
        let group = group_or_new(&mut self.groups, &key.group);
        if is_outdated {
            self.outdated_offsets
                .queue_rewrite(&group.id, &topic, key.partition);
        }
        let (group_id, offsets) = (&group.id, &mut group.offsets);
        let Some(topic_id) = topic_id else {
            // Any earlier offset belongs to the same deleted topic or to an older one.
            return offsets.delete(&topic, key.partition);
        };
        let at = TopicIdPartition {
            topic: &topic,
            topic_id,
            partition: key.partition,
        };
        let Some(transaction) = transaction else {
            return offsets.commit(at, committed);
        };
        let producer_id = transaction.producer_id;
        offsets.commit_pending(producer_id, at, committed);
        let of_producer = self.transactions.entry(producer_id).or_default();
        of_producer.insert(Rc::clone(group_id));
    }

    fn replay_consumer(&mut self, group_id: &str, record: ConsumerRecord) {
        if record.is_tombstone() {
            // A tombstone has nothing to remove if the group has migrated to another protocol.
            let Some(Kind::Consumer(group)) =
                self.groups.get_mut(group_id).map(|group| &mut group.kind)
            else {
                return;
            };
            if record == ConsumerRecord::Group(None) {
                self.remove_kind(group_id);
            } else {
                group.replay(record);
            }
            return;
        }
        let group = self.group_or_new(group_id);
        if let Kind::Consumer(group) = &mut group.kind {
            return group.replay(record);
        }
        let mut consumer = ConsumerGroup::default();
        consumer.replay(record);
        group.kind = Kind::Consumer(consumer);
    }

    fn replay_offset_tombstone(&mut self, key: &OffsetCommitKey) {
        if let Some(group) = self.groups.get_mut(key.group.as_str()) {
            group.offsets.delete(&key.topic, key.partition);
        }
    }

    /// Applies the group's tombstone. Its offsets have their own tombstones, before or after this
    /// one.
    fn remove_kind(&mut self, group_id: &str) {
        let Some(group) = self.groups.get_mut(group_id) else {
            return;
        };
        group.kind = Kind::default();
        if group.offsets.is_empty() {
            self.groups.remove(group_id);
        }
    }

    fn group_or_new(&mut self, group_id: &str) -> &mut Group {
        group_or_new(&mut self.groups, group_id)
    }

    fn is_classic(&self, group_id: &str) -> bool {
        let kind = self.get(group_id).map(|group| &group.kind);
        matches!(kind, Some(Kind::Classic(_)))
    }

    fn topic_name(&mut self, name: &str) -> Rc<str> {
        if let Some(known) = self.topic_names.get(name) {
            return Rc::clone(known);
        }
        let name: Rc<str> = name.into();
        self.topic_names.insert(Rc::clone(&name));
        name
    }
}

fn group_or_new<'g>(groups: &'g mut BTreeMap<GroupId, Group>, group_id: &str) -> &'g mut Group {
    if !groups.contains_key(group_id) {
        let id: GroupId = group_id.into();
        let group = Group {
            id: Rc::clone(&id),
            offsets: Offsets::default(),
            kind: Kind::default(),
        };
        groups.insert(id, group);
    }
    groups
        .get_mut(group_id)
        .unwrap_or_else(|| unreachable!("the group was just inserted"))
}
