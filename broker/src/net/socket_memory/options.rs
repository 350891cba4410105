//! The socket options that measure and size the kernel's buffers. Shell.
#![expect(unsafe_code, reason = "these options have no safe interface")]

use std::io;
use std::net::Shutdown;
use std::os::fd::{AsFd as _, AsRawFd as _, BorrowedFd};
use std::sync::LazyLock;

use libc::{c_int, socklen_t};
use socket2::{Domain, SockRef, Socket, Type};

use super::rules::Position;
use crate::net::send_buffer::KERNEL_FACTOR;

const SO_MEMINFO: c_int = 55;
/// From Linux 5.14 on, this says which buffers the kernel must not resize.
const SO_BUF_LOCK: c_int = 72;
const RECEIVE_LOCK: c_int = 2;
/// More than the initial buffer, so that the rate can rise again.
const RESUMED_BYTES: c_int = 192 << 10;
const INT_BYTES: socklen_t = c_int::BITS / 8;

/// The memory of one socket in bytes, with the kernel's overhead.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Queues {
    pub(super) received: usize,
    /// Also has what is reserved, unsent or unacknowledged.
    pub(super) total: usize,
}

pub(super) fn queues(stream: BorrowedFd<'_>) -> io::Result<Queues> {
    let [received, _, _, _, reserved, sending] =
        get(stream, libc::SOL_SOCKET, SO_MEMINFO)?.map(|bytes: u32| bytes as usize);
    Ok(Queues {
        received,
        total: received + reserved + sending,
    })
}

pub(super) fn position(stream: BorrowedFd<'_>) -> io::Result<Position> {
    /// `tcpi_bytes_received` is the last of these. The C library's `tcp_info` ends before it.
    const TCP_INFO_WORDS: usize = 17;
    let unread = rustix::io::ioctl_fionread(stream)?;
    let [.., arrived] = get::<u64, TCP_INFO_WORDS>(stream, libc::IPPROTO_TCP, libc::TCP_INFO)?;
    Ok(Position { arrived, unread })
}

/// The largest receive buffer that a socket can be given. A container may not be able to read `net.core.rmem_max`.
pub(super) fn explicit_bytes_max() -> io::Result<usize> {
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.set_recv_buffer_size(c_int::MAX as usize)?;
    socket.recv_buffer_size()
}

/// Whether the kernel can stop the growth of a buffer, and resume it later.
pub(super) fn can_lock() -> bool {
    static CAN_LOCK: LazyLock<bool> = LazyLock::new(|| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None);
        socket.is_ok_and(|socket| {
            get::<c_int, 1>(socket.as_fd(), libc::SOL_SOCKET, SO_BUF_LOCK).is_ok()
        })
    });
    *CAN_LOCK
}

/// Keeps the receive buffer at its size. An older kernel needs an explicit size for that, and this returns false if the
/// buffer is too large for one.
pub(super) fn stop_growth(stream: BorrowedFd<'_>, explicit_bytes_max: usize) -> io::Result<bool> {
    if let Ok([locks]) = get::<c_int, 1>(stream, libc::SOL_SOCKET, SO_BUF_LOCK) {
        return set(stream, SO_BUF_LOCK, locks | RECEIVE_LOCK).map(|()| true);
    }
    let socket = SockRef::from(&stream);
    let bytes = socket.recv_buffer_size()?;
    if bytes > explicit_bytes_max {
        return Ok(false);
    }
    socket.set_recv_buffer_size(bytes.div_ceil(KERNEL_FACTOR))?;
    Ok(true)
}

/// Lets the kernel size the buffer again. An older kernel gets the largest explicit size instead.
pub(super) fn resume_growth(stream: BorrowedFd<'_>) -> io::Result<()> {
    let Ok([locks]) = get::<c_int, 1>(stream, libc::SOL_SOCKET, SO_BUF_LOCK) else {
        return SockRef::from(&stream).set_recv_buffer_size(c_int::MAX as usize);
    };
    set(stream, SO_BUF_LOCK, locks & !RECEIVE_LOCK)?;
    // The kernel enlarges a buffer only when the rate exceeds its former peak, or to fit the low-water mark.
    set(stream, libc::SO_RCVLOWAT, RESUMED_BYTES)?;
    set(stream, libc::SO_RCVLOWAT, 1)
}

/// Resets the connection, which frees both of its queues at once. After a shutdown the kernel would keep them.
pub(super) fn reset(stream: BorrowedFd<'_>) -> io::Result<()> {
    let unspecified = libc::sockaddr {
        sa_family: 0,
        sa_data: [0; 14],
    };
    let length = socklen_t::try_from(size_of_val(&unspecified)).map_err(io::Error::other)?;
    // SAFETY: `unspecified` is readable for `length` bytes.
    let result = unsafe { libc::connect(stream.as_raw_fd(), &raw const unspecified, length) };
    let reset = (result == 0)
        .then_some(())
        .ok_or_else(io::Error::last_os_error);
    // This wakes the connection's reader and writer, although it reports that the socket is not connected.
    drop(SockRef::from(&stream).shutdown(Shutdown::Both));
    reset
}

/// Reads the beginning of an option as integers.
fn get<T: Copy + From<u8>, const COUNT: usize>(
    stream: BorrowedFd<'_>,
    level: c_int,
    option: c_int,
) -> io::Result<[T; COUNT]> {
    let mut values = [T::from(0); COUNT];
    let mut length = socklen_t::try_from(size_of_val(&values)).map_err(io::Error::other)?;
    // SAFETY: `values` is writable for `length` bytes, and any bits are valid for an integer.
    let result = unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            level,
            option,
            values.as_mut_ptr().cast(),
            &raw mut length,
        )
    };
    (result == 0)
        .then_some(values)
        .ok_or_else(io::Error::last_os_error)
}

fn set(stream: BorrowedFd<'_>, option: c_int, value: c_int) -> io::Result<()> {
    // SAFETY: `value` is readable for `INT_BYTES`.
    let result = unsafe {
        libc::setsockopt(
            stream.as_raw_fd(),
            libc::SOL_SOCKET,
            option,
            (&raw const value).cast(),
            INT_BYTES,
        )
    };
    (result == 0)
        .then_some(())
        .ok_or_else(io::Error::last_os_error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_beyond_the_largest_explicit_size_stops_growing_if_the_kernel_can_lock_it() {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        let locks = || get::<c_int, 1>(socket.as_fd(), libc::SOL_SOCKET, SO_BUF_LOCK).ok();
        let bytes = socket.recv_buffer_size().unwrap();
        let is_stopped = stop_growth(socket.as_fd(), bytes - 1).unwrap();
        assert_eq!(is_stopped.then_some([RECEIVE_LOCK]), locks());
        assert_eq!(socket.recv_buffer_size().unwrap(), bytes);
    }
}
