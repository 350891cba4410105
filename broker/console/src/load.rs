//! The status of every broker, for the page of the load. Shell.

use admin::broker_status;
use admin::cluster::Cluster;
use admin::partial::from_reachable_brokers;
use anyhow::Result;
use operations::health;
use serde_json::{Value, json};

/// For a user who may not describe the cluster, the result has only the field `not_authorized`, with the reason.
pub(crate) fn report(cluster: &mut Cluster) -> Result<Value> {
    let read = |cluster: &mut Cluster| {
        let survey = broker_status::describe_all(cluster)?;
        let statuses = survey.statuses.iter();
        let brokers: Vec<_> = statuses.map(|(id, status)| status.to_json(*id)).collect();
        Ok(json!({"brokers": brokers, "failures": survey.failures}))
    };
    match from_reachable_brokers(cluster, read) {
        Err(error) if health::is_not_authorized(&error) => {
            Ok(json!({"not_authorized": error.to_string()}))
        }
        report => report,
    }
}

/// The node's own figures need the same ACL as a broker's status, so this fails if a broker denies that.
pub(crate) fn authorize(cluster: &mut Cluster) -> Result<()> {
    broker_status::parse(cluster.call_with_failover(&broker_status::REQUEST)).map(drop)
}
