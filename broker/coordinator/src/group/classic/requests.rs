//! Routes requests of the classic protocol to their group, and handles unknown groups. Pure.

use config::groups::GroupSettings;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{HeartbeatRequest, MemberResponse};

use crate::group::classic::delayed::{DelayedResponse, Reply};
use crate::group::classic::{
    ClassicGroup, Context, JoinRequest, LeavingMember, SyncRequest, join_error_response,
    sync_error_response,
};

use crate::group::{GroupDecision, Groups, Kind};
use crate::machine::{Now, OUT_OF_MEMORY};

/// Validates the fields of a join that do not depend on the group.
///
/// # Errors
/// `INVALID_GROUP_ID`, or `INVALID_SESSION_TIMEOUT` outside the broker's bounds.
pub fn check_join(
    group_id: &str,
    session_timeout_ms: i32,
    settings: &GroupSettings,
) -> Result<(), ErrorCode> {
    let allowed = settings.session_timeout_ms_min..=settings.session_timeout_ms_max;
    if group_id.is_empty() {
        Err(ErrorCode::InvalidGroupId)
    } else if allowed.contains(&session_timeout_ms) {
        Ok(())
    } else {
        Err(ErrorCode::InvalidSessionTimeout)
    }
}

impl Groups {
    /// Handles `JoinGroup`. The response is a reply to the request's token, now or later.
    pub fn join(
        &mut self,
        group_id: &str,
        request: JoinRequest,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        let reject = |member_id: &str, error: ErrorCode| {
            let response = DelayedResponse::Join(join_error_response(member_id, error));
            let token = request.token;
            GroupDecision {
                effects: vec![Reply { token, response }],
                ..GroupDecision::only(())
            }
        };
        if self.refuses_member(group_id, &request.member_id, request.instance_id.as_deref()) {
            return reject(&request.member_id, OUT_OF_MEMORY);
        }
        if self
            .consumer(group_id)
            .is_some_and(|group| !group.is_empty())
        {
            return self.join_consumer(group_id, &request, (now, image));
        }
        let metadata = request.protocols.iter();
        let longest = metadata.map(|protocol| protocol.metadata.len()).max();
        if longest.is_some_and(|longest| longest > self.settings.record_bytes_max) {
            // The group's record would exceed the maximum size.
            return reject(&request.member_id, ErrorCode::UnknownServerError);
        }
        if self.get(group_id).is_none() {
            if !request.member_id.is_empty() {
                return reject(&request.member_id, ErrorCode::UnknownMemberId);
            }
            if self.groups.len() >= self.settings.groups_max {
                return reject("", ErrorCode::GroupMaxSizeReached);
            }
        }
        let (group, mut tombstones) = (self.group_or_new(group_id), Vec::new());
        if matches!(group.kind, Kind::Consumer(_) | Kind::Streams(_)) && group.has_no_members() {
            if !request.member_id.is_empty() {
                return reject(&request.member_id, ErrorCode::UnknownMemberId);
            }
            // The application returns to the classic protocol and keeps its offsets.
            (tombstones, group.kind) = (group.tombstones(), Kind::default());
        } else if !matches!(group.kind, Kind::Classic(_)) {
            return reject("", ErrorCode::InconsistentGroupProtocol);
        }
        let joined = self.classic(group_id, now, |group, context| group.join(request, context));
        let mut joined = joined.unwrap_or_else(|| GroupDecision::only(()));
        joined.records.splice(0..0, tombstones);
        joined
    }

    /// Handles `SyncGroup`. The response is a reply to the request's token, now or later.
    pub fn sync(
        &mut self,
        group_id: &str,
        request: SyncRequest,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        if self.consumer(group_id).is_some() {
            return self.sync_consumer(group_id, &request, (now, image));
        }
        let token = request.token;
        let synced = self.classic(group_id, now, |group, context| group.sync(request, context));
        synced.unwrap_or_else(|| GroupDecision {
            effects: vec![Reply {
                token,
                response: DelayedResponse::Sync(sync_error_response(ErrorCode::UnknownMemberId)),
            }],
            ..GroupDecision::only(())
        })
    }

    pub fn heartbeat(
        &mut self,
        request: &HeartbeatRequest,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<ErrorCode> {
        let instance_id = request.group_instance_id.as_deref();
        let (member_id, generation) = (request.member_id.as_str(), request.generation_id);
        if self.consumer(&request.group_id).is_some() {
            let identity = (member_id, instance_id);
            return self.heartbeat_consumer(&request.group_id, identity, generation, (now, image));
        }
        let decision = self.classic(&request.group_id, now, |group, context| {
            group.heartbeat(member_id, instance_id, generation, context)
        });
        decision.unwrap_or_else(|| GroupDecision::only(ErrorCode::UnknownMemberId))
    }

    pub fn leave(
        &mut self,
        group_id: &str,
        leaving: &[LeavingMember],
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<Vec<MemberResponse>> {
        if self.consumer(group_id).is_some() {
            return self.leave_consumer(group_id, leaving, (now, image));
        }
        let left = self.classic(group_id, now, |group, context| {
            group.leave(leaving, context)
        });
        left.unwrap_or_else(|| {
            let unknown = leaving.iter().map(|leaving| MemberResponse {
                member_id: leaving.member_id.clone(),
                group_instance_id: leaving.instance_id.clone(),
                error_code: ErrorCode::UnknownMemberId.into(),
            });
            GroupDecision::only(unknown.collect())
        })
    }

    /// Runs `act` on a classic group. Returns `None` if there is no such group.
    pub(in crate::group) fn classic<R>(
        &mut self,
        group_id: &str,
        now: Now,
        act: impl FnOnce(&mut ClassicGroup, &mut Context<'_>) -> R,
    ) -> Option<GroupDecision<R>> {
        let group = self.groups.get_mut(group_id)?;
        let Kind::Classic(classic) = &mut group.kind else {
            return None;
        };
        let mut context = Context {
            group_id: &group.id,
            settings: &self.settings,
            now,
            timers: &mut self.timers,
            records: Vec::new(),
            replies: Vec::new(),
        };
        let response = act(classic, &mut context);
        Some(GroupDecision {
            records: context.records,
            effects: context.replies,
            ..GroupDecision::only(response)
        })
    }

    /// Fails all waiting requests with `NOT_COORDINATOR`.
    pub(crate) fn abandon(&mut self) -> Vec<Reply> {
        let mut replies = Vec::new();
        for group in self.groups.values_mut() {
            if let Kind::Classic(classic) = &mut group.kind {
                classic.abandon(&mut replies);
            }
        }
        replies
    }
}
