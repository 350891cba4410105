//! The driver for where io_uring is forbidden: sockets by epoll, files on threads. Operations complete with the same results
//! as on a ring, and a write is as durable. Shell.

mod calls;
mod workers;

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd, OwnedFd, RawFd};
use std::time::Duration;

use foldhash::HashMap;

use self::calls::{Awaited, READABLE, Way};
use self::workers::Workers;
use super::action::Action;
use super::slots::Completion;
use super::{Notifier, RingError, sys};

/// Every operation on the descriptor has something to learn then.
const OVER: u32 = (libc::EPOLLERR | libc::EPOLLHUP) as u32;

pub(super) struct Polled {
    epoll: OwnedFd,
    workers: Workers,
    /// Socket operations of this turn.
    begun: RefCell<Vec<(u64, Awaited)>>,
    waiting: RefCell<HashMap<RawFd, Vec<(u64, Awaited)>>>,
    /// The descriptor of each operation that waits.
    places: RefCell<HashMap<u64, RawFd>>,
    done: RefCell<Vec<(u64, i32)>>,
    held: Cell<Option<OwnedFd>>,
    /// Why there is no io_uring, unless none was wanted.
    pub(super) refusal: Option<RingError>,
}

impl Polled {
    pub(super) fn new(refusal: Option<RingError>) -> io::Result<Self> {
        let epoll = sys::epoll()?;
        let finished = Notifier::new(epoll.as_fd())?;
        // each write is an edge, so it is never read
        let edges = READABLE | libc::EPOLLET.cast_unsigned();
        sys::epoll_change(
            epoll.as_fd(),
            libc::EPOLL_CTL_ADD,
            finished.event().as_raw_fd(),
            edges,
        )?;
        Ok(Self {
            epoll,
            workers: Workers::new(finished),
            begun: RefCell::default(),
            waiting: RefCell::default(),
            places: RefCell::default(),
            done: RefCell::default(),
            held: Cell::new(None),
            refusal,
        })
    }

    pub(super) fn fd(&self) -> BorrowedFd<'_> {
        self.epoll.as_fd()
    }

    /// The descriptors of a killed process are closed when its last thread has come back from its call.
    pub(super) fn hold(&self, file: BorrowedFd<'_>) -> io::Result<()> {
        self.held.set(Some(file.try_clone_to_owned()?));
        Ok(())
    }

    pub(super) fn begin(&self, user_data: u64, action: &mut Action) {
        match Way::of(action) {
            Way::Blocking(call) => self.workers.begin(user_data, call),
            Way::Try(awaited) => self.begun.borrow_mut().push((user_data, awaited)),
            Way::Wait(awaited) => self.wait_for(user_data, awaited),
        }
    }

    /// What a thread works on is not cancelled.
    pub(super) fn cancel(&self, user_data: u64) {
        self.try_begun();
        let place = self.places.borrow().get(&user_data).copied();
        let Some(fd) = place else { return };
        if !self.settle(fd, |id, _| (id == user_data).then_some(-libc::ECANCELED)) {
            // it may live on in another thread, and its number come to mean another socket
            drop(sys::epoll_change(self.fd(), libc::EPOLL_CTL_DEL, fd, 0));
        }
    }

    /// Carries out what can be, and sleeps when completions are wanted and none is there.
    pub(super) fn submit(&self, want: usize, timeout: Option<Duration>) {
        self.try_begun();
        let has_any = !self.done.borrow().is_empty() || self.workers.has_result();
        let sleeps = want > 0 && !has_any && self.workers.finished.fall_asleep();
        let timeout = if sleeps {
            timeout
        } else {
            Some(Duration::ZERO)
        };
        sys::epoll_wait(self.fd(), timeout, |fd, events| {
            let attempt = |_, it: &Awaited| {
                (events & (it.events | OVER) != 0)
                    .then(|| it.attempt())
                    .flatten()
            };
            if self.settle(fd, attempt) {
                self.arm(fd);
            }
        });
        self.workers.finished.wake_up();
    }

    pub(super) fn take_completions(&self, batch: &mut Vec<(u64, Completion)>) {
        let mut done = self.done.borrow_mut();
        let all = std::iter::from_fn(|| self.workers.take_result()).chain(done.drain(..));
        batch.extend(all.map(|(user_data, result)| (user_data, Completion { result, flags: 0 })));
    }

    fn try_begun(&self) {
        for (user_data, awaited) in self.begun.borrow_mut().drain(..) {
            match awaited.attempt() {
                Some(result) => self.done.borrow_mut().push((user_data, result)),
                None => self.wait_for(user_data, awaited),
            }
        }
    }

    fn wait_for(&self, user_data: u64, awaited: Awaited) {
        self.places.borrow_mut().insert(user_data, awaited.fd);
        self.waiting
            .borrow_mut()
            .entry(awaited.fd)
            .or_default()
            .push((user_data, awaited));
        self.arm(awaited.fd);
    }

    /// Asks for one event of those that the descriptor's operations wait for.
    fn arm(&self, fd: RawFd) {
        let once = libc::EPOLLONESHOT as u32;
        let events = self.waiting.borrow()[&fd]
            .iter()
            .fold(once, |all, (_, it)| all | it.events);
        let change = |how| sys::epoll_change(self.fd(), how, fd, events);
        if let Err(error) = change(libc::EPOLL_CTL_MOD).or_else(|_| change(libc::EPOLL_CTL_ADD)) {
            self.settle(fd, |_, _| Some(-error.raw_os_error().unwrap_or(libc::EIO)));
        }
    }

    /// Completes the operations of a descriptor that `result` has one for; whether others are left.
    fn settle(&self, fd: RawFd, result: impl Fn(u64, &Awaited) -> Option<i32>) -> bool {
        let mut waiting = self.waiting.borrow_mut();
        let Some(operations) = waiting.get_mut(&fd) else {
            return false;
        };
        operations.retain(|(user_data, awaited)| {
            let Some(result) = result(*user_data, awaited) else {
                return true;
            };
            self.places.borrow_mut().remove(user_data);
            self.done.borrow_mut().push((*user_data, result));
            false
        });
        !operations.is_empty()
    }
}
