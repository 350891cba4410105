//! Decides how much free space allows another round of compaction after one that lacked it. Pure.
//!
//! A log that is too large takes the disk below its reserve in every round, so it waits for more space than its round had.
//! Other writers can take space during a round, so that may be much less than was free at its beginning.

/// A round is repeated when the free space exceeds what it had by this fraction.
const MORE_SPACE_ONE_IN: u64 = 4;

/// The disk space of one round.
#[derive(Debug, Clone, Copy)]
pub(super) struct RoundSpace {
    free_bytes_at_start: u64,
    /// What the round could use.
    usable_bytes: u64,
}

impl RoundSpace {
    pub(super) fn at_start(free_bytes: u64) -> Self {
        Self {
            free_bytes_at_start: free_bytes,
            usable_bytes: free_bytes,
        }
    }

    /// `free_bytes` is measured while the round's last segment, of `output_bytes`, still exists. The round of every other
    /// cleaner thread is assumed to hold as much. Otherwise, rounds that have failed together would repeat together without end.
    pub(super) fn at_end(self, free_bytes: u64, output_bytes: u64, threads: usize) -> Self {
        let held_bytes = output_bytes.saturating_mul(threads as u64);
        let usable_bytes = free_bytes.saturating_add(held_bytes);
        Self {
            usable_bytes: usable_bytes.min(self.free_bytes_at_start),
            ..self
        }
    }

    /// The free bytes that allow another round.
    pub(super) fn retry_bytes(self) -> u64 {
        let more_bytes = (self.usable_bytes / MORE_SPACE_ONE_IN).max(1);
        self.usable_bytes.saturating_add(more_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn retry_bytes(free_at_start: u64, free_at_end: u64, output: u64, threads: usize) -> u64 {
        RoundSpace::at_start(free_at_start)
            .at_end(free_at_end, output, threads)
            .retry_bytes()
    }

    #[test]
    fn a_round_that_used_all_the_space_waits_for_more() {
        assert_eq!(retry_bytes(1000, 100, 900, 1), 1250);
        assert_eq!(retry_bytes(1000, 100, 900, 4), 1250);
    }

    #[test]
    fn a_round_whose_space_another_writer_took_is_repeated_when_that_is_free_again() {
        assert_eq!(retry_bytes(1000, 100, 20, 1), 150);
        assert_eq!(retry_bytes(1000, 0, 20, 4), 100);
    }

    #[test]
    fn of_the_rounds_that_filled_the_disk_together_the_largest_waits() {
        assert_eq!(retry_bytes(1000, 100, 450, 2), 1250);
        assert_eq!(retry_bytes(1000, 100, 800, 2), 1250);
        assert_eq!(retry_bytes(1000, 100, 100, 2), 375);
    }

    #[test]
    fn no_round_is_repeated_on_a_disk_without_a_free_byte() {
        assert_eq!(retry_bytes(1000, 0, 0, 1), 1);
    }

    #[test]
    fn a_file_system_without_a_size_always_allows_another_round() {
        assert_eq!(retry_bytes(u64::MAX, u64::MAX, 20, 1), u64::MAX);
    }
}
