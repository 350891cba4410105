//! The partitions that a shard has found open on their owners. Pure.
//!
//! Appends are sent only to an open partition, so that they run there in the order sent.

use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

#[derive(Debug, Default)]
pub(crate) struct KnownOpen {
    /// By the partition's index. The last element is always true.
    topics: HashMap<Uuid, Vec<bool>>,
}

impl KnownOpen {
    /// Returns whether a partition of this topic is known to be open.
    pub(crate) fn in_topic(&self, topic_id: Uuid) -> impl Fn(i32) -> bool {
        let flags = self.topics.get(&topic_id).map_or(&[][..], Vec::as_slice);
        move |index| flags.get(position_of(index)) == Some(&true)
    }

    /// The partition must exist.
    pub(crate) fn insert(&mut self, id: PartitionId) {
        let (flags, at) = (
            self.topics.entry(id.topic_id).or_default(),
            position_of(id.index),
        );
        flags.resize(flags.len().max(at + 1), false);
        flags[at] = true;
    }

    pub(crate) fn remove(&mut self, id: PartitionId) {
        let Some(flags) = self.topics.get_mut(&id.topic_id) else {
            return;
        };
        if let Some(flag) = flags.get_mut(position_of(id.index)) {
            *flag = false;
        }
        match flags.iter().rposition(|is_open| *is_open) {
            Some(last) => flags.truncate(last + 1),
            None => drop(self.topics.remove(&id.topic_id)),
        }
    }
}

fn position_of(index: i32) -> usize {
    index.cast_unsigned() as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_forgotten_with_its_last_partition() {
        let (mut known, id) = (KnownOpen::default(), |index| {
            PartitionId::new(Uuid::ZERO, index)
        });
        known.insert(id(3));
        known.insert(id(1));
        known.remove(id(3));
        assert_eq!(
            [-1, 0, 1, 3].map(known.in_topic(Uuid::ZERO)),
            [false, false, true, false]
        );
        known.remove(id(1));
        assert!(known.topics.is_empty());
    }
}
