//! The sizes of topics on the brokers' disks, for `millrace topic size` and the console. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use protocol::messages::MetadataResponseTopic;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::error::is_refusal;
use crate::views::Table;

/// [`table`] does not count the brokers that have not responded by then.
const READ_TIME: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug, Default)]
pub struct Size {
    /// Of the largest replica.
    pub bytes: u64,
    /// Of all replicas.
    pub replicated_bytes: u64,
    /// Whether any replica has reported its size.
    pub is_counted: bool,
}

impl Size {
    pub fn total(partitions: &BTreeMap<i32, Self>) -> Self {
        partitions.values().fold(Self::default(), |sum, size| Self {
            bytes: sum.bytes.saturating_add(size.bytes),
            replicated_bytes: sum.replicated_bytes.saturating_add(size.replicated_bytes),
            is_counted: sum.is_counted || size.is_counted,
        })
    }
}

/// By topic and partition index.
pub type Sizes = BTreeMap<String, BTreeMap<i32, Size>>;

/// The brokers that have a replica of the topics.
pub fn brokers_of(topics: &BTreeMap<String, Rc<MetadataResponseTopic>>) -> BTreeSet<i32> {
    let partitions = topics.values().flat_map(|topic| &topic.partitions);
    let replicas = partitions.flat_map(|partition| &partition.replica_nodes);
    replicas.copied().collect()
}

/// Asks every broker that has a replica of the topics. Adds to `failures` why replicas are not counted.
pub fn of_partitions(
    cluster: &mut Cluster,
    topics: BTreeMap<String, Rc<MetadataResponseTopic>>,
    failures: &mut Vec<anyhow::Error>,
) -> Result<Sizes> {
    let mut sizes = Sizes::new();
    let brokers = brokers_of(&topics);
    for (name, topic) in topics {
        let partitions = sizes.entry(name).or_default();
        for partition in &topic.partitions {
            partitions.insert(partition.partition_index, Size::default());
        }
    }
    for broker in brokers {
        if let Some(reason) = cluster.skipped_brokers.get(&broker) {
            failures.push(anyhow!(
                "the replicas on broker {broker} are not counted: it is unreachable: {reason}"
            ));
            continue;
        }
        let directories = match cluster.log_dirs(broker) {
            Ok(directories) => directories,
            Err(error) if is_refusal(&error) => return Err(error),
            Err(error) => {
                failures.push(
                    error.context(format!("the replicas on broker {broker} are not counted")),
                );
                continue;
            }
        };
        for directory in directories {
            if directory.error_code != 0 {
                let path = &directory.log_dir;
                failures.push(anyhow!(
                    "the replicas in {path} on broker {broker} are not counted: it is offline"
                ));
            }
            for topic in &directory.topics {
                let Some(partitions) = sizes.get_mut(&topic.name) else {
                    continue;
                };
                // A future replica is a second copy that moves between two directories.
                for replica in topic
                    .partitions
                    .iter()
                    .filter(|replica| !replica.is_future_key)
                {
                    if let Some(size) = partitions.get_mut(&replica.partition_index) {
                        let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
                        size.is_counted = true;
                        size.bytes = size.bytes.max(bytes);
                        size.replicated_bytes = size.replicated_bytes.saturating_add(bytes);
                    }
                }
            }
        }
    }
    Ok(sizes)
}

/// A table of the partitions of `topic`, or else of all topics. Its field `uncounted` says which replicas are missing.
pub fn table(cluster: &mut Cluster, topic: Option<&str>) -> Result<Value> {
    let topics = match topic {
        Some(name) => BTreeMap::from([(name.to_owned(), cluster.topic(name)?)]),
        None => cluster.all_topics()?,
    };
    let mut failures = Vec::new();
    let sizes = cluster.within(READ_TIME, |cluster| {
        of_partitions(cluster, topics, &mut failures)
    })?;
    let row = |name: Value, size: Size| json!([name, size.bytes, size.replicated_bytes]);
    let table = if topic.is_some() {
        let partitions = sizes.into_values().flatten();
        let rows = partitions.map(|(index, size)| row(index.into(), size));
        Table::new(&["partition", "size_bytes", "replicated_bytes"], rows)
    } else {
        let topics = sizes.into_iter();
        let rows = topics.map(|(name, partitions)| row(name.into(), Size::total(&partitions)));
        Table::new(&["topic", "size_bytes", "replicated_bytes"], rows)
    };
    let mut value = Value::from(table);
    value["uncounted"] = failures.iter().map(|error| format!("{error:#}")).collect();
    Ok(value)
}
