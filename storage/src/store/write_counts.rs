//! What a store has written, and how long it has waited for that. Pure.

use std::time::Duration;

/// Why records or zeros are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A journal commit, with its headers and padding.
    Journal,
    /// Records that bypass the journal.
    Direct,
    /// Records that the journal has already.
    Flush,
    /// The rest of a segment, with its partial last page.
    Checkpoint,
    /// A new part of the journal.
    Zeros,
}

impl Purpose {
    pub const ALL: [Self; 5] = [
        Self::Journal,
        Self::Direct,
        Self::Flush,
        Self::Checkpoint,
        Self::Zeros,
    ];
}

/// The completed writes of one purpose.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Written {
    pub writes: u64,
    pub bytes: u64,
    /// The sum of their latencies.
    pub time: Duration,
}

/// What a store has written since it was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WriteCounts {
    /// Operations as the write budget counts them, whether or not there is one.
    pub operations: u64,
    /// The time during which at least one write waited for the budget.
    pub budget_wait: Duration,
    /// The time that commits waited because the disk was saturated.
    pub pace_wait: Duration,
    /// In the order of [`Purpose::ALL`].
    by_purpose: [Written; Purpose::ALL.len()],
}

impl WriteCounts {
    #[must_use]
    pub fn of(&self, purpose: Purpose) -> Written {
        self.by_purpose[purpose as usize]
    }

    pub(super) fn add(&mut self, purpose: Purpose, bytes: u64, time: Duration) {
        let written = &mut self.by_purpose[purpose as usize];
        written.writes += 1;
        written.bytes += bytes;
        written.time += time;
    }

    /// Durable journal commits.
    #[must_use]
    pub fn commits(&self) -> u64 {
        self.of(Purpose::Journal).writes
    }
}
