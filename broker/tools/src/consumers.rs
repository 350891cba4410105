//! The groups that consume each topic. Kafka has no request for that, so every group is asked for its partitions. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use protocol::messages::list_groups_response::ListedGroup;
use runtime::clock;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::limits::row_bytes;
use crate::views::Table;

/// The groups that have not been read by then are left out.
const READ_TIME: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Consumption<'a> {
    members: BTreeSet<&'a str>,
    partitions: usize,
    lag: Option<i64>,
}

/// A table of the groups that have committed offsets or assigned partitions in `topic`, or else in any topic. Share groups
/// are not included. Its field `unread_groups` counts those that could not be read, for lack of time, memory or ACLs.
pub fn table(cluster: &mut Cluster, topic: Option<&str>) -> Result<Value> {
    let mut groups = cluster.groups()?;
    groups.retain(|group| !group.group_type.eq_ignore_ascii_case("share"));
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

fn rows_of(cluster: &mut Cluster, group: &ListedGroup, wanted: Option<&str>) -> Result<Vec<Value>> {
    let described = if group.group_state == "Empty" {
        None
    } else {
        cluster.group(&group.group_id)?
    };
    let members = described
        .map(|described| described.members)
        .unwrap_or_default();
    let progress = cluster.progress(&group.group_id, &members)?;
    let mut topics = BTreeMap::<&str, Consumption<'_>>::new();
    for ((topic, _), partition) in &progress {
        if wanted.is_some_and(|wanted| wanted != topic) {
            continue;
        }
        let consumption = topics.entry(topic).or_default();
        consumption.partitions += 1;
        consumption
            .members
            .extend(partition.member.map(|member| member.id.as_str()));
        if let Some(lag) = partition.lag() {
            consumption.lag = Some(lag.saturating_add(consumption.lag.unwrap_or(0)));
        }
    }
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
