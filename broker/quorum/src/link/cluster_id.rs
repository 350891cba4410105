//! Finds the cluster id for a broker-only node. Shell.
//!
//! Controllers report it from `metadata.version` 15 (Kafka 3.7). Below that, a formatted directory supplies it, and
//! the controllers check it in every fetch. Otherwise a broker that the metadata log names reports it.

use std::rc::Rc;

use client::ConnectionError;
use futures_lite::future;
use host::fatal::Fatal;
use host::logging::names::error_name;
use metadata::image::BrokerEndpoint;
use protocol::error_code::ErrorCode;
use protocol::messages::{BrokerRegistrationRequest, DescribeClusterRequest, MetadataRequest};
use protocol::types::Uuid;
use runtime::ring::Ring;
use runtime::tasks;

use super::controllers::{CallError, Controllers, RETRY_BACKOFF, call};
use super::observer::{MetadataObserver, ReplicaIdentity};
use super::publisher::Publisher;
use super::requirements::NOT_AUTHORIZED;
use super::state::{LinkState, TaskKind};
use super::{JoinError, LinkOptions, fetch_loop};
use crate::format::meta_properties::MetaProperties;

const CONTROLLER_ENDPOINT_TYPE: i8 = 2;
/// The leader does not track a replica with this id.
const NO_REPLICA_ID: i32 = -1;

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
    /// A link without an identity, which publishes nothing.
    state: Rc<LinkState>,
    stored: Option<String>,
    /// The inter-broker listener.
    listener: String,
}

impl ClusterIdSearch {
    pub(super) fn new(ring: Ring, options: &LinkOptions) -> Result<Self, JoinError> {
        let stored = MetaProperties::load(&options.data_dir)?;
        let anonymous = MetaProperties {
            cluster_id: String::new(),
            node_id: NO_REPLICA_ID,
            directory_id: Uuid::ZERO,
        };
        let controllers = Controllers::new(ring, options, None, None);
        let publisher = Publisher::new(NO_REPLICA_ID, Box::new(|_, _| {}), Fatal::default(), true);
        Ok(Self {
            state: Rc::new(LinkState::new(controllers, anonymous, publisher)),
            stored: stored.map(|identity| identity.cluster_id),
            listener: options.listener.clone(),
        })
    }

    /// Retries until the id is known.
    pub(super) async fn run(&self) -> String {
        loop {
            match self.describe_cluster().await {
                Ok(Some(id)) => return id,
                Ok(None) => break,
                Err(error) => self
                    .state
                    .report_error(TaskKind::ClusterId, error.to_string()),
            }
            tasks::sleep(RETRY_BACKOFF).await;
        }
        self.state.clear_error(TaskKind::ClusterId);
        match &self.stored {
            Some(id) => id.clone(),
            None => future::or(self.request_from_brokers(), self.follow_log()).await,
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

    /// Never returns.
    async fn follow_log(&self) -> String {
        let replica = ReplicaIdentity {
            cluster_id: "".into(),
            node_id: NO_REPLICA_ID,
            directory_id: Uuid::ZERO,
        };
        fetch_loop::run(Rc::clone(&self.state), MetadataObserver::new(replica)).await;
        future::pending().await
    }

    async fn request_from_brokers(&self) -> String {
        self.state.caught_up().await;
        loop {
            let (image, listener) = (self.state.image(), &self.listener);
            let mut failure = format!("no running broker has the listener {listener}");
            for endpoint in image
                .usable_brokers()
                .filter_map(|broker| broker.endpoint(listener))
            {
                match self.request_from(endpoint).await {
                    Ok(Some(id)) => return id,
                    Ok(None) => {}
                    Err(error) => failure = error.to_string(),
                }
            }
            let text = format!(
                "failed to get the cluster id, which only brokers report below metadata.version 3.7: {failure}; check \
                 inter.broker.listener.name, or run `millrace storage format` with the id in another node's meta.properties"
            );
            self.state.report_error(TaskKind::ClusterId, text);
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn request_from(&self, endpoint: &BrokerEndpoint) -> Result<Option<String>, CallError> {
        let request = MetadataRequest {
            topics: Some(Vec::new()),
            ..MetadataRequest::default()
        };
        let mut connection = self.state.controllers.connect_to_broker(endpoint).await?;
        Ok(call(&mut connection, &request).await?.cluster_id)
    }
}
