//! A fair asynchronous semaphore, for bytes of memory or for turns. Shell.
//!
//! Waiters are served in FIFO order, so small requests do not starve a large one. A request larger than the whole
//! budget runs alone.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::{Poll, Waker};

use runtime::event::Event;

/// A handle to the semaphore. Clones share the same budget.
#[derive(Debug, Clone)]
pub(crate) struct Semaphore(Rc<State>);

#[derive(Debug)]
struct State {
    bytes_max: usize,
    bytes_free: Cell<usize>,
    /// The tickets of the waiters, oldest first.
    waiters: RefCell<VecDeque<(u64, Waker)>>,
    ticket_next: Cell<u64>,
    has_new_waiter: Event,
}

impl Semaphore {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self(Rc::new(State {
            bytes_max,
            bytes_free: Cell::new(bytes_max),
            waiters: RefCell::default(),
            ticket_next: Cell::new(0),
            has_new_waiter: Event::default(),
        }))
    }

    /// Waits in FIFO order until `bytes` are free, and takes them.
    pub(crate) async fn acquire(&self, bytes: usize) -> Permit {
        let bytes = bytes.min(self.0.bytes_max);
        if let Some(permit) = self.try_acquire(bytes) {
            return permit;
        }
        let mut turn = Turn {
            state: &self.0,
            ticket: None,
        };
        std::future::poll_fn(|context| turn.poll(bytes, context.waker())).await;
        drop(turn);
        Permit {
            state: Rc::clone(&self.0),
            bytes,
        }
    }

    /// Takes `bytes` if they are free and nothing waits for them.
    #[inline]
    pub(crate) fn try_acquire(&self, bytes: usize) -> Option<Permit> {
        let left = self.0.bytes_free.get().checked_sub(bytes)?;
        self.first_waiter().is_none().then(|| {
            self.0.bytes_free.set(left);
            Permit {
                state: Rc::clone(&self.0),
                bytes,
            }
        })
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.0.bytes_max - self.0.bytes_free.get()
    }

    /// Waits until the budget has a waiter.
    pub(crate) async fn contended(&self) {
        let has_waiter = || self.first_waiter().is_some();
        self.0.has_new_waiter.until(has_waiter).await;
    }

    /// The ticket of the oldest waiter, if there is one.
    pub(crate) fn first_waiter(&self) -> Option<u64> {
        let waiters = self.0.waiters.borrow();
        waiters.front().map(|(ticket, _)| *ticket)
    }
}

struct Turn<'a> {
    state: &'a State,
    ticket: Option<u64>,
}

impl Turn<'_> {
    fn poll(&mut self, bytes: usize, waker: &Waker) -> Poll<()> {
        let mut waiters = self.state.waiters.borrow_mut();
        let first = waiters
            .front()
            .is_none_or(|(ticket, _)| Some(*ticket) == self.ticket);
        if first && self.state.bytes_free.get() >= bytes {
            self.state
                .bytes_free
                .set(self.state.bytes_free.get() - bytes);
            if self.ticket.take().is_some() {
                waiters.pop_front();
            }
            if let Some((_, next)) = waiters.front() {
                next.wake_by_ref();
            }
            return Poll::Ready(());
        }
        if let Some(own) = self.ticket {
            if let Some(position) = position_of(&waiters, own) {
                waiters[position].1.clone_from(waker);
            }
        } else {
            let ticket = self.state.ticket_next.get();
            self.state.ticket_next.set(ticket + 1);
            self.ticket = Some(ticket);
            waiters.push_back((ticket, waker.clone()));
            self.state.has_new_waiter.notify();
        }
        Poll::Pending
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        let Some(own) = self.ticket else { return };
        let mut waiters = self.state.waiters.borrow_mut();
        if let Some(position) = position_of(&waiters, own) {
            waiters.remove(position);
        }
        if let Some((_, next)) = waiters.front() {
            next.wake_by_ref();
        }
    }
}

/// The waiters are sorted by their tickets.
fn position_of(waiters: &VecDeque<(u64, Waker)>, ticket: u64) -> Option<usize> {
    waiters
        .binary_search_by_key(&ticket, |(ticket, _)| *ticket)
        .ok()
}

/// Bytes taken from a [`Semaphore`], released on drop.
#[derive(Debug)]
pub(crate) struct Permit {
    state: Rc<State>,
    bytes: usize,
}

impl Permit {
    /// Merges `more` into this permit. Both must come from the same budget.
    pub(crate) fn join(&mut self, mut more: Self) {
        assert!(Rc::ptr_eq(&self.state, &more.state), "one budget");
        self.bytes += std::mem::take(&mut more.bytes);
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Releases what exceeds `bytes`.
    pub(crate) fn shrink_to(&mut self, bytes: usize) {
        let released = self.bytes.saturating_sub(bytes);
        self.bytes -= released;
        self.state.bytes_free.update(|free| free + released);
        if let Some((_, next)) = self.state.waiters.borrow().front() {
            next.wake_by_ref();
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::Context;

    use super::*;

    fn poll_once<F: Future>(future: std::pin::Pin<&mut F>) -> Poll<F::Output> {
        future.poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn waiters_are_served_in_order_and_bytes_come_back() {
        let budget = Semaphore::new(100);
        let first = poll_once(pin!(budget.acquire(80)));
        assert!(first.is_ready());
        let mut large = pin!(budget.acquire(90));
        let mut small = pin!(budget.acquire(10));
        assert!(poll_once(large.as_mut()).is_pending());
        assert!(
            poll_once(small.as_mut()).is_pending(),
            "a later small one does not overtake"
        );
        drop(first);
        let Poll::Ready(large) = poll_once(large.as_mut()) else {
            panic!("room for the large one")
        };
        assert!(poll_once(small.as_mut()).is_ready());
        drop(large);
        assert!(
            poll_once(pin!(budget.acquire(1_000))).is_ready(),
            "more than all runs alone"
        );
    }

    #[test]
    fn a_dropped_waiter_lets_the_next_one_in() {
        let budget = Semaphore::new(10);
        let held = poll_once(pin!(budget.acquire(6)));
        let mut next = pin!(budget.acquire(4));
        {
            let mut large = pin!(budget.acquire(10));
            assert!(poll_once(large.as_mut()).is_pending());
            assert!(poll_once(next.as_mut()).is_pending());
        }
        assert!(poll_once(next.as_mut()).is_ready());
        drop(held);
    }
}
