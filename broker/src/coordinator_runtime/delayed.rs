//! Delayed responses that depend on other members: the joins and syncs of a rebalance. Shell.
//!
//! The wait may take minutes and ends when the connection closes. The connection's shard therefore
//! keeps a slot, the coordinator keeps the slot's [`Token`], and the response is a call back to
//! that shard.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::{Poll, Waker};

use coordinator::group::classic::delayed::{DelayedResponse, Token};
use foldhash::HashMap;

use crate::shard::Shard;

#[derive(Debug, Default)]
struct Slot {
    response: Option<DelayedResponse>,
    waiter: Option<Waker>,
}

/// The slots of one shard.
#[derive(Debug, Default)]
pub(crate) struct DelayedRequests {
    number_next: Cell<u64>,
    slots: RefCell<HashMap<u64, Slot>>,
}

/// A slot for a delayed response. Dropping it frees the slot.
pub(crate) struct DelayedRequest {
    shard: Rc<Shard>,
    number: u64,
}

impl DelayedRequest {
    pub(crate) fn open(shard: &Rc<Shard>) -> Self {
        let delayed = &shard.groups.delayed;
        let number = delayed.number_next.get();
        delayed.number_next.set(number + 1);
        delayed.slots.borrow_mut().insert(number, Slot::default());
        Self {
            shard: Rc::clone(shard),
            number,
        }
    }

    pub(crate) fn token(&self) -> Token {
        Token {
            shard: self.shard.index,
            number: self.number,
        }
    }

    /// Waits for the response. Returns `None` if `cancelled` resolves first.
    pub(crate) async fn response(
        &self,
        cancelled: impl Future<Output = ()>,
    ) -> Option<DelayedResponse> {
        let slots = &self.shard.groups.delayed.slots;
        let arrived = std::future::poll_fn(|context| {
            let mut slots = slots.borrow_mut();
            let slot = slots.entry(self.number).or_default();
            if let Some(response) = slot.response.take() {
                return Poll::Ready(Some(response));
            }
            slot.waiter = Some(context.waker().clone());
            Poll::Pending
        });
        let cancelled = async {
            cancelled.await;
            None
        };
        futures_lite::future::or(arrived, cancelled).await
    }
}

impl Drop for DelayedRequest {
    fn drop(&mut self) {
        let mut slots = self.shard.groups.delayed.slots.borrow_mut();
        slots.remove(&self.number);
    }
}

/// Sends a response to the shard that waits for it.
pub(crate) fn deliver(shard: &Rc<Shard>, token: Token, response: DelayedResponse) {
    if token.shard == shard.index {
        shard.groups.delayed.store_response(token.number, response);
        return;
    }
    let shard = Rc::clone(shard);
    runtime::tasks::spawn(async move {
        let store_response = move |waiting: Rc<Shard>| async move {
            waiting
                .groups
                .delayed
                .store_response(token.number, response);
        };
        shard.call(token.shard, store_response).await;
    })
    .detach();
}

impl DelayedRequests {
    /// Stores a response in its slot, or drops it if the request no longer waits.
    fn store_response(&self, number: u64, response: DelayedResponse) {
        if let Some(slot) = self.slots.borrow_mut().get_mut(&number) {
            slot.response = Some(response);
            if let Some(waiter) = slot.waiter.take() {
                waiter.wake();
            }
        }
    }
}
