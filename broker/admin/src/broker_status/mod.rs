//! What a Millrace broker reports about itself: its version, its load and what limits it. `report` and `load` have the
//! content, `diagnosis` finds the limits, and `messages` is its place in Kafka's protocol. `byte_counts` is a second report.
//! Shell.

mod byte_counts;
mod diagnosis;
mod health_facts;
mod load;
mod messages;
pub mod phrases;
mod report;
#[cfg(test)]
mod tests;
mod traffic;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context as _, Result};
use client::ConnectionError;
use serde::de::DeserializeOwned;

pub use self::byte_counts::{ByteCounts, PartitionBytes};
pub use self::diagnosis::{WRITES_PER_SHARD, diagnose};
pub use self::health_facts::{
    HealthFacts, OverriddenSetting, SlowDirectory, UnavailablePartitions,
};
pub use self::load::{
    ClientLoad, CpuQuota, DiskLoad, LimitedProducer, Load, PartitionLoad, ShardLoad, ShardStall,
    SlowFollower,
};
pub use self::messages::{Report, StatusRequest, StatusResponse};
pub use self::report::{BrokerStatus, Limit, LimitKind};
pub use self::traffic::{Ranking, Traffic};
use crate::cluster::Cluster;
use crate::cluster::error::{check, is_denial};
use crate::cluster::probe::PROBE_TIMEOUT;
use crate::text::with_causes;

/// The report grows with the number of partitions.
const BYTE_COUNTS_TIMEOUT: Duration = Duration::from_secs(30);

pub const REQUEST: StatusRequest = StatusRequest {
    report: Some(Report::Status),
};

/// Returns `None` for Apache Kafka.
pub fn describe(cluster: &mut Cluster, broker: i32) -> Result<Option<BrokerStatus>> {
    let response = cluster.call_within(broker, &REQUEST, PROBE_TIMEOUT);
    let response = response.transpose();
    parse(response.with_context(|| format!("broker {broker} does not respond"))?)
}

/// Returns `None` for Apache Kafka.
pub fn byte_counts(cluster: &mut Cluster, broker: i32) -> Result<Option<ByteCounts>> {
    let request = StatusRequest {
        report: Some(Report::ByteCounts),
    };
    let response = cluster.call_within(broker, &request, BYTE_COUNTS_TIMEOUT);
    let response = response.transpose();
    parse_report(response.with_context(|| format!("broker {broker} does not respond"))?)
}

/// The status in the outcome of [`REQUEST`], as [`describe`] returns it.
pub fn parse(response: Result<StatusResponse>) -> Result<Option<BrokerStatus>> {
    parse_report(response)
}

fn parse_report<T: DeserializeOwned>(response: Result<StatusResponse>) -> Result<Option<T>> {
    let response = match response {
        Err(error) if matches!(error.downcast_ref(), Some(ConnectionError::NoVersion(_))) => {
            return Ok(None);
        }
        response => response?,
    };
    check(response.error_code)?;
    let parsed = response
        .status_json
        .map(|json| serde_json::from_slice(&json));
    parsed
        .transpose()
        .context("the broker sent an invalid status")
}

/// What the brokers of a cluster report.
#[derive(Debug, Default)]
pub struct Survey {
    /// By broker id, without the brokers that have no status.
    pub statuses: Vec<(i32, BrokerStatus)>,
    /// A message for each broker whose request failed.
    pub failures: Vec<String>,
}

/// Requests all statuses at once, except from the brokers that are known to be unreachable. Fails if the principal may
/// not describe the cluster.
pub fn describe_all(cluster: &mut Cluster) -> Result<Survey> {
    let mut addresses = BTreeMap::new();
    for broker in cluster.brokers()?.into_keys() {
        if !cluster.skipped_brokers.contains_key(&broker) {
            addresses.insert(broker, cluster.address_of(broker)?);
        }
    }
    let mut survey = Survey::default();
    for (broker, response) in cluster.call_each(addresses, &REQUEST)? {
        match parse(response) {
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
