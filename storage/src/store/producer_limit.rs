//! Limits the producer state of all logs of a store together. Shell; `log::producer_state::producers` selects the
//! producers to evict.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use async_lock::{Semaphore, SemaphoreGuardArc};

use super::Store;
use crate::log::producer_state::producers::{
    EVICTED_ONE_IN, PRODUCER_MEMORY_BYTES, newest_to_evict,
};
use runtime::clock;

/// A log's producers count only once it is open, and the snapshots of all logs may together exceed
/// the limit by far. So only a few logs with a larger snapshot than this are loaded at a time.
const SMALL_SNAPSHOT_BYTES: u64 = 8 * 1024;
const LARGE_LOADS_MAX: usize = 4;
const SHARED_LOAD_TIME_MS: u64 = 60_000;
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct ProducerLimit {
    producers_max: Cell<usize>,
    /// How many producers may be added before all are counted again.
    room: Cell<usize>,
    evicted: Cell<u64>,
    has_log_at_max: Cell<bool>,
    next_warning: Cell<Duration>,
    large_loads: Arc<Semaphore>,
    load_time_ms: Cell<i64>,
}

impl Default for ProducerLimit {
    fn default() -> Self {
        Self {
            producers_max: Cell::new(usize::MAX),
            room: Cell::default(),
            evicted: Cell::default(),
            has_log_at_max: Cell::default(),
            next_warning: Cell::default(),
            large_loads: Arc::new(Semaphore::new(LARGE_LOADS_MAX)),
            load_time_ms: Cell::default(),
        }
    }
}

impl ProducerLimit {
    pub(crate) fn note_log_at_producers_max(&self) {
        self.has_log_at_max.set(true);
    }

    /// Waits until a log with a snapshot of this size may be loaded.
    pub(crate) async fn turn_to_load(&self, snapshot_bytes: u64) -> Option<SemaphoreGuardArc> {
        if snapshot_bytes <= SMALL_SNAPSHOT_BYTES {
            return None;
        }
        Some(self.large_loads.acquire_arc().await)
    }

    /// When the producers of a log that is loaded now count as having last written. Logs that are
    /// loaded together share one time, or the first of them would lose all its producers.
    pub(crate) fn load_time_ms(&self) -> i64 {
        let shared = &self.load_time_ms;
        let now_ms = clock::now_ms();
        if now_ms.abs_diff(shared.get()) > SHARED_LOAD_TIME_MS {
            shared.set(now_ms);
        }
        shared.get()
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
        self.producers_count() * PRODUCER_MEMORY_BYTES
    }

    /// How many producers the limit has evicted, counted once for each partition.
    pub fn evicted_producers(&self) -> u64 {
        self.producer_limit.evicted.get()
    }

    /// Whether a log that is at its own limit of producers was appended to since the last call.
    pub fn take_log_at_producers_max(&self) -> bool {
        self.producer_limit.has_log_at_max.take()
    }

    /// The most producers that one log can have, given its own limit.
    pub fn producers_max(&self, of_log: usize) -> usize {
        of_log.min(self.producer_limit.producers_max.get())
    }

    /// Records that a log has more producers. The state of no log may be borrowed.
    pub(crate) fn producers_added(&self, count: usize) {
        let room = &self.producer_limit.room;
        match room.get().checked_sub(count) {
            Some(left) => room.set(left),
            None => self.enforce_producer_limit(),
        }
    }

    fn producers_count(&self) -> usize {
        let logs = self.logs.open();
        logs.iter().map(|log| log.producers_count()).sum()
    }

    fn enforce_producer_limit(&self) {
        let limit = &self.producer_limit;
        let (count, producers_max) = (self.producers_count(), limit.producers_max.get());
        if count <= producers_max {
            limit.room.set(producers_max - count);
            return;
        }
        let step = producers_max / EVICTED_ONE_IN;
        limit.room.set(step);
        let logs = self.logs.open();
        let mut writes = Vec::with_capacity(count);
        for log in &logs {
            writes.extend(log.producers_mut().evictable());
        }
        // The most recent producers stay even if open transactions take the whole limit.
        let surplus = (count - producers_max + step).min(writes.len().saturating_sub(step));
        let Some(newest @ (written_ms, _)) = newest_to_evict(writes, surplus) else {
            return;
        };
        for log in &logs {
            log.producers_mut().evict_through(newest);
        }
        self.report_eviction(count - self.producers_count(), written_ms);
    }

    fn report_eviction(&self, producers: usize, written_ms: i64) {
        let (limit, now) = (&self.producer_limit, clock::monotonic());
        limit.evicted.set(limit.evicted.get() + producers as u64);
        if now < limit.next_warning.get() {
            return;
        }
        limit.next_warning.set(now + WARNING_INTERVAL);
        tracing::warn!(
            shard = self.options.shard,
            producers,
            idle_ms = clock::now_ms().saturating_sub(written_ms),
            limit_bytes = limit.producers_max.get() * PRODUCER_MEMORY_BYTES,
            "evicted the state of the longest idle producers, whose retries are no longer detected as duplicates; \
             reuse producers, lower producer.id.expiration.ms or raise millrace.memory.bytes"
        );
    }
}
