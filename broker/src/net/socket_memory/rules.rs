//! How much the kernel may queue for each connection. Pure.
//!
//! While the sockets of the broker exceed their budget, the receive buffers that have a backlog stop growing. No buffer is
//! ever made smaller: the kernel would drop what its window has already allowed, and the client would then back off for
//! up to two minutes in the middle of a request, which holds request memory.

/// What a socket queues beyond the bytes in flight. The kernel would queue megabytes for each slow consumer.
pub(crate) const UNSENT_BYTES_MAX: u32 = 256 << 10;
/// The kernel queues in units of up to 64 KiB, so less would only cost system calls.
const UNSENT_BYTES_MIN: u32 = 32 << 10;
/// A quarter of the initial receive buffer on Linux.
const LARGE_QUEUE_BYTES: usize = 32 << 10;
/// The budget is `millrace.memory.bytes` divided by this, and unsent bytes get half as much. Together that is about half
/// of what the default limit leaves to the kernel.
const RECEIVE_DIVISOR: u64 = 8;
/// The default maximum of `net.ipv4.tcp_rmem`.
const GROWN_BUFFER_BYTES: usize = 6 << 20;
/// A backlog has ended when this many checks in a row have not found it.
const DRAINED_CHECKS: u8 = 20;
/// While only the kernel's own count shows a shortage, each check frees what the broker holds divided by this.
const CLOSED_DIVISOR: usize = 32;

#[derive(Debug, Clone, Copy)]
pub(super) struct SocketBudget {
    /// For all shards.
    pub(super) bytes: usize,
    shards: usize,
}

impl SocketBudget {
    pub(super) fn new(memory_bytes: u64, shards: usize) -> Self {
        let bytes = usize::try_from(memory_bytes / RECEIVE_DIVISOR).unwrap_or(usize::MAX);
        Self { bytes, shards }
    }

    /// The result is a power of two, so that it seldom changes.
    pub(super) fn unsent_bytes(self, connections: usize) -> u32 {
        let share = self.bytes / 2 / self.shards / connections.max(1);
        let share = u32::try_from(share).unwrap_or(u32::MAX);
        1 << share.clamp(UNSENT_BYTES_MIN, UNSENT_BYTES_MAX).ilog2()
    }

    /// Whether so many connections of a shard stay within its share even if all their receive buffers grow.
    pub(super) fn fits_grown(self, connections: usize) -> bool {
        connections <= self.bytes / self.shards / GROWN_BUFFER_BYTES
    }

    /// The bytes that must be freed by closing connections. `room` is what the cgroup has for sockets.
    pub(super) fn surplus(self, held: Held, room: usize) -> usize {
        let room = room.max(self.bytes);
        if held.of_broker > room {
            // They have grown by this much since the last check, and may do so again before the next.
            2 * (held.of_broker - room)
        } else if held.of_system > room && held.of_broker > self.bytes {
            held.of_broker / CLOSED_DIVISOR
        } else {
            0
        }
    }
}

/// The memory of sockets, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Held {
    pub(super) of_broker: usize,
    /// The kernel's count is a little older, but it also has exempt and closed connections.
    pub(super) of_system: usize,
}

/// Smaller queues are left alone.
pub(super) fn is_large(queue_bytes: usize) -> bool {
    queue_bytes >= LARGE_QUEUE_BYTES
}

/// A large receive queue, in bytes of the stream.
#[derive(Debug, Clone, Copy)]
pub(super) struct Position {
    pub(super) arrived: u64,
    pub(super) unread: u64,
}

/// What the latest checks have found in the receive queue of one connection.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BacklogHistory {
    checks_without: u8,
    arrived: u64,
}

impl BacklogHistory {
    /// A backlog is what the check before has found, and is still unread. A fast client's queue is seldom empty either.
    pub(super) fn after(self, queue: Option<Position>) -> Self {
        let has_backlog = queue.is_some_and(|queue| queue.arrived < self.arrived + queue.unread);
        let checks_without = if has_backlog {
            0
        } else {
            self.checks_without.saturating_add(1)
        };
        Self {
            checks_without,
            arrived: queue.map_or(0, |queue| queue.arrived),
        }
    }

    pub(super) fn has_backlog(self) -> bool {
        self.checks_without == 0
    }

    pub(super) fn has_ended(self) -> bool {
        self.checks_without >= DRAINED_CHECKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_shrink_with_the_connections_to_a_minimum() {
        let budget = SocketBudget::new(384 << 20, 2);
        assert_eq!(
            [0, 48, 49, 1000].map(|count| budget.unsent_bytes(count) >> 10),
            [256, 256, 128, 32]
        );
    }

    #[test]
    fn twice_the_excess_is_freed() {
        let surplus = |of_broker, of_system, room| {
            SocketBudget::new(800, 2).surplus(
                Held {
                    of_broker,
                    of_system,
                },
                room,
            )
        };
        assert_eq!(surplus(640, 640, usize::MAX), 0);
        assert_eq!(surplus(640, 0, 400), 480);
        assert_eq!(surplus(640, 800, 700), 20);
        assert_eq!(surplus(100, 800, 0), 0, "its sockets are not the cause");
    }

    #[test]
    fn only_a_queue_that_is_not_read_is_a_backlog() {
        let after = |checks: u8, bytes_per_check: u64| {
            (0..u64::from(checks)).fold(BacklogHistory::default(), |history, check| {
                history.after(Some(Position {
                    arrived: 1000 + check * bytes_per_check,
                    unread: 1000,
                }))
            })
        };
        assert!(!after(1, 0).has_backlog() && after(2, 999).has_backlog());
        assert!(!after(2, 1000).has_ended() && after(DRAINED_CHECKS, 1000).has_ended());
    }
}
