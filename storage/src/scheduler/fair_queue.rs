//! The writes of one shard that wait for the disk. Pure.
//!
//! This is self-clocked fair queueing. A write is ranked by when it would end if all waiting ones shared the disk equally.
//! So a small write passes bulk, and the bulk still gets its turn.

use std::collections::BTreeMap;

/// A shard takes the disk for this many bytes at a time, so one with small writes gets the same share as one with large.
const TURN_BYTES: u64 = 256 * 1024;

#[derive(Debug, Default)]
pub(crate) struct FairQueue<T> {
    /// By rank and by arrival, each with its bytes.
    waiting: BTreeMap<(u64, u64), (u64, T)>,
    /// The rank of the last write that has left.
    clock: u64,
    arrivals: u64,
}

impl<T> FairQueue<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// `earlier_bytes` are those of the same write's pieces before this one.
    pub(crate) fn push(&mut self, earlier_bytes: u64, bytes: u64, write: T) {
        self.insert(self.clock + earlier_bytes + bytes, bytes, write);
    }

    /// Adds an entry without bytes behind all that wait now.
    pub(crate) fn push_last(&mut self, entry: T) {
        let last = self.waiting.last_key_value();
        self.insert(last.map_or(self.clock, |((rank, _), _)| *rank), 0, entry);
    }

    /// Takes the next write and its bytes, unless the shard's turn is over after `taken_bytes`.
    pub(crate) fn pop(&mut self, taken_bytes: u64) -> Option<(u64, T)> {
        let first = self.waiting.first_entry()?;
        if taken_bytes > 0 && taken_bytes + first.get().0 > TURN_BYTES {
            return None;
        }
        self.clock = first.key().0;
        Some(first.remove())
    }

    fn insert(&mut self, rank: u64, bytes: u64, write: T) {
        self.arrivals += 1;
        self.waiting.insert((rank, self.arrivals), (bytes, write));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_write_passes_bulk_which_still_gets_its_turn() {
        let mut queue = FairQueue::default();
        queue.push(0, 100, "first piece");
        queue.push(100, 100, "second piece");
        queue.push_last("end");
        let mut order = Vec::new();
        while order.last() != Some(&"end") {
            if order.last().is_none_or(|last| *last == "small") {
                queue.push(0, 60, "small");
            }
            order.extend(queue.pop(0).map(|(_, write)| write));
        }
        let expected = [
            "small",
            "first piece",
            "small",
            "small",
            "second piece",
            "end",
        ];
        assert_eq!(order, expected);
    }

    #[test]
    fn a_turn_has_at_least_one_write() {
        let mut queue = FairQueue::default();
        queue.push(0, 2 * TURN_BYTES, ());
        assert!(queue.pop(1).is_none());
        assert!(queue.pop(0).is_some());
    }
}
