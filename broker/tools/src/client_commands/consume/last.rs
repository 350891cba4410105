//! Reads the newest records of a topic. Shell.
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

/// The last records of each partition index, in the order of their offsets.
type Candidates = BTreeMap<i32, Vec<Candidate>>;

/// The lines of the newest `count` records between two positions, oldest first. The partitions belong to one topic.
pub(super) fn read(
    cluster: &mut Cluster,
    partitions: &[TopicPartition],
    (from, until): (Position, Position),
    count: usize,
    line: impl Fn(&Consumed<'_>) -> Result<Vec<u8>>,
) -> Result<Vec<Vec<u8>>> {
    let starts = cluster.resolve_position(partitions, from, &Offsets::new())?;
    let ends = cluster.resolve_end(partitions, until)?;
    let selected = newest(candidates(cluster, &starts, ends.clone(), count)?, count);
    // Going backwards, the lowest offset of each partition comes last, and stays.
    let first_offsets: BTreeMap<i32, i64> = selected.iter().rev().copied().collect();
    let starts = partitions
        .iter()
        .filter_map(|partition| Some((partition.clone(), *first_offsets.get(&partition.1)?)));
    let memory = cluster.memory;
    let mut lines = BTreeMap::new();
    let mut bytes = 0;
    read_ranges(cluster, starts.collect(), ends, |consumed| {
        let line = line(consumed)?;
        bytes += LINE_BYTES + line.len();
        lines.insert((consumed.topic_partition.1, consumed.offset), line);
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
            let found = candidates.get(&partition.1).map_or(0, Vec::len);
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
                .entry(consumed.topic_partition.1)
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

/// Merges the partitions from their ends by timestamp, so each keeps the order of its offsets. Returns partition indexes and
/// offsets, oldest first.
fn newest(mut candidates: Candidates, count: usize) -> Vec<(i32, i64)> {
    let take_last = |index: i32, records: &mut Vec<Candidate>| {
        let record = records.pop()?;
        Some((record.timestamp, index, record.offset))
    };
    let mut heads: BinaryHeap<_> = candidates
        .iter_mut()
        .filter_map(|(index, records)| take_last(*index, records))
        .collect();
    let mut selected = Vec::new();
    while selected.len() < count
        && let Some((_, index, offset)) = heads.pop()
    {
        selected.push((index, offset));
        heads.extend(
            candidates
                .get_mut(&index)
                .and_then(|records| take_last(index, records)),
        );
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
        let candidates = Candidates::from([
            (0, records(&[(0, 10), (5, 50), (6, 30)])),
            (1, records(&[(0, 20), (1, 40)])),
        ]);
        assert_eq!(newest(candidates.clone(), 3), [(0, 5), (0, 6), (1, 1)]);
        assert_eq!(newest(candidates.clone(), 9).len(), 5);
        assert_eq!(newest(candidates, 0), []);
    }
}
