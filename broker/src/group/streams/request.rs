//! What a heartbeat must look like, and what the group keeps of it. Pure.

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
use crate::group::consumer::requests::Sender;
use crate::group::consumer::step::Refusal;
use crate::group::turn::{check_ids, require};
use crate::metadata::image::is_internal_topic;
use crate::metadata::topic_names;

/// A member with this epoch leaves; one below would be a static member that will be back.
pub(super) const LEAVING: i32 = -1;
/// Of a group. With an epoch each they fit into one record.
pub(super) const TASKS_MAX: usize = 50_000;

fn subtopologies(request: &Request) -> impl Iterator<Item = &sent::Subtopology> {
    request.topology.iter().flat_map(|it| &it.subtopologies)
}

/// Every topic that the topology names.
pub(crate) fn topics(request: &Request) -> impl Iterator<Item = &String> {
    subtopologies(request).flat_map(|it| {
        let internal = it
            .repartition_source_topics
            .iter()
            .chain(&it.state_changelog_topics)
            .map(|it| &it.name);
        it.source_topics
            .iter()
            .chain(&it.repartition_sink_topics)
            .chain(internal)
    })
}

/// # Errors
/// What is wrong with a heartbeat whatever the group.
pub(crate) fn validate(request: &Request) -> Result<(), Refusal> {
    let of_topology = |holds, message| require(holds, ErrorCode::StreamsInvalidTopology, message);
    of_topology(
        !topics(request).any(|it| is_internal_topic(it)),
        "A topology may not use Kafka's internal topics.",
    )?;
    of_topology(
        topics(request).all(|it| topic_names::validate(it).is_ok()),
        "The topology has names that no topic can have.",
    )?;
    validate_member(request)?;
    of_topology(
        subtopologies(request)
            .flat_map(|it| &it.state_changelog_topics)
            .all(|it| it.partitions == 0),
        "A changelog topic must have an undefined partition count.",
    )
}

fn validate_member(request: &Request) -> Result<(), Refusal> {
    let check = |holds, message| require(holds, ErrorCode::InvalidRequest, message);
    check(
        request.instance_id.is_none(),
        "Static membership is not yet supported.",
    )?;
    check(
        request.task_offsets.is_none() && request.task_end_offsets.is_none(),
        "Offsets of tasks are not supported yet.",
    )?;
    check(
        request.warmup_tasks.as_ref().is_none_or(Vec::is_empty),
        "WarmupTasks are not supported yet.",
    )?;
    check(
        subtopologies(request).all(|it| it.source_topic_regex.is_empty()),
        "Regular expressions for source topics are not supported yet.",
    )?;
    check_ids(
        &request.member_id,
        &request.group_id,
        request.rack_id.as_deref(),
    )?;
    check(request.member_epoch >= LEAVING, "MemberEpoch is invalid.")?;
    let lists = [
        &request.active_tasks,
        &request.standby_tasks,
        &request.warmup_tasks,
    ];
    check(
        lists.iter().all(|it| it.is_some() == lists[0].is_some()),
        "If one task-type is non-null, all must be non-null.",
    )?;
    check(
        lists
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.partitions.len())
            .sum::<usize>()
            <= TASKS_MAX,
        "No group has so many tasks.",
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
                .all(|it| it.as_ref().is_some_and(Vec::is_empty)),
        "The lists of tasks must be empty when (re-)joining.",
    )?;
    Ok(())
}

/// `None` when they are as before.
pub(super) fn owned_tasks(request: &Request) -> Option<Tasks> {
    Some(tasks::of_lists(
        request.active_tasks.as_ref()?,
        request.standby_tasks.as_ref()?,
        |it| (&it.subtopology_id, &it.partitions, &[]),
    ))
}

/// What a heartbeat leaves out stays as it was.
pub(super) fn member(request: &Request, sender: &Sender, before: Option<&Member>) -> Member {
    let new = || Member {
        rack_id: None,
        user_endpoint: None,
        ..Member::default()
    };
    let before = before.cloned().unwrap_or_else(new);
    let tags = request.client_tags.clone().map(|tags| {
        tags.into_iter()
            .map(|it| KeyValue {
                key: it.key,
                value: it.value,
            })
            .collect()
    });
    Member {
        instance_id: None,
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
            .map_or(before.topology_epoch, |it| it.epoch),
        process_id: request.process_id.clone().unwrap_or(before.process_id),
        user_endpoint: request
            .user_endpoint
            .clone()
            .map(|it| Endpoint {
                host: it.host,
                port: it.port,
            })
            .or(before.user_endpoint),
        client_tags: tags.unwrap_or(before.client_tags),
    }
}

pub(super) fn topology(request: &Request) -> Option<Topology> {
    let topics = |list: Vec<sent::TopicInfo>| {
        list.into_iter()
            .map(|it| TopicInfo {
                name: it.name,
                partitions: it.partitions,
                replication_factor: it.replication_factor,
                topic_configs: it
                    .topic_configs
                    .into_iter()
                    .map(|it| TopicConfig {
                        key: it.key,
                        value: it.value,
                    })
                    .collect(),
            })
            .collect()
    };
    let group = |it: sent::CopartitionGroup| CopartitionGroup {
        source_topics: it.source_topics,
        source_topic_regex: it.source_topic_regex,
        repartition_source_topics: it.repartition_source_topics,
    };
    let subtopologies = subtopologies(request).cloned().map(|it| Subtopology {
        subtopology_id: it.subtopology_id,
        source_topics: it.source_topics,
        source_topic_regex: it.source_topic_regex,
        state_changelog_topics: topics(it.state_changelog_topics),
        repartition_sink_topics: it.repartition_sink_topics,
        repartition_source_topics: topics(it.repartition_source_topics),
        copartition_groups: it.copartition_groups.into_iter().map(group).collect(),
    });
    Some(Topology {
        epoch: request.topology.as_ref()?.epoch,
        subtopologies: subtopologies.collect(),
    })
}
