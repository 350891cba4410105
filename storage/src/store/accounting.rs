//! Measures the free space for the directory's account, and takes from it. Shell; `disk_account` has the rules.

use std::cell::Cell;

use super::Store;
use super::space::EXHAUSTED_BYTES;
use crate::disk_account::Reservation;

/// One shard's part of the account.
#[derive(Debug, Default)]
pub(super) struct AccountShare {
    /// What the shard may append before it measures again.
    allowance: Cell<u64>,
    unwritten_bytes: Cell<u64>,
}

impl Store {
    /// Whether only the writers that may use the reserve continue.
    #[inline]
    pub fn lacks_space(&self) -> bool {
        self.options.account.is_below_reserve() || self.is_disk_full()
    }

    /// Accounts for bytes that are about to be written. Returns false if they must not be, for lack of space.
    #[inline]
    pub fn take_space(&self, bytes: usize) -> bool {
        if self.lacks_space() {
            return false;
        }
        let allowance = &self.account_share.allowance;
        if allowance.get() < bytes as u64 {
            self.measure_space();
        }
        allowance.update(|left| left.saturating_sub(bytes as u64));
        !self.lacks_space()
    }

    /// Returns `None` if the bytes do not fit above the reserve, beside the other reservations.
    pub fn reserve_space(&self, bytes: u64) -> Option<Reservation> {
        self.options.account.reserve(bytes, self.free_bytes())
    }

    /// `u64::MAX` on a file system without a size.
    pub fn free_bytes(&self) -> u64 {
        self.ring.free_bytes(self.data_dir()).unwrap_or(u64::MAX)
    }

    /// All that compaction has written to segments of this directory since the start, for any shard.
    pub fn compaction_output_bytes(&self) -> u64 {
        self.options.account.compaction_output_bytes()
    }

    #[cold]
    pub(super) fn measure_space(&self) {
        let (account, share) = (&self.options.account, &self.account_share);
        let free_bytes = self.free_bytes();
        if free_bytes < EXHAUSTED_BYTES {
            self.set_disk_full();
        }
        // Unwritten records are in the tails, and counting them visits every log. So it is left out while all tails fit.
        let unwritten_bytes = if account.share(free_bytes) > self.options.late_tail_bytes_max as u64
        {
            0
        } else {
            self.logs
                .open()
                .iter()
                .map(|log| log.unallocated_bytes())
                .sum()
        };
        account.replace_unwritten(
            share.unwritten_bytes.replace(unwritten_bytes),
            unwritten_bytes,
        );
        share.allowance.set(account.allowance(free_bytes));
        if !account.record(free_bytes) {
            return;
        }
        let directory = self.data_dir().display();
        if account.is_below_reserve() {
            tracing::error!(
                "only {free_bytes} bytes are free below {directory}, and millrace.disk.reserve.bytes = {}; \
                 produce requests are rejected until there is more, and only internal topics are replicated",
                account.reserve_bytes
            );
        } else {
            tracing::info!(%directory, "there is space again: produce requests are accepted");
        }
    }
}
