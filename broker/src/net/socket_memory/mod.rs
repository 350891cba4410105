//! Bounds the kernel's socket buffers, which cgroup v2 charges to the broker. Shell; `rules` has the sizes.
//!
//! A shard limits what its connections queue for sending, and lists their sockets in the `registry`. Backpressure moves
//! requests into the receive queues, which the `monitor` limits. Followers and controllers are exempt.

pub(crate) mod monitor;
mod options;
mod registry;
mod rules;

use std::cell::Cell;
use std::io;
use std::rc::Rc;

use config::Settings;
use runtime::tasks;
use socket2::SockRef;

use self::registry::Registration;
use self::rules::SocketBudget;
pub(super) use self::rules::UNSENT_BYTES_MAX;
use super::connection::Connection;
use super::request_class::RequestClass;
use crate::shard::Shard;

/// The state of a shard.
pub(crate) struct SocketMemory {
    budget: SocketBudget,
    unsent_bytes: Cell<u32>,
}

/// The state of a connection.
#[derive(Default)]
pub(super) struct SocketBuffers {
    /// `None` until this shard has set it.
    unsent_bytes: Cell<Option<u32>>,
    /// `None` if the connection is exempt.
    registration: Cell<Option<Registration>>,
}

impl SocketMemory {
    pub(super) fn new(settings: &Settings, shards: usize) -> Self {
        Self {
            budget: budget_of(settings, shards),
            unsent_bytes: Cell::new(UNSENT_BYTES_MAX),
        }
    }
}

fn budget_of(settings: &Settings, shards: usize) -> SocketBudget {
    let system_bytes = host::memory::bytes().unwrap_or(u64::MAX);
    SocketBudget::new(settings.limits.memory_bytes.min(system_bytes), shards)
}

/// Call this when the shard has listed a new connection.
pub(super) fn register(connection: &Connection) {
    connections_changed(&connection.shard);
    if !is_exempt(connection) {
        let is_limited = begins_limited(&connection.shard);
        let registration = Registration::new(&connection.socket, connection.peer, is_limited);
        connection.buffers.registration.set(registration);
    }
}

/// Whether the receive buffer of a new connection must not grow until the monitor has seen that it has no backlog. A buffer
/// can reach its largest size before the monitor's next check.
fn begins_limited(shard: &Shard) -> bool {
    let connections = shard.clients.connections.borrow().len();
    let could_fill_cgroup = host::memory::socket_room() < usize::MAX
        && !shard.clients.sockets.budget.fits_grown(connections)
        && options::can_lock();
    let is_automatic = shard.settings.sockets.receive_buffer_bytes.is_none();
    is_automatic && (monitor::is_short() || could_fill_cgroup)
}

pub(super) fn connections_changed(shard: &Shard) {
    let (sockets, count) = (
        &shard.clients.sockets,
        shard.clients.connections.borrow().len(),
    );
    sockets.unsent_bytes.set(sockets.budget.unsent_bytes(count));
}

/// Applies the shard's current limit before a response is sent, since queued bytes cannot be taken back.
pub(super) fn limit_unsent(connection: &Connection) {
    let bytes = if is_exempt(connection) {
        // A follower is known only from its first fetch on.
        connection.buffers.registration.set(None);
        UNSENT_BYTES_MAX
    } else {
        connection.shard.clients.sockets.unsent_bytes.get()
    };
    if connection.buffers.unsent_bytes.replace(Some(bytes)) != Some(bytes)
        && let Some(stream) = connection.socket.stream()
    {
        log_failure(SockRef::from(stream).set_tcp_notsent_lowat(bytes));
    }
}

/// Wakes the monitor while requests wait for memory, which is sooner than the kernel's figures show a backlog.
pub(crate) async fn report_backpressure(shard: Rc<Shard>) {
    let requests = shard.clients.request_memory(RequestClass::Client);
    loop {
        requests.contended().await;
        monitor::wake();
        tasks::sleep(monitor::PAUSE_MIN).await;
    }
}

fn is_exempt(connection: &Connection) -> bool {
    connection.is_controller_listener() || connection.affinity.borrow().is_some()
}

fn log_failure(result: io::Result<()>) {
    if let Err(error) = result {
        tracing::debug!(%error, "cannot change the buffers of a socket");
    }
}
