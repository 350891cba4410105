//! Accepts connections, each only when it is requested. The others wait in the kernel's backlog, where they take no
//! descriptor. A multishot accept would take the whole backlog at once, beyond any connection limit.

use std::future::poll_fn;
use std::io;
use std::time::Duration;

use super::action::{Action, SocketAction};
use super::slots::OpId;
use super::sockets::{Listener, Socket};
use super::{Ring, count, sys};
use crate::tasks;

/// How long a lack of descriptors or memory keeps the stream from accepting.
const BACK_OFF: Duration = Duration::from_millis(100);
/// This many new connections take about a millisecond with their first requests.
const CONNECTIONS_PER_TURN: u64 = 16;

/// The connections of a listener; dropping it stops accepting.
#[derive(Debug)]
pub struct AcceptStream {
    ring: Ring,
    listener: Listener,
    in_flight: Option<OpId>,
    back_off: bool,
    attempts: u64,
}

impl Ring {
    /// Accepts connections, in non-blocking mode.
    pub fn incoming(&self, listener: &Listener) -> AcceptStream {
        let ring = self.clone();
        let listener = listener.clone();
        AcceptStream {
            ring,
            listener,
            in_flight: None,
            back_off: false,
            attempts: 0,
        }
    }
}

impl AcceptStream {
    /// Accepts the next connection. The stream continues after an error, with a backoff if it was
    /// out of descriptors or memory.
    ///
    /// # Errors
    /// As accept(2).
    pub async fn next(&mut self) -> io::Result<Socket> {
        loop {
            self.attempts += 1;
            if self.attempts.is_multiple_of(CONNECTIONS_PER_TURN) {
                tasks::turn_end().await;
            }
            if std::mem::take(&mut self.back_off) {
                self.back_off = true;
                tasks::sleep(BACK_OFF).await;
                self.back_off = false;
            }
            match self.accept().await {
                Ok(socket) => return Ok(socket),
                Err(error) => match error.raw_os_error() {
                    // The peer or the kernel aborted the attempt, so retry.
                    Some(libc::ECONNABORTED | libc::ECANCELED | libc::EINTR | libc::EAGAIN) => {}
                    Some(libc::EMFILE | libc::ENFILE | libc::ENOBUFS | libc::ENOMEM) => {
                        self.back_off = true;
                        return Err(error);
                    }
                    Some(_) | None => return Err(error),
                },
            }
        }
    }

    /// Stops accepting. Unlike dropping the stream, it waits until the kernel can take no further connection.
    pub async fn close(self) {
        let Some(id) = self.in_flight else { return };
        self.ring.0.cancel(id);
        let slots = &self.ring.0.slots;
        poll_fn(|context| slots.borrow_mut().poll_stream_end(id, context)).await;
    }

    #[cfg(test)]
    pub(super) fn back_off_for_tests(&mut self) {
        self.back_off = true;
    }

    async fn accept(&mut self) -> io::Result<Socket> {
        if self.in_flight.is_none() {
            // The ring would deliver only one connection in each turn, which is too few for a busy thread.
            match self.listener.accept_waiting() {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                accepted => return accepted,
            }
            self.listener.prepare_for(&self.ring)?;
        }
        let id = *self.in_flight.get_or_insert_with(|| {
            let listener = self.listener.clone();
            self.ring
                .0
                .start(Action::Socket(SocketAction::Accept { listener }), false)
        });
        let slots = &self.ring.0.slots;
        let arrived = poll_fn(|context| slots.borrow_mut().poll_stream(id, context)).await;
        self.in_flight = None;
        self.ring.0.abandon(id);
        let completion = arrived.ok_or_else(|| io::Error::from_raw_os_error(libc::ECANCELED))?;
        count(completion).map(|_| Socket::from_accepted(sys::own(completion.result)))
    }
}

impl Drop for AcceptStream {
    fn drop(&mut self) {
        if let Some(id) = self.in_flight {
            self.ring.0.abandon(id);
        }
    }
}
