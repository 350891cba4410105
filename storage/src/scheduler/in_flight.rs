//! The bytes that all shards have in flight to one disk, and the order in which further ones may follow. Pure but for
//! waking tasks.
//!
//! A ticket is a position in the sequence of all bytes that were ever written. It is due when the completed bytes are
//! within the limit of it. So shards are served in the order of their tickets, and none takes a lock.

use std::sync::Arc;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::task::{Context, Poll};

use arc_swap::ArcSwap;
use atomic_waker::AtomicWaker;

const NO_TICKET: u64 = u64::MAX;

#[derive(Debug, Default)]
pub(crate) struct InFlight {
    issued: AtomicU64,
    completed: AtomicU64,
    limit: AtomicU64,
    was_used: AtomicBool,
    waiters: ArcSwap<Vec<Arc<Waiter>>>,
}

/// Where one task waits for one ticket at a time.
#[derive(Debug)]
pub(crate) struct Waiter {
    ticket: AtomicU64,
    waker: AtomicWaker,
}

/// Bytes that count as in flight until this is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    in_flight: Arc<InFlight>,
    ticket: u64,
    bytes: u64,
}

impl InFlight {
    pub(super) fn new(limit: u64) -> Arc<Self> {
        Arc::new(Self {
            limit: AtomicU64::new(limit),
            ..Self::default()
        })
    }

    pub(crate) fn add_waiter(&self) -> Arc<Waiter> {
        let waiter = Arc::new(Waiter {
            ticket: AtomicU64::new(NO_TICKET),
            waker: AtomicWaker::new(),
        });
        self.waiters
            .rcu(|waiters| [&waiters[..], &[Arc::clone(&waiter)]].concat());
        waiter
    }

    pub(crate) fn limit(&self) -> u64 {
        self.limit.load(SeqCst)
    }

    pub(super) fn set_limit(&self, limit: u64) {
        self.limit.store(limit, SeqCst);
        self.wake_due();
    }

    pub(super) fn completed_bytes(&self) -> u64 {
        self.completed.load(SeqCst)
    }

    /// Whether a new ticket would have to wait.
    pub(crate) fn is_full(&self) -> bool {
        !self.is_due(self.issued.load(SeqCst))
    }

    /// Whether half of the limit has been in flight since the last call.
    pub(super) fn take_was_used(&self) -> bool {
        self.was_used.swap(false, Relaxed) || self.is_used()
    }

    /// Takes the next ticket. The write may begin when the permit is due.
    pub(crate) fn take(self: &Arc<Self>, bytes: u64) -> Permit {
        let ticket = self.issued.fetch_add(bytes, SeqCst);
        if self.is_used() {
            self.was_used.store(true, Relaxed);
        }
        Permit {
            in_flight: Arc::clone(self),
            ticket,
            bytes,
        }
    }

    fn is_used(&self) -> bool {
        self.issued.load(SeqCst) >= self.completed_bytes() + self.limit() / 2
    }

    fn is_due(&self, ticket: u64) -> bool {
        ticket < self.completed_bytes() + self.limit()
    }

    fn wake_due(&self) {
        let due_before = self.completed_bytes() + self.limit();
        for waiter in self.waiters.load().iter() {
            if waiter.ticket.load(SeqCst) < due_before {
                waiter.waker.wake();
            }
        }
    }
}

impl Permit {
    pub(crate) fn is_due(&self) -> bool {
        self.in_flight.is_due(self.ticket)
    }

    pub(crate) fn poll_due(&self, waiter: &Waiter, context: &Context<'_>) -> Poll<()> {
        waiter.waker.register(context.waker());
        waiter.ticket.store(self.ticket, SeqCst);
        if !self.is_due() {
            return Poll::Pending;
        }
        waiter.ticket.store(NO_TICKET, SeqCst);
        Poll::Ready(())
    }

    /// Moves some of the bytes into a permit of their own.
    pub(crate) fn split_off(&mut self, bytes: u64) -> Self {
        self.bytes -= bytes;
        Self {
            in_flight: Arc::clone(&self.in_flight),
            ticket: self.ticket,
            bytes,
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if self.bytes == 0 {
            return;
        }
        let in_flight = &self.in_flight;
        let before = in_flight.completed.fetch_add(self.bytes, SeqCst);
        let may_have_waiters = in_flight.issued.load(SeqCst) >= before + in_flight.limit();
        if may_have_waiters {
            in_flight.wake_due();
        }
    }
}
