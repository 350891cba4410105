//! The sizes of replicas and the free disk space, as `DescribeLogDirs` reports them. Pure.

use std::collections::BTreeMap;

use protocol::messages::DescribeLogDirsResult;

use super::state::Partition;

#[derive(Clone, Debug, Default)]
pub struct Sizes {
    /// Bytes by topic, and then by partition index and broker.
    replicas: BTreeMap<String, BTreeMap<(i32, i32), u64>>,
    /// The free bytes of each broker that reports them.
    usable: BTreeMap<i32, u64>,
    /// For each broker that has responded, the directories that take new replicas. `None` if it has no such directory.
    open: BTreeMap<i32, Option<Space>>,
}

/// The bytes of the volumes of some log directories. Both are 0 if the broker does not report them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    pub total: u64,
    pub used: u64,
}

impl Sizes {
    pub fn add(&mut self, broker: i32, directories: Vec<DescribeLogDirsResult>) {
        let open = self.open.entry(broker).or_default();
        for directory in directories {
            if directory.error_code == 0 && !directory.is_cordoned {
                let total = u64::try_from(directory.total_bytes).unwrap_or(0);
                let used = total.saturating_sub(u64::try_from(directory.usable_bytes).unwrap_or(0));
                let space = open.get_or_insert_default();
                space.total = space.total.saturating_add(total);
                space.used = space.used.saturating_add(used);
            }
            if let Ok(usable) = u64::try_from(directory.usable_bytes) {
                let total = self.usable.entry(broker).or_default();
                *total = total.saturating_add(usable);
            }
            for topic in directory.topics {
                let replicas = self.replicas.entry(topic.name).or_default();
                // A future replica is a second copy that moves between two directories.
                for replica in topic
                    .partitions
                    .iter()
                    .filter(|replica| !replica.is_future_key)
                {
                    let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
                    replicas.insert((replica.partition_index, broker), bytes);
                }
            }
        }
    }

    /// The size of one replica; 0 if the broker has not reported it.
    pub(crate) fn of_replica(&self, partition: &Partition, broker: i32) -> u64 {
        let replicas = self.replicas.get(&partition.topic);
        let bytes = replicas.and_then(|replicas| replicas.get(&(partition.index, broker)));
        bytes.copied().unwrap_or(0)
    }

    /// The size of the largest replica, which is about what a new one must copy.
    pub fn of_partition(&self, partition: &Partition) -> u64 {
        let replicas = partition.replicas.iter();
        let sizes = replicas.map(|broker| self.of_replica(partition, *broker));
        sizes.max().unwrap_or(0)
    }

    pub fn usable(&self, broker: i32) -> Option<u64> {
        self.usable.get(&broker).copied()
    }

    pub fn has_reported(&self, broker: i32) -> bool {
        self.open.contains_key(&broker)
    }

    /// Whether each of the broker's directories is cordoned or offline.
    pub(crate) fn is_cordoned(&self, broker: i32) -> bool {
        self.open.get(&broker).is_some_and(Option::is_none)
    }

    /// The space of the directories that take new replicas, if it is known.
    pub fn space(&self, broker: i32) -> Option<Space> {
        let space = self.open.get(&broker).copied().flatten();
        space.filter(|space| space.total > 0)
    }

    /// The topics of which any broker has a replica.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.replicas.keys().map(String::as_str)
    }
}

/// For tests, also those of the command line.
impl Sizes {
    /// The replicas of a topic `t` as partition index, broker and bytes; and free bytes by broker.
    pub fn example(replicas: &[(i32, i32, u64)], usable: &[(i32, u64)]) -> Self {
        let replicas = replicas
            .iter()
            .map(|&(index, broker, bytes)| ((index, broker), bytes));
        let open = usable
            .iter()
            .map(|&(broker, total)| (broker, Some(Space { total, used: 0 })));
        Self {
            open: open.collect(),
            replicas: BTreeMap::from([(String::from("t"), replicas.collect())]),
            usable: usable.iter().copied().collect(),
        }
    }
}
