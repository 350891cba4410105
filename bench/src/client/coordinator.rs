//! Finds group and transaction coordinators, and requests producer ids. Shell. Retries while a
//! coordinator is loading.

use std::time::Duration;

use client::{Connection, ConnectionError, ResponseError};
use protocol::messages::find_coordinator_request::FindCoordinatorRequest;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use runtime::ring::Ring;
use runtime::{clock, tasks};

use super::cluster::ClusterError;
use super::connector::{Connector, Endpoint};

/// How long to wait for a coordinator, and the backoff between attempts.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

#[derive(Debug, thiserror::Error)]
pub(crate) enum CoordinatorError {
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    #[error(transparent)]
    Cluster(#[from] ClusterError),
    #[error("{0} has no coordinator: {1}")]
    None(String, ResponseError),
    #[error("no producer id: {0}")]
    NoProducerId(ResponseError),
}

/// The type of coordinator.
#[derive(Debug, Clone, Copy)]
pub(crate) enum CoordinatorType {
    Group,
    Transaction,
}

/// A producer id and its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProducerId {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

/// Finds the coordinator of a group or a transactional id and connects to it.
pub(crate) async fn connect(
    ring: &Ring,
    connector: &Connector,
    kind: CoordinatorType,
    name: &str,
) -> Result<Connection, CoordinatorError> {
    let mut connection = connector.open_any(ring).await?;
    let began = clock::monotonic();
    loop {
        let found = find(&mut connection, kind, name).await;
        let has_timed_out = clock::monotonic().saturating_sub(began) > READY_TIMEOUT;
        match found {
            Err(CoordinatorError::None(_, refusal)) if refusal.is_retriable() && !has_timed_out => {
                tasks::sleep(RETRY_BACKOFF).await;
            }
            Err(error) => return Err(error),
            Ok(endpoint) => return Ok(connector.open(ring, &endpoint).await?),
        }
    }
}

async fn find(
    connection: &mut Connection,
    kind: CoordinatorType,
    name: &str,
) -> Result<Endpoint, CoordinatorError> {
    let request = FindCoordinatorRequest {
        key: name.to_owned(),
        key_type: match kind {
            CoordinatorType::Group => 0,
            CoordinatorType::Transaction => 1,
        },
        coordinator_keys: vec![name.to_owned()],
    };
    let response = connection.call(&request).await?;
    let (code, host, port) = match response.coordinators.first() {
        Some(found) => (found.error_code, &found.host, found.port),
        None => (response.error_code, &response.host, response.port),
    };
    ResponseError::check(code)
        .map_err(|refusal| CoordinatorError::None(name.to_owned(), refusal))?;
    Ok(Endpoint::resolve(host, port)?)
}

/// Sends `InitProducerId`, to get a producer id or bump the epoch of a transactional id.
pub(crate) async fn producer_id(
    connection: &mut Connection,
    transactional_id: Option<&str>,
) -> Result<ProducerId, CoordinatorError> {
    let request = InitProducerIdRequest {
        transactional_id: transactional_id.map(str::to_owned),
        transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
        ..InitProducerIdRequest::default()
    };
    let began = clock::monotonic();
    loop {
        let response = connection.call(&request).await?;
        let has_timed_out = clock::monotonic().saturating_sub(began) > READY_TIMEOUT;
        match ResponseError::check(response.error_code) {
            Ok(()) => {
                return Ok(ProducerId {
                    id: response.producer_id,
                    epoch: response.producer_epoch,
                });
            }
            Err(refusal) if refusal.is_retriable() && !has_timed_out => {
                tasks::sleep(RETRY_BACKOFF).await
            }
            Err(refusal) => return Err(CoordinatorError::NoProducerId(refusal)),
        }
    }
}
