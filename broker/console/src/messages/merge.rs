//! Merges partitions from their ends, newest record first. A log can only be read forwards, so each partition is
//! scanned in windows of offsets that move towards its start. Pure.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};
use std::ops::Range;

/// A partition's first window is one offset, because its records may be huge. Further ones grow by this factor, which
/// also crosses the gaps of a compacted log in few steps.
const WINDOW_GROWTH: i64 = 8;
const WINDOW_RECORDS_MAX: usize = 4096;
/// For the windows of all partitions together.
const RECORDS_MAX: usize = 200_000;

/// What the merge keeps of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Scanned {
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    /// Its approximate size on a page; `None` if it does not match the search.
    pub(super) shown_bytes: Option<usize>,
}

/// A range of a partition's offsets, and the records that were found in it.
#[derive(Debug)]
pub(super) struct Window {
    pub(super) offsets: Range<i64>,
    records: VecDeque<Scanned>,
    records_max: usize,
}

impl Window {
    /// Adds the next record. A full window gives up its oldest record, which a later window will have.
    pub(super) fn push(&mut self, record: Scanned) {
        if self.records.len() == self.records_max
            && let Some(oldest) = self.records.pop_front()
        {
            self.offsets.start = oldest.offset + 1;
        }
        self.records.push_back(record);
    }
}

#[derive(Debug)]
struct Partition {
    unscanned: Range<i64>,
    window_offsets: i64,
    /// Scanned but not merged yet, oldest first.
    pending: VecDeque<Scanned>,
}

#[derive(Debug)]
pub(super) struct Merge {
    partitions: BTreeMap<i32, Partition>,
    /// The timestamp of the last pending record of each partition that has one.
    newest: BinaryHeap<(i64, i32)>,
    /// The partitions that have unscanned offsets and no pending record. Any of them may have the next record.
    to_scan: BTreeSet<i32>,
}

impl Merge {
    pub(super) fn new(ranges: impl IntoIterator<Item = (i32, Range<i64>)>) -> Self {
        let mut merge = Self {
            partitions: BTreeMap::new(),
            newest: BinaryHeap::new(),
            to_scan: BTreeSet::new(),
        };
        for (index, unscanned) in ranges {
            let partition = Partition {
                unscanned,
                window_offsets: 1,
                pending: VecDeque::new(),
            };
            merge.partitions.insert(index, partition);
            merge.enqueue(index);
        }
        merge
    }

    fn enqueue(&mut self, index: i32) {
        let partition = &self.partitions[&index];
        if let Some(last) = partition.pending.back() {
            self.newest.push((last.timestamp, index));
        } else if !partition.unscanned.is_empty() {
            self.to_scan.insert(index);
        }
    }

    fn window_records_max(&self) -> usize {
        (RECORDS_MAX / self.partitions.len().max(1)).clamp(1, WINDOW_RECORDS_MAX)
    }

    /// The windows that must be scanned before the next record is known.
    pub(super) fn windows_to_scan(&self) -> BTreeMap<i32, Window> {
        let window_of = |index: &i32| {
            let partition = &self.partitions[index];
            let Range { start, end } = partition.unscanned;
            let window = Window {
                offsets: end.saturating_sub(partition.window_offsets).max(start)..end,
                records: VecDeque::new(),
                records_max: self.window_records_max(),
            };
            (*index, window)
        };
        self.to_scan.iter().map(window_of).collect()
    }

    /// Takes a window that was scanned to its end.
    pub(super) fn add(&mut self, index: i32, window: Window) {
        let Some(partition) = self.partitions.get_mut(&index) else {
            return;
        };
        let offsets = window.offsets.end - window.offsets.start;
        partition.window_offsets = if window.records.len() < window.records_max {
            offsets.saturating_mul(WINDOW_GROWTH)
        } else {
            offsets
        };
        partition.unscanned.end = window.offsets.start;
        partition.pending = window.records;
        self.to_scan.remove(&index);
        self.enqueue(index);
    }

    /// The newest record, with its partition. `None` at the end, and while a partition must be scanned.
    pub(super) fn pop(&mut self) -> Option<(i32, Scanned)> {
        if self.to_scan.is_empty() {
            self.pop_scanned()
        } else {
            None
        }
    }

    /// The newest of the scanned records, although an unscanned one may be newer.
    pub(super) fn pop_scanned(&mut self) -> Option<(i32, Scanned)> {
        let (_, index) = self.newest.pop()?;
        let record = self.partitions.get_mut(&index)?.pending.pop_back()?;
        self.enqueue(index);
        Some((index, record))
    }

    /// The offsets of each partition that have not been merged yet.
    pub(super) fn remaining(&self) -> impl Iterator<Item = (i32, Range<i64>)> {
        self.partitions.iter().map(|(index, partition)| {
            let Range { start, end } = partition.unscanned;
            let end = partition.pending.back().map_or(end, |last| last.offset + 1);
            (*index, start..end)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The offsets and timestamps of each partition.
    type Logs = [Vec<(i64, i64)>];

    /// Returns the partitions and offsets in the order of pages that each have a new merge, and the number of scans.
    fn read_in_pages(logs: &Logs, page_records: usize) -> (Vec<(i32, i64)>, usize) {
        let ends = logs
            .iter()
            .map(|log| log.last().map_or(0, |last| last.0 + 1));
        let mut ranges: Vec<_> = (0..).zip(ends.map(|end| 0..end)).collect();
        let mut merged = Vec::new();
        let mut scans = 0;
        while ranges.iter().any(|(_, range)| !range.is_empty()) {
            let mut merge = Merge::new(ranges);
            let page_end = merged.len() + page_records;
            while merged.len() < page_end {
                if let Some((index, record)) = merge.pop() {
                    merged.push((index, record.offset));
                    continue;
                }
                let windows = merge.windows_to_scan();
                if windows.is_empty() {
                    break;
                }
                scans += 1;
                for (index, mut window) in windows {
                    for &(offset, timestamp) in &logs[usize::try_from(index).unwrap()] {
                        if window.offsets.contains(&offset) {
                            window.push(Scanned {
                                offset,
                                timestamp,
                                shown_bytes: Some(1),
                            });
                        }
                    }
                    assert!(window.records.len() <= WINDOW_RECORDS_MAX);
                    merge.add(index, window);
                }
            }
            ranges = merge.remaining().collect();
        }
        (merged, scans)
    }

    #[test]
    fn pages_have_every_record_once_and_newest_first() {
        let partition_of = |time: i64| match time {
            100..400 => 1,
            _ => usize::try_from(time % 3).unwrap(),
        };
        let mut logs = vec![Vec::new(); 4];
        let mut expected = Vec::new();
        for time in 0..500 {
            let index = partition_of(time);
            let offset = i64::try_from(logs[index].len()).unwrap();
            logs[index].push((offset, time));
            expected.insert(0, (i32::try_from(index).unwrap(), offset));
        }
        for page_records in [1, 7, 100, 1000] {
            assert_eq!(read_in_pages(&logs, page_records).0, expected);
        }
    }

    #[test]
    fn offsets_order_a_partition_whatever_its_timestamps() {
        let logs = [vec![(0, 50), (1, 10), (2, 30)], vec![(0, 20)]];
        assert_eq!(read_in_pages(&logs, 2).0, [(0, 2), (1, 0), (0, 1), (0, 0)]);
    }

    #[test]
    fn a_gap_is_crossed_in_few_scans_and_loses_no_record() {
        let mut log: Vec<_> = (0..10_000).map(|offset| (offset, offset)).collect();
        log.push((1 << 40, 10_000));
        let expected: Vec<_> = log.iter().rev().map(|(offset, _)| (0, *offset)).collect();
        let (merged, scans) = read_in_pages(&[log], 20_000);
        assert_eq!(merged, expected);
        assert!(scans < 25, "{scans}");
    }
}
