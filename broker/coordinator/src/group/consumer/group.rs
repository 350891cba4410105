//! The state of one consumer group, which only replay changes. Pure.
//!
//! Steps (`heartbeat`, `fence`, ...) read the state and return records. These are appended, and
//! replayed here both at run time and after a restart. State that may be lost in a crash
//! (deadlines, and when the topic metadata was last checked) is in [`MemberTimers`] and is not replayed.

use std::collections::BTreeMap;

use config::consumer_groups::Assignor;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::group::common::member_timers::MemberTimers;
use crate::group::consumer::assignor::Assignment;
use crate::group::consumer::matched::{Matched, Resolved};
use crate::group::consumer::member::Member;
use crate::group::consumer::records::ConsumerRecord;

/// The state of a consumer group, with Kafka's names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GroupState {
    Empty,
    /// The target assignment for the group epoch has not been computed yet.
    Assigning,
    /// Some members have not reached their target assignment.
    Reconciling,
    Stable,
}

impl GroupState {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::Stable => "Stable",
        }
    }
}

#[derive(Debug)]
pub struct ConsumerGroup {
    members: BTreeMap<String, Member>,
    /// The member that has each instance id.
    static_members: BTreeMap<String, String>,
    epoch: i32,
    metadata_hash: i64,
    /// An old release wrote a partition metadata record, which needs a tombstone.
    has_partitions_record: bool,
    target_epoch: i32,
    target_timestamp_ms: i64,
    targets: BTreeMap<String, Assignment>,
    /// The current owner of each partition. No other member may be assigned it.
    owners: BTreeMap<Uuid, BTreeMap<i32, String>>,
    matched: Matched,
    /// How many members subscribe to each name, and to each pattern.
    topic_counts: BTreeMap<String, usize>,
    pattern_counts: BTreeMap<String, usize>,
    pub(crate) timers: MemberTimers,
}

/// The epoch of a new group.
const FIRST_EPOCH: i32 = 1;

impl Default for ConsumerGroup {
    fn default() -> Self {
        Self {
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            epoch: FIRST_EPOCH,
            metadata_hash: 0,
            has_partitions_record: false,
            target_epoch: FIRST_EPOCH,
            target_timestamp_ms: 0,
            targets: BTreeMap::new(),
            owners: BTreeMap::new(),
            matched: Matched::default(),
            topic_counts: BTreeMap::new(),
            pattern_counts: BTreeMap::new(),
            timers: MemberTimers::default(),
        }
    }
}

/// The assignment of a member without a target.
static NO_ASSIGNMENT: Assignment = Assignment::new();

impl ConsumerGroup {
    pub(crate) fn member(&self, id: &str) -> Option<&Member> {
        self.members.get(id)
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    pub(crate) fn member_count(&self) -> usize {
        self.members.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    pub(crate) fn static_member(&self, instance_id: &str) -> Option<&Member> {
        self.member(self.static_members.get(instance_id)?)
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.epoch
    }

    pub(crate) fn metadata_hash(&self) -> i64 {
        self.metadata_hash
    }

    pub(crate) fn has_partitions_record(&self) -> bool {
        self.has_partitions_record
    }

    pub(crate) fn target_epoch(&self) -> i32 {
        self.target_epoch
    }

    pub(crate) fn target_timestamp_ms(&self) -> i64 {
        self.target_timestamp_ms
    }

    pub(crate) fn target(&self, member_id: &str) -> &Assignment {
        self.targets.get(member_id).unwrap_or(&NO_ASSIGNMENT)
    }

    /// Returns a member's target assignment, or `None` if it has no such record.
    pub(crate) fn recorded_target(&self, member_id: &str) -> Option<&Assignment> {
        self.targets.get(member_id)
    }

    /// Returns the target assignment of a member, or of the static member that it replaces.
    pub(crate) fn target_of(&self, member: &Member) -> &Assignment {
        let instance = member.instance_id.as_deref();
        let owner = instance.and_then(|instance| self.static_members.get(instance));
        self.target(owner.map_or(member.id.as_str(), String::as_str))
    }

    pub(crate) fn is_owned(&self, topic: Uuid, partition: i32) -> bool {
        self.owners
            .get(&topic)
            .is_some_and(|partitions| partitions.contains_key(&partition))
    }

    pub(crate) fn resolved(&self, pattern: &str) -> Option<&Resolved> {
        self.matched.get(pattern)
    }

    pub(crate) fn resolved_patterns(&self) -> impl Iterator<Item = (&String, &Resolved)> {
        self.matched.iter()
    }

    /// Returns the topics that the members' patterns match.
    pub(crate) fn matched(&self) -> &Matched {
        &self.matched
    }

    /// Returns the number of subscribed topics, as an estimate of the cost of checking them.
    pub(crate) fn subscribed_count(&self) -> usize {
        self.topic_counts.len() + self.matched.topic_count()
    }

    pub(crate) fn topic_counts(&self) -> BTreeMap<&str, usize> {
        let counts = self.topic_counts.iter();
        counts
            .map(|(name, count)| (name.as_str(), *count))
            .collect()
    }

    pub(crate) fn pattern_counts(&self) -> BTreeMap<&str, usize> {
        let counts = self.pattern_counts.iter();
        counts
            .map(|(text, count)| (text.as_str(), *count))
            .collect()
    }

    /// How many members subscribe to a pattern.
    pub(crate) fn pattern_count(&self, pattern: &str) -> usize {
        self.pattern_counts.get(pattern).copied().unwrap_or(0)
    }

    /// Whether some member subscribes to the topic, by name or by a pattern.
    pub(crate) fn subscribes_to(&self, topic: &str) -> bool {
        self.topic_counts.contains_key(topic) || self.matched.has(topic)
    }

    /// The partitions that members own.
    pub(crate) fn owned_partitions(&self) -> impl Iterator<Item = PartitionId> {
        self.owners.iter().flat_map(|(topic, partitions)| {
            partitions
                .keys()
                .map(|index| PartitionId::new(*topic, *index))
        })
    }

    pub(crate) fn state(&self) -> GroupState {
        if self.members.is_empty() {
            GroupState::Empty
        } else if self.epoch > self.target_epoch {
            GroupState::Assigning
        } else if self
            .members()
            .all(|member| member.is_reconciled_to(self.target_epoch))
        {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    /// Returns the assignor that most members request. A tie goes to the first name alphabetically.
    pub(crate) fn preferred_assignor<'a>(
        members: impl Iterator<Item = &'a Member>,
    ) -> Option<Assignor> {
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for name in members.filter_map(|member| member.server_assignor.as_deref()) {
            *votes.entry(name).or_default() += 1;
        }
        let most = votes.values().max()?;
        let (name, _) = votes.iter().find(|(_, count)| *count == most)?;
        Assignor::from_name(name)
    }

    /// Applies a record. The caller handles the tombstone of the group itself.
    pub(crate) fn replay(&mut self, record: ConsumerRecord) {
        match record {
            ConsumerRecord::Group(Some(value)) => {
                self.epoch = value.epoch;
                self.metadata_hash = value.metadata_hash;
            }
            ConsumerRecord::Group(None) => {}
            ConsumerRecord::Partitions => self.has_partitions_record = true,
            ConsumerRecord::PartitionsEnd => self.has_partitions_record = false,
            ConsumerRecord::Member(id, Some(value)) => {
                self.change_subscription(&id, |member| member.set_metadata(value));
            }
            ConsumerRecord::Member(id, None) => self.remove_member(&id),
            ConsumerRecord::TargetEpoch(Some(value)) => {
                self.target_epoch = value.assignment_epoch;
                self.target_timestamp_ms = value.assignment_timestamp;
            }
            ConsumerRecord::TargetEpoch(None) => {
                self.target_epoch = -1;
                self.target_timestamp_ms = 0;
            }
            ConsumerRecord::Target(id, Some(value)) => {
                let topics = value.topic_partitions.into_iter();
                let assignment = topics
                    .filter(|topic| !topic.partitions.is_empty())
                    .map(|topic| (topic.topic_id, topic.partitions.into_iter().collect()));
                self.targets.insert(id, assignment.collect());
            }
            ConsumerRecord::Target(id, None) => {
                self.targets.remove(&id);
            }
            ConsumerRecord::Current(id, Some(value)) => {
                self.change_assignment(&id, |member| member.set_current(&value));
            }
            ConsumerRecord::Current(id, None) if self.members.contains_key(&id) => {
                self.change_assignment(&id, Member::clear_current);
            }
            ConsumerRecord::Current(_, None) => {}
            ConsumerRecord::Pattern(text, Some(value)) => {
                let when = (value.version, value.timestamp);
                self.matched.insert(text, value.topics, when);
            }
            ConsumerRecord::Pattern(text, None) => {
                self.matched.remove(&text);
            }
        }
    }

    /// Formats all durable state for comparison.
    #[cfg(test)]
    pub(super) fn durable(&self) -> String {
        let epochs = (
            self.epoch,
            self.metadata_hash,
            self.target_epoch,
            self.target_timestamp_ms,
        );
        let members = (
            &self.members,
            &self.static_members,
            &self.targets,
            &self.owners,
        );
        let counts = (&self.topic_counts, &self.pattern_counts, &self.matched);
        format!("{epochs:?} {members:?} {counts:?}")
    }

    fn change_subscription(&mut self, id: &str, change: impl FnOnce(&mut Member)) {
        let mut member = self.members.remove(id).unwrap_or_else(|| Member::new(id));
        self.forget_subscription(&member);
        change(&mut member);
        for name in &member.topic_names {
            *self.topic_counts.entry(name.clone()).or_default() += 1;
        }
        if let Some(text) = member.pattern() {
            *self.pattern_counts.entry(text.to_owned()).or_default() += 1;
        }
        if let Some(instance) = &member.instance_id {
            self.static_members.insert(instance.clone(), id.to_owned());
        }
        self.members.insert(id.to_owned(), member);
    }

    fn forget_subscription(&mut self, member: &Member) {
        for name in &member.topic_names {
            decrement(&mut self.topic_counts, name);
        }
        if let Some(text) = member.pattern() {
            decrement(&mut self.pattern_counts, text);
        }
        if let Some(instance) = &member.instance_id
            && self.static_members.get(instance) == Some(&member.id)
        {
            self.static_members.remove(instance);
        }
    }

    fn change_assignment(&mut self, id: &str, change: impl FnOnce(&mut Member)) {
        let mut member = self.members.remove(id).unwrap_or_else(|| Member::new(id));
        self.release(&member);
        change(&mut member);
        for (topic, partition) in member.owned_partitions() {
            let owners = self.owners.entry(topic).or_default();
            owners.insert(partition, id.to_owned());
        }
        self.members.insert(id.to_owned(), member);
    }

    /// Releases the member's partitions, except those that another member now owns. After
    /// compaction, a member's records may follow those of the partition's next owner.
    fn release(&mut self, member: &Member) {
        for (topic, partition) in member.owned_partitions() {
            let Some(owners) = self.owners.get_mut(&topic) else {
                continue;
            };
            if owners.get(&partition) == Some(&member.id) {
                owners.remove(&partition);
            }
            if owners.is_empty() {
                self.owners.remove(&topic);
            }
        }
    }

    fn remove_member(&mut self, id: &str) {
        if let Some(member) = self.members.remove(id) {
            self.forget_subscription(&member);
            self.release(&member);
        }
        self.timers.cancel_all(id);
    }
}

fn decrement(counts: &mut BTreeMap<String, usize>, key: &str) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}
