//! Request checks that several group types share. Pure.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

/// The first version of `OffsetCommit` that carries a member epoch.
pub(crate) const EPOCHS_FROM_VERSION: i16 = 9;

/// Fails with `error` and `message` unless the condition holds.
pub(crate) fn require(condition: bool, error: ErrorCode, message: &str) -> Result<(), ApiError> {
    if condition {
        Ok(())
    } else {
        Err(ApiError::new(error, message))
    }
}

pub(crate) fn check_ids(
    member_id: &str,
    group_id: &str,
    rack_id: Option<&str>,
) -> Result<(), ApiError> {
    let check =
        |id: &str, message| require(!id.trim().is_empty(), ErrorCode::InvalidRequest, message);
    check(member_id, "MemberId can't be empty.")?;
    check(group_id, "GroupId can't be empty.")?;
    rack_id.map_or(Ok(()), |id| check(id, "RackId can't be empty."))
}

pub(crate) fn check_epoch(is_valid: bool) -> Result<(), ApiError> {
    require(
        is_valid,
        ErrorCode::FencedMemberEpoch,
        "The member's epoch is not the coordinator's: it must give up its assignment and join again.",
    )
}
