//! What a Millrace broker reports about itself: its version, its load and what limits it. `report` has the content, and
//! `messages` its place in Kafka's protocol. Shell.

mod health_facts;
mod messages;
mod report;

use std::time::Duration;

use anyhow::{Context as _, Result};
use client::ConnectionError;

pub use self::health_facts::HealthFacts;
pub use self::messages::{StatusRequest, StatusResponse};
pub use self::report::{BrokerStatus, Limit, LimitKind};
use crate::cluster::Cluster;
use crate::cluster::error::check;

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
