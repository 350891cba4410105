//! What a ring has done so far. Pure.

/// The counters of one ring, since it was created.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct RingCounters {
    /// How often its thread had nothing to do and waited for an event.
    pub wakeups: u64,
    /// Write operations on files.
    pub writes: u64,
    pub written_bytes: u64,
    /// Bytes read or sent from files, whether the device or the page cache had them.
    pub read_bytes: u64,
}
