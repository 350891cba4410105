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
/// A backlog that one check alone has found may be a request that has just arrived.
const CHECKS_TO_LIMIT: u8 = 2;
const CHECKS_TO_RESTORE: u8 = 20;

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

    fn share(self, connections: usize) -> usize {
        self.bytes / self.shards / connections.max(1)
    }
}

pub(super) fn is_backlog(received_bytes: usize) -> bool {
    received_bytes >= RECEIVE_BYTES_MIN / 4
}

/// What the latest checks have found in the receive queue of one connection.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BacklogHistory {
    has_backlog: bool,
    equal_checks: u8,
}

impl BacklogHistory {
    pub(super) fn after(self, received_bytes: usize) -> Self {
        let has_backlog = is_backlog(received_bytes);
        let before = if has_backlog == self.has_backlog {
            self.equal_checks
        } else {
            0
        };
        Self {
            has_backlog,
            equal_checks: before.saturating_add(1),
        }
    }

    pub(super) fn is_lasting(self) -> bool {
        self.has_backlog && self.equal_checks >= CHECKS_TO_LIMIT
    }

    pub(super) fn has_ended(self) -> bool {
        !self.has_backlog && self.equal_checks >= CHECKS_TO_RESTORE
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
    fn a_backlog_must_last_and_so_must_its_end() {
        let once = BacklogHistory::default().after(1 << 20);
        assert!(!once.is_lasting() && !once.after(0).after(1 << 20).is_lasting());
        assert!(once.after(1 << 20).is_lasting());
        let drained = |checks| (0..checks).fold(once, |history, _| history.after(0));
        assert!(
            !drained(CHECKS_TO_RESTORE - 1).has_ended() && drained(CHECKS_TO_RESTORE).has_ended()
        );
    }
}
