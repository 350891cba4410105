//! What a Millrace broker reports about itself: its version, its load and what limits it. `report` and `load` have the
//! content, `diagnosis` finds the limits, and `messages` is its place in Kafka's protocol. Shell.

mod diagnosis;
mod health_facts;
mod load;
mod messages;
mod phrases;
mod report;
pub(crate) mod tables;
#[cfg(test)]
mod tests;
mod traffic;

use std::time::Duration;

use anyhow::{Context as _, Result};
use client::ConnectionError;

pub use self::diagnosis::diagnose;
pub use self::health_facts::HealthFacts;
pub use self::load::{
    ClientLoad, CpuQuota, DiskLoad, Load, PartitionLoad, ShardLoad, SlowFollower,
};
pub use self::messages::{StatusRequest, StatusResponse};
pub use self::report::{BrokerStatus, Limit, LimitKind};
pub use self::traffic::{Ranking, Traffic};
use crate::cluster::Cluster;
use crate::cluster::error::{check, is_denial};
use crate::text::with_causes;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Returns `None` for Apache Kafka, and for a release of Millrace that reports no status.
pub fn describe(cluster: &mut Cluster, broker: i32) -> Result<Option<BrokerStatus>> {
    let request = StatusRequest { wants_status: true };
    let response = match cluster.call_within(broker, &request, TIMEOUT) {
        Err(error) if matches!(error.downcast_ref(), Some(ConnectionError::NoVersion(_))) => {
            return Ok(None);
        }
        response => response?.with_context(|| format!("broker {broker} does not respond"))?,
    };
    check(response.error_code)?;
    let parsed = response
        .status_json
        .map(|json| serde_json::from_slice(&json));
    (parsed.transpose()).with_context(|| format!("broker {broker} sent an invalid status"))
}

/// What the brokers of a cluster report.
#[derive(Debug, Default)]
pub struct Survey {
    /// By broker id, without the brokers that have no status.
    pub statuses: Vec<(i32, BrokerStatus)>,
    /// A message for each broker whose request failed.
    pub failures: Vec<String>,
}

/// Leaves out the brokers that are known to be unreachable. Fails if the principal may not describe the cluster.
pub fn describe_all(cluster: &mut Cluster) -> Result<Survey> {
    let mut survey = Survey::default();
    for broker in cluster.brokers()?.into_keys() {
        if cluster.skipped_brokers.contains(&broker) {
            continue;
        }
        match describe(cluster, broker) {
            Ok(status) => survey.statuses.extend(status.map(|it| (broker, it))),
            Err(error) if is_denial(&error) => return Err(error),
            Err(error) => survey.failures.push(format!(
                "the load of broker {broker} is unknown: {}",
                with_causes(&error)
            )),
        }
    }
    Ok(survey)
}
