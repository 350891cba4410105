//! `kafka-get-offsets`, `kafka-delete-records`, `kafka-leader-election` and `kafka-log-dirs`. Shell.

use std::iter;
use std::mem;
use std::ops::Range;
use std::path::PathBuf;
use std::slice;
use std::time::Duration;

use admin::cluster::error::{BrokerError, check, check_with_message};
use admin::cluster::offsets::Offsets;
use admin::cluster::{ANY, Cluster, TIMEOUT_MS, TopicPartition, by_topic};
use admin::text::{join, number};
use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use protocol::error_code::ErrorCode;
use protocol::messages::{
    DescribeLogDirsPartition, DescribeLogDirsResult, ElectLeadersRequest, elect_leaders_request,
};
use serde::{Deserialize, Serialize};

use crate::kafka_scripts::runner::try_all;
use crate::kafka_scripts::{Script, read_json};
use crate::name_pattern::NamePattern;

#[derive(Args, Debug)]
pub(super) struct GetOffsets {
    /// A regular expression for the topics [default: all]
    #[arg(long)]
    topic: Option<String>,
    /// Partition numbers, separated by commas [default: all]
    #[arg(long, value_delimiter = ',')]
    partitions: Vec<i32>,
    /// PATTERN:PARTITIONS entries separated by commas, such as orders:0-3; a range excludes its end
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<String>,
    /// A timestamp in milliseconds, or latest, earliest, max-timestamp, earliest-local, latest-tiered or earliest-pending-upload
    #[arg(long, default_value = "latest")]
    time: String,
    /// Leave out internal topics
    #[arg(long)]
    exclude_internal_topics: bool,
}

#[derive(Args, Debug)]
pub(super) struct DeleteRecords {
    /// A JSON file with partitions, and for each the offset below which records are deleted
    #[arg(long)]
    offset_json_file: PathBuf,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct LeaderElection {
    /// Elect the first replica if it is in the ISR (preferred), or any live replica of a partition without a leader (unclean)
    #[arg(long, value_parser = ["preferred", "unclean"], ignore_case = true)]
    election_type: String,
    /// Every partition that needs such an election
    #[arg(long, group = "action")]
    all_topic_partitions: bool,
    /// The topic of a single partition
    #[arg(long, group = "action", requires = "partition")]
    topic: Option<String>,
    /// The partition of --topic
    #[arg(long)]
    partition: Option<i32>,
    /// A JSON file that lists the partitions
    #[arg(long, group = "action")]
    path_to_json_file: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(super) struct LogDirs {
    /// Print the log directories and the sizes of their replicas as JSON
    #[arg(long, required = true)]
    describe: bool,
    /// Broker ids, separated by commas [default: all]
    #[arg(long, value_delimiter = ',')]
    broker_list: Vec<i32>,
    /// Topics, separated by commas [default: all]
    #[arg(long, value_delimiter = ',')]
    topic_list: Vec<String>,
}

#[derive(Deserialize)]
struct PartitionsFile {
    partitions: Vec<ListedPartition>,
}

#[derive(Deserialize)]
struct ListedPartition {
    topic: String,
    partition: i32,
    offset: Option<i64>,
}

impl Script for GetOffsets {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        const TIMES: [&str; 6] = [
            "latest",
            "earliest",
            "max-timestamp",
            "earliest-local",
            "latest-tiered",
            "earliest-pending-upload",
        ];
        let time = (1..)
            .zip(TIMES)
            .find(|(_, name)| *name == self.time)
            .map_or_else(|| number(&self.time), |(code, _): (i64, _)| Ok(-code))?;
        let ranges = self
            .topic_partitions
            .iter()
            .map(|text| range(text))
            .collect::<Result<Vec<_>>>()?;
        let wanted = NamePattern::of_script(self.topic.as_deref().unwrap_or(".*"))?;
        let topics = cluster.all_topics()?.into_iter().filter(|(name, topic)| {
            wanted.is_match(name) && !(topic.is_internal && self.exclude_internal_topics)
        });
        let mut topic_partitions =
            cluster.expand_partitions(&topics.map(|(name, _)| name).collect::<Vec<_>>())?;
        topic_partitions
            .retain(|(_, index)| self.partitions.is_empty() || self.partitions.contains(index));
        topic_partitions.retain(|(topic, index)| {
            ranges.is_empty()
                || ranges
                    .iter()
                    .any(|(names, indexes)| names.is_match(topic) && indexes.contains(index))
        });
        ensure!(
            !topic_partitions.is_empty(),
            "Could not match any topic-partitions with the specified filters"
        );
        let mut offsets = Vec::from_iter(available_offsets(cluster, &topic_partitions, time)?);
        offsets.sort_by_cached_key(|((topic, index), _)| format!("{topic}-{index}")); // Kafka's order
        for ((topic, index), offset) in offsets {
            outln!("{topic}:{index}:{offset}");
        }
        Ok(())
    }
}

/// Looks up offsets. A partition that is offline or fails is reported on standard error, and left out.
fn available_offsets(
    cluster: &mut Cluster,
    topic_partitions: &[TopicPartition],
    time: i64,
) -> Result<Offsets> {
    let without_retries = |cluster: &mut Cluster, partitions: &[TopicPartition]| {
        let retry_timeout = mem::replace(&mut cluster.retry_timeout, Duration::ZERO);
        let offsets = cluster.offsets_at(partitions, time);
        cluster.retry_timeout = retry_timeout;
        offsets
    };
    // A partition may go offline between two attempts.
    let mut online = Vec::new();
    let of_online = cluster.retrying(|cluster| {
        online = cluster.with_leader(topic_partitions.to_vec())?;
        without_retries(cluster, &online)
    });
    let (mut offsets, answered) = match of_online {
        Ok(offsets) => (offsets, online),
        Err(error) if BrokerError::code_of(&error).is_some() => Default::default(),
        Err(error) => return Err(error),
    };
    for partition @ (topic, index) in topic_partitions {
        if answered.binary_search(partition).is_ok() {
            continue;
        }
        match without_retries(cluster, slice::from_ref(partition)) {
            Ok(found) => offsets.extend(found),
            Err(error) => errln!(
                "Skip getting offsets for topic-partition {topic}-{index} due to error: {}",
                BrokerError::java_style(&error)
            ),
        }
    }
    Ok(offsets)
}

/// Parses `topic`, `topic:1` or `topic:1-4`. An omitted part matches everything.
fn range(text: &str) -> Result<(NamePattern, Range<i32>)> {
    let (topic, indexes) = text.split_once(':').unwrap_or((text, "-"));
    let bound = |text: &str, open: i32| {
        if text.is_empty() {
            Ok(open)
        } else {
            number(text)
        }
    };
    let indexes = match indexes.split_once('-') {
        Some((from, to)) => bound(from, 0)?..bound(to, i32::MAX)?,
        None => bound(indexes, 0)?..bound(indexes, i32::MAX)?.saturating_add(1),
    };
    Ok((
        NamePattern::of_script(if topic.is_empty() { ".*" } else { topic })?,
        indexes,
    ))
}

impl Script for DeleteRecords {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let listed = read_json::<PartitionsFile>(&self.offset_json_file)?.partitions;
        let offsets: Offsets = listed
            .iter()
            .filter_map(|entry| Some(((entry.topic.clone(), entry.partition), entry.offset?)))
            .collect();
        ensure!(
            offsets.len() == listed.len(),
            "each partition must be listed once, with an offset"
        );
        outln!("Executing records delete operation\nRecords delete operation completed:");
        for ((topic, index), result) in cluster.delete_records(offsets) {
            match result {
                Ok(start) => outln!("partition: {topic}-{index}\tlow_watermark: {start}"),
                Err(error) => outln!(
                    "partition: {topic}-{index}\terror: {}",
                    BrokerError::java_style(&error)
                ),
            }
        }
        Ok(())
    }
}

impl Script for LeaderElection {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let listed = self
            .path_to_json_file
            .as_deref()
            .map(read_json::<PartitionsFile>)
            .transpose()?;
        let listed = listed
            .iter()
            .flat_map(|file| &file.partitions)
            .map(|entry| (&entry.topic, entry.partition));
        let topics = by_topic(
            listed.chain(self.topic.as_ref().zip(self.partition)),
            |topic, partitions| elect_leaders_request::TopicPartitions { topic, partitions },
        );
        let kind = self.election_type.to_uppercase();
        let response = cluster.call(
            ANY,
            &ElectLeadersRequest {
                election_type: (kind == "UNCLEAN").into(),
                topic_partitions: (!self.all_topic_partitions).then_some(topics),
                timeout_ms: TIMEOUT_MS,
            },
        )?;
        check(response.error_code)?;
        let mut elected = Vec::new();
        let mut not_needed = Vec::new();
        let mut failed = 0;
        for topic in response.replica_election_results {
            for result in topic.partition_result {
                let name = format!("{}-{}", topic.topic, result.partition_id);
                match check_with_message(result.error_code, result.error_message) {
                    Ok(()) => elected.push(name),
                    Err(_) if result.error_code == ErrorCode::ElectionNotNeeded.code() => {
                        not_needed.push(name)
                    }
                    Err(error) => {
                        failed += 1;
                        outln!(
                            "Error completing leader election ({kind}) for partition: {name}: {}",
                            BrokerError::java_style(&error)
                        );
                    }
                }
            }
        }
        if !elected.is_empty() {
            outln!(
                "Successfully completed leader election ({kind}) for partitions {}",
                elected.join(", ")
            );
        }
        if !not_needed.is_empty() {
            outln!(
                "Valid replica already elected for partitions {}",
                not_needed.join(", ")
            );
        }
        ensure!(failed == 0, "{failed} replica(s) could not be elected");
        Ok(())
    }
}

/// The output of `kafka-log-dirs`. The fields of these types are in Kafka's order, on which text searches rely.
#[derive(Serialize)]
struct LogDirsReport {
    brokers: Vec<BrokerLogDirs>,
    version: i32,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct BrokerLogDirs {
    broker: i32,
    log_dirs: Vec<LogDir>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct LogDir {
    partitions: Vec<Replica>,
    error: Option<String>,
    log_dir: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Replica {
    partition: String,
    size: i64,
    offset_lag: i64,
    is_future: bool,
}

impl Script for LogDirs {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let live = cluster.brokers()?;
        let mut ids = self.broker_list.clone();
        if ids.is_empty() {
            ids.extend(live.keys());
        }
        let unknown = join(ids.iter().filter(|id| !live.contains_key(id)), ",");
        ensure!(
            unknown.is_empty(),
            "ERROR: The given brokers do not exist from --broker-list: {unknown}. Current existent brokers: {}",
            join(live.keys(), ",")
        );
        outln!("Querying brokers for log directories information");
        let mut brokers = Vec::new();
        let result = try_all(cluster, ids, |cluster, broker| {
            let results = cluster.log_dirs(broker);
            let results = results.with_context(|| format!("broker {broker}"))?;
            let log_dirs = results.into_iter().map(|dir| self.log_dir(dir)).collect();
            brokers.push(BrokerLogDirs { broker, log_dirs });
            Ok(())
        });
        outln!(
            "Received log directory information from brokers {}",
            join(brokers.iter().map(|found| found.broker), ",")
        );
        let report = LogDirsReport {
            brokers,
            version: 1,
        };
        outln!("{}", serde_json::to_string(&report)?);
        result
    }
}

impl LogDirs {
    fn log_dir(&self, dir: DescribeLogDirsResult) -> LogDir {
        let topics = dir
            .topics
            .iter()
            .filter(|topic| self.topic_list.is_empty() || self.topic_list.contains(&topic.name));
        let replica = |(topic, replica): (&String, &DescribeLogDirsPartition)| Replica {
            partition: format!("{topic}-{}", replica.partition_index),
            size: replica.partition_size,
            offset_lag: replica.offset_lag,
            is_future: replica.is_future_key,
        };
        LogDir {
            partitions: topics
                .flat_map(|topic| iter::repeat(&topic.name).zip(&topic.partitions))
                .map(replica)
                .collect(),
            error: check(dir.error_code)
                .err()
                .as_ref()
                .map(BrokerError::java_style),
            log_dir: dir.log_dir,
        }
    }
}
