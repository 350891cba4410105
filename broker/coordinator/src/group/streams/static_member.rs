//! Static members of a streams group: an instance that restarts within its session timeout keeps
//! its tasks. Pure.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::StreamsGroupHeartbeatRequest as Request;

use super::reconcile::STABLE;
use super::request::STATIC_LEAVE_EPOCH;
use super::{Current, Member, StreamsGroup, StreamsRecord};
use crate::group::common::validation::require;
use crate::group::operation::OperationContext;

impl StreamsGroup {
    /// Validates the instance id, if the request has one. Returns the member that has left
    /// temporarily and whose place the sender takes.
    ///
    /// # Errors
    /// The instance id is unknown, or belongs to another member.
    pub(super) fn check_instance(&self, request: &Request) -> Result<Option<String>, ApiError> {
        let Some(instance) = &request.instance_id else {
            return Ok(None);
        };
        let (id, is_joining) = (&request.member_id, request.member_epoch == 0);
        let members = &self.stored.members;
        // The sender comes first, so that an ordinary heartbeat does not search the group.
        let mut candidates = members.get_key_value(id).into_iter().chain(members);
        let owner = candidates.find(|(_, member)| member.instance_id.as_ref() == Some(instance));
        let Some((owner, _)) = owner else {
            let message = format!("Instance id {instance} is unknown.");
            return require(is_joining, ErrorCode::UnknownMemberId, &message).map(|()| None);
        };
        if is_joining && self.has_left(owner) {
            require(
                owner == id || !members.contains_key(id),
                ErrorCode::InvalidRequest,
                "The member id belongs to another member.",
            )?;
            return Ok(Some(owner.clone()));
        }
        if owner == id {
            return Ok(None);
        }
        let sender = format!("Static member {id} with instance id {instance}");
        Err(if is_joining {
            let message = format!(
                "{sender} cannot join the group because the instance id is owned by {owner} member."
            );
            ApiError::new(ErrorCode::UnreleasedInstanceId, message)
        } else {
            let message = format!("{sender} was fenced by member {owner}.");
            ApiError::new(ErrorCode::FencedInstanceId, message)
        })
    }

    /// Whether the member has left temporarily.
    pub(super) fn has_left(&self, id: &str) -> bool {
        let current = self.stored.current.get(id);
        current.is_some_and(|current| current.member_epoch == STATIC_LEAVE_EPOCH)
    }

    /// Keeps the member's assigned tasks until its session expires, and releases those that it was
    /// revoking.
    pub(super) fn leave_temporarily(&mut self, context: &mut OperationContext<'_>, id: &str) {
        let mut current = Current {
            member_epoch: STATIC_LEAVE_EPOCH,
            state: STABLE,
            active_tasks_pending_revocation: Vec::new(),
            standby_tasks_pending_revocation: Vec::new(),
            ..self.stored.current.get(id).cloned().unwrap_or_default()
        };
        for ids in &mut current.active_tasks {
            // The successor starts at epoch 0, and may commit for these tasks in any epoch.
            ids.assignment_epochs = Some(vec![0; ids.partitions.len()]);
        }
        let record = StreamsRecord::Current(id.to_owned(), Some(current));
        self.stored.write(context, record);
        self.stored
            .update_revocation_timer(context, &mut self.timers, id);
    }

    /// Gives the metadata and the tasks of a member that has left temporarily to its successor.
    pub(super) fn replace_member(
        &mut self,
        context: &mut OperationContext<'_>,
        replaced: &str,
        id: &str,
    ) {
        let member = self.stored.members.get(replaced).cloned();
        let target = self.stored.targets.get(replaced).cloned();
        let current = Current {
            member_epoch: 0,
            previous_member_epoch: 0,
            ..self
                .stored
                .current
                .get(replaced)
                .cloned()
                .unwrap_or_default()
        };
        self.delete_member(context, replaced);
        for record in [
            StreamsRecord::Member(id.to_owned(), member),
            StreamsRecord::Target(id.to_owned(), Some(target.unwrap_or_default())),
            StreamsRecord::Current(id.to_owned(), Some(current)),
        ] {
            self.stored.write(context, record);
        }
    }
}

/// Whether a change of a member's metadata starts a rebalance. For a static member, only the inputs
/// of the assignment count.
pub(super) fn needs_rebalance(before: &Member, after: &Member) -> bool {
    if after.instance_id.is_none() {
        return before != after;
    }
    before.topology_epoch != after.topology_epoch
        || before.rack_id != after.rack_id
        || before.client_tags != after.client_tags
        || before.process_id != after.process_id
}
