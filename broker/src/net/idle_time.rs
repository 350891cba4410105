#![expect(unsafe_code, reason = "TCP_INFO has no safe interface in std")]
//! The idle time and the state of a TCP connection. Shell.
//!
//! The kernel tracks it, so the request path needs no timestamps, and a client that slowly reads one large response
//! counts as active.

use std::io;
use std::mem::{MaybeUninit, size_of};
use std::net::TcpStream;
use std::os::fd::AsRawFd;
use std::time::Duration;

/// Returns the time since data was last received, or sent to a peer that still acknowledges it.
///
/// # Errors
/// `getsockopt` failed.
pub(crate) fn idle_time(stream: &TcpStream) -> io::Result<Duration> {
    let info = tcp_info(stream)?;
    let mut sent = info.tcpi_last_data_sent;
    if info.tcpi_retransmits > 0 {
        // Retransmissions to a peer that has vanished do not count as activity.
        sent = sent.max(info.tcpi_last_ack_recv);
    }
    let millis = sent.min(info.tcpi_last_data_recv);
    Ok(Duration::from_millis(millis.into()))
}

/// Whether the peer has closed or reset the connection, even if bytes that it sent before are still unread.
pub(super) fn is_closed_by_peer(stream: &TcpStream) -> bool {
    const TCP_ESTABLISHED: u8 = 1;
    tcp_info(stream).is_ok_and(|info| info.tcpi_state != TCP_ESTABLISHED)
}

fn tcp_info(stream: &TcpStream) -> io::Result<libc::tcp_info> {
    let mut info = MaybeUninit::<libc::tcp_info>::zeroed();
    #[expect(clippy::cast_possible_truncation, reason = "a few hundred bytes")]
    let mut len = size_of::<libc::tcp_info>() as libc::socklen_t;
    // SAFETY: `info` is writable for `len` bytes.
    let result = unsafe {
        libc::getsockopt(
            stream.as_raw_fd(),
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            info.as_mut_ptr().cast(),
            &raw mut len,
        )
    };
    if result != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: all fields are integers, and zero where the kernel wrote nothing.
    Ok(unsafe { info.assume_init() })
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use runtime::clock;

    use super::*;

    /// The kernel counts in ticks of its own.
    const TICK: Duration = Duration::from_millis(20);

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the kernel's clock has to move")]
    fn traffic_in_either_direction_resets_the_idle_time() {
        let pause = Duration::from_millis(200);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut served, _) = listener.accept().unwrap();
        std::thread::sleep(pause);
        assert!(idle_time(&served).unwrap() + TICK >= pause);
        let start = clock::monotonic();
        client.write_all(b"in").unwrap();
        served.read_exact(&mut [0; 2]).unwrap();
        assert!(idle_time(&served).unwrap() <= clock::monotonic() - start + TICK);
        std::thread::sleep(pause);
        let start = clock::monotonic();
        served.write_all(b"out").unwrap();
        client.read_exact(&mut [0; 3]).unwrap();
        assert!(idle_time(&served).unwrap() <= clock::monotonic() - start + TICK);
    }
}
