//! Why a Kerberos operation failed. Pure.

/// The library's messages quote names from the peer's token.
const MESSAGE_CHARS_MAX: usize = 500;

/// The message is for the log, not for the peer: it may reveal which principals and keys exist.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Error(String);

impl Error {
    pub(crate) fn new(message: impl AsRef<str>) -> Self {
        Self(message.as_ref().chars().take(MESSAGE_CHARS_MAX).collect())
    }
}
