//! One row for each topic: its partitions, records, size and retention. Shell.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::Result;
use config::units::value_with_unit;
use protocol::list_offsets::{EARLIEST, LATEST};
use serde_json::{Value, json};

use crate::cluster::error::is_denial;
use crate::cluster::{Cluster, TopicPartition};
use crate::sizes::{self, Size};
use crate::text::size;
use crate::views::{PartitionCounts, Table};

const COLUMNS: &[&str] = &[
    "topic",
    "partitions",
    "replicas",
    "under_replicated",
    "offline",
    "records",
    "size",
    "min_isr",
    "cleanup",
    "retention_time",
    "retention_size",
];
const CONFIGS: [&str; 4] = [
    "min.insync.replicas",
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
];

/// The log start offsets and the high watermarks of the partitions of some topics.
#[derive(Debug)]
pub struct LogOffsets(BTreeMap<TopicPartition, Option<Range<i64>>>);

impl LogOffsets {
    pub fn read(cluster: &mut Cluster, topics: &[String]) -> Result<Self> {
        let partitions = cluster.expand_partitions(topics)?;
        let online = cluster.with_leader(partitions.clone())?;
        let starts = cluster.offsets_at(&online, EARLIEST)?;
        let ends = cluster.offsets_at(&online, LATEST)?;
        let offsets = partitions.into_iter().map(|partition| {
            let offsets = starts.get(&partition).zip(ends.get(&partition));
            (partition, offsets.map(|(start, end)| *start..*end))
        });
        Ok(Self(offsets.collect()))
    }

    /// The offsets in each topic, which compaction and transaction markers make more than its records. A topic has `None`
    /// if one of its partitions has no reachable leader.
    pub fn record_counts(&self) -> BTreeMap<&str, Option<i64>> {
        let mut counts = BTreeMap::new();
        for ((topic, _), offsets) in &self.0 {
            let count = offsets.as_ref().map(|offsets| offsets.end - offsets.start);
            let sum = counts.entry(topic.as_str()).or_insert(Some(0_i64));
            *sum = sum.zip(count).map(|(sum, count)| sum.saturating_add(count));
        }
        counts
    }

    /// The offsets that were added to each topic, in the partitions that had a reachable leader both times.
    pub fn added_since(&self, earlier: &Self) -> BTreeMap<&str, i64> {
        let mut added = BTreeMap::new();
        for (partition, offsets) in &self.0 {
            if let (Some(offsets), Some(Some(before))) = (offsets, earlier.0.get(partition)) {
                *added.entry(partition.0.as_str()).or_default() +=
                    (offsets.end - before.end).max(0);
            }
        }
        added
    }
}

/// Sizes and times are numbers unless `has_units`. A value is null if ACLs hide it, or if a part of it is missing.
pub fn table(cluster: &mut Cluster, names: &[String], has_units: bool) -> Result<Table> {
    let mut topics = BTreeMap::new();
    for name in names {
        topics.insert(name.clone(), cluster.topic(name)?);
    }
    let names = Vec::from_iter(topics.keys().cloned());
    let offsets = LogOffsets::read(cluster, &names)?;
    let records = offsets.record_counts();
    let borrowed: Vec<_> = names.iter().map(String::as_str).collect();
    let mut configs = unless_denied(cluster.topic_configs(&borrowed, Some(&CONFIGS)))?;
    if configs.is_empty() && names.len() > 1 {
        // One denied topic has failed the request for all.
        for name in borrowed {
            configs.extend(unless_denied(
                cluster.topic_configs(&[name], Some(&CONFIGS)),
            )?);
        }
    }
    let sizes = unless_denied(sizes::of_partitions(
        cluster,
        topics.clone(),
        &mut Vec::new(),
    ))?;
    let rows = topics.iter().map(|(name, topic)| {
        let counts = PartitionCounts::of(topic);
        let records = records.get(name.as_str()).copied().flatten();
        // The replicas of a partition without a reachable leader may be behind.
        let sizes = sizes
            .get(name)
            .filter(|sizes| records.is_some() && sizes.values().all(|size| size.is_counted));
        let bytes = sizes.map(|partitions| Size::total(partitions).bytes);
        let mut row = vec![
            json!(name),
            json!(topic.partitions.len()),
            json!(counts.replicas),
            json!(counts.under_replicated),
            json!(counts.offline),
            json!(records),
            if has_units {
                json!(bytes.map(size))
            } else {
                json!(bytes)
            },
        ];
        row.extend(CONFIGS.map(|key| {
            let config = configs
                .get(name)
                .and_then(|all| all.iter().find(|config| config.name == key));
            let text = config.and_then(|config| config.value.as_deref());
            text.map_or(Value::Null, |text| config_cell(key, text, has_units))
        }));
        Value::Array(row)
    });
    Table::within(cluster.memory, COLUMNS, rows)
}

fn config_cell(name: &str, text: &str, has_units: bool) -> Value {
    match text.parse::<i64>() {
        Ok(-1) if has_units => json!("unlimited"),
        Ok(number) => {
            let with_unit = value_with_unit(name, text).filter(|_| has_units);
            with_unit.map_or_else(|| json!(number), Value::from)
        }
        Err(_) => json!(text),
    }
}

fn unless_denied<T: Default>(result: Result<T>) -> Result<T> {
    match result {
        Err(error) if is_denial(&error) => Ok(T::default()),
        result => result,
    }
}
