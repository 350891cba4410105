//! Limits segment writes in proportion to journal commits. Pure.
//!
//! Partitions that grow at the same rate become due for a write at the same time. Submitted
//! together, those writes would delay several commits. Segments may therefore write as many bytes
//! as were committed, plus a little for the backlog, which spreads the writes over the time until
//! the next ones are due.

/// The most credit that can accumulate while there is nothing to write.
const SAVED_BYTES_MAX: i64 = 512 * 1024;

/// The bytes that segments may write now. Negative if the last write exceeded the credit.
#[derive(Debug)]
pub(super) struct Allowance(i64);

impl Default for Allowance {
    fn default() -> Self {
        Self(SAVED_BYTES_MAX)
    }
}

impl Allowance {
    /// Adds credit for a durable commit of `bytes`.
    pub(super) fn committed(&mut self, bytes: u64) {
        let bytes = i64::try_from(bytes + bytes / 4).unwrap_or(i64::MAX);
        self.0 = self.0.saturating_add(bytes).min(SAVED_BYTES_MAX);
    }

    /// Whether a write may begin.
    pub(super) fn is_left(&self) -> bool {
        self.0 > 0
    }

    pub(super) fn take(&mut self, bytes: u64) {
        self.0 = self.0.saturating_sub_unsigned(bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE: u64 = 256 * 1024;

    /// A hundred partitions reach the size of a write together, again and again.
    #[test]
    fn writes_that_are_due_together_spread_over_the_commits() {
        let mut allowance = Allowance::default();
        let (commits, commit) = (256, 100 * WRITE / 256);
        let mut due = 0;
        for _round in 0..10 {
            due += 100;
            for _ in 0..commits {
                allowance.committed(commit);
                let mut written = 0;
                while due > 0 && allowance.is_left() {
                    allowance.take(WRITE);
                    due -= 1;
                    written += 1;
                }
                assert!(written <= 3, "{written} writes beside one commit");
            }
            assert_eq!(due, 0, "what is due is written before more is");
        }
    }
}
