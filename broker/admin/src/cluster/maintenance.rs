//! Reads the list of the brokers in maintenance. Shell.

use std::time::Duration;

use anyhow::{Context as _, Result};
use config::maintenance::{MAINTENANCE_BROKERS, broker_ids};
use protocol::messages::{DescribeConfigsRequest, DescribeConfigsResource};

use crate::cluster::Cluster;
use crate::cluster::configs::Kind;
use crate::cluster::error::check_with_message;

const TIMEOUT: Duration = Duration::from_secs(10);

impl Cluster {
    /// Returns `None` if the list is set, and `broker` does not know that config.
    pub fn brokers_in_maintenance(&mut self, broker: i32) -> Result<Option<Vec<i32>>> {
        let request = DescribeConfigsRequest {
            resources: vec![DescribeConfigsResource {
                resource_type: Kind::Broker as i8,
                resource_name: String::new(),
                configuration_keys: Some(vec![MAINTENANCE_BROKERS.to_owned()]),
            }],
            ..Default::default()
        };
        let response = self.call_within(broker, &request, TIMEOUT)?;
        let result = response.and_then(|mut response| response.results.pop());
        let mut result = result.context("a broker does not respond")?;
        check_with_message(result.error_code, result.error_message)?;
        Ok(match result.configs.pop() {
            // A broker hides the value of a config that it does not know.
            Some(config) => config.value.as_deref().map(broker_ids),
            None => Some(Vec::new()),
        })
    }
}
