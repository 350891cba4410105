//! The thread that measures the sockets, limits their receive buffers, and resets the largest near the cgroup's limit.
//! Shell. It is no task of the shards, because sockets can fill a cgroup within a few turns of a saturated shard.
//!
//! It works from when requests wait for memory or the kernel reports much socket memory, until the queues have drained.

use std::cmp::Reverse;
use std::io;
use std::os::fd::BorrowedFd;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::thread::{self, Thread};
use std::time::Duration;

use config::Settings;
use host::logging::line_limit::LineLimit;
use host::memory;
use runtime::clock;

use super::options::Queues;
use super::registry::{self, ListedSocket, ReceiveBuffer};
use super::rules::{Held, SocketBudget, is_large};
use super::{budget_of, log_failure, options};
use crate::net::close_log;

pub(super) const PAUSE_MIN: Duration = Duration::from_millis(25);
const PAUSE_MAX: Duration = Duration::from_millis(500);
/// The pause after a check is this multiple of its duration, so that many connections cost about 6 % of one core.
/// It does not apply while the sockets take half of their room.
const PAUSE_FACTOR: u32 = 16;
/// A limited buffer with a backlog is full and cannot grow, so this many checks assume that it still has one.
const REUSING_CHECKS: u8 = 8;

/// A shortage begins with a reset, and ends when the sockets have been within their budget for this long. Meanwhile
/// connections are accepted one at a time and their buffers do not grow, or the same clients would fill the cgroup again.
const SHORTAGE_TIME: Duration = Duration::from_mins(1);

static IS_SHORT: AtomicBool = AtomicBool::new(false);
static IS_RESET_DUE: AtomicBool = AtomicBool::new(false);
static THREAD: OnceLock<Thread> = OnceLock::new();
static LIMIT_LINES: LineLimit = LineLimit::per_period(1, 60);

struct Monitor {
    budget: SocketBudget,
    /// The largest explicit size of a receive buffer. Without it, no buffer is limited.
    explicit_bytes_max: Option<usize>,
    /// Each with its queues at the last check.
    sockets: Vec<(Arc<ListedSocket>, Queues)>,
}

/// Starts the thread, which runs until the process ends. Returns the function to call after each sample of the memory.
pub(crate) fn start(settings: &Settings) -> io::Result<impl Fn() + Send + use<>> {
    let budget = budget_of(settings, settings.shards as usize);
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

/// Resets all connections but those of followers and controllers, also on a shard that is blocked.
pub(crate) fn reset_all() {
    IS_RESET_DUE.store(true, Relaxed);
    wake();
}

/// See [`SHORTAGE_TIME`].
pub(crate) fn is_short() -> bool {
    IS_SHORT.load(Relaxed)
}

/// Whether the clients that were reset would fill the cgroup again, if they all reconnected now.
pub(crate) fn is_crowded() -> bool {
    let room = memory::socket_room();
    memory::system_socket_bytes() > room - room / 4
}

impl Monitor {
    fn run(mut self) {
        let (mut has_backlog, mut short_until) = (false, Duration::ZERO);
        loop {
            if !has_backlog && !is_short() {
                thread::park();
            }
            let began = clock::monotonic();
            let held = self.measure();
            if IS_RESET_DUE.swap(false, Relaxed) {
                for (socket, _) in self.sockets.drain(..) {
                    socket.with(|socket, _| log_failure(options::reset(socket)));
                }
            }
            let room = memory::socket_room();
            if let surplus @ 1.. = self.budget.surplus(held, room) {
                short_until = began + SHORTAGE_TIME;
                IS_SHORT.store(true, Relaxed);
                self.close_largest(surplus);
            } else {
                if is_short() && held.of_broker > self.budget.bytes {
                    short_until = began + SHORTAGE_TIME;
                }
                IS_SHORT.store(began < short_until, Relaxed);
                has_backlog = self.resize_all(held);
            }
            let pause = if held.of_broker > room / 2 {
                PAUSE_MIN
            } else {
                clock::monotonic().saturating_sub(began) * PAUSE_FACTOR
            };
            #[expect(clippy::disallowed_methods, reason = "this thread has no tasks")]
            thread::sleep(pause.clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }

    fn measure(&mut self) -> Held {
        self.sockets
            .extend(registry::take_new().map(|socket| (socket, Queues::default())));
        self.sockets.retain_mut(|(socket, queues)| {
            let measured = socket.with(|socket, _| options::queues(socket).unwrap_or_default());
            *queues = measured.unwrap_or_default();
            measured.is_some()
        });
        Held {
            of_broker: self.sockets.iter().map(|(_, queues)| queues.total).sum(),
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
        for (socket, queues) in &self.sockets {
            // These calls wait for the socket's lock, so they must not delay a reset that has become necessary.
            let of_system = memory::system_socket_bytes();
            if of_system > held.of_system.max(memory::socket_room()) {
                return true;
            }
            socket.with(|socket, buffer| {
                find_backlog(socket, buffer, *queues);
                log_failure(resize(socket, buffer, limit));
                has_backlog |= is_large(queues.received) || buffer.is_limited;
            });
        }
        has_backlog
    }

    /// Buffers may have grown before the shortage, and even the smallest add up. A client reconnects with a small one and
    /// retries, whereas a kill would stop all clients.
    fn close_largest(&mut self, mut surplus: usize) {
        self.sockets
            .sort_unstable_by_key(|(_, queues)| Reverse(queues.total));
        let mut closed = 0;
        for (socket, queues) in &self.sockets {
            if surplus == 0 || !is_large(queues.total) {
                break;
            }
            socket.with(|socket, _| log_failure(options::reset(socket)));
            surplus = surplus.saturating_sub(queues.total);
            closed += 1;
        }
        for (socket, queues) in self.sockets.drain(..closed) {
            let reason = format_args!(
                "socket buffers exhaust the memory of the cgroup, and this one holds {} bytes; raise the limit and restart the node, or lower max.connections",
                queues.total
            );
            close_log::closed(socket.peer, &reason);
        }
    }
}

fn find_backlog(socket: BorrowedFd<'_>, buffer: &mut ReceiveBuffer, queues: Queues) {
    if buffer.reuses > 0 {
        buffer.reuses -= 1;
        return;
    }
    let position = is_large(queues.received).then(|| options::position(socket));
    buffer.backlog = buffer.backlog.after(position.and_then(Result::ok));
    if buffer.backlog.has_backlog() && buffer.is_limited {
        buffer.reuses = REUSING_CHECKS;
    }
}

/// `limit` is the largest explicit size, while the sockets exceed their budget.
fn resize(
    socket: BorrowedFd<'_>,
    buffer: &mut ReceiveBuffer,
    limit: Option<usize>,
) -> io::Result<()> {
    if buffer.backlog.has_ended() && !is_short() && std::mem::take(&mut buffer.is_limited) {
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
