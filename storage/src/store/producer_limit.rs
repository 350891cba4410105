//! Limits the producer state of all logs of a store together. At the limit it evicts idle producers. If too few are idle,
//! the state is full, and `producer_shares` says who is refused. Shell; `log::producer_state::eviction` selects the producers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;

use async_lock::{Semaphore, SemaphoreGuardArc};
use foldhash::HashMap;
use protocol::records::BatchHeader;

use super::Store;
use super::producer_shares::{ProducerShares, kept_by_each};
use super::refused_sequences::{RefusedSequences, Sender};
use crate::log::producer_state::eviction::{EVICTED_ONE_IN, newest_to_evict};
use crate::log::producer_state::idle_producers::current_second;
use crate::log::producer_state::producers::PRODUCER_MEMORY_BYTES;
use crate::log::{Log, LogId};

/// A log's producers count only once it is open, and the snapshots of all logs may together exceed
/// the limit by far. So only a few logs with a larger snapshot than this are loaded at a time.
const SMALL_SNAPSHOT_BYTES: u64 = 8 * 1024;
const LARGE_LOADS_MAX: usize = 4;
const LINE_INTERVAL_SECONDS: i64 = 60;

#[derive(Debug)]
pub(crate) struct ProducerLimit {
    producers_max: Cell<usize>,
    /// How many producers may be added before all are counted again.
    room: Cell<usize>,
    counted_second: Cell<i64>,
    /// `None` unless the state is full.
    shares: RefCell<Option<ProducerShares>>,
    refused: RefCell<RefusedSequences>,
    evicted_idle: Tally,
    evicted_copies: Tally,
    refused_batches: Tally,
    reached_setting: Cell<Option<&'static str>>,
    large_loads: Arc<Semaphore>,
}

/// Counts an event that has a log line.
#[derive(Debug, Default)]
struct Tally {
    count: Cell<u64>,
    next_line_second: Cell<i64>,
}

impl Tally {
    /// Returns whether the line is due.
    fn add(&self, count: usize) -> bool {
        self.count.update(|before| before + count as u64);
        let now = current_second();
        let is_due = count > 0 && now >= self.next_line_second.get();
        if is_due {
            self.next_line_second.set(now + LINE_INTERVAL_SECONDS);
        }
        is_due
    }
}

impl Default for ProducerLimit {
    fn default() -> Self {
        Self {
            producers_max: Cell::new(usize::MAX),
            room: Cell::default(),
            counted_second: Cell::default(),
            shares: RefCell::default(),
            refused: RefCell::default(),
            evicted_idle: Tally::default(),
            evicted_copies: Tally::default(),
            refused_batches: Tally::default(),
            reached_setting: Cell::default(),
            large_loads: Arc::new(Semaphore::new(LARGE_LOADS_MAX)),
        }
    }
}

impl ProducerLimit {
    pub(crate) fn note_reached(&self, setting: &'static str) {
        self.reached_setting.set(Some(setting));
    }

    /// Waits until a log with a snapshot of this size may be loaded.
    pub(crate) async fn turn_to_load(&self, snapshot_bytes: u64) -> Option<SemaphoreGuardArc> {
        if snapshot_bytes <= SMALL_SNAPSHOT_BYTES {
            return None;
        }
        Some(self.large_loads.acquire_arc().await)
    }
}

impl Store {
    /// Limits the memory of the producer state. Initially it has no limit.
    pub fn limit_producer_bytes(&self, bytes_max: usize) {
        let producers_max = (bytes_max / PRODUCER_MEMORY_BYTES).max(EVICTED_ONE_IN);
        self.producer_limit.producers_max.set(producers_max);
        self.enforce_producer_limit();
    }

    /// The memory of the producer state of all logs.
    pub fn producer_bytes(&self) -> usize {
        producers_count(&self.logs.open()) * PRODUCER_MEMORY_BYTES
    }

    /// How many producers the limit has evicted, counted once for each partition.
    pub fn evicted_producers(&self) -> u64 {
        let limit = &self.producer_limit;
        limit.evicted_idle.count.get() + limit.evicted_copies.count.get()
    }

    /// How many batches of new producers were refused.
    pub fn refused_producer_batches(&self) -> u64 {
        self.producer_limit.refused_batches.count.get()
    }

    /// The setting whose limit a new producer has reached since the last call.
    pub fn take_reached_producer_limit(&self) -> Option<&'static str> {
        self.producer_limit.reached_setting.take()
    }

    /// The limit, in producers.
    pub fn producers_max(&self) -> usize {
        self.producer_limit.producers_max.get()
    }

    /// Records that a log has more producers. The state of no log may be borrowed.
    pub(crate) fn producers_added(&self, id: &LogId, count: usize) {
        let limit = &self.producer_limit;
        let Some(left) = limit.room.get().checked_sub(count) else {
            return self.enforce_producer_limit();
        };
        limit.room.set(left);
        if let Some(shares) = &mut *limit.shares.borrow_mut() {
            shares.add(id.topic_id, count);
        }
    }

    /// Whether the leader of this log may take a new producer. The state of no log may be borrowed.
    pub(crate) fn admits_producer_of(&self, id: &LogId) -> bool {
        let limit = &self.producer_limit;
        // Producers may have become idle, expired or left with their logs.
        if limit.shares.borrow().is_some() && limit.counted_second.get() != current_second() {
            self.enforce_producer_limit();
        }
        let shares = limit.shares.borrow();
        shares
            .as_ref()
            .is_none_or(|shares| shares.admits(id.topic_id))
    }

    /// Records that the limit which follows from `setting` has refused a new producer's batch.
    pub(crate) fn refuse_producer(&self, id: &LogId, batch: &BatchHeader, setting: &'static str) {
        let (limit, sender) = (&self.producer_limit, Sender::new(id.partition_id(), batch));
        (limit.refused.borrow_mut()).refuse(sender, batch.base_sequence);
        limit.note_reached(setting);
        if limit.refused_batches.add(1) {
            tracing::warn!(
                shard = self.options.shard,
                topic = %id.topic,
                "refusing new producers with NOT_ENOUGH_REPLICAS, because the producer state is full of producers \
                 that may still retry; reuse the producers of this topic, or raise {setting}"
            );
        }
    }

    /// Whether no refused batch can precede this one of a new producer.
    pub(crate) fn is_next_of_producer(&self, id: &LogId, batch: &BatchHeader) -> bool {
        let mut refused = self.producer_limit.refused.borrow_mut();
        refused.is_next(Sender::new(id.partition_id(), batch), batch.base_sequence)
    }

    fn enforce_producer_limit(&self) {
        let (limit, producers_max) = (&self.producer_limit, self.producers_max());
        let step = producers_max / EVICTED_ONE_IN;
        let mut logs = self.logs.open();
        logs.retain(|log| !log.is_deleted());
        if let Some(surplus) = producers_count(&logs).checked_sub(producers_max) {
            self.evict_idle(&logs, surplus + step);
        }
        limit.counted_second.set(current_second());
        if let Some(room) = (producers_max - 1).checked_sub(producers_count(&logs)) {
            limit.room.set(room);
            limit.shares.replace(None);
            return;
        }
        let count_shares = || {
            let counts = logs
                .iter()
                .map(|log| (log.id().topic_id, log.producers_count()));
            ProducerShares::new(producers_max, counts)
        };
        self.evict_copies(&logs, &count_shares());
        limit.room.set(step);
        limit.shares.replace(Some(count_shares()));
    }

    /// Evicts up to `count` idle producers, the longest idle first.
    fn evict_idle(&self, logs: &[Rc<Log>], count: usize) {
        let idle = logs.iter().flat_map(|log| log.idle_producers());
        let Some(newest) = newest_to_evict(idle.collect(), count) else {
            return;
        };
        let before = producers_count(logs);
        for log in logs {
            log.producers_mut().evict_through(newest);
        }
        let producers = before - producers_count(logs);
        if self.producer_limit.evicted_idle.add(producers) {
            tracing::info!(
                shard = self.options.shard,
                producers,
                limit_bytes = self.producers_max() * PRODUCER_MEMORY_BYTES,
                "evicted the state of the longest idle producers"
            );
        }
    }

    /// Keeps what followers copy, and what logs load, below the ceiling.
    fn evict_copies(&self, logs: &[Rc<Log>], shares: &ProducerShares) {
        let topics = shares.topics_with_surplus();
        if topics.is_empty() {
            return;
        }
        let mut by_topic: HashMap<_, Vec<_>> = HashMap::default();
        for log in logs {
            by_topic
                .entry(log.id().topic_id)
                .or_default()
                .push(Rc::clone(log));
        }
        let mut evicted = 0;
        for topic in topics {
            let (logs, surplus) = (&by_topic[&topic], shares.surplus(topic, evicted));
            if surplus == 0 {
                break;
            }
            let copies = logs.iter().map(|log| log.producers_mut().copies_count());
            let (kept, before) = (
                kept_by_each(copies.collect(), surplus),
                producers_count(logs),
            );
            for log in logs {
                log.producers_mut().keep_newest_copies(kept);
            }
            let producers = before - producers_count(logs);
            evicted += producers;
            if self.producer_limit.evicted_copies.add(producers) {
                tracing::warn!(
                    shard = self.options.shard,
                    topic = %logs[0].id().topic,
                    producers,
                    "evicted the earliest producers that this broker has copied or loaded, and would not detect their \
                     retries; unless a replica is catching up, reuse producers or raise millrace.memory.bytes"
                );
            }
        }
    }
}

fn producers_count(logs: &[Rc<Log>]) -> usize {
    logs.iter().map(|log| log.producers_count()).sum()
}
