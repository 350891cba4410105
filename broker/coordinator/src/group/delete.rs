//! Deletes groups and offsets: `DeleteGroups`, `OffsetDelete`, and cleanup after topic deletion.
//! Pure.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::OffsetCommitKey;

use crate::group::consumer::fence;
use crate::group::consumer::requests::of_group;
use crate::group::record::GroupRecord;
use crate::group::share;
use crate::group::streams;
use crate::group::{Group, GroupDecision, Groups, Kind};

/// The partitions whose offsets are to be deleted, by topic.
pub type OffsetsToDelete = Vec<(String, Vec<i32>)>;

impl Groups {
    /// Deletes an empty group, or only `offsets_max` of its offsets if it has more. The flag is
    /// false if the caller must call again.
    pub fn delete_group(
        &self,
        group_id: &str,
        offsets_max: usize,
    ) -> (GroupDecision<ErrorCode>, bool) {
        let reject = |error| (GroupDecision::only(error), true);
        let Some(group) = self.get(group_id) else {
            return reject(ErrorCode::GroupIdNotFound);
        };
        if !group.has_no_members() {
            return reject(ErrorCode::NonEmptyGroup);
        }
        let mut partitions = group.offsets.partitions(|_| true);
        let part = partitions.by_ref().take(offsets_max);
        let mut records: Vec<_> = part
            .map(|(topic, partition)| group.offset_tombstone(topic, partition))
            .collect();
        let is_whole = partitions.next().is_none();
        if is_whole {
            records.extend(group.tombstones());
        }
        let decision = GroupDecision {
            is_divisible: true,
            ..GroupDecision::with(records, ErrorCode::None)
        };
        (decision, is_whole)
    }

    /// How many offsets a group has, counted up to `count_max`.
    pub fn offset_count(&self, group_id: &str, count_max: usize) -> usize {
        let group = self.get(group_id);
        group.map_or(0, |group| {
            group.offsets.partitions(|_| true).take(count_max).count()
        })
    }

    /// Deletes offsets of topics to which no member is subscribed. The results are in request
    /// order.
    pub fn delete_offsets(
        &self,
        group_id: &str,
        wanted: &OffsetsToDelete,
    ) -> GroupDecision<Result<Vec<ErrorCode>, ErrorCode>> {
        let Some(group) = self
            .get(group_id)
            .filter(|group| !matches!(group.kind, Kind::Share(_)))
        else {
            return GroupDecision::only(Err(ErrorCode::GroupIdNotFound));
        };
        if let Kind::Classic(classic) = &group.kind
            && !classic.is_empty()
            && !classic.has_consumer_protocol_type()
        {
            // The subscriptions of members with another protocol type are unknown.
            return GroupDecision::only(Err(ErrorCode::NonEmptyGroup));
        }
        let (mut records, mut outcomes) = (Vec::new(), Vec::new());
        for (topic, partitions) in wanted {
            let is_subscribed = group.is_subscribed_to(topic);
            for partition in partitions {
                if is_subscribed {
                    outcomes.push(ErrorCode::GroupSubscribedToTopic);
                    continue;
                }
                outcomes.push(ErrorCode::None);
                if group.offsets.has(topic, *partition) {
                    records.push(group.offset_tombstone(topic, *partition));
                }
            }
        }
        GroupDecision {
            is_divisible: true,
            ..GroupDecision::with(records, Ok(outcomes))
        }
    }

    /// Starts removing the offsets of deleted topics. Each `Groups::expire` removes a part.
    pub fn topics_deleted(&mut self) -> GroupDecision<()> {
        self.deleted_topics_scan.begin();
        GroupDecision::only(())
    }
}

impl Group {
    pub(super) fn has_no_members(&self) -> bool {
        match &self.kind {
            Kind::Classic(classic) => classic.is_empty(),
            Kind::Consumer(consumer) => consumer.is_empty(),
            Kind::Share(group) => group.stored.is_empty(),
            Kind::Streams(group) => group.stored.is_empty(),
        }
    }

    fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.kind {
            Kind::Classic(classic) => classic.is_subscribed_to(topic),
            Kind::Consumer(consumer) => consumer.subscribes_to(topic),
            Kind::Streams(group) => group.subscribes_to(topic),
            Kind::Share(_) => false,
        }
    }

    pub(super) fn offset_tombstone(&self, topic: &str, partition: i32) -> GroupRecord {
        GroupRecord::OffsetCommit {
            key: OffsetCommitKey {
                group: Rc::as_ref(&self.id).to_owned(),
                topic: topic.to_owned(),
                partition,
            },
            value: None,
        }
    }

    /// Returns the tombstones of the group, without those of its offsets.
    pub(super) fn tombstones(&self) -> Vec<GroupRecord> {
        match &self.kind {
            Kind::Classic(_) => vec![GroupRecord::GroupMetadata {
                group: Rc::as_ref(&self.id).to_owned(),
                value: None,
            }],
            Kind::Consumer(consumer) => {
                of_group(&self.id, fence::group_tombstones(consumer)).collect()
            }
            Kind::Share(_) => share::Stored::tombstones(&self.id),
            Kind::Streams(_) => streams::Stored::tombstones(&self.id),
        }
    }
}
