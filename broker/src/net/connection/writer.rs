//! A connection's writer: sends the responses in request order, and closes the connection. Shell.

use std::pin::pin;
use std::rc::Rc;

use futures_lite::future;
use runtime::clock;

use super::Connection;
use super::error::log_end;
use crate::api::Outcome;
use crate::metrics::meters;
use crate::net::response::Response;
use crate::net::response_queue::ResponseQueue;
use crate::net::write_half::WriteHalf;
use crate::net::{handshake, socket_memory};

/// Sends the responses and closes the connection. Returns the write half instead if the connection is to move.
pub(super) async fn write_responses(
    connection: &Rc<Connection>,
    response_queue: ResponseQueue,
    mut write_half: WriteHalf,
) -> Option<WriteHalf> {
    if send_all(connection, &response_queue, &mut write_half).await && connection.is_leaving.get() {
        return Some(write_half);
    }
    response_queue.close();
    response_queue.discard_responses();
    write_half
        .end(&connection.shard, connection.tls_error.take())
        .await;
    if connection.authentication_deadline.get().is_some() && connection.has_ended() {
        Box::pin(handshake::linger(&connection.shard, &connection.socket)).await;
    }
    connection.shut_down();
    None
}

/// Sends responses until the queue is closed and empty. Returns false if the connection must close before that.
async fn send_all(
    connection: &Rc<Connection>,
    response_queue: &ResponseQueue,
    write_half: &mut WriteHalf,
) -> bool {
    let mut next = response_queue.next().await;
    while let Some(outcome) = next {
        let mut sending = None;
        next = match outcome {
            Outcome::Respond(mut response) => {
                let unsent = append_ready_responses(&mut response, response_queue).await;
                sending = Some(clock::latest_nanos());
                let responses = &connection.shard.clients.sending_responses;
                let _counted = responses.count(connection, response.held_bytes(), None);
                socket_memory::limit_unsent(connection);
                let sent = pin!(response.send(&connection.shard, write_half));
                let sent = future::or(sent, response_queue.keep_polling());
                connection.is_sending.set(true);
                if sent.await.is_err() {
                    return false;
                }
                connection.is_sending.set(false);
                unsent
            }
            Outcome::NoResponse => None,
            Outcome::Close(reason) => {
                log_end(connection, &reason.into());
                return false;
            }
        };
        let now = clock::monotonic_nanos();
        response_queue.sent(|timing| {
            meters::record_response(connection, &timing, &(sending.unwrap_or(now)..now))
        });
        if next.is_none() {
            next = response_queue.next().await;
        }
    }
    true
}

/// Appends the responses that are ready to `first`. Separate sends would cost a turn of the event loop each for a
/// client with several requests in flight. Returns an outcome that cannot be sent with them.
async fn append_ready_responses(
    first: &mut Response,
    response_queue: &ResponseQueue,
) -> Option<Outcome> {
    while response_queue.has_more() && first.has_room() {
        match response_queue.try_next().await? {
            Outcome::Respond(response) => first.append(response),
            Outcome::NoResponse => {}
            close @ Outcome::Close(_) => return Some(close),
        }
    }
    None
}
