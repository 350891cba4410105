//! The mailbox between real threads.

use std::sync::mpsc;
use std::time::Duration;

use runtime::ring::RingOptions;
use runtime::tasks::{self, Scheduler};

use super::*;
use crate::shard::fixtures::configured;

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
    let settings = configured(&[("millrace.mailbox.messages", &CALLS_MAX.to_string())]);
    let lanes = Lanes::new(notifiers, settings.limits.mailbox_messages as usize);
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

#[test]
fn posts_keep_their_order_with_calls_however_full_the_lane_is() {
    static DONE: AtomicUsize = AtomicUsize::new(0);
    const POSTS: u64 = 5 * CALLS_MAX as u64;
    on_shards(2, async |state| {
        let to = 1 - state.mailbox.index;
        for number in 0..POSTS {
            let record = move |target: &Rc<Recorder>| target.order.borrow_mut().push(number);
            state.mailbox.post(to, record);
        }
        let recorded = |target: Rc<Recorder>| std::future::ready(target.order.borrow().clone());
        let order = state.mailbox.send(to, recorded).await.await;
        rendezvous(&state, &DONE).await;
        assert!(order.into_iter().eq(0..POSTS));
        assert_eq!(state.mailbox.calls(), POSTS + 1);
    });
}

#[test]
fn only_the_last_reply_of_a_group_wakes_the_caller() {
    static DONE: AtomicUsize = AtomicUsize::new(0);
    const SHARDS: usize = 16;
    on_shards(SHARDS, async |state| {
        if state.mailbox.index != 0 {
            return rendezvous(&state, &DONE).await;
        }
        let mut group = state.mailbox.group();
        let mut replies = Vec::new();
        for to in 1..SHARDS {
            // one after the other, so that the caller has time to fall asleep between them
            let delay = Duration::from_millis(10 * to as u64);
            let reply_late = move |_| async move {
                tasks::sleep(delay).await;
                to
            };
            replies.push(group.send(to, reply_late));
        }
        let before = state.mailbox.ring.counters().wakeups;
        let mut senders = Vec::new();
        for reply in replies {
            senders.push(reply.await);
        }
        let wakeups = state.mailbox.ring.counters().wakeups - before;
        rendezvous(&state, &DONE).await;
        assert!(senders.into_iter().eq(1..SHARDS));
        assert!(wakeups <= 3, "{wakeups} wake-ups");
    });
}
