//! Validates a streams heartbeat and converts it to the values that the group stores. Pure.

use metadata::image::is_internal_topic;
use metadata::topic_names;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::streams_group_member_metadata_value::{Endpoint, KeyValue};
use protocol::messages::coordinator::streams_group_topology_value::{
    CopartitionGroup, Subtopology, TopicConfig, TopicInfo,
};
use protocol::messages::streams_group_heartbeat_request::{
    self as sent, StreamsGroupHeartbeatRequest as Request,
};

use super::tasks::{self, Tasks};
use super::{Member, Topology};
use crate::group::common::client::ClientInfo;
use crate::group::common::validation::{check_ids, require};

/// The epoch with which a member leaves.
pub(super) const LEAVE_EPOCH: i32 = -1;
/// The epoch with which a static member leaves temporarily.
pub(super) const STATIC_LEAVE_EPOCH: i32 = -2;
/// The maximum number of tasks in a group. This many, with an epoch each, fit in one record.
pub(super) const TASKS_MAX: usize = 50_000;

fn subtopologies(request: &Request) -> impl Iterator<Item = &sent::Subtopology> {
    request
        .topology
        .iter()
        .flat_map(|topology| &topology.subtopologies)
}

/// Every topic that the topology names.
pub fn topics(request: &Request) -> impl Iterator<Item = &String> {
    subtopologies(request).flat_map(|subtopology| {
        let internal = subtopology
            .repartition_source_topics
            .iter()
            .chain(&subtopology.state_changelog_topics)
            .map(|topic| &topic.name);
        subtopology
            .source_topics
            .iter()
            .chain(&subtopology.repartition_sink_topics)
            .chain(internal)
    })
}

/// Validates the fields that do not depend on the group.
///
/// # Errors
/// A field or the topology is invalid or unsupported.
pub fn validate(request: &Request) -> Result<(), ApiError> {
    let of_topology =
        |condition, message| require(condition, ErrorCode::StreamsInvalidTopology, message);
    of_topology(
        !topics(request).any(|name| is_internal_topic(name)),
        "A topology may not use Kafka's internal topics.",
    )?;
    of_topology(
        topics(request).all(|name| topic_names::validate(name).is_ok()),
        "The topology contains invalid topic names.",
    )?;
    validate_member(request)?;
    of_topology(
        subtopologies(request)
            .flat_map(|subtopology| &subtopology.state_changelog_topics)
            .all(|topic| topic.partitions == 0),
        "A changelog topic must have an undefined partition count.",
    )
}

fn validate_member(request: &Request) -> Result<(), ApiError> {
    let check = |condition, message| require(condition, ErrorCode::InvalidRequest, message);
    check(
        request
            .instance_id
            .as_ref()
            .is_none_or(|id| !id.trim().is_empty()),
        "InstanceId can't be empty.",
    )?;
    check(
        request.member_epoch != STATIC_LEAVE_EPOCH || request.instance_id.is_some(),
        "InstanceId can't be null.",
    )?;
    check(
        subtopologies(request).all(|subtopology| subtopology.source_topic_regex.is_empty()),
        "Regular expressions for source topics are not supported yet.",
    )?;
    check_ids(
        &request.member_id,
        &request.group_id,
        request.rack_id.as_deref(),
    )?;
    check(
        request.member_epoch >= STATIC_LEAVE_EPOCH,
        "MemberEpoch is invalid.",
    )?;
    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    check(
        lists
            .iter()
            .all(|list| list.is_some() == lists[0].is_some()),
        "If one task-type is non-null, all must be non-null.",
    )?;
    let reported = lists.into_iter().flatten().flatten();
    let task_count: usize = reported.map(|ids| ids.partitions.len()).sum();
    check(
        task_count <= TASKS_MAX,
        "The request exceeds the maximum number of tasks in a group.",
    )?;
    let joins = request.member_epoch == 0;
    check(
        request.topology.is_some() == joins,
        "Topology must be given when (re-)joining, and only then.",
    )?;
    check(
        !joins || request.rebalance_timeout_ms != -1,
        "RebalanceTimeoutMs must be provided in first request.",
    )?;
    check(
        !joins
            || lists
                .iter()
                .all(|list| list.as_ref().is_some_and(Vec::is_empty)),
        "The lists of tasks must be empty when (re-)joining.",
    )?;
    Ok(())
}

/// Returns the tasks that the member reports, or `None` if they are unchanged.
pub(super) fn owned_tasks(request: &Request) -> Option<Tasks> {
    Some(tasks::of_lists(
        request.active_tasks.as_ref()?,
        request.standby_tasks.as_ref()?,
        |ids| (&ids.subtopology_id, &ids.partitions, &[]),
    ))
}

/// Returns the warm-up tasks that the member reports, as standby tasks. None are ever assigned.
pub(super) fn warmup_tasks(request: &Request) -> Tasks {
    let reported = request.warmup_tasks.as_deref().unwrap_or_default();
    tasks::of_lists(&[], reported, |ids| {
        (&ids.subtopology_id, &ids.partitions, &[])
    })
}

/// Returns the member updated from the request. Omitted fields keep their values, except for the
/// endpoint of a member that joins.
pub(super) fn member(request: &Request, sender: &ClientInfo, before: Option<&Member>) -> Member {
    let new = || Member {
        instance_id: None,
        rack_id: None,
        user_endpoint: None,
        ..Member::default()
    };
    let before = before.cloned().unwrap_or_else(new);
    let tags = request.client_tags.clone().map(|tags| {
        tags.into_iter()
            .map(|tag| KeyValue {
                key: tag.key,
                value: tag.value,
            })
            .collect()
    });
    Member {
        instance_id: request.instance_id.clone().or(before.instance_id),
        rack_id: request.rack_id.clone().or(before.rack_id),
        client_id: sender.client_id.clone(),
        client_host: sender.client_host.clone(),
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            -1 => before.rebalance_timeout_ms,
            given => given,
        },
        topology_epoch: request
            .topology
            .as_ref()
            .map_or(before.topology_epoch, |topology| topology.epoch),
        process_id: request.process_id.clone().unwrap_or(before.process_id),
        user_endpoint: request
            .user_endpoint
            .clone()
            .map(|endpoint| Endpoint {
                host: endpoint.host,
                port: endpoint.port,
            })
            .or_else(|| before.user_endpoint.filter(|_| request.member_epoch != 0)),
        client_tags: tags.unwrap_or(before.client_tags),
    }
}

pub(super) fn topology(request: &Request) -> Option<Topology> {
    let topics = |list: Vec<sent::TopicInfo>| {
        list.into_iter()
            .map(|topic| TopicInfo {
                name: topic.name,
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                topic_configs: topic
                    .topic_configs
                    .into_iter()
                    .map(|config| TopicConfig {
                        key: config.key,
                        value: config.value,
                    })
                    .collect(),
            })
            .collect()
    };
    let group = |group: sent::CopartitionGroup| CopartitionGroup {
        source_topics: group.source_topics,
        source_topic_regex: group.source_topic_regex,
        repartition_source_topics: group.repartition_source_topics,
    };
    let subtopologies = subtopologies(request)
        .cloned()
        .map(|subtopology| Subtopology {
            subtopology_id: subtopology.subtopology_id,
            source_topics: subtopology.source_topics,
            source_topic_regex: subtopology.source_topic_regex,
            state_changelog_topics: topics(subtopology.state_changelog_topics),
            repartition_sink_topics: subtopology.repartition_sink_topics,
            repartition_source_topics: topics(subtopology.repartition_source_topics),
            copartition_groups: subtopology
                .copartition_groups
                .into_iter()
                .map(group)
                .collect(),
        });
    Some(Topology {
        epoch: request.topology.as_ref()?.epoch,
        subtopologies: subtopologies.collect(),
    })
}
