//! Kafka's SASL mechanisms, for both client and server. There are no sockets here: the caller
//! transports the messages. Pure but for nonces.

pub mod bearer;
pub mod jaas;
pub mod plain;
pub mod scram;
mod secret;

use std::borrow::Cow;

use self::scram::Scram;
pub use self::secret::Secret;

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mechanism {
    Plain,
    Scram(Scram),
    OAuthBearer,
    /// Kerberos; its messages are in the crate `gssapi`.
    Gssapi,
}

impl Mechanism {
    pub fn named(name: &str) -> Option<Self> {
        let all = [
            Self::Plain,
            Self::Scram(Scram::Sha256),
            Self::Scram(Scram::Sha512),
            Self::OAuthBearer,
            Self::Gssapi,
        ];
        all.into_iter().find(|known| known.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::Scram(Scram::Sha256) => "SCRAM-SHA-256",
            Self::Scram(Scram::Sha512) => "SCRAM-SHA-512",
            Self::OAuthBearer => "OAUTHBEARER",
            Self::Gssapi => "GSSAPI",
        }
    }

    /// The class name of the mechanism's JAAS login module.
    pub fn login_module(self) -> &'static str {
        match self {
            Self::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
            Self::Scram(_) => "org.apache.kafka.common.security.scram.ScramLoginModule",
            Self::OAuthBearer => {
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
            }
            Self::Gssapi => "com.sun.security.auth.module.Krb5LoginModule",
        }
    }

    /// Kafka's generic authentication error, which reveals nothing to the client. `cause` is only
    /// logged.
    pub fn denied(self, cause: impl Into<Cow<'static, str>>) -> Denied {
        let message = format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
            self.name()
        );
        Denied::new(message, cause)
    }
}

/// An authentication failure. It never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message} ({cause})")]
pub struct Denied {
    /// The error message for the client, in Kafka's wording.
    pub message: String,
    /// The cause, which goes only to the broker's log.
    pub cause: Cow<'static, str>,
}

impl Denied {
    pub fn new(message: impl Into<String>, cause: impl Into<Cow<'static, str>>) -> Self {
        Self {
            message: message.into(),
            cause: cause.into(),
        }
    }

    /// Kafka's message says whether the connection was authenticated before.
    #[must_use]
    pub fn during_reauthentication(self) -> Self {
        let message = self
            .message
            .replacen("during authentication", "during re-authentication", 1);
        Self { message, ..self }
    }

    /// The client requested an authorization id other than the user it authenticated as.
    pub fn other_identity() -> Self {
        Self::new(
            "Authentication failed: Client requested an authorization id that is different from username",
            "authorization id differs from the user",
        )
    }
}

/// Splits off the GS2 header (RFC 5801) that SCRAM and OAUTHBEARER messages start with. Returns the
/// authorization id, which may be empty, and the rest. Channel binding is not supported.
fn split_header(message: &[u8]) -> Option<(&str, &str)> {
    let text = str::from_utf8(message).ok()?;
    match text.strip_prefix("n,")?.split_once(',')? {
        ("", rest) => Some(("", rest)),
        (identity, rest) => Some((identity.strip_prefix("a=")?, rest)),
    }
}
