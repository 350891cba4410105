//! The groups of one partition of `__consumer_offsets`: their members and their offsets. Pure.
//!
//! A group has offsets, and a kind: classic, whose members rebalance among themselves, or consumer
//! (KIP-848), share or streams, whose coordinator assigns. A group that only commits offsets is a classic one that is
//! empty. What is durable changes by [`Groups::replay`] alone.

pub(crate) mod answer;
pub(crate) mod classic;
pub(crate) mod consumer;
pub(crate) mod coordinator;
pub(crate) mod delete;
pub(crate) mod describe;
#[cfg(test)]
mod kind_tests;
pub(crate) mod lists;
pub(crate) mod offset_commit;
pub(crate) mod offset_fetch;
pub(crate) mod offsets;
pub(crate) mod parked;
pub(crate) mod record;
mod recorded;
pub(crate) mod retention;
pub(crate) mod share;
mod stored;
pub(crate) mod streams;
#[cfg(test)]
pub(crate) mod test_bed;
#[cfg(test)]
mod tests;
pub(crate) mod timers;
#[cfg(test)]
mod topic_id_tests;
pub(crate) mod turn;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use foldhash::{HashMap, HashSet};
use protocol::messages::coordinator::offset_commit_key::OffsetCommitKey;
use protocol::messages::coordinator::offset_commit_value::OffsetCommitValue;

use self::classic::ClassicGroup;
use self::consumer::group::ConsumerGroup;
use self::consumer::records::ConsumerRecord;
use self::offsets::{Committed, Offsets, PartitionOf};
use self::record::GroupRecord;
use self::recorded::Recorded;
use self::timers::Timers;
use self::walk::Walk;
use crate::config::groups::GroupSettings;
use crate::coordinator::machine::{Decision, Replay, Transaction};
use crate::group::share::ShareGroup;
use crate::group::streams::StreamsGroup;
use crate::metadata::image::ClusterImage;

/// A group's id; shared by all that refer to the group.
pub(crate) type GroupId = Rc<str>;

/// See the module.
#[derive(Debug)]
pub(crate) struct Groups {
    settings: GroupSettings,
    /// In an order, so that long work on all of them can go on where it was.
    groups: BTreeMap<GroupId, Group>,
    /// The names of all topics with an offset, each once.
    topic_names: HashSet<Rc<str>>,
    /// The groups in which a producer has pending offsets.
    transactions: HashMap<i64, BTreeSet<GroupId>>,
    timers: Timers,
    recorded: Recorded,
    /// Looks for offsets of deleted topics.
    after_deletion: Walk,
    /// Looks for old offsets.
    after_retention: Walk,
    /// When that is done next, by the monotonic clock.
    retention_at: Duration,
}

/// One group; a new one is a classic group without members, which is what it stays if all that
/// comes are offsets.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: GroupId,
    pub(crate) offsets: Offsets,
    pub(crate) kind: Kind,
}

/// The protocol that a group's members speak.
#[derive(Debug)]
pub(crate) enum Kind {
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

/// What an operation on groups comes to.
pub(crate) type GroupDecision<R> = Decision<Groups, R>;

impl Groups {
    /// Groups that are about to be loaded; `at_start` is the cluster as it was when the broker
    /// started.
    pub(crate) fn new(settings: GroupSettings, at_start: Arc<ClusterImage>) -> Self {
        Self {
            settings,
            groups: BTreeMap::new(),
            topic_names: HashSet::default(),
            transactions: HashMap::default(),
            timers: Timers::default(),
            recorded: Recorded::new(at_start),
            after_deletion: Walk::default(),
            after_retention: Walk::default(),
            retention_at: Duration::MAX,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.groups.len()
    }

    pub(crate) fn get(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    /// Takes up a record: the only way in which what is durable changes.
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
                // a live classic group is what its record was made from
                Some(_) if when == Replay::Live && self.is_classic(&group) => {}
                Some(value) => {
                    let group = self.group_or_new(&group);
                    group.kind = Kind::Classic(ClassicGroup::from_record(&value));
                }
                // a group that has gone over to the other protocol is not ended by it
                None if self.is_classic(&group) => self.remove_kind(&group),
                None => {}
            },
            GroupRecord::Consumer { group, record } => self.replay_consumer(&group, record),
            GroupRecord::Share(group, record) => record.replay(self, &group),
            GroupRecord::Streams(group, record) => record.replay(self, &group),
        }
    }

    /// The marker of a transaction has come.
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
            Replay::Load => self.recorded.topic_of(&topic, &value),
        };
        let committed = Committed::new(value.offset, value.leader_epoch, value.commit_timestamp)
            .with(value.metadata, value.expire_timestamp);
        let group = group_or_new(&mut self.groups, &key.group);
        if is_outdated {
            self.recorded.renew(&group.id, &topic, key.partition);
        }
        let (group_id, offsets) = (&group.id, &mut group.offsets);
        let Some(topic_id) = topic_id else {
            // what was recorded before is of the same topic or of an earlier one
            return offsets.delete(&topic, key.partition);
        };
        let at = PartitionOf {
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
        if record.is_end() {
            // what ends is gone already if the group has gone over to the other protocol
            let Some(Kind::Consumer(group)) = self.groups.get_mut(group_id).map(|g| &mut g.kind)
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

    /// The group's tombstone: its offsets have theirs, and may come before or after it.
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
        .unwrap_or_else(|| unreachable!("it was just put in"))
}
