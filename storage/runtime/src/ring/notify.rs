//! Waking a ring's thread from another thread. Only a sleeping target costs a system call.
//!
//! The target is awake, sleeping or notified. Notifying an awake target leaves a mark, and the
//! target does not go to sleep while the mark is set. The sender publishes its message before it
//! notifies, and the target clears the mark before it checks for messages. So either the target
//! sees the message, or the sender sees that it is asleep.
//!
//! A ring sends its wake-ups at the end of its turn, which may take long. Until then the target's state names that
//! ring, and any other thread that notifies the target wakes it at once.

use std::fs::File;
use std::io::Write;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd, RawFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicI32, Ordering, fence};
use std::{fmt, io};

use super::sys;

// A state that is not negative is the descriptor of the ring that has yet to send its wake-up.
const AWAKE: RawFd = -1;
const SLEEPING: RawFd = -2;
const NOTIFIED: RawFd = -3;

/// How a ring must wake the target that it has marked.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Waking {
    Needless,
    ByMessage,
    AtOnce,
}

// Written by several threads, so alone on its cache lines.
#[repr(align(128))]
struct Wake {
    state: AtomicI32,
    event: File,
    /// A duplicate of the ring's descriptor, so that the number cannot be reused for another ring.
    ring: OwnedFd,
}

/// Wakes a ring's thread; cheap to clone, for any thread.
#[derive(Clone)]
pub struct Notifier(Arc<Wake>);

impl fmt::Debug for Notifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Notifier")
            .field(&self.0.ring.as_raw_fd())
            .finish()
    }
}

impl PartialEq for Notifier {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Notifier {
    pub(super) fn new(ring: BorrowedFd<'_>) -> io::Result<Self> {
        let event = File::from(sys::eventfd()?);
        let ring = ring.try_clone_to_owned()?;
        Ok(Self(Arc::new(Wake {
            state: AtomicI32::new(AWAKE),
            event,
            ring,
        })))
    }

    /// Makes the ring's thread run a turn: at once when it sleeps, else after the present one.
    pub fn notify(&self) {
        if self.mark() {
            self.write_event();
        }
    }

    /// Leaves the mark; true when the target sleeps and must be woken by the caller.
    pub(super) fn mark(&self) -> bool {
        fence(Ordering::SeqCst);
        if self.0.state.load(Ordering::Relaxed) == NOTIFIED {
            return false;
        }
        let before = self.0.state.swap(NOTIFIED, Ordering::SeqCst);
        before != AWAKE && before != NOTIFIED
    }

    /// Leaves the mark on behalf of a ring that can send messages.
    pub(super) fn mark_for(&self, sender: &Self) -> Waking {
        fence(Ordering::SeqCst);
        let unsent = sender.ring_fd();
        let marked = |state| match state {
            SLEEPING => Some(unsent),
            NOTIFIED => None,
            _ => (state != unsent).then_some(NOTIFIED),
        };
        let state = &self.0.state;
        match state.try_update(Ordering::SeqCst, Ordering::Relaxed, marked) {
            Ok(AWAKE) | Err(_) => Waking::Needless,
            Ok(SLEEPING) => Waking::ByMessage,
            Ok(_) => Waking::AtOnce,
        }
    }

    /// Called by a ring just before it submits a message to this target.
    pub(super) fn note_message_sent(&self) {
        let sent = |state| (state >= 0).then_some(NOTIFIED);
        let state = &self.0.state;
        let (Ok(_) | Err(_)) = state.try_update(Ordering::SeqCst, Ordering::Relaxed, sent);
    }

    #[expect(
        clippy::expect_used,
        reason = "an 8-byte write to an eventfd that is never full"
    )]
    pub(super) fn write_event(&self) {
        (&self.0.event)
            .write_all(&1_u64.to_ne_bytes())
            .expect("an eventfd takes a 1");
    }

    /// Called by the ring's thread before it sleeps. Returns false if a notification is pending.
    pub(super) fn fall_asleep(&self) -> bool {
        let state = &self.0.state;
        state
            .compare_exchange(AWAKE, SLEEPING, Ordering::SeqCst, Ordering::Relaxed)
            .is_ok()
    }

    /// Called by the ring's thread before it checks for messages.
    pub(super) fn wake_up(&self) {
        self.0.state.swap(AWAKE, Ordering::SeqCst);
        fence(Ordering::SeqCst);
    }

    pub(super) fn event(&self) -> BorrowedFd<'_> {
        self.0.event.as_fd()
    }

    pub(super) fn ring_fd(&self) -> RawFd {
        self.0.ring.as_raw_fd()
    }
}
