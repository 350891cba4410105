//! A connection's reader: takes requests off the socket, handles them, and queues their responses. Shell.

use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use runtime::{clock, tasks};
use security::authentication::AuthenticationError;

use super::Connection;
use super::error::ConnectionError;
use crate::api::{self, Handling};
use crate::metrics::timing::Timing;
use crate::net::frames::{Frame, FrameError, FrameReader};
use crate::net::handover::{self, Departure};
use crate::net::idle_time::is_closed_by_peer;
use crate::net::read_half::ReadHalf;
use crate::net::response_queue::ResponseQueue;
use crate::net::sasl_authenticator::SaslAuthenticator;

/// While other requests wait for the memory that a request holds, its next part must arrive within this time, plus
/// its transfer time at the minimum rate.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);
const REQUEST_BYTES_PER_SECOND_MIN: u64 = 64 * 1024;

/// How often a muted connection checks whether it must close.
const MUTED_POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A connection that is muted for longer counts as idle: its client may be gone long before it is read again.
const MUTED_ACTIVE_MAX: Duration = Duration::from_mins(10);
/// How often a connection that waits for its responses, and so is not read, checks whether its peer has closed it.
const CLOSE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reads and handles requests until the connection ends, or is to move to another shard.
pub(super) async fn read_requests(
    connection: &Rc<Connection>,
    read_half: ReadHalf,
    mut authenticator: Option<Box<SaslAuthenticator>>,
    first: Option<Box<Frame>>,
    response_queue: &ResponseQueue,
) -> Result<Option<Box<Departure>>, ConnectionError> {
    if let Some(frame) = first {
        dispatch(connection, *frame, response_queue).await?;
    }
    let shard = &connection.shard;
    let bytes_max = shard.settings.limits.request_bytes_max as usize;
    let mut frames = FrameReader::new(shard, read_half, bytes_max);
    let is_muted = || connection.quotas.muted_for().is_some();
    loop {
        let requests_max = connection.requests_max();
        if !response_queue.has_room(requests_max)
            && !connection
                .wait_for_responses(response_queue.room(requests_max))
                .await
        {
            break;
        }
        let has_request = async || frames.has_more().await;
        if is_muted() && !Box::pin(connection.wait_while_muted(has_request)).await {
            break;
        }
        frames.sasl_bytes_max = authenticator
            .as_ref()
            .and_then(|authenticator| authenticator.bytes_max());
        let set_deadline = |bytes| connection.set_receive_deadline(bytes);
        let next = frames.next(&connection.classifier, set_deadline).await;
        let frame = match (next, &mut authenticator) {
            (Ok(None), _) => break,
            (Ok(Some(frame)), Some(authenticator))
                if !authenticator.is_authenticated_for(&frame) =>
            {
                match Box::pin(authenticator.authenticate(connection, frame, response_queue))
                    .await?
                {
                    Some(request) => request,
                    None => continue,
                }
            }
            (Ok(Some(frame)), _) => frame,
            (Err(FrameError::Length(error)), Some(authenticator))
                if authenticator.bytes_max().is_some() =>
            {
                let failure = AuthenticationError::delayed(&error.to_string(), None);
                return Err(authenticator.reject(failure, response_queue).await.into());
            }
            (Err(error), _) => return Err(error.into()),
        };
        // A fetch response may have muted the connection while this request was being read.
        if is_muted() && !connection.wait_while_muted(async || true).await {
            break;
        }
        if connection.is_pipelining_follower() {
            connection.follower_requests.update(|number| number + 1);
            connection.wake_delayed_request();
        }
        if let Some(destination) = handover::destination(connection, &frame) {
            return Ok(Some(Box::new(Departure {
                destination,
                request: frame.bytes,
                read_half: frames.into_read_half(),
                authenticator,
            })));
        }
        dispatch(connection, frame, response_queue).await?;
    }
    Ok(None)
}

/// Handles a request and queues its response. Drops it if the writer is gone.
async fn dispatch(
    connection: &Rc<Connection>,
    frame: Frame,
    response_queue: &ResponseQueue,
) -> Result<(), ConnectionError> {
    let received = clock::latest_nanos();
    let mut begun = received;
    if !api::overlaps_writes(connection, &frame) {
        let writes = response_queue.writes_are_done();
        if !connection.wait_for_responses(writes).await {
            return Ok(());
        }
        begun = clock::monotonic_nanos();
    }
    connection.is_pipelined.set(!response_queue.is_empty());
    let mut result = match api::handle(connection, frame)? {
        Handling::Done(result) => result,
        Handling::Running(mut result) => {
            let api = connection.current_request.get().key.name();
            let named = future::poll_fn(|context| {
                tasks::name_step(api);
                result.as_mut().poll(context)
            });
            named.await?
        }
    };
    let handled = clock::monotonic_nanos();
    let timing = Timing {
        request: connection.current_request.get(),
        received,
        begun,
        handled,
        ready: matches!(result, api::HandlerResult::Ready(_)).then_some(handled),
    };
    let unsent = timing.ready.and_then(|_| {
        let queued = &connection.shard.clients.queued_responses;
        queued.count(
            connection,
            result.held_bytes(),
            connection.response_permit.take(),
        )
    });
    let waiting_requests = &connection.shard.clients.waiting_requests;
    let may_read_on = !connection.is_pipelined.get()
        || connection.is_pipelining_follower()
        || result.charge_if_pending(waiting_requests);
    response_queue.push(Some(timing), result);
    if let Some(unsent) = unsent {
        response_queue.count_last(unsent);
    }
    if !may_read_on {
        Box::pin(connection.wait_for_responses(response_queue.room(1))).await;
    }
    Ok(())
}

impl Connection {
    fn requests_max(&self) -> u32 {
        let limits = &self.shard.settings.limits;
        if self.is_committing() {
            limits.connection_commits_max
        } else {
            limits.connection_requests_max
        }
    }

    /// Waits while the connection is throttled by a quota. Returns false if it is shut down meanwhile, or if the peer has
    /// closed it and no request is left.
    async fn wait_while_muted(&self, mut has_request: impl AsyncFnMut() -> bool) -> bool {
        let active_until = clock::monotonic() + MUTED_ACTIVE_MAX;
        while let Some(left) = self.quotas.muted_for() {
            if self.is_shut_down.get() || self.shard.stop.is_requested() {
                return false;
            }
            if self.socket.stream().is_some_and(is_closed_by_peer) && !has_request().await {
                return false;
            }
            self.active_at
                .set(active_until.min(clock::monotonic() + left));
            tasks::sleep(left.min(MUTED_POLL_INTERVAL)).await;
        }
        true
    }

    /// Waits for earlier `responses`. If the peer closes the connection meanwhile, delayed requests complete.
    async fn wait_for_responses(&self, responses: impl Future<Output = bool>) -> bool {
        let watch_peer = async {
            loop {
                tasks::sleep(CLOSE_POLL_INTERVAL).await;
                if self.socket.stream().is_some_and(is_closed_by_peer) {
                    self.end();
                }
            }
        };
        future::or(responses, watch_peer).await
    }

    fn is_pipelining_follower(&self) -> bool {
        self.follower_requests.get() > 0
    }

    /// Sets the deadline for the peer to send `bytes` more bytes. Zero clears it, while the broker is the one to
    /// act.
    fn set_receive_deadline(&self, bytes: usize) {
        let seconds = bytes as u64 / REQUEST_BYTES_PER_SECOND_MIN;
        let allowed = RECEIVE_TIMEOUT + Duration::from_secs(seconds);
        let due = (bytes > 0).then(|| clock::monotonic() + allowed);
        self.request_deadline.set(due);
    }
}
