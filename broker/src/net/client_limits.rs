//! Applies the limits on the number and the creation rate of connections to one of a client. Shell; it runs on the
//! accepting shard.

use std::time::Duration;

use host::logging::line_limit::LineLimit;
use runtime::{clock, tasks};

use crate::net::uncounted::ConnectionId;
use crate::shard::Shard;
use crate::shard::connection_counts::LimitReached;

static WAIT_LINES: LineLimit = LineLimit::per_period(1, 60);

/// Why the connection of a client is closed.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(transparent)]
    Count(#[from] LimitReached),
    /// With the time for which the address stays over its quota.
    #[error("the connection_creation_rate of its address is reached")]
    AddressRate(Duration),
    #[error("max.connections or max.connection.creation.rate is reached, and it cannot wait")]
    CannotWait,
}

/// Charges the connection to the quota of its address, unless that is exceeded.
pub(super) fn charge_address(shard: &Shard, id: ConnectionId) -> Result<(), Refusal> {
    if shard.settings.listeners[id.listener].controller {
        return Ok(());
    }
    let quotas = &shard.image().client_quotas;
    let charged = (shard.clients.rates).admit(quotas, id.peer.ip(), clock::monotonic());
    charged.map_err(Refusal::AddressRate)
}

/// Counts the connection if no limit delays or refuses it. Otherwise it is charged to nothing.
pub(super) fn try_count(shard: &Shard, id: ConnectionId) -> bool {
    let clients = &shard.clients;
    let now = clock::monotonic();
    let is_within = clients.counts.check(id.peer.ip(), id.listener).is_ok()
        && !clients.rates.is_exceeded(id.listener, now)
        && charge_address(shard, id).is_ok();
    if is_within {
        // If this exceeds a rate, the next connection waits for it.
        clients.rates.accept_delay(id.listener, now);
    }
    is_within && clients.counts.count(id.peer.ip(), id.listener).is_ok()
}

/// Waits for the creation rates and for `max.connections`, and counts the connection. The connections of a listener must
/// call this one after another.
pub(super) async fn wait_and_count(shard: &Shard, id: ConnectionId) -> Result<(), Refusal> {
    let clients = &shard.clients;
    let pause = clients.rates.accept_delay(id.listener, clock::monotonic());
    if !pause.is_zero() {
        warn("max.connection.creation.rate is reached: new connections wait");
        tasks::sleep(pause).await;
    }
    loop {
        match clients.counts.count(id.peer.ip(), id.listener) {
            Err(LimitReached::Total) => {
                warn("max.connections is reached: new connections wait until others end");
                clients.counts.room(id.listener).await;
            }
            counted => return Ok(counted?),
        }
    }
}

fn warn(message: &str) {
    if WAIT_LINES.try_acquire_line(clock::monotonic().as_secs()) {
        tracing::warn!(suppressed_lines = WAIT_LINES.take_suppressed(), "{message}");
    }
}
