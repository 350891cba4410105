//! Describes a streams group for `StreamsGroupDescribe`, and its endpoints for interactive queries.
//! Pure.

use std::collections::BTreeMap;

use metadata::image::ClusterImage;
use protocol::messages::coordinator::streams_group_topology_value as stored;
use protocol::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TopicInfo,
    Topology,
};
use protocol::messages::{
    EndpointToPartitions, TopicPartition, streams_group_heartbeat_response as response,
};

use super::StreamsGroup;
use super::layout::{Layout, inputs};
use super::task_offsets::TaskOffsets;
use super::tasks::{self, Tasks};

const ASSIGNOR_NAME: &str = "sticky";

impl StreamsGroup {
    /// Describes the group. The caller fills in the group id.
    pub fn describe(&self, image: &ClusterImage) -> DescribedGroup {
        let members = self.stored.members.iter().map(|(id, member)| {
            let member = member.clone();
            let current = self.stored.current.get(id);
            let [task_offsets, task_end_offsets] = self
                .task_offsets
                .get(id)
                .map(TaskOffsets::describe)
                .unwrap_or_default();
            Member {
                member_id: id.clone(),
                member_epoch: current.map_or(0, |current| current.member_epoch),
                instance_id: member.instance_id,
                rack_id: member.rack_id,
                client_id: member.client_id,
                client_host: member.client_host,
                topology_epoch: member.topology_epoch,
                process_id: member.process_id,
                user_endpoint: member.user_endpoint.map(|endpoint| Endpoint {
                    host: endpoint.host,
                    port: endpoint.port,
                }),
                client_tags: member
                    .client_tags
                    .into_iter()
                    .map(|tag| KeyValue {
                        key: tag.key,
                        value: tag.value,
                    })
                    .collect(),
                task_offsets,
                task_end_offsets,
                assignment: assignment(&current.map(tasks::assigned).unwrap_or_default()),
                target_assignment: assignment(&tasks::targeted(self.stored.targets.get(id))),
                ..Default::default()
            }
        });
        DescribedGroup {
            group_state: self.state().to_owned(),
            group_epoch: self.stored.group_epoch(),
            assignment_epoch: self.stored.assignment_epoch(),
            topology: self
                .stored
                .topology
                .as_ref()
                .map(|stored| topology(stored, image)),
            members: members.collect(),
            assignor_name: Some(ASSIGNOR_NAME.to_owned()),
            ..Default::default()
        }
    }

    /// Returns the partitions whose state stores can be queried at each endpoint.
    pub(super) fn endpoints(&self, image: &ClusterImage) -> Vec<EndpointToPartitions> {
        let by_id: BTreeMap<_, _> = self
            .stored
            .topology
            .iter()
            .flat_map(|topology| &topology.subtopologies)
            .map(|subtopology| (&subtopology.subtopology_id, subtopology))
            .collect();
        let read_by = |id: String, tasks: Vec<i32>, _| -> Vec<TopicPartition> {
            let topics = by_id
                .get(&id)
                .into_iter()
                .flat_map(|subtopology| inputs(subtopology))
                .filter_map(|name| image.topic(name));
            let read = topics.map(|topic| TopicPartition {
                topic: topic.name.to_string(),
                partitions: tasks
                    .iter()
                    .copied()
                    .filter(|task| *task < topic.partition_count())
                    .collect(),
            });
            read.filter(|topic| !topic.partitions.is_empty()).collect()
        };
        let endpoints = self.stored.members.iter().filter_map(|(id, member)| {
            let endpoint = member.user_endpoint.clone()?;
            let [active, standby] =
                tasks::lists(&tasks::assigned(self.stored.current.get(id)?), read_by);
            Some(EndpointToPartitions {
                user_endpoint: response::Endpoint {
                    host: endpoint.host,
                    port: endpoint.port,
                },
                active_partitions: active.concat(),
                standby_partitions: standby.concat(),
            })
        });
        endpoints.collect()
    }
}

fn assignment(tasks: &Tasks) -> Assignment {
    let [active_tasks, standby_tasks] =
        tasks::lists(tasks, |subtopology_id, partitions, _| TaskIds {
            subtopology_id,
            partitions,
        });
    Assignment {
        active_tasks,
        standby_tasks,
        warmup_tasks: Vec::new(),
    }
}

/// Describes a topology, with sorted lists. Once it is ready, its internal topics show their actual partition counts.
fn topology(topology: &super::Topology, image: &ClusterImage) -> Topology {
    let is_ready = Layout::new(topology, image).is_ok_and(|layout| layout.not_ready.is_none());
    let topic = |info: stored::TopicInfo| TopicInfo {
        partitions: image
            .topic(&info.name)
            .filter(|_| is_ready)
            .map_or(info.partitions, |existing| existing.partition_count()),
        name: info.name,
        replication_factor: info.replication_factor,
        topic_configs: info
            .topic_configs
            .into_iter()
            .map(|config| KeyValue {
                key: config.key,
                value: config.value,
            })
            .collect(),
    };
    let topics = |mut infos: Vec<stored::TopicInfo>| -> Vec<TopicInfo> {
        infos.sort_by(|one, other| one.name.cmp(&other.name));
        infos.into_iter().map(topic).collect()
    };
    let mut sorted = topology.subtopologies.clone();
    sorted.sort_by(|one, other| one.subtopology_id.cmp(&other.subtopology_id));
    let subtopologies = sorted.into_iter().map(|mut subtopology| {
        subtopology.source_topics.sort();
        subtopology.repartition_sink_topics.sort();
        Subtopology {
            subtopology_id: subtopology.subtopology_id,
            source_topics: subtopology.source_topics,
            repartition_sink_topics: subtopology.repartition_sink_topics,
            state_changelog_topics: topics(subtopology.state_changelog_topics),
            repartition_source_topics: topics(subtopology.repartition_source_topics),
        }
    });
    Topology {
        epoch: topology.epoch,
        subtopologies: Some(subtopologies.collect()),
    }
}
