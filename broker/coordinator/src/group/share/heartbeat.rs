//! Handles `ShareGroupHeartbeat`. Pure.
//!
//! A heartbeat has two phases. The share state of new partitions is initialized between them, so
//! that the first response already has the assignment.

use std::collections::BTreeSet;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::share_group_current_member_assignment_value as current;
use protocol::messages::coordinator::share_group_target_assignment_member_value::TopicPartition;
use protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use protocol::messages::{
    ShareGroupHeartbeatRequest as Request, ShareGroupHeartbeatResponse as Response,
};

use super::assignor::{self, Subscriber};
use super::states::StateOperations;
use super::{Assigned, Current, ShareGroup, ShareRecord, Target, partition_ids};
use crate::group::common::client::ClientInfo;
use crate::group::common::lists::by_key;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::common::validation::{check_epoch, check_ids, require};
use crate::group::operation::{OperationContext, ShareOrStreamsGroup as _};

const LEAVE_EPOCH: i32 = -1;

/// Validates the fields that do not depend on the group.
///
/// # Errors
/// A field is missing or invalid.
pub fn validate(request: &Request) -> Result<(), ApiError> {
    let check = |condition, message| require(condition, ErrorCode::InvalidRequest, message);
    check_ids(
        &request.member_id,
        &request.group_id,
        request.rack_id.as_deref(),
    )?;
    let names = request.subscribed_topic_names.as_ref();
    let has_topics = names.is_some_and(|names| !names.is_empty());
    check(
        request.member_epoch != 0 || has_topics,
        "SubscribedTopicNames must be set in first request.",
    )?;
    check(
        request.member_epoch >= LEAVE_EPOCH,
        "MemberEpoch is invalid.",
    )
}

impl ShareGroup {
    /// The first phase: adds, updates or removes the member.
    ///
    /// # Errors
    /// The member is unknown or fenced, the group is full, or a record would be too large.
    pub fn begin_heartbeat(
        &mut self,
        context: &mut OperationContext<'_>,
        request: &Request,
        sender: &ClientInfo,
    ) -> Result<StateOperations, ApiError> {
        let id = &request.member_id;
        let before = self.stored.members.get(id);
        if before.is_none() && request.member_epoch != LEAVE_EPOCH {
            context.check_group_size(self.stored.members.len())?;
        }
        match (before, request.member_epoch) {
            (_, 0) => {}
            (None, _) => return Err(context.unknown_member(id)),
            (Some(_), LEAVE_EPOCH) => {
                self.remove_member(context, id, Reason::MemberLeft);
                return Ok(StateOperations::new());
            }
            (Some(_), epoch) => {
                let current = self.stored.current.get(id);
                let missed_response =
                    current.is_some_and(|current| current.previous_member_epoch == epoch);
                let known = current.map_or(0, |current| current.member_epoch);
                check_epoch("share", epoch, known, missed_response)?;
            }
        }
        let mut member = before.cloned().unwrap_or_default();
        member.rack_id = request.rack_id.clone().or_else(|| before?.rack_id.clone());
        member.client_id.clone_from(&sender.client_id);
        member.client_host.clone_from(&sender.client_host);
        if let Some(names) = &request.subscribed_topic_names {
            member.subscribed_topic_names.clone_from(names);
            member.subscribed_topic_names.sort_unstable();
            member.subscribed_topic_names.dedup();
        }
        if before != Some(&member) {
            let has_other_topics = before.is_none_or(|previous| {
                previous.subscribed_topic_names != member.subscribed_topic_names
            });
            let reason = before.map_or(Reason::MemberJoined, |_| Reason::SubscriptionChanged);
            let record = ShareRecord::Member(id.clone(), Some(member));
            context.check_fits(&record.encode(context.group_id))?;
            self.stored.write(context, record);
            if has_other_topics {
                self.bump_epoch(context, Cause::of_member(reason, id));
            }
        }
        context.renew_session(&mut self.timers, id);
        self.refresh_topics(context)
    }

    /// The second phase: gives the member its target assignment and builds the response.
    ///
    /// # Errors
    /// The member was removed after the first phase.
    pub fn finish_heartbeat(
        &mut self,
        context: &mut OperationContext<'_>,
        request: &Request,
    ) -> Result<Response, ApiError> {
        let id = &request.member_id;
        if request.member_epoch == LEAVE_EPOCH {
            return Ok(Response {
                member_id: Some(id.clone()),
                member_epoch: LEAVE_EPOCH,
                ..Default::default()
            });
        }
        if !self.stored.members.contains_key(id) {
            return Err(context.unknown_member(id));
        }
        let is_behind = self.stored.assignment_epoch() < self.stored.group_epoch();
        let is_waiting = is_behind
            && (self.is_busy(context) || !context.may_assign(self.stored.assigned_at_ms()));
        if is_behind && !is_waiting {
            self.assign(context);
        }
        let member_epoch = self.stored.assignment_epoch();
        let before = self.stored.current.get(id).cloned().unwrap_or_default();
        let assigned_partitions = self.next_partitions(context, request, &before);
        let is_changed = assigned_partitions != before.assigned_partitions;
        // A member that sends its previous epoch has missed a response.
        let must_send_assignment = is_changed
            || request.subscribed_topic_names.is_some()
            || request.member_epoch != before.member_epoch;
        let topic_partitions = assigned_partitions.iter().map(|topic| TopicPartitions {
            topic_id: topic.topic_id,
            partitions: topic.partitions.clone(),
        });
        let assignment = must_send_assignment.then(|| Assignment {
            topic_partitions: topic_partitions.collect(),
        });
        if is_changed || member_epoch != before.member_epoch {
            let current = Current {
                member_epoch,
                previous_member_epoch: before.member_epoch,
                state: 0,
                assigned_partitions,
            };
            self.stored
                .write(context, ShareRecord::Current(id.clone(), Some(current)));
        }
        Ok(Response {
            member_id: Some(id.clone()),
            member_epoch,
            heartbeat_interval_ms: context.heartbeat_interval_ms(is_waiting),
            assignment,
            ..Default::default()
        })
    }

    /// Returns the member's target without topics that were deleted or unsubscribed since it was
    /// computed.
    fn next_partitions(
        &self,
        context: &OperationContext<'_>,
        request: &Request,
        before: &Current,
    ) -> Vec<current::TopicPartitions> {
        let mut assigned = if self.stored.assignment_epoch() == before.member_epoch {
            before.assigned_partitions.clone()
        } else {
            let target = self
                .stored
                .targets
                .get(&request.member_id)
                .into_iter()
                .flat_map(|target| &target.topic_partitions);
            target
                .map(|topic| current::TopicPartitions {
                    topic_id: topic.topic_id,
                    partitions: topic.partitions.clone(),
                })
                .collect()
        };
        let names: Option<BTreeSet<&str>> = request
            .subscribed_topic_names
            .as_ref()
            .map(|names| names.iter().map(String::as_str).collect());
        assigned.retain(|entry| {
            context
                .image
                .topic_by_id(entry.topic_id)
                .is_some_and(|topic| {
                    names
                        .as_ref()
                        .is_none_or(|names| names.contains(&*topic.name))
                })
        });
        assigned
    }

    fn assign(&mut self, context: &mut OperationContext<'_>) {
        let subscribers = self.stored.members.iter().map(|(id, member)| {
            let target = self
                .stored
                .targets
                .get(id)
                .into_iter()
                .flat_map(|target| &target.topic_partitions);
            let topics = member
                .subscribed_topic_names
                .iter()
                .filter_map(|name| Some(context.image.topic(name)?.id));
            (
                id.clone(),
                Subscriber {
                    topics: topics.collect(),
                    before: target
                        .flat_map(|topic| partition_ids(topic.topic_id, &topic.partitions))
                        .collect(),
                },
            )
        });
        let (ids, subscribers): (Vec<_>, Vec<_>) = subscribers.unzip();
        let assignments = assignor::assign(&subscribers, &self.initialized(context.image));
        for (id, partitions) in ids.into_iter().zip(assignments) {
            let target = Target {
                topic_partitions: by_key(partitions, |topic_id, partitions| TopicPartition {
                    topic_id,
                    partitions,
                }),
            };
            if self.stored.targets.get(&id) != Some(&target) {
                self.stored
                    .write(context, ShareRecord::Target(id, Some(target)));
            }
        }
        let assigned = Assigned {
            assignment_epoch: self.stored.group_epoch(),
            assignment_timestamp: context.now.wall_ms,
        };
        self.stored
            .write(context, ShareRecord::Assigned(Some(assigned)));
    }
}
