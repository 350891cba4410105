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

/// Accepts the member's current epoch, 0 for a rejoin, and the previous one after a lost response.
pub(crate) fn check_epoch(
    group_type: &str,
    epoch: i32,
    current: i32,
    missed_response: bool,
) -> Result<(), ApiError> {
    if epoch == 0 || epoch == current || missed_response {
        return Ok(());
    }
    let relation = if epoch > current {
        "greater"
    } else {
        "smaller"
    };
    let message = format!(
        "The {group_type} group member has a {relation} member epoch ({epoch}) than the one known by \
         the group coordinator ({current}). The member must abandon all its partitions and rejoin."
    );
    Err(ApiError::new(ErrorCode::FencedMemberEpoch, message))
}
