//! The identity of a log. Pure.

use std::fmt;
use std::sync::Arc;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

/// The topic partition that a log belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LogId {
    pub topic_id: Uuid,
    pub topic: Arc<str>,
    pub partition: i32,
}

impl LogId {
    /// The permanent identity of the partition. A topic name can be reused, but a topic id cannot.
    pub fn partition_id(&self) -> PartitionId {
        PartitionId::new(self.topic_id, self.partition)
    }
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}
