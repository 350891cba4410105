//! Cluster state as tables, shared by the command line and the console. Shell.

use anyhow::Result;
use config::units::value_with_unit;
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::MetadataResponseTopic;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::acls::{OPERATIONS, PATTERNS, PERMISSIONS, RESOURCES};
use crate::cluster::configs::{DEFAULT_SOURCE, Kind, source_name};
use crate::cluster::limits::{MemoryLimit, check_repetition, row_bytes};
use crate::cluster::offsets::Offsets;
use crate::cluster::record_deletion::DeletionPlan;

#[derive(Debug)]
pub struct Table {
    pub columns: &'static [&'static str],
    /// Arrays, with a value for each column.
    pub rows: Vec<Value>,
}

impl Table {
    pub fn new(columns: &'static [&'static str], rows: impl IntoIterator<Item = Value>) -> Self {
        Self {
            columns,
            rows: rows.into_iter().collect(),
        }
    }

    /// Fails at the row that exceeds the limit.
    pub fn within(
        memory: MemoryLimit,
        columns: &'static [&'static str],
        rows: impl IntoIterator<Item = Value>,
    ) -> Result<Self> {
        let mut bytes = 0;
        let rows = rows.into_iter().map(|row| {
            bytes += row_bytes(&row);
            memory.check("the table", bytes).map(|()| row)
        });
        let rows = rows.collect::<Result<_>>()?;
        Ok(Self { columns, rows })
    }
}

impl From<Table> for Value {
    fn from(table: Table) -> Self {
        let mut value = json!({"columns": table.columns});
        value["rows"] = Self::Array(table.rows);
        value
    }
}

pub(crate) struct PartitionCounts {
    /// Of the first partition.
    pub(crate) replicas: Option<usize>,
    pub(crate) under_replicated: usize,
    pub(crate) offline: usize,
}

impl PartitionCounts {
    pub(crate) fn of(topic: &MetadataResponseTopic) -> Self {
        let all = || topic.partitions.iter();
        Self {
            replicas: all().next().map(|partition| partition.replica_nodes.len()),
            under_replicated: all()
                .filter(|partition| partition.isr_nodes.len() < partition.replica_nodes.len())
                .count(),
            offline: all().filter(|partition| partition.leader_id < 0).count(),
        }
    }
}

pub fn topics(cluster: &mut Cluster) -> Result<Table> {
    let rows = cluster.all_topics()?.into_iter().map(|(name, topic)| {
        let counts = PartitionCounts::of(&topic);
        json!([
            name,
            topic.partitions.len(),
            counts.replicas,
            counts.under_replicated,
            counts.offline
        ])
    });
    Table::within(
        cluster.memory,
        &[
            "topic",
            "partitions",
            "replicas",
            "under_replicated",
            "offline",
        ],
        rows,
    )
}

pub fn partitions(cluster: &mut Cluster, name: &str) -> Result<Table> {
    let topic = cluster.topic(name)?;
    let topic_partitions = cluster.partitions_of(name)?;
    let online = cluster.with_leader(topic_partitions)?;
    let starts = cluster.offsets_at(&online, EARLIEST)?;
    let ends = cluster.offsets_at(&online, LATEST)?;
    let rows = topic.partitions.iter().map(|partition| {
        let topic_partition = &(name.to_owned(), partition.partition_index);
        let leader = (partition.leader_id >= 0).then_some(partition.leader_id);
        json!([
            topic_partition.1,
            leader,
            partition.replica_nodes,
            partition.isr_nodes,
            starts.get(topic_partition),
            ends.get(topic_partition)
        ])
    });
    Table::within(
        cluster.memory,
        &["partition", "leader", "replicas", "in_sync", "start", "end"],
        rows,
    )
}

/// The configs of a resource, with non-default values first.
pub fn configs(
    cluster: &mut Cluster,
    kind: Kind,
    name: &str,
    with_defaults: bool,
) -> Result<Table> {
    let mut all = cluster.configs(kind, name)?;
    all.retain(|config| with_defaults || config.config_source != DEFAULT_SOURCE);
    all.sort_by_key(|config| config.config_source == DEFAULT_SOURCE);
    let source = |code| {
        source_name(code)
            .trim_end_matches("_CONFIG")
            .replace('_', " ")
            .to_lowercase()
    };
    Ok(Table::new(
        &["setting", "value", "source"],
        all.iter()
            .map(|config| json!([config.name, config.value, source(config.config_source)])),
    ))
}

/// Adds a column with the sizes and times of a table of [`configs`] in their units.
pub fn with_units(configs: Table) -> Table {
    let rows = configs.rows.into_iter().map(|row| {
        let setting = row[0].as_str().zip(row[1].as_str());
        let with_unit = setting.and_then(|(name, value)| value_with_unit(name, value));
        json!([row[0], row[1], row[2], with_unit])
    });
    Table::new(&["setting", "value", "source", "with_unit"], rows)
}

pub fn record_deletion(plan: &DeletionPlan) -> Table {
    let rows = plan.iter().map(|((topic, index), offsets)| {
        json!([
            topic,
            index,
            offsets.start,
            offsets.end,
            offsets.end - offsets.start
        ])
    });
    Table::new(
        &["topic", "partition", "start", "new_start", "deleted"],
        rows,
    )
}

pub fn offsets(offsets: &Offsets) -> Table {
    Table::new(
        &["topic", "partition", "offset"],
        offsets
            .iter()
            .map(|(topic_partition, offset)| json!([topic_partition.0, topic_partition.1, offset])),
    )
}

pub fn acls(cluster: &mut Cluster) -> Result<Table> {
    let resources = cluster.acls(None)?;
    check_repetition(
        resources
            .iter()
            .map(|resource| (resource.acls.len(), resource.resource_name.len())),
    )?;
    let rows = resources.iter().flat_map(|resource| {
        let kind = RESOURCES.name(resource.resource_type);
        let pattern = PATTERNS.name(resource.pattern_type);
        resource.acls.iter().map(move |acl| {
            json!([
                acl.principal,
                PERMISSIONS.name(acl.permission_type),
                OPERATIONS.name(acl.operation),
                kind,
                resource.resource_name,
                pattern,
                acl.host
            ])
        })
    });
    Table::within(
        cluster.memory,
        &[
            "principal",
            "permission",
            "operation",
            "resource",
            "name",
            "pattern",
            "host",
        ],
        rows,
    )
}

pub fn quotas(cluster: &mut Cluster) -> Result<Table> {
    let entries = cluster.quotas(Vec::new())?;
    let rows = entries.iter().flat_map(|entry| {
        let name = move |kind: &str| {
            entry
                .entity
                .iter()
                .find(|entity| entity.entity_type == kind)
                .map(|entity| entity.entity_name.as_deref().unwrap_or("(default)"))
        };
        entry.values.iter().map(move |quota| {
            json!([
                name("user"),
                name("client-id"),
                name("ip"),
                quota.key,
                quota.value
            ])
        })
    });
    Table::within(
        cluster.memory,
        &["user", "client", "address", "quota", "limit"],
        rows,
    )
}

pub fn log_dirs(cluster: &mut Cluster) -> Result<Table> {
    let mut rows = Vec::new();
    for broker in cluster.brokers()?.into_keys() {
        for dir in cluster.log_dirs(broker)? {
            let sizes: Vec<_> = dir
                .topics
                .iter()
                .flat_map(|topic| &topic.partitions)
                .map(|partition| partition.partition_size)
                .collect();
            let state = match (dir.error_code, dir.is_cordoned) {
                (0, false) => "online",
                (0, true) => "cordoned",
                _ => "offline",
            };
            let known = |bytes: i64| (bytes >= 0).then_some(bytes);
            rows.push(json!([
                broker,
                dir.log_dir,
                state,
                sizes.len(),
                sizes.iter().sum::<i64>(),
                known(dir.usable_bytes),
                known(dir.total_bytes)
            ]));
        }
    }
    Ok(Table::new(
        &[
            "broker",
            "directory",
            "state",
            "replicas",
            "log_bytes",
            "free_bytes",
            "total_bytes",
        ],
        rows,
    ))
}
