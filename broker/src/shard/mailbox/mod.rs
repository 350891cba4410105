//! The mailbox: bounded lanes between every ordered pair of the broker's threads. Shell.
//!
//! A call's closure runs at once, in the order sent, when the target drains its inbox; the future that it returns runs on
//! as a task of the target.
//!
//! **A call occupies its lane only until the target has taken it**, however long its reply takes. The target takes calls in
//! every turn of its loop, unconditionally, so a call may wait for replicas, a timer or another shard without blocking
//! the calls behind it. A full lane is back-pressure on the caller, never a drop. Replies need no bound of their own:
//! there is one for each call in progress, and each of those belongs to a request or a task that is bounded elsewhere.
//!
//! The state type is a parameter only so that the lanes can be tested without a shard.

mod lanes;
mod reply;
#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, Waker};

use runtime::ring::Ring;

pub(crate) use self::lanes::Lanes;
use self::lanes::{Call, Message};
pub(crate) use self::reply::Reply;
use self::reply::Slots;

/// The calls that a shard takes in one turn, for each thread that can call it.
const CALLS_PER_TURN: usize = 128;

/// The caller's end of one lane.
struct Outgoing<S> {
    /// The free slots in the lane. Zero while there is a backlog.
    credits: usize,
    /// Calls that wait for a credit, oldest first, with their callers. They enter the lane when credits return, whether or
    /// not the caller is polled.
    backlog: VecDeque<(Call<S>, Option<Waker>)>,
    /// Calls that have left the backlog so far.
    dequeued: usize,
}

/// One shard's end of the lanes. Lives on its thread.
pub(crate) struct Mailbox<S> {
    index: usize,
    lanes: Arc<Lanes<S>>,
    ring: Ring,
    /// By target.
    outgoing: Vec<RefCell<Outgoing<S>>>,
    /// By calling shard: calls taken whose credits have not been returned yet.
    credits_owed: Vec<Cell<usize>>,
    slots: Slots,
    calls: Cell<u64>,
}

impl<S> std::fmt::Debug for Mailbox<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mailbox")
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

impl<S: HasMailbox + 'static> Mailbox<S> {
    pub(crate) fn new(index: usize, lanes: Arc<Lanes<S>>, ring: Ring) -> Rc<Self> {
        let outgoing = || Outgoing {
            credits: lanes.calls_max,
            backlog: VecDeque::new(),
            dequeued: 0,
        };
        Rc::new(Self {
            index,
            ring,
            outgoing: (0..lanes.shards()).map(|_| outgoing().into()).collect(),
            credits_owed: vec![Cell::new(0); lanes.shards()],
            lanes,
            slots: Slots::default(),
            calls: Cell::new(0),
        })
    }

    pub(crate) fn lanes(&self) -> &Arc<Lanes<S>> {
        &self.lanes
    }

    /// The number of calls and posts that this shard has sent.
    pub(crate) fn calls(&self) -> u64 {
        self.calls.get()
    }

    /// Sends `call` to another shard and returns as soon as it is on its lane. The synchronous part
    /// of `call` runs there in the order sent; the reply comes when its future is done.
    pub(crate) async fn send<R, F, Fut>(&self, to: usize, call: F) -> Reply<R>
    where
        R: Send + 'static,
        F: FnOnce(Rc<S>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
    {
        let (reply, ticket) = self.start(to, call, None);
        if let Some(ticket) = ticket {
            self.dequeued(to, ticket).await;
        }
        reply
    }

    /// Starts a group of calls whose caller needs all replies before it can go on.
    pub(crate) fn group(self: &Rc<Self>) -> CallGroup<S> {
        CallGroup {
            mailbox: Rc::clone(self),
            backlogged: None,
            outstanding: None,
        }
    }

    /// Runs `call` on another shard, in the order sent, without a reply. Never waits, so the caller must bound the
    /// number of its posts that the target has not run yet.
    pub(crate) fn post(&self, to: usize, call: impl FnOnce(&Rc<S>) + Send + 'static) {
        self.push_or_enqueue(to, Box::new(call));
    }

    /// `outstanding` counts the replies that a group still expects, this one included. Also returns the ticket of a call
    /// that is in the backlog.
    fn start<R, F, Fut>(
        &self,
        to: usize,
        call: F,
        outstanding: Option<Arc<AtomicUsize>>,
    ) -> (Reply<R>, Option<usize>)
    where
        R: Send + 'static,
        F: FnOnce(Rc<S>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
    {
        let (slot, reply) = self.open_slot();
        let from = self.index;
        let boxed: Call<S> = Box::new(move |state: &Rc<S>| {
            let future = call(Rc::clone(state));
            let state = Rc::clone(state);
            runtime::tasks::spawn_named(
                std::any::type_name::<F>(),
                Box::pin(async move {
                    let value = Box::new(future.await);
                    let reply = Message::Reply { slot, value };
                    state.mailbox().reply(from, reply, outstanding.as_deref());
                }),
            )
            .detach();
        });
        (reply, self.push_or_enqueue(to, boxed))
    }

    /// The reply is queued before it is counted, so the wake-up of the last one covers all.
    fn reply(&self, to: usize, reply: Message<S>, outstanding: Option<&AtomicUsize>) {
        let inbox = &self.lanes.inboxes[to];
        inbox.messages.push(reply);
        if outstanding.is_none_or(|replies| replies.fetch_sub(1, Ordering::AcqRel) == 1) {
            self.ring.notify_ring(&inbox.notifier);
        }
    }

    /// Puts a call on its lane, or else at the end of the backlog; then it returns the call's ticket.
    fn push_or_enqueue(&self, to: usize, call: Call<S>) -> Option<usize> {
        assert!(to != self.index, "a shard calls itself directly");
        self.calls.update(|calls| calls + 1);
        let outgoing = &mut *self.outgoing[to].borrow_mut();
        if outgoing.credits == 0 {
            let ticket = outgoing.dequeued + outgoing.backlog.len();
            outgoing.backlog.push_back((call, None));
            return Some(ticket);
        }
        self.push(to, outgoing, call);
        None
    }

    fn push(&self, to: usize, outgoing: &mut Outgoing<S>, call: Call<S>) {
        outgoing.credits -= 1;
        let from = self.index;
        self.deliver(to, Message::Call { from, call });
    }

    fn deliver(&self, to: usize, message: Message<S>) {
        let inbox = &self.lanes.inboxes[to];
        inbox.messages.push(message);
        self.ring.notify_ring(&inbox.notifier);
    }

    /// Waits until the call with this ticket has left the backlog.
    async fn dequeued(&self, to: usize, ticket: usize) {
        std::future::poll_fn(|context| {
            let outgoing = &mut *self.outgoing[to].borrow_mut();
            let Some(position) = ticket.checked_sub(outgoing.dequeued) else {
                return Poll::Ready(());
            };
            outgoing.backlog[position].1 = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// A slot in which a reply will arrive, from a shard or from the control thread.
    pub(crate) fn open_slot<R>(&self) -> (usize, Reply<R>) {
        self.slots.open()
    }

    /// Processes incoming calls and replies. Called once in each turn.
    pub(crate) fn drain(&self, state: &Rc<S>) {
        let inbox = &self.lanes.inboxes[self.index];
        // A message may depend on what the control thread sent earlier, such as an image. Counting the messages first
        // keeps every one of them behind those calls.
        let queued = inbox.messages.len();
        for _ in 0..inbox.control_calls.len() {
            let Some(call) = inbox.control_calls.pop() else {
                break;
            };
            call(state);
        }
        let mut calls_left = CALLS_PER_TURN * self.lanes.shards();
        for _ in 0..queued {
            match inbox.messages.pop() {
                Some(Message::Call { from, call }) => {
                    self.return_credit(from);
                    call(state);
                    calls_left -= 1;
                }
                Some(Message::Reply { slot, value }) => self.slots.fill(slot, value),
                Some(Message::Credits { from, calls }) => self.take_credits(from, calls),
                None => break,
            }
            if calls_left == 0 {
                break;
            }
        }
    }

    /// Credits go back half a lane at a time, so that a call costs no message beyond its reply. A caller with an empty
    /// lane therefore always has, or is about to get, the other half.
    fn return_credit(&self, caller: usize) {
        let owed = &self.credits_owed[caller];
        owed.set(owed.get() + 1);
        if owed.get() * 2 >= self.lanes.calls_max {
            let (from, calls) = (self.index, owed.take());
            self.deliver(caller, Message::Credits { from, calls });
        }
    }

    fn take_credits(&self, target: usize, credits: usize) {
        let outgoing = &mut *self.outgoing[target].borrow_mut();
        outgoing.credits += credits;
        while outgoing.credits > 0
            && let Some((call, caller)) = outgoing.backlog.pop_front()
        {
            outgoing.dequeued += 1;
            self.push(target, outgoing, call);
            if let Some(caller) = caller {
                caller.wake();
            }
        }
    }

    /// Whether a message is queued for this shard.
    pub(crate) fn has_mail(&self) -> bool {
        let inbox = &self.lanes.inboxes[self.index];
        !inbox.messages.is_empty() || !inbox.control_calls.is_empty()
    }
}

/// Calls whose replies wake the caller's thread once, when the last is there. An earlier reply may be delayed until
/// then.
pub(crate) struct CallGroup<S> {
    mailbox: Rc<Mailbox<S>>,
    /// The target and the ticket of the last call, if its lane was full.
    backlogged: Option<(usize, usize)>,
    /// The number of replies that have not been sent yet. Allocated by the first call.
    outstanding: Option<Arc<AtomicUsize>>,
}

impl<S: HasMailbox + 'static> CallGroup<S> {
    /// As [`Mailbox::send`], but the caller must wait for [`Self::room`] afterwards.
    pub(crate) fn send<R, F, Fut>(&mut self, to: usize, call: F) -> Reply<R>
    where
        R: Send + 'static,
        F: FnOnce(Rc<S>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
    {
        let outstanding = self.outstanding.get_or_insert_default();
        outstanding.fetch_add(1, Ordering::AcqRel);
        let outstanding = Some(Arc::clone(outstanding));
        let (reply, ticket) = self.mailbox.start(to, call, outstanding);
        self.backlogged = ticket.map(|ticket| (to, ticket));
        reply
    }

    pub(crate) fn has_room(&self) -> bool {
        self.backlogged.is_none()
    }

    /// Waits until the last call is on its lane.
    pub(crate) async fn room(&mut self) {
        if let Some((to, ticket)) = self.backlogged.take() {
            self.mailbox.dequeued(to, ticket).await;
        }
    }
}

/// Gives a call access to the target's mailbox, through which it replies.
pub(crate) trait HasMailbox: Sized {
    fn mailbox(&self) -> &Rc<Mailbox<Self>>;
}
