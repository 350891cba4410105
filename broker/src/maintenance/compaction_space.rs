//! Decides how much free space allows another round of compaction after one that lacked it. Pure.
//!
//! A log that is too large takes the disk below its reserve in every round, so it waits for more space than its round had.
//! Other writers can take space during a round, so that may be much less than was free at its beginning.

/// A round is repeated when the free space exceeds what it had by this fraction.
const MORE_SPACE_ONE_IN: u64 = 4;

/// A measurement of a log directory.
#[derive(Debug, Clone, Copy)]
pub(super) struct Space {
    pub(super) free_bytes: u64,
    /// All that compaction has written there so far, on any thread.
    pub(super) output_bytes: u64,
}

/// Returns the free bytes that allow another round, from the measurements before and after the failed one.
///
/// Compaction may still hold as much as it has written meanwhile, because replaced segments are deleted with a delay. That
/// counts as space which the round had. Otherwise their deletion would start the next round, and so on without end.
pub(super) fn retry_bytes(before: Space, after: Space) -> u64 {
    let written_bytes = after.output_bytes - before.output_bytes;
    let not_taken_by_others = after.free_bytes.saturating_add(written_bytes);
    let usable_bytes = before.free_bytes.min(not_taken_by_others);
    let more_bytes = (usable_bytes / MORE_SPACE_ONE_IN).max(1);
    usable_bytes.saturating_add(more_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_round(free_before: u64, free_after: u64, written: u64) -> u64 {
        let space = |free_bytes, output_bytes| Space {
            free_bytes,
            output_bytes,
        };
        retry_bytes(space(free_before, 5000), space(free_after, 5000 + written))
    }

    #[test]
    fn a_round_that_used_all_the_space_waits_for_more_whether_or_not_its_files_are_deleted() {
        for free_after in [100, 400, 1000] {
            assert_eq!(after_round(1000, free_after, 900), 1250);
        }
    }

    #[test]
    fn a_round_whose_space_another_writer_took_is_repeated_when_that_is_free_again() {
        assert_eq!(after_round(1000, 100, 20), 150);
    }

    #[test]
    fn no_round_is_repeated_on_a_disk_without_a_free_byte() {
        assert_eq!(after_round(1000, 0, 0), 1);
    }

    #[test]
    fn a_file_system_without_a_size_always_allows_another_round() {
        assert_eq!(after_round(u64::MAX, u64::MAX, 20), u64::MAX);
    }
}
