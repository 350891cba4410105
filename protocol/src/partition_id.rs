//! The identity of a partition.

use std::fmt;

use crate::types::Uuid;

/// Identifies a partition by topic id and index, because a topic can be deleted and recreated under the same name.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionId {
    pub topic_id: Uuid,
    pub index: i32,
}

impl PartitionId {
    pub const fn new(topic_id: Uuid, index: i32) -> Self {
        Self { topic_id, index }
    }
}

/// For grouping by topic.
impl From<PartitionId> for (Uuid, i32) {
    fn from(id: PartitionId) -> Self {
        (id.topic_id, id.index)
    }
}

/// Formats it as a pair. `millrace log dump` prints this form in the keys of share partitions.
impl fmt::Debug for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.topic_id, self.index).fmt(f)
    }
}
