//! Validates offset commits and offset fetches for a consumer group. Pure.

use protocol::error_code::ErrorCode;
use protocol::types::Uuid;

use crate::group::common::validation::EPOCHS_FROM_VERSION;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;
use crate::group::offset_commit::Committer;

/// The partitions for which a member may commit offsets.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CommitScope<'a> {
    Everything,
    /// The member's epoch is stale. It may commit only partitions that it has owned since that
    /// epoch.
    OwnedSince {
        member: &'a Member,
        epoch: i32,
    },
}

impl CommitScope<'_> {
    pub(crate) fn check(&self, topic: Uuid, partition: i32) -> ErrorCode {
        let Self::OwnedSince { member, epoch } = self else {
            return ErrorCode::None;
        };
        match member.owned_since(topic, partition) {
            Some(since) if since <= *epoch => ErrorCode::None,
            Some(_) | None => stale(member),
        }
    }
}

/// Returns the error for a stale epoch in the member's protocol.
fn stale(member: &Member) -> ErrorCode {
    if member.classic.is_some() {
        ErrorCode::IllegalGeneration
    } else {
        ErrorCode::StaleMemberEpoch
    }
}

impl ConsumerGroup {
    /// Returns the partitions for which the client may commit.
    ///
    /// # Errors
    /// The client may not commit any offset.
    pub(crate) fn commit_scope(
        &self,
        committer: &Committer,
        in_transaction: bool,
    ) -> Result<CommitScope<'_>, ErrorCode> {
        let epoch = committer.generation_or_epoch;
        if committer.needs_no_membership(self.is_empty(), in_transaction) {
            return Ok(CommitScope::Everything);
        }
        let member = self
            .member(&committer.member_id)
            .ok_or(ErrorCode::UnknownMemberId)?;
        let supports_epochs = in_transaction || committer.version >= EPOCHS_FROM_VERSION;
        if member.classic.is_none() && !supports_epochs {
            return Err(ErrorCode::UnsupportedVersion);
        }
        if epoch == member.epoch {
            Ok(CommitScope::Everything)
        } else if epoch > member.epoch {
            Err(stale(member))
        } else {
            Ok(CommitScope::OwnedSince { member, epoch })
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
