//! The slots in which the replies to a shard's calls arrive. Shell.

use std::any::Any;
use std::cell::RefCell;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use slab::Slab;

enum Slot {
    Waiting(Option<Waker>),
    Arrived(Box<dyn Any + Send>),
    /// The caller is gone; the slot is freed when the reply arrives.
    Abandoned,
}

/// One slot for each call in progress.
#[derive(Default)]
pub(super) struct Slots(Rc<RefCell<Slab<Slot>>>);

impl Slots {
    pub(super) fn open<R>(&self) -> (usize, Reply<R>) {
        let slot = self.0.borrow_mut().insert(Slot::Waiting(None));
        let reply = Reply {
            slots: Rc::clone(&self.0),
            slot: Some(slot),
            value: PhantomData,
        };
        (slot, reply)
    }

    pub(super) fn fill(&self, slot: usize, value: Box<dyn Any + Send>) {
        let mut slots = self.0.borrow_mut();
        match std::mem::replace(&mut slots[slot], Slot::Arrived(value)) {
            Slot::Waiting(Some(caller)) => caller.wake(),
            Slot::Waiting(None) => {}
            Slot::Abandoned => drop(slots.remove(slot)),
            Slot::Arrived(_) => unreachable!("a slot gets one reply"),
        }
    }
}

/// The reply to one call; dropping it is allowed at any time.
pub(crate) struct Reply<R> {
    slots: Rc<RefCell<Slab<Slot>>>,
    slot: Option<usize>,
    value: PhantomData<fn() -> R>,
}

impl<R> std::fmt::Debug for Reply<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reply")
            .field("slot", &self.slot)
            .finish_non_exhaustive()
    }
}

impl<R: 'static> Future for Reply<R> {
    type Output = R;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<R> {
        let Some(slot) = self.slot else {
            unreachable!("polled after completion")
        };
        let mut slots = self.slots.borrow_mut();
        if let Slot::Waiting(waker) = &mut slots[slot] {
            *waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        let Slot::Arrived(value) = slots.remove(slot) else {
            unreachable!("only a dropped reply is abandoned")
        };
        drop(slots);
        self.slot = None;
        match value.downcast::<R>() {
            Ok(value) => Poll::Ready(*value),
            Err(_) => unreachable!("the reply has the type the call was made with"),
        }
    }
}

impl<R> Drop for Reply<R> {
    fn drop(&mut self) {
        let Some(slot) = self.slot else { return };
        let mut slots = self.slots.borrow_mut();
        if let Slot::Waiting(_) = slots[slot] {
            slots[slot] = Slot::Abandoned;
        } else {
            slots.remove(slot);
        }
    }
}
