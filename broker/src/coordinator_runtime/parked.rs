//! Delayed responses that depend on other members: the joins and syncs of a rebalance. Shell.
//!
//! The wait may take minutes and ends when the connection closes. The connection's shard therefore
//! keeps a slot, the coordinator keeps the slot's [`Token`], and the response is a call back to
//! that shard.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::{Poll, Waker};

use coordinator::group::classic::delayed::{Answer, Token};
use foldhash::HashMap;

use crate::shard::Shard;

#[derive(Debug, Default)]
struct Slot {
    answer: Option<Answer>,
    waiter: Option<Waker>,
}

/// The slots of one shard.
#[derive(Debug, Default)]
pub(crate) struct ParkedAnswers {
    number_next: Cell<u64>,
    slots: RefCell<HashMap<u64, Slot>>,
}

/// A slot for a delayed response. Dropping it frees the slot.
pub(crate) struct Parked {
    shard: Rc<Shard>,
    number: u64,
}

impl Parked {
    pub(crate) fn open(shard: &Rc<Shard>) -> Self {
        let parked = &shard.groups.parked;
        let number = parked.number_next.get();
        parked.number_next.set(number + 1);
        parked.slots.borrow_mut().insert(number, Slot::default());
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

    /// Waits for the response. Returns `None` if `given_up` resolves first.
    pub(crate) async fn answered(&self, given_up: impl Future<Output = ()>) -> Option<Answer> {
        let slots = &self.shard.groups.parked.slots;
        let answered = std::future::poll_fn(|context| {
            let mut slots = slots.borrow_mut();
            let slot = slots.entry(self.number).or_default();
            if let Some(answer) = slot.answer.take() {
                return Poll::Ready(Some(answer));
            }
            slot.waiter = Some(context.waker().clone());
            Poll::Pending
        });
        let given_up = async {
            given_up.await;
            None
        };
        futures_lite::future::or(answered, given_up).await
    }
}

impl Drop for Parked {
    fn drop(&mut self) {
        let mut slots = self.shard.groups.parked.slots.borrow_mut();
        slots.remove(&self.number);
    }
}

/// Sends a response to the shard that waits for it.
pub(crate) fn deliver(shard: &Rc<Shard>, token: Token, answer: Answer) {
    if token.shard == shard.index {
        shard.groups.parked.store_answer(token.number, answer);
        return;
    }
    let shard = Rc::clone(shard);
    runtime::tasks::spawn(async move {
        let store_answer = move |waiting: Rc<Shard>| async move {
            waiting.groups.parked.store_answer(token.number, answer);
        };
        shard.ask(token.shard, store_answer).await;
    })
    .detach();
}

impl ParkedAnswers {
    /// Stores a response in its slot, or drops it if the request no longer waits.
    fn store_answer(&self, number: u64, answer: Answer) {
        if let Some(slot) = self.slots.borrow_mut().get_mut(&number) {
            slot.answer = Some(answer);
            if let Some(waiter) = slot.waiter.take() {
                waiter.wake();
            }
        }
    }
}
