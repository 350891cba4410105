//! The plain system calls that the ring needs beside its own.
#![expect(unsafe_code, reason = "calls into libc")]

use std::io::{self, IoSlice};
use std::mem::{ManuallyDrop, MaybeUninit};
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::time::Duration;

use crate::extent::ExtentWriter;

/// `fcntl`: sets the signal that reports a broken lease. The libc crate lacks it.
const F_SETSIG: i32 = 10;

/// Turns a system call's -1 into the error behind it.
fn check(result: isize) -> io::Result<usize> {
    usize::try_from(result).map_err(|_| io::Error::last_os_error())
}

pub(super) fn limit(resource: libc::__rlimit_resource_t) -> u64 {
    let mut limit = libc::rlimit {
        rlim_cur: 0,
        rlim_max: 0,
    };
    // SAFETY: `limit` is a valid place to write to.
    unsafe { libc::getrlimit(resource, &raw mut limit) };
    limit.rlim_cur
}

/// In blocking mode: a ring read of a non-blocking one returns EAGAIN instead of waiting.
pub(super) fn eventfd() -> io::Result<OwnedFd> {
    // SAFETY: no pointers.
    let fd = unsafe { libc::eventfd(0, libc::EFD_CLOEXEC) };
    check(fd as isize)?;
    Ok(own(fd))
}

/// Takes over a descriptor that the kernel just gave to this process.
pub(super) fn own(fd: i32) -> OwnedFd {
    // SAFETY: the caller got it from the kernel and hands it over.
    unsafe { OwnedFd::from_raw_fd(fd) }
}

/// Does a plain call with a file.
pub(super) fn with_std<T>(
    file: &super::File,
    call: impl FnOnce(&std::fs::File) -> io::Result<T>,
) -> io::Result<T> {
    let fd = file.descriptor().ok_or(io::ErrorKind::Unsupported)?;
    // SAFETY: the descriptor is open during the call, and is not closed here.
    let file = ManuallyDrop::new(unsafe { std::fs::File::from_raw_fd(fd.as_raw_fd()) });
    call(&file)
}

pub(super) fn sync_file_system(fd: BorrowedFd<'_>) -> io::Result<()> {
    // SAFETY: no pointers.
    check(unsafe { libc::syncfs(fd.as_raw_fd()) } as isize).map(drop)
}

/// Whether no other descriptor has the file open. Only then does the kernel grant a lease on it.
pub(super) fn is_open_once(fd: BorrowedFd<'_>) -> bool {
    let call = |command, argument: i32| {
        // SAFETY: no pointers.
        unsafe { libc::fcntl(fd.as_raw_fd(), command, argument) == 0 }
    };
    // If the file is opened before the lease is released, the kernel sends a signal, so choose one
    // that is ignored.
    call(F_SETSIG, libc::SIGURG)
        && call(libc::F_SETLEASE, libc::F_WRLCK)
        && call(libc::F_SETLEASE, libc::F_UNLCK)
}

/// A stream socket, in non-blocking mode.
pub(super) fn stream_socket(family: i32) -> io::Result<OwnedFd> {
    let kind = libc::SOCK_STREAM | libc::SOCK_NONBLOCK | libc::SOCK_CLOEXEC;
    // SAFETY: no pointers.
    let fd = unsafe { libc::socket(family, kind, 0) };
    check(fd as isize)?;
    Ok(own(fd))
}

/// Receives what is there, without waiting.
pub(super) fn receive_now(fd: BorrowedFd<'_>, into: &mut [u8]) -> io::Result<usize> {
    let start = into.as_mut_ptr().cast();
    let len = into.len();
    // SAFETY: `into` is writable for `len` bytes.
    check(unsafe { libc::recv(fd.as_raw_fd(), start, len, libc::MSG_DONTWAIT) })
}

/// Sends what the socket takes, without waiting.
pub(super) fn send_now(fd: BorrowedFd<'_>, parts: &[IoSlice<'_>], more: bool) -> io::Result<usize> {
    // SAFETY: zeros are a message without address, data and control data.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    message.msg_iov = parts.as_ptr().cast_mut().cast();
    message.msg_iovlen = parts.len();
    let flags = libc::MSG_DONTWAIT | libc::MSG_NOSIGNAL | if more { libc::MSG_MORE } else { 0 };
    // SAFETY: an `IoSlice` has the layout of an `iovec`, and the kernel only reads them.
    check(unsafe { libc::sendmsg(fd.as_raw_fd(), &raw const message, flags) })
}

/// Reads into the spare part of the extent as far as the page cache has the bytes.
pub(super) fn read_cached(
    fd: BorrowedFd<'_>,
    into: &mut ExtentWriter,
    len: usize,
    position: u64,
) -> io::Result<usize> {
    let position = i64::try_from(position).map_err(io::Error::other)?;
    let spare = libc::iovec {
        iov_base: into.spare().cast(),
        iov_len: len.min(into.remaining()),
    };
    // SAFETY: the vector describes memory that only this writer may access.
    check(unsafe {
        libc::preadv2(
            fd.as_raw_fd(),
            &raw const spare,
            1,
            position,
            libc::RWF_NOWAIT,
        )
    })
}

/// `sendfile` on a non-blocking socket.
pub(super) fn send_file(
    socket: BorrowedFd<'_>,
    file: BorrowedFd<'_>,
    position: u64,
    bytes: usize,
) -> io::Result<usize> {
    let mut offset = i64::try_from(position).map_err(io::Error::other)?;
    let to = socket.as_raw_fd();
    let from = file.as_raw_fd();
    // SAFETY: `offset` is a valid place to read and write.
    check(unsafe { libc::sendfile(to, from, &raw mut offset, bytes) })
}

/// The address in the form that `connect` takes, and its length.
#[expect(
    clippy::cast_possible_truncation,
    reason = "small constants of the C interface"
)]
pub(super) fn socket_address(
    address: &std::net::SocketAddr,
) -> (libc::sockaddr_storage, libc::socklen_t) {
    let mut storage = MaybeUninit::<libc::sockaddr_storage>::zeroed();
    let len = match address {
        std::net::SocketAddr::V4(v4) => {
            let raw = libc::sockaddr_in {
                sin_family: libc::AF_INET as libc::sa_family_t,
                sin_port: v4.port().to_be(),
                sin_addr: libc::in_addr {
                    s_addr: u32::from_ne_bytes(v4.ip().octets()),
                },
                sin_zero: [0; 8],
            };
            // SAFETY: the storage is large enough and aligned for every kind of address.
            unsafe { storage.as_mut_ptr().cast::<libc::sockaddr_in>().write(raw) };
            size_of::<libc::sockaddr_in>()
        }
        std::net::SocketAddr::V6(v6) => {
            let raw = libc::sockaddr_in6 {
                sin6_family: libc::AF_INET6 as libc::sa_family_t,
                sin6_port: v6.port().to_be(),
                sin6_flowinfo: v6.flowinfo(),
                sin6_addr: libc::in6_addr {
                    s6_addr: v6.ip().octets(),
                },
                sin6_scope_id: v6.scope_id(),
            };
            // SAFETY: as above.
            unsafe { storage.as_mut_ptr().cast::<libc::sockaddr_in6>().write(raw) };
            size_of::<libc::sockaddr_in6>()
        }
    };
    // SAFETY: zeroed, which is a valid value, and partly overwritten.
    let storage = unsafe { storage.assume_init() };
    (storage, len as libc::socklen_t)
}

pub(super) fn epoll() -> io::Result<OwnedFd> {
    // SAFETY: no pointers.
    let fd = unsafe { libc::epoll_create1(libc::EPOLL_CLOEXEC) };
    check(fd as isize)?;
    Ok(own(fd))
}

pub(super) fn epoll_change(
    epoll: BorrowedFd<'_>,
    how: i32,
    fd: i32,
    events: u32,
) -> io::Result<()> {
    let mut event = libc::epoll_event {
        events,
        u64: fd.cast_unsigned().into(),
    };
    // SAFETY: `event` is valid during the call.
    check(unsafe { libc::epoll_ctl(epoll.as_raw_fd(), how, fd, &raw mut event) } as isize).map(drop)
}

/// Calls `ready` with each descriptor that has events, and with those. A signal ends the wait.
pub(super) fn epoll_wait(
    epoll: BorrowedFd<'_>,
    timeout: Option<Duration>,
    mut ready: impl FnMut(i32, u32),
) {
    const EVENTS_MAX: u8 = 128;
    let fd = epoll.as_raw_fd();
    let mut millis = timeout.map_or(-1, |time| {
        i32::try_from(time.as_micros().div_ceil(1000)).unwrap_or(i32::MAX)
    });
    // epoll counts in milliseconds, which is too coarse for a short wait
    if let (Some(time), 1..=5) = (timeout, millis) {
        let mut polled = libc::pollfd {
            fd,
            events: libc::POLLIN,
            revents: 0,
        };
        let time = libc::timespec {
            tv_sec: 0,
            tv_nsec: time.subsec_nanos().into(),
        };
        // SAFETY: both are valid during the call.
        unsafe { libc::ppoll(&raw mut polled, 1, &raw const time, std::ptr::null()) };
        millis = 0;
    }
    let mut events = [libc::epoll_event { events: 0, u64: 0 }; EVENTS_MAX as usize];
    // SAFETY: there is room for so many.
    let count = unsafe { libc::epoll_wait(fd, events.as_mut_ptr(), EVENTS_MAX.into(), millis) };
    for event in &events[..usize::try_from(count).unwrap_or(0)] {
        ready(i32::try_from(event.u64).unwrap_or(-1), event.events);
    }
}

/// Lets this thread run on every core of the process, although a pinned shard may have started it. A failure only
/// makes it slower.
pub(crate) fn reset_thread_affinity() {
    let mut cores = MaybeUninit::<libc::cpu_set_t>::zeroed();
    let bytes = size_of::<libc::cpu_set_t>();
    // SAFETY: `cores` has so many bytes.
    if unsafe {
        libc::sched_getaffinity(std::process::id().cast_signed(), bytes, cores.as_mut_ptr())
    } == 0
    {
        // SAFETY: as above.
        unsafe { libc::sched_setaffinity(0, bytes, cores.as_ptr()) };
    }
}
