//! Limits the tail memory of a shard. Blocks that are already in their segment's file are evicted
//! oldest first, across all logs. A block that is not triggers a flush, and is not retried until
//! that completes. Shell.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use super::Store;
use super::eviction::Eviction;
use super::tail_limit::TailLimit;
use crate::log::Log;

/// The tickets examined per allocation. This bounds the cost of a long queue of blocks that cannot
/// be evicted.
const TICKETS_PER_PASS: usize = 64;

#[derive(Debug)]
pub(crate) struct Memory {
    bytes: Cell<usize>,
    limit: RefCell<TailLimit>,
    eviction: RefCell<Eviction<Weak<Log>>>,
}

impl Memory {
    pub(super) fn new(bytes_max: usize, late_bytes_max: usize) -> Self {
        Self {
            bytes: Cell::default(),
            limit: RefCell::new(TailLimit::new(bytes_max, late_bytes_max)),
            eviction: RefCell::default(),
        }
    }

    /// Drops the entries of the logs that `is_kept` rejects.
    pub(super) fn retain(&self, is_kept: impl Fn(&Weak<Log>) -> bool) {
        self.eviction.borrow_mut().retain(&is_kept);
    }

    pub(super) fn grow_to(&self, bytes: usize) {
        self.limit.borrow_mut().grow_to(bytes);
    }

    fn next_to_evict(&self) -> Option<Weak<Log>> {
        let limit = self.limit.borrow();
        let is_read =
            |log: &Weak<Log>| limit.is_recent(log.upgrade().and_then(|log| log.last_read_second()));
        let mut eviction = self.eviction.borrow_mut();
        eviction.next(self.bytes.get(), &limit, is_read)
    }

    /// Notes memory that a log's tail took.
    pub(crate) fn taken(&self, log: &Rc<Log>, bytes: usize) {
        if bytes == 0 {
            return;
        }
        self.bytes.update(|held| held + bytes);
        self.limit.borrow_mut().note_filled(bytes);
        let log = Rc::downgrade(log);
        self.eviction.borrow_mut().push(log, bytes);
        self.release();
    }

    /// Queues `count` blocks of a log for eviction again, at the back. Their bytes have had their turn.
    pub(crate) fn release_when_due(&self, log: &Weak<Log>, count: usize) {
        for _ in 0..count {
            self.eviction.borrow_mut().push(Weak::clone(log), 0);
        }
        self.release();
    }

    /// Records memory that a log's tail freed.
    pub(crate) fn freed(&self, bytes: usize) {
        self.bytes.update(|held| held.saturating_sub(bytes));
    }

    /// Records that a consumer is about to fall out of the tail, or just has.
    pub(crate) fn note_late_read(&self) {
        self.limit.borrow_mut().note_late_read();
    }

    /// The number of calls to [`Store::on_second_elapsed`].
    pub(crate) fn second(&self) -> u64 {
        self.limit.borrow().second
    }

    fn purge_tickets(&self) {
        let mut blocks = std::collections::BTreeMap::new();
        let has_block = |log: &Weak<Log>| {
            let all = || 0..log.upgrade().map_or(0, |log| log.tail_blocks());
            let unmatched = blocks.entry(log.as_ptr()).or_insert_with(all);
            unmatched.next().is_some()
        };
        let mut eviction = self.eviction.borrow_mut();
        eviction.purge(self.bytes.get(), has_block);
    }

    /// Drops the oldest blocks while there is more than the limit allows.
    pub(crate) fn release(&self) {
        for _ in 0..TICKETS_PER_PASS {
            let Some(ticket) = self.next_to_evict() else {
                return;
            };
            let Some(log) = ticket.upgrade() else {
                continue;
            };
            match log.release_oldest() {
                Some(bytes) => self.freed(bytes),
                None => log.want_flush(),
            }
        }
    }
}

impl Store {
    /// Must be called every second. Frees the memory kept for lagging consumers once they have
    /// caught up.
    pub fn on_second_elapsed(&self) {
        self.memory.limit.borrow_mut().on_second_elapsed();
        self.scheduler().advance(runtime::clock::monotonic());
        self.measure_space();
        self.open_files.close_idle(self.memory.second());
        self.memory.purge_tickets();
        self.memory.release();
    }

    /// Sets the free memory that the tails may use: always if `fills_share`, else for lagging consumers.
    pub fn set_tail_share(&self, bytes: usize, fills_share: bool) {
        self.memory.limit.borrow_mut().set_share(bytes, fills_share);
    }

    /// Evicts some of the blocks that exceed the limit. Returns whether that freed memory.
    pub fn trim_tails(&self) -> bool {
        let before = self.tail_bytes();
        self.memory.release();
        self.tail_bytes() < before
    }

    /// Bytes that the tails of all logs hold.
    pub fn tail_bytes(&self) -> usize {
        self.memory.bytes.get()
    }
}
