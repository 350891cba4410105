//! Log lines about connections that the broker closed: a few a second, and how many more there
//! were. A client that sends garbage as fast as it can must not fill the disk with its closes. Shell.

use std::fmt::Display;
use std::net::SocketAddr;

use runtime::clock;

use crate::logging::line_limit::LineLimit;
use crate::security::audit::one_line;

/// Lines in one second; the rest is counted.
const LINES_A_SECOND_MAX: u64 = 10;

static CLOSES: LineLimit = LineLimit::new(LINES_A_SECOND_MAX);

/// Says that a connection was closed by us, and why; or counts it for [`sum_up`].
pub(crate) fn closed(peer: SocketAddr, reason: &dyn Display) {
    if CLOSES.takes_line(clock::monotonic().as_secs()) {
        sum_up();
        tracing::warn!(%peer, "connection closed: {}", one_line(reason));
    }
}

/// Tells how many closes had no line of their own.
pub(crate) fn sum_up() {
    let count = CLOSES.take_untold();
    if count > 0 {
        tracing::warn!("{count} more connections closed, for reasons such as those told");
    }
}
