//! Validates a streams heartbeat and converts it to the values that the group stores. Pure.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::is_internal_topic;
use metadata::topic_names;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::streams_group_topology_value::TopicInfo;
use protocol::messages::coordinator::{
    CopartitionGroup, Endpoint, KeyValue, Subtopology, TopicConfig,
};
use protocol::messages::{
    StreamsGroupHeartbeatRequest as Request, streams_group_heartbeat_request as sent,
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
/// How much of a list of invalid names an error message repeats.
const NAMES_CHARS_MAX: usize = 1_000;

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

/// Validates the names of the topology's topics.
///
/// # Errors
/// A name is invalid, or is that of an internal topic of Kafka.
pub fn validate_topics(request: &Request) -> Result<(), ApiError> {
    let reject = |message| Err(ApiError::new(ErrorCode::StreamsInvalidTopology, message));
    let list = |is_listed: fn(&str) -> bool| {
        let names = topics(request).map(String::as_str);
        let listed: BTreeSet<&str> = names.filter(|name| is_listed(name)).collect();
        (!listed.is_empty()).then(|| Vec::from_iter(listed).join(","))
    };
    if let Some(names) = list(is_internal_topic) {
        return reject(format!(
            "Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited."
        ));
    }
    if let Some(names) = list(|name| topic_names::validate(name).is_err()) {
        return reject(format!(
            "Topic names {names:.NAMES_CHARS_MAX$} are not valid topic names."
        ));
    }
    Ok(())
}

/// Validates the other fields that do not depend on the group, in Kafka's order.
///
/// # Errors
/// A field or the topology is invalid or unsupported.
pub fn validate(request: &Request) -> Result<(), ApiError> {
    check(
        subtopologies(request).all(|subtopology| subtopology.source_topic_regex.is_empty()),
        "Regular expressions for source topics are not supported yet.",
    )?;
    check_ids(
        &request.member_id,
        &request.group_id,
        request.rack_id.as_deref(),
    )?;
    let instance_id = request.instance_id.as_deref();
    check(
        instance_id.is_none_or(|id| !id.trim().is_empty()),
        "InstanceId can't be empty.",
    )?;
    match request.member_epoch {
        0 => validate_join(request)?,
        STATIC_LEAVE_EPOCH => check(instance_id.is_some(), "InstanceId can't be null.")?,
        LEAVE_EPOCH | 1.. => {}
        epoch => {
            let message =
                format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    }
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
    check(
        request.topology.is_none() || request.member_epoch == 0,
        "Topology can only be provided when (re-)joining.",
    )
}

fn check(condition: bool, message: &str) -> Result<(), ApiError> {
    require(condition, ErrorCode::InvalidRequest, message)
}

fn validate_join(request: &Request) -> Result<(), ApiError> {
    check(
        request.rebalance_timeout_ms != -1,
        "RebalanceTimeoutMs must be provided in first request.",
    )?;
    for (field, list) in [
        ("ActiveTasks", &request.active_tasks),
        ("StandbyTasks", &request.standby_tasks),
        ("WarmupTasks", &request.warmup_tasks),
    ] {
        check(
            list.as_ref().is_some_and(Vec::is_empty),
            &format!("{field} must be empty when (re-)joining."),
        )?;
    }
    check(
        request.topology.is_some(),
        "Topology must be non-null when (re-)joining.",
    )?;
    let mut changelogs =
        subtopologies(request).flat_map(|subtopology| &subtopology.state_changelog_topics);
    let Some(topic) = changelogs.find(|topic| topic.partitions != 0) else {
        return Ok(());
    };
    let message = format!(
        "Changelog topic {} must have an undefined partition count, but it is set to {}.",
        topic.name, topic.partitions
    );
    Err(ApiError::new(ErrorCode::StreamsInvalidTopology, message))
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
        // Sorted, so that another order is not a change.
        let sorted: BTreeMap<_, _> = tags.into_iter().map(|tag| (tag.key, tag.value)).collect();
        let tags = sorted.into_iter();
        tags.map(|(key, value)| KeyValue { key, value }).collect()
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
