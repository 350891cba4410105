//! What a follower's log must hold: the batches that it took from its leader, and what a stop may leave of them. Pure.

use std::collections::BTreeMap;

use super::invariants::Violation;

/// A batch of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Taken {
    pub(crate) last_offset: i64,
    /// Of its first record.
    pub(crate) number: u64,
    /// Its producer, and the sequence of its last record.
    pub(crate) producer: Option<(i64, i32)>,
}

#[derive(Debug, Default)]
pub(crate) struct FollowerModel {
    /// By base offset, also what was deleted since.
    pub(crate) batches: BTreeMap<i64, Taken>,
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// A stop leaves the log at least to here.
    pub(crate) least_end: i64,
    /// And no further deleted than this.
    pub(crate) start_requested: i64,
    /// The log is about to begin anew.
    pub(crate) restart_requested: Option<i64>,
    /// A segment may have been compacted: it can only be truncated as a whole.
    pub(crate) is_compacted: bool,
}

impl FollowerModel {
    pub(crate) fn take(&mut self, base_offset: i64, taken: Taken) {
        self.batches.insert(base_offset, taken);
        self.end = taken.last_offset + 1;
    }

    /// The lowest offset at which a truncation to `end_offset` may end the log.
    pub(crate) fn truncation_offset(&self, end_offset: i64) -> i64 {
        if self.is_compacted {
            return self.start.min(end_offset);
        }
        match self.batches.range(..end_offset).next_back() {
            Some((base, batch)) if batch.last_offset >= end_offset => *base,
            // what lies between two batches is one without records
            Some((_, batch)) if !self.batches.contains_key(&end_offset) => batch.last_offset + 1,
            Some(_) => end_offset,
            None => self.start.min(end_offset),
        }
    }

    /// The log ends here from now on.
    pub(crate) fn truncate(&mut self, end: i64) {
        self.batches.retain(|_, batch| batch.last_offset < end);
        self.end = end;
        self.least_end = end;
    }

    pub(crate) fn restart(&mut self, offset: i64) {
        *self = Self {
            start: offset,
            end: offset,
            least_end: offset,
            start_requested: offset,
            ..Self::default()
        };
    }

    /// Checks the start and end offsets found at startup, and adopts them.
    pub(crate) fn opened(&mut self, start: i64, end: i64) -> Result<(), Violation> {
        if self.restart_requested.take() == Some(start) && start == end {
            self.restart(start);
            return Ok(());
        }
        let is_start = (self.start..=self.start_requested).contains(&start);
        let is_end = (self.least_end.max(start)..=self.end.max(start)).contains(&end);
        let last = self.batches.range(..end).next_back();
        let is_whole = end == start || last.is_none_or(|(_, last)| last.last_offset < end);
        if !is_start || !is_end || !is_whole {
            let detail = format!("a log of {start}..{end}, {self:?}");
            return Err(Violation::new("FollowersKeepWhatTheyMust", detail));
        }
        self.truncate(end);
        (self.start, self.start_requested) = (start, start);
        Ok(())
    }

    /// The numbers of the records from an offset on, by offset.
    pub(crate) fn records(&self, from: i64) -> BTreeMap<i64, u64> {
        let mut records = BTreeMap::new();
        for (base, batch) in &self.batches {
            records.extend((*base..=batch.last_offset).zip(batch.number..));
        }
        records.split_off(&from)
    }

    /// The last sequence of each producer whose last batch is not deleted.
    pub(crate) fn producers(&self) -> BTreeMap<i64, i32> {
        let mut last = BTreeMap::new();
        for (base, batch) in &self.batches {
            if let Some((producer, sequence)) = batch.producer {
                last.insert(producer, (*base, sequence));
            }
        }
        let is_there = |(base, _): &(i64, i32)| *base >= self.start;
        let there = last.into_iter().filter(|(_, last)| is_there(last));
        there.map(|(id, (_, sequence))| (id, sequence)).collect()
    }
}
