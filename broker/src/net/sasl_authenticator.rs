//! SASL authentication and re-authentication of a connection. Shell around `Session`.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use runtime::{clock, tasks};
use security::authentication::{
    AuthenticationContext, AuthenticationError, SaslServerConfig, Session, Step,
};

use crate::api::{HandlerResult, Outcome};
use crate::net::connection::Connection;
use crate::net::frames::Frame;
use crate::net::response::Response;
use crate::net::response_queue::ResponseQueue;
use crate::shard::Shard;

/// For the verification of a Kerberos ticket, including its wait for the listener's thread.
const TICKET_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct SaslAuthenticator {
    config: Arc<SaslServerConfig>,
    session: Session,
    has_authenticated: bool,
}

impl SaslAuthenticator {
    pub(super) fn new(config: Arc<SaslServerConfig>) -> Box<Self> {
        Box::new(Self {
            config,
            session: Session::new(),
            has_authenticated: false,
        })
    }

    /// The size limit of the next frame while authentication is in progress.
    pub(super) fn bytes_max(&self) -> Option<usize> {
        (!self.session.is_open()).then_some(self.config.message_bytes_max)
    }

    pub(super) fn is_authenticated_for(&self, frame: &Frame) -> bool {
        self.session
            .is_authenticated_for(&frame.bytes, clock::monotonic)
    }

    /// Handles a frame of the SASL exchange. Returns the frame if it is an ordinary request to be dispatched.
    pub(super) async fn authenticate(
        &mut self,
        connection: &Connection,
        frame: Frame,
        response_queue: &ResponseQueue,
    ) -> Result<Option<Frame>, AuthenticationError> {
        let shard = &connection.shard;
        let mut step = run_in_turn(shard, |context| {
            self.session
                .process_frame(&frame.bytes, &self.config, context)
        })
        .await;
        if let Ok(Step::VerifyTicket(acceptor, token)) = &step {
            let verified = tasks::timeout(TICKET_TIMEOUT, acceptor.accept(token.clone())).await;
            step = match verified {
                Ok(result) => {
                    run_in_turn(shard, |context| {
                        self.session.ticket_verified(result, context)
                    })
                    .await
                }
                Err(_) => Err(AuthenticationError::immediate(
                    "GSSAPI authentication timed out: too many clients authenticate at once, or the keytab or the \
                     replay cache is on a slow disk",
                )),
            };
        }
        match step {
            Ok(Step::Serve) => return Ok(Some(frame)),
            Ok(Step::Reply(reply)) => {
                connection.start_authentication_timer();
                send(response_queue, reply);
            }
            Ok(Step::Authenticated(reply, principal)) => {
                connection.set_principal(principal);
                (connection.credential).replace(self.session.credential().cloned());
                if !std::mem::replace(&mut self.has_authenticated, true) {
                    connection.count_authentication();
                }
                if let Some(reply) = reply {
                    send(response_queue, reply);
                }
            }
            Ok(Step::VerifyTicket(..)) => unreachable!("a frame has one ticket"),
            Err(failure) => {
                drop(frame);
                return Err(self.reject(failure, response_queue).await);
            }
        }
        Ok(None)
    }

    /// Fails the authentication: applies the failure delay, then sends the error response, if there is one.
    pub(super) async fn reject(
        &self,
        mut failure: AuthenticationError,
        response_queue: &ResponseQueue,
    ) -> AuthenticationError {
        if failure.is_delayed {
            tasks::sleep(self.config.failure_delay).await;
        }
        if let Some(reply) = failure.reply.take() {
            send(response_queue, reply);
        }
        failure
    }
}

/// Runs one step of a session in the shard's turn for authentication.
async fn run_in_turn<T>(shard: &Shard, step: impl FnOnce(AuthenticationContext<'_>) -> T) -> T {
    let _turn = shard.clients.handshake_turn.acquire(1).await;
    let result = step(AuthenticationContext {
        image: &shard.image(),
        tokens: shard.settings.access.tokens.as_ref(),
        wall_ms: clock::now_ms(),
        now: clock::monotonic(),
    });
    tasks::turn_end().await;
    result
}

fn send(response_queue: &ResponseQueue, reply: Bytes) {
    response_queue.push(
        None,
        HandlerResult::Ready(Outcome::Respond(Response {
            head: reply.into(),
            parts: Vec::new(),
        })),
    );
}
