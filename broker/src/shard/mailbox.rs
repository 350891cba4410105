//! The mailbox: bounded lanes between every ordered pair of the broker's threads. Shell.
//!
//! Each pair has a call lane and a reply queue. A call's closure runs at once, in the order sent, when the target drains
//! its lanes; the future that it returns runs on as a task of the target.
//!
//! **A call occupies its lane only until the target has taken it**, however long its reply takes. The target takes calls in
//! every turn of its loop, unconditionally, so a call may wait for replicas, a timer or another shard without blocking
//! the calls behind it. A full lane is back-pressure on the caller, never a drop. Replies need no bound of their own:
//! there is one for each call in progress, and each of those belongs to a request or a task that is bounded elsewhere.
//!
//! The state type is a parameter only so that the lanes can be tested without a shard.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::Future;
use std::marker::PhantomData;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};

use crossbeam_queue::{ArrayQueue, SegQueue};
use runtime::ring::{Notifier, Ring};
use slab::Slab;

/// Calls taken from one lane before the next lane has its turn.
const LANE_BATCH: usize = 128;

type Call<S> = Box<dyn FnOnce(&Rc<S>) + Send>;

/// What a target sends back to a caller.
enum Returned {
    Reply {
        slot: usize,
        value: Box<dyn Any + Send>,
    },
    /// The target has taken this many calls off the lane.
    Credits(usize),
}

/// All lanes between the calling threads and the target shards, created once at startup.
pub(crate) struct Lanes<S> {
    shards: usize,
    /// The length of a call lane.
    calls_max: usize,
    calls: Vec<ArrayQueue<Call<S>>>,
    replies: Vec<SegQueue<Returned>>,
    notifiers: Vec<Notifier>,
    /// The number of shards that will make no further calls.
    drained_shards: AtomicUsize,
}

impl<S> std::fmt::Debug for Lanes<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lanes")
            .field("shards", &self.shards)
            .finish_non_exhaustive()
    }
}

impl<S> Lanes<S> {
    /// Lanes for the shards with these notifiers, in index order, and one more caller: the control
    /// thread, whose index is the number of shards.
    pub(crate) fn new(notifiers: Vec<Notifier>, calls_max: usize) -> Arc<Self> {
        let shards = notifiers.len();
        let pairs = (shards + 1) * shards;
        Arc::new(Self {
            shards,
            calls_max,
            calls: (0..pairs).map(|_| ArrayQueue::new(calls_max)).collect(),
            replies: (0..pairs).map(|_| SegQueue::new()).collect(),
            notifiers,
            drained_shards: AtomicUsize::new(0),
        })
    }

    /// Records that a shard has no connections left and will make no further calls. It still serves calls.
    pub(crate) fn mark_drained(&self) {
        self.drained_shards.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether no shard waits for another any more.
    pub(crate) fn all_drained(&self) -> bool {
        self.drained_shards.load(Ordering::Acquire) == self.shards
    }

    pub(crate) fn shards(&self) -> usize {
        self.shards
    }

    fn pair(&self, from: usize, to: usize) -> usize {
        from * self.shards + to
    }

    /// Runs `call` on a shard, from a thread that is not a shard. Spins, yielding the CPU, while the lane is full.
    /// That ends, because a shard keeps draining its lanes while it waits for the control thread.
    pub(crate) fn send(&self, to: usize, call: impl FnOnce(&Rc<S>) + Send + 'static) {
        let lane = &self.calls[self.pair(self.shards, to)];
        let mut call: Call<S> = Box::new(call);
        while let Err(back) = lane.push(call) {
            call = back;
            self.notifiers[to].notify();
            std::thread::yield_now();
        }
        self.notifiers[to].notify();
    }

    /// Delivers the control thread's response to the request that holds `slot` on shard `to`.
    pub(crate) fn reply_from_control(&self, to: usize, slot: usize, value: Box<dyn Any + Send>) {
        self.replies[self.pair(self.shards, to)].push(Returned::Reply { slot, value });
        self.notifiers[to].notify();
    }
}

enum Slot {
    Waiting(Option<Waker>),
    Arrived(Box<dyn Any + Send>),
    /// The caller is gone; the slot is freed when the reply arrives.
    Abandoned,
}

/// The caller's end of one call lane.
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
    slots: RefCell<Slab<Slot>>,
}

impl<S> std::fmt::Debug for Mailbox<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Mailbox")
            .field("index", &self.index)
            .finish_non_exhaustive()
    }
}

impl<S: 'static> Mailbox<S> {
    pub(crate) fn new(index: usize, lanes: Arc<Lanes<S>>, ring: Ring) -> Rc<Self> {
        let outgoing = || Outgoing {
            credits: lanes.calls_max,
            backlog: VecDeque::new(),
            dequeued: 0,
        };
        Rc::new(Self {
            index,
            ring,
            outgoing: (0..lanes.shards).map(|_| outgoing().into()).collect(),
            credits_owed: vec![Cell::new(0); lanes.shards],
            lanes,
            slots: RefCell::default(),
        })
    }

    pub(crate) fn lanes(&self) -> &Arc<Lanes<S>> {
        &self.lanes
    }

    /// Sends `call` to another shard and returns as soon as it is on its lane. The synchronous part
    /// of `call` runs there in the order sent; the reply comes when its future is done.
    pub(crate) async fn send<R, F, Fut>(self: &Rc<Self>, to: usize, call: F) -> Reply<R, S>
    where
        R: Send + 'static,
        F: FnOnce(Rc<S>) -> Fut + Send + 'static,
        Fut: Future<Output = R> + 'static,
        S: HasMailbox,
    {
        assert!(to != self.index, "a shard calls itself directly");
        let (slot, reply) = self.open_slot();
        let from = self.index;
        let boxed: Call<S> = Box::new(move |state: &Rc<S>| {
            let future = call(Rc::clone(state));
            let state = Rc::clone(state);
            runtime::tasks::spawn(async move {
                let value = Box::new(future.await);
                let reply = Returned::Reply { slot, value };
                state.mailbox().send_back(from, reply);
            })
            .detach();
        });
        if let Some(ticket) = self.push_or_enqueue(to, boxed) {
            self.dequeued(to, ticket).await;
        }
        reply
    }

    /// Puts a call on its lane, or else at the end of the backlog; then it returns the call's ticket.
    fn push_or_enqueue(&self, to: usize, call: Call<S>) -> Option<usize> {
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
        let pushed = self.lanes.calls[self.lanes.pair(self.index, to)].push(call);
        assert!(pushed.is_ok(), "a call lane has room for every credit");
        self.ring.notify_ring(&self.lanes.notifiers[to]);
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
    pub(crate) fn open_slot<R>(self: &Rc<Self>) -> (usize, Reply<R, S>) {
        let slot = self.slots.borrow_mut().insert(Slot::Waiting(None));
        let reply = Reply {
            mailbox: Rc::clone(self),
            slot: Some(slot),
            value: PhantomData,
        };
        (slot, reply)
    }

    fn send_back(&self, to: usize, returned: Returned) {
        self.lanes.replies[self.lanes.pair(self.index, to)].push(returned);
        self.ring.notify_ring(&self.lanes.notifiers[to]);
    }

    /// Processes incoming calls and replies, and returns whether there were any. Called once in each turn.
    pub(crate) fn drain(&self, state: &Rc<S>) -> bool {
        let mut any = false;
        // Drain the control thread's lane first: calls from other shards may depend on what it has sent them.
        for from in (0..=self.lanes.shards).rev() {
            let pair = self.lanes.pair(from, self.index);
            while let Some(returned) = self.lanes.replies[pair].pop() {
                match returned {
                    Returned::Reply { slot, value } => self.take_reply(slot, value),
                    Returned::Credits(credits) => self.take_credits(from, credits),
                }
                any = true;
            }
            for _ in 0..LANE_BATCH {
                let Some(call) = self.lanes.calls[pair].pop() else {
                    break;
                };
                self.return_credit(from);
                call(state);
                any = true;
            }
        }
        any
    }

    /// Credits go back half a lane at a time, so that a call costs no message beyond its reply. A caller with an empty
    /// lane therefore always has, or is about to get, the other half.
    fn return_credit(&self, caller: usize) {
        let Some(owed) = self.credits_owed.get(caller) else {
            return; // the control thread uses no credits
        };
        owed.set(owed.get() + 1);
        if owed.get() * 2 >= self.lanes.calls_max {
            self.send_back(caller, Returned::Credits(owed.take()));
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

    /// Whether a message is queued for this shard. Checked after the sleeping flag is set.
    pub(crate) fn has_mail(&self) -> bool {
        (0..=self.lanes.shards).any(|from| {
            let pair = self.lanes.pair(from, self.index);
            !self.lanes.replies[pair].is_empty() || !self.lanes.calls[pair].is_empty()
        })
    }

    fn take_reply(&self, slot: usize, value: Box<dyn Any + Send>) {
        let mut slots = self.slots.borrow_mut();
        match std::mem::replace(&mut slots[slot], Slot::Arrived(value)) {
            Slot::Waiting(Some(caller)) => caller.wake(),
            Slot::Waiting(None) => {}
            Slot::Abandoned => drop(slots.remove(slot)),
            Slot::Arrived(_) => unreachable!("a slot gets one reply"),
        }
    }
}

/// Gives a call access to the target's mailbox, through which it replies.
pub(crate) trait HasMailbox: Sized {
    fn mailbox(&self) -> &Rc<Mailbox<Self>>;
}

/// The reply to one call; dropping it is allowed at any time.
pub(crate) struct Reply<R, S: 'static> {
    mailbox: Rc<Mailbox<S>>,
    slot: Option<usize>,
    value: PhantomData<fn() -> R>,
}

impl<R, S> std::fmt::Debug for Reply<R, S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reply")
            .field("slot", &self.slot)
            .finish_non_exhaustive()
    }
}

impl<R: 'static, S> Future for Reply<R, S> {
    type Output = R;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<R> {
        let Some(slot) = self.slot else {
            unreachable!("polled after completion")
        };
        let mut slots = self.mailbox.slots.borrow_mut();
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

impl<R, S> Drop for Reply<R, S> {
    fn drop(&mut self) {
        let Some(slot) = self.slot else { return };
        let mut slots = self.mailbox.slots.borrow_mut();
        if let Slot::Waiting(_) = slots[slot] {
            slots[slot] = Slot::Abandoned;
        } else {
            slots.remove(slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use runtime::ring::RingOptions;
    use runtime::tasks::{self, Scheduler};

    use super::*;

    const CALLS_MAX: usize = 16;

    /// A state that records in which order calls ran.
    struct Recorder {
        mailbox: Rc<Mailbox<Self>>,
        order: RefCell<Vec<u64>>,
    }

    impl HasMailbox for Recorder {
        fn mailbox(&self) -> &Rc<Mailbox<Self>> {
            &self.mailbox
        }
    }

    /// Runs `body` on as many threads as there are shards, joined by lanes.
    fn on_shards<F, Fut>(shards: usize, body: F)
    where
        F: Fn(Rc<Recorder>) -> Fut + Send + Sync + Clone + 'static,
        Fut: Future<Output = ()>,
    {
        let (rings, ring_ready) = mpsc::channel();
        let mut threads = Vec::new();
        let mut starts = Vec::new();
        for index in 0..shards {
            let (start, started) = mpsc::channel::<Arc<Lanes<Recorder>>>();
            starts.push(start);
            let (rings, body) = (rings.clone(), body.clone());
            threads.push(std::thread::spawn(move || {
                let ring = Ring::new(&RingOptions::default()).unwrap();
                rings.send((index, ring.notifier())).unwrap();
                let mailbox = Mailbox::new(index, started.recv().unwrap(), ring.clone());
                let state = Rc::new(Recorder {
                    mailbox,
                    order: RefCell::default(),
                });
                let scheduler = Scheduler::new(ring);
                let drained = Rc::clone(&state);
                scheduler.add_source(move || {
                    drained.mailbox.drain(&drained);
                    drained.mailbox.has_mail()
                });
                scheduler.run_until(body(state));
            }));
        }
        let mut notifiers: Vec<_> = (0..shards).map(|_| ring_ready.recv().unwrap()).collect();
        notifiers.sort_by_key(|(index, _)| *index);
        let notifiers = notifiers
            .into_iter()
            .map(|(_, notifier)| notifier)
            .collect();
        let lanes = Lanes::new(notifiers, CALLS_MAX);
        starts
            .iter()
            .for_each(|start| start.send(Arc::clone(&lanes)).unwrap());
        threads
            .into_iter()
            .for_each(|thread| thread.join().unwrap());
    }

    #[test]
    fn calls_from_the_control_thread_run_before_calls_from_shards() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        static WAITING: AtomicUsize = AtomicUsize::new(0);
        on_shards(2, async |state| {
            if state.mailbox.index == 0 {
                while WAITING.load(Ordering::SeqCst) == 0 {
                    std::thread::yield_now(); // does not drain its lanes meanwhile
                }
                rendezvous(&state, &DONE).await;
                assert_eq!(*state.order.borrow(), [1, 2]);
                return;
            }
            let record = |state: Rc<Recorder>| {
                state.order.borrow_mut().push(2);
                std::future::ready(())
            };
            let reply = state.mailbox.send(0, record).await;
            let lanes = state.mailbox.lanes();
            lanes.send(0, |state| state.order.borrow_mut().push(1));
            WAITING.store(1, Ordering::SeqCst);
            reply.await;
            rendezvous(&state, &DONE).await;
        });
    }

    /// Keeps a shard alive until all others are done, too.
    async fn rendezvous(state: &Rc<Recorder>, done: &'static AtomicUsize) {
        done.fetch_add(1, Ordering::SeqCst);
        while done.load(Ordering::SeqCst) < state.mailbox.lanes().shards() {
            tasks::sleep(Duration::from_millis(10)).await;
        }
    }

    #[test]
    fn calls_run_in_the_order_sent_and_reply_to_their_caller() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        const CALLS: u64 = 20_000; // many times the length of a lane
        on_shards(2, |state| async move {
            let to = 1 - state.mailbox.index;
            let mut replies = VecDeque::new();
            for number in 0..CALLS {
                let call = move |target: Rc<Recorder>| {
                    target.order.borrow_mut().push(number);
                    std::future::ready(number * 2)
                };
                replies.push_back((number, state.mailbox.send(to, call).await));
                if replies.len() > 100 {
                    let (number, reply) = replies.pop_front().unwrap();
                    assert_eq!(reply.await, number * 2);
                }
            }
            for (number, reply) in replies {
                assert_eq!(reply.await, number * 2);
            }
            rendezvous(&state, &DONE).await;
            assert!(state.order.borrow().iter().copied().eq(0..CALLS));
        });
    }

    #[test]
    fn a_dropped_reply_gives_its_credit_back() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        on_shards(2, |state| async move {
            let to = 1 - state.mailbox.index;
            for _ in 0..CALLS_MAX * 3 {
                drop(
                    state
                        .mailbox
                        .send(to, |_| async { tasks::yield_now().await })
                        .await,
                );
            }
            let last = state.mailbox.send(to, |_| std::future::ready(7)).await;
            assert_eq!(last.await, 7);
            rendezvous(&state, &DONE).await;
        });
    }

    #[test]
    fn a_full_lane_holds_the_caller_back_and_keeps_the_order() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        static SENT: AtomicUsize = AtomicUsize::new(0);
        const CALLS: u64 = 3 * CALLS_MAX as u64;
        on_shards(2, async |state| {
            if state.mailbox.index == 1 {
                while SENT.load(Ordering::SeqCst) == 0 {
                    std::thread::yield_now(); // takes no calls meanwhile
                }
                rendezvous(&state, &DONE).await;
                assert!(state.order.borrow().iter().copied().eq(0..CALLS));
                return;
            }
            let mut held_back = Vec::new();
            let mut accepted = 0;
            for number in 0..CALLS {
                let record = move |target: Rc<Recorder>| {
                    target.order.borrow_mut().push(number);
                    std::future::ready(())
                };
                let mut sending = Box::pin(state.mailbox.send(1, record));
                match futures_lite::future::poll_once(&mut sending).await {
                    Some(_) => accepted += 1,
                    None => held_back.push(sending),
                }
            }
            SENT.store(1, Ordering::SeqCst);
            // the last one first: a caller that is not polled blocks none behind it
            for sending in held_back.into_iter().rev() {
                sending.await.await;
            }
            rendezvous(&state, &DONE).await;
            assert_eq!(accepted, CALLS_MAX);
        });
    }

    #[test]
    fn calls_that_wait_do_not_block_their_lane() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        on_shards(2, async |state| {
            let (own, other) = (state.mailbox.index, 1 - state.mailbox.index);
            let calling = async {
                let mut waiting = Vec::new();
                for _ in 0..CALLS_MAX * 10 {
                    let forever = |_| std::future::pending::<()>();
                    waiting.push(state.mailbox.send(other, forever).await);
                }
                let call_back = move |target: Rc<Recorder>| async move {
                    let reply = target.mailbox.send(own, |_| std::future::ready(7)).await;
                    reply.await
                };
                state.mailbox.send(other, call_back).await.await
            };
            let reply = tasks::timeout(Duration::from_secs(30), calling).await;
            rendezvous(&state, &DONE).await;
            assert_eq!(reply, Ok(7));
        });
    }

    #[test]
    fn sleeping_shards_are_woken_by_every_call() {
        static DONE: AtomicUsize = AtomicUsize::new(0);
        on_shards(3, |state| async move {
            for round in 0..2_000 {
                let to = (state.mailbox.index + 1 + round % 2) % 3;
                let reply = state.mailbox.send(to, |_| std::future::ready(1)).await;
                let waited = tasks::timeout(Duration::from_secs(5), reply).await;
                assert_eq!(waited.ok(), Some(1), "round {round}");
            }
            rendezvous(&state, &DONE).await;
        });
    }
}
