//! The sockets of all shards that the monitor may measure, limit and reset. Shell.
#![expect(unsafe_code, reason = "lends a descriptor to another thread")]
#![expect(
    clippy::disallowed_types,
    reason = "a shard locks only when a connection ends"
)]

use std::net::SocketAddr;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd, RawFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crossbeam_queue::SegQueue;
use runtime::ring::Socket;

use super::options;
use super::rules::BacklogHistory;
use super::{log_failure, monitor};

/// The monitor is woken for this many new sockets, so that it forgets those that have been closed.
const NEW_SOCKETS_MAX: usize = 4096;

static NEW_SOCKETS: SegQueue<Arc<ListedSocket>> = SegQueue::new();

pub(super) struct ListedSocket {
    pub(super) peer: SocketAddr,
    /// `None` once the registration has ended.
    open: Mutex<Option<(RawFd, ReceiveBuffer)>>,
}

/// What the monitor knows of a socket.
#[derive(Default)]
pub(super) struct ReceiveBuffer {
    pub(super) backlog: BacklogHistory,
    pub(super) is_limited: bool,
    /// How many more checks reuse `backlog`.
    pub(super) reuses: u8,
}

/// Keeps a socket open and listed until it is dropped.
pub(super) struct Registration {
    listed: Arc<ListedSocket>,
    socket: Socket,
}

impl Registration {
    /// Returns `None` for a simulated socket.
    pub(super) fn new(socket: &Socket, peer: SocketAddr, is_limited: bool) -> Option<Self> {
        let descriptor = socket.stream()?.as_fd();
        if is_limited {
            log_failure(options::stop_growth(descriptor, usize::MAX).map(drop));
        }
        let buffer = ReceiveBuffer {
            is_limited,
            ..ReceiveBuffer::default()
        };
        let open = Mutex::new(Some((descriptor.as_raw_fd(), buffer)));
        let listed = Arc::new(ListedSocket { peer, open });
        NEW_SOCKETS.push(Arc::clone(&listed));
        if is_limited || NEW_SOCKETS.len() >= NEW_SOCKETS_MAX {
            monitor::wake();
        }
        Some(Self {
            listed,
            socket: socket.clone(),
        })
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let open = self.listed.lock().take();
        if open.is_some_and(|(_, buffer)| buffer.is_limited)
            && let Some(stream) = self.socket.stream()
        {
            log_failure(options::resume_growth(stream.as_fd()));
        }
    }
}

impl ListedSocket {
    /// Returns `None` if the registration has ended.
    pub(super) fn with<T>(
        &self,
        action: impl FnOnce(BorrowedFd<'_>, &mut ReceiveBuffer) -> T,
    ) -> Option<T> {
        let mut open = self.lock();
        let (descriptor, buffer) = open.as_mut()?;
        // SAFETY: the registration keeps the socket open, and cannot end while this lock is held.
        Some(action(
            unsafe { BorrowedFd::borrow_raw(*descriptor) },
            buffer,
        ))
    }

    fn lock(&self) -> MutexGuard<'_, Option<(RawFd, ReceiveBuffer)>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The sockets that were registered since the last call.
pub(super) fn take_new() -> impl Iterator<Item = Arc<ListedSocket>> {
    std::iter::from_fn(|| NEW_SOCKETS.pop())
}
