//! Bounds the kernel's socket buffers, which cgroup v2 charges to the broker. Shell; `rules` has the sizes.
//!
//! Backpressure moves requests into the receive queues. A shard measures its sockets from when requests wait for memory or
//! the kernel reports much socket memory, until its queues have drained. Followers and controllers are exempt.

mod options;
mod rules;

use std::cell::Cell;
use std::cmp::Reverse;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use config::Settings;
use futures_lite::future;
use host::logging::line_limit::LineLimit;
use host::memory;
use runtime::event::Event;
use runtime::{clock, tasks};
use socket2::SockRef;

use self::options::Queues;
pub(super) use self::rules::UNSENT_BYTES_MAX;
use self::rules::{BacklogHistory, Held, SocketBudget, is_large};
use super::close_log;
use super::connection::Connection;
use super::request_class::RequestClass;
use crate::shard::Shard;

const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The pause after a check is this multiple of its duration, so that many connections cost the shard about 3 % of its time.
const PAUSE_FACTOR: u32 = 32;
/// A limited buffer with a backlog is full and cannot grow, so this many checks reuse its measurement.
const REUSING_CHECKS: u8 = 8;

/// Their system calls take about a millisecond.
const SOCKETS_PER_TURN: usize = 500;

static LIMIT_LINES: LineLimit = LineLimit::per_period(1, 60);

/// The state of a shard.
pub(crate) struct SocketMemory {
    budget: SocketBudget,
    unsent_bytes: Cell<u32>,
    check_needed: Event,
}

/// The state of a connection.
#[derive(Default)]
pub(super) struct SocketBuffers {
    /// `None` until this shard has set it.
    unsent_bytes: Cell<Option<u32>>,
    backlog: Cell<BacklogHistory>,
    is_limited: Cell<bool>,
    /// The last measurement, and how many more checks reuse it.
    measured: Cell<(Queues, u8)>,
}

impl SocketMemory {
    pub(super) fn new(settings: &Settings, shards: usize) -> Self {
        Self {
            budget: SocketBudget::new(settings.limits.memory_bytes, shards),
            unsent_bytes: Cell::new(UNSENT_BYTES_MAX),
            check_needed: Event::default(),
        }
    }

    /// Call this periodically.
    pub(crate) fn check_if_needed(&self) {
        if self.may_be_short() {
            self.check_needed.notify();
        }
    }

    fn may_be_short(&self) -> bool {
        memory::system_socket_bytes() > self.budget.bytes / 2
    }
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

/// Run this as a finisher: sockets can fill the cgroup in less time than a saturated shard takes to serve each of them once.
pub(crate) async fn run(shard: Rc<Shard>) {
    let (sockets, requests) = (
        &shard.clients.sockets,
        shard.clients.request_memory(RequestClass::Client),
    );
    let is_configured = shard.settings.sockets.receive_buffer_bytes.is_some();
    let explicit_bytes_max = options::explicit_bytes_max()
        .ok()
        .filter(|_| !is_configured);
    loop {
        future::or(
            requests.contended(),
            sockets.check_needed.until(|| sockets.may_be_short()),
        )
        .await;
        let mut goes_on = true;
        while goes_on {
            let began = clock::monotonic();
            goes_on = check(&shard, explicit_bytes_max).await;
            let pause = clock::monotonic().saturating_sub(began) * PAUSE_FACTOR;
            tasks::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
        memory::report_sockets(shard.index, 0);
    }
}

/// Returns whether a connection has a large queue or a limited buffer.
/// Without `explicit_bytes_max`, it limits no buffer.
async fn check(shard: &Shard, explicit_bytes_max: Option<usize>) -> bool {
    let budget = shard.clients.sockets.budget;
    let mut measured = measure(shard).await;
    let of_shard = measured.iter().map(|(_, queues)| queues.total).sum();
    let of_broker = memory::report_sockets(shard.index, of_shard);
    let limit = explicit_bytes_max.filter(|_| of_broker > budget.bytes);
    if limit.is_some() && LIMIT_LINES.try_acquire_line(clock::monotonic().as_secs()) {
        tracing::info!(
            queued_bytes = of_broker,
            "sockets exceed their budget, so receive buffers are limited for clients that send faster than they are served; see millrace.memory.bytes"
        );
    }
    for (connection, _) in &measured {
        log_failure(resize(connection, limit));
    }
    let held = Held {
        of_shard,
        of_broker,
        of_system: memory::system_socket_bytes(),
    };
    if let surplus @ 1.. = budget.surplus(held, memory::socket_room()) {
        close_largest(&mut measured, surplus);
    }
    measured.iter().any(|(connection, queues)| {
        is_large(queues.received) || connection.buffers.is_limited.get()
    })
}

async fn measure(shard: &Shard) -> Vec<(Rc<Connection>, Queues)> {
    let mut measured = Vec::new();
    let slots = shard.clients.connections.borrow().capacity();
    for slot in 0..slots {
        if (slot + 1).is_multiple_of(SOCKETS_PER_TURN) {
            tasks::yield_now().await;
        }
        if let Some(connection) = shard.clients.connections.borrow().get(slot)
            && !is_exempt(connection)
            && let Some(queues) = queues_of(connection)
        {
            measured.push((Rc::clone(connection), queues));
        }
    }
    measured
}

/// Also records whether the connection has a backlog.
fn queues_of(connection: &Connection) -> Option<Queues> {
    let (buffers, stream) = (&connection.buffers, connection.socket.stream()?);
    if let (queues, reuses @ 1..) = buffers.measured.get() {
        buffers.measured.set((queues, reuses - 1));
        return Some(queues);
    }
    let queues = options::queues(stream).ok()?;
    let position = is_large(queues.received).then(|| options::position(stream));
    let backlog = buffers.backlog.get().after(position.and_then(Result::ok));
    buffers.backlog.set(backlog);
    if backlog.has_backlog() && buffers.is_limited.get() {
        buffers.measured.set((queues, REUSING_CHECKS));
    }
    Some(queues)
}

/// `limit` is the largest explicit size, while the sockets exceed their budget.
fn resize(connection: &Connection, limit: Option<usize>) -> io::Result<()> {
    let buffers = &connection.buffers;
    let Some(stream) = connection.socket.stream() else {
        return Ok(());
    };
    let backlog = buffers.backlog.get();
    if backlog.has_ended() && buffers.is_limited.take() {
        return options::resume_growth(stream);
    }
    if let Some(limit) = limit
        && backlog.has_backlog()
        && !buffers.is_limited.get()
    {
        buffers.is_limited.set(options::stop_growth(stream, limit)?);
    }
    Ok(())
}

/// Buffers may have grown before the shortage, and even the smallest add up. A client reconnects with a small one and
/// retries, whereas a kill would stop all clients.
fn close_largest(measured: &mut [(Rc<Connection>, Queues)], mut surplus: usize) {
    measured.sort_unstable_by_key(|(_, queues)| Reverse(queues.total));
    for (connection, queues) in measured {
        if surplus == 0 || !is_large(queues.total) {
            break;
        }
        surplus = surplus.saturating_sub(queues.total);
        close_log::closed(
            connection.peer,
            &"socket buffers exhaust the memory of the cgroup; raise its limit, or lower max.connections",
        );
        connection.shut_down();
        connection.buffers.measured.take();
        log_failure(connection.socket.stream().map_or(Ok(()), options::reset));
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
