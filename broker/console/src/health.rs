//! The cluster's health report, with its long lists cut to what a page shows. Shell.

use admin::cluster::Cluster;
use anyhow::{Result, ensure};
use operations::health;
use runtime::clock;
use serde_json::{Value, json};

/// For the topics, the moves and the throttles.
const ROWS_MAX: usize = 100;
const PARTITIONS_OF_TOPIC_MAX: usize = 10;

/// For a user who may not describe the cluster, the result has only the field `not_authorized`, with the reason.
pub(crate) fn report(cluster: &mut Cluster) -> Result<Value> {
    let mut report = match health::report(cluster) {
        Err(error) if health::is_not_authorized(&error) => {
            return Ok(json!({"not_authorized": error.to_string()}));
        }
        checked => checked?,
    };
    // A check that ran out of time cannot tell a node that is down from one that it did not wait for.
    ensure!(
        cluster.deadline.is_none_or(|end| clock::monotonic() < end),
        "the health check timed out; use millrace cluster status"
    );
    let bytes_left = report.moves.iter().filter_map(|moving| moving.bytes_left);
    let totals = json!({
        "topics": report.topics.len(),
        "throttles": report.throttles.len(),
        "bytes_left": bytes_left.reduce(u64::saturating_add),
    });
    report.topics.truncate(ROWS_MAX);
    for topic in &mut report.topics {
        topic.partitions.truncate(PARTITIONS_OF_TOPIC_MAX);
    }
    report.moves.truncate(ROWS_MAX);
    report.throttles.truncate(ROWS_MAX);
    let mut value = serde_json::to_value(report)?;
    value["totals"] = totals;
    Ok(value)
}
