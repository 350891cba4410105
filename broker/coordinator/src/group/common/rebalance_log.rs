//! The log line of a rebalance, which is the same for all group types. Pure but for that log line.

/// The maximum logged length of text that a client has chosen.
const CHARACTERS_MAX: usize = 255;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    MemberJoined,
    MemberRejoined,
    MemberLeft,
    MemberTimedOut,
    StaticMemberReplaced,
    SubscriptionChanged,
    TopicsChanged,
    TopicsOrConfigsChanged,
    ShareStateChanged,
    SyncTimedOut,
    AssignmentTooLarge,
    GroupTooLarge,
    Downgraded,
}

impl Reason {
    fn text(self) -> &'static str {
        match self {
            Self::MemberJoined => "member joined",
            Self::MemberRejoined => "member rejoined",
            Self::MemberLeft => "member left",
            Self::MemberTimedOut => "member's session or rebalance timeout expired",
            Self::StaticMemberReplaced => "static member was replaced",
            Self::SubscriptionChanged => "member's subscription or metadata changed",
            Self::TopicsChanged => "subscribed topics changed",
            Self::TopicsOrConfigsChanged => "topics or assignment configs changed",
            Self::ShareStateChanged => "share partitions were initialized or deleted",
            Self::SyncTimedOut => "members did not send SyncGroup in time",
            Self::AssignmentTooLarge => "assignment exceeds the maximum record size",
            Self::GroupTooLarge => "group exceeds its maximum size",
            Self::Downgraded => "group was downgraded to the classic protocol",
        }
    }
}

/// Why a group rebalances.
#[derive(Clone, Copy, Debug)]
pub struct Cause<'a> {
    reason: Reason,
    member: Option<&'a str>,
    /// The reason that the client has given.
    client_reason: Option<&'a str>,
}

impl<'a> Cause<'a> {
    pub(crate) fn of_group(reason: Reason) -> Self {
        Self {
            reason,
            member: None,
            client_reason: None,
        }
    }

    pub(crate) fn of_member(reason: Reason, member: &'a str) -> Self {
        Self {
            member: Some(member),
            ..Self::of_group(reason)
        }
    }

    pub(crate) fn with_client_reason(self, client_reason: Option<&'a str>) -> Self {
        Self {
            client_reason: client_reason.filter(|text| !text.is_empty()),
            ..self
        }
    }

    /// `epoch` is the group epoch or generation that the rebalance leads to.
    pub(crate) fn log(self, group_id: &str, group_type: &str, epoch: i32) {
        tracing::info!(
            group = truncated(group_id),
            group_type = %group_type,
            epoch,
            reason = self.reason.text(),
            member = self.member.map(truncated),
            client_reason = self.client_reason.map(truncated),
            "group is rebalancing"
        );
    }
}

/// Logs the removal of a member that the line of the rebalance does not name.
pub(crate) fn log_timed_out(group_id: &str, member_id: &str) {
    tracing::info!(
        group = truncated(group_id),
        member = truncated(member_id),
        "removed group member after a session or rebalance timeout"
    );
}

/// Logs that the leader of a classic group has sent the assignment.
pub(crate) fn log_stable(group_id: &str, generation: i32, members: usize) {
    tracing::info!(
        group = truncated(group_id),
        epoch = generation,
        members,
        "group is stable"
    );
}

fn truncated(text: &str) -> &str {
    let end = text.char_indices().nth(CHARACTERS_MAX);
    end.map_or(text, |(end, _)| &text[..end])
}
