//! The server's concurrency limits, derived from the memory limit of the process that it shares with the
//! broker. Pure.

const MIB: usize = 1 << 20;
/// A call may take several times its `MemoryLimit`, and the broker builds the responses to it.
const MEMORY_BYTES_PER_CALL: usize = 384 * MIB;
const CALLS_MAX: usize = 4;
/// Unread responses get this fraction of the memory, within the two bounds.
const UNREAD_MEMORY_DIVISOR: usize = 12;
const UNREAD_BYTES_MIN: usize = 32 * MIB;
const UNREAD_BYTES_MAX: usize = 512 * MIB;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Capacity {
    /// Concurrent console calls.
    pub(crate) calls: usize,
    /// For the large responses that clients have not read yet.
    pub(crate) unread_bytes: usize,
    /// Whether freed memory must be returned to the system after each call, instead of staying with
    /// the allocator.
    pub(crate) is_memory_scarce: bool,
}

impl Capacity {
    pub(crate) fn of(memory_bytes: u64) -> Self {
        let bytes = usize::try_from(memory_bytes).unwrap_or(usize::MAX);
        Self {
            calls: (bytes / MEMORY_BYTES_PER_CALL).clamp(1, CALLS_MAX),
            unread_bytes: (bytes / UNREAD_MEMORY_DIVISOR).clamp(UNREAD_BYTES_MIN, UNREAD_BYTES_MAX),
            is_memory_scarce: bytes < CALLS_MAX * MEMORY_BYTES_PER_CALL,
        }
    }
}
