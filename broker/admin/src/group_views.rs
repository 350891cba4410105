//! Groups as tables, shared by the command line and the console. Shell.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use runtime::clock;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::limits::{MemoryLimit, check_repetition};
use crate::group_report::{GroupReport, GroupType};
use crate::lag::Lag;
use crate::text::join;
use crate::views::Table;

/// How long a view that refreshes itself reads lags. Each takes several requests.
pub const LAGS_TIME_BRIEF: Duration = Duration::from_secs(3);
pub const LAGS_TIME: Duration = Duration::from_secs(20);

#[derive(Debug)]
pub struct GroupList {
    pub table: Table,
    /// Says that the time has not sufficed for all lags.
    pub warning: Option<String>,
}

impl From<GroupList> for Value {
    fn from(list: GroupList) -> Self {
        let mut value = Self::from(list.table);
        value["warning"] = list.warning.into();
        value
    }
}

fn records(lag: Option<Lag>) -> Option<i64> {
    lag.map(|lag| lag.records)
}

/// Reads the lags of the active groups first, and of as many as it can in `lags_time`.
pub fn list(
    cluster: &mut Cluster,
    is_wanted: impl Fn(&str) -> bool,
    lags_time: Duration,
) -> Result<GroupList> {
    let mut groups = cluster.groups()?;
    groups.retain(|group| is_wanted(&group.group_id));
    let mut active_first = Vec::from_iter(&groups);
    active_first.sort_by_key(|group| group.group_state == "Empty");
    let deadline = clock::monotonic() + lags_time;
    let mut lags = BTreeMap::new();
    let mut unread = groups.len();
    cluster.within(lags_time, |cluster| {
        for group in active_first {
            // A principal that may list a group is not necessarily authorized to describe it.
            let report = GroupReport::of_listed(cluster, group).ok();
            if clock::monotonic() >= deadline {
                break;
            }
            unread -= 1;
            lags.insert(
                &group.group_id,
                records(report.and_then(|report| report.total_lag())),
            );
        }
    });
    let rows = groups.iter().map(|group| {
        let lag = lags.get(&group.group_id);
        json!([group.group_id, group.group_type, group.group_state, lag])
    });
    Ok(GroupList {
        table: Table::new(&["group", "type", "state", "lag"], rows),
        warning: (unread > 0)
            .then(|| format!("the lag of {unread} of the groups was not read in time")),
    })
}

pub fn partitions(report: &GroupReport, memory: MemoryLimit) -> Result<Table> {
    let partitions = report.partitions.iter();
    if report.group_type == GroupType::Share {
        let rows = partitions.map(|((topic, index), partition)| {
            json!([topic, index, partition.position, records(partition.lag)])
        });
        return Table::within(memory, &["topic", "partition", "start", "lag"], rows);
    }
    let mut owners = BTreeMap::new();
    for member in &report.group.members {
        owners.extend(
            member
                .assigned
                .partitions()?
                .map(|partition| (partition, member)),
        );
    }
    let rows = partitions.map(|(name @ (topic, index), partition)| {
        let owner = owners.get(name);
        json!([
            topic,
            index,
            partition.position,
            partition.end,
            records(partition.lag),
            owner.map(|member| &member.client_id),
            owner.map(|member| &member.host)
        ])
    });
    let columns = &[
        "topic",
        "partition",
        "committed",
        "end",
        "lag",
        "client",
        "host",
    ];
    Ok(Table::new(columns, rows))
}

/// A table that can have the rows of several groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View {
    Summary,
    Members,
    Topics,
}

impl View {
    pub fn columns(self) -> &'static [&'static str] {
        match self {
            Self::Summary => &[
                "group",
                "type",
                "state",
                "coordinator",
                "members",
                "partitions",
                "uncommitted",
                "unknown",
                "lag",
                "missed",
            ],
            Self::Members => &[
                "group",
                "member",
                "instance",
                "client",
                "host",
                "lag",
                "assignment",
            ],
            Self::Topics => &["group", "topic", "members", "partitions", "lag"],
        }
    }

    pub fn table(self, cluster: &mut Cluster, report: &GroupReport) -> Result<Table> {
        let rows = match self {
            Self::Summary => vec![summary_row(cluster, report)?],
            Self::Members => member_rows(report)?,
            Self::Topics => topic_rows(report),
        };
        Table::within(cluster.memory, self.columns(), rows)
    }
}

fn summary_row(cluster: &mut Cluster, report: &GroupReport) -> Result<Value> {
    let partitions = report.partitions.values();
    let lag = report.total_lag();
    Ok(json!([
        report.name,
        report.group_type.name(),
        report.group.state,
        cluster.coordinator(&report.name)?,
        report.group.members.len(),
        report.partitions.len(),
        report.uncommitted_count(cluster)?,
        partitions
            .filter(|partition| partition.lag.is_none())
            .count(),
        records(lag),
        lag.map(|lag| lag.missed)
    ]))
}

fn member_rows(report: &GroupReport) -> Result<Vec<Value>> {
    let members = report.group.members.iter();
    check_repetition([(members.len(), report.name.len())])?;
    members
        .map(|member| {
            let topics = member.assigned.topics();
            let topics = topics.map(|(topic, indexes)| format!("{topic}:{}", join(indexes, ",")));
            Ok(json!([
                report.name,
                member.id,
                member.instance_id,
                member.client_id,
                member.host,
                records(report.lag_of(member)?),
                join(topics, " ")
            ]))
        })
        .collect()
}

fn topic_rows(report: &GroupReport) -> Vec<Value> {
    let topics = report.by_topic().into_iter();
    let rows = topics.map(|(name, topic)| {
        json!([
            report.name,
            name,
            topic.members,
            topic.partitions,
            records(topic.lag)
        ])
    });
    rows.collect()
}

/// The table of the partitions, with the other views in its fields `summary`, `members` and `topics`.
pub fn all(cluster: &mut Cluster, name: &str) -> Result<Value> {
    let report = GroupReport::read(cluster, name)?;
    let mut value = Value::from(partitions(&report, cluster.memory)?);
    for (field, view) in [
        ("summary", View::Summary),
        ("members", View::Members),
        ("topics", View::Topics),
    ] {
        value[field] = view.table(cluster, &report)?.into();
    }
    Ok(value)
}
