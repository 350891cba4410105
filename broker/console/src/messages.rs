//! Returns one page of a message search in a topic. The browser keeps the offsets at which the
//! search continues. Shell.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::ensure;
use runtime::clock;
use serde::Deserialize;
use serde_json::{Value, json};
use tools::cluster::Cluster;
use tools::cluster::offsets::{LATEST, Offsets};
use tools::records::reader::{Consumed, Reader};

use crate::api::Name;

const RECORDS_MAX: usize = 100;
/// A page ends with the record that brings its JSON to this size.
const PAGE_BYTES: usize = 2 << 20;
/// No further fetch starts after this time.
const SEARCH_TIME: Duration = Duration::from_secs(1);
/// The additional time for searching data that was already fetched, which may decompress to
/// gigabytes.
const GRACE_TIME: Duration = Duration::from_secs(2);
/// The leaders that are fetched from at once. Their responses are in memory at the same time.
const LEADERS_MAX: usize = 3;
/// The limit on the displayed bytes of a key, of a value, and of all headers together.
const SHOWN_BYTES_MAX: usize = 16 << 10;
/// Limits a batch, because the console uses the broker's memory.
const BATCH_BYTES_MAX: usize = 16 << 20;

#[derive(Deserialize)]
pub(crate) struct Search {
    topic: Name,
    partition: Option<i32>,
    from: String,
    /// The text to find in a key, a value or a header, ignoring case.
    text: String,
    /// The offsets to continue from, as the previous page returned them.
    next: Option<BTreeMap<i32, i64>>,
    /// Whether this is a live view, which skips to the log end when it falls behind.
    live: bool,
}

impl Search {
    pub(crate) fn run(self, cluster: &mut Cluster) -> anyhow::Result<Value> {
        let mut topic_partitions = cluster.partitions_of(&self.topic.0)?;
        topic_partitions
            .retain(|partition| self.partition.is_none_or(|wanted| wanted == partition.1));
        let topic_partitions = cluster.with_leader(topic_partitions)?;
        ensure!(!topic_partitions.is_empty(), "no such partition is online");
        let mut next = match self.next {
            Some(next) => next,
            None => indexed(cluster.resolve_position(
                &topic_partitions,
                self.from.parse()?,
                &Offsets::new(),
            )?),
        };
        let ends = cluster.offsets_at(&topic_partitions, LATEST)?;
        let text = self.text.to_lowercase();
        let deadline = clock::monotonic() + SEARCH_TIME;
        let mut reader = Reader::new(
            ends.iter()
                .map(|(partition, end)| {
                    (partition.clone(), *next.entry(partition.1).or_insert(*end))
                })
                .collect(),
        );
        reader.batch_bytes_max = BATCH_BYTES_MAX;
        reader.leaders_max = LEADERS_MAX;
        let mut page_bytes = 0;
        let mut records = Vec::new();
        let mut searched = 0_u64;
        loop {
            next.extend(indexed(reader.positions.clone()));
            reader
                .positions
                .retain(|topic_partition, offset| *offset < ends[topic_partition]);
            if reader.positions.is_empty()
                || records.len() == RECORDS_MAX
                || page_bytes >= PAGE_BYTES
                || clock::monotonic() > deadline
            {
                break;
            }
            reader.poll(cluster, 100, &mut |consumed| {
                searched += 1;
                if contains_text(consumed, &text) {
                    let record = to_json(consumed);
                    page_bytes += record.to_string().len();
                    records.push(record);
                }
                Ok(records.len() < RECORDS_MAX
                    && page_bytes < PAGE_BYTES
                    && clock::monotonic() <= deadline + GRACE_TIME)
            })?;
        }
        let left = reader
            .positions
            .iter()
            .map(|(topic_partition, offset)| ends[topic_partition].saturating_sub(*offset))
            .fold(0, i64::saturating_add);
        if self.live {
            next.extend(indexed(ends));
        }
        Ok(json!({"records": records, "searched": searched, "left": left, "next": next}))
    }
}

fn indexed(offsets: Offsets) -> BTreeMap<i32, i64> {
    offsets
        .into_iter()
        .map(|(topic_partition, offset)| (topic_partition.1, offset))
        .collect()
}

fn header_parts<'a>(consumed: &Consumed<'a>) -> impl Iterator<Item = &'a [u8]> {
    consumed
        .record
        .headers
        .into_iter()
        .flat_map(|header| [header.key, header.value.unwrap_or_default()])
}

fn contains_text(consumed: &Consumed<'_>, text: &str) -> bool {
    let parts = consumed
        .record
        .key
        .into_iter()
        .chain(consumed.record.value)
        .chain(header_parts(consumed));
    let mut chunks = parts.flat_map(<[u8]>::utf8_chunks);
    text.is_empty() || chunks.any(|chunk| chunk.valid().to_lowercase().contains(text))
}

fn to_json(consumed: &Consumed<'_>) -> Value {
    let mut value = consumed.json(SHOWN_BYTES_MAX);
    value["bytes"] = consumed.record.bytes.len().into();
    value
}
