//! The account of a log directory's space, from which all its writers take. Pure: the free space is a parameter.
//!
//! The reserve is left for the metadata log, internal topics, transaction markers and deletion.
//!
//! | writer | rule |
//! |---|---|
//! | producers, followers, moves between directories | They stop below the reserve. |
//! | preallocation, the journal's growth, repairs | They begin only with a [`Reservation`] above the reserve. |
//! | compaction | It may borrow half of the reserve, because it frees more than it writes. |

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

/// Appends resume when the free space exceeds the reserve by this fraction of it, so that the state does not flap.
const HYSTERESIS_ONE_IN: u64 = 4;
/// Between two measurements, all shards together append this fraction of the space above the reserve.
const ALLOWANCE_ONE_IN: u64 = 2;
/// They may always append this fraction of the reserve. Otherwise a disk just above it would be measured for each batch.
const MINIMUM_ALLOWANCE_ONE_IN: u64 = 32;
/// They append at most this fraction of the reserve, because another process may take the rest of the disk meanwhile.
const MAXIMUM_ALLOWANCE_ONE_IN: u64 = 8;
/// That limit is not lower than this for one shard, however small the reserve.
const SHARD_LIMIT_BYTES_MIN: u64 = 1024 * 1024;

/// All shards and the cleaner share one account for each directory. The default has no reserve.
#[derive(Debug, Default)]
pub struct DiskAccount {
    pub(crate) reserve_bytes: u64,
    shards: u32,
    is_below_reserve: AtomicBool,
    /// The accepted records that have no space in their segments yet.
    unwritten_bytes: AtomicU64,
    /// The sum of the reservations. It does not stop appends, because a replica is copied by appending to it.
    reserved_bytes: AtomicU64,
    /// All that compaction has written to segments since the start.
    compaction_output_bytes: AtomicU64,
}

/// Space that no other reservation gets until this one is dropped.
#[derive(Debug)]
pub struct Reservation {
    account: Arc<DiskAccount>,
    bytes: u64,
}

impl DiskAccount {
    #[must_use]
    pub fn new(reserve_bytes: u64, shards: u32) -> Self {
        Self {
            reserve_bytes,
            shards,
            ..Self::default()
        }
    }

    pub(crate) fn is_below_reserve(&self) -> bool {
        self.is_below_reserve.load(Relaxed)
    }

    /// Replaces one shard's part of the unwritten bytes.
    pub(crate) fn replace_unwritten(&self, before: u64, now: u64) {
        self.unwritten_bytes
            .fetch_add(now.wrapping_sub(before), Relaxed);
    }

    /// Records a measurement, and returns whether it has changed [`Self::is_below_reserve`].
    pub(crate) fn record(&self, free_bytes: u64) -> bool {
        let was_below = self.is_below_reserve();
        let hysteresis = if was_below {
            self.reserve_bytes / HYSTERESIS_ONE_IN
        } else {
            0
        };
        let is_below = self.after_writes(free_bytes) < self.reserve_bytes + hysteresis;
        is_below != was_below && self.is_below_reserve.swap(is_below, Relaxed) == was_below
    }

    /// What one shard may append before it measures again.
    pub(crate) fn allowance(&self, free_bytes: u64) -> u64 {
        let limit = self.reserve_bytes / MAXIMUM_ALLOWANCE_ONE_IN / u64::from(self.shards.max(1));
        self.share(free_bytes).min(limit.max(SHARD_LIMIT_BYTES_MIN))
    }

    /// One shard's part of the space above the reserve.
    pub(crate) fn share(&self, free_bytes: u64) -> u64 {
        let minimum = self.reserve_bytes / MINIMUM_ALLOWANCE_ONE_IN;
        let of_all_shards = minimum.max(self.above_reserve(free_bytes) / ALLOWANCE_ONE_IN);
        of_all_shards / u64::from(self.shards.max(1))
    }

    /// The largest reservation that would succeed.
    pub(crate) fn available(&self, free_bytes: u64) -> u64 {
        self.above_reserve(free_bytes)
            .saturating_sub(self.reserved_bytes.load(Relaxed))
    }

    pub(crate) fn reserve(self: &Arc<Self>, bytes: u64, free_bytes: u64) -> Option<Reservation> {
        let limit = self.above_reserve(free_bytes);
        let add = |others: u64| others.checked_add(bytes).filter(|all| *all <= limit);
        self.reserved_bytes.try_update(Relaxed, Relaxed, add).ok()?;
        Some(Reservation {
            account: Arc::clone(self),
            bytes,
        })
    }

    pub(crate) fn allows_compaction(&self, free_bytes: u64) -> bool {
        self.after_writes(free_bytes) >= self.reserve_bytes / 2
    }

    pub(crate) fn add_compaction_output(&self, bytes: u64) {
        self.compaction_output_bytes.fetch_add(bytes, Relaxed);
    }

    pub(crate) fn compaction_output_bytes(&self) -> u64 {
        self.compaction_output_bytes.load(Relaxed)
    }

    fn after_writes(&self, free_bytes: u64) -> u64 {
        free_bytes.saturating_sub(self.unwritten_bytes.load(Relaxed))
    }

    fn above_reserve(&self, free_bytes: u64) -> u64 {
        self.after_writes(free_bytes)
            .saturating_sub(self.reserve_bytes)
    }
}

impl Reservation {
    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.account.reserved_bytes.fetch_sub(self.bytes, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account() -> Arc<DiskAccount> {
        Arc::new(DiskAccount::new(1_000, 2))
    }

    #[test]
    fn appends_stop_below_the_reserve_and_resume_with_hysteresis() {
        let account = account();
        for (free_bytes, changes, is_below) in [
            (1_000, false, false),
            (999, true, true),
            (1_249, false, true),
            (1_250, true, false),
        ] {
            assert_eq!(account.record(free_bytes), changes);
            assert_eq!(account.is_below_reserve(), is_below);
        }
        assert!(!DiskAccount::default().record(0));
    }

    #[test]
    fn shards_measure_again_before_they_reach_the_reserve() {
        assert_eq!(
            [1_400, 1_000].map(|free| account().allowance(free)),
            [100, 15]
        );
    }

    #[test]
    fn shards_of_an_empty_disk_measure_often_enough_to_notice_another_process() {
        let allowance = |reserve| DiskAccount::new(reserve, 4).allowance(1 << 40);
        assert_eq!([256 << 20, 0].map(allowance), [8 << 20, 1 << 20]);
    }

    #[test]
    fn unwritten_records_count_as_written() {
        let account = account();
        account.replace_unwritten(0, 500);
        assert!(account.record(1_499));
        account.replace_unwritten(500, 100);
        assert_eq!(account.available(1_500), 400);
        assert!(account.allows_compaction(600) && !account.allows_compaction(599));
    }

    #[test]
    fn reservations_fit_together_above_the_reserve() {
        let account = account();
        let first = account.reserve(400, 1_800).unwrap();
        assert!(account.reserve(401, 1_800).is_none());
        drop(first);
        assert!(account.reserve(800, 1_800).is_some());
    }
}
