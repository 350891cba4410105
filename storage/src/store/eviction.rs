//! The order in which a shard evicts the blocks of its tails. Pure.
//!
//! The oldest block goes first. While consumers lag, the memory above the minimum goes to logs that
//! are being read: with three replicas, two thirds of what a broker appends is never read.

use std::collections::VecDeque;

use super::tail_limit::TailLimit;

/// One ticket for each block, in allocation order. A ticket names the block's log, `L`.
#[derive(Debug, Default)]
pub(super) struct Eviction<L> {
    newest: VecDeque<(L, usize)>,
    newest_bytes: usize,
    /// Older than `newest`, and in memory only because the limit has risen.
    for_readers: VecDeque<L>,
}

impl<L> Eviction<L> {
    pub(super) fn push(&mut self, log: L, bytes: usize) {
        self.newest.push_back((log, bytes));
        self.newest_bytes += bytes;
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&L) -> bool) {
        self.newest.retain(|(log, _)| is_kept(log));
        self.newest_bytes = self.newest.iter().map(|(_, bytes)| bytes).sum();
        self.for_readers.retain(is_kept);
    }

    /// The log that has to evict its oldest block next, if any, when all tails hold `held` bytes.
    pub(super) fn next(
        &mut self,
        held: usize,
        limit: &TailLimit,
        is_read: impl Fn(&L) -> bool,
    ) -> Option<L> {
        let is_over = held > limit.bytes();
        let prefers_unread = if limit.fills_share {
            is_over && limit.has_lagging_consumers()
        } else {
            !is_over
        };
        while prefers_unread && held.min(self.newest_bytes) > limit.least {
            let log = self.pop_newest()?;
            if !is_read(&log) {
                return Some(log);
            }
            self.for_readers.push_back(log);
        }
        if !is_over {
            return None;
        }
        self.for_readers.pop_front().or_else(|| self.pop_newest())
    }

    /// Drops the tickets of blocks that retention or truncation has freed, once they are the majority.
    /// `has_block` is called for each ticket, newest first.
    pub(super) fn purge(&mut self, held: usize, mut has_block: impl FnMut(&L) -> bool) {
        if self.newest_bytes / 2 <= held {
            return;
        }
        for (log, bytes) in std::mem::take(&mut self.newest).into_iter().rev() {
            if has_block(&log) {
                self.newest.push_front((log, bytes));
            } else {
                self.newest_bytes -= bytes;
            }
        }
        self.for_readers.retain(has_block);
    }

    fn pop_newest(&mut self) -> Option<L> {
        let (log, bytes) = self.newest.pop_front()?;
        self.newest_bytes -= bytes;
        Some(log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Appends the blocks 0 to `count`, of 100 bytes each, and returns those that are evicted.
    /// Every third block is of a log that is being read.
    fn evicted(limit: &TailLimit, count: usize) -> Vec<usize> {
        let (mut eviction, mut held, mut evicted) = (Eviction::default(), 0, Vec::new());
        for block in 0..count {
            eviction.push(block, 100);
            held += 100;
            while let Some(block) = eviction.next(held, limit, |block| block % 3 == 0) {
                held -= 100;
                evicted.push(block);
            }
            assert!(held <= limit.bytes());
        }
        evicted
    }

    #[test]
    fn the_oldest_block_is_evicted_first() {
        assert_eq!(evicted(&TailLimit::new(400, 600), 9), [0, 1, 2, 3, 4]);
    }

    #[test]
    fn a_raised_limit_keeps_only_blocks_of_logs_that_are_read() {
        let mut limit = TailLimit::new(400, 700);
        for _ in 0..3 {
            limit.note_filled(400);
            limit.note_late_read();
        }
        assert_eq!(limit.bytes(), 700);
        assert_eq!(evicted(&limit, 11), [1, 2, 4, 5]);
        assert_eq!(evicted(&limit, 12), [1, 2, 4, 5, 0, 7]);
    }

    #[test]
    fn free_memory_keeps_all_logs_until_lagging_consumers_need_it() {
        let mut limit = TailLimit::new(400, 700);
        limit.set_share(700, true);
        assert_eq!(evicted(&limit, 9), [0, 1]);
        limit.note_late_read();
        assert!(evicted(&limit, 7).is_empty());
        assert_eq!(evicted(&limit, 9), [1, 2]);
    }

    #[test]
    fn tickets_of_freed_blocks_do_not_accumulate() {
        let mut eviction = Eviction::default();
        for block in 0..1000 {
            eviction.push(block, 100);
            eviction.purge(300, |other| other + 3 > block);
            assert!(eviction.newest.len() <= 6);
        }
    }
}
