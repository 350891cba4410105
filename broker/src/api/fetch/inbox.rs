//! What the owners of partitions send to a fetch session, and the counters that they share with it. Shell.

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use runtime::event::Event;
use smallvec::SmallVec;

use super::partitions::ReadId;
use super::read::ReadResult;

/// Identifies a session within the broker. It is never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct SessionKey {
    pub(super) shard: usize,
    pub(super) number: u64,
}

/// The part of a session that other shards see. A message for each change would wake them for every fetch.
#[derive(Debug)]
pub(super) struct Shared {
    pub(super) key: SessionKey,
    /// When the last fetch began, in microseconds.
    fetched_at: AtomicU64,
    /// A fetch is waiting, and no owner has pushed records to it yet.
    wants_records: AtomicBool,
    /// For each owner, the messages that it has sent or is about to send.
    announced: Box<[AtomicU64]>,
}

impl Shared {
    pub(super) fn fetched_at(&self) -> Duration {
        Duration::from_micros(self.fetched_at.load(Ordering::Relaxed))
    }

    pub(super) fn set_fetched_at(&self, time: Duration) {
        let micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        self.fetched_at.store(micros, Ordering::Relaxed);
    }

    pub(super) fn set_wants_records(&self, wants_records: bool) {
        self.wants_records.store(wants_records, Ordering::Relaxed);
    }

    /// Whether the caller may push records. One owner may for each wait of a fetch, which bounds the pushes in flight.
    pub(super) fn claim_push(&self) -> bool {
        self.wants_records.swap(false, Ordering::Relaxed)
    }

    /// Promises one message. An owner calls this as a log changes, so before it acknowledges the change to anyone.
    pub(super) fn announce(&self, owner: usize) {
        self.announced[owner].fetch_add(1, Ordering::Release);
    }
}

/// The changes that an owner reports.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// Reads whose partitions have changed since. Their watches are off until the next read.
    pub(super) notices: SmallVec<ReadId, 4>,
    /// New records. Their watches continue after them.
    pub(super) pushed: Vec<ReadResult>,
}

impl Changes {
    fn is_empty(&self) -> bool {
        self.notices.is_empty() && self.pushed.is_empty()
    }

    /// Drops the records, so that a fetch reads them again.
    fn drop_records(&mut self) {
        let reads = self.pushed.drain(..).map(|result| result.read);
        self.notices.extend(reads);
    }
}

/// The changes that a session has received and not applied yet.
#[derive(Debug)]
pub(super) struct Inbox {
    pub(super) shared: Arc<Shared>,
    changes: RefCell<Changes>,
    /// For each owner, the messages that have arrived.
    received: Box<[Cell<u64>]>,
    /// Records are kept only while this is set, so a client that does not fetch holds none.
    takes_records: Cell<bool>,
    pub(super) changed: Event,
}

impl Inbox {
    pub(super) fn new(key: SessionKey, shards: usize) -> Self {
        let shared = Shared {
            key,
            fetched_at: AtomicU64::new(0),
            wants_records: AtomicBool::new(false),
            announced: (0..shards).map(|_| AtomicU64::new(0)).collect(),
        };
        Self {
            shared: Arc::new(shared),
            changes: RefCell::default(),
            received: vec![Cell::new(0); shards].into(),
            takes_records: Cell::new(false),
            changed: Event::default(),
        }
    }

    /// Adds a notice from the session's own shard.
    pub(super) fn notice(&self, read: ReadId) {
        self.changes.borrow_mut().notices.push(read);
        self.changed.notify();
    }

    /// Adds the message that another shard has announced.
    pub(super) fn receive(&self, owner: usize, mut message: Changes) {
        self.received[owner].update(|count| count + 1);
        if !self.takes_records.get() {
            message.drop_records();
        }
        let mut changes = self.changes.borrow_mut();
        if changes.is_empty() {
            *changes = message;
        } else {
            changes.notices.append(&mut message.notices);
            changes.pushed.append(&mut message.pushed);
        }
        drop(changes);
        self.changed.notify();
    }

    pub(super) fn has_changes(&self) -> bool {
        !self.changes.borrow().is_empty()
    }

    pub(super) fn take(&self) -> Changes {
        self.changes.take()
    }

    pub(super) fn keep_records(&self) {
        self.takes_records.set(true);
    }

    pub(super) fn drop_records(&self) {
        self.takes_records.set(false);
        self.shared.set_wants_records(false);
        self.changes.borrow_mut().drop_records();
    }

    /// Waits for the messages that are on their way. The acknowledgement of a produce can overtake them, and a fetch
    /// that follows it must return its records.
    pub(super) async fn receive_announced(&self) {
        for (announced, received) in self.shared.announced.iter().zip(&self.received) {
            let count = announced.load(Ordering::Acquire);
            if received.get() < count {
                self.changed.until(|| received.get() >= count).await;
            }
        }
    }
}
