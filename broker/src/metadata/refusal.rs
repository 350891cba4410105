//! The error for one item of a metadata request. Pure.

use protocol::error_code::ErrorCode;

const OPERATION_TOO_LARGE: &str = "Unable to perform excessively large batch operation.";

/// Why a topic or resource of a request was rejected: Kafka's error code and, where Kafka has one, its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) code: ErrorCode,
    pub(crate) message: Option<String>,
}

impl Refusal {
    pub(crate) fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: Some(message.into()),
        }
    }

    pub(crate) fn silent(code: ErrorCode) -> Self {
        Self {
            code,
            message: None,
        }
    }

    /// The operation would not fit one atomic batch of records.
    pub(crate) fn too_large() -> Self {
        Self::new(ErrorCode::PolicyViolation, OPERATION_TOO_LARGE)
    }
}
