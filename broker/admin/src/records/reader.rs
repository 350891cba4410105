//! Reads partitions from their leaders. Shell.

use std::mem;
use std::time::Duration;

use anyhow::{Context as _, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, FetchResponse, fetch_response};
use protocol::records::{
    BatchHeader, BatchIter, DECOMPRESSED_BYTES_MAX, Record, StoredRecords, TimestampType,
    check_crc, records_of,
};
use serde_json::{Value, json};

use crate::cluster::error::check;
use crate::cluster::limits::check_repetition;
use crate::cluster::offsets::{Offsets, Position, READ_COMMITTED, READ_UNCOMMITTED};
use crate::cluster::topic_ids::TopicIds;
use crate::cluster::{Cluster, TopicPartition, by_topic};
use crate::records::isolation::{Transactions, Uncommitted};
use crate::text::time;

const FETCH_BYTES: i32 = 4 << 20;
const PARTITION_BYTES: i32 = 1 << 20;

/// A record that was read.
#[derive(Debug)]
pub struct Consumed<'a> {
    pub topic_partition: &'a TopicPartition,
    pub offset: i64,
    pub timestamp: i64,
    pub batch: &'a BatchHeader,
    pub record: Record<'a>,
    /// Known only with [`Reader::marks_uncommitted`].
    pub uncommitted: Option<Uncommitted>,
}

impl Consumed<'_> {
    /// The record as JSON. Bytes that are not UTF-8 appear as `{"base64": ...}`. The key, the value and the headers
    /// together are each limited to about `bytes_max`.
    pub fn json(&self, bytes_max: usize) -> Value {
        const HEADER_BYTES: usize = 128;
        let shown = |bytes: &[u8]| match str::from_utf8(bytes) {
            Ok(text) => text[..text.floor_char_boundary(bytes_max)].into(),
            Err(_) => json!({"base64": STANDARD.encode(&bytes[..bytes.len().min(bytes_max)])}),
        };
        let headers = self.record.headers.into_iter().scan(0, |taken, header| {
            let has_room = *taken < bytes_max;
            *taken += HEADER_BYTES + header.key.len() + header.value.map_or(0, <[u8]>::len);
            has_room.then(|| json!([shown(header.key), header.value.map(shown)]))
        });
        let headers: Vec<_> = headers.collect();
        let mut json = json!({
            "topic": self.topic_partition.0, "partition": self.topic_partition.1, "offset": self.offset, "time": time(self.timestamp),
            "key": self.record.key.map(shown), "value": self.record.value.map(shown), "headers": headers,
        });
        if let Some(uncommitted) = self.uncommitted {
            json["transaction"] = uncommitted.name().into();
        }
        json
    }
}

/// A callback that receives a record and returns whether it wants more.
pub type RecordCallback<'a> = &'a mut dyn FnMut(&Consumed<'_>) -> Result<bool>;

/// What a fetch returned for a partition. Its only error code can be `OFFSET_OUT_OF_RANGE`.
type Fetched = (TopicPartition, fetch_response::PartitionData);

#[derive(Debug)]
pub struct Reader {
    /// The next offset of each partition.
    pub positions: Offsets,
    /// The offset before which reading stops, for the partitions that have one.
    pub ends: Offsets,
    /// The maximum decompressed size of a batch.
    pub batch_bytes_max: usize,
    /// How many leaders one poll fetches from, chosen at random.
    pub leaders_max: usize,
    /// If set, a poll finds nothing while all partitions are offline, instead of failing after the retries.
    pub waits_for_leaders: bool,
    /// If set, a reader that is not `read_committed` finds out which records are not committed.
    pub marks_uncommitted: bool,
    /// The last stable offsets of the partitions in which an open transaction withheld records from the last poll.
    pub open_transactions: Offsets,
    /// The last poll found records, so the next does not wait: an idle leader must not delay a busy one.
    had_records: bool,
    /// The topics in which the positions are valid.
    pub topic_ids: TopicIds,
}

impl Reader {
    pub fn new(positions: Offsets) -> Self {
        Self {
            positions,
            ends: Offsets::new(),
            batch_bytes_max: DECOMPRESSED_BYTES_MAX,
            leaders_max: usize::MAX,
            waits_for_leaders: false,
            marks_uncommitted: false,
            open_transactions: Offsets::new(),
            had_records: true,
            topic_ids: TopicIds::default(),
        }
    }

    /// The positions that have not reached their ends.
    pub fn unfinished(&self) -> impl Iterator<Item = (&TopicPartition, &i64)> {
        let positions = self.positions.iter();
        positions.filter(|(partition, position)| {
            self.ends.get(partition).is_none_or(|end| *position < end)
        })
    }

    pub fn forget_topic(&mut self, name: &str) {
        self.positions.retain(|(topic, _), _| topic != name);
        self.ends.retain(|(topic, _), _| topic != name);
        self.topic_ids.forget(name);
    }

    /// Fetches once. Returns false if the callback wants no more. Honors the property `isolation.level`.
    pub fn poll(
        &mut self,
        cluster: &mut Cluster,
        wait_ms: u16,
        on_record: RecordCallback<'_>,
    ) -> Result<bool> {
        if self.unfinished().next().is_none() {
            cluster.pause(Duration::from_millis(wait_ms.into()));
        }
        let wait_ms = if mem::take(&mut self.had_records) {
            0
        } else {
            wait_ms
        };
        let skips_aborted = cluster.reads_committed();
        // A broker lists the aborted transactions only for `read_committed`, but it also returns their records.
        let isolation_level = if skips_aborted || self.marks_uncommitted {
            READ_COMMITTED
        } else {
            READ_UNCOMMITTED
        };
        let mut found =
            cluster.retrying(|cluster| self.fetch(cluster, None, isolation_level, wait_ms))?;
        let open = if isolation_level == READ_COMMITTED {
            self.withholding_transactions(&found)
        } else {
            Offsets::new()
        };
        if skips_aborted {
            self.open_transactions.clone_from(&open);
        } else if !open.is_empty() {
            found.retain(|(topic_partition, _)| !open.contains_key(topic_partition));
            found.extend(
                cluster
                    .retrying(|cluster| self.fetch(cluster, Some(&open), READ_UNCOMMITTED, 0))?,
            );
        }
        if found.iter().any(|(_, data)| data.error_code != 0) {
            // With a broker that takes no topic ids, this may be the first sign of a topic that was created again.
            cluster.forget_leaders_and_coordinators();
            cluster.retrying(|cluster| self.check_topic_ids(cluster))?;
        }
        for (topic_partition, data) in found {
            let Some(position) = self.positions.get(&topic_partition) else {
                continue;
            };
            if data.error_code != 0 {
                let nearest = cluster.resolve_position(
                    &[topic_partition],
                    Position::Offset(*position),
                    &Offsets::new(),
                )?;
                self.positions.extend(nearest);
                continue;
            }
            let transactions = if open.contains_key(&topic_partition) {
                Transactions::unstable()
            } else {
                Transactions::stable(data.aborted_transactions.unwrap_or_default())
            };
            let records = data.records.unwrap_or_default();
            if !self.deliver(
                &topic_partition,
                &records,
                transactions,
                skips_aborted,
                on_record,
            )? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// See [`TopicIds::check`].
    fn check_topic_ids(&mut self, cluster: &mut Cluster) -> Result<bool> {
        let mut names: Vec<_> = self.unfinished().map(|((name, _), _)| name).collect();
        names.dedup();
        let names: Vec<_> = names.into_iter().cloned().collect();
        self.topic_ids.check(cluster, names.iter())
    }

    /// The last stable offset of each partition whose next record is not below it.
    fn withholding_transactions(&self, found: &[Fetched]) -> Offsets {
        let withholding = found.iter().filter(|(topic_partition, data)| {
            let unstable = data.last_stable_offset..data.high_watermark;
            let position = self.positions.get(topic_partition);
            data.error_code == 0
                && data.last_stable_offset >= 0
                && position.is_some_and(|position| unstable.contains(position))
        });
        withholding
            .map(|(topic_partition, data)| (topic_partition.clone(), data.last_stable_offset))
            .collect()
    }

    /// Fetches the unfinished partitions from their leaders, or `only` some of them.
    fn fetch(
        &mut self,
        cluster: &mut Cluster,
        only: Option<&Offsets>,
        isolation_level: i8,
        wait_ms: u16,
    ) -> Result<Vec<Fetched>> {
        let partition_max_bytes = cluster.number("max.partition.fetch.bytes", PARTITION_BYTES)?;
        let by_topic_id = self.check_topic_ids(cluster)?;
        // An offline partition must not hold up the others.
        let mut online = Vec::from_iter(self.unfinished());
        online.retain(|(topic_partition, _)| !cluster.is_offline(topic_partition));
        if online.is_empty() && self.unfinished().next().is_some() {
            if !self.waits_for_leaders {
                check(ErrorCode::LeaderNotAvailable.code())?;
            }
            cluster.pause(Duration::from_millis(wait_ms.into()));
        }
        if let Some(only) = only {
            online.retain(|(topic_partition, _)| only.contains_key(topic_partition));
        }
        let entries = online.into_iter().map(|(topic_partition, offset)| {
            (
                topic_partition,
                FetchPartition {
                    partition: topic_partition.1,
                    fetch_offset: *offset,
                    partition_max_bytes,
                    ..Default::default()
                },
            )
        });
        let mut requests = cluster.for_leaders(entries, |mut entries| {
            fastrand::shuffle(&mut entries); // the first partitions may fill the response
            let mut topics = by_topic(entries, |topic, partitions| FetchTopic {
                topic_id: self.topic_ids.id_of(&topic),
                topic,
                partitions,
            });
            fastrand::shuffle(&mut topics);
            FetchRequest {
                max_wait_ms: wait_ms.into(),
                min_bytes: 1,
                max_bytes: FETCH_BYTES,
                isolation_level,
                topics,
                ..Default::default()
            }
        })?;
        fastrand::shuffle(&mut requests);
        requests.truncate(self.leaders_max);
        self.partitions_of(cluster.call_all_identifying(&requests, by_topic_id)?)
    }

    /// The partitions of these responses, sorted by name.
    fn partitions_of(
        &self,
        responses: impl IntoIterator<Item = FetchResponse>,
    ) -> Result<Vec<Fetched>> {
        let mut found = Vec::new();
        let names = self.topic_ids.names_by_id();
        for mut response in responses {
            check(response.error_code)?;
            for topic in &mut response.responses {
                if topic.topic.is_empty() {
                    let name = names.get(&topic.topic_id);
                    (topic.topic)
                        .clone_from(name.context("the broker responded with another topic")?);
                }
            }
            check_repetition(
                response
                    .responses
                    .iter()
                    .map(|topic| (topic.partitions.len(), topic.topic.len())),
            )?;
            for topic in response.responses {
                for data in topic.partitions {
                    if data.error_code != ErrorCode::OffsetOutOfRange.code() {
                        check(data.error_code)?;
                    }
                    found.push(((topic.topic.clone(), data.partition_index), data));
                }
            }
        }
        found.sort_by(|one, other| one.0.cmp(&other.0));
        Ok(found)
    }

    fn deliver(
        &mut self,
        topic_partition: &TopicPartition,
        records: &[u8],
        mut transactions: Transactions,
        skips_aborted: bool,
        on_record: RecordCallback<'_>,
    ) -> Result<bool> {
        let end = self.ends.get(topic_partition).copied().unwrap_or(i64::MAX);
        let position = self.positions.entry(topic_partition.clone()).or_default();
        for (_, header, batch) in BatchIter::new(records) {
            self.had_records = true;
            if header.base_offset >= end {
                *position = end.max(*position);
                break;
            }
            check_crc(batch, &header)?;
            let uncommitted = transactions.classify(&header);
            let is_skipped = header.is_control() || (skips_aborted && uncommitted.is_some());
            if !is_skipped {
                let unreadable = || {
                    let index = topic_partition.1;
                    let first = header.base_offset;
                    let last = header.last_offset();
                    format!("cannot read offsets {first} to {last} of partition {index}")
                };
                let payload =
                    records_of(batch, &header, self.batch_bytes_max).with_context(unreadable)?;
                for record in StoredRecords::new(&header, &payload) {
                    let record = record.with_context(unreadable)?;
                    let offset = header.base_offset + i64::from(record.offset_delta);
                    if !(*position..end).contains(&offset) {
                        continue;
                    }
                    let timestamp = match header.timestamp_type() {
                        TimestampType::CreateTime => {
                            header.base_timestamp.wrapping_add(record.timestamp_delta)
                        }
                        TimestampType::LogAppendTime => header.max_timestamp,
                    };
                    let wants_more = on_record(&Consumed {
                        topic_partition,
                        offset,
                        timestamp,
                        batch: &header,
                        record,
                        uncommitted,
                    })?;
                    *position = offset + 1;
                    if !wants_more {
                        return Ok(false);
                    }
                }
            }
            *position = header.next_offset().min(end).max(*position);
        }
        Ok(true)
    }
}
