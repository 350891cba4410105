//! Offset lookups by timestamp, and the resolution of reset positions. Shell.

use std::collections::BTreeMap;
use std::str::FromStr;

use anyhow::{Context as _, Result};
use protocol::list_offsets::{EARLIEST, LATEST};
use protocol::messages::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use runtime::clock;

use crate::cluster::error::check;
use crate::cluster::limits::check_repetition;
use crate::cluster::{Cluster, TIMEOUT_MS, TopicPartition, by_topic};
use crate::text::point_in_time;

pub(crate) const READ_UNCOMMITTED: i8 = 0;
pub(crate) const READ_COMMITTED: i8 = 1;

/// What callers keep for a partition whose offsets they look up, beside the copies of its topic's name.
const PARTITION_BYTES: usize = 512;
const TOPIC_NAME_COPIES: usize = 4;

pub type Offsets = BTreeMap<TopicPartition, i64>;

/// Where a consumer stops in each partition.
#[derive(Debug)]
pub struct Ends {
    pub offsets: Offsets,
    /// The partitions in which it stops early, with the offset at which an open transaction begins.
    pub open_transactions: Offsets,
}

/// A position that is resolved to an offset in each partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Position {
    Offset(i64),
    /// The first record at or after this timestamp.
    Time(i64),
    /// Relative to the group's committed offset, or to the end if there is none.
    Shift(i64),
}

impl FromStr for Position {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        Ok(match (text, text.parse()) {
            ("start" | "earliest", _) => Self::Offset(0),
            ("end" | "latest", _) => Self::Offset(i64::MAX),
            (_, Ok(count)) if text.starts_with(['+', '-']) => Self::Shift(count),
            (_, Ok(offset)) => Self::Offset(offset),
            (_, Err(_)) => Self::Time(
                point_in_time(text, clock::now_ms()).context(
                    "expected start, end, an offset, -N, +N, a time such as 2026-01-31 or 2026-01-31T12:00:00 (UTC, unless it has a zone), or an age such as -15m",
                )?,
            ),
        })
    }
}

/// The memory that looking up the offset of one partition of `topic` needs.
pub(super) fn offsets_bytes(topic: &str) -> usize {
    PARTITION_BYTES + TOPIC_NAME_COPIES * topic.len()
}

impl Cluster {
    /// Looks up offsets by timestamp. A partition with no record at or after it is omitted.
    pub fn offsets_at(
        &mut self,
        topic_partitions: &[TopicPartition],
        timestamp: i64,
    ) -> Result<Offsets> {
        self.list_offsets(topic_partitions, timestamp, READ_UNCOMMITTED)
    }

    /// Whether the property `isolation.level` is `read_committed`.
    pub fn reads_committed(&self) -> bool {
        self.property("isolation.level") == Some("read_committed")
    }

    /// Resolves the position at which a consumer starts. With `read_committed`, the end is the last stable offset,
    /// because the records of open transactions are still to come.
    pub fn resolve_start(
        &mut self,
        topic_partitions: &[TopicPartition],
        mut position: Position,
    ) -> Result<Offsets> {
        if position == Position::Offset(i64::MAX) {
            position = Position::Shift(0);
        }
        let stable = if matches!(position, Position::Shift(_)) {
            self.stable_offsets(topic_partitions)?
        } else {
            Offsets::new()
        };
        self.resolve_position(topic_partitions, position, &stable)
    }

    /// Resolves the position at which a consumer stops. It does not wait for open transactions that it may not read.
    pub fn resolve_end(
        &mut self,
        topic_partitions: &[TopicPartition],
        position: Position,
    ) -> Result<Ends> {
        let mut offsets = if position == Position::Offset(i64::MAX) {
            self.offsets_at(topic_partitions, LATEST)?
        } else {
            self.resolve_start(topic_partitions, position)?
        };
        // These are looked up last, so that records which arrive meanwhile are not taken for withheld ones.
        let mut open_transactions = self.stable_offsets(topic_partitions)?;
        open_transactions
            .retain(|partition, stable| offsets.get(partition).is_some_and(|end| *stable < *end));
        offsets.extend(open_transactions.clone());
        Ok(Ends {
            offsets,
            open_transactions,
        })
    }

    /// The last stable offsets with `read_committed`, and otherwise none.
    fn stable_offsets(&mut self, topic_partitions: &[TopicPartition]) -> Result<Offsets> {
        if !self.reads_committed() {
            return Ok(Offsets::new());
        }
        self.list_offsets(topic_partitions, LATEST, READ_COMMITTED)
    }

    fn list_offsets(
        &mut self,
        topic_partitions: &[TopicPartition],
        timestamp: i64,
        isolation_level: i8,
    ) -> Result<Offsets> {
        let bytes = topic_partitions
            .iter()
            .map(|(topic, _)| offsets_bytes(topic));
        self.memory
            .check("the offsets of the partitions", bytes.sum())?;
        self.retrying(|cluster| {
            let entries = topic_partitions.iter().map(|topic_partition| {
                (
                    topic_partition,
                    ListOffsetsPartition {
                        partition_index: topic_partition.1,
                        current_leader_epoch: -1,
                        timestamp,
                        ..Default::default()
                    },
                )
            });
            let requests = cluster.for_leaders(entries, |entries| ListOffsetsRequest {
                replica_id: -1,
                isolation_level,
                topics: by_topic(entries, |name, partitions| ListOffsetsTopic {
                    name,
                    partitions,
                }),
                timeout_ms: TIMEOUT_MS,
            })?;
            let mut offsets = Offsets::new();
            let responses = cluster.call_all(&requests)?;
            let topics = responses.iter().flat_map(|response| &response.topics);
            check_repetition(topics.map(|topic| (topic.partitions.len(), topic.name.len())))?;
            for topic in responses.into_iter().flat_map(|response| response.topics) {
                for partition in topic.partitions {
                    check(partition.error_code)?;
                    if partition.offset >= 0 {
                        offsets.insert(
                            (topic.name.clone(), partition.partition_index),
                            partition.offset,
                        );
                    }
                }
            }
            Ok(offsets)
        })
    }

    /// Resolves a position in each partition, clamped to the log's start and end offsets.
    pub fn resolve_position(
        &mut self,
        topic_partitions: &[TopicPartition],
        position: Position,
        committed: &Offsets,
    ) -> Result<Offsets> {
        let starts = self.offsets_at(topic_partitions, EARLIEST)?;
        let mut offsets = self.offsets_at(topic_partitions, LATEST)?;
        let by_timestamp = if let Position::Time(time) = position {
            self.offsets_at(topic_partitions, time.max(0))?
        } else {
            Offsets::new()
        };
        for (topic_partition, end) in &mut offsets {
            let wanted = match position {
                Position::Offset(offset) => offset,
                Position::Time(_) => *by_timestamp.get(topic_partition).unwrap_or(end),
                Position::Shift(count) => committed
                    .get(topic_partition)
                    .unwrap_or(end)
                    .saturating_add(count),
            };
            *end = wanted
                .max(starts.get(topic_partition).copied().unwrap_or(0))
                .min(*end);
        }
        Ok(offsets)
    }
}
