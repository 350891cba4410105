//! Which frame may come when on a listener with logins: before the first one, within one, and when a session ends (KIP-368).
//! Pure.
//!
//! Every frame of such a connection passes here first. Until a login is complete only `ApiVersions` is let through.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gssapi::{Acceptor, ServerStep};
use protocol::api_key::ApiKey;
use protocol::codec::{Message as _, Reader, Request, Writer};
use protocol::error_code::ErrorCode;
use protocol::frame::{RequestHeader, ResponseHeader};
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::messages::api_versions_response::ApiVersionsResponse;
use protocol::messages::sasl_authenticate_request::SaslAuthenticateRequest;
use protocol::messages::sasl_authenticate_response::SaslAuthenticateResponse;
use protocol::messages::sasl_handshake_request::SaslHandshakeRequest;
use protocol::messages::sasl_handshake_response::SaslHandshakeResponse;
use sasl::{Denied, Mechanism};

use super::exchange::{Exchange, Identity, Known, Progress, kerberos_progress};
use super::offered::{Check, Logins, Offered};
use crate::client_metrics::software::names_its_software;
use crate::security::principal::Principal;

/// A handshake that follows the last renewal sooner begins none.
const RENEWALS_APART: Duration = Duration::from_secs(1);

/// What is done with a frame.
#[derive(Debug)]
pub(crate) enum Step {
    /// It is a request like any other.
    Serve,
    /// This is sent, and the login goes on.
    Reply(Bytes),
    /// This is sent, if the mechanism has a last response, and the connection is this user's.
    Welcome(Option<Bytes>, Principal),
    /// This Kerberos token is verified, which may block; [`Session::ticket_verified`] takes the result.
    VerifyTicket(Arc<Acceptor>, Bytes),
}

/// The end of a connection.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub(crate) struct Failure {
    reason: String,
    pub(crate) reply: Option<Bytes>,
    /// The client hears of it after `connection.failed.authentication.delay.ms`.
    pub(crate) is_delayed: bool,
}

impl Failure {
    pub(crate) fn at_once(reason: &str) -> Self {
        Self {
            reason: reason.to_owned(),
            reply: None,
            is_delayed: false,
        }
    }

    pub(crate) fn delayed(reason: &str, reply: Option<Bytes>) -> Self {
        Self {
            reason: format!("its login failed: {reason}"),
            reply,
            is_delayed: true,
        }
    }
}

#[derive(Debug)]
enum State {
    New {
        knows_versions: bool,
    },
    /// `is_raw`: after a handshake of version 0 the messages come without requests around them.
    LoggingIn {
        offered: Arc<Offered>,
        exchange: Exchange,
        is_raw: bool,
    },
    /// `header`: of the request with the ticket, unless it came raw.
    VerifyingTicket {
        offered: Arc<Offered>,
        header: Option<RequestHeader>,
    },
    Open,
    Failed,
}

/// Of one connection.
#[derive(Debug)]
pub(crate) struct Session {
    state: State,
    /// Of the first login; later ones have to agree.
    first: Option<(Mechanism, Principal)>,
    ends_at: Option<Duration>,
    renewable_from: Duration,
}

impl Session {
    pub(crate) fn new() -> Self {
        Self {
            state: State::New {
                knows_versions: false,
            },
            first: None,
            ends_at: None,
            renewable_from: Duration::ZERO,
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        matches!(self.state, State::Open)
    }

    /// Whether a frame is served without further ado, as nearly all are.
    pub(crate) fn passes(&self, frame: &[u8], now: impl FnOnce() -> Duration) -> bool {
        let is_handshake = frame.starts_with(&ApiKey::SaslHandshake.code().to_be_bytes());
        self.is_open() && self.ends_at.is_none_or(|end| !is_handshake && now() < end)
    }

    /// # Errors
    /// The connection has to be closed; every later frame fails too.
    pub(crate) fn take(
        &mut self,
        frame: &Bytes,
        logins: &Logins,
        known: Known<'_>,
    ) -> Result<Step, Failure> {
        if self.passes(frame, || known.now) {
            return Ok(Step::Serve);
        }
        match (
            mem::replace(&mut self.state, State::Failed),
            read::<SaslHandshakeRequest>(frame),
        ) {
            (
                State::LoggingIn {
                    offered,
                    exchange,
                    is_raw,
                },
                _,
            ) => self.authenticate(offered, exchange, is_raw, frame, known),
            (State::New { .. }, Some(handshake)) => self.shake_hands(logins, &handshake),
            (
                State::New {
                    knows_versions: false,
                },
                None,
            ) if frame.starts_with(&ApiKey::ApiVersions.code().to_be_bytes()) => {
                let asked = read::<ApiVersionsRequest>(frame);
                let knows_versions = asked.is_some_and(|(header, request)| {
                    names_its_software(&request, header.api_version)
                });
                self.state = State::New { knows_versions };
                Ok(Step::Serve)
            }
            (State::New { .. } | State::VerifyingTicket { .. } | State::Failed, _) => {
                Err(Failure::at_once(
                    "a request came before its login: is its security.protocol one with SASL?",
                ))
            }
            (State::Open, Some(handshake)) if known.now >= self.renewable_from => {
                self.renewable_from = known.now + RENEWALS_APART;
                self.shake_hands(logins, &handshake)
            }
            (State::Open, _) if self.ends_at > Some(known.now) => {
                self.state = State::Open;
                Ok(Step::Serve)
            }
            (State::Open, _) => Err(Failure::at_once(
                "its session has ended, and it has not logged in again",
            )),
        }
    }

    fn shake_hands(
        &mut self,
        logins: &Logins,
        (header, request): &(RequestHeader, SaslHandshakeRequest),
    ) -> Result<Step, Failure> {
        let reply = |error: ErrorCode| {
            let mechanisms = logins
                .offered
                .iter()
                .map(|it| it.mechanism.name().to_owned())
                .collect();
            framed::<SaslHandshakeRequest>(
                header,
                &SaslHandshakeResponse {
                    error_code: error.code(),
                    mechanisms,
                },
            )
        };
        let Some(offered) = logins.find(&request.mechanism).cloned() else {
            let reply = reply(ErrorCode::UnsupportedSaslMechanism);
            return Err(Failure::delayed(
                "its mechanism is not in sasl.enabled.mechanisms",
                Some(reply),
            ));
        };
        self.state = State::LoggingIn {
            offered,
            exchange: Exchange::First,
            is_raw: header.api_version == 0,
        };
        Ok(Step::Reply(reply(ErrorCode::None)))
    }

    fn authenticate(
        &mut self,
        offered: Arc<Offered>,
        exchange: Exchange,
        is_raw: bool,
        frame: &Bytes,
        known: Known<'_>,
    ) -> Result<Step, Failure> {
        if self
            .first
            .as_ref()
            .is_some_and(|(first, _)| *first != offered.mechanism)
        {
            return Err(Failure::delayed("another mechanism than at first", None));
        }
        let (header, message) = match read::<SaslAuthenticateRequest>(frame) {
            _ if is_raw => (None, frame.clone()),
            Some((header, request)) => (Some(header), request.auth_bytes),
            None => {
                return Err(Failure::delayed(
                    "another request came within it",
                    out_of_turn(frame),
                ));
            }
        };
        if let (Exchange::First, Check::Kerberos(server)) = (&exchange, &offered.check) {
            let acceptor = Arc::clone(&server.acceptor);
            self.state = State::VerifyingTicket { offered, header };
            return Ok(Step::VerifyTicket(acceptor, message));
        }
        let outcome = exchange.take(&offered.check, &message, known);
        self.respond(offered, header.as_ref(), outcome, known)
    }

    /// Continues after [`Step::VerifyTicket`].
    ///
    /// # Errors
    /// As [`Self::take`].
    pub(crate) fn ticket_verified(
        &mut self,
        result: Result<ServerStep, gssapi::Error>,
        known: Known<'_>,
    ) -> Result<Step, Failure> {
        let State::VerifyingTicket { offered, header } =
            mem::replace(&mut self.state, State::Failed)
        else {
            unreachable!("only a session that has asked gets a result");
        };
        let Check::Kerberos(server) = &offered.check else {
            unreachable!("only GSSAPI has tickets");
        };
        let outcome = kerberos_progress(server, result);
        self.respond(offered, header.as_ref(), outcome, known)
    }

    /// `header`: of the request, unless the message came raw.
    fn respond(
        &mut self,
        offered: Arc<Offered>,
        header: Option<&RequestHeader>,
        outcome: Result<(Vec<u8>, Progress), Denied>,
        known: Known<'_>,
    ) -> Result<Step, Failure> {
        let is_reauthentication = self.first.is_some();
        let refused = |mut denied: Denied| {
            if is_reauthentication {
                denied = denied.during_reauthentication();
            }
            let response = SaslAuthenticateResponse {
                error_code: ErrorCode::SaslAuthenticationFailed.code(),
                error_message: Some(denied.told.clone()),
                ..Default::default()
            };
            let reply = header.map(|header| framed::<SaslAuthenticateRequest>(header, &response));
            Failure::delayed(&denied.to_string(), reply)
        };
        let (answer, progress) = outcome.map_err(refused)?;
        match progress {
            Progress::GoesOn(exchange) => {
                self.state = State::LoggingIn {
                    offered,
                    exchange,
                    is_raw: header.is_none(),
                };
                Ok(Step::Reply(reply(header, answer, None)))
            }
            Progress::Proved(identity) => {
                let lifetime = self.open(&offered, &identity, known).map_err(refused)?;
                // a raw GSSAPI exchange ends with the client's message
                let has_reply = header.is_some() || offered.mechanism != Mechanism::Gssapi;
                let reply = has_reply.then(|| reply(header, answer, lifetime));
                Ok(Step::Welcome(reply, identity.principal))
            }
        }
    }

    /// Begins a session; how long it lasts, if it ends.
    fn open(
        &mut self,
        offered: &Offered,
        identity: &Identity,
        known: Known<'_>,
    ) -> Result<Option<Duration>, Denied> {
        let (_, first) = self
            .first
            .get_or_insert_with(|| (offered.mechanism, identity.principal.clone()));
        if *first != identity.principal {
            let (before, now) = (first.parts().1, identity.principal.parts().1);
            let told = format!(
                "Cannot change principals during re-authentication from User.{before}: User.{now}"
            );
            return Err(Denied::new(told, "a connection has one user"));
        }
        let left = |ends: i64| {
            Duration::from_millis(ends.saturating_sub(known.wall_ms).max(0).unsigned_abs())
        };
        let lifetime = identity
            .expires_ms
            .map(left)
            .into_iter()
            .chain(offered.lifetime)
            .min();
        self.ends_at = lifetime.map(|lifetime| known.now + lifetime);
        self.state = State::Open;
        Ok(lifetime)
    }
}

/// The frame as a request of this API, if it is one.
fn read<R: Request>(frame: &Bytes) -> Option<(RequestHeader, R)> {
    let mut reader = Reader::new(frame.clone());
    let header = RequestHeader::decode(&mut reader)
        .ok()
        .filter(|it| it.api_key == R::KEY.code())?;
    let request = R::decode(&mut reader, header.api_version).ok()?;
    Some((header, request))
}

/// A mechanism's answer, in the form that its question came in.
fn reply(header: Option<&RequestHeader>, answer: Vec<u8>, lifetime: Option<Duration>) -> Bytes {
    let Some(header) = header else {
        let length = i32::try_from(answer.len())
            .unwrap_or(i32::MAX)
            .to_be_bytes();
        return [&length, answer.as_slice()].concat().into();
    };
    let response = SaslAuthenticateResponse {
        auth_bytes: answer.into(),
        session_lifetime_ms: i64::try_from(lifetime.unwrap_or_default().as_millis())
            .unwrap_or(i64::MAX),
        ..Default::default()
    };
    framed::<SaslAuthenticateRequest>(header, &response)
}

/// Other APIs than these are not even decoded for who is not logged in.
fn out_of_turn(frame: &Bytes) -> Option<Bytes> {
    let error_code = ErrorCode::IllegalSaslState.code();
    if let Some((header, _)) = read::<SaslHandshakeRequest>(frame) {
        return Some(framed::<SaslHandshakeRequest>(
            &header,
            &SaslHandshakeResponse {
                error_code,
                ..Default::default()
            },
        ));
    }
    let (header, _) = read::<ApiVersionsRequest>(frame)?;
    Some(framed::<ApiVersionsRequest>(
        &header,
        &ApiVersionsResponse {
            error_code,
            ..Default::default()
        },
    ))
}

/// A response with its length and header.
pub(crate) fn framed<R: Request>(header: &RequestHeader, response: &R::Response) -> Bytes {
    let mut writer = Writer::new();
    writer.i32(0);
    let correlation_id = header.correlation_id;
    ResponseHeader { correlation_id }.encode(&mut writer, R::KEY, header.api_version);
    response.encode(&mut writer, header.api_version);
    client::set_length(&mut writer, 0);
    writer.freeze()
}
