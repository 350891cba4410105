//! Brokers, topics and where their partitions are. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use anyhow::{Context as _, Result};
use protocol::error_code::ErrorCode;
use protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use protocol::messages::delete_topics_request::DeleteTopicsRequest;
use protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::list_partition_reassignments_response::OngoingPartitionReassignment;
use protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use protocol::messages::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};

use crate::cluster::limits::check_repetition;
use crate::cluster::refused::{check, check_told};
use crate::cluster::{ANY, Cluster, Place, TIMEOUT_MS};

/// Kafka has no topic with a longer name.
const TOPIC_NAME_BYTES_MAX: usize = 249;
const TOPICS_PER_REQUEST: usize = 500;
/// What the cache of topics takes for a partition.
const CACHED_PARTITION_BYTES: usize = 192;

impl Cluster {
    /// `None` asks for all topics. The described topics go to the cache; the result keeps only those with an error.
    pub(crate) fn metadata(
        &mut self,
        topics: Option<&[&str]>,
        creates: bool,
    ) -> Result<MetadataResponse> {
        let named = |name: &&str| MetadataRequestTopic {
            name: Some((*name).to_owned()),
            ..Default::default()
        };
        let request = MetadataRequest {
            topics: topics.map(|it| it.iter().map(named).collect()),
            allow_auto_topic_creation: creates,
            ..Default::default()
        };
        let mut answer = self.ask(ANY, &request)?;
        check_repetition(answer.topics.iter().map(|topic| {
            (
                topic.partitions.len(),
                topic.name.as_ref().map_or(0, String::len),
            )
        }))?;
        self.brokers = answer
            .brokers
            .iter()
            .map(|it| (it.node_id, it.clone()))
            .collect();
        for mut topic in answer.topics.extract_if(.., |it| it.error_code == 0) {
            topic.partitions.sort_by_key(|it| it.partition_index);
            let name = topic.name.clone().unwrap_or_default();
            self.topics.insert(name, Rc::new(topic));
        }
        Ok(answer)
    }

    pub(crate) fn brokers(&mut self) -> Result<BTreeMap<i32, MetadataResponseBroker>> {
        self.metadata(Some(&[]), false)?;
        Ok(self.brokers.clone())
    }

    pub(crate) fn all_topics(&mut self) -> Result<BTreeMap<String, Rc<MetadataResponseTopic>>> {
        self.topics.clear();
        self.metadata(None, false)?;
        Ok(self.topics.clone())
    }

    pub(crate) fn topic(&mut self, name: &str) -> Result<Rc<MetadataResponseTopic>> {
        if !self.topics.contains_key(name) {
            let answer = self.metadata(Some(&[name]), false)?;
            let codes = answer.topics.iter().map(|it| it.error_code);
            codes
                .filter(|it| *it != ErrorCode::UnknownTopicOrPartition.code())
                .try_for_each(check)?;
        }
        self.topics
            .get(name)
            .cloned()
            .with_context(|| format!("there is no topic {name:?}"))
    }

    /// Has it made where the cluster does that for who asks.
    pub(crate) fn await_topic(&mut self, name: &str) -> Result<()> {
        let found = self.retrying(|it| {
            it.metadata(Some(&[name]), true)?
                .topics
                .iter()
                .try_for_each(|it| check(it.error_code))
        });
        found.with_context(|| format!("topic {name}"))
    }

    pub fn places(&mut self, topic: &str) -> Result<Vec<Place>> {
        Ok(self
            .topic(topic)?
            .partitions
            .iter()
            .map(|it| (topic.to_owned(), it.partition_index))
            .collect())
    }

    pub(crate) fn partition(
        &mut self,
        (topic, index): &Place,
    ) -> Result<MetadataResponsePartition> {
        let found = self
            .topic(topic)?
            .partitions
            .get(usize::try_from(*index).unwrap_or(usize::MAX))
            .cloned();
        found.with_context(|| format!("there is no partition {topic}-{index}"))
    }

    /// Caches the metadata of these topics, in few requests. One that cannot be described stays out of the cache.
    pub(crate) fn load_topics<'a>(&mut self, names: impl Iterator<Item = &'a str>) -> Result<()> {
        let missing: BTreeSet<_> = names
            .filter(|name| name.len() <= TOPIC_NAME_BYTES_MAX && !self.topics.contains_key(*name))
            .collect();
        for names in Vec::from_iter(missing).chunks(TOPICS_PER_REQUEST) {
            self.metadata(Some(names), false)?;
            let cached: usize = self.topics.values().map(|it| it.partitions.len()).sum();
            let bytes = cached * CACHED_PARTITION_BYTES;
            self.memory.check("the metadata of the topics", bytes)?;
        }
        Ok(())
    }

    /// 0 for a topic that is not in the cache.
    pub(crate) fn cached_partition_count(&self, topic: &str) -> usize {
        self.topics.get(topic).map_or(0, |it| it.partitions.len())
    }

    /// Those of them that have a leader now.
    pub fn in_service(&mut self, mut places: Vec<Place>) -> Result<Vec<Place>> {
        self.load_topics(places.iter().map(|(topic, _)| topic.as_str()))?;
        places.retain(|place| {
            self.topics.contains_key(&place.0)
                && self.partition(place).is_ok_and(|it| it.leader_id >= 0)
        });
        Ok(places)
    }

    /// A request for each leader, made of the entries of its partitions.
    pub(crate) fn for_leaders<'a, P, R>(
        &mut self,
        entries: impl Iterator<Item = (&'a Place, P)>,
        request: impl Fn(Vec<(&'a String, P)>) -> R,
    ) -> Result<Vec<(i32, R)>> {
        let mut leaders: BTreeMap<i32, Vec<_>> = BTreeMap::new();
        for (place, entry) in entries {
            let leader = self.partition(place)?.leader_id;
            if leader < 0 {
                check(ErrorCode::LeaderNotAvailable.code())?;
            }
            leaders.entry(leader).or_default().push((&place.0, entry));
        }
        Ok(leaders
            .into_iter()
            .map(|(leader, entries)| (leader, request(entries)))
            .collect())
    }

    /// What is not said is as the cluster's defaults have it.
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
        let answer = self.ask(
            ANY,
            &CreateTopicsRequest {
                topics: vec![topic],
                timeout_ms: TIMEOUT_MS,
                validate_only: false,
            },
        )?;
        answer
            .topics
            .into_iter()
            .try_for_each(|it| check_told(it.error_code, it.error_message))
    }

    /// `assignment` is that of the new partitions, or empty.
    pub(crate) fn grow_topic(
        &mut self,
        name: &str,
        count: i32,
        assignment: &[Vec<i32>],
    ) -> Result<()> {
        let assigned = assignment.iter().map(|it| CreatePartitionsAssignment {
            broker_ids: it.clone(),
        });
        let topic = CreatePartitionsTopic {
            name: name.to_owned(),
            count,
            assignments: (!assignment.is_empty()).then(|| assigned.collect()),
        };
        let answer = self.ask(
            ANY,
            &CreatePartitionsRequest {
                topics: vec![topic],
                timeout_ms: TIMEOUT_MS,
                validate_only: false,
            },
        )?;
        answer
            .results
            .into_iter()
            .try_for_each(|it| check_told(it.error_code, it.error_message))
    }

    pub fn delete_topics(&mut self, topic_names: Vec<String>) -> Result<()> {
        let answer = self.ask(
            ANY,
            &DeleteTopicsRequest {
                topic_names,
                timeout_ms: TIMEOUT_MS,
                ..Default::default()
            },
        )?;
        answer
            .responses
            .into_iter()
            .try_for_each(|it| check_told(it.error_code, it.error_message))
    }

    pub(crate) fn log_dirs(&mut self, broker: i32) -> Result<Vec<DescribeLogDirsResult>> {
        let answer = self.ask(broker, &DescribeLogDirsRequest { topics: None })?;
        let topics = answer.results.iter().flat_map(|it| &it.topics);
        check_repetition(topics.map(|it| (it.partitions.len(), it.name.len())))?;
        check(answer.error_code).map(|()| answer.results)
    }

    pub(crate) fn reassignments(
        &mut self,
    ) -> Result<BTreeMap<Place, OngoingPartitionReassignment>> {
        let answer = self.ask(
            ANY,
            &ListPartitionReassignmentsRequest {
                timeout_ms: TIMEOUT_MS,
                topics: None,
            },
        )?;
        check_told(answer.error_code, answer.error_message)?;
        check_repetition(
            answer
                .topics
                .iter()
                .map(|it| (it.partitions.len(), it.name.len())),
        )?;
        Ok(answer
            .topics
            .into_iter()
            .flat_map(|topic| {
                topic
                    .partitions
                    .into_iter()
                    .map(move |it| ((topic.name.clone(), it.partition_index), it))
            })
            .collect())
    }
}
