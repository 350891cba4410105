//! Counts the memory of a shard's large responses until they are sent. Shell.
//!
//! While they exceed their limit, the connections whose clients do not read are closed.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};
use std::time::Duration;

use runtime::event::Event;
use runtime::{clock, tasks};
use slab::Slab;

use crate::net::broker_memory::BrokerPermit;
use crate::net::close_log;
use crate::net::connection::Connection;

/// Smaller responses are bounded only for each connection.
const COUNTED_BYTES_MIN: usize = 32 << 10;
/// A client that receives nothing for this long does not read.
const STALL_TIME: Duration = Duration::from_secs(3);
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct UnsentResponses {
    bytes_max: usize,
    /// Above the limit, a client must also receive its whole response within this time.
    send_timeout: Option<Duration>,
    bytes: Cell<usize>,
    /// Whether a response keeps the broker's permit. That bounds it, so it is not part of `bytes`.
    has_oversize: Cell<bool>,
    /// The connection of each response, and since when it is counted.
    holders: RefCell<Slab<(Weak<Connection>, Duration)>>,
    changed: Event,
}

/// Counts one response until it is dropped.
pub(crate) struct Unsent {
    responses: Rc<UnsentResponses>,
    key: usize,
    bytes: usize,
    permit: Option<BrokerPermit>,
}

impl UnsentResponses {
    pub(super) fn new(bytes_max: usize, send_timeout: Option<Duration>) -> Rc<Self> {
        Rc::new(Self {
            bytes_max,
            send_timeout,
            bytes: Cell::new(0),
            has_oversize: Cell::new(false),
            holders: RefCell::default(),
            changed: Event::default(),
        })
    }

    /// A response that exceeds the shard's limit by itself keeps the `permit` with which it was built.
    #[inline]
    pub(super) fn count(
        self: &Rc<Self>,
        connection: &Rc<Connection>,
        bytes: usize,
        permit: Option<BrokerPermit>,
    ) -> Option<Box<Unsent>> {
        if bytes < COUNTED_BYTES_MIN {
            return None;
        }
        let holder = (Rc::downgrade(connection), clock::monotonic());
        let permit = permit.filter(|_| bytes > self.bytes_max);
        if permit.is_some() {
            self.has_oversize.set(true);
            self.changed.notify();
        } else {
            self.set_bytes(self.bytes.get() + bytes);
        }
        Some(Box::new(Unsent {
            responses: Rc::clone(self),
            key: self.holders.borrow_mut().insert(holder),
            bytes,
            permit,
        }))
    }

    fn set_bytes(&self, bytes: usize) {
        let was_full = self.is_full();
        self.bytes.set(bytes);
        if self.is_full() != was_full {
            self.changed.notify();
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes.get() > self.bytes_max
    }

    pub(crate) fn free_bytes(&self) -> usize {
        self.bytes_max.saturating_sub(self.bytes.get())
    }

    /// Waits until another large response may be built.
    pub(crate) async fn room(&self) {
        self.changed.until(|| !self.is_full()).await;
    }

    pub(super) async fn close_stalled(self: Rc<Self>) {
        let reason = format!(
            "the client does not read its response, and unsent responses exceed {} bytes on its shard; see millrace.request.memory.bytes",
            self.bytes_max
        );
        loop {
            self.changed
                .until(|| self.is_full() || self.has_oversize.get())
                .await;
            for connection in self.stalled(clock::monotonic()) {
                close_log::closed(connection.peer, &reason);
                connection.shut_down();
            }
            tasks::sleep(CHECK_INTERVAL).await;
        }
    }

    fn stalled(&self, now: Duration) -> Vec<Rc<Connection>> {
        let holders = self.holders.borrow();
        let stalled = holders.iter().filter_map(|(_, (connection, since))| {
            let (connection, age) = (connection.upgrade()?, now.saturating_sub(*since));
            let is_late = self.send_timeout.is_some_and(|timeout| age > timeout);
            let is_stalled = connection.is_sending.get()
                && age > STALL_TIME
                && connection.is_idle_for(STALL_TIME, now);
            (is_late || is_stalled).then_some(connection)
        });
        stalled.collect()
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        let responses = &self.responses;
        responses.holders.borrow_mut().remove(self.key);
        if self.permit.is_some() {
            responses.has_oversize.set(false);
        } else {
            responses.set_bytes(responses.bytes.get() - self.bytes);
        }
    }
}
