//! An operation as a plain system call. Like a submission entry, a call points into memory that the operation's slot owns
//! until it has completed.
#![expect(unsafe_code, reason = "calls into libc")]

use std::io;
use std::os::fd::{AsRawFd as _, RawFd};

use libc::c_long;

use super::Share;
use crate::ring::action::{Action, FileAction, PathAction, SocketAction};

pub(super) const READABLE: u32 = libc::EPOLLIN as u32;
const WRITABLE: u32 = libc::EPOLLOUT as u32;

/// A system call with its arguments.
#[derive(Debug, Clone, Copy)]
pub(super) struct Call {
    number: c_long,
    arguments: [usize; 6],
}

/// How an operation is carried out.
pub(super) enum Strategy {
    /// On a worker thread, because it blocks.
    Blocking(Call, Share),
    /// At once, and again when the descriptor is ready.
    Try(Awaited),
    /// When the descriptor is ready.
    Wait(Awaited),
}

/// What waits for a descriptor.
#[derive(Debug, Clone, Copy)]
pub(super) struct Awaited {
    pub(super) fd: RawFd,
    pub(super) events: u32,
    /// `None` if the operation only waits for readiness.
    call: Option<Call>,
}

impl Call {
    fn new(number: c_long, given: &[usize]) -> Self {
        let mut arguments = [0; 6];
        arguments[..given.len()].copy_from_slice(given);
        Self { number, arguments }
    }

    /// The result as io_uring gives it: an error is its negative number.
    pub(super) fn make(&self) -> i32 {
        let [a, b, c, d, e, f] = self.arguments;
        loop {
            // SAFETY: what the arguments point to belongs to the operation's slot until this result is its completion.
            let result = unsafe { libc::syscall(self.number, a, b, c, d, e, f) };
            if result >= 0 {
                return i32::try_from(result).unwrap_or(i32::MAX); // Linux moves less than 2 GiB in one call
            }
            match io::Error::last_os_error().raw_os_error() {
                Some(libc::EINTR) => {}
                error => return -error.unwrap_or(libc::EIO),
            }
        }
    }
}

impl Awaited {
    /// `None`: the descriptor is not ready.
    pub(super) fn attempt(&self) -> Option<i32> {
        let result = self.call.map_or(0, |call| call.make());
        (!matches!(-result, libc::EAGAIN | libc::EINPROGRESS | libc::EALREADY)).then_some(result)
    }
}

impl Strategy {
    pub(super) fn of(action: &mut Action) -> Self {
        match action {
            Action::Path(action) => Self::Blocking(of_path(action), share_of_path(action)),
            Action::File(action) => Self::Blocking(of_file(action), share_of_file(action)),
            Action::Socket(action) => of_socket(action),
            Action::ReadEvent { notifier, into } => {
                let fd = notifier.event().as_raw_fd();
                let call = Call::new(
                    libc::SYS_read,
                    &[int(fd), at(&raw mut **into), size_of::<u64>()],
                );
                Self::Wait(Awaited {
                    fd,
                    events: READABLE,
                    call: Some(call),
                })
            }
        }
    }
}

fn share_of_path(action: &PathAction) -> Share {
    let (PathAction::Open { path, .. }
    | PathAction::MakeDir { path }
    | PathAction::Rename { from: path, .. }
    | PathAction::Unlink { path, .. }) = action;
    Share::of(path)
}

fn share_of_file(action: &FileAction) -> Share {
    let (FileAction::Read { file, .. }
    | FileAction::Write { file, .. }
    | FileAction::Sync { file, .. }
    | FileAction::Allocate { file, .. }
    | FileAction::Truncate { file, .. }) = action;
    file.share
}

fn of_path(action: &PathAction) -> Call {
    let here = int(libc::AT_FDCWD);
    match action {
        PathAction::Open { path, flags, mode } => Call::new(
            libc::SYS_openat,
            &[here, at(path.as_ptr()), int(*flags), *mode as usize],
        ),
        PathAction::MakeDir { path } => {
            Call::new(libc::SYS_mkdirat, &[here, at(path.as_ptr()), 0o755])
        }
        PathAction::Rename { from, to } => Call::new(
            libc::SYS_renameat2,
            &[here, at(from.as_ptr()), here, at(to.as_ptr())],
        ),
        PathAction::Unlink { path, directory } => {
            let flags = if *directory { libc::AT_REMOVEDIR } else { 0 };
            Call::new(libc::SYS_unlinkat, &[here, at(path.as_ptr()), int(flags)])
        }
    }
}

fn of_file(action: &mut FileAction) -> Call {
    match action {
        FileAction::Read {
            file,
            into,
            len,
            position,
        } => Call::new(
            libc::SYS_pread64,
            &[
                int(file.raw().0),
                at(into.spare()),
                *len as usize,
                long(*position),
            ],
        ),
        FileAction::Write {
            file,
            from,
            position,
            flags,
        } => {
            let fd = int(file.raw().0);
            let left = from.left();
            Call::new(
                libc::SYS_pwritev2,
                &[
                    fd,
                    at(left.as_ptr()),
                    left.len(),
                    long(*position),
                    0,
                    int(*flags),
                ],
            )
        }
        FileAction::Sync { file, data_only } => {
            let number = if *data_only {
                libc::SYS_fdatasync
            } else {
                libc::SYS_fsync
            };
            Call::new(number, &[int(file.raw().0)])
        }
        FileAction::Allocate {
            file,
            position,
            bytes,
        } => Call::new(
            libc::SYS_fallocate,
            &[int(file.raw().0), 0, long(*position), long(*bytes)],
        ),
        FileAction::Truncate { file, len } => {
            Call::new(libc::SYS_ftruncate, &[int(file.raw().0), long(*len)])
        }
    }
}

fn of_socket(action: &mut SocketAction) -> Strategy {
    let tried = |fd: RawFd, events, number, [b, c, d]: [usize; 3]| {
        let call = Some(Call::new(number, &[int(fd), b, c, d]));
        Strategy::Try(Awaited { fd, events, call })
    };
    match action {
        SocketAction::Accept { listener } => {
            let flags = int(libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC);
            tried(listener.raw().0, READABLE, libc::SYS_accept4, [0, 0, flags])
        }
        // Calling connect again returns the result of the first call.
        SocketAction::Connect { socket, address } => {
            let to = [at(&raw const address.storage), address.len as usize, 0];
            tried(socket.raw().0, WRITABLE, libc::SYS_connect, to)
        }
        SocketAction::ReceiveInto { socket, into, len } => {
            let into = [at(into.spare()), *len as usize, 0];
            tried(socket.raw().0, READABLE, libc::SYS_recvfrom, into)
        }
        SocketAction::Send { socket, from, more } => {
            let vectors = from.parts.left();
            from.header.msg_iov = vectors.as_mut_ptr();
            from.header.msg_iovlen = vectors.len();
            let flags = libc::MSG_NOSIGNAL | if *more { libc::MSG_MORE } else { 0 };
            let message = [at(&raw const from.header), int(flags), 0];
            tried(socket.raw().0, WRITABLE, libc::SYS_sendmsg, message)
        }
        SocketAction::Poll { socket, events } => Strategy::Wait(Awaited {
            fd: socket.raw().0,
            events: *events,
            call: None,
        }),
        SocketAction::SendBuffer { .. } => unreachable!("a buffer is sent at once"),
        SocketAction::ReceiveMany { .. } | SocketAction::ReceiveOnce { .. } => {
            unreachable!("there are no provided buffers")
        }
    }
}

fn int(value: i32) -> usize {
    (value as isize).cast_unsigned()
}

fn long(value: u64) -> usize {
    usize::from_ne_bytes(value.to_ne_bytes())
}

fn at<T>(pointer: *const T) -> usize {
    pointer.expose_provenance()
}
