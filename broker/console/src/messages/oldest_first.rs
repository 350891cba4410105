//! A page of a search that goes forwards, partition by partition. Shell.

use std::collections::BTreeMap;

use admin::cluster::{Cluster, TopicPartition};
use anyhow::Result;
use serde_json::{Value, json};

use super::reading::{FETCH_WAIT_MS, bounded_reader};
use super::rendering::Renderer;
use super::{GRACE_TIME, RECORDS_MAX, SEARCH_TIME, Search, indexed};

/// A page ends with the record that brings its JSON to this size.
const PAGE_BYTES: usize = 2 << 20;

pub(super) fn page(
    search: &Search,
    cluster: &mut Cluster,
    partitions: &[TopicPartition],
    ends: BTreeMap<i32, i64>,
    renderer: &mut Renderer<'_>,
) -> Result<Value> {
    let mut next = search.next_offsets(partitions, |new, from| {
        cluster.resolve_start(new, from).map(indexed)
    })?;
    let deadline = renderer.now() + SEARCH_TIME;
    let ranges = ends
        .iter()
        .map(|(index, end)| (*index, *next.entry(*index).or_insert(*end)..*end));
    let mut reader = bounded_reader(&search.topic.0, ranges);
    let mut page_bytes = 0;
    let mut records = Vec::new();
    let mut searched = 0_u64;
    loop {
        next.extend(indexed(reader.positions.clone()));
        reader
            .positions
            .retain(|(_, index), offset| *offset < ends[index]);
        if reader.positions.is_empty()
            || records.len() == RECORDS_MAX
            || page_bytes >= PAGE_BYTES
            || renderer.now() > deadline
        {
            break;
        }
        reader.poll(cluster, FETCH_WAIT_MS, &mut |consumed| {
            searched += 1;
            if renderer.matches(consumed) {
                let record = renderer.render(consumed);
                page_bytes += record.to_string().len();
                records.push(record);
            }
            Ok(records.len() < RECORDS_MAX
                && page_bytes < PAGE_BYTES
                && renderer.now() <= deadline + GRACE_TIME)
        })?;
    }
    let left = reader
        .positions
        .iter()
        .map(|((_, index), offset)| ends[index].saturating_sub(*offset))
        .fold(0, i64::saturating_add);
    if search.live {
        next.extend(ends);
    }
    let mut page = json!({"searched": searched, "left": left, "next": next});
    page["records"] = records.into();
    Ok(page)
}
