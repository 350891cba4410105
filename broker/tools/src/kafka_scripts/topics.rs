//! `kafka-topics`. Shell.

use std::collections::BTreeMap;

use admin::cluster::configs::{DEFAULT_SOURCE, Kind};
use admin::cluster::error::BrokerError;
use admin::cluster::{ANY, Cluster, TopicPartition};
use admin::text::{join, number, numbers};
use anyhow::{Result, bail};
use clap::{ArgGroup, Args};
use host::escape::escaped;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponsePartition,
    MetadataResponseTopic, OngoingPartitionReassignment, describe_topic_partitions_request,
};
use protocol::types::Uuid;

use crate::kafka_scripts::Script;
use crate::kafka_scripts::runner::try_all;
use crate::name_pattern::NamePattern;
use crate::text::pair;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct Topics {
    /// Show the names of topics
    #[arg(long, group = "action")]
    list: bool,
    /// Create a topic
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    /// Show the configs of topics, and the leader, replicas and ISR of each partition
    #[arg(long, group = "action")]
    describe: bool,
    /// Add partitions to topics
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    alter: bool,
    /// Delete topics with all their records
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    /// The topic's name; except with --create, a regular expression
    #[arg(long)]
    topic: Option<String>,
    /// With --describe, select the topic by its id
    #[arg(long, allow_hyphen_values = true, conflicts_with_all = ["delete", "alter"])]
    topic_id: Option<Uuid>,
    /// The number of partitions; with --alter, the new total [default: the cluster's]
    #[arg(long, conflicts_with_all = ["list", "describe", "delete"])]
    partitions: Option<i32>,
    /// The number of replicas of each partition [default: the cluster's]
    #[arg(long, conflicts_with_all = ["list", "describe", "delete", "alter"])]
    replication_factor: Option<i16>,
    /// The brokers of each partition, such as 1:2,2:3 for two partitions with two replicas each
    #[arg(long, conflicts_with_all = ["list", "describe", "delete"])]
    replica_assignment: Option<String>,
    /// A config of the new topic, as NAME=VALUE; may be repeated
    #[arg(long, value_parser = pair, conflicts_with_all = ["list", "describe", "delete", "alter"])]
    config: Vec<(String, String)>,
    /// Has no effect, as in Kafka; use kafka-configs
    #[arg(long)]
    delete_config: Vec<String>,
    /// Succeed even if no topic matches
    #[arg(long)]
    if_exists: bool,
    /// With --create, succeed even if the topic exists
    #[arg(long)]
    if_not_exists: bool,
    /// Leave out internal topics
    #[arg(long)]
    exclude_internal: bool,
    /// With --describe, only topics that have configs of their own, without their partitions
    #[arg(long)]
    topics_with_overrides: bool,
    /// With --describe, only partitions with a replica outside the ISR
    #[arg(long)]
    under_replicated_partitions: bool,
    /// With --describe, only partitions without a live leader
    #[arg(long)]
    unavailable_partitions: bool,
    /// With --describe, only partitions whose ISR is smaller than min.insync.replicas
    #[arg(long)]
    under_min_isr_partitions: bool,
    /// With --describe, only partitions whose ISR has exactly min.insync.replicas members
    #[arg(long)]
    at_min_isr_partitions: bool,
    /// With --describe, how many partitions are requested at a time
    #[arg(long, default_value_t = 2000)]
    partition_size_limit_per_response: i32,
}

const COLLISION_WARNING: &str = "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore \
                                 ('_') could collide. To avoid issues it is best to use either, but not both.";

type Partition = DescribeTopicPartitionsResponsePartition;
type Reassignments = BTreeMap<TopicPartition, OngoingPartitionReassignment>;

impl Script for Topics {
    const FAILURE: Option<&str> = Some("Error while executing topic command : ");

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        if !self.delete_config.is_empty() {
            errln!(
                "--delete-config is no longer supported and has no effect; use kafka-configs.sh."
            );
        }
        let name = self.topic.as_deref().unwrap_or(".*");
        let assignment = self
            .replica_assignment
            .iter()
            .flat_map(|text| text.split(','))
            .map(|text| numbers(text, ':'));
        let assignment = assignment.collect::<Result<Vec<_>>>()?;
        if self.create {
            if name.contains(['.', '_']) {
                outln!("{COLLISION_WARNING}");
            }
            match cluster.create_topic(
                name,
                (self.partitions, self.replication_factor),
                assignment,
                &self.config,
            ) {
                Ok(()) => outln!("Created topic {name}."),
                Err(error)
                    if self.if_not_exists
                        && BrokerError::code_of(&error) == Some(ErrorCode::TopicAlreadyExists) => {}
                failed => return failed,
            }
            return Ok(());
        }
        let wanted = NamePattern::of_script(name)?;
        let mut topics = cluster.all_topics()?;
        topics.retain(|name, topic| {
            let id = self.topic_id.filter(|id| self.describe && !id.is_zero());
            id.map_or_else(|| wanted.is_match(name), |id| id == topic.topic_id)
                && !(self.exclude_internal && topic.is_internal)
        });
        if self.list {
            outln!("{}", join(topics.keys(), "\n"));
            return Ok(());
        }
        if topics.is_empty() {
            let named = self
                .topic_id
                .map(|id| id.to_string())
                .or(self.topic)
                .filter(|_| !self.if_exists);
            return named.map_or(Ok(()), |topic| {
                bail!("Topic '{topic}' does not exist as expected")
            });
        }
        if self.delete {
            return cluster.delete_topics(topics.into_keys().collect());
        }
        let moves = cluster.reassignments().unwrap_or_default(); // the client may not be authorized to list them
        try_all(cluster, &topics, |cluster, (name, topic)| {
            match self.partitions.filter(|_| self.alter) {
                Some(count) => cluster.add_partitions(
                    name,
                    count,
                    assignment.get(topic.partitions.len()..).unwrap_or_default(),
                ),
                None => self.print(cluster, name, topic, &moves),
            }
        })
    }
}

impl Topics {
    fn print(
        &self,
        cluster: &mut Cluster,
        name: &str,
        topic: &MetadataResponseTopic,
        moves: &Reassignments,
    ) -> Result<()> {
        let mut configs = cluster.configs(Kind::Topic, name)?;
        let partitions = self.partitions_of(cluster, name, topic)?;
        let min_isr = configs
            .iter()
            .find(|config| config.name == "min.insync.replicas")
            .and_then(|config| config.value.as_deref());
        let min_isr: usize = min_isr.map_or(Ok(1), number)?;
        configs.retain(|config| config.config_source != DEFAULT_SOURCE);
        let reassignment_of =
            |partition: &Partition| moves.get(&(name.to_owned(), partition.partition_index));
        let factor = |partition: &Partition| {
            reassignment_of(partition).map_or(partition.replica_nodes.len(), |ongoing| {
                ongoing.replicas.len() - ongoing.adding_replicas.len()
            })
        };
        let filters = [
            self.under_replicated_partitions,
            self.unavailable_partitions,
            self.under_min_isr_partitions,
            self.at_min_isr_partitions,
        ];
        let shows_all = !filters.contains(&true);
        if shows_all && !(self.topics_with_overrides && configs.is_empty()) {
            let configs = join(
                configs.iter().map(|config| {
                    format!(
                        "{}={}",
                        config.name,
                        config.value.as_deref().unwrap_or("null")
                    )
                }),
                ",",
            );
            let id = topic.topic_id;
            let count = partitions.len();
            let factor = partitions.first().map_or(0, factor);
            outln!(
                "Topic: {name}\tTopicId: {id}\tPartitionCount: {count}\tReplicationFactor: {factor}\tConfigs: {}",
                escaped(&configs)
            );
        }
        for partition in partitions.iter().filter(|_| !self.topics_with_overrides) {
            let isr_size = partition.isr_nodes.len();
            let is_offline = partition.leader_id < 0;
            let conditions = [
                isr_size < factor(partition),
                is_offline,
                is_offline || isr_size < min_isr,
                isr_size == min_isr,
            ];
            if shows_all
                || filters
                    .into_iter()
                    .zip(conditions)
                    .any(|(is_selected, is_met)| is_selected && is_met)
            {
                outln!(
                    "\tTopic: {name}\t{}",
                    partition_line(partition, reassignment_of(partition))
                );
            }
        }
        Ok(())
    }

    fn partitions_of(
        &self,
        cluster: &mut Cluster,
        name: &str,
        topic: &MetadataResponseTopic,
    ) -> Result<Vec<Partition>> {
        if !cluster.supports::<DescribeTopicPartitionsRequest>(ANY)? {
            let all = topic.partitions.iter().cloned().map(|partition| Partition {
                partition_index: partition.partition_index,
                leader_id: partition.leader_id,
                replica_nodes: partition.replica_nodes,
                isr_nodes: partition.isr_nodes,
                ..Default::default()
            });
            return Ok(all.collect());
        }
        let mut request = DescribeTopicPartitionsRequest {
            topics: vec![describe_topic_partitions_request::TopicRequest {
                name: name.to_owned(),
            }],
            response_partition_limit: self.partition_size_limit_per_response,
            cursor: None,
        };
        let mut all = Vec::new();
        loop {
            let response = cluster.call(ANY, &request)?;
            all.extend(
                response
                    .topics
                    .into_iter()
                    .flat_map(|topic| topic.partitions),
            );
            let Some(next) = response.next_cursor else {
                return Ok(all);
            };
            request.cursor = Some(describe_topic_partitions_request::Cursor {
                topic_name: next.topic_name,
                partition_index: next.partition_index,
            });
        }
    }
}

fn partition_line(partition: &Partition, moving: Option<&OngoingPartitionReassignment>) -> String {
    let leader = if partition.leader_id < 0 {
        "none".into()
    } else {
        partition.leader_id.to_string()
    };
    let mut lists = vec![
        ("Replicas", Some(&partition.replica_nodes)),
        ("Isr", Some(&partition.isr_nodes)),
    ];
    if let Some(ongoing) = moving {
        lists.extend([
            ("Adding Replicas", Some(&ongoing.adding_replicas)),
            ("Removing Replicas", Some(&ongoing.removing_replicas)),
        ]);
    }
    lists.extend([
        ("Elr", partition.eligible_leader_replicas.as_ref()),
        ("LastKnownElr", partition.last_known_elr.as_ref()),
    ]);
    let lists = lists.iter().map(|(name, ids)| {
        format!(
            "{name}: {}",
            ids.map_or_else(|| "N/A".into(), |ids| join(ids, ","))
        )
    });
    format!(
        "Partition: {}\tLeader: {leader}\t{}",
        partition.partition_index,
        join(lists, "\t")
    )
}
