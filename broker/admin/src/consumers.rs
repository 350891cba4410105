//! The groups that consume each topic. Kafka has no request for that, so every group is asked for its partitions. Shell.

use std::time::Duration;

use anyhow::Result;
use protocol::messages::ListedGroup;
use runtime::clock;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::cluster::limits::row_bytes;
use crate::group_report::GroupReport;
use crate::views::Table;

/// The groups that have not been read by then are left out.
const READ_TIME: Duration = Duration::from_secs(3);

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

fn rows_of(cluster: &mut Cluster, group: &ListedGroup, wanted: Option<&str>) -> Result<Vec<Value>> {
    let report = GroupReport::of_listed(cluster, group)?;
    let mut topics = report.by_topic();
    topics.retain(|topic, _| wanted.is_none_or(|wanted| wanted == *topic));
    let rows = topics.into_iter().map(|(name, topic)| {
        json!([
            name,
            group.group_id,
            group.group_state,
            topic.members,
            topic.partitions,
            topic.lag.map(|lag| lag.records)
        ])
    });
    Ok(rows.collect())
}
