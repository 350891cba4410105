//! Offsets of partitions: by time, and where a group is to go on. Shell.

use std::collections::BTreeMap;
use std::str::FromStr;

use anyhow::{Context as _, Result};
use protocol::messages::list_offsets_request::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};

use crate::cluster::limits::check_repetition;
use crate::cluster::refused::check;
use crate::cluster::{Cluster, Place, TIMEOUT_MS, by_topic};
use crate::text::time_ms;

/// Kafka's timestamps for the two ends of a log.
pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;

/// What callers keep for a partition whose offsets they look up, beside the copies of its topic's name.
const PARTITION_BYTES: usize = 512;
const TOPIC_NAME_COPIES: usize = 4;

pub type Offsets = BTreeMap<Place, i64>;

/// A position in each of some partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Position {
    Offset(i64),
    /// The first record of this time or a later one.
    Time(i64),
    /// From where a group is, or else from the end.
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
                time_ms(text).context("expected start, end, an offset, -N, +N or a time")?,
            ),
        })
    }
}

impl Cluster {
    /// A partition that has nothing of this time is left out.
    pub fn offsets_at(&mut self, places: &[Place], timestamp: i64) -> Result<Offsets> {
        let bytes = places
            .iter()
            .map(|(topic, _)| PARTITION_BYTES + TOPIC_NAME_COPIES * topic.len());
        self.memory
            .check("the offsets of the partitions", bytes.sum())?;
        self.retrying(|cluster| {
            let entries = places.iter().map(|place| {
                (
                    place,
                    ListOffsetsPartition {
                        partition_index: place.1,
                        current_leader_epoch: -1,
                        timestamp,
                    },
                )
            });
            let requests = cluster.for_leaders(entries, |entries| ListOffsetsRequest {
                replica_id: -1,
                isolation_level: 0,
                topics: by_topic(entries, |name, partitions| ListOffsetsTopic {
                    name,
                    partitions,
                }),
                timeout_ms: TIMEOUT_MS,
            })?;
            let mut offsets = Offsets::new();
            let responses = cluster.ask_all(&requests)?;
            let topics = responses.iter().flat_map(|it| &it.topics);
            check_repetition(topics.map(|it| (it.partitions.len(), it.name.len())))?;
            for topic in responses.into_iter().flat_map(|it| it.topics) {
                for it in topic.partitions {
                    check(it.error_code)?;
                    if it.offset >= 0 {
                        offsets.insert((topic.name.clone(), it.partition_index), it.offset);
                    }
                }
            }
            Ok(offsets)
        })
    }

    /// The nearest offsets that the logs have.
    pub fn locate(
        &mut self,
        places: &[Place],
        position: Position,
        present: &Offsets,
    ) -> Result<Offsets> {
        let (starts, mut offsets) = (
            self.offsets_at(places, EARLIEST)?,
            self.offsets_at(places, LATEST)?,
        );
        let of_time = if let Position::Time(time) = position {
            self.offsets_at(places, time.max(0))?
        } else {
            Offsets::new()
        };
        for (place, end) in &mut offsets {
            let wanted = match position {
                Position::Offset(offset) => offset,
                Position::Time(_) => *of_time.get(place).unwrap_or(end),
                Position::Shift(count) => present.get(place).unwrap_or(end).saturating_add(count),
            };
            *end = wanted
                .max(starts.get(place).copied().unwrap_or(0))
                .min(*end);
        }
        Ok(offsets)
    }
}
