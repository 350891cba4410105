//! Reads the newest records of some partitions. Shell.
//!
//! Offsets do not count records: compaction and transactions leave gaps. So a first pass reads backwards in growing windows
//! and keeps only offsets and timestamps. A second pass reads the records that were selected from those.

use std::collections::{BTreeMap, BinaryHeap};

use admin::cluster::offsets::{Offsets, Position};
use admin::cluster::{Cluster, TopicPartition};
use admin::records::reader::{Consumed, Reader};
use anyhow::Result;

const WAIT_MS: u16 = 200;
/// What is kept for each record in the first pass, with the spare capacity of its list.
const CANDIDATE_BYTES: usize = 2 * size_of::<Candidate>();
/// What is kept for each selected record beside its line.
const LINE_BYTES: usize = 128;

#[derive(Clone, Copy, Debug)]
struct Candidate {
    offset: i64,
    timestamp: i64,
}

/// The last records of each partition, in the order of their offsets.
type Candidates = BTreeMap<TopicPartition, Vec<Candidate>>;

/// The lines of the newest `count` records between a position and the `ends` of some partitions, oldest first.
pub(super) fn read(
    cluster: &mut Cluster,
    from: Position,
    ends: Offsets,
    count: usize,
    line: impl Fn(&Consumed<'_>) -> Result<Vec<u8>>,
) -> Result<Vec<Vec<u8>>> {
    let partitions: Vec<_> = ends.keys().cloned().collect();
    let starts = cluster.resolve_start(&partitions, from)?;
    let candidates = candidates(cluster, &starts, ends.clone(), count)?;
    let selected = newest(&candidates, count);
    let mut starts = Offsets::new();
    for (partition, offset) in &selected {
        if !starts.contains_key(*partition) {
            starts.insert((*partition).clone(), *offset);
        }
    }
    let memory = cluster.memory;
    let mut lines = BTreeMap::new();
    let mut bytes = 0;
    read_ranges(cluster, starts, ends, |consumed| {
        let line = line(consumed)?;
        bytes += LINE_BYTES + line.len();
        if let Some((partition, _)) = candidates.get_key_value(consumed.topic_partition) {
            lines.insert((partition, consumed.offset), line);
        }
        memory.check("the records of --last", bytes)
    })?;
    Ok(selected
        .iter()
        .filter_map(|record| lines.remove(record))
        .collect())
}

/// Finds at least the last `count` records of each partition, or all that it has.
fn candidates(
    cluster: &mut Cluster,
    starts: &Offsets,
    mut ends: Offsets,
    count: usize,
) -> Result<Candidates> {
    let memory = cluster.memory;
    let mut candidates = Candidates::new();
    let mut window = i64::try_from(count).unwrap_or(i64::MAX);
    let mut total = 0;
    loop {
        let windows = ends.iter().filter_map(|(partition, end)| {
            let start = *starts.get(partition)?;
            let found = candidates.get(partition).map_or(0, Vec::len);
            (found < count && start < *end)
                .then(|| (partition.clone(), start.max(end.saturating_sub(window))))
        });
        let window_starts: Offsets = windows.collect();
        if window_starts.is_empty() {
            break;
        }
        read_ranges(cluster, window_starts.clone(), ends, |consumed| {
            let Consumed {
                offset, timestamp, ..
            } = *consumed;
            candidates
                .entry(consumed.topic_partition.clone())
                .or_default()
                .push(Candidate { offset, timestamp });
            total += 1;
            memory.check("the offsets of --last", total * CANDIDATE_BYTES)
        })?;
        ends = window_starts;
        window = window.saturating_mul(2);
    }
    for records in candidates.values_mut() {
        records.sort_by_key(|record| record.offset);
    }
    Ok(candidates)
}

/// Merges the partitions from their ends by timestamp, so each keeps the order of its offsets. Returns partitions and
/// offsets, oldest first.
fn newest(candidates: &Candidates, count: usize) -> Vec<(&TopicPartition, i64)> {
    let head = |partition, remaining: usize| {
        let index = remaining.checked_sub(1)?;
        Some((candidates[partition][index].timestamp, partition, index))
    };
    let mut heads: BinaryHeap<(i64, &TopicPartition, usize)> = candidates
        .iter()
        .filter_map(|(partition, records)| head(partition, records.len()))
        .collect();
    let mut selected = Vec::new();
    while selected.len() < count
        && let Some((_, partition, index)) = heads.pop()
    {
        selected.push((partition, candidates[partition][index].offset));
        heads.extend(head(partition, index));
    }
    selected.reverse();
    selected
}

fn read_ranges(
    cluster: &mut Cluster,
    starts: Offsets,
    ends: Offsets,
    mut on_record: impl FnMut(&Consumed<'_>) -> Result<()>,
) -> Result<()> {
    let mut reader = Reader::new(starts);
    reader.ends = ends;
    reader.marks_uncommitted = true;
    while reader.unfinished().next().is_some() {
        reader.poll(cluster, WAIT_MS, &mut |consumed| {
            on_record(consumed).map(|()| true)
        })?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_merged_by_time_and_keep_their_order() {
        let records = |pairs: &[(i64, i64)]| {
            pairs
                .iter()
                .map(|&(offset, timestamp)| Candidate { offset, timestamp })
                .collect()
        };
        let first = ("a".to_owned(), 0);
        let second = ("b".to_owned(), 0);
        let candidates = Candidates::from([
            (first.clone(), records(&[(0, 10), (5, 50), (6, 30)])),
            (second.clone(), records(&[(0, 20), (1, 40)])),
        ]);
        assert_eq!(
            newest(&candidates, 3),
            [(&first, 5), (&first, 6), (&second, 1)]
        );
        assert_eq!(newest(&candidates, 9).len(), 5);
        assert_eq!(newest(&candidates, 0), []);
    }
}
