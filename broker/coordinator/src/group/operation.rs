//! Runs one operation on a share or streams group: finds or creates the group, and provides the
//! context that both types need.
//!
//! An operation changes its group in place, so it must reject a request before it writes the first
//! record.
//!
//! Pure but for the log line of each rebalance.

use std::collections::BTreeSet;

use config::group_overrides::{Membership, millis};
use config::groups::GroupSettings;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

use crate::group::admission::{ADMITTED_MEMBERS_MAX, require_memory};
use crate::group::common::member_timers::{MemberTimers, Timer};
use crate::group::common::rebalance_log::Reason;
use crate::group::common::validation::require;
use crate::group::record::GroupRecord;
use crate::group::timer_queue::TimerKind;
use crate::group::{Group, GroupDecision, Groups, Kind};
use crate::machine::{EncodedRecord, Now};

/// The size of a batch header plus the overhead of one record.
const OVERHEAD_BYTES: usize = 100;
/// The heartbeat interval of a member that waits for its assignment.
pub const WAITING_INTERVAL_MS: i32 = 250;

/// The inputs of one operation, and the records that it has written.
#[derive(Debug)]
pub struct OperationContext<'a> {
    pub(super) group_id: &'a str,
    pub(super) settings: &'a GroupSettings,
    pub(super) membership: Membership,
    pub(super) image: &'a ClusterImage,
    pub(super) now: Now,
    pub(super) records: Vec<GroupRecord>,
    refuses_new_state: bool,
    group_type: &'static str,
}

/// A group type whose operations change it in place.
pub trait ShareOrStreamsGroup: Default {
    const NAME: &str;
    /// Whether this type may replace an empty classic group and inherit its offsets.
    const REPLACES_CLASSIC: bool;

    fn of(kind: &Kind) -> Option<&Self>;
    fn of_mut(kind: &mut Kind) -> Option<&mut Self>;
    fn into_kind(self) -> Kind;
    fn membership(settings: &GroupSettings, group_id: &str, image: &ClusterImage) -> Membership;
    fn timers(&mut self) -> &mut MemberTimers;
    fn remove_member(
        &mut self,
        context: &mut OperationContext<'_>,
        member_id: &str,
        reason: Reason,
    );
    /// Starts the members' timers after a load.
    fn loaded(&mut self, context: &OperationContext<'_>);
}

/// What an operation does if the group does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfMissing {
    Create,
    Reject,
}

impl IfMissing {
    pub fn for_epoch(member_epoch: i32) -> Self {
        if member_epoch == 0 {
            Self::Create
        } else {
            Self::Reject
        }
    }
}

impl OperationContext<'_> {
    pub(super) fn check_fits(&self, record: &EncodedRecord) -> Result<(), ApiError> {
        let bytes = record.key.len() + record.value.as_ref().map_or(0, bytes::Bytes::len);
        require(
            bytes + OVERHEAD_BYTES <= self.settings.record_bytes_max,
            ErrorCode::UnknownServerError,
            "The group's records would exceed the maximum batch size.",
        )
    }

    pub(super) fn check_group_size(&self, members: usize) -> Result<(), ApiError> {
        require_memory(self.refuses_new_state && members >= ADMITTED_MEMBERS_MAX)?;
        let (group_type, max) = (self.group_type, self.membership.members_max);
        require(
            members < max,
            ErrorCode::GroupMaxSizeReached,
            &format!("The {group_type} group has reached its maximum capacity of {max} members."),
        )
    }

    pub(super) fn unknown_member(&self, member_id: &str) -> ApiError {
        ApiError::new(
            ErrorCode::UnknownMemberId,
            format!(
                "Member {member_id} is not a member of group {}.",
                self.group_id
            ),
        )
    }

    /// Whether the assignment interval has passed, or the clock was set back.
    pub(super) fn may_assign(&self, last_ms: i64) -> bool {
        let interval_ms = i64::from(self.membership.assignment_interval_ms);
        let elapsed_ms = self.now.wall_ms.saturating_sub(last_ms);
        !(0..interval_ms).contains(&elapsed_ms)
    }

    pub(super) fn heartbeat_interval_ms(&self, is_waiting: bool) -> i32 {
        let interval_ms = self.membership.heartbeat_interval_ms;
        if is_waiting {
            interval_ms.min(WAITING_INTERVAL_MS)
        } else {
            interval_ms
        }
    }

    pub(super) fn renew_session(&self, timers: &mut MemberTimers, member_id: &str) {
        timers.start(
            member_id.to_owned(),
            Timer::Session,
            self.now.monotonic + millis(self.membership.session_timeout_ms),
        );
    }
}

impl Groups {
    /// Returns a group of type `G`.
    ///
    /// # Errors
    /// The group does not exist or has another type.
    pub fn find<G: ShareOrStreamsGroup>(&self, group_id: &str) -> Result<&G, ApiError> {
        let group = self.get(group_id);
        group.and_then(|group| G::of(&group.kind)).ok_or_else(|| {
            ApiError::new(
                ErrorCode::GroupIdNotFound,
                match group {
                    Some(_) => format!("Group {group_id} is not a {} group.", G::NAME),
                    None => format!("Group {group_id} not found."),
                },
            )
        })
    }

    /// Runs `act` on a group. A new group is added only if `act` writes a record.
    pub fn run_operation<G: ShareOrStreamsGroup, R>(
        &mut self,
        (group_id, if_missing): (&str, IfMissing),
        (now, image): (Now, &ClusterImage),
        act: impl FnOnce(&mut G, &mut OperationContext<'_>) -> Result<R, ApiError>,
    ) -> GroupDecision<Result<R, ApiError>> {
        if let Err(error) = self.check_group_type::<G>(group_id, if_missing) {
            return GroupDecision::only(Err(error));
        }
        let (settings, mut new_group) = (&self.settings, None);
        let mut context = OperationContext {
            group_id,
            settings,
            membership: G::membership(settings, group_id, image),
            image,
            now,
            records: Vec::new(),
            refuses_new_state: self.refuses_new_state,
            group_type: G::NAME,
        };
        let known = self
            .groups
            .get_mut(group_id)
            .and_then(|group| G::of_mut(&mut group.kind));
        let group = known.unwrap_or_else(|| new_group.insert(G::default()));
        let response = act(group, &mut context);
        if let Some(at) = group.timers().next_queue_entry() {
            self.timers
                .add(at, &group_id.into(), TimerKind::ShareOrStreams);
        }
        let mut decision = GroupDecision {
            is_divisible: true,
            ..GroupDecision::with(context.records, response)
        };
        if let Some(new_group) = new_group.filter(|_| !decision.records.is_empty()) {
            decision.records.splice(
                0..0,
                self.get(group_id).into_iter().flat_map(Group::tombstones),
            );
            self.group_or_new(group_id).kind = new_group.into_kind();
        }
        decision
    }

    fn check_group_type<G: ShareOrStreamsGroup>(
        &self,
        group_id: &str,
        if_missing: IfMissing,
    ) -> Result<(), ApiError> {
        match (self.get(group_id).map(|group| &group.kind), if_missing) {
            (None, IfMissing::Create) => require(
                self.groups.len() < self.settings.groups_max,
                ErrorCode::GroupMaxSizeReached,
                "The coordinator has reached its maximum number of groups.",
            )
            .and_then(|()| require_memory(self.refuses_new_state)),
            (Some(Kind::Classic(classic)), IfMissing::Create)
                if G::REPLACES_CLASSIC && classic.is_empty() =>
            {
                Ok(())
            }
            _ => self.find::<G>(group_id).map(drop),
        }
    }

    /// Fences the members whose deadlines have passed, if the group has type `G`.
    pub(super) fn fence_expired<G: ShareOrStreamsGroup>(
        &mut self,
        group_id: &str,
        at: (Now, &ClusterImage),
    ) -> Vec<GroupRecord> {
        let fenced = self.run_operation(
            (group_id, IfMissing::Reject),
            at,
            |group: &mut G, context| {
                let expired: BTreeSet<String> = group.timers().take_expired(context.now.monotonic);
                for member in expired {
                    group.remove_member(context, &member, Reason::MemberTimedOut);
                }
                Ok(())
            },
        );
        fenced.records
    }

    pub(super) fn start_timers<G: ShareOrStreamsGroup>(
        &mut self,
        group_id: &str,
        at: (Now, &ClusterImage),
    ) {
        drop(self.run_operation(
            (group_id, IfMissing::Reject),
            at,
            |group: &mut G, context| {
                group.loaded(context);
                Ok(())
            },
        ));
    }
}
