//! Logs a connection in by SASL, and again before its session ends (KIP-368). Shell.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use protocol::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use protocol::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use protocol::messages::sasl_handshake_request::SaslHandshakeRequest;
use runtime::clock;
use sasl::scram::{self, Scram};
use sasl::{Mechanism, Secret, bearer, plain};

use crate::{Connection, ConnectionError};

/// The part of a session after which the next one is begun.
const RENEWED_AFTER: f64 = 0.8;
/// Brokers take a login that follows another one sooner for a mistake.
const RENEWED_AFTER_MIN: Duration = Duration::from_secs(1);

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
        return Err(refused(connection, &reason));
    }
    let (last, expected) = match &*credentials {
        Credentials::Plain { user, password } => (plain::message(user, password), String::new()),
        Credentials::Bearer(token) => (bearer::message(&token()), String::new()),
        Credentials::Scram {
            scram,
            user,
            password,
        } => {
            let client = scram::Client::new(*scram, user, scram::nonce());
            let challenge = send(connection, client.greeting()).await?;
            let proof = client.prove(&challenge.auth_bytes, password);
            let proof = proof.ok_or_else(|| refused(connection, "its challenge is of no use"))?;
            (proof.message, proof.expected)
        }
    };
    let answer = send(connection, last).await?;
    if answer.auth_bytes != expected {
        return Err(refused(connection, "it does not confirm the credentials"));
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

async fn send(
    connection: &mut Connection,
    message: String,
) -> Result<SaslAuthenticateResponse, ConnectionError> {
    let request = SaslAuthenticateRequest {
        auth_bytes: message.into(),
    };
    let answer = connection.exchange(&request, i16::MAX).await?;
    match answer.error_code {
        0 => Ok(answer),
        _ => Err(refused(
            connection,
            &answer.error_message.unwrap_or_default(),
        )),
    }
}

fn refused(connection: &Connection, reason: &str) -> ConnectionError {
    ConnectionError::Login {
        address: connection.address(),
        reason: reason.replace(char::is_control, " "),
    }
}
