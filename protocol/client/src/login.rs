//! Logs a connection in by SASL, and again before its session ends (KIP-368). Shell.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gssapi::Initiator;
use protocol::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use protocol::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use protocol::messages::sasl_handshake_request::SaslHandshakeRequest;
use runtime::{clock, tasks};
use sasl::scram::{self, Scram};
use sasl::{Mechanism, Secret, bearer, plain};

use crate::{Connection, ConnectionError};

/// The part of a session after which the next one is begun.
const RENEWED_AFTER: f64 = 0.8;
/// Brokers take a login that follows another one sooner for a mistake.
const RENEWED_AFTER_MIN: Duration = Duration::from_secs(1);
/// For a ticket from the KDC. Brokers close a connection that takes much longer to authenticate.
const TICKET_TIMEOUT: Duration = Duration::from_secs(20);

/// Who a client is.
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
    /// Gives a token that is valid now.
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

/// The next login of a connection whose session ends.
#[derive(Debug)]
pub(crate) struct Renewal {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) due: Duration,
}

/// No request may be under way.
pub(crate) async fn log_in(
    connection: &mut Connection,
    credentials: Arc<Credentials>,
) -> Result<Option<Renewal>, ConnectionError> {
    let mechanism = credentials.mechanism().name().to_owned();
    let offered = connection
        .exchange(&SaslHandshakeRequest { mechanism }, i16::MAX)
        .await?;
    if offered.error_code != 0 {
        let reason = format!(
            "{credentials:?} is not among its mechanisms {:?}",
            offered.mechanisms
        );
        return Err(refused(connection.address(), &reason));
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
            let proof =
                proof.ok_or_else(|| refused(connection.address(), "its challenge is of no use"))?;
            (proof.message.into_bytes(), proof.expected)
        }
    };
    let answer = send(connection, last).await?;
    if answer.auth_bytes != expected {
        return Err(refused(
            connection.address(),
            "it does not confirm the credentials",
        ));
    }
    let lifetime = u64::try_from(answer.session_lifetime_ms)
        .ok()
        .filter(|ms| *ms > 0);
    Ok(lifetime.map(|ms| {
        let after = Duration::from_millis(ms)
            .mul_f64(RENEWED_AFTER)
            .max(RENEWED_AFTER_MIN);
        Renewal {
            credentials,
            due: clock::monotonic() + after,
        }
    }))
}

/// All of GSSAPI but its last message, which it returns.
async fn exchange_tickets(
    connection: &mut Connection,
    initiator: &Initiator,
) -> Result<Vec<u8>, ConnectionError> {
    let (address, host) = (connection.address(), connection.host().to_owned());
    let failed = |error: gssapi::Error| refused(address, &format!("Kerberos: {error}"));
    let late = |_| refused(address, "Kerberos: timed out waiting for the KDC");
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
    let answer = connection.exchange(&request, i16::MAX).await?;
    match answer.error_code {
        0 => Ok(answer),
        _ => Err(refused(
            connection.address(),
            &answer.error_message.unwrap_or_default(),
        )),
    }
}

fn refused(address: SocketAddr, reason: &str) -> ConnectionError {
    ConnectionError::Login {
        address,
        reason: reason.replace(char::is_control, " "),
    }
}
