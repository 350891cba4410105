//! The response queue of one connection, in request order. Pure but for its wakers and the clock.
//!
//! This bounded queue connects the connection's reader to its writer. When it is full the reader stops reading
//! requests, so TCP backpressure slows a client that pipelines without reading its responses. Both the number of
//! responses and the memory that they hold are bounded.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use runtime::clock;

use crate::api::{Answer, Outcome};
use crate::metrics::timing::Timing;

/// The memory limit for the queued responses of one connection. The last response may exceed it.
const BYTES_MAX: usize = 256 * 1024;

/// One handle of the queue.
pub(crate) struct Outbox {
    state: Rc<RefCell<State>>,
    responses_max: usize,
}

#[derive(Default)]
struct State {
    answers: VecDeque<(usize, Answer)>,
    bytes: usize,
    /// Produce requests whose records are appended but not known to be durable.
    produces: usize,
    /// The response that the writer is waiting for. It is no longer in the queue.
    awaited: Option<Answer>,
    /// The timing of each unsent response. SASL responses have none.
    timings: VecDeque<Option<Timing>>,
    /// How many of these the writer has taken.
    taken: usize,
    closed: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl State {
    fn take_next(&mut self) -> Option<Answer> {
        if let Some(awaited) = self.awaited.take() {
            return Some(awaited);
        }
        let (bytes, answer) = self.answers.pop_front()?;
        self.bytes -= bytes;
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        Some(answer)
    }

    fn produce_is_done(&mut self) {
        self.produces -= 1;
        if self.produces == 0
            && let Some(reader) = self.reader.take()
        {
            reader.wake();
        }
    }
}

impl Outbox {
    /// Returns the reader's and the writer's handle of a new queue. `responses_max` limits the connection's in-flight
    /// requests.
    pub(crate) fn pair(responses_max: usize) -> (Self, Self) {
        let state = Rc::default();
        (
            Self {
                state: Rc::clone(&state),
                responses_max,
            },
            Self {
                state,
                responses_max,
            },
        )
    }

    /// Waits for room; `false` when the writer is gone.
    pub(crate) async fn has_room(&self) -> bool {
        std::future::poll_fn(|context| {
            let mut state = self.state.borrow_mut();
            if state.closed {
                return Poll::Ready(false);
            }
            if state.answers.len() < self.responses_max && state.bytes < BYTES_MAX {
                return Poll::Ready(true);
            }
            state.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Waits until the outcome of every produce request before this one is known; `false` when the writer is gone.
    /// Only then can another request see their records.
    pub(crate) async fn produces_are_done(&self) -> bool {
        std::future::poll_fn(|context| {
            let mut state = self.state.borrow_mut();
            if state.closed || state.produces == 0 {
                return Poll::Ready(!state.closed);
            }
            state.reader = Some(context.waker().clone());
            Poll::Pending
        })
        .await
    }

    /// Queues the response to the request just read. If the writer is idle, the response is first polled here with
    /// the writer's waker, while its data is still in the CPU cache.
    pub(crate) fn push(&self, timing: Option<Timing>, mut answer: Answer) {
        self.state.borrow_mut().timings.push_back(timing);
        let writer = self.state.borrow_mut().writer.take();
        if let Some(writer) = &writer {
            match answer.poll_outcome(&mut Context::from_waker(writer)) {
                Ok(outcome) => answer = Answer::Ready(outcome),
                Err(later) => {
                    let mut state = self.state.borrow_mut();
                    state.produces += usize::from(later.is_produce());
                    state.awaited = Some(later);
                    return;
                }
            }
        }
        let bytes = answer.held_bytes();
        let mut state = self.state.borrow_mut();
        state.produces += usize::from(answer.is_produce());
        state.bytes += bytes;
        state.answers.push_back((bytes, answer));
        drop(state);
        if let Some(writer) = writer {
            writer.wake();
        }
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
        let is_produce = next.as_ref().is_some_and(Answer::is_produce);
        let mut state = match next.map(|answer| answer.poll_outcome(context)) {
            Some(Ok(outcome)) => {
                if is_produce {
                    self.state.borrow_mut().produce_is_done();
                }
                let state = &mut *self.state.borrow_mut();
                if let Some(Some(timing)) = state.timings.get_mut(state.taken) {
                    timing.ready.get_or_insert_with(clock::monotonic);
                }
                state.taken += 1;
                return Poll::Ready(Some(outcome));
            }
            Some(Err(later)) => {
                self.state.borrow_mut().awaited = Some(later);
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
            let is_pending = |answer: &mut Answer| matches!(answer, Answer::Pending { .. });
            let awaited = self.state.borrow_mut().awaited.take_if(is_pending);
            if let Some(answer) = awaited {
                let polled = answer.poll_outcome(context);
                let answer = polled.map_or_else(|pending| pending, Answer::Ready);
                self.state.borrow_mut().awaited = Some(answer);
            }
            Poll::Pending
        })
        .await
    }

    /// Waits for the produces whose responses will never be sent. They go on at the partitions' owners, so they stay
    /// charged to the request memory and to the connection limits until they are complete.
    pub(crate) async fn finish_produces(&self) {
        let next = || self.state.borrow_mut().take_next();
        let answers = std::iter::from_fn(next);
        let produces: Vec<_> = answers.filter(Answer::is_produce).collect();
        for answer in produces {
            if let Answer::Appended(outcome) = answer {
                drop(outcome.await);
            }
        }
    }

    /// Marks all responses that the writer has taken as sent, and passes their timings to `note`.
    pub(crate) fn sent(&self, note: impl FnMut(Timing)) {
        let state = &mut *self.state.borrow_mut();
        state
            .timings
            .drain(..std::mem::take(&mut state.taken))
            .flatten()
            .for_each(note);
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
