//! The error of a rejected group request. Pure.

use protocol::error_code::ErrorCode;

/// The error code and message of a rejected request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    pub error: ErrorCode,
    pub message: String,
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Self {
        Self::new(error, error.message())
    }
}

impl Refusal {
    /// Returns the message unless it is the error code's default.
    pub fn detail(self) -> Option<String> {
        (self.message != self.error.message()).then_some(self.message)
    }

    pub fn new(error: ErrorCode, message: impl Into<String>) -> Self {
        Self {
            error,
            message: message.into(),
        }
    }
}
