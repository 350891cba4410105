//! The identity of a partition.

use crate::types::Uuid;

/// Identifies a partition by topic id and index, because a topic can be deleted and recreated under the same name.
pub type PartitionId = (Uuid, i32);
