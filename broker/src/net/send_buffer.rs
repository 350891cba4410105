//! The kernel's send buffer of a follower's connection, which limits the bytes in flight in one round trip. Shell.
//!
//! The kernel grows a buffer by itself up to the maximum of `net.ipv4.tcp_wmem`. An explicit size turns that off and
//! is limited by `net.core.wmem_max`, so it is set only where that allows more.

use std::net::TcpStream;

use socket2::SockRef;

/// The kernel doubles an explicit size, to allow for its own overhead.
pub(super) const KERNEL_FACTOR: usize = 2;
/// The size of the largest fetch that a follower sends by default.
const BYTES_MAX: usize = 32 << 20;

pub(super) fn enlarge(stream: &TcpStream) {
    let limits =
        last_number("/proc/sys/net/ipv4/tcp_wmem").zip(last_number("/proc/sys/net/core/wmem_max"));
    let size = limits.and_then(|(automatic, explicit)| larger_size(automatic, explicit));
    if let Some(bytes) = size
        && let Err(error) = SockRef::from(stream).set_send_buffer_size(bytes)
    {
        tracing::debug!(%error, "cannot enlarge the send buffer of a follower's connection");
    }
}

fn last_number(path: &str) -> Option<usize> {
    let text = std::fs::read_to_string(path).ok()?;
    text.split_whitespace().last()?.parse().ok()
}

fn larger_size(automatic_max: usize, explicit_max: usize) -> Option<usize> {
    let bytes = explicit_max.min(BYTES_MAX);
    (KERNEL_FACTOR * bytes > automatic_max).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_is_set_only_if_it_exceeds_the_automatic_one() {
        assert_eq!(larger_size(4 << 20, 212_992), None);
        assert_eq!(larger_size(4 << 20, 4 << 20), Some(4 << 20));
        assert_eq!(larger_size(4 << 20, 1 << 30), Some(BYTES_MAX));
        assert_eq!(larger_size(1 << 30, 1 << 30), None);
    }
}
