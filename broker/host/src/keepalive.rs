//! Makes the kernel end a connection between two nodes within seconds when its packets no longer arrive, as after a
//! firewall has lost its state. The kernel of a node that is only slow or paused still acknowledges them. Shell.

use std::io;
use std::net::TcpStream;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};

/// Less than half of the default `broker.session.timeout.ms`, so that a second connection can still keep the session.
const DEAD_AFTER: Duration = Duration::from_secs(4);
const PROBE_AFTER: Duration = Duration::from_secs(2);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBES: u32 = 2;

/// Ends the connection whether it is idle or a request is unacknowledged.
///
/// # Errors
/// As setsockopt(2).
pub fn for_connecting_node(stream: &TcpStream) -> io::Result<()> {
    for_accepting_node(stream)?;
    SockRef::from(stream).set_tcp_user_timeout(Some(DEAD_AFTER))
}

/// Ends the connection if it is idle. A timeout for sent data would also end that of a busy follower, whose receive window
/// is closed while it does not read a large response.
///
/// # Errors
/// As setsockopt(2).
pub fn for_accepting_node(stream: &TcpStream) -> io::Result<()> {
    let keepalive = TcpKeepalive::new()
        .with_time(PROBE_AFTER)
        .with_interval(PROBE_INTERVAL)
        .with_retries(PROBES);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}
