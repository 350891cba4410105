//! How much the kernel may queue for each connection. Pure.
//!
//! Limiting a receive buffer slows its client on a long link, so that is done only to the connections whose requests
//! wait in the kernel anyway, and only while the sockets of the broker exceed their budget.

/// What a socket queues beyond the bytes in flight. The kernel would queue megabytes for each slow consumer.
pub(crate) const UNSENT_BYTES_MAX: u32 = 256 << 10;
/// The kernel queues in units of up to 64 KiB, so less would only cost system calls.
const UNSENT_BYTES_MIN: u32 = 32 << 10;
/// The initial size on Linux. A smaller buffer would drop what the first window has allowed the client to send.
const RECEIVE_BYTES_MIN: usize = 128 << 10;
/// The receive queues may take `millrace.memory.bytes` divided by this, and unsent bytes half as much. Together that is
/// about half of what the default limit leaves to the kernel.
const RECEIVE_DIVISOR: u64 = 8;
/// A backlog, or its end, counts after this many checks. A slow write of the disk gives a fast client a shorter one.
const LASTING_CHECKS: u8 = 20;
/// Any backlog counts while the unlimited buffers of a shard hold its budget divided by this.
const URGENT_DIVISOR: usize = 2;

#[derive(Debug, Clone, Copy)]
pub(super) struct SocketBudget {
    /// For the receive queues of all shards.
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
        let share = u32::try_from(self.share(connections) / 2).unwrap_or(u32::MAX);
        1 << share.clamp(UNSENT_BYTES_MIN, UNSENT_BYTES_MAX).ilog2()
    }

    /// The receive buffer of each of a shard's connections that have a backlog.
    pub(super) fn receive_bytes(self, backlogs: usize) -> usize {
        self.share(backlogs).max(RECEIVE_BYTES_MIN)
    }

    pub(super) fn is_urgent(self, unlimited_bytes: usize) -> bool {
        unlimited_bytes > self.share(URGENT_DIVISOR)
    }

    fn share(self, connections: usize) -> usize {
        self.bytes / self.shards / connections.max(1)
    }
}

/// Smaller queues are left alone.
pub(super) fn is_large(queue_bytes: usize) -> bool {
    queue_bytes >= RECEIVE_BYTES_MIN / 4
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
    has_backlog: bool,
    equal_checks: u8,
    arrived: u64,
}

impl BacklogHistory {
    /// A backlog is what the check before has found, and is still unread. A fast client's queue is seldom empty either.
    pub(super) fn after(self, queue: Option<Position>) -> Self {
        let has_backlog = queue.is_some_and(|queue| queue.arrived < self.arrived + queue.unread);
        let before = if has_backlog == self.has_backlog {
            self.equal_checks
        } else {
            0
        };
        Self {
            has_backlog,
            equal_checks: before.saturating_add(1),
            arrived: queue.map_or(0, |queue| queue.arrived),
        }
    }

    pub(super) fn needs_limit(self, is_urgent: bool) -> bool {
        self.has_backlog && (is_urgent || self.equal_checks >= LASTING_CHECKS)
    }

    pub(super) fn has_ended(self) -> bool {
        !self.has_backlog && self.equal_checks >= LASTING_CHECKS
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
        assert_eq!(
            [1, 24, 1000].map(|count| budget.receive_bytes(count) >> 10),
            [24 << 10, 1024, 128]
        );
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
        assert!(!after(1, 0).needs_limit(true) && after(2, 999).needs_limit(true));
        assert!(!after(2, 0).needs_limit(false) && after(LASTING_CHECKS + 1, 0).needs_limit(false));
        assert!(!after(2, 1000).has_ended() && after(LASTING_CHECKS, 1000).has_ended());
    }
}
