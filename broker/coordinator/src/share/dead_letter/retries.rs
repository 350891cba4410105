//! Decides what follows a produce to the dead-letter topic. Pure.
//!
//! A dead letter is dropped only if the topic refuses it for a reason that waiting does not change.
//! If the topic refuses the contents of a batch, the batch is split until the record at fault is
//! alone, and that record is tried once more without its original.

use protocol::error_code::ErrorCode;

use super::batch::Contents;

/// The most dead letters in one batch.
pub const RECORDS_MAX: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextStep {
    /// Back off and try again, without a limit.
    Retry,
    /// Try again immediately, with the new limits.
    Shrink,
    /// Archive the batch's records without dead letters.
    Drop,
}

/// What the next batch of a share partition may hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchLimits {
    pub records_max: usize,
    pub may_copy: bool,
}

impl Default for BatchLimits {
    fn default() -> Self {
        Self {
            records_max: RECORDS_MAX,
            may_copy: true,
        }
    }
}

impl BatchLimits {
    pub fn succeeded(&mut self) {
        self.records_max = RECORDS_MAX.min(self.records_max * 2);
        self.may_copy = true;
    }

    pub fn failed(&mut self, error: ErrorCode, batch: Contents) -> NextStep {
        let is_forbidden = matches!(
            error,
            ErrorCode::TopicAuthorizationFailed | ErrorCode::InvalidTopicException
        );
        let is_about_contents = matches!(
            error,
            ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge | ErrorCode::InvalidRecord
        );
        if is_about_contents && batch.records > 1 {
            self.records_max = batch.records / 2;
            NextStep::Shrink
        } else if is_about_contents && batch.copies > 0 {
            self.records_max = 1;
            self.may_copy = false;
            NextStep::Shrink
        } else if is_about_contents || is_forbidden {
            self.may_copy = true;
            NextStep::Drop
        } else {
            NextStep::Retry
        }
    }
}

/// Whether to try again after the controller's response to the creation of a dead-letter topic.
pub fn is_creation_retriable(error: ErrorCode) -> bool {
    error.is_retriable()
        || matches!(
            error,
            ErrorCode::None | ErrorCode::TopicAlreadyExists | ErrorCode::UnknownServerError
        )
}
