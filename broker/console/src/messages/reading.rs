//! Reads records within the console's memory limits. Shell.

use std::collections::BTreeSet;
use std::ops::Range;

use admin::cluster::Cluster;
use admin::cluster::offsets::Offsets;
use admin::records::reader::{Consumed, Reader};
use anyhow::Result;

pub(super) const FETCH_WAIT_MS: u16 = 100;
/// Limits a batch, because the console uses the broker's memory.
pub(super) const BATCH_BYTES_MAX: usize = 16 << 20;
/// The leaders that are fetched from at once. Their responses are in memory at the same time.
const LEADERS_MAX: usize = 3;

/// A reader for a range of offsets in each partition.
pub(super) fn bounded_reader(
    topic: &str,
    ranges: impl Iterator<Item = (i32, Range<i64>)>,
) -> Reader {
    let mut reader = Reader::new(Offsets::new());
    reader.batch_bytes_max = BATCH_BYTES_MAX;
    reader.leaders_max = LEADERS_MAX;
    reader.marks_uncommitted = true;
    for (index, range) in ranges {
        let topic_partition = (topic.to_owned(), index);
        reader
            .positions
            .insert(topic_partition.clone(), range.start);
        reader.ends.insert(topic_partition, range.end);
    }
    reader
}

/// Reads the records at these partitions and offsets, and skips those that no longer exist. The offsets must be below
/// the ends of their logs.
pub(super) fn read_offsets(
    cluster: &mut Cluster,
    topic: &str,
    mut wanted: BTreeSet<(i32, i64)>,
    on_record: &mut dyn FnMut(&Consumed<'_>) -> Result<()>,
) -> Result<()> {
    while !wanted.is_empty() {
        let mut ranges: Vec<(i32, Range<i64>)> = Vec::new();
        for &(index, offset) in &wanted {
            match ranges.last_mut() {
                Some((last, range)) if *last == index => range.end = offset + 1,
                Some(_) | None => ranges.push((index, offset..offset + 1)),
            }
        }
        let mut reader = bounded_reader(topic, ranges.into_iter());
        reader.poll(cluster, FETCH_WAIT_MS, &mut |consumed| {
            if wanted.remove(&(consumed.topic_partition.1, consumed.offset)) {
                on_record(consumed)?;
            }
            Ok(!wanted.is_empty())
        })?;
        let positions = super::indexed(reader.positions);
        wanted.retain(|(index, offset)| positions.get(index).is_some_and(|next| offset >= next));
    }
    Ok(())
}
