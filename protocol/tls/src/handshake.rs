//! The TLS handshake, performed by rustls. It consumes received bytes and produces bytes to send.
//! Pure.

use std::fmt;
use std::sync::Arc;

use rustls::client::UnbufferedClientConnection;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::UnbufferedServerConnection;
use rustls::unbuffered::{ConnectionState, EncodeError, InsufficientSizeError, UnbufferedStatus};
use rustls::{CertificateError, ClientConfig, ExtractedSecrets, ProtocolVersion, ServerConfig};

use crate::record::{self, Cipher, RecordError};
use crate::session::{Opener, Schedule, Sealer, Shared};

/// The limit on buffered, unprocessed bytes from the peer. Longer messages are rejected.
const RECEIVED_BYTES_MAX: usize = 64 << 10;

/// The peer's certificate chain, leaf first.
pub type PeerCertificates = Vec<CertificateDer<'static>>;

#[derive(Debug, thiserror::Error)]
pub enum HandshakeError {
    #[error("{}", describe(.0))]
    Rejected(#[from] rustls::Error),
    #[error("{0}")]
    Record(#[from] RecordError),
    #[error("a message of more than {RECEIVED_BYTES_MAX} bytes")]
    TooLong,
    /// For example, a request from a client with the wrong `security.protocol`.
    #[error("the first bytes are not TLS")]
    NotTls,
}

/// The error's message. rustls itself prints the reason of a custom certificate verifier in its debug form.
pub fn describe(error: &rustls::Error) -> String {
    if let rustls::Error::InvalidCertificate(CertificateError::Other(reason)) = error {
        format!("invalid peer certificate: {reason}")
    } else {
        error.to_string()
    }
}

/// An unencrypted `internal_error` alert record, which is what Kafka sends too.
const ALERT_IN_CLEAR: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];

enum Side {
    Server(UnbufferedServerConnection),
    Client(UnbufferedClientConnection),
}

/// A handshake in progress.
pub struct Handshake {
    side: Side,
    /// How many of the buffered bytes rustls has been given. It gets one record at a time, because
    /// application data may follow the last handshake record and must not reach rustls.
    shown: usize,
    has_begun: bool,
}

impl fmt::Debug for Handshake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Handshake").finish_non_exhaustive()
    }
}

/// The result of a completed handshake.
#[derive(Debug)]
pub struct Established {
    pub sealer: Sealer,
    pub opener: Opener,
    /// `None` if the peer presented no certificate.
    pub certificates: Option<PeerCertificates>,
}

/// One step of rustls.
enum Step {
    /// Can continue without more input.
    Again,
    /// Needs more bytes from the peer.
    Blocked,
    Done,
}

macro_rules! step {
    ($connection:expr, $received:expr, $to_send:expr) => {{
        let UnbufferedStatus { discard, state, .. } = $connection.process_tls_records($received);
        let step = match state {
            Ok(ConnectionState::EncodeTlsData(mut data)) => {
                append($to_send, |room| data.encode(room));
                Ok(Step::Again)
            }
            Ok(ConnectionState::TransmitTlsData(data)) => {
                data.done();
                Ok(Step::Again)
            }
            Ok(ConnectionState::BlockedHandshake) => Ok(Step::Blocked),
            Ok(ConnectionState::WriteTraffic(_)) => Ok(Step::Done),
            // rustls never gets application data, and early data is not offered.
            Ok(_) => Err(RecordError::Unexpected.into()),
            Err(error) => Err(HandshakeError::Rejected(error)),
        };
        (discard, step)
    }};
}

impl Handshake {
    fn new(side: Side) -> Self {
        Self {
            side,
            shown: 0,
            has_begun: false,
        }
    }

    /// # Errors
    /// The configuration is invalid.
    pub fn server(config: Arc<ServerConfig>) -> Result<Self, rustls::Error> {
        let side = Side::Server(UnbufferedServerConnection::new(config)?);
        Ok(Self::new(side))
    }

    /// # Errors
    /// The configuration is invalid.
    pub fn client(
        config: Arc<ClientConfig>,
        server: ServerName<'static>,
    ) -> Result<Self, rustls::Error> {
        let side = Side::Client(UnbufferedClientConnection::new(config, server)?);
        Ok(Self::new(side))
    }

    /// Advances the handshake: removes the processed bytes from `received`, and appends output to
    /// `to_send`. On failure that output is an alert. Returns true when the handshake is complete;
    /// the bytes left in `received` then belong to the session.
    ///
    /// # Errors
    /// The handshake failed.
    pub fn advance(
        &mut self,
        received: &mut Vec<u8>,
        to_send: &mut Vec<u8>,
    ) -> Result<bool, HandshakeError> {
        if let (false, Some(first)) = (self.has_begun, received.first()) {
            if !record::is_kind(*first) {
                to_send.extend(ALERT_IN_CLEAR);
                return Err(HandshakeError::NotTls);
            }
            self.has_begun = true;
        }
        loop {
            match self.step(received, to_send) {
                Ok(Step::Again) => {}
                Ok(Step::Done) => return Ok(true),
                Ok(Step::Blocked) => {
                    if !self.is_handshaking() {
                        return Ok(true);
                    }
                    let next = record::length(&received[self.shown..])?;
                    match next.filter(|bytes| received.len() - self.shown >= *bytes) {
                        Some(bytes) => self.shown += bytes,
                        None if received.len() > RECEIVED_BYTES_MAX => {
                            return Err(HandshakeError::TooLong);
                        }
                        None => return Ok(false),
                    }
                }
                Err(error) => {
                    self.append_alert(to_send);
                    return Err(error);
                }
            }
        }
    }

    fn step(
        &mut self,
        received: &mut Vec<u8>,
        to_send: &mut Vec<u8>,
    ) -> Result<Step, HandshakeError> {
        let shown = &mut received[..self.shown];
        let (discard, step) = match &mut self.side {
            Side::Server(connection) => step!(connection, shown, to_send),
            Side::Client(connection) => step!(connection, shown, to_send),
        };
        received.drain(..discard);
        self.shown -= discard;
        step
    }

    fn is_handshaking(&self) -> bool {
        match &self.side {
            Side::Server(connection) => connection.is_handshaking(),
            Side::Client(connection) => connection.is_handshaking(),
        }
    }

    fn has_to_send(&self) -> bool {
        match &self.side {
            Side::Server(connection) => connection.wants_write(),
            Side::Client(connection) => connection.wants_write(),
        }
    }

    /// Appends the alert that rustls has queued for a failure. Stops right after it: on one more
    /// step, rustls would look for the messages after the rejected one, and panic.
    fn append_alert(&mut self, to_send: &mut Vec<u8>) {
        let mut nothing = Vec::new();
        self.shown = 0;
        while self.has_to_send() && self.step(&mut nothing, to_send).is_ok() {}
    }

    /// Splits the connection into its two directions, once [`Self::advance`] has returned true.
    ///
    /// # Errors
    /// The handshake is not complete.
    pub fn finish(self) -> Result<Established, HandshakeError> {
        let (certificates, (secrets, schedule)) = match self.side {
            Side::Server(connection) => {
                let certificates = owned(connection.peer_certificates());
                let (secrets, schedule) = connection.dangerous_into_kernel_connection()?;
                let version = schedule.protocol_version();
                (
                    certificates,
                    (ciphers(version, secrets)?, Schedule::Server(schedule)),
                )
            }
            Side::Client(connection) => {
                let certificates = owned(connection.peer_certificates());
                let (secrets, schedule) = connection.dangerous_into_kernel_connection()?;
                let version = schedule.protocol_version();
                (
                    certificates,
                    (ciphers(version, secrets)?, Schedule::Client(schedule)),
                )
            }
        };
        let (to_seal, to_open) = secrets;
        let shared = Shared::new(schedule);
        Ok(Established {
            sealer: Sealer::new(to_seal, &shared),
            opener: Opener::new(to_open, &shared),
            certificates,
        })
    }
}

fn owned(certificates: Option<&[CertificateDer<'static>]>) -> Option<PeerCertificates> {
    certificates.map(<[_]>::to_vec)
}

fn ciphers(
    version: ProtocolVersion,
    secrets: ExtractedSecrets,
) -> Result<(Cipher, Cipher), RecordError> {
    let cipher = |(sequence, secrets)| Cipher::new(version, sequence, &secrets);
    let both = cipher(secrets.tx).zip(cipher(secrets.rx));
    both.ok_or(RecordError::NoNextKey)
}

/// Appends the output of `encode` to `out`, growing it to the size that `encode` requires.
fn append(out: &mut Vec<u8>, mut encode: impl FnMut(&mut [u8]) -> Result<usize, EncodeError>) {
    let begin = out.len();
    let mut room = 0;
    loop {
        out.resize(begin + room, 0);
        match encode(&mut out[begin..]) {
            Ok(bytes) => return out.truncate(begin + bytes),
            Err(EncodeError::InsufficientSize(InsufficientSizeError { required_size })) => {
                room = required_size;
            }
            Err(EncodeError::AlreadyEncoded) => return out.truncate(begin),
        }
    }
}
