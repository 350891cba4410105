//! SASL authentication of a client connection, and re-authentication before its session expires
//! (KIP-368). Shell.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gssapi::Initiator;
use protocol::error_code::ErrorCode;
use protocol::messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest};
use runtime::{clock, tasks};
use sasl::scram::{self, Scram};
use sasl::{Mechanism, Secret, bearer, plain};

use crate::{Connection, ConnectionError};

/// The fraction of the session lifetime after which the client re-authenticates.
const REAUTHENTICATE_AFTER: f64 = 0.8;
/// Brokers treat a re-authentication that follows the previous one sooner than this as an error.
const REAUTHENTICATE_AFTER_MIN: Duration = Duration::from_secs(1);
/// The timeout for getting a ticket from the KDC. Brokers close a connection that takes much longer
/// to authenticate.
const TICKET_TIMEOUT: Duration = Duration::from_secs(20);

/// The credentials that a client authenticates with.
pub enum Credentials {
    Plain {
        user: String,
        password: Secret,
    },
    Scram {
        scram: Scram,
        user: String,
        password: Secret,
    },
    /// Returns a token that is currently valid.
    Bearer(Box<dyn Fn() -> Secret + Send + Sync>),
    Kerberos(Initiator),
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.mechanism().name())
    }
}

impl Credentials {
    pub fn mechanism(&self) -> Mechanism {
        match self {
            Self::Plain { .. } => Mechanism::Plain,
            Self::Scram { scram, .. } => Mechanism::Scram(*scram),
            Self::Bearer(_) => Mechanism::OAuthBearer,
            Self::Kerberos(_) => Mechanism::Gssapi,
        }
    }
}

/// The pending re-authentication of a connection whose session expires.
#[derive(Debug)]
pub(crate) struct Reauthentication {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) due: Duration,
}

/// Authenticates the connection. Returns when to re-authenticate, if the session expires. No
/// request may be in flight.
pub(crate) async fn authenticate(
    connection: &mut Connection,
    credentials: Arc<Credentials>,
) -> Result<Option<Reauthentication>, ConnectionError> {
    let mechanism = credentials.mechanism().name().to_owned();
    let offered = connection
        .exchange(&SaslHandshakeRequest { mechanism }, i16::MAX)
        .await?;
    if offered.error_code != 0 {
        let reason = if offered.error_code == ErrorCode::IllegalSaslState.code() {
            "this port does not use SASL, but security.protocol is SASL_PLAINTEXT or SASL_SSL"
                .to_owned()
        } else {
            let enabled = offered.mechanisms;
            format!("{credentials:?} is not among the enabled mechanisms {enabled:?}")
        };
        return Err(ConnectionError::Authentication {
            address: connection.address(),
            reason,
            is_mechanism_enabled: false,
        });
    }
    let (last, expected) = match &*credentials {
        Credentials::Plain { user, password } => {
            (plain::message(user, password).into_bytes(), String::new())
        }
        Credentials::Bearer(token) => (bearer::message(&token()).into_bytes(), String::new()),
        Credentials::Kerberos(initiator) => (
            exchange_tickets(connection, initiator).await?,
            String::new(),
        ),
        Credentials::Scram {
            scram,
            user,
            password,
        } => {
            let client = scram::Client::new(*scram, user, scram::nonce());
            let challenge = send(connection, client.greeting()).await?;
            let proof = client.prove(&challenge.auth_bytes, password);
            let proof = proof.ok_or_else(|| {
                authentication_error(connection.address(), "invalid SCRAM challenge")
            })?;
            (proof.message.into_bytes(), proof.expected)
        }
    };
    let response = send(connection, last).await?;
    if response.auth_bytes != expected {
        return Err(authentication_error(
            connection.address(),
            "the server's final SASL message is invalid",
        ));
    }
    let lifetime = u64::try_from(response.session_lifetime_ms)
        .ok()
        .filter(|ms| *ms > 0);
    Ok(lifetime.map(|ms| {
        let after = Duration::from_millis(ms)
            .mul_f64(REAUTHENTICATE_AFTER)
            .max(REAUTHENTICATE_AFTER_MIN);
        Reauthentication {
            credentials,
            due: clock::monotonic() + after,
        }
    }))
}

/// Runs the GSSAPI exchange up to the client's last message, and returns that message unsent.
async fn exchange_tickets(
    connection: &mut Connection,
    initiator: &Initiator,
) -> Result<Vec<u8>, ConnectionError> {
    let address = connection.address();
    let host = connection.host().to_owned();
    let failed =
        |error: gssapi::Error| authentication_error(address, &format!("Kerberos: {error}"));
    let late = |_| authentication_error(address, "Kerberos: timed out waiting for the KDC");
    let started = tasks::timeout(TICKET_TIMEOUT, initiator.start(&host)).await;
    let (ticket, exchange) = started.map_err(late)?.map_err(failed)?;
    let proof = send(connection, ticket).await?.auth_bytes;
    let verifying = initiator.verify_server(exchange, proof.to_vec());
    let verified = tasks::timeout(TICKET_TIMEOUT, verifying).await;
    let exchange = verified.map_err(late)?.map_err(failed)?;
    let offer = send(connection, Bytes::new()).await?.auth_bytes;
    exchange.finish(&offer).map_err(failed)
}

async fn send(
    connection: &mut Connection,
    message: impl Into<Bytes>,
) -> Result<SaslAuthenticateResponse, ConnectionError> {
    let request = SaslAuthenticateRequest {
        auth_bytes: message.into(),
    };
    let response = connection.exchange(&request, i16::MAX).await?;
    match response.error_code {
        0 => Ok(response),
        _ => Err(authentication_error(
            connection.address(),
            &response.error_message.unwrap_or_default(),
        )),
    }
}

fn authentication_error(address: SocketAddr, reason: &str) -> ConnectionError {
    ConnectionError::Authentication {
        address,
        reason: reason.replace(char::is_control, " "),
        is_mechanism_enabled: true,
    }
}
