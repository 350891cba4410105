//! The response queue of one connection, in request order. Pure but for its waits and the clock.
//!
//! This bounded queue connects the connection's reader to its writer. When it is full the reader stops reading
//! requests, so TCP backpressure slows a client that pipelines without reading its responses. Both the number of
//! responses and the memory that they hold are bounded.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use runtime::clock;

use crate::api::{HandlerResult, Outcome};
use crate::metrics::timing::Timing;
use crate::net::unsent_responses::Unsent;

/// The memory limit for the queued responses of one connection. The last response may exceed it.
const BYTES_MAX: usize = 256 * 1024;

/// One handle of the queue.
pub(crate) struct ResponseQueue {
    state: Rc<RefCell<State>>,
}

#[derive(Default)]
struct State {
    responses: VecDeque<(usize, HandlerResult)>,
    bytes: usize,
    /// Produces and offset commits that are not known to be durable.
    writes: usize,
    /// The response that the writer is waiting for. It is no longer in the queue.
    awaited: Option<HandlerResult>,
    /// The timing and the counted memory of each unsent response. SASL responses have no timing.
    timings: VecDeque<(Option<Timing>, Option<Box<Unsent>>)>,
    /// How many of these the writer has taken.
    taken: usize,
    closed: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl State {
    fn take_next(&mut self) -> Option<HandlerResult> {
        if let Some(awaited) = self.awaited.take() {
            return Some(awaited);
        }
        let (bytes, response) = self.responses.pop_front()?;
        self.bytes -= bytes;
        self.wake_reader();
        Some(response)
    }

    /// A response that the writer has taken is not in flight, because the client may already have it.
    #[inline]
    fn push_timing(&mut self, mut timing: Option<Timing>) {
        if let Some(timing) = &mut timing {
            let in_flight = self.timings.len().saturating_sub(self.taken) + 1;
            timing.request.in_flight = u8::try_from(in_flight).unwrap_or(u8::MAX);
        }
        self.timings.push_back((timing, None));
    }

    fn wake_reader(&mut self) {
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
    }
}

impl ResponseQueue {
    /// Returns the reader's and the writer's handle of a new queue.
    pub(crate) fn pair() -> (Self, Self) {
        let state = Rc::default();
        let reader = Self {
            state: Rc::clone(&state),
        };
        (reader, Self { state })
    }

    /// Whether the writer is there, and fewer than `responses_max` requests are in flight.
    pub(crate) fn has_room(&self, responses_max: u32) -> bool {
        let state = self.state.borrow();
        let in_flight = state.responses.len() + usize::from(state.awaited.is_some());
        !state.closed && in_flight < responses_max as usize && state.bytes < BYTES_MAX
    }

    /// Waits for [`Self::has_room`]; `false` when the writer is gone.
    pub(crate) async fn room(&self, responses_max: u32) -> bool {
        std::future::poll_fn(|context| {
            let has_room = self.has_room(responses_max);
            let mut state = self.state.borrow_mut();
            if has_room || state.closed {
                return Poll::Ready(has_room);
            }
            state.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Waits until the outcome of every write before this one is known; `false` when the writer is gone.
    /// Only then can another request see their records.
    pub(crate) async fn writes_are_done(&self) -> bool {
        std::future::poll_fn(|context| {
            let mut state = self.state.borrow_mut();
            if state.closed || state.writes == 0 {
                return Poll::Ready(!state.closed);
            }
            state.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Queues the response to the request just read. If the writer is idle, the response is first polled here with
    /// the writer's waker, while its data is still in the CPU cache.
    #[inline]
    pub(crate) fn push(&self, timing: Option<Timing>, mut response: HandlerResult) {
        self.state.borrow_mut().push_timing(timing);
        let writer = self.state.borrow_mut().writer.take();
        if let Some(writer) = &writer {
            match response.poll_outcome(&mut Context::from_waker(writer)) {
                Ok(outcome) => response = HandlerResult::Ready(outcome),
                Err(pending) => {
                    let mut state = self.state.borrow_mut();
                    state.writes += usize::from(pending.is_write());
                    state.awaited = Some(pending);
                    return;
                }
            }
        }
        let bytes = response.held_bytes();
        let mut state = self.state.borrow_mut();
        state.writes += usize::from(response.is_write());
        state.bytes += bytes;
        state.responses.push_back((bytes, response));
        drop(state);
        if let Some(writer) = writer {
            writer.wake();
        }
    }

    /// Counts the memory of the response that was just pushed, until it is sent.
    pub(super) fn count_last(&self, unsent: Box<Unsent>) {
        if let Some((_, memory)) = self.state.borrow_mut().timings.back_mut() {
            *memory = Some(unsent);
        }
    }

    /// Whether there is a response that the writer has not taken.
    pub(super) fn has_more(&self) -> bool {
        let state = self.state.borrow();
        state.taken < state.timings.len()
    }

    /// Whether every response has been sent.
    pub(super) fn is_empty(&self) -> bool {
        self.state.borrow().timings.is_empty()
    }

    /// Waits for the outcome of the next request. Returns `None` once the queue is closed and empty.
    pub(crate) async fn next(&self) -> Option<Outcome> {
        std::future::poll_fn(|context| self.poll_next(context)).await
    }

    /// Returns the next outcome only if it is ready.
    pub(crate) async fn try_next(&self) -> Option<Outcome> {
        std::future::poll_fn(|context| match self.poll_next(context) {
            Poll::Ready(outcome) => Poll::Ready(outcome),
            Poll::Pending => Poll::Ready(None),
        })
        .await
    }

    fn poll_next(&self, context: &mut Context<'_>) -> Poll<Option<Outcome>> {
        let next = self.state.borrow_mut().take_next();
        let is_write = next.as_ref().is_some_and(HandlerResult::is_write);
        let mut state = match next.map(|response| response.poll_outcome(context)) {
            Some(Ok(outcome)) => {
                let state = &mut *self.state.borrow_mut();
                state.writes -= usize::from(is_write);
                state.wake_reader();
                if let Some((Some(timing), _)) = state.timings.get_mut(state.taken) {
                    timing.ready.get_or_insert_with(clock::monotonic_nanos);
                }
                state.taken += 1;
                return Poll::Ready(Some(outcome));
            }
            Some(Err(pending)) => {
                self.state.borrow_mut().awaited = Some(pending);
                return Poll::Pending;
            }
            None => self.state.borrow_mut(),
        };
        if state.closed {
            return Poll::Ready(None);
        }
        state.writer = Some(context.waker().clone());
        Poll::Pending
    }

    /// Polls the pending response that the writer has started, while the writer sends earlier ones. Never returns.
    /// That response may hold a permit or a position in a queue, which must not depend on how fast the client
    /// reads.
    pub(crate) async fn keep_polling<T>(&self) -> T {
        std::future::poll_fn(|context| {
            let is_pending =
                |response: &mut HandlerResult| matches!(response, HandlerResult::Pending { .. });
            let awaited = self.state.borrow_mut().awaited.take_if(is_pending);
            if let Some(response) = awaited {
                let polled = response.poll_outcome(context);
                let response = polled.map_or_else(|pending| pending, HandlerResult::Ready);
                self.state.borrow_mut().awaited = Some(response);
            }
            Poll::Pending
        })
        .await
    }

    /// Drops the responses that will never be sent, except those of writes. The request that the reader is
    /// handling may be waiting for their memory or permits.
    pub(super) fn discard_responses(&self) {
        self.state.borrow_mut().timings.clear();
        let next = || self.state.borrow_mut().take_next();
        let writes = std::iter::from_fn(next).filter(HandlerResult::is_write);
        let kept = writes.map(|write| (0, write)).collect();
        self.state.borrow_mut().responses = kept;
    }

    /// Waits for the writes whose responses will never be sent. They go on at the partitions' owners, so they stay
    /// charged to the request memory and to the connection limits until they are complete.
    pub(crate) async fn finish_writes(&self) {
        self.discard_responses();
        let writes = std::mem::take(&mut self.state.borrow_mut().responses);
        for (_, response) in writes {
            if let HandlerResult::Appended(outcome) = response {
                drop(outcome.await);
            }
        }
    }

    /// Marks all responses that the writer has taken as sent, and passes their timings to `record`.
    pub(crate) fn sent(&self, mut record: impl FnMut(Timing)) {
        let state = &mut *self.state.borrow_mut();
        for _ in 0..std::mem::take(&mut state.taken) {
            if let Some((Some(timing), _)) = state.timings.pop_front() {
                record(timing);
            }
        }
    }

    /// Closes the queue. Queued responses can still be taken, but no more are added.
    pub(crate) fn close(&self) {
        let mut state = self.state.borrow_mut();
        state.closed = true;
        for waker in [state.reader.take(), state.writer.take()]
            .into_iter()
            .flatten()
        {
            waker.wake();
        }
    }
}
