//! One page of a search in a topic; the browser keeps where it goes on. Shell.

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
/// The time after that for what was fetched, which may decompress to gigabytes.
const GRACE_TIME: Duration = Duration::from_secs(2);
/// Their responses are in memory together.
const LEADERS_MAX: usize = 3;
/// Of a key, a value, and all headers.
const SHOWN_BYTES_MAX: usize = 16 << 10;
/// The memory is the broker's.
const BATCH_BYTES_MAX: usize = 16 << 20;

#[derive(Deserialize)]
pub(crate) struct Search {
    topic: Name,
    partition: Option<i32>,
    from: String,
    /// In a key, a value or a header, in whichever case.
    text: String,
    /// As the page before has given it.
    next: Option<BTreeMap<i32, i64>>,
    /// Only the newest are wanted: a live view that falls behind skips the others.
    live: bool,
}

impl Search {
    pub(crate) fn run(self, cluster: &mut Cluster) -> anyhow::Result<Value> {
        let mut places = cluster.places(&self.topic.0)?;
        places.retain(|it| self.partition.is_none_or(|wanted| wanted == it.1));
        let places = cluster.in_service(places)?;
        ensure!(!places.is_empty(), "no such partition is in service");
        let mut next = match self.next {
            Some(next) => next,
            None => indexed(cluster.locate(&places, self.from.parse()?, &Offsets::new())?),
        };
        let (ends, text, deadline) = (
            cluster.offsets_at(&places, LATEST)?,
            self.text.to_lowercase(),
            clock::monotonic() + SEARCH_TIME,
        );
        let mut reader = Reader::new(
            ends.iter()
                .map(|(it, end)| (it.clone(), *next.entry(it.1).or_insert(*end)))
                .collect(),
        );
        reader.batch_bytes_max = BATCH_BYTES_MAX;
        reader.leaders_max = LEADERS_MAX;
        let mut page_bytes = 0;
        let (mut records, mut searched) = (Vec::new(), 0_u64);
        loop {
            next.extend(indexed(reader.positions.clone()));
            reader
                .positions
                .retain(|place, offset| *offset < ends[place]);
            if reader.positions.is_empty()
                || records.len() == RECORDS_MAX
                || page_bytes >= PAGE_BYTES
                || clock::monotonic() > deadline
            {
                break;
            }
            reader.poll(cluster, 100, &mut |it| {
                searched += 1;
                if has(it, &text) {
                    let record = shown(it);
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
            .map(|(place, offset)| ends[place].saturating_sub(*offset))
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
        .map(|(place, offset)| (place.1, offset))
        .collect()
}

fn header_parts<'a>(it: &Consumed<'a>) -> impl Iterator<Item = &'a [u8]> {
    it.record
        .headers
        .into_iter()
        .flat_map(|it| [it.key, it.value.unwrap_or_default()])
}

fn has(it: &Consumed<'_>, text: &str) -> bool {
    let parts = it
        .record
        .key
        .into_iter()
        .chain(it.record.value)
        .chain(header_parts(it));
    let mut chunks = parts.flat_map(<[u8]>::utf8_chunks);
    text.is_empty() || chunks.any(|chunk| chunk.valid().to_lowercase().contains(text))
}

fn shown(it: &Consumed<'_>) -> Value {
    let mut value = it.json(SHOWN_BYTES_MAX);
    value["bytes"] = it.record.bytes.len().into();
    value
}
