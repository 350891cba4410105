//! `kafka-get-offsets`, `kafka-delete-records`, `kafka-leader-election` and `kafka-log-dirs`. Shell.

use std::iter;
use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};
use clap::{ArgGroup, Args};
use protocol::error_code::ErrorCode;
use protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult,
};
use protocol::messages::elect_leaders_request::{self, ElectLeadersRequest};
use regex::Regex;
use serde::Deserialize;
use serde_json::json;

use crate::cluster::error::{BrokerError, check, check_with_message};
use crate::cluster::offsets::Offsets;
use crate::cluster::{ANY, Cluster, TIMEOUT_MS, by_topic};
use crate::scripts::{Script, read_json};
use crate::text::{join, number, pattern};

#[derive(Args, Debug)]
pub(super) struct GetOffsets {
    #[arg(long)]
    topic: Option<String>,
    #[arg(long, value_delimiter = ',')]
    partitions: Vec<i32>,
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["topic", "partitions"])]
    topic_partitions: Vec<String>,
    #[arg(long, default_value = "latest")]
    time: String,
    #[arg(long)]
    exclude_internal_topics: bool,
}

#[derive(Args, Debug)]
pub(super) struct DeleteRecords {
    #[arg(long)]
    offset_json_file: PathBuf,
}

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct LeaderElection {
    #[arg(long, value_parser = ["preferred", "unclean"], ignore_case = true)]
    election_type: String,
    #[arg(long, group = "action")]
    all_topic_partitions: bool,
    #[arg(long, group = "action", requires = "partition")]
    topic: Option<String>,
    #[arg(long)]
    partition: Option<i32>,
    #[arg(long, group = "action")]
    path_to_json_file: Option<PathBuf>,
}

#[derive(Args, Debug)]
pub(super) struct LogDirs {
    #[arg(long, required = true)]
    describe: bool,
    #[arg(long, value_delimiter = ',')]
    broker_list: Vec<i32>,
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
        let wanted = pattern(self.topic.as_deref().unwrap_or(".*"))?;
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
        ensure!(!topic_partitions.is_empty(), "no partition matches");
        for ((topic, index), offset) in cluster.offsets_at(&topic_partitions, time)? {
            outln!("{topic}:{index}:{offset}");
        }
        Ok(())
    }
}

/// Parses `topic`, `topic:1` or `topic:1-4`. An omitted part matches everything.
fn range(text: &str) -> Result<(Regex, Range<i32>)> {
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
        pattern(if topic.is_empty() { ".*" } else { topic })?,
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
        for (topic_partition @ (topic, index), offset) in &offsets {
            let deleted = cluster.retrying(|cluster| {
                let entry = (
                    topic_partition,
                    DeleteRecordsPartition {
                        partition_index: *index,
                        offset: *offset,
                    },
                );
                let requests =
                    cluster.for_leaders(iter::once(entry), |entries| DeleteRecordsRequest {
                        topics: by_topic(entries, |name, partitions| DeleteRecordsTopic {
                            name,
                            partitions,
                        }),
                        timeout_ms: TIMEOUT_MS,
                    })?;
                let result = cluster
                    .call_all(&requests)?
                    .into_iter()
                    .flat_map(|response| response.topics)
                    .flat_map(|topic| topic.partitions)
                    .next()
                    .context("the response has no partition")?;
                check(result.error_code).map(|()| result.low_watermark)
            });
            match deleted {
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
                        errln!("{name}: {}", BrokerError::java_style(&error));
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

impl Script for LogDirs {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let ids = if self.broker_list.is_empty() {
            cluster.brokers()?.into_keys().collect()
        } else {
            self.broker_list
        };
        let directory = |dir: &DescribeLogDirsResult| {
            let topics = dir.topics.iter().filter(|topic| {
                self.topic_list.is_empty() || self.topic_list.contains(&topic.name)
            });
            let partition = |(topic, replica): (&String, &DescribeLogDirsPartition)| {
                let name = format!("{topic}-{}", replica.partition_index);
                json!({"partition": name, "size": replica.partition_size, "offsetLag": replica.offset_lag, "isFuture": replica.is_future_key})
            };
            let partitions: Vec<_> = topics
                .flat_map(|topic| iter::repeat(&topic.name).zip(&topic.partitions))
                .map(partition)
                .collect();
            let error = check(dir.error_code)
                .err()
                .as_ref()
                .map(BrokerError::java_style);
            json!({"logDir": dir.log_dir, "error": error, "partitions": partitions})
        };
        outln!("Querying brokers for log directories information");
        let mut brokers = Vec::new();
        for id in &ids {
            let directories: Vec<_> = cluster.log_dirs(*id)?.iter().map(directory).collect();
            brokers.push(json!({"broker": id, "logDirs": directories}));
        }
        outln!(
            "Received log directory information from brokers {}\n{}",
            join(ids, ","),
            json!({"version": 1, "brokers": brokers})
        );
        Ok(())
    }
}
