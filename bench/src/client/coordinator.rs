//! Sends requests to a group or transaction coordinator, and requests producer ids. Shell. Retries
//! while a coordinator is loading, and finds it again after it has moved.

use std::time::Duration;

use client::{Connection, ConnectionError, ResponseError};
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::{FindCoordinatorRequest, InitProducerIdRequest};
use runtime::ring::Ring;
use runtime::{clock, tasks};

use super::cluster::ClusterError;
use super::connector::{self, Connector, Endpoint};

/// How long to wait for the first response of a coordinator, and the backoff between attempts.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_BACKOFF: Duration = Duration::from_millis(50);
/// The backoff while the previous transaction is completing.
const CONCURRENT_BACKOFF: Duration = Duration::from_millis(2);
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
    #[error("the coordinator of {0}: {1}")]
    Unavailable(String, ResponseError),
}

impl CoordinatorError {
    pub(crate) fn is_retriable(&self) -> bool {
        match self {
            Self::Connection(error) => connector::is_retriable(error),
            Self::Cluster(error) => error.is_unreachable(),
            Self::None(_, refusal) | Self::Unavailable(_, refusal) => refusal.is_retriable(),
            Self::NoProducerId(_) => false,
        }
    }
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

/// The coordinator of one group or transactional id.
#[derive(Debug)]
pub(crate) struct Coordinator {
    ring: Ring,
    connector: Connector,
    kind: CoordinatorType,
    name: String,
    connection: Option<Connection>,
    give_up: Duration,
    has_responded: bool,
}

impl Coordinator {
    /// The first request connects. A request is retried for `give_up` after its first failure.
    pub(crate) fn new(
        ring: &Ring,
        connector: &Connector,
        kind: CoordinatorType,
        name: &str,
        give_up: Duration,
    ) -> Self {
        Self {
            ring: ring.clone(),
            connector: connector.clone(),
            kind,
            name: name.to_owned(),
            connection: None,
            give_up,
            has_responded: false,
        }
    }

    /// The finalized level of a feature, known after a response.
    pub(crate) fn feature_level(&self, feature: &str) -> Option<i16> {
        let features = &self.connection.as_ref()?.versions().features;
        features.get(feature).copied()
    }

    /// Sends a request in at most version `newest`, until the error code that `code_of` finds in
    /// the response is not a retriable one. The future may be dropped.
    pub(crate) async fn call<R: Request>(
        &mut self,
        request: &R,
        newest: i16,
        code_of: impl Fn(&R::Response) -> i16,
    ) -> Result<R::Response, CoordinatorError> {
        // The first use of a cluster creates the coordinator's topic.
        let limit = if self.has_responded {
            self.give_up
        } else {
            self.give_up.max(READY_TIMEOUT)
        };
        let mut failing_since = None;
        loop {
            let mut backoff = RETRY_BACKOFF;
            let error = match self.call_once(request, newest).await {
                Ok(response) => match ResponseError::check(code_of(&response)) {
                    Err(refusal) if refusal.is_retriable() => {
                        if refusal.is(ErrorCode::ConcurrentTransactions) {
                            backoff = CONCURRENT_BACKOFF;
                        } else if !refusal.is(ErrorCode::CoordinatorLoadInProgress) {
                            self.connection = None;
                        }
                        CoordinatorError::Unavailable(self.name.clone(), refusal)
                    }
                    Ok(()) | Err(_) => {
                        self.has_responded = true;
                        return Ok(response);
                    }
                },
                Err(error) => error,
            };
            let since = *failing_since.get_or_insert_with(clock::monotonic);
            if !error.is_retriable() || clock::monotonic().saturating_sub(since) > limit {
                return Err(error);
            }
            tasks::sleep_until(clock::monotonic() + backoff).await;
        }
    }

    /// Keeps the connection only if the response arrives.
    async fn call_once<R: Request>(
        &mut self,
        request: &R,
        newest: i16,
    ) -> Result<R::Response, CoordinatorError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Box::pin(self.connect()).await?,
        };
        let response = connection.call_up_to(request, newest).await?;
        self.connection = Some(connection);
        Ok(response)
    }

    async fn connect(&self) -> Result<Connection, CoordinatorError> {
        let mut any = self.connector.open_any(&self.ring).await?;
        let endpoint = find(&mut any, self.kind, &self.name).await?;
        Ok(self.connector.open(&self.ring, &endpoint).await?)
    }

    /// Gets the producer id of the transactional id, and bumps its epoch.
    pub(crate) async fn producer_id(&mut self) -> Result<ProducerId, CoordinatorError> {
        let request = producer_id_request(Some(self.name.clone()));
        let response = self.call(&request, i16::MAX, |response| response.error_code);
        let response = response.await?;
        ResponseError::check(response.error_code).map_err(CoordinatorError::NoProducerId)?;
        Ok(ProducerId {
            id: response.producer_id,
            epoch: response.producer_epoch,
        })
    }
}

/// The first error among the codes of a response, or the code for none.
pub(crate) fn first_error(codes: impl IntoIterator<Item = i16>) -> i16 {
    let none = ErrorCode::None.code();
    codes.into_iter().find(|code| *code != none).unwrap_or(none)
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

fn producer_id_request(transactional_id: Option<String>) -> InitProducerIdRequest {
    InitProducerIdRequest {
        transactional_id,
        transaction_timeout_ms: TRANSACTION_TIMEOUT_MS,
        ..InitProducerIdRequest::default()
    }
}

/// Gets the id of an idempotent producer, which any broker gives out.
pub(crate) async fn producer_id(
    connection: &mut Connection,
) -> Result<ProducerId, CoordinatorError> {
    let request = producer_id_request(None);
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
