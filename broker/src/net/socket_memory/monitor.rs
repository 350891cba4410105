//! The thread that measures the sockets, limits their receive buffers, and resets the largest near the cgroup's limit.
//! Shell. It is no task of the shards, because sockets can fill a cgroup within a few turns of a saturated shard.
//!
//! It works from when requests wait for memory or the kernel reports much socket memory, until the queues have drained.

use std::cmp::Reverse;
use std::io;
use std::os::fd::BorrowedFd;
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use config::Settings;
use host::logging::line_limit::LineLimit;
use host::memory;
use runtime::clock;

use super::registry::{self, ListedSocket, ReceiveBuffer};
use super::rules::{Held, SocketBudget, is_large};
use super::{log_failure, options};
use crate::net::close_log;

pub(super) const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// The pause after a check is this multiple of its duration, so that many connections cost about 6 % of one core.
const PAUSE_FACTOR: u32 = 16;
/// A limited buffer with a backlog is full and cannot grow, so this many checks reuse its measurement.
const REUSING_CHECKS: u8 = 8;

static THREAD: OnceLock<Thread> = OnceLock::new();
static LIMIT_LINES: LineLimit = LineLimit::per_period(1, 60);

struct Monitor {
    budget: SocketBudget,
    /// The largest explicit size of a receive buffer. Without it, no buffer is limited.
    explicit_bytes_max: Option<usize>,
    /// Each with its bytes at the last check.
    sockets: Vec<(Arc<ListedSocket>, usize)>,
}

/// Starts the thread, which runs until the process ends. Returns the function to call after each sample of the memory.
pub(crate) fn start(settings: &Settings) -> io::Result<impl Fn() + Send + use<>> {
    let budget = SocketBudget::new(settings.limits.memory_bytes, settings.shards as usize);
    let is_configured = settings.sockets.receive_buffer_bytes.is_some();
    let monitor = Monitor {
        budget,
        explicit_bytes_max: options::explicit_bytes_max()
            .ok()
            .filter(|_| !is_configured),
        sockets: Vec::new(),
    };
    let builder = thread::Builder::new().name("sockets".into());
    let started = builder.spawn(|| monitor.run())?;
    THREAD.get_or_init(|| started.thread().clone());
    Ok(move || {
        if memory::system_socket_bytes() > budget.bytes / 2 {
            wake();
        }
    })
}

pub(super) fn wake() {
    if let Some(thread) = THREAD.get() {
        thread.unpark();
    }
}

impl Monitor {
    fn run(mut self) {
        let mut has_backlog = false;
        loop {
            if !has_backlog {
                thread::park();
            }
            let began = clock::monotonic();
            let held = self.measure();
            has_backlog = self.resize_all(held);
            let pause = clock::monotonic().saturating_sub(began) * PAUSE_FACTOR;
            if let surplus @ 1.. = self.budget.surplus(held, memory::socket_room()) {
                self.close_largest(surplus);
            }
            #[expect(clippy::disallowed_methods, reason = "this thread has no tasks")]
            thread::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }

    fn measure(&mut self) -> Held {
        self.sockets
            .extend(registry::take_new().map(|socket| (socket, 0)));
        self.sockets.retain_mut(|(socket, bytes)| {
            let measured = socket.with(measure);
            *bytes = measured.unwrap_or(0);
            measured.is_some()
        });
        Held {
            of_broker: self.sockets.iter().map(|(_, bytes)| bytes).sum(),
            of_system: memory::system_socket_bytes(),
        }
    }

    /// Returns whether a socket has a large queue or a limited buffer.
    fn resize_all(&self, held: Held) -> bool {
        let limit = self
            .explicit_bytes_max
            .filter(|_| held.of_broker > self.budget.bytes);
        if limit.is_some() && LIMIT_LINES.try_acquire_line(clock::monotonic().as_secs()) {
            tracing::info!(
                queued_bytes = held.of_broker,
                "sockets exceed their budget, so receive buffers are limited for clients that send faster than they are served; see millrace.memory.bytes"
            );
        }
        let mut has_backlog = false;
        for (socket, _) in &self.sockets {
            socket.with(|socket, buffer| {
                log_failure(resize(socket, buffer, limit));
                has_backlog |= is_large(buffer.queues.received) || buffer.is_limited;
            });
        }
        has_backlog
    }

    /// Buffers may have grown before the shortage, and even the smallest add up. A client reconnects with a small one and
    /// retries, whereas a kill would stop all clients.
    fn close_largest(&mut self, mut surplus: usize) {
        self.sockets
            .sort_unstable_by_key(|(_, bytes)| Reverse(*bytes));
        for (socket, bytes) in &self.sockets {
            if surplus == 0 || !is_large(*bytes) {
                break;
            }
            surplus = surplus.saturating_sub(*bytes);
            socket.with(|socket, buffer| {
                *buffer = ReceiveBuffer::default();
                log_failure(options::reset(socket));
            });
            close_log::closed(
                socket.peer,
                &"socket buffers exhaust the memory of the cgroup; raise its limit, or lower max.connections",
            );
        }
    }
}

/// Returns the bytes of a socket, and records whether it has a backlog.
fn measure(socket: BorrowedFd<'_>, buffer: &mut ReceiveBuffer) -> usize {
    if buffer.reuses > 0 {
        buffer.reuses -= 1;
        return buffer.queues.total;
    }
    buffer.queues = options::queues(socket).unwrap_or_default();
    let position = is_large(buffer.queues.received).then(|| options::position(socket));
    buffer.backlog = buffer.backlog.after(position.and_then(Result::ok));
    if buffer.backlog.has_backlog() && buffer.is_limited {
        buffer.reuses = REUSING_CHECKS;
    }
    buffer.queues.total
}

/// `limit` is the largest explicit size, while the sockets exceed their budget.
fn resize(
    socket: BorrowedFd<'_>,
    buffer: &mut ReceiveBuffer,
    limit: Option<usize>,
) -> io::Result<()> {
    if buffer.backlog.has_ended() && std::mem::take(&mut buffer.is_limited) {
        return options::resume_growth(socket);
    }
    if let Some(limit) = limit
        && buffer.backlog.has_backlog()
        && !buffer.is_limited
    {
        buffer.is_limited = options::stop_growth(socket, limit)?;
    }
    Ok(())
}
