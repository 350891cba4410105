//! Handles `StreamsGroupHeartbeat`. Pure.

use std::rc::Rc;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::{
    LastAssignmentConfig, streams_group_target_assignment_member_value as target,
};
use protocol::messages::streams_group_heartbeat_response::TaskIds;
use protocol::messages::{
    CreatableTopic, Status, StreamsGroupHeartbeatRequest as Request,
    StreamsGroupHeartbeatResponse as Response,
};

use super::assignor::{self, Candidate};
use super::layout::Layout;
use super::reconcile::UNRELEASED;
use super::request::{self, LEAVE_EPOCH};
use super::static_member::needs_rebalance;
use super::task_offsets;
use super::tasks::{self, Tasks};
use super::{
    Assigned, Current, Epoch, MISSING_CLIENT_TAGS, Member, StreamsGroup, StreamsRecord, Target,
    Topology,
};
use crate::group::common::client::ClientInfo;
use crate::group::common::rebalance_log::{Cause, Reason};
use crate::group::common::validation::{check_epoch, require};
use crate::group::operation::{OperationContext, ShareOrStreamsGroup as _};

const STALE_TOPOLOGY: i8 = 0;
const SHUTDOWN_APPLICATION: i8 = 4;
const ASSIGNMENT_DELAYED: i8 = 5;

/// Returns `None` if the change of this member does not affect the assignment.
fn rebalance_cause<'a>(id: &'a str, before: Option<&Member>, after: &Member) -> Option<Cause<'a>> {
    let reason = match before {
        None => Reason::MemberJoined,
        Some(before) if needs_rebalance(before, after) => Reason::SubscriptionChanged,
        Some(_) => return None,
    };
    Some(Cause::of_member(reason, id))
}

/// Whether a member's epoch proves that the response with its assignment was not lost. It does not
/// if the assignment last changed within an epoch.
fn has_received(current: &Current, member_epoch: i32) -> bool {
    member_epoch == current.member_epoch && member_epoch != current.previous_member_epoch
}

impl StreamsGroup {
    /// Returns the response, and the internal topics to create on behalf of the member.
    ///
    /// # Errors
    /// The member is unknown or fenced, the group is full, its topology or tasks are invalid, or a
    /// record would be too large.
    pub fn heartbeat(
        &mut self,
        context: &mut OperationContext<'_>,
        request: &Request,
        sender: &ClientInfo,
    ) -> Result<(Response, Vec<CreatableTopic>), ApiError> {
        let id = &request.member_id;
        let owned = request::owned_tasks(request);
        let replaced = self.check_instance(request)?;
        if replaced.is_none() {
            self.check_member(context, request, owned.as_ref())?;
        }
        let mut response = Response {
            member_id: id.clone(),
            member_epoch: request.member_epoch,
            status: Some(Vec::new()),
            ..Default::default()
        };
        if request.member_epoch < 0 {
            self.record_shutdown_request(request);
            if request.member_epoch == LEAVE_EPOCH {
                self.remove_member(context, id, Reason::MemberLeft);
            } else {
                self.leave_temporarily(context, id);
            }
            return Ok((response, Vec::new()));
        }
        task_offsets::check_distinct(request)?;
        let previous_endpoint = self.endpoint_of(replaced.as_ref().unwrap_or(id)).cloned();
        let layout = self.update_member(
            context,
            request,
            sender,
            owned.as_ref(),
            replaced.as_deref(),
        )?;
        self.record_shutdown_request(request);
        let task_offsets = self.task_offsets.entry(id.clone()).or_default();
        task_offsets.update(request, &layout);
        let delay = self.assign_if_due(context, &layout);
        let before = self.stored.current.get(id).cloned().unwrap_or_default();
        let after = self.reconcile(context, id, &before, owned.as_ref());
        let (previous_tasks, current_tasks) = (tasks::assigned(&before), tasks::assigned(&after));
        let endpoint = self.endpoint_of(id);
        if endpoint != previous_endpoint.as_ref()
            || (endpoint.is_some() && current_tasks != previous_tasks)
        {
            self.bump_endpoint_epoch();
        }
        let reports_others = owned.is_some_and(|owned| !owned.keys().eq(current_tasks.keys()));
        if request.member_epoch == 0
            || current_tasks != previous_tasks
            || (reports_others && !has_received(&after, request.member_epoch))
        {
            set_tasks(&mut response, &current_tasks);
        }
        response.member_epoch = after.member_epoch;
        response.heartbeat_interval_ms =
            context.heartbeat_interval_ms(delay.is_some() || after.state == UNRELEASED);
        response.endpoint_information_epoch = self.endpoint_epoch;
        response.partitions_by_user_endpoint = (request.endpoint_information_epoch
            != self.endpoint_epoch)
            .then(|| self.endpoints(context.image));
        let (settings, group_id) = (&context.settings.streams, context.group_id);
        response.task_offset_interval_ms =
            settings.task_offset_interval_ms(group_id, context.image);
        response.acceptable_recovery_lag =
            settings.acceptable_recovery_lag(group_id, context.image);
        let mut statuses = self.statuses(id, delay, &layout);
        statuses.extend(self.missing_client_tags(context, id));
        response.status = Some(statuses);
        Ok((response, layout.to_create.clone()))
    }

    /// Validates the sender's member id and epoch.
    fn check_member(
        &self,
        context: &OperationContext<'_>,
        request: &Request,
        owned: Option<&Tasks>,
    ) -> Result<(), ApiError> {
        let id = &request.member_id;
        match (self.stored.members.contains_key(id), request.member_epoch) {
            (false, 0) => context.check_group_size(self.stored.members.len()),
            (false, _) => Err(context.unknown_member(id)),
            (true, ..=0) => Ok(()),
            (true, epoch) => {
                let current = self.stored.current.get(id);
                let missed_response = current.is_some_and(|current| {
                    let owns_only_assigned = |owned: &Tasks| {
                        let assigned = tasks::assigned(current);
                        owned.keys().all(|key| assigned.contains_key(key))
                    };
                    epoch == current.previous_member_epoch
                        && !self.has_left(id)
                        && owned.is_some_and(owns_only_assigned)
                });
                let known = current.map_or(0, |current| current.member_epoch);
                check_epoch("streams", epoch, known, missed_response)
            }
        }
    }

    fn record_shutdown_request(&mut self, request: &Request) {
        if request.shutdown_application {
            self.shutdown_requested_by
                .get_or_insert_with(|| request.member_id.clone());
        }
    }

    /// Records the member and the first topology, and bumps the epoch if an input of the assignment
    /// changed. `replaced` is the static member whose place the sender takes.
    fn update_member(
        &mut self,
        context: &mut OperationContext<'_>,
        request: &Request,
        sender: &ClientInfo,
        owned: Option<&Tasks>,
        replaced: Option<&str>,
    ) -> Result<Rc<Layout>, ApiError> {
        let id = &request.member_id;
        let sent_topology = request::topology(request);
        let before = self.stored.members.get(replaced.unwrap_or(id));
        let member = request::member(request, sender, before);
        let is_changed = replaced.is_some() || before != Some(&member);
        let cause = rebalance_cause(id, before, &member);
        let first = sent_topology
            .clone()
            .filter(|_| self.stored.topology.is_none());
        let records = [
            first.map(|topology| StreamsRecord::Topology(Some(topology))),
            is_changed.then(|| StreamsRecord::Member(id.clone(), Some(member))),
        ];
        records
            .iter()
            .flatten()
            .try_for_each(|record| context.check_fits(&record.encode(context.group_id)))?;
        let topology = self
            .stored
            .topology
            .as_ref()
            .or(sent_topology.as_ref())
            .ok_or_else(|| context.unknown_member(id))?;
        require(
            sent_topology
                .as_ref()
                .is_none_or(|sent| sent.epoch < topology.epoch || is_same_topology(sent, topology)),
            ErrorCode::InvalidRequest,
            "Topology updates are not supported yet.",
        )?;
        let layout = match &self.layout {
            Some((offset, layout)) if *offset == context.image.applied.offset => Rc::clone(layout),
            _ => Rc::new(Layout::new(topology, context.image)?),
        };
        owned.map_or(Ok(()), |owned| layout.check_tasks(owned))?;
        layout.check_tasks(&request::warmup_tasks(request))?;
        let epoch = Epoch {
            epoch: self.stored.group_epoch(),
            metadata_hash: layout.metadata_hash,
            validated_topology_epoch: if layout.not_ready.is_none() {
                topology.epoch
            } else {
                -1
            },
            last_assignment_configs: Some(assignment_configs(context)),
            ..self.stored.epoch.clone().unwrap_or_default()
        };
        if self.stored.is_empty() && self.delayed_until <= context.now.monotonic {
            let delay = context
                .settings
                .streams
                .initial_delay(context.group_id, context.image);
            self.delayed_until = context.now.monotonic + delay;
        }
        if let Some(replaced) = replaced {
            self.replace_member(context, replaced, id);
        }
        self.bump_epoch_if_changed(context, epoch, cause);
        for record in records.into_iter().flatten() {
            self.stored.write(context, record);
        }
        context.renew_session(&mut self.timers, id);
        self.layout = Some((context.image.applied.offset, Rc::clone(&layout)));
        Ok(layout)
    }

    /// Starts a rebalance if a member has caused one, or if `epoch` has other inputs than the current one.
    fn bump_epoch_if_changed(
        &mut self,
        context: &mut OperationContext<'_>,
        mut epoch: Epoch,
        cause: Option<Cause<'_>>,
    ) {
        if cause.is_none() && self.stored.epoch.as_ref() == Some(&epoch) {
            return;
        }
        epoch.epoch += 1;
        let cause = cause.unwrap_or_else(|| Cause::of_group(Reason::TopicsOrConfigsChanged));
        cause.log(context.group_id, Self::NAME, epoch.epoch);
        self.stored
            .write(context, StreamsRecord::Epoch(Some(epoch)));
    }

    /// Computes a new target assignment if one is due. Returns the reason if it is delayed.
    fn assign_if_due(
        &mut self,
        context: &mut OperationContext<'_>,
        layout: &Layout,
    ) -> Option<&'static str> {
        if context.now.monotonic < self.delayed_until {
            return Some("initial rebalance delay");
        }
        if self.stored.assignment_epoch() >= self.stored.group_epoch() {
            return None;
        }
        if !context.may_assign(self.stored.assigned_at_ms()) {
            return Some("assignment interval");
        }
        let members = self.stored.members.iter().map(|(id, member)| {
            (
                id.clone(),
                Candidate {
                    process: &member.process_id,
                    before: tasks::targeted(self.stored.targets.get(id)),
                },
            )
        });
        let (ids, members): (Vec<_>, Vec<_>) = members.unzip();
        let assigned = assignor::assign(
            &members,
            &layout.subtopologies,
            context
                .settings
                .streams
                .standbys(context.group_id, context.image),
        );
        for (id, tasks) in ids.into_iter().zip(assigned) {
            let [active_tasks, standby_tasks] =
                tasks::lists(&tasks, |subtopology_id, partitions, _| target::TaskIds {
                    subtopology_id,
                    partitions,
                });
            let target = Target {
                active_tasks,
                standby_tasks,
                warmup_tasks: Vec::new(),
            };
            if self.stored.targets.get(&id) != Some(&target) {
                self.stored
                    .write(context, StreamsRecord::Target(id, Some(target)));
            }
        }
        let assigned = Assigned {
            assignment_epoch: self.stored.group_epoch(),
            assignment_timestamp: context.now.wall_ms,
        };
        self.stored
            .write(context, StreamsRecord::Assigned(Some(assigned)));
        None
    }

    fn missing_client_tags(&self, context: &OperationContext<'_>, id: &str) -> Option<Status> {
        let tags = &self.stored.members.get(id)?.client_tags;
        let mut missing = context
            .settings
            .streams
            .required_tags(context.group_id, context.image);
        missing.retain(|required| tags.iter().all(|tag| tag.key != *required));
        (!missing.is_empty()).then(|| Status {
            status_code: MISSING_CLIENT_TAGS,
            status_detail: format!(
                "Missing required client tags for rack-aware standby assignment: [{}]. \
                 Configure them via 'client.tag.<tagKey>' in your Streams config.",
                missing.join(", ")
            ),
        })
    }

    fn statuses(&self, id: &str, delay: Option<&str>, layout: &Layout) -> Vec<Status> {
        let status = |status_code, status_detail| Status {
            status_code,
            status_detail,
        };
        let own = self
            .stored
            .members
            .get(id)
            .map(|member| member.topology_epoch);
        let of_group = self.stored.topology.as_ref().map(|topology| topology.epoch);
        let behind = own.zip(of_group).filter(|(own, of_group)| own < of_group);
        let stale = behind.map(|(own, of_group)| {
            format!(
                "The member's topology epoch {own} is behind the group's topology epoch {of_group}."
            )
        });
        let stopped = self.shutdown_requested_by.as_ref().map(|member| {
            format!(
                "Streams group member {member} encountered a fatal error and requested a shutdown \
                 for the entire application."
            )
        });
        let delay = delay.map(|cause| format!("Assignment delayed due to the configured {cause}."));
        [
            stale.map(|detail| status(STALE_TOPOLOGY, detail)),
            delay.map(|detail| status(ASSIGNMENT_DELAYED, detail)),
            layout.not_ready.clone(),
            stopped.map(|detail| status(SHUTDOWN_APPLICATION, detail)),
        ]
        .into_iter()
        .flatten()
        .collect()
    }
}

fn set_tasks(response: &mut Response, assigned: &Tasks) {
    let lists = tasks::lists(assigned, |subtopology_id, partitions, _| TaskIds {
        subtopology_id,
        partitions,
    });
    [response.active_tasks, response.standby_tasks] = lists.map(Some);
    response.warmup_tasks = Some(Vec::new());
}

/// Compares topologies, ignoring the order of their subtopologies.
fn is_same_topology(one: &Topology, other: &Topology) -> bool {
    let [one, other] = [one, other].map(|topology| {
        let mut parts: Vec<_> = topology.subtopologies.iter().collect();
        parts.sort_by_key(|subtopology| &subtopology.subtopology_id);
        (topology.epoch, parts)
    });
    one == other
}

/// The settings whose change needs a new assignment.
fn assignment_configs(context: &OperationContext<'_>) -> Vec<LastAssignmentConfig> {
    let settings = &context.settings.streams;
    let standbys = settings.standbys(context.group_id, context.image);
    vec![LastAssignmentConfig {
        key: String::from("num.standby.replicas"),
        value: standbys.to_string(),
    }]
}
