//! The error for one item of a request. Pure.

use crate::error_code::ErrorCode;

const OPERATION_TOO_LARGE: &str = "Unable to perform excessively large batch operation.";

/// Why a topic or resource of a request was rejected: Kafka's error code and, where Kafka has one, its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    pub code: ErrorCode,
    pub message: Option<String>,
}

impl ApiError {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            code,
            message: Some(message.into()),
        }
    }

    pub fn silent(code: ErrorCode) -> Self {
        Self {
            code,
            message: None,
        }
    }

    /// The operation would not fit one atomic batch of records.
    pub fn too_large() -> Self {
        Self::new(ErrorCode::PolicyViolation, OPERATION_TOO_LARGE)
    }
}
