//! Metadata and admin requests for brokers, topics and partitions. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use anyhow::{Context as _, Result};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreatePartitionsAssignment,
    CreatePartitionsRequest, CreatePartitionsTopic, CreateTopicsRequest, DeleteTopicsRequest,
    DescribeLogDirsRequest, DescribeLogDirsResult, ListPartitionReassignmentsRequest,
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic, OngoingPartitionReassignment,
};

use crate::cluster::error::{UnknownTopic, check, check_with_message};
use crate::cluster::limits::check_repetition;
use crate::cluster::{ANY, Cluster, TIMEOUT_MS, TopicPartition};

/// Kafka has no topic with a longer name.
const TOPIC_NAME_BYTES_MAX: usize = 249;
pub(super) const TOPICS_PER_REQUEST: usize = 500;
/// The memory of one partition in the topic cache.
const CACHED_PARTITION_BYTES: usize = 192;

impl Cluster {
    /// Requests metadata; `None` means all topics. Described topics are moved to the cache, so the result has only
    /// those with an error.
    pub fn metadata(&mut self, topics: Option<&[&str]>, creates: bool) -> Result<MetadataResponse> {
        let named = |name: &&str| MetadataRequestTopic {
            name: Some((*name).to_owned()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: topics.map(|names| names.iter().map(named).collect()),
            allow_auto_topic_creation: creates,
            ..Default::default()
        };
        let mut response = self.call(ANY, &request)?;
        check_repetition(response.topics.iter().map(|topic| {
            (
                topic.partitions.len(),
                topic.name.as_ref().map_or(0, String::len),
            )
        }))?;
        if let Some(cluster_id) = &response.cluster_id {
            self.learn_cluster_id(cluster_id);
        }
        self.brokers = response
            .brokers
            .iter()
            .map(|broker| (broker.node_id, broker.clone()))
            .collect();
        for mut topic in response
            .topics
            .extract_if(.., |topic| topic.error_code == 0)
        {
            topic
                .partitions
                .sort_by_key(|partition| partition.partition_index);
            let name = topic.name.clone().unwrap_or_default();
            self.topics.insert(name, Rc::new(topic));
        }
        Ok(response)
    }

    pub fn brokers(&mut self) -> Result<BTreeMap<i32, MetadataResponseBroker>> {
        if !self.uses_controllers {
            self.metadata(Some(&[]), false)?;
        }
        Ok(self.brokers.clone())
    }

    pub fn all_topics(&mut self) -> Result<BTreeMap<String, Rc<MetadataResponseTopic>>> {
        self.topics.clear();
        self.metadata(None, false)?;
        Ok(self.topics.clone())
    }

    pub fn topic(&mut self, name: &str) -> Result<Rc<MetadataResponseTopic>> {
        if !self.topics.contains_key(name) {
            let response = self.metadata(Some(&[name]), false)?;
            let codes = response.topics.iter().map(|topic| topic.error_code);
            codes
                .filter(|code| *code != ErrorCode::UnknownTopicOrPartition.code())
                .try_for_each(check)?;
        }
        self.topics
            .get(name)
            .cloned()
            .ok_or_else(|| UnknownTopic(name.to_owned()).into())
    }

    /// Waits until a topic exists, and has it auto-created if the cluster allows that.
    pub fn await_topic(&mut self, name: &str) -> Result<()> {
        let found = self.retrying(|cluster| {
            cluster
                .metadata(Some(&[name]), true)?
                .topics
                .iter()
                .try_for_each(|topic| check(topic.error_code))
        });
        found.with_context(|| format!("topic {name}"))
    }

    pub fn partitions_of(&mut self, topic: &str) -> Result<Vec<TopicPartition>> {
        Ok(self
            .topic(topic)?
            .partitions
            .iter()
            .map(|partition| (topic.to_owned(), partition.partition_index))
            .collect())
    }

    pub fn partition(
        &mut self,
        (topic, index): &TopicPartition,
    ) -> Result<MetadataResponsePartition> {
        let found = self
            .topic(topic)?
            .partitions
            .get(usize::try_from(*index).unwrap_or(usize::MAX))
            .cloned();
        found.with_context(|| format!("there is no partition {topic}-{index}"))
    }

    /// Caches the metadata of these topics, in few requests. One that cannot be described stays out of the cache.
    pub fn load_topics<'a>(&mut self, names: impl Iterator<Item = &'a str>) -> Result<()> {
        let missing: BTreeSet<_> = names
            .filter(|name| name.len() <= TOPIC_NAME_BYTES_MAX && !self.topics.contains_key(*name))
            .collect();
        for names in Vec::from_iter(missing).chunks(TOPICS_PER_REQUEST) {
            self.metadata(Some(names), false)?;
            let cached: usize = self
                .topics
                .values()
                .map(|topic| topic.partitions.len())
                .sum();
            let bytes = cached * CACHED_PARTITION_BYTES;
            self.memory.check("the metadata of the topics", bytes)?;
        }
        Ok(())
    }

    /// 0 for a topic that is not in the cache.
    pub fn cached_partition_count(&self, topic: &str) -> usize {
        self.topics
            .get(topic)
            .map_or(0, |topic| topic.partitions.len())
    }

    /// Keeps only the partitions that currently have a leader.
    pub fn with_leader(
        &mut self,
        mut topic_partitions: Vec<TopicPartition>,
    ) -> Result<Vec<TopicPartition>> {
        self.load_topics(topic_partitions.iter().map(|(topic, _)| topic.as_str()))?;
        topic_partitions.retain(|topic_partition| {
            self.topics.contains_key(&topic_partition.0)
                && self.partition(topic_partition).is_ok_and(|partition| {
                    partition.leader_id >= 0
                        && !self.skipped_brokers.contains_key(&partition.leader_id)
                })
        });
        Ok(topic_partitions)
    }

    /// Whether the partition exists and has no leader.
    pub fn is_offline(&mut self, topic_partition: &TopicPartition) -> bool {
        self.partition(topic_partition)
            .is_ok_and(|partition| partition.leader_id < 0)
    }

    /// Fails at once, instead of after the retries of an offset lookup.
    pub fn check_leaders(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        let mut unknown = Vec::new();
        let mut offline = Vec::new();
        for partition @ (topic, index) in partitions {
            let count = self.topic(topic)?.partitions.len();
            if !usize::try_from(*index).is_ok_and(|index| index < count) {
                unknown.push(format!("{topic}-{index}"));
            } else if self.is_offline(partition) {
                offline.push(format!("{topic}-{index}"));
            }
        }
        for (names, code, problem) in [
            (unknown, ErrorCode::UnknownTopicOrPartition, "do not exist"),
            (offline, ErrorCode::LeaderNotAvailable, "have no leader"),
        ] {
            if !names.is_empty() {
                let message = format!("The partitions \"{}\" {problem}", names.join(","));
                check_with_message(code.code(), Some(message))?;
            }
        }
        Ok(())
    }

    /// Builds one request for each leader from the entries of its partitions.
    pub fn for_leaders<'a, P, R>(
        &mut self,
        entries: impl Iterator<Item = (&'a TopicPartition, P)>,
        request: impl Fn(Vec<(&'a String, P)>) -> R,
    ) -> Result<Vec<(i32, R)>> {
        let mut leaders: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for (topic_partition, entry) in entries {
            let leader = self.partition(topic_partition)?.leader_id;
            if leader < 0 {
                check(ErrorCode::LeaderNotAvailable.code())?;
            }
            leaders
                .entry(leader)
                .or_default()
                .push((&topic_partition.0, entry));
        }
        Ok(leaders
            .into_iter()
            .map(|(leader, entries)| (leader, request(entries)))
            .collect())
    }

    /// Creates a topic. Values that are not given use the cluster's defaults.
    pub fn create_topic(
        &mut self,
        name: &str,
        (partitions, replicas): (Option<i32>, Option<i16>),
        assignment: Vec<Vec<i32>>,
        configs: &[(String, String)],
    ) -> Result<()> {
        let config = |(name, value): &(String, String)| CreatableTopicConfig {
            name: name.clone(),
            value: Some(value.clone()),
        };
        let assigned = |(partition_index, broker_ids)| CreatableReplicaAssignment {
            partition_index,
            broker_ids,
        };
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: partitions.unwrap_or(-1),
            replication_factor: replicas.unwrap_or(-1),
            assignments: (0..).zip(assignment).map(assigned).collect(),
            configs: configs.iter().map(config).collect(),
        };
        let response = self.call(
            ANY,
            &CreateTopicsRequest {
                topics: vec![topic],
                timeout_ms: TIMEOUT_MS,
                validate_only: false,
            },
        )?;
        response
            .topics
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }

    /// Adds partitions. `assignment` has the replicas of the new partitions, or is empty.
    pub fn add_partitions(
        &mut self,
        name: &str,
        count: i32,
        assignment: &[Vec<i32>],
    ) -> Result<()> {
        let assigned = assignment
            .iter()
            .map(|replicas| CreatePartitionsAssignment {
                broker_ids: replicas.clone(),
            });
        let topic = CreatePartitionsTopic {
            name: name.to_owned(),
            count,
            assignments: (!assignment.is_empty()).then(|| assigned.collect()),
        };
        let response = self.call(
            ANY,
            &CreatePartitionsRequest {
                topics: vec![topic],
                timeout_ms: TIMEOUT_MS,
                validate_only: false,
            },
        )?;
        response
            .results
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }

    pub fn delete_topics(&mut self, topic_names: Vec<String>) -> Result<()> {
        let response = self.call(
            ANY,
            &DeleteTopicsRequest {
                topic_names,
                timeout_ms: TIMEOUT_MS,
                ..Default::default()
            },
        )?;
        response
            .responses
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }

    pub fn log_dirs(&mut self, broker: i32) -> Result<Vec<DescribeLogDirsResult>> {
        let response = self.call(broker, &DescribeLogDirsRequest { topics: None })?;
        let topics = response.results.iter().flat_map(|dir| &dir.topics);
        check_repetition(topics.map(|topic| (topic.partitions.len(), topic.name.len())))?;
        check(response.error_code).map(|()| response.results)
    }

    pub fn reassignments(
        &mut self,
    ) -> Result<BTreeMap<TopicPartition, OngoingPartitionReassignment>> {
        let response = self.call(
            ANY,
            &ListPartitionReassignmentsRequest {
                timeout_ms: TIMEOUT_MS,
                topics: None,
            },
        )?;
        check_with_message(response.error_code, response.error_message)?;
        check_repetition(
            response
                .topics
                .iter()
                .map(|topic| (topic.partitions.len(), topic.name.len())),
        )?;
        Ok(response
            .topics
            .into_iter()
            .flat_map(|topic| {
                topic.partitions.into_iter().map(move |partition| {
                    ((topic.name.clone(), partition.partition_index), partition)
                })
            })
            .collect())
    }
}
