//! An error code and message from a broker, as a Rust error. Pure.

use anyhow::Result;
use host::escape::escaped;
use protocol::error_code::ErrorCode;

use crate::text::with_causes;

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct BrokerError {
    code: ErrorCode,
    message: String,
}

/// ACLs hide these topics from a command that must see all.
#[derive(Debug, thiserror::Error)]
#[error("not authorized to describe topic {0}: use a principal that may describe all topics")]
pub struct HiddenTopics(pub String);

/// The topic has never existed, or has been deleted since it was listed.
#[derive(Debug, thiserror::Error)]
#[error("there is no topic {0:?}")]
pub struct UnknownTopic(pub String);

/// The address belongs to a controller, or to a listener with another security protocol.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct WrongListener(pub String);

impl WrongListener {
    pub fn controller() -> Self {
        Self(String::from(
            "this port is a controller listener; the bootstrap server must be a broker",
        ))
    }
}

pub fn check(code: i16) -> Result<()> {
    check_with_message(code, None)
}

pub fn check_with_message(code: i16, message: Option<String>) -> Result<()> {
    let code = ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError);
    if code.is_none() {
        return Ok(());
    }
    let message = message
        .filter(|text| !text.is_empty())
        .map_or_else(|| code.message().to_owned(), |text| escaped(&text));
    Err(BrokerError { code, message }.into())
}

/// Whether a broker responded with an error that a retry will not change.
pub fn is_refusal(error: &anyhow::Error) -> bool {
    error.is::<HiddenTopics>()
        || error.is::<WrongListener>()
        || BrokerError::code_of(error).is_some_and(|code| !code.is_retriable())
}

/// Whether a broker responded that the principal is not authorized.
pub fn is_denial(error: &anyhow::Error) -> bool {
    BrokerError::code_of(error).is_some_and(|code| code.name().ends_with("AUTHORIZATION_FAILED"))
}

impl BrokerError {
    pub fn code_of(error: &anyhow::Error) -> Option<ErrorCode> {
        error.downcast_ref::<Self>().map(|refused| refused.code)
    }

    /// Formats an error with the name of the Java exception, which users' scripts search for.
    pub fn java_style(error: &anyhow::Error) -> String {
        let Some(code) = Self::code_of(error) else {
            return with_causes(error);
        };
        let name = format!("{code:?}");
        let name = match name.as_str() {
            "NonEmptyGroup" => "GroupNotEmpty",
            "TopicAlreadyExists" => "TopicExists",
            "InvalidConfig" => "InvalidConfiguration",
            "RequestTimedOut" => "Timeout",
            "MessageTooLarge" => "RecordTooLarge",
            name => name
                .trim_end_matches("Failed")
                .trim_end_matches("Exception")
                .trim_end_matches("Error"),
        };
        format!(
            "org.apache.kafka.common.errors.{name}Exception: {}",
            with_causes(error)
        )
    }
}
