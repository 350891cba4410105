//! The queues that the broker's threads share: one inbox for each shard. Shell.
//!
//! The lane from one shard to another is the caller's allowance of calls in the target's inbox, so an idle lane has no
//! memory of its own and costs no time.

use std::any::Any;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crossbeam_queue::{ArrayQueue, SegQueue};
use runtime::ring::Notifier;

const FULL_LANE_PAUSE: Duration = Duration::from_micros(100);

pub(super) type Call<S> = Box<dyn FnOnce(&Rc<S>) + Send>;

/// An entry of an inbox.
pub(super) enum Message<S> {
    Call {
        from: usize,
        call: Call<S>,
    },
    Reply {
        slot: usize,
        value: Box<dyn Any + Send>,
    },
    /// The shard `from` has taken this many calls off its lane.
    Credits {
        from: usize,
        calls: usize,
    },
}

/// What other threads send to one shard.
pub(super) struct Inbox<S> {
    /// Bounded by the credits of the callers and by the calls that wait for a reply.
    pub(super) messages: SegQueue<Message<S>>,
    /// Calls from threads that are not shards, which have no credits.
    pub(super) control_calls: ArrayQueue<Call<S>>,
    pub(super) notifier: Notifier,
}

/// The inboxes of all shards, created once at startup.
pub(crate) struct Lanes<S> {
    pub(super) inboxes: Vec<Inbox<S>>,
    /// The length of a lane.
    pub(super) calls_max: usize,
    /// The number of shards that will make no further calls.
    drained_shards: AtomicUsize,
}

impl<S> std::fmt::Debug for Lanes<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Lanes")
            .field("shards", &self.shards())
            .finish_non_exhaustive()
    }
}

impl<S> Lanes<S> {
    /// Lanes for the shards with these notifiers, in index order.
    pub(crate) fn new(notifiers: Vec<Notifier>, calls_max: usize) -> Arc<Self> {
        let inbox = |notifier| Inbox {
            messages: SegQueue::new(),
            control_calls: ArrayQueue::new(calls_max),
            notifier,
        };
        Arc::new(Self {
            inboxes: notifiers.into_iter().map(inbox).collect(),
            calls_max,
            drained_shards: AtomicUsize::new(0),
        })
    }

    /// Records that a shard has no connections left and will make no further calls. It still serves calls.
    pub(crate) fn mark_drained(&self) {
        self.drained_shards.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether no shard waits for another any more.
    pub(crate) fn all_drained(&self) -> bool {
        self.drained_shards.load(Ordering::Acquire) == self.shards()
    }

    pub(crate) fn shards(&self) -> usize {
        self.inboxes.len()
    }

    /// Runs `call` on a shard, from a thread that is not a shard. Waits while the lane is full. A shard keeps draining its
    /// inbox while it waits for the control thread, so that lasts only while the shard is blocked.
    pub(crate) fn send(&self, to: usize, call: impl FnOnce(&Rc<S>) + Send + 'static) {
        let inbox = &self.inboxes[to];
        let mut call: Call<S> = Box::new(call);
        while let Err(back) = inbox.control_calls.push(call) {
            call = back;
            inbox.notifier.notify();
            #[expect(clippy::disallowed_methods, reason = "the caller is no shard")]
            std::thread::sleep(FULL_LANE_PAUSE);
        }
        inbox.notifier.notify();
    }

    /// Delivers the control thread's response to the request that holds `slot` on shard `to`.
    pub(crate) fn reply_from_control(&self, to: usize, slot: usize, value: Box<dyn Any + Send>) {
        let inbox = &self.inboxes[to];
        inbox.messages.push(Message::Reply { slot, value });
        inbox.notifier.notify();
    }
}
