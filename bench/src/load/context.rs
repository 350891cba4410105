//! The state that the tasks of one thread share: its ring, its counters and its part of the ledger.
//! Shell.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::Sender;

use runtime::ring::Ring;

use super::ledger::{Consumed, Produced};
use super::plan::{Control, Setup};
use super::pool::Pool;
use super::prepared::PreparedBatches;
use super::thread::Message;
use crate::client::thread_state::ThreadState;
use crate::measure::failures::Failures;
use crate::measure::interval::{Counts, Interval, Series};

pub(crate) struct Context {
    pub(crate) clients: ThreadState,
    pub(crate) ring: Ring,
    pub(crate) setup: Arc<Setup>,
    pub(crate) control: Arc<Control>,
    pub(crate) pool: RefCell<Pool>,
    pub(crate) prepared: Option<PreparedBatches>,
    pub(crate) interval: RefCell<Interval>,
    /// What was measured so far: latencies by intended start, counts by the time of the event.
    pub(crate) series: RefCell<Series>,
    pub(crate) counts: RefCell<Counts>,
    pub(crate) failures: RefCell<Failures>,
    pub(crate) produced: RefCell<Produced>,
    pub(crate) consumed: RefCell<Consumed>,
    /// Whether all values are long enough to carry a stamp.
    pub(crate) all_stamped: bool,
    /// Whether a consumer has failed.
    pub(crate) consumers_failed: Cell<bool>,
    /// The number of corrupt records received.
    pub(crate) corrupt: Cell<u64>,
    /// When the last record was acknowledged or read.
    pub(crate) last: Cell<u64>,
    pub(crate) out: Sender<Message>,
}

impl fmt::Debug for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context")
            .field("ring", &self.ring)
            .finish_non_exhaustive()
    }
}

impl Context {
    pub(crate) fn new(
        ring: Ring,
        setup: Arc<Setup>,
        control: Arc<Control>,
        out: Sender<Message>,
    ) -> Rc<Self> {
        let pool = Pool::new(&setup.workload);
        Rc::new(Self {
            clients: ThreadState::new(&ring, &setup.connector, &setup.topics),
            ring,
            all_stamped: pool.all_stamped(),
            pool: pool.into(),
            prepared: setup
                .workload
                .prepared_batches
                .then(|| PreparedBatches::new(&setup)),
            consumers_failed: Cell::new(false),
            setup,
            control,
            interval: RefCell::default(),
            series: RefCell::default(),
            counts: RefCell::default(),
            failures: RefCell::default(),
            produced: RefCell::default(),
            consumed: RefCell::default(),
            corrupt: Cell::new(0),
            last: Cell::new(0),
            out,
        })
    }

    /// Updates the counters for an event at time `at`.
    pub(crate) fn count(&self, at: u64, add: impl Fn(&mut Counts)) {
        add(&mut self.interval.borrow_mut().counts);
        if self.control.is_measured(at) {
            add(&mut self.counts.borrow_mut());
        }
    }

    /// Counts an event that the account depends on, also outside the measured time.
    pub(crate) fn count_always(&self, add: impl Fn(&mut Counts)) {
        add(&mut self.interval.borrow_mut().counts);
        add(&mut self.counts.borrow_mut());
    }

    /// Records latencies of what was due at `intended`.
    pub(crate) fn record(&self, intended: u64, record: impl Fn(&mut Series)) {
        record(&mut self.interval.borrow_mut().series);
        if self.control.is_measured(intended) {
            record(&mut self.series.borrow_mut());
        }
    }

    pub(crate) fn fail(&self, why: &impl fmt::Display) {
        self.failures.borrow_mut().add(why);
        drop(self.out.send(Message::Error(why.to_string())));
    }

    /// Tells the user that requests are being retried.
    pub(crate) fn note(&self, what: String) {
        // Sending fails only if the runner has stopped listening.
        drop(self.out.send(Message::Note(what)));
    }

    pub(crate) fn producers_stop(&self) -> bool {
        self.control.producers_stop.load(Ordering::Relaxed)
    }

    pub(crate) fn consumers_stop(&self) -> bool {
        self.control.consumers_stop.load(Ordering::Relaxed)
    }

    /// Converts a monotonic time to nanoseconds since the Unix epoch.
    pub(crate) fn to_wall_clock(&self, at: u64) -> u64 {
        self.setup.epoch + at
    }

    /// Converts a monotonic time to the timestamp of a record.
    pub(crate) fn timestamp_ms(&self, at: u64) -> i64 {
        i64::try_from(self.to_wall_clock(at) / 1_000_000).unwrap_or(i64::MAX)
    }

    pub(crate) fn consumer_failed(&self, why: &impl fmt::Display) {
        self.consumers_failed.set(true);
        self.fail(&format!("a consumer: {why}"));
    }
}
