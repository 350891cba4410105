//! Decides whether to reject produce requests because the disk is nearly full. Pure: the free space and the
//! appended bytes are parameters.
//!
//! Requests are rejected before any write can fail, because a failed write is final and a rejected request is not.
//! The reserve is left for requests already accepted, internal topics, metadata and deletion. Between two checks of
//! the disk, all shards together append at most half of the space above the reserve.

use std::cell::Cell;

/// Produce resumes when the free space exceeds the reserve by this fraction of it, so that the state does not flap.
const HYSTERESIS_DIVISOR: u64 = 4;
const ALLOWANCE_DIVISOR: u64 = 2;

/// One shard's view of a disk's free space.
#[derive(Debug)]
pub(crate) struct DiskSpace {
    reserve_bytes: u64,
    shards: u64,
    is_short: Cell<bool>,
    /// The bytes that this shard's connections may still append before the next check.
    allowance: Cell<u64>,
}

/// The transition that a check of the disk caused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SpaceChange {
    Short,
    Enough,
}

impl DiskSpace {
    pub(crate) fn new(reserve_bytes: u64, shards: u32) -> Self {
        Self {
            reserve_bytes,
            shards: u64::from(shards.max(1)),
            is_short: Cell::new(false),
            allowance: Cell::new(0),
        }
    }

    pub(crate) fn is_short(&self) -> bool {
        self.is_short.get()
    }

    /// Records the measured free space, and returns the transition if there is one.
    pub(crate) fn record_free_bytes(&self, free_bytes: u64) -> Option<SpaceChange> {
        let above = free_bytes.saturating_sub(self.reserve_bytes);
        self.allowance
            .set(above / (ALLOWANCE_DIVISOR * self.shards));
        let was_short = self.is_short.get();
        let is_short = if was_short {
            above < self.reserve_bytes / HYSTERESIS_DIVISOR
        } else {
            free_bytes < self.reserve_bytes
        };
        self.is_short.set(is_short);
        match (was_short, is_short) {
            (false, true) => Some(SpaceChange::Short),
            (true, false) => Some(SpaceChange::Enough),
            (false, false) | (true, true) => None,
        }
    }

    /// Accounts for bytes about to be appended. Returns whether the disk must be checked first.
    pub(crate) fn needs_space_check(&self, bytes: usize) -> bool {
        let bytes = bytes as u64;
        if self.reserve_bytes == 0 || self.is_short.get() {
            return false;
        }
        let left = self.allowance.get().checked_sub(bytes);
        self.allowance.set(left.unwrap_or(0));
        left.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESERVE: u64 = 1_000;

    #[test]
    fn produce_is_rejected_below_the_reserve_and_resumes_with_hysteresis() {
        let space = DiskSpace::new(RESERVE, 2);
        assert_eq!(space.record_free_bytes(1_000), None);
        assert!(!space.is_short());
        assert_eq!(space.record_free_bytes(999), Some(SpaceChange::Short));
        assert_eq!(space.record_free_bytes(1_249), None);
        assert!(space.is_short());
        assert_eq!(space.record_free_bytes(1_250), Some(SpaceChange::Enough));
        assert!(!space.is_short());
    }

    #[test]
    fn shards_check_again_before_they_can_reach_the_reserve() {
        let space = DiskSpace::new(RESERVE, 2);
        assert!(
            space.needs_space_check(1),
            "the disk has not been checked yet"
        );
        assert_eq!(space.record_free_bytes(RESERVE + 400), None);
        assert!(!space.needs_space_check(60) && !space.needs_space_check(40));
        assert!(space.needs_space_check(1));
        assert!(space.needs_space_check(1), "until the next check");
        assert_eq!(space.record_free_bytes(RESERVE + 40), None);
        assert!(space.needs_space_check(11));
    }

    #[test]
    fn without_a_reserve_nothing_is_rejected() {
        let space = DiskSpace::new(0, 2);
        assert_eq!(space.record_free_bytes(0), None);
        assert!(!space.is_short() && !space.needs_space_check(usize::MAX));
    }
}
