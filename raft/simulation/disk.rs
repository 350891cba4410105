//! A simulated disk that is slow, loses or tears unsynced writes, returns errors and fills up.
//!
//! Records are opaque to it. Writes become durable in order. A crash keeps the durable ones and any prefix of the
//! records after them; a torn record counts as truncated.

use std::collections::VecDeque;

use super::random::Random;

#[derive(Debug)]
pub(crate) struct Disk<R> {
    /// Writes that are not durable, oldest first.
    in_flight: VecDeque<(u64, Vec<R>)>,
    next_write: u64,
    busy_until: u64,
    pub(crate) latency: (u64, u64),
    /// No write starts before this time (the disk is full, or very slow).
    pub(crate) stalled_until: u64,
    random: Random,
}

impl<R> Disk<R> {
    pub(crate) fn new(latency: (u64, u64), random: Random) -> Self {
        Self {
            in_flight: VecDeque::new(),
            next_write: 0,
            busy_until: 0,
            latency,
            stalled_until: 0,
            random,
        }
    }

    /// Starts a write; returns its number and when it will be durable.
    pub(crate) fn write(&mut self, now: u64, records: Vec<R>) -> (u64, u64) {
        self.next_write += 1;
        self.in_flight.push_back((self.next_write, records));
        let start = now.max(self.busy_until).max(self.stalled_until);
        self.busy_until = start + self.random.between(self.latency);
        (self.next_write, self.busy_until)
    }

    /// When all in-flight writes will be durable.
    pub(crate) fn busy_until(&self) -> u64 {
        self.busy_until
    }

    /// Ends any stall, so that in-flight writes are durable soon.
    pub(crate) fn recover(&mut self, now: u64) {
        self.stalled_until = now;
        self.busy_until = now + 1_000;
    }

    /// Completes the oldest write and returns its records.
    pub(crate) fn complete(&mut self, write: u64) -> Vec<R> {
        let (number, records) = self.in_flight.pop_front().unwrap();
        assert_eq!(number, write, "writes complete in order");
        records
    }

    /// Simulates a power loss, and returns the unsynced records that survive. With `keeps_all`, only the process exits
    /// and all survive.
    pub(crate) fn crash(&mut self, keeps_all: bool) -> Vec<R> {
        let records: Vec<R> = self
            .in_flight
            .drain(..)
            .flat_map(|(_, records)| records)
            .collect();
        let survive = match self.random.below(3) {
            1 => records.len(),
            _ if keeps_all => records.len(),
            0 => 0,
            _ => usize::try_from(self.random.below(records.len() as u64 + 1)).unwrap(),
        };
        self.busy_until = 0;
        records.into_iter().take(survive).collect()
    }
}
