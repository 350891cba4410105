//! The cluster's feature levels. Shell.

use std::collections::BTreeMap;

use anyhow::Result;
use protocol::messages::ApiVersionsRequest;

use crate::cluster::Cluster;
use crate::cluster::error::check;

/// A broker refuses this request unless it names the client's software.
pub fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: env!("CARGO_PKG_NAME").to_owned(),
        client_software_version: env!("CARGO_PKG_VERSION").to_owned(),
        ..Default::default()
    }
}

impl Cluster {
    /// The finalized feature levels.
    pub fn features(&mut self) -> Result<BTreeMap<String, i16>> {
        let response = self.call_with_failover(&api_versions())?;
        check(response.error_code)?;
        let features = response.finalized_features.into_iter();
        Ok(features
            .map(|feature| (feature.name, feature.max_version_level))
            .collect())
    }
}
