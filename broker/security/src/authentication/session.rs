//! The SASL state machine of a connection: which frames are allowed before and during
//! authentication, and after the session expires (KIP-368). Pure.
//!
//! Every frame on a SASL listener passes through here first. Until authentication completes, only
//! `ApiVersions` is served.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gssapi::{Acceptor, ServerStep};
use metadata::client_metrics::software::has_valid_software;
use protocol::api_key::ApiKey;
use protocol::codec::{Message as _, Reader, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse,
    SaslHandshakeRequest, SaslHandshakeResponse,
};
use sasl::{Denied, Mechanism};

use super::exchange::{AuthenticationContext, Identity, Progress, SaslExchange, kerberos_progress};
use super::server_config::{EnabledMechanism, SaslServerConfig, Verifier};
use super::stored_credential::StoredCredential;
use crate::principal::Principal;

/// A handshake within this time of the last re-authentication does not start another one.
const REAUTH_INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The first byte of an initial GSS-API token (RFC 2743, section 3.1). No API key begins with it.
const GSSAPI_TOKEN_TAG: u8 = 0x60;

/// The action to take for a frame.
#[derive(Debug)]
pub enum Step {
    /// Serve it as an ordinary request.
    Serve,
    /// Send this response. Authentication continues.
    Reply(Bytes),
    /// Authentication succeeded as this principal. Send the mechanism's final response, if it has
    /// one.
    Authenticated(Option<Bytes>, Principal),
    /// Verify this Kerberos token, which may block, and pass the result to
    /// [`Session::ticket_verified`].
    VerifyTicket(Arc<Acceptor>, Bytes),
}

/// An error that closes the connection.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct AuthenticationError {
    reason: String,
    pub reply: Option<Bytes>,
    /// Whether the failure is delayed by `connection.failed.authentication.delay.ms`.
    pub is_delayed: bool,
}

impl AuthenticationError {
    pub fn immediate(reason: &str) -> Self {
        Self {
            reason: reason.to_owned(),
            reply: None,
            is_delayed: false,
        }
    }

    pub fn delayed(reason: &str, reply: Option<Bytes>) -> Self {
        Self {
            reason: format!("authentication failed: {reason}"),
            reply,
            is_delayed: true,
        }
    }
}

#[derive(Debug)]
enum State {
    New {
        has_sent_api_versions: bool,
    },
    /// `is_raw` is set after a version 0 handshake, when SASL tokens are not wrapped in requests.
    Authenticating {
        enabled: Arc<EnabledMechanism>,
        exchange: SaslExchange,
        is_raw: bool,
    },
    /// `header` is that of the request with the ticket, or `None` for a raw token.
    VerifyingTicket {
        enabled: Arc<EnabledMechanism>,
        header: Option<RequestHeader>,
    },
    Open,
    Failed,
}

/// The SASL state of one connection.
#[derive(Debug)]
pub struct Session {
    state: State,
    /// The mechanism and principal of the first authentication. A re-authentication must match
    /// them.
    first: Option<(Mechanism, Principal)>,
    /// That of the latest authentication.
    credential: Option<StoredCredential>,
    expires_at: Option<Duration>,
    reauth_allowed_from: Duration,
}

impl Default for Session {
    fn default() -> Self {
        Self::new()
    }
}

impl Session {
    pub fn new() -> Self {
        Self {
            state: State::New {
                has_sent_api_versions: false,
            },
            first: None,
            credential: None,
            expires_at: None,
            reauth_allowed_from: Duration::ZERO,
        }
    }

    pub fn is_open(&self) -> bool {
        matches!(self.state, State::Open)
    }

    pub fn credential(&self) -> Option<&StoredCredential> {
        self.credential.as_ref()
    }

    /// The fast path: whether a frame can be served without a change of state.
    pub fn is_authenticated_for(&self, frame: &[u8], now: impl FnOnce() -> Duration) -> bool {
        let is_handshake = frame.starts_with(&ApiKey::SaslHandshake.code().to_be_bytes());
        self.is_open()
            && self
                .expires_at
                .is_none_or(|end| !is_handshake && now() < end)
    }

    /// # Errors
    /// The connection has to be closed; every later frame fails too.
    pub fn process_frame(
        &mut self,
        frame: &Bytes,
        config: &SaslServerConfig,
        context: AuthenticationContext<'_>,
    ) -> Result<Step, AuthenticationError> {
        if self.is_authenticated_for(frame, || context.now) {
            return Ok(Step::Serve);
        }
        match (
            mem::replace(&mut self.state, State::Failed),
            read::<SaslHandshakeRequest>(frame),
        ) {
            (
                State::Authenticating {
                    enabled,
                    exchange,
                    is_raw,
                },
                _,
            ) => self.authenticate(enabled, exchange, is_raw, frame, context),
            (State::New { .. }, Some(handshake)) => self.handle_handshake(config, &handshake),
            (
                State::New {
                    has_sent_api_versions: false,
                },
                None,
            ) if frame.starts_with(&ApiKey::ApiVersions.code().to_be_bytes()) => {
                let decoded = read::<ApiVersionsRequest>(frame);
                let has_sent_api_versions = decoded.is_some_and(|(header, request)| {
                    has_valid_software(&request, header.api_version)
                });
                self.state = State::New {
                    has_sent_api_versions,
                };
                Ok(Step::Serve)
            }
            // Sarama up to 1.45 sends no handshake for Kerberos, which Kafka 3 accepts.
            (
                State::New {
                    has_sent_api_versions: false,
                },
                None,
            ) if frame.starts_with(&[GSSAPI_TOKEN_TAG])
                && let Some(enabled) = config.find(Mechanism::Gssapi.name()) =>
            {
                self.authenticate(
                    Arc::clone(enabled),
                    SaslExchange::First,
                    true,
                    frame,
                    context,
                )
            }
            (State::New { .. } | State::VerifyingTicket { .. } | State::Failed, _) => {
                Err(AuthenticationError::immediate(
                    "a request came before its login: is its security.protocol one with SASL?",
                ))
            }
            (State::Open, Some(handshake)) if context.now >= self.reauth_allowed_from => {
                self.reauth_allowed_from = context.now + REAUTH_INTERVAL_MIN;
                self.handle_handshake(config, &handshake)
            }
            (State::Open, _) if self.expires_at > Some(context.now) => {
                self.state = State::Open;
                Ok(Step::Serve)
            }
            (State::Open, _) => Err(AuthenticationError::immediate(
                "the SASL session expired without re-authentication",
            )),
        }
    }

    fn handle_handshake(
        &mut self,
        config: &SaslServerConfig,
        (header, request): &(RequestHeader, SaslHandshakeRequest),
    ) -> Result<Step, AuthenticationError> {
        let reply = |error: ErrorCode| {
            let mechanisms = config
                .mechanisms
                .iter()
                .map(|enabled| enabled.mechanism.name().to_owned())
                .collect();
            encode_response::<SaslHandshakeRequest>(
                header,
                &SaslHandshakeResponse {
                    error_code: error.code(),
                    mechanisms,
                },
            )
        };
        let Some(enabled) = config.find(&request.mechanism).cloned() else {
            let reply = reply(ErrorCode::UnsupportedSaslMechanism);
            return Err(AuthenticationError::delayed(
                "its mechanism is not in sasl.enabled.mechanisms",
                Some(reply),
            ));
        };
        self.state = State::Authenticating {
            enabled,
            exchange: SaslExchange::First,
            is_raw: header.api_version == 0,
        };
        Ok(Step::Reply(reply(ErrorCode::None)))
    }

    fn authenticate(
        &mut self,
        enabled: Arc<EnabledMechanism>,
        exchange: SaslExchange,
        is_raw: bool,
        frame: &Bytes,
        context: AuthenticationContext<'_>,
    ) -> Result<Step, AuthenticationError> {
        if self
            .first
            .as_ref()
            .is_some_and(|(first, _)| *first != enabled.mechanism)
        {
            return Err(AuthenticationError::delayed(
                "the mechanism changed during re-authentication",
                None,
            ));
        }
        let (header, message) = match read::<SaslAuthenticateRequest>(frame) {
            _ if is_raw => (None, frame.clone()),
            Some((header, request)) => (Some(header), request.auth_bytes),
            None => {
                return Err(AuthenticationError::delayed(
                    "unexpected request during SASL authentication",
                    illegal_state_response(frame),
                ));
            }
        };
        if let (SaslExchange::First, Verifier::Kerberos(server)) = (&exchange, &enabled.verifier) {
            let acceptor = Arc::clone(&server.acceptor);
            self.state = State::VerifyingTicket { enabled, header };
            return Ok(Step::VerifyTicket(acceptor, message));
        }
        let outcome = exchange.evaluate(&enabled.verifier, &message, context);
        self.respond(enabled, header.as_ref(), outcome, context)
    }

    /// Continues after [`Step::VerifyTicket`].
    ///
    /// # Errors
    /// Authentication failed, and the connection has to be closed.
    pub fn ticket_verified(
        &mut self,
        result: Result<ServerStep, gssapi::Error>,
        context: AuthenticationContext<'_>,
    ) -> Result<Step, AuthenticationError> {
        let State::VerifyingTicket { enabled, header } =
            mem::replace(&mut self.state, State::Failed)
        else {
            unreachable!("only a session that awaits ticket verification gets a result");
        };
        let Verifier::Kerberos(server) = &enabled.verifier else {
            unreachable!("only GSSAPI has tickets");
        };
        let outcome = kerberos_progress(server, result);
        self.respond(enabled, header.as_ref(), outcome, context)
    }

    /// `header` is that of the request, or `None` for a raw token.
    fn respond(
        &mut self,
        enabled: Arc<EnabledMechanism>,
        header: Option<&RequestHeader>,
        outcome: Result<(Vec<u8>, Progress), Denied>,
        context: AuthenticationContext<'_>,
    ) -> Result<Step, AuthenticationError> {
        let is_reauthentication = self.first.is_some();
        let failure_of = |mut denied: Denied| {
            if is_reauthentication {
                denied = denied.during_reauthentication();
            }
            let response = SaslAuthenticateResponse {
                error_code: ErrorCode::SaslAuthenticationFailed.code(),
                error_message: Some(denied.message.clone()),
                ..Default::default()
            };
            let reply =
                header.map(|header| encode_response::<SaslAuthenticateRequest>(header, &response));
            AuthenticationError::delayed(&denied.to_string(), reply)
        };
        let (token, progress) = outcome.map_err(failure_of)?;
        match progress {
            Progress::Continue(exchange) => {
                self.state = State::Authenticating {
                    enabled,
                    exchange,
                    is_raw: header.is_none(),
                };
                Ok(Step::Reply(reply(header, token, None)))
            }
            Progress::Authenticated(identity) => {
                let lifetime = self
                    .open(&enabled, &identity, context)
                    .map_err(failure_of)?;
                // a raw GSSAPI exchange ends with the client's message
                let has_reply = header.is_some() || enabled.mechanism != Mechanism::Gssapi;
                let reply = has_reply.then(|| reply(header, token, lifetime));
                Ok(Step::Authenticated(reply, identity.principal))
            }
        }
    }

    /// Opens the session and returns its lifetime, if that is limited.
    fn open(
        &mut self,
        enabled: &EnabledMechanism,
        identity: &Identity,
        context: AuthenticationContext<'_>,
    ) -> Result<Option<Duration>, Denied> {
        let (_, first) = self
            .first
            .get_or_insert_with(|| (enabled.mechanism, identity.principal.clone()));
        if *first != identity.principal {
            let (before, now) = (first.parts().1, identity.principal.parts().1);
            let told = format!(
                "Cannot change principals during re-authentication from User.{before}: User.{now}"
            );
            return Err(Denied::new(told, "a connection has one user"));
        }
        let left = |ends: i64| {
            Duration::from_millis(ends.saturating_sub(context.wall_ms).max(0).unsigned_abs())
        };
        let lifetime = identity
            .expires_ms
            .map(left)
            .into_iter()
            .chain(enabled.lifetime)
            .min();
        self.credential.clone_from(&identity.credential);
        self.expires_at = lifetime.map(|lifetime| context.now + lifetime);
        self.state = State::Open;
        Ok(lifetime)
    }
}

/// The frame as a request of this API, if it is one.
fn read<R: Request>(frame: &Bytes) -> Option<(RequestHeader, R)> {
    let mut reader = Reader::new(frame.clone());
    let header = RequestHeader::decode(&mut reader)
        .ok()
        .filter(|header| header.api_key == R::KEY.code())?;
    let request = R::decode(&mut reader, header.api_version).ok()?;
    Some((header, request))
}

/// Frames a mechanism's response, as a raw token if the client sent one.
fn reply(header: Option<&RequestHeader>, token: Vec<u8>, lifetime: Option<Duration>) -> Bytes {
    let Some(header) = header else {
        let length = i32::try_from(token.len()).unwrap_or(i32::MAX).to_be_bytes();
        return [&length, token.as_slice()].concat().into();
    };
    let response = SaslAuthenticateResponse {
        auth_bytes: token.into(),
        session_lifetime_ms: i64::try_from(lifetime.unwrap_or_default().as_millis())
            .unwrap_or(i64::MAX),
        ..Default::default()
    };
    encode_response::<SaslAuthenticateRequest>(header, &response)
}

/// Builds the `ILLEGAL_SASL_STATE` response. Other APIs than these two are not even decoded for an
/// unauthenticated client.
fn illegal_state_response(frame: &Bytes) -> Option<Bytes> {
    let error_code = ErrorCode::IllegalSaslState.code();
    if let Some((header, _)) = read::<SaslHandshakeRequest>(frame) {
        return Some(encode_response::<SaslHandshakeRequest>(
            &header,
            &SaslHandshakeResponse {
                error_code,
                ..Default::default()
            },
        ));
    }
    let (header, _) = read::<ApiVersionsRequest>(frame)?;
    Some(encode_response::<ApiVersionsRequest>(
        &header,
        &ApiVersionsResponse {
            error_code,
            ..Default::default()
        },
    ))
}

/// A response with its length and header.
pub fn encode_response<R: Request>(header: &RequestHeader, response: &R::Response) -> Bytes {
    let mut writer = Writer::new();
    writer.i32(0);
    let correlation_id = header.correlation_id;
    ResponseHeader { correlation_id }.encode(&mut writer, R::KEY, header.api_version);
    response.encode(&mut writer, header.api_version);
    client::set_length(&mut writer, 0);
    writer.freeze()
}
