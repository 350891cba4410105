//! Matches offset records with topic ids while a coordinator loads its log. Pure.
//!
//! A record applies to the topic with its id. Records of earlier releases have no id. They get that
//! of the topic which had the name at broker startup, because no topic is created or deleted while
//! the broker is down. Where the log then differs from the state, the record is rewritten: as a
//! tombstone for a deleted topic, or with the id if it had none.

use std::rc::Rc;
use std::sync::Arc;

use metadata::image::ClusterImage;
use protocol::messages::coordinator::offset_commit_key::OffsetCommitKey;
use protocol::messages::coordinator::offset_commit_value::OffsetCommitValue;
use protocol::types::Uuid;

use crate::group::offsets::{Committed, NEVER};
use crate::group::record::GroupRecord;
use crate::group::{Group, GroupId, Groups};

/// Tracks the offset records that must be rewritten after a load.
#[derive(Debug)]
pub(crate) struct Recorded {
    /// The metadata image at broker startup. `None` once the log is loaded.
    at_start: Option<Arc<ClusterImage>>,
    /// The partitions whose last record must be rewritten.
    outdated: Vec<(GroupId, Rc<str>, i32)>,
}

impl Recorded {
    pub(crate) fn new(at_start: Arc<ClusterImage>) -> Self {
        Self {
            at_start: Some(at_start),
            outdated: Vec::new(),
        }
    }

    /// Called when the load is complete.
    pub(crate) fn loaded(&mut self) {
        self.at_start = None;
    }

    /// Whether any loaded records still have to be rewritten.
    pub(crate) fn is_outdated(&self) -> bool {
        !self.outdated.is_empty()
    }

    /// Returns the topic id that a loaded record applies to (`None` if the topic is deleted), and
    /// whether the record must be rewritten.
    pub(super) fn topic_of(&self, topic: &str, value: &OffsetCommitValue) -> (Option<Uuid>, bool) {
        let image = self.at_start.as_ref();
        let known = image.and_then(|image| image.topic(topic)).map(|t| t.id);
        let has_id = value.topic_id != Uuid::ZERO;
        let counts = known.filter(|known| !has_id || *known == value.topic_id);
        // The record version with an expiration time has no field for a topic id.
        let lacks_id = !has_id && value.expire_timestamp == NEVER;
        (counts, counts.is_none() || lacks_id)
    }

    /// Queues the last record of this partition to be rewritten.
    pub(super) fn renew(&mut self, group_id: &GroupId, topic: &Rc<str>, partition: i32) {
        let partition = (Rc::clone(group_id), Rc::clone(topic), partition);
        self.outdated.push(partition);
    }
}

impl Groups {
    /// Rewrites up to `records_max` outdated records from the current state.
    pub(super) fn renew_records(&mut self, records: &mut Vec<GroupRecord>, records_max: usize) {
        let left = self.recorded.outdated.len().saturating_sub(records_max);
        for (group_id, topic, partition) in self.recorded.outdated.split_off(left) {
            let group = self.groups.get(&group_id);
            if group.is_some_and(|group| group.offsets.is_pending(&topic, partition)) {
                continue; // the marker of the transaction decides which record counts
            }
            let value = group.and_then(|group| recorded(group, &topic, partition));
            let key = OffsetCommitKey {
                group: group_id.as_ref().to_owned(),
                topic: topic.as_ref().to_owned(),
                partition,
            };
            records.push(GroupRecord::OffsetCommit { key, value });
        }
        if self.recorded.outdated.is_empty() {
            self.recorded.outdated = Vec::new(); // frees the capacity
        }
    }
}

/// Returns the record value of a committed offset.
fn recorded(group: &Group, topic: &str, partition: i32) -> Option<OffsetCommitValue> {
    let of_topic = group.offsets.of_topic(topic)?;
    let committed: &Committed = of_topic.partitions.get(&partition)?;
    Some(OffsetCommitValue {
        offset: committed.offset,
        leader_epoch: committed.leader_epoch,
        metadata: committed.metadata().to_owned(),
        commit_timestamp: committed.commit_ms,
        expire_timestamp: committed.expire_ms().unwrap_or(NEVER),
        topic_id: of_topic.topic_id,
    })
}
