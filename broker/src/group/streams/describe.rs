//! A streams group as `StreamsGroupDescribe` tells of it, and as its members see it for their queries. Pure.

use std::collections::BTreeMap;

use protocol::messages::coordinator::streams_group_topology_value as stored;
use protocol::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TopicInfo,
    Topology,
};
use protocol::messages::streams_group_heartbeat_response::{
    self as heard, EndpointToPartitions, TopicPartition,
};

use super::StreamsGroup;
use super::layout::{Layout, inputs};
use super::tasks::{self, Tasks};
use crate::metadata::image::ClusterImage;

impl StreamsGroup {
    /// But for its id.
    pub(crate) fn describe(&self, image: &ClusterImage) -> DescribedGroup {
        let members = self.stored.members.iter().map(|(id, it)| {
            let (it, current) = (it.clone(), self.stored.current.get(id));
            Member {
                member_id: id.clone(),
                member_epoch: current.map_or(0, |it| it.member_epoch),
                instance_id: it.instance_id,
                rack_id: it.rack_id,
                client_id: it.client_id,
                client_host: it.client_host,
                topology_epoch: it.topology_epoch,
                process_id: it.process_id,
                user_endpoint: it.user_endpoint.map(|it| Endpoint {
                    host: it.host,
                    port: it.port,
                }),
                client_tags: it
                    .client_tags
                    .into_iter()
                    .map(|it| KeyValue {
                        key: it.key,
                        value: it.value,
                    })
                    .collect(),
                assignment: assignment(&current.map(tasks::assigned).unwrap_or_default()),
                target_assignment: assignment(&tasks::targeted(self.stored.targets.get(id))),
                ..Default::default()
            }
        });
        DescribedGroup {
            group_state: self.state().to_owned(),
            group_epoch: self.stored.group_epoch(),
            assignment_epoch: self.stored.assignment_epoch(),
            topology: self.stored.topology.as_ref().map(|it| topology(it, image)),
            members: members.collect(),
            ..Default::default()
        }
    }

    /// Which partitions' stores can be queried where.
    pub(super) fn endpoints(&self, image: &ClusterImage) -> Vec<EndpointToPartitions> {
        let by_id: BTreeMap<_, _> = self
            .stored
            .topology
            .iter()
            .flat_map(|it| &it.subtopologies)
            .map(|it| (&it.subtopology_id, it))
            .collect();
        let read_by = |id: String, tasks: Vec<i32>, _| -> Vec<TopicPartition> {
            let topics = by_id
                .get(&id)
                .into_iter()
                .flat_map(|it| inputs(it))
                .filter_map(|name| image.topic(name));
            let read = topics.map(|it| TopicPartition {
                topic: it.name.to_string(),
                partitions: tasks
                    .iter()
                    .copied()
                    .filter(|task| *task < it.partition_count())
                    .collect(),
            });
            read.filter(|it| !it.partitions.is_empty()).collect()
        };
        let endpoints = self.stored.members.iter().filter_map(|(id, member)| {
            let endpoint = member.user_endpoint.clone()?;
            let [active, standby] =
                tasks::lists(&tasks::assigned(self.stored.current.get(id)?), read_by);
            Some(EndpointToPartitions {
                user_endpoint: heard::Endpoint {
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

/// Once it is ready, with the partitions that its internal topics have.
fn topology(topology: &super::Topology, image: &ClusterImage) -> Topology {
    let is_ready = Layout::new(topology, image).is_ok_and(|it| it.obstacle.is_none());
    let topic = |it: stored::TopicInfo| TopicInfo {
        partitions: image
            .topic(&it.name)
            .filter(|_| is_ready)
            .map_or(it.partitions, |it| it.partition_count()),
        name: it.name,
        replication_factor: it.replication_factor,
        topic_configs: it
            .topic_configs
            .into_iter()
            .map(|it| KeyValue {
                key: it.key,
                value: it.value,
            })
            .collect(),
    };
    let subtopologies = topology
        .subtopologies
        .iter()
        .cloned()
        .map(|it| Subtopology {
            subtopology_id: it.subtopology_id,
            source_topics: it.source_topics,
            repartition_sink_topics: it.repartition_sink_topics,
            state_changelog_topics: it.state_changelog_topics.into_iter().map(topic).collect(),
            repartition_source_topics: it
                .repartition_source_topics
                .into_iter()
                .map(topic)
                .collect(),
        });
    Topology {
        epoch: topology.epoch,
        subtopologies: Some(subtopologies.collect()),
    }
}
