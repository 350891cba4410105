//! Matches offset records with topic ids while a coordinator loads its log. Pure.
//!
//! A record applies to the topic with its id. Records of earlier releases have no id. They get that
//! of the topic which had the name at broker startup, because no topic is created or deleted while
//! the broker is down. Where the log then differs from the state, the record is rewritten: as a
//! tombstone for a deleted topic, or with the id if it had none.

use std::rc::Rc;
use std::sync::Arc;

use metadata::image::ClusterImage;
use protocol::messages::coordinator::{OffsetCommitKey, OffsetCommitValue};
use protocol::types::Uuid;

use crate::group::offsets::{CommittedOffset, NEVER};
use crate::group::record::GroupRecord;
use crate::group::{Group, GroupId, Groups};

/// Tracks the offset records that must be rewritten after a load.
#[derive(Debug)]
pub(crate) struct OutdatedOffsets {
    /// The metadata image at broker startup. `None` once the log is loaded.
    startup_image: Option<Arc<ClusterImage>>,
    /// The partitions whose last record must be rewritten.
    keys: Vec<OffsetKey>,
}

/// Identifies the offset of one group for one partition.
#[derive(Debug)]
struct OffsetKey {
    group_id: GroupId,
    topic: Rc<str>,
    partition: i32,
}

impl OutdatedOffsets {
    pub(crate) fn new(startup_image: Arc<ClusterImage>) -> Self {
        Self {
            startup_image: Some(startup_image),
            keys: Vec::new(),
        }
    }

    /// Called when the load is complete.
    pub(crate) fn loaded(&mut self) {
        self.startup_image = None;
    }

    /// Whether any loaded records still have to be rewritten.
    pub(crate) fn has_any(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Returns the topic id that a loaded record applies to (`None` if the topic is deleted), and
    /// whether the record must be rewritten.
    pub(super) fn topic_of(&self, topic: &str, value: &OffsetCommitValue) -> (Option<Uuid>, bool) {
        let image = self.startup_image.as_ref();
        let known = image
            .and_then(|image| image.topic(topic))
            .map(|existing| existing.id);
        let has_id = value.topic_id != Uuid::ZERO;
        let topic_id = known.filter(|known| !has_id || *known == value.topic_id);
        // The record version with an expiration time has no field for a topic id.
        let lacks_id = !has_id && value.expire_timestamp == NEVER;
        (topic_id, topic_id.is_none() || lacks_id)
    }

    /// Queues the last record of this partition to be rewritten.
    pub(super) fn queue_rewrite(&mut self, group_id: &GroupId, topic: &Rc<str>, partition: i32) {
        self.keys.push(OffsetKey {
            group_id: Rc::clone(group_id),
            topic: Rc::clone(topic),
            partition,
        });
    }
}

impl Groups {
    /// Rewrites up to `records_max` outdated records from the current state.
    pub(super) fn rewrite_outdated_offsets(
        &mut self,
        records: &mut Vec<GroupRecord>,
        records_max: usize,
    ) {
        let left = self.outdated_offsets.keys.len().saturating_sub(records_max);
        for OffsetKey {
            group_id,
            topic,
            partition,
        } in self.outdated_offsets.keys.split_off(left)
        {
            let group = self.groups.get(&group_id);
            if group.is_some_and(|group| group.offsets.is_pending(&topic, partition)) {
                continue; // the marker of the transaction decides which record counts
            }
            let value = group.and_then(|group| value_of(group, &topic, partition));
            let key = OffsetCommitKey {
                group: group_id.as_ref().to_owned(),
                topic: topic.as_ref().to_owned(),
                partition,
            };
            records.push(GroupRecord::OffsetCommit { key, value });
        }
        if self.outdated_offsets.keys.is_empty() {
            self.outdated_offsets.keys = Vec::new(); // frees the capacity
        }
    }
}

/// Returns the record value of a committed offset.
fn value_of(group: &Group, topic: &str, partition: i32) -> Option<OffsetCommitValue> {
    let of_topic = group.offsets.of_topic(topic)?;
    let committed: &CommittedOffset = of_topic.partitions.get(&partition)?;
    Some(OffsetCommitValue {
        offset: committed.offset,
        leader_epoch: committed.leader_epoch,
        metadata: committed.metadata().to_owned(),
        commit_timestamp: committed.commit_ms,
        expire_timestamp: committed.expire_ms().unwrap_or(NEVER),
        topic_id: of_topic.topic_id,
    })
}
