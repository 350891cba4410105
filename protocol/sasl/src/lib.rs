//! SASL as Kafka speaks it, for both sides of a login, without sockets: the caller moves the messages. Pure but for nonces.

pub mod bearer;
pub mod jaas;
pub mod plain;
pub mod scram;
mod secret;

use std::borrow::Cow;

use self::scram::Scram;
pub use self::secret::Secret;

/// A way to log in.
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

    /// The Java class under which a JAAS configuration has its options.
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

    /// Kafka's answer that tells a client nothing, with the cause for the log.
    pub fn denied(self, cause: impl Into<Cow<'static, str>>) -> Denied {
        let told = format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {}",
            self.name()
        );
        Denied::new(told, cause)
    }
}

/// Why a login has failed. No secret is in it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{told} ({cause})")]
pub struct Denied {
    /// For the client, in Kafka's words.
    pub told: String,
    /// For the broker's log alone.
    pub cause: Cow<'static, str>,
}

impl Denied {
    pub fn new(told: impl Into<String>, cause: impl Into<Cow<'static, str>>) -> Self {
        Self {
            told: told.into(),
            cause: cause.into(),
        }
    }

    /// Kafka's message says whether the connection was authenticated before.
    #[must_use]
    pub fn during_reauthentication(self) -> Self {
        let told = self
            .told
            .replacen("during authentication", "during re-authentication", 1);
        Self { told, ..self }
    }

    /// The client wants to act as somebody else than it has proved to be.
    pub fn other_identity() -> Self {
        Self::new(
            "Authentication failed: Client requested an authorization id that is different from username",
            "nobody may act for another",
        )
    }
}

/// The authorization id of the header that SCRAM and OAUTHBEARER begin with (RFC 5801), perhaps an empty one, and what
/// follows. Channel binding is not offered.
fn split_header(message: &[u8]) -> Option<(&str, &str)> {
    let text = str::from_utf8(message).ok()?;
    match text.strip_prefix("n,")?.split_once(',')? {
        ("", rest) => Some(("", rest)),
        (identity, rest) => Some((identity.strip_prefix("a=")?, rest)),
    }
}
