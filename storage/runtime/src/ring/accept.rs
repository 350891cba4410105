//! Accepts connections, with a multishot operation where the kernel supports it.

use std::future::poll_fn;
use std::io;
use std::time::Duration;

use super::action::{Action, SocketAction};
use super::features::Feature;
use super::slots::OpId;
use super::sockets::{Listener, Socket};
use super::{Ring, count, sys};
use crate::tasks;

/// How long a lack of descriptors or memory keeps the stream from accepting.
const BACK_OFF: Duration = Duration::from_millis(100);

/// The connections of a listener; dropping it stops accepting.
#[derive(Debug)]
pub struct AcceptStream {
    ring: Ring,
    listener: Listener,
    in_flight: Option<OpId>,
    back_off: bool,
    /// The next operation takes one connection, and not all that have waited.
    was_paused: bool,
    is_prepared: bool,
}

impl Ring {
    /// Accepts connections, in non-blocking mode.
    pub fn accept_multi(&self, listener: &Listener) -> AcceptStream {
        let ring = self.clone();
        let listener = listener.clone();
        AcceptStream {
            ring,
            listener,
            in_flight: None,
            back_off: false,
            was_paused: false,
            is_prepared: false,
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
        if !std::mem::replace(&mut self.is_prepared, true) {
            self.listener.prepare_for(&self.ring)?;
        }
        loop {
            if std::mem::take(&mut self.back_off) {
                self.back_off = true;
                tasks::sleep(BACK_OFF).await;
                self.back_off = false;
            }
            let (result, raw) = self.next_completion().await;
            match result {
                Ok(_) => return Ok(Socket::from_accepted(sys::own(raw))),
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

    /// Stops accepting until the next call of [`Self::next`], which first gives the connections accepted before.
    /// Those that come meanwhile wait in the kernel's queue.
    pub async fn pause(&mut self) {
        self.was_paused = true;
        let Some(id) = self.in_flight else { return };
        self.ring.0.cancel(id);
        let slots = &self.ring.0.slots;
        poll_fn(|context| slots.borrow_mut().poll_stream_end(id, context)).await;
    }

    #[cfg(test)]
    pub(super) fn back_off_for_tests(&mut self) {
        self.back_off = true;
    }

    /// Without multishot accepts, each operation is a stream of one completion.
    async fn next_completion(&mut self) -> (io::Result<usize>, i32) {
        loop {
            let id = *self.in_flight.get_or_insert_with(|| {
                let action = Action::Socket(SocketAction::Accept {
                    listener: self.listener.clone(),
                    many: !std::mem::take(&mut self.was_paused)
                        && self.ring.features().has(Feature::MultishotAccept),
                });
                self.ring.0.start(action, false)
            });
            let slots = &self.ring.0.slots;
            let arrived = poll_fn(|context| slots.borrow_mut().poll_stream(id, context)).await;
            if let Some(completion) = arrived {
                return (count(completion), completion.result);
            }
            self.in_flight = None;
            self.ring.0.abandon(id);
        }
    }
}

impl Drop for AcceptStream {
    fn drop(&mut self) {
        if let Some(id) = self.in_flight {
            self.ring.0.abandon(id);
        }
    }
}
