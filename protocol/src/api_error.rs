//! The error for one item of a request. Pure.

use crate::error_code::ErrorCode;

const OPERATION_TOO_LARGE: &str = "Unable to perform excessively large batch operation.";

/// Why a topic or resource of a request was rejected: Kafka's error code and, where Kafka has one, its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub code: ErrorCode,
    pub message: Option<String>,
}

impl From<ErrorCode> for ApiError {
    fn from(code: ErrorCode) -> Self {
        Self {
            code,
            message: None,
        }
    }
}

impl ApiError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: Some(message.into()),
        }
    }

    /// The operation would not fit one atomic batch of records.
    pub fn too_large() -> Self {
        Self::new(ErrorCode::PolicyViolation, OPERATION_TOO_LARGE)
    }

    /// Returns the message, or the error code's default if there is none.
    pub fn message_or_default(self) -> String {
        self.message
            .unwrap_or_else(|| self.code.message().to_owned())
    }

    /// Returns the message unless it is the error code's default.
    pub fn custom_message(self) -> Option<String> {
        self.message
            .filter(|message| message != self.code.message())
    }
}
