//! The login of a connection, before its first request and whenever it logs in again. Shell around `Session`.

use std::sync::Arc;

use bytes::Bytes;
use runtime::{clock, tasks};

use crate::api::{Answer, Outcome};
use crate::net::connection::Connection;
use crate::net::frames::Frame;
use crate::net::outbox::Outbox;
use crate::net::response::{Part, Response};
use crate::security::login::{Failure, Known, Logins, Session, Step};

pub(super) struct Login {
    logins: Arc<Logins>,
    session: Session,
}

impl Login {
    pub(super) fn new(logins: Arc<Logins>) -> Box<Self> {
        Box::new(Self {
            logins,
            session: Session::new(),
        })
    }

    /// Of the next frame, while a login is under way.
    pub(super) fn bytes_max(&self) -> Option<usize> {
        (!self.session.is_open()).then_some(self.logins.message_bytes_max)
    }

    pub(super) fn passes(&self, frame: &Frame) -> bool {
        self.session.passes(&frame.bytes, clock::monotonic)
    }

    /// Answers a frame that belongs to a login; gives back one that is a request to serve.
    pub(super) async fn take(
        &mut self,
        connection: &Connection,
        frame: Frame,
        outbox: &Outbox,
    ) -> Result<Option<Frame>, Failure> {
        let shard = &connection.shard;
        let turn = shard.clients.handshake_turn.acquire(1).await;
        let (image, tokens) = (shard.image(), shard.settings.access.tokens.as_ref());
        let known = Known {
            image: &image,
            tokens,
            wall_ms: clock::now_ms(),
            now: clock::monotonic(),
        };
        let step = self.session.take(&frame.bytes, &self.logins, known);
        tasks::turn_end().await;
        drop(turn);
        match step {
            Ok(Step::Serve) => return Ok(Some(frame)),
            Ok(Step::Reply(reply)) => {
                connection.awaits_login();
                send(outbox, reply);
            }
            Ok(Step::Welcome(reply, principal)) => {
                connection.belongs_to(principal);
                send(outbox, reply);
            }
            Err(failure) => {
                drop(frame);
                return Err(self.refuse(failure, outbox).await);
            }
        }
        Ok(None)
    }

    /// Lets the client wait, and tells it what it may know.
    pub(super) async fn refuse(&self, mut failure: Failure, outbox: &Outbox) -> Failure {
        if failure.is_delayed {
            tasks::sleep(self.logins.failure_delay).await;
        }
        if let Some(reply) = failure.reply.take() {
            send(outbox, reply);
        }
        failure
    }
}

fn send(outbox: &Outbox, reply: Bytes) {
    outbox.push(
        None,
        Answer::Ready(Outcome::Respond(Response {
            parts: vec![Part::Bytes(reply)],
        })),
    );
}
