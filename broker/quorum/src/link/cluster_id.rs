//! Asks the controllers for their cluster id, before a broker-only node joins them. Shell.
//!
//! Controllers report it from `metadata.version` 15 (Kafka 3.7). Below that, they only check the id in every fetch.

use client::ConnectionError;
use host::fatal::Fatal;
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::{BrokerRegistrationRequest, DescribeClusterRequest};
use runtime::ring::Ring;
use runtime::tasks;

use super::controllers::{CallError, Controllers, RETRY_BACKOFF, call};
use super::publisher::Publisher;
use super::requirements::NOT_AUTHORIZED;
use super::state::{LinkState, TaskKind};
use super::{JoinError, LinkOptions};
use crate::format::meta_properties::{MetaProperties, MetaPropertiesError};

const CONTROLLER_ENDPOINT_TYPE: i8 = 2;

#[derive(Debug, thiserror::Error)]
enum DescribeError {
    #[error("no response from any controller yet: {0}")]
    Call(#[from] CallError),
    #[error("failed to get the cluster id from a controller: {0}")]
    Rejected(&'static str),
    #[error("failed to get the cluster id from a controller: {}", error_name(*.0))]
    Failed(i16),
}

pub(super) struct ClusterIdSearch {
    /// A link that publishes nothing.
    state: LinkState,
}

impl ClusterIdSearch {
    pub(super) fn new(ring: Ring, options: &LinkOptions) -> Result<Self, JoinError> {
        let missing = MetaPropertiesError::Missing { key: "cluster.id" };
        let stored = MetaProperties::load(&options.data_dir)?.ok_or(missing)?;
        let controllers = Controllers::new(ring, options, None, None);
        let publisher = Publisher::new(stored.node_id, Box::new(|_, _| {}), Fatal::default(), true);
        Ok(Self {
            state: LinkState::new(controllers, stored, publisher),
        })
    }

    /// Retries until a controller responds. Returns the directory's id if the controller reports none.
    pub(super) async fn run(&self) -> String {
        loop {
            match self.describe_cluster().await {
                Ok(id) => return id.unwrap_or_else(|| self.state.identity.cluster_id.clone()),
                Err(error) => self
                    .state
                    .report_error(TaskKind::ClusterId, error.to_string()),
            }
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    pub(super) fn waiting_reason(&self) -> String {
        self.state.waiting_reason()
    }

    /// Returns `None` if the controller's release or `metadata.version` is too old for the request.
    async fn describe_cluster(&self) -> Result<Option<String>, DescribeError> {
        let request = DescribeClusterRequest {
            endpoint_type: CONTROLLER_ENDPOINT_TYPE,
            ..DescribeClusterRequest::default()
        };
        let mut connection = self.state.controllers.any(&self.state.image()).await?;
        // Until its shards serve, a Millrace controller does not advertise the registration of brokers.
        if connection
            .versions()
            .newest::<BrokerRegistrationRequest>()
            .is_none()
        {
            return Err(DescribeError::Rejected(
                "it is still starting, or its quorum has no leader",
            ));
        }
        let response = match call(&mut connection, &request).await {
            Err(CallError::Connection(ConnectionError::NoVersion(_))) => return Ok(None),
            result => result?,
        };
        match ErrorCode::from_code(response.error_code) {
            Some(ErrorCode::None) => Ok(Some(response.cluster_id)),
            // Unlike Kafka, a Millrace controller returns the id with this error.
            Some(ErrorCode::UnsupportedVersion) => {
                Ok(Some(response.cluster_id).filter(|id| !id.is_empty()))
            }
            Some(ErrorCode::ClusterAuthorizationFailed) => {
                Err(DescribeError::Rejected(NOT_AUTHORIZED))
            }
            _ => Err(DescribeError::Failed(response.error_code)),
        }
    }
}
