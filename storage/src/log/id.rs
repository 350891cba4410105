//! Which partition a log is of. Pure.

use std::fmt;
use std::sync::Arc;

use protocol::types::Uuid;

/// Which partition a log is of.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LogId {
    pub topic_id: Uuid,
    pub topic: Arc<str>,
    pub partition: i32,
}

impl LogId {
    /// What names the partition for good: a topic may be made again under its name.
    pub fn partition_id(&self) -> (Uuid, i32) {
        (self.topic_id, self.partition)
    }
}

impl fmt::Display for LogId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}
