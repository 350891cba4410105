//! Rate-limited logging of the connections that the broker closes: a few lines a second, then a count of the
//! suppressed ones. A client that floods the broker with garbage must not fill the disk with log lines. Shell.

use std::fmt::Display;
use std::net::SocketAddr;

use host::logging::line_limit::LineLimit;
use runtime::clock;
use security::audit::one_line;

/// The maximum number of lines a second. Further closes are only counted.
const LINES_A_SECOND_MAX: u64 = 10;

static CLOSES: LineLimit = LineLimit::new(LINES_A_SECOND_MAX);

/// Logs that the broker closed a connection and why, or counts it for [`log_suppressed`].
pub(crate) fn closed(peer: SocketAddr, reason: &dyn Display) {
    closed_client(peer, None, reason);
}

/// The same for a connection whose client id may be known.
pub(crate) fn closed_client(peer: SocketAddr, client_id: Option<&str>, reason: &dyn Display) {
    if CLOSES.try_acquire_line(clock::monotonic().as_secs()) {
        let suppressed_lines = CLOSES.take_suppressed();
        tracing::warn!(client_id, suppressed_lines, %peer, "connection closed: {}", one_line(reason));
    }
}

/// Logs the number of closes whose lines were suppressed.
pub(crate) fn log_suppressed() {
    if let Some(count) = CLOSES.take_suppressed() {
        tracing::warn!(suppressed_lines = count, "{count} more connections closed");
    }
}
