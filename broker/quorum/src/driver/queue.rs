//! The bounded queue and waker through which other threads reach the control thread (`ControlHandle`). Each
//! request carries a callback for its response. The callback runs on the control thread and must only pass the
//! response on. Shell.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::task::Poll;
use std::time::Duration;

use atomic_waker::AtomicWaker;
use crossbeam_queue::ArrayQueue;
use host::process_metrics::ProcessMetric;
use runtime::clock;
use security::principal::Requester;

use crate::active::BrokerIdAndEpoch;
use crate::active::call::{ControllerCall, Reply};
use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::rpc::outgoing::RaftResponse;

/// The capacity of the queue.
const EVENTS_MAX: usize = 1024;

/// An input of the control thread.
#[derive(Debug)]
pub enum Event {
    Request(ControllerCall),
    /// Another controller has responded.
    RaftResponse {
        call: u64,
        raft_response: RaftResponse,
    },
    /// A request to another controller has failed.
    Failed {
        call: u64,
        /// Nothing listens at its address.
        is_gone: bool,
    },
    /// The `kraft.version` range that a prospective voter supports, or `None` if it did not report one.
    Probed {
        change: u64,
        kraft_versions: Option<(i16, i16)>,
    },
    /// Nothing listens at the address of this broker.
    BrokerDead(BrokerIdAndEpoch),
    /// This node must resign, because it shuts down or cannot serve the other nodes. The sender is dropped once it no longer leads.
    Resign(SyncSender<()>),
}

impl Event {
    pub(crate) fn reject(self) {
        if let Self::Request(call) = self {
            (call.reply)(ControlResponse::Unavailable);
        }
    }
}

#[derive(Debug)]
struct Shared {
    /// The events, each with the time when it was enqueued.
    events: ArrayQueue<(Event, Duration)>,
    waker: AtomicWaker,
    stopped: Arc<AtomicBool>,
    /// The id of the quorum leader, or -1.
    leader: AtomicI32,
    has_been_voter: AtomicBool,
    rounds: AtomicU64,
}

impl Shared {
    fn reject_queued(&self) {
        while let Some((event, _)) = self.events.pop() {
            event.reject();
        }
    }
}

/// Sends requests to the control thread from any thread.
#[derive(Clone, Debug)]
pub struct ControlHandle {
    shared: Arc<Shared>,
    listener: Option<Arc<str>>,
}

/// The receiving end of the queue.
#[derive(Debug)]
pub struct ControlQueue {
    shared: Arc<Shared>,
}

pub fn channel() -> (ControlHandle, ControlQueue) {
    let shared = Arc::new(Shared {
        events: ArrayQueue::new(EVENTS_MAX),
        waker: AtomicWaker::new(),
        stopped: Arc::default(),
        leader: AtomicI32::new(-1),
        has_been_voter: AtomicBool::new(false),
        rounds: AtomicU64::new(0),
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
    pub fn for_listener(&self, name: &str) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            listener: Some(name.into()),
        }
    }

    /// Enqueues a request. `reply` is called exactly once: immediately with `Unavailable` if the queue is full.
    pub fn submit(&self, request: ControlRequest, requester: Option<Box<Requester>>, reply: Reply) {
        self.enqueue(Event::Request(ControllerCall {
            request,
            listener: self.listener.clone(),
            requester,
            reply,
        }));
    }

    /// Enqueues an event, or rejects it if the queue is full or stopped. Raft retries a request whose response
    /// is dropped.
    pub(crate) fn enqueue(&self, event: Event) {
        if self.shared.stopped.load(Ordering::Acquire) {
            return event.reject();
        }
        if let Err((rejected, _)) = self.shared.events.push((event, clock::monotonic())) {
            return rejected.reject();
        }
        self.shared.waker.wake();
        if self.shared.stopped.load(Ordering::Acquire) {
            // The control thread stopped concurrently and may never poll the queue again.
            self.shared.reject_queued();
        }
    }

    /// Resigns the leadership of the quorum, unless this node is the only voter. The result disconnects when it no longer leads.
    pub fn resign(&self) -> Receiver<()> {
        let (done, resigned) = mpsc::sync_channel(1);
        self.enqueue(Event::Resign(done));
        resigned
    }

    /// The quorum leader, as known to the local Raft node.
    pub fn leader(&self) -> Option<i32> {
        Some(self.shared.leader.load(Ordering::Relaxed)).filter(|leader| *leader >= 0)
    }

    /// Whether the local Raft node has been a voter at any time since startup.
    pub fn has_been_voter(&self) -> bool {
        self.shared.has_been_voter.load(Ordering::Relaxed)
    }

    /// The rounds that the control thread has finished. An idle one finishes one every second; one that waits for a full or
    /// hung disk does not.
    pub fn rounds(&self) -> u64 {
        self.shared.rounds.load(Ordering::Relaxed)
    }

    pub fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::Acquire)
    }

    /// The flag that `stop` sets, for code that cannot wait on the queue.
    pub(crate) fn stop_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.shared.stopped)
    }

    pub fn stop(&self) {
        self.shared.stopped.store(true, Ordering::Release);
        self.shared.waker.wake();
    }
}

impl ControlQueue {
    pub(crate) fn record_round(&self) {
        self.shared.rounds.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn note_voter(&self) {
        self.shared.has_been_voter.store(true, Ordering::Relaxed);
    }

    pub(crate) fn set_leader(&self, leader: Option<i32>) {
        let leader = leader.unwrap_or(-1);
        self.shared.leader.store(leader, Ordering::Relaxed);
    }

    pub fn is_stopped(&self) -> bool {
        self.shared.stopped.load(Ordering::Acquire)
    }

    /// Waits until an event is queued or the queue is stopped.
    pub async fn ready(&self) {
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

    pub fn take(&self) -> Option<Event> {
        let (event, enqueued_at) = self.shared.events.pop()?;
        ProcessMetric::ControlEvents.add(1);
        ProcessMetric::ControlQueueMicros
            .add(clock::monotonic().saturating_sub(enqueued_at).as_micros());
        Some(event)
    }
}

impl Drop for ControlQueue {
    /// Rejects the remaining requests, so that each still gets a response.
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::Release);
        self.shared.reject_queued();
    }
}
