//! The groups that consume each topic. Kafka has no request for that, so every group is asked for its partitions. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use protocol::messages::ListedGroup;
use runtime::clock;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::limits::{check_repetition, row_bytes};
use crate::views::Table;

/// The groups that have not been read by then are left out.
const READ_TIME: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Consumption {
    members: BTreeSet<String>,
    partitions: usize,
    lag: Option<i64>,
}

impl Consumption {
    fn add_partition(&mut self, lag: Option<i64>) {
        self.partitions += 1;
        if let Some(lag) = lag {
            self.lag = Some(lag.saturating_add(self.lag.unwrap_or(0)));
        }
    }
}

type ByTopic = BTreeMap<String, Consumption>;

/// A table of the groups that have offsets or assigned partitions in `topic`, or else in any topic.
/// Its field `unread_groups` counts those that could not be read, for lack of time, memory or ACLs.
pub fn table(cluster: &mut Cluster, topic: Option<&str>) -> Result<Value> {
    let mut groups = cluster.groups()?;
    // if time runs out, the active groups matter more
    groups.sort_by_key(|group| group.group_state == "Empty");
    let mut rows = Vec::new();
    let mut unread_groups = groups.len();
    let deadline = clock::monotonic() + READ_TIME;
    cluster.within(READ_TIME, |cluster| {
        let mut bytes = 0;
        for group in groups.iter().take_while(|_| clock::monotonic() < deadline) {
            let Ok(of_group) = rows_of(cluster, group, topic) else {
                continue;
            };
            unread_groups -= 1;
            bytes += of_group.iter().map(row_bytes).sum::<usize>();
            cluster.memory.check("the table", bytes)?;
            rows.extend(of_group);
        }
        anyhow::Ok(())
    })?;
    let columns = &["topic", "group", "state", "members", "partitions", "lag"];
    let mut value = Value::from(Table::new(columns, rows));
    value["unread_groups"] = unread_groups.into();
    Ok(value)
}

fn of_consumer_group(cluster: &mut Cluster, group: &ListedGroup) -> Result<ByTopic> {
    let described = if group.group_state == "Empty" {
        None
    } else {
        cluster.group(&group.group_id)?
    };
    let members = described
        .map(|described| described.members)
        .unwrap_or_default();
    let progress = cluster.progress(&group.group_id, &members)?;
    let mut topics = ByTopic::new();
    for ((topic, _), partition) in progress {
        let consumption = topics.entry(topic).or_default();
        consumption.add_partition(partition.lag());
        consumption
            .members
            .extend(partition.member.map(|member| member.id.clone()));
    }
    Ok(topics)
}

fn of_share_group(cluster: &mut Cluster, group: &str) -> Result<ByTopic> {
    let mut topics = ByTopic::new();
    for ((topic, _), partition) in cluster.share_offsets(group)? {
        let lag = Some(partition.lag).filter(|lag| *lag >= 0 && partition.error_code == 0);
        topics.entry(topic).or_default().add_partition(lag);
    }
    let members = cluster.share_group(group)?.members;
    let ids = members.iter().map(|member| {
        (
            member.assignment.topic_partitions.len(),
            member.member_id.len(),
        )
    });
    check_repetition(ids)?;
    for member in members {
        for assigned in member.assignment.topic_partitions {
            let consumption = topics.entry(assigned.topic_name).or_default();
            consumption.members.insert(member.member_id.clone());
        }
    }
    Ok(topics)
}

fn rows_of(cluster: &mut Cluster, group: &ListedGroup, wanted: Option<&str>) -> Result<Vec<Value>> {
    let mut topics = if group.group_type.eq_ignore_ascii_case("share") {
        of_share_group(cluster, &group.group_id)?
    } else {
        of_consumer_group(cluster, group)?
    };
    topics.retain(|topic, _| wanted.is_none_or(|wanted| wanted == topic));
    let rows = topics.into_iter().map(|(topic, consumption)| {
        let Consumption {
            members,
            partitions,
            lag,
        } = consumption;
        json!([
            topic,
            group.group_id,
            group.group_state,
            members.len(),
            partitions,
            lag
        ])
    });
    Ok(rows.collect())
}
