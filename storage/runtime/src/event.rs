//! A condition that tasks of one thread wait for. Shell only in that it wakes tasks.

use std::cell::RefCell;
use std::future::poll_fn;
use std::task::{Poll, Waker};

/// A condition variable for tasks. After a change, call [`Event::notify`] so that waiters check
/// their condition again.
#[derive(Debug, Default)]
pub struct Event {
    wakers: RefCell<Vec<Waker>>,
}

impl Event {
    /// Wakes all waiters. Returns whether there were any.
    #[inline]
    pub fn notify(&self) -> bool {
        let has_waiters = !self.wakers.borrow().is_empty();
        if has_waiters {
            self.wake_all();
        }
        has_waiters
    }

    fn wake_all(&self) {
        // Outside the borrow: a waker may be the last reference to a task.
        let mut wakers = self.wakers.take();
        for waker in wakers.drain(..) {
            waker.wake();
        }
        if self.wakers.borrow().is_empty() {
            self.wakers.replace(wakers); // the next waiter does not allocate
        }
    }

    /// Resolves when `reached` holds.
    pub async fn until(&self, mut reached: impl FnMut() -> bool) {
        poll_fn(|context| {
            if reached() {
                return Poll::Ready(());
            }
            self.register(context.waker());
            Poll::Pending
        })
        .await;
    }

    fn register(&self, waker: &Waker) {
        let mut wakers = self.wakers.borrow_mut();
        if !wakers.iter().any(|known| known.will_wake(waker)) {
            wakers.push(waker.clone());
        }
    }
}
