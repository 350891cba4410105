//! A page of a search that goes backwards in time over all partitions. It reads twice, which bounds its memory
//! whatever the number of partitions: first for the order of the records, then for the content of those on the page. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::cluster::offsets::Position;
use admin::cluster::{Cluster, TopicPartition};
use anyhow::{Result, ensure};
use protocol::list_offsets::EARLIEST;
use serde_json::{Value, json};

use super::merge::{Merge, Scanned};
use super::reading::{FETCH_WAIT_MS, bounded_reader, read_offsets};
use super::rendering::{Renderer, shown_bytes};
use super::{GRACE_TIME, RECORDS_MAX, SEARCH_TIME, Search, indexed};

/// A page ends with the record that brings its keys, values and headers to this size. Decoded and escaped, they may
/// be twelve times as large.
const SHOWN_BYTES_MAX: usize = 512 << 10;

/// The records of a page, before they are read.
#[derive(Default)]
struct Selection {
    /// Partitions and offsets, newest first.
    records: Vec<(i32, i64)>,
    shown_bytes: usize,
    searched: u64,
    /// Time ran out before every partition was read, so a later page may have newer records.
    is_unordered: bool,
}

impl Selection {
    fn is_full(&self) -> bool {
        self.records.len() >= RECORDS_MAX || self.shown_bytes >= SHOWN_BYTES_MAX
    }

    fn fill(&mut self, mut next: impl FnMut() -> Option<(i32, Scanned)>) {
        while !self.is_full()
            && let Some((partition, record)) = next()
        {
            self.searched += 1;
            if let Some(bytes) = record.shown_bytes {
                self.records.push((partition, record.offset));
                self.shown_bytes += bytes;
            }
        }
    }
}

pub(super) fn page(
    search: &Search,
    cluster: &mut Cluster,
    partitions: &[TopicPartition],
    ends: &BTreeMap<i32, i64>,
    renderer: &mut Renderer<'_>,
) -> Result<Value> {
    let topic = &search.topic.0;
    let starts = indexed(cluster.offsets_at(partitions, EARLIEST)?);
    let mut next = search.next_offsets(partitions, |new, from| {
        first_offsets_to_omit(cluster, new, from)
    })?;
    let mut merge = Merge::new(ends.iter().map(|(index, end)| {
        let start = starts.get(index).copied().unwrap_or(0);
        let end = next.get(index).map_or(*end, |next| *next.min(end));
        (*index, start..end.max(start))
    }));
    let left_before = offsets_left(&merge);
    let selection = select(cluster, topic, &mut merge, renderer)?;
    let left = offsets_left(&merge);
    ensure!(
        left == 0 || left < left_before,
        "the search timed out before its first record; choose one partition, or use the command line"
    );
    next.extend(merge.remaining().map(|(index, range)| (index, range.end)));

    let mut rendered = BTreeMap::new();
    let wanted: BTreeSet<_> = selection.records.iter().copied().collect();
    read_offsets(cluster, topic, wanted, &mut |consumed| {
        let position = (consumed.topic_partition.1, consumed.offset);
        rendered.insert(position, renderer.render(consumed));
        Ok(())
    })?;
    let mut page = json!({
        "searched": selection.searched, "left": left, "next": next, "ends": ends, "unordered": selection.is_unordered,
    });
    // retention or compaction may have removed a record between the two reads
    let records = selection.records.iter();
    page["records"] = records
        .filter_map(|record| rendered.remove(record))
        .collect();
    Ok(page)
}

/// A search from an offset includes that offset; one from a time has the records before it.
fn first_offsets_to_omit(
    cluster: &mut Cluster,
    partitions: &[TopicPartition],
    from: Position,
) -> Result<BTreeMap<i32, i64>> {
    let position = if let Position::Offset(offset) = from {
        Position::Offset(offset.saturating_add(1))
    } else {
        from
    };
    let offsets = cluster.resolve_start(partitions, position)?;
    Ok(indexed(offsets))
}

fn offsets_left(merge: &Merge) -> i64 {
    let lengths = merge.remaining().map(|(_, range)| range.end - range.start);
    lengths.fold(0, i64::saturating_add)
}

fn select(
    cluster: &mut Cluster,
    topic: &str,
    merge: &mut Merge,
    renderer: &mut Renderer<'_>,
) -> Result<Selection> {
    let mut selection = Selection::default();
    // The first record is known only when every partition has been read, which may use the grace time too.
    let mut deadline = renderer.now() + SEARCH_TIME + GRACE_TIME;
    while !selection.is_full() && offsets_left(merge) > 0 && renderer.now() < deadline {
        scan(cluster, topic, merge, renderer, deadline)?;
        selection.fill(|| merge.pop());
        if selection.searched > 0 {
            deadline = deadline.min(renderer.now() + SEARCH_TIME);
        }
    }
    if selection.searched == 0 {
        selection.fill(|| merge.pop_scanned());
        selection.is_unordered = !selection.records.is_empty();
    }
    Ok(selection)
}

/// Scans the windows that the merge waits for. Those that are incomplete at the deadline are dropped.
fn scan(
    cluster: &mut Cluster,
    topic: &str,
    merge: &mut Merge,
    renderer: &mut Renderer<'_>,
    deadline: Duration,
) -> Result<()> {
    let mut windows = merge.windows_to_scan();
    let ranges = windows.iter();
    let mut reader = bounded_reader(
        topic,
        ranges.map(|(index, window)| (*index, window.offsets.clone())),
    );
    while !windows.is_empty() && renderer.now() < deadline {
        reader.poll(cluster, FETCH_WAIT_MS, &mut |consumed| {
            if let Some(window) = windows.get_mut(&consumed.topic_partition.1)
                && window.offsets.contains(&consumed.offset)
            {
                window.push(Scanned {
                    offset: consumed.offset,
                    timestamp: consumed.timestamp,
                    shown_bytes: renderer.matches(consumed).then(|| shown_bytes(consumed)),
                });
            }
            Ok(renderer.now() < deadline)
        })?;
        reader.positions.retain(|(_, index), position| {
            let is_complete = windows
                .get(index)
                .is_none_or(|window| *position >= window.offsets.end);
            if is_complete && let Some(window) = windows.remove(index) {
                merge.add(*index, window);
            }
            !is_complete
        });
    }
    Ok(())
}
