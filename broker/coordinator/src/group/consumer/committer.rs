//! Validates offset commits and offset fetches for a consumer group. Pure.

use protocol::error_code::ErrorCode;

use crate::group::common::validation::EPOCHS_FROM_VERSION;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;
use crate::group::offset_commit::{Committer, OffsetToCommit};

/// Returns the error for a stale epoch in the member's protocol.
fn stale(member: &Member) -> ErrorCode {
    if member.classic.is_some() {
        ErrorCode::IllegalGeneration
    } else {
        ErrorCode::StaleMemberEpoch
    }
}

impl ConsumerGroup {
    /// A member with a stale epoch may commit only partitions that it has owned since that epoch.
    ///
    /// # Errors
    /// The client may not commit one of the offsets, which fails all of them.
    pub(crate) fn check_committer(
        &self,
        committer: &Committer,
        offsets: &[OffsetToCommit],
        in_transaction: bool,
    ) -> Result<(), ErrorCode> {
        let epoch = committer.generation_or_epoch;
        if committer.needs_no_membership(self.is_empty(), in_transaction) {
            return Ok(());
        }
        let member = self
            .member(&committer.member_id)
            .ok_or(ErrorCode::UnknownMemberId)?;
        let supports_epochs = in_transaction || committer.version >= EPOCHS_FROM_VERSION;
        if member.classic.is_none() && !supports_epochs {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let is_owned = |offset: &OffsetToCommit| {
            let since = member.owned_since(offset.topic_id, offset.partition);
            since.is_some_and(|since| since <= epoch)
        };
        if epoch == member.epoch || (epoch < member.epoch && offsets.iter().all(is_owned)) {
            Ok(())
        } else {
            Err(stale(member))
        }
    }

    /// Validates the member id and epoch of an offset fetch, if it has them.
    ///
    /// # Errors
    /// The member is unknown, or its epoch does not match.
    pub(crate) fn check_fetcher(
        &self,
        member_id: Option<&str>,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        if member_id.is_none() && epoch < 0 {
            return Ok(());
        }
        let member = member_id.and_then(|id| self.member(id));
        let member = member.ok_or(ErrorCode::UnknownMemberId)?;
        if member.epoch == epoch {
            Ok(())
        } else {
            Err(stale(member))
        }
    }
}
