//! The fallback driver for when io_uring is unavailable: epoll for sockets, and threads for files.
//! Operations have the same results and the same durability as with io_uring. Shell.

mod calls;
mod workers;

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd, OwnedFd, RawFd};
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;

pub(super) use self::workers::Share;
pub use self::workers::divide_file_threads;

use self::calls::{Awaited, READABLE, Strategy};
use self::workers::Workers;
use super::action::Action;
use super::slots::Completion;
use super::{Notifier, RingError, sys};

/// Events that concern every operation on the descriptor.
const HANGUP_EVENTS: u32 = (libc::EPOLLERR | libc::EPOLLHUP) as u32;

pub(super) struct Polled {
    epoll: OwnedFd,
    workers: Arc<Workers>,
    /// Socket operations of this turn.
    begun: RefCell<Vec<(u64, Awaited)>>,
    waiting: RefCell<HashMap<RawFd, Vec<(u64, Awaited)>>>,
    done: RefCell<Vec<(u64, i32)>>,
    held: Cell<Option<OwnedFd>>,
    /// Why there is no io_uring, unless none was wanted.
    pub(super) fallback_reason: Option<RingError>,
}

fn events_of(operations: &[(u64, Awaited)]) -> u32 {
    operations
        .iter()
        .fold(0, |all, (_, awaited)| all | awaited.events)
}

impl Polled {
    pub(super) fn new(fallback_reason: Option<RingError>) -> io::Result<Self> {
        let epoll = sys::epoll()?;
        let finished = Notifier::new(epoll.as_fd())?;
        // Edge-triggered: each write is an event, so the eventfd is never read.
        let edges = READABLE | libc::EPOLLET.cast_unsigned();
        sys::epoll_change(
            epoll.as_fd(),
            libc::EPOLL_CTL_ADD,
            finished.event().as_raw_fd(),
            edges,
        )?;
        Ok(Self {
            epoll,
            workers: Workers::start(finished)?,
            begun: RefCell::default(),
            waiting: RefCell::default(),
            done: RefCell::default(),
            held: Cell::new(None),
            fallback_reason,
        })
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }

    /// Keeps a file open. A killed process's descriptors are closed only after its last thread has
    /// returned from its system call.
    pub(super) fn hold(&self, file: BorrowedFd<'_>) -> io::Result<()> {
        self.held.set(Some(file.try_clone_to_owned()?));
        Ok(())
    }

    pub(super) fn begin(&self, user_data: u64, action: &mut Action) {
        match Strategy::of(action) {
            Strategy::Blocking(call, share) => self.workers.begin(user_data, call, share),
            Strategy::Try(awaited) => self.begun.borrow_mut().push((user_data, awaited)),
            Strategy::Wait(awaited) => self.wait_for(user_data, awaited),
        }
    }

    /// Cancels a socket operation. Operations on worker threads are not cancelled.
    pub(super) fn cancel(&self, user_data: u64, action: &mut Action) {
        let (Strategy::Try(Awaited { fd, .. }) | Strategy::Wait(Awaited { fd, .. })) =
            Strategy::of(action)
        else {
            return;
        };
        self.attempt_begun();
        if !self.settle(fd, |id, _| (id == user_data).then_some(-libc::ECANCELED)) {
            // Deregister the socket: it may move to another thread, and its number may be reused.
            drop(sys::epoll_change(self.fd(), libc::EPOLL_CTL_DEL, fd, 0));
        }
    }

    /// Carries out what can be, and sleeps when completions are wanted and none is there.
    pub(super) fn submit(&self, want: usize, timeout: Option<Duration>) {
        self.attempt_begun();
        let has_any = !self.done.borrow().is_empty() || self.workers.has_result();
        let sleeps = want > 0 && !has_any && self.workers.finished.fall_asleep();
        let timeout = if sleeps {
            timeout
        } else {
            Some(Duration::ZERO)
        };
        sys::epoll_wait(self.fd(), timeout, |fd, events| {
            let attempt = |_, awaited: &Awaited| {
                (events & (awaited.events | HANGUP_EVENTS) != 0)
                    .then(|| awaited.attempt())
                    .flatten()
            };
            if self.settle(fd, attempt) {
                let events = events_of(&self.waiting.borrow()[&fd]);
                self.arm(fd, events);
            }
        });
        self.workers.finished.wake_up();
    }

    pub(super) fn take_completions(&self, batch: &mut Vec<(u64, Completion)>) {
        let mut done = self.done.borrow_mut();
        let all = std::iter::from_fn(|| self.workers.take_result()).chain(done.drain(..));
        batch.extend(all.map(|(user_data, result)| (user_data, Completion { result, flags: 0 })));
    }

    fn attempt_begun(&self) {
        for (user_data, awaited) in self.begun.borrow_mut().drain(..) {
            match awaited.attempt() {
                Some(result) => self.done.borrow_mut().push((user_data, result)),
                None => self.wait_for(user_data, awaited),
            }
        }
    }

    fn wait_for(&self, user_data: u64, awaited: Awaited) {
        let mut waiting = self.waiting.borrow_mut();
        let operations = waiting.entry(awaited.fd).or_default();
        operations.push((user_data, awaited));
        let events = events_of(operations);
        drop(waiting);
        self.arm(awaited.fd, events);
    }

    /// Arms a one-shot epoll event for everything that the descriptor's operations wait for.
    fn arm(&self, fd: RawFd, events: u32) {
        let events = events | libc::EPOLLONESHOT as u32;
        let change = |how| sys::epoll_change(self.fd(), how, fd, events);
        if let Err(error) = change(libc::EPOLL_CTL_MOD).or_else(|_| change(libc::EPOLL_CTL_ADD)) {
            self.settle(fd, |_, _| Some(-error.raw_os_error().unwrap_or(libc::EIO)));
        }
    }

    /// Completes the descriptor's operations for which `result` returns a value. Returns whether
    /// any remain.
    fn settle(&self, fd: RawFd, result: impl Fn(u64, &Awaited) -> Option<i32>) -> bool {
        let mut waiting = self.waiting.borrow_mut();
        let Some(operations) = waiting.get_mut(&fd) else {
            return false;
        };
        operations.retain(|(user_data, awaited)| {
            let Some(result) = result(*user_data, awaited) else {
                return true;
            };
            self.done.borrow_mut().push((*user_data, result));
            false
        });
        !operations.is_empty()
    }
}
