//! The threads that make a ring's calls on files. One is started when all others are busy, and ends with the ring.

use std::cell::Cell;
use std::sync::Arc;
use std::thread;

use async_channel::{Receiver, Sender};
use crossbeam_queue::SegQueue;

use super::calls::Call;
use crate::ring::{Notifier, sys};

/// One commit writes the journal and several segments, beside reads and checkpoints.
const THREADS_MAX: usize = 32;
const STACK_BYTES: usize = 128 << 10;

type Numbered = (u64, Call);

pub(super) struct Workers {
    calls: (Sender<Numbered>, Receiver<Numbered>),
    results: Arc<SegQueue<(u64, i32)>>,
    /// Is notified of each result.
    pub(super) finished: Notifier,
    threads: Cell<usize>,
    in_flight: Cell<usize>,
}

impl Workers {
    pub(super) fn new(finished: Notifier) -> Self {
        Self {
            calls: async_channel::unbounded(),
            results: Arc::default(),
            finished,
            threads: Cell::new(0),
            in_flight: Cell::new(0),
        }
    }

    pub(super) fn begin(&self, user_data: u64, call: Call) {
        self.in_flight.update(|count| count + 1);
        if self.threads.get() < self.in_flight.get().min(THREADS_MAX) {
            self.add_thread();
        }
        if self.threads.get() == 0 || self.calls.0.try_send((user_data, call)).is_err() {
            self.results.push((user_data, call.make()));
        }
    }

    /// Starts a worker. If the process cannot have more threads, the existing ones do the work.
    fn add_thread(&self) {
        let calls = self.calls.1.clone();
        let results = Arc::clone(&self.results);
        let finished = self.finished.clone();
        let work = move || {
            sys::reset_thread_scheduling();
            while let Ok((user_data, call)) = calls.recv_blocking() {
                results.push((user_data, call.make()));
                finished.notify();
            }
        };
        let thread = thread::Builder::new()
            .name("files".into())
            .stack_size(STACK_BYTES);
        if thread.spawn(work).is_ok() {
            self.threads.update(|count| count + 1);
        }
    }

    pub(super) fn has_result(&self) -> bool {
        !self.results.is_empty()
    }

    pub(super) fn take_result(&self) -> Option<(u64, i32)> {
        let result = self.results.pop()?;
        self.in_flight.update(|count| count - 1);
        Some(result)
    }
}
