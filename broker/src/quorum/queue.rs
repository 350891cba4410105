//! The way from other threads to the control thread: a bounded queue and a waker.
//! Owns `ControlHandle`. The answer comes back by the callback that came with the request, which runs
//! on the control thread and must only hand it on. Shell.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::sync::mpsc::SyncSender;
use std::task::Poll;
use std::time::Duration;

use atomic_waker::AtomicWaker;
use crossbeam_queue::ArrayQueue;
use runtime::clock;

use crate::metrics::tally::Tally;
use crate::quorum::dead_broker::HeardBroker;
use crate::quorum::request::{ControlRequest, ControlResponse};
use crate::quorum::rpc::outgoing::Answered;
use crate::security::principal::Requester;

/// Events that wait at most.
const EVENTS_MAX: usize = 1024;

pub(crate) type Reply = Box<dyn FnOnce(ControlResponse) + Send>;

pub(crate) struct Envelope {
    pub(crate) request: ControlRequest,
    /// The controller listener on which it arrived. None for a request from this process.
    pub(crate) listener: Option<Arc<str>>,
    /// None when a node asks for itself.
    pub(crate) requester: Option<Box<Requester>>,
    pub(crate) reply: Reply,
}

impl std::fmt::Debug for Envelope {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Envelope")
            .field("request", &self.request.key())
            .finish_non_exhaustive()
    }
}

/// What the control thread takes in.
#[derive(Debug)]
pub(crate) enum Event {
    Asked(Envelope),
    /// Another controller has answered.
    Answered {
        call: u64,
        answered: Answered,
    },
    /// Another controller does not answer.
    Failed {
        call: u64,
        /// Nobody listens where it was.
        is_gone: bool,
    },
    /// What a coming voter works with; `None` when it does not say it.
    Probed {
        change: u64,
        kraft_versions: Option<(i16, i16)>,
    },
    /// Nothing listens at the address of this broker.
    BrokerGone(HeardBroker),
    /// This node is about to stop: another controller shall lead. Told when that is so.
    Leave(SyncSender<()>),
}

impl Event {
    pub(super) fn refuse(self) {
        if let Self::Asked(envelope) = self {
            (envelope.reply)(ControlResponse::Unavailable);
        }
    }
}

#[derive(Debug)]
struct Shared {
    /// Each with the moment when it came.
    events: ArrayQueue<(Event, Duration)>,
    waker: AtomicWaker,
    stopped: AtomicBool,
    /// Who leads the quorum, or -1.
    leader: AtomicI32,
    /// When the control thread last finished a round, in seconds of the monotonic clock.
    last_round: AtomicU64,
}

impl Shared {
    fn refuse_waiting(&self) {
        while let Some((event, _)) = self.events.pop() {
            event.refuse();
        }
    }
}

/// Asks the control thread, from any thread.
#[derive(Clone, Debug)]
pub(crate) struct ControlHandle {
    shared: Arc<Shared>,
    listener: Option<Arc<str>>,
}

/// The control thread's end.
#[derive(Debug)]
pub(crate) struct ControlQueue {
    shared: Arc<Shared>,
}

pub(crate) fn channel() -> (ControlHandle, ControlQueue) {
    let shared = Arc::new(Shared {
        events: ArrayQueue::new(EVENTS_MAX),
        waker: AtomicWaker::new(),
        stopped: AtomicBool::new(false),
        leader: AtomicI32::new(-1),
        last_round: AtomicU64::new(0),
    });
    (
        ControlHandle {
            shared: Arc::clone(&shared),
            listener: None,
        },
        ControlQueue { shared },
    )
}

impl ControlHandle {
    /// A handle for the requests that arrive on a controller listener.
    pub(crate) fn for_listener(&self, name: &str) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            listener: Some(name.into()),
        }
    }

    /// Every request is answered exactly once; one that finds the queue full at once, as if there were no controller.
    pub(crate) fn submit(
        &self,
        request: ControlRequest,
        requester: Option<Box<Requester>>,
        reply: Reply,
    ) {
        self.tell(Event::Asked(Envelope {
            request,
            listener: self.listener.clone(),
            requester,
            reply,
        }));
    }

    /// The quorum asks again where an answer is lost.
    pub(crate) fn tell(&self, event: Event) {
        if self.shared.stopped.load(Ordering::Acquire) {
            return event.refuse();
        }
        if let Err((late, _)) = self.shared.events.push((event, clock::monotonic())) {
            return late.refuse();
        }
        self.shared.waker.wake();
        if self.shared.stopped.load(Ordering::Acquire) {
            // It stopped meanwhile and may not look again.
            self.shared.refuse_waiting();
        }
    }

    /// Who leads the quorum, as its node in this process knows.
    pub(crate) fn leader(&self) -> Option<i32> {
        Some(self.shared.leader.load(Ordering::Relaxed)).filter(|leader| *leader >= 0)
    }

    /// An idle control thread finishes a round every second; one that waits for a full or hung disk does not.
    pub(super) fn since_last_round(&self) -> Duration {
        let last_round = Duration::from_secs(self.shared.last_round.load(Ordering::Relaxed));
        clock::monotonic().saturating_sub(last_round)
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::Acquire)
    }

    pub(super) fn stop(&self) {
        self.shared.stopped.store(true, Ordering::Release);
        self.shared.waker.wake();
    }
}

impl ControlQueue {
    pub(super) fn note_round(&self) {
        let now = clock::monotonic().as_secs();
        self.shared.last_round.store(now, Ordering::Relaxed);
    }

    pub(super) fn tell_leader(&self, leader: Option<i32>) {
        let leader = leader.unwrap_or(-1);
        self.shared.leader.store(leader, Ordering::Relaxed);
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::Acquire)
    }

    /// Waits until there is a request, or the end.
    pub(crate) async fn ready(&self) {
        poll_fn(|context| {
            self.shared.waker.register(context.waker());
            if self.is_stopped() || !self.shared.events.is_empty() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }

    pub(crate) fn take(&self) -> Option<Event> {
        let (event, came) = self.shared.events.pop()?;
        Tally::ControlEvents.add(1);
        Tally::ControlQueueMicros.add(clock::monotonic().saturating_sub(came).as_micros());
        Some(event)
    }
}

impl Drop for ControlQueue {
    /// A request that comes too late still gets its answer.
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::Release);
        self.shared.refuse_waiting();
    }
}
