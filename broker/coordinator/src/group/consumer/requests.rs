//! Routes requests of either protocol to consumer groups, checks the group type, and applies
//! upgrades and downgrades.
//!
//! Pure but for the log line of each rebalance.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use config::consumer_groups::Settings;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::consumer_group_describe_response::DescribedGroup;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, MemberResponse,
};

use crate::group::admission::require_memory;
use crate::group::classic::delayed::{DelayedResponse, Reply, Token};
use crate::group::classic::{
    JoinRequest, LeavingMember, SyncRequest, join_error_response, sync_error_response,
};
use crate::group::common::client::ClientInfo;
use crate::group::common::rebalance_log::log_timed_out;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::heartbeat::{heartbeat, validate};
use crate::group::consumer::records::ConsumerRecord;
use crate::group::consumer::step::{Context, Step};
use crate::group::consumer::{classic_member, fence, migration, resolution};
use crate::group::record::GroupRecord;
use crate::group::timer_queue::TimerKind;
use crate::group::{GroupDecision, GroupId, Groups, Kind};
use crate::machine::Now;

/// An upper bound for the size of a record without key and value.
const RECORD_OVERHEAD_BYTES: usize = 32;
/// The header of a batch.
const BATCH_OVERHEAD_BYTES: usize = 61;

/// A heartbeat response, and the patterns that must now be resolved.
#[derive(Debug)]
pub struct HeartbeatResult {
    pub response: ConsumerGroupHeartbeatResponse,
    pub resolve: BTreeSet<String>,
}

/// A new or converted consumer group. It is added only when its first step succeeds.
struct NewGroup {
    group: ConsumerGroup,
    records: Vec<GroupRecord>,
}

impl Groups {
    pub fn consumer_heartbeat(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
        version: i16,
        sender: &ClientInfo,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<Result<HeartbeatResult, ApiError>> {
        let group_id = request.group_id.as_str();
        let settings = self.settings.consumer.of(group_id, image);
        let context = context(&settings, sender, now, image);
        let joins = request.member_epoch == 0;
        let instance_id = request.instance_id.as_deref();
        let is_refused = joins && self.refuses_member(group_id, &request.member_id, instance_id);
        let begun = validate(request, version, &settings)
            .and_then(|()| require_memory(is_refused))
            .and_then(|()| self.new_group(group_id, request.member_epoch, context));
        let mut new_group = match begun {
            Ok(new_group) => new_group,
            Err(error) => return GroupDecision::only(Err(error)),
        };
        let known = self.consumer(group_id);
        let Some(group) = new_group
            .as_ref()
            .map(|new_group| &new_group.group)
            .or(known)
        else {
            return GroupDecision::only(Err(not_found(group_id)));
        };
        let step = match heartbeat(group, request, context) {
            Ok(step) => step,
            Err(error) => return GroupDecision::only(Err(error)),
        };
        let records = new_group
            .iter()
            .flat_map(|new_group| new_group.records.iter());
        if new_group.is_some() && !self.fits(group_id, records, &step.records) {
            return GroupDecision::only(Err(too_large()));
        }
        let replaced = new_group
            .take()
            .map(|new_group| self.install_consumer_group(group_id, new_group));
        let (records, replies) = replaced.unwrap_or_default();
        let mut decision = self.apply_step(group_id, step, context);
        decision.records.splice(0..0, records);
        decision.effects.splice(0..0, replies);
        with_response(decision, |(response, resolve)| {
            Ok(HeartbeatResult { response, resolve })
        })
    }

    /// Creates the consumer group for a join. Returns `None` if it already exists.
    fn new_group(
        &self,
        group_id: &str,
        member_epoch: i32,
        context: Context<'_>,
    ) -> Result<Option<NewGroup>, ApiError> {
        let empty = |records| {
            let group = ConsumerGroup::default();
            Ok(Some(NewGroup { group, records }))
        };
        match self.get(group_id).map(|group| &group.kind) {
            Some(Kind::Consumer(_)) => Ok(None),
            Some(Kind::Share(_) | Kind::Streams(_)) => Err(wrong_type(group_id)),
            Some(Kind::Classic(_)) if member_epoch != 0 => Err(wrong_type(group_id)),
            None if member_epoch < 0 => Err(not_found(group_id)),
            None if member_epoch > 0 => {
                let message = format!("Consumer group {group_id} not found.");
                Err(ApiError::new(ErrorCode::GroupIdNotFound, message))
            }
            None if self.groups.len() >= self.settings.groups_max => {
                let message = "The coordinator has reached its maximum number of groups.";
                Err(ApiError::new(ErrorCode::GroupMaxSizeReached, message))
            }
            None => empty(Vec::new()),
            Some(Kind::Classic(classic)) if classic.is_empty() => {
                let mut records = Vec::new();
                if !classic.has_no_history() {
                    records.push(classic_tombstone(group_id));
                }
                empty(records)
            }
            Some(Kind::Classic(classic)) => {
                let (group, records) = migration::upgraded(group_id, classic, context)?;
                let mut all = vec![classic_tombstone(group_id)];
                all.extend(of_group(group_id, records));
                Ok(Some(NewGroup {
                    group,
                    records: all,
                }))
            }
        }
    }

    /// Installs the consumer group. Requests that wait in the replaced classic group must rejoin.
    fn install_consumer_group(
        &mut self,
        group_id: &str,
        new_group: NewGroup,
    ) -> (Vec<GroupRecord>, Vec<Reply>) {
        let group = self.group_or_new(group_id);
        let before = std::mem::replace(&mut group.kind, Kind::Consumer(new_group.group));
        let replies = match before {
            Kind::Classic(mut classic) => classic.prepare_upgrade(),
            Kind::Consumer(_) | Kind::Share(_) | Kind::Streams(_) => Vec::new(),
        };
        (new_group.records, replies)
    }

    /// Whether the records fit in one batch. The write must not fail after the group's type has
    /// changed in memory.
    fn fits<'r>(
        &self,
        group_id: &str,
        records: impl Iterator<Item = &'r GroupRecord>,
        more: &[ConsumerRecord],
    ) -> bool {
        let size = |(key, value): (Bytes, Option<Bytes>)| {
            key.len() + value.map_or(0, |value| value.len()) + RECORD_OVERHEAD_BYTES
        };
        let records = records.map(GroupRecord::encode);
        let first: usize = records
            .map(|encoded| size((encoded.key, encoded.value)))
            .sum();
        let rest: usize = more
            .iter()
            .map(|record| size(record.encode(group_id)))
            .sum();
        BATCH_OVERHEAD_BYTES + first + rest <= self.settings.record_bytes_max
    }

    pub(in crate::group) fn consumer(&self, group_id: &str) -> Option<&ConsumerGroup> {
        match &self.get(group_id)?.kind {
            Kind::Consumer(group) => Some(group),
            Kind::Classic(_) | Kind::Share(_) | Kind::Streams(_) => None,
        }
    }

    /// Applies a step. The group is downgraded if no member of the consumer protocol remains, and
    /// the records of the downgrade fit in a batch.
    fn apply_step<R>(
        &mut self,
        group_id: &str,
        step: Step<R>,
        context: Context<'_>,
    ) -> GroupDecision<(R, BTreeSet<String>)> {
        if let Some((epoch, cause)) = self
            .consumer(group_id)
            .and_then(|group| step.rebalance(group))
        {
            cause.log(group_id, "consumer", epoch);
        }
        let downgrade = self.consumer(group_id).and_then(|group| {
            let downgrade = migration::downgraded(group, &step, context)?;
            let record = downgrade.group.to_record(&group_id.into());
            let tombstones = fence::group_tombstones(group);
            self.fits(group_id, [&record].into_iter(), &tombstones)
                .then_some(downgrade)
        });
        let response = (step.response, step.resolve);
        let Some(group) = self.groups.get_mut(group_id) else {
            return GroupDecision::only(response);
        };
        let Kind::Consumer(consumer) = &mut group.kind else {
            return GroupDecision::only(response);
        };
        if let Some(downgrade) = downgrade {
            let records = of_group(group_id, fence::group_tombstones(consumer));
            group.kind = Kind::Classic(downgrade.group);
            let downgraded = self.classic(group_id, context.now, |classic, context| {
                classic.complete_downgrade(downgrade.is_stable, context);
            });
            let mut decision = downgraded.unwrap_or_else(|| GroupDecision::only(()));
            decision.records.splice(0..0, records);
            return with_response(decision, |()| response);
        }
        consumer.timers.apply(step.timers);
        if let Some(at) = consumer.timers.next_queue_entry() {
            self.timers.add(at, &group.id, TimerKind::Consumer);
        }
        GroupDecision::with(of_group(group_id, step.records).collect(), response)
    }

    /// Runs a step on an existing consumer group.
    fn run_consumer_step<R>(
        &mut self,
        group_id: &str,
        sender: &ClientInfo,
        (now, image): (Now, &ClusterImage),
        act: impl FnOnce(&ConsumerGroup, Context<'_>) -> Result<Step<R>, ApiError>,
    ) -> GroupDecision<Result<R, ApiError>> {
        let settings = self.settings.consumer.of(group_id, image);
        let context = context(&settings, sender, now, image);
        let Some(group) = self.consumer(group_id) else {
            return GroupDecision::only(Err(not_found(group_id)));
        };
        match act(group, context) {
            Ok(step) => {
                let decision = self.apply_step(group_id, step, context);
                with_response(decision, |(response, _)| Ok(response))
            }
            Err(error) => GroupDecision::only(Err(error)),
        }
    }

    /// Handles a classic member's join to a consumer group. It does not wait for other members.
    pub(in crate::group) fn join_consumer(
        &mut self,
        group_id: &str,
        joining: &JoinRequest,
        at: (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        let sender = ClientInfo {
            client_id: joining.client_id.clone(),
            client_host: joining.client_host.clone(),
            fresh_id: joining.fresh_id.clone(),
        };
        let mut joined = self.run_consumer_step(group_id, &sender, at, |group, context| {
            classic_member::join(group, joining, context)
        });
        if let Some(Kind::Classic(downgraded)) = self.get(group_id).map(|group| &group.kind)
            && let Ok(response) = &mut joined.response
        {
            // The member's `SyncGroup` goes to the classic group.
            response.generation_id = downgraded.generation();
            response.protocol_name = downgraded.selected_protocol().map(str::to_owned);
        }
        reply(joined, joining.token, |joined| {
            DelayedResponse::Join(joined.unwrap_or_else(|error| join_error_response("", error)))
        })
    }

    pub(in crate::group) fn sync_consumer(
        &mut self,
        group_id: &str,
        syncing: &SyncRequest,
        at: (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        let synced =
            self.run_consumer_step(group_id, &ClientInfo::default(), at, |group, context| {
                classic_member::sync(group, group_id, syncing, context)
            });
        reply(synced, syncing.token, |synced| {
            DelayedResponse::Sync(synced.unwrap_or_else(sync_error_response))
        })
    }

    pub(in crate::group) fn heartbeat_consumer(
        &mut self,
        group_id: &str,
        identity: (&str, Option<&str>),
        generation: i32,
        at: (Now, &ClusterImage),
    ) -> GroupDecision<ErrorCode> {
        let result =
            self.run_consumer_step(group_id, &ClientInfo::default(), at, |group, context| {
                classic_member::heartbeat(group, group_id, identity, generation, context)
            });
        with_response(result, |result| result.unwrap_or_else(|error| error.code))
    }

    pub(in crate::group) fn leave_consumer(
        &mut self,
        group_id: &str,
        leaving: &[LeavingMember],
        at: (Now, &ClusterImage),
    ) -> GroupDecision<Vec<MemberResponse>> {
        let left =
            self.run_consumer_step(group_id, &ClientInfo::default(), at, |group, context| {
                let (removed, responses) = classic_member::leaving(group, group_id, leaving);
                let removed = removed.iter().map(String::as_str).collect();
                Ok(fence::fence(group, &removed, context, responses))
            });
        with_response(left, Result::unwrap_or_default)
    }

    /// Records the topics that a group's patterns were resolved to.
    pub fn patterns_resolved(
        &mut self,
        group_id: &str,
        topics: BTreeMap<String, Vec<String>>,
        at: (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        let resolved =
            self.run_consumer_step(group_id, &ClientInfo::default(), at, |group, context| {
                Ok(resolution::resolved(group, topics, context))
            });
        // The group may have been deleted in the meantime.
        with_response(resolved, |resolved| resolved.unwrap_or(()))
    }

    /// Fences the members whose deadlines have passed.
    pub(in crate::group) fn fence_expired_consumers(
        &mut self,
        group_id: &GroupId,
        (now, image): (Now, &ClusterImage),
    ) -> GroupDecision<()> {
        let Some(Kind::Consumer(group)) =
            self.groups.get_mut(group_id).map(|group| &mut group.kind)
        else {
            return GroupDecision::only(());
        };
        let mut due = group.timers.take_expired(now.monotonic);
        // A join whose records were too large has left a timer, but no member.
        due.retain(|id| group.member(id).is_some());
        for member in due.iter().skip(1) {
            log_timed_out(group_id, member);
        }
        let removed = due.iter().map(String::as_str).collect();
        let fenced = self.run_consumer_step(
            group_id,
            &ClientInfo::default(),
            (now, image),
            |group, context| {
                Ok(Step {
                    is_timeout: true,
                    ..fence::fence(group, &removed, context, ())
                })
            },
        );
        with_response(fenced, |fenced| fenced.unwrap_or(()))
    }

    /// Starts the members' timers after a load.
    pub(in crate::group) fn consumer_loaded(
        &mut self,
        group_id: &GroupId,
        (now, image): (Now, &ClusterImage),
    ) {
        if self.consumer(group_id).is_none() {
            return;
        }
        let settings = self.settings.consumer.of(group_id, image);
        let sender = ClientInfo::default();
        let context = context(&settings, &sender, now, image);
        let Some(Kind::Consumer(group)) =
            self.groups.get_mut(group_id).map(|group| &mut group.kind)
        else {
            return;
        };
        let timers: Vec<_> = group
            .members()
            .flat_map(|member| migration::loaded_timers(member, context))
            .collect();
        group.timers.apply(timers);
        if let Some(at) = group.timers.next_queue_entry() {
            self.timers.add(at, group_id, TimerKind::Consumer);
        }
    }

    /// Returns how many topics a heartbeat in this group may have to check.
    pub fn subscribed_count(&self, group_id: &str) -> usize {
        let group = self.consumer(group_id);
        group.map_or(0, ConsumerGroup::subscribed_count)
    }

    /// Describes a consumer group and its members.
    pub fn describe_consumer(&self, group_id: &str, image: &ClusterImage) -> DescribedGroup {
        if let Some(group) = self.consumer(group_id) {
            return group.describe(group_id, self.settings.consumer.default_assignor(), image);
        }
        let error = match self.get(group_id) {
            Some(_) => wrong_type(group_id),
            None => not_found(group_id),
        };
        DescribedGroup {
            group_id: group_id.to_owned(),
            error_code: error.code.into(),
            error_message: Some(error.message_or_default()),
            ..DescribedGroup::default()
        }
    }
}

fn context<'a>(
    settings: &'a Settings,
    sender: &'a ClientInfo,
    now: Now,
    image: &'a ClusterImage,
) -> Context<'a> {
    Context {
        image,
        settings,
        now,
        client_id: &sender.client_id,
        client_host: &sender.client_host,
        new_member_id: &sender.fresh_id,
    }
}

fn not_found(group_id: &str) -> ApiError {
    let message = format!("Group {group_id} not found.");
    ApiError::new(ErrorCode::GroupIdNotFound, message)
}

fn wrong_type(group_id: &str) -> ApiError {
    let message = format!("Group {group_id} is not a consumer group.");
    ApiError::new(ErrorCode::GroupIdNotFound, message)
}

fn too_large() -> ApiError {
    let message = "The group's records would exceed the maximum batch size.";
    ApiError::new(ErrorCode::UnknownServerError, message)
}

fn classic_tombstone(group_id: &str) -> GroupRecord {
    GroupRecord::GroupMetadata {
        group: group_id.to_owned(),
        value: None,
    }
}

/// Attaches the group id to each record.
pub(in crate::group) fn of_group(
    group_id: &str,
    records: Vec<ConsumerRecord>,
) -> impl Iterator<Item = GroupRecord> {
    records
        .into_iter()
        .map(move |record| GroupRecord::Consumer {
            group: group_id.to_owned(),
            record,
        })
}

/// Maps the response of a decision.
fn with_response<R, S>(
    decision: GroupDecision<R>,
    convert: impl FnOnce(R) -> S,
) -> GroupDecision<S> {
    GroupDecision {
        records: decision.records,
        transaction: decision.transaction,
        is_divisible: decision.is_divisible,
        effects: decision.effects,
        response: convert(decision.response),
    }
}

/// Turns the response of a decision into a reply to the waiting request.
fn reply<R>(
    decision: GroupDecision<Result<R, ApiError>>,
    token: Token,
    respond: impl FnOnce(Result<R, ErrorCode>) -> DelayedResponse,
) -> GroupDecision<()> {
    let mut delayed = None;
    let mut decision = with_response(decision, |result| {
        delayed = Some(respond(result.map_err(|error| error.code)));
    });
    decision
        .effects
        .extend(delayed.map(|response| Reply { token, response }));
    decision
}
