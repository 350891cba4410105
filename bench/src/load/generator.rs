//! The load of one process. It starts the threads, merges their messages into one stream, and
//! measures the process's own resource usage. Shell.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread::JoinHandle;

use super::plan::{Control, Setup, Share};
use super::results::Results;
use super::thread::{self, Message};
use crate::measure::interval::{Interval, PendingIntervals};
use crate::measure::now;
use crate::measure::process::Cost;

/// The cores that this process may use, by its CPU affinity and quota.
pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Starts a thread for each share. `send` gets each kind of message once for all threads, and is
/// dropped when they have ended.
pub(crate) fn start(
    shares: Vec<Share>,
    setup: &Arc<Setup>,
    control: &Arc<Control>,
    send: impl FnMut(Message) + Send + 'static,
) -> JoinHandle<()> {
    let (out, messages) = mpsc::channel();
    let threads: Vec<_> = shares
        .into_iter()
        .map(|share| thread::spawn(share, Arc::clone(setup), Arc::clone(control), out.clone()))
        .collect();
    let collector = Collector {
        control: Arc::clone(control),
        threads: threads.len(),
        ready: 0,
        producers_done: 0,
        done: 0,
        failed: 0,
        intervals: PendingIntervals::default(),
        results: Results::default(),
        cost_from: None,
        cost_until: None,
        last_sample: None,
    };
    std::thread::spawn(move || {
        collector.run(&messages, send);
        for thread in threads {
            drop(thread.join());
        }
    })
}

#[derive(Debug)]
struct Collector {
    control: Arc<Control>,
    threads: usize,
    ready: usize,
    producers_done: usize,
    done: usize,
    failed: usize,
    intervals: PendingIntervals,
    results: Results,
    /// The process's usage at the start and at the end of the measurement.
    cost_from: Option<Cost>,
    cost_until: Option<Cost>,
    /// The time and the usage at the end of the last interval.
    last_sample: Option<(u64, Cost)>,
}

impl Collector {
    fn run(mut self, messages: &Receiver<Message>, mut send: impl FnMut(Message)) {
        while self.done + self.failed < self.threads {
            let received = messages.recv_timeout(self.control.until_next_poll(now()));
            self.sample_cost();
            match received {
                Ok(message) => self.merge(message).into_iter().for_each(&mut send),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    return send(Message::Failed("a thread of the load panicked".to_owned()));
                }
            }
        }
        if self.failed == 0 {
            let until = self.cost_until.unwrap_or_else(own_cost);
            self.results.cost = until - self.cost_from.unwrap_or(until);
            send(Message::Done(Box::new(self.results)));
        }
    }

    /// Takes the message of one thread. Returns the message of all threads, once it is complete.
    fn merge(&mut self, message: Message) -> Option<Message> {
        match message {
            Message::Ready => {
                self.ready += 1;
                (self.ready == self.threads).then_some(message)
            }
            Message::ProducersDone => {
                self.producers_done += 1;
                (self.producers_done == self.threads).then_some(message)
            }
            Message::Interval { number, interval } => {
                let merged = self.intervals.add(number, &interval, self.threads)?;
                let interval = Box::new(Interval {
                    generator_cores: self.cores_since_last_sample(),
                    ..merged
                });
                Some(Message::Interval { number, interval })
            }
            Message::Done(results) => {
                self.done += 1;
                self.results.add(*results);
                None
            }
            Message::Failed(_) => {
                self.failed += 1;
                Some(message)
            }
            Message::Note(_) | Message::Error(_) | Message::Assigned { .. } => Some(message),
        }
    }

    fn sample_cost(&mut self) {
        let Some(window) = self.control.window() else {
            return;
        };
        let now = now();
        self.last_sample.get_or_insert_with(|| (now, own_cost()));
        if now >= window.start {
            self.cost_from.get_or_insert_with(own_cost);
        }
        if now >= window.end {
            self.cost_until.get_or_insert_with(own_cost);
        }
    }

    fn cores_since_last_sample(&mut self) -> f64 {
        let (at, cost) = (now(), own_cost());
        let last = self.last_sample.replace((at, cost));
        last.map_or(0.0, |(last_at, last)| (cost - last).cores(at - last_at))
    }
}

fn own_cost() -> Cost {
    Cost::of(std::process::id()).unwrap_or_default()
}
