//! How much space is preallocated beyond the end of an active segment. Pure.
//!
//! A write that extends a file is handed to a kernel thread (30 % of the CPU with batches of
//! 16 KiB). The step follows the size of the segment, so that many small partitions take little space.

const STEP_BYTES_MIN: u64 = 64 * 1024;
/// A file triples until its step has this size. Later it grows by half.
pub(super) const SMALL_STEP_BYTES: u64 = 1024 * 1024;
const STEP_BYTES_MAX: u64 = 64 * 1024 * 1024;

pub(super) fn step_bytes(segment_bytes: u64) -> u64 {
    let small = (2 * segment_bytes).clamp(STEP_BYTES_MIN, SMALL_STEP_BYTES);
    (segment_bytes / 2).clamp(small, STEP_BYTES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_step_follows_the_size_of_the_segment() {
        let steps_kib = [4, 100, 1_000, 10_000, 1_000_000].map(|kib| step_bytes(kib << 10) >> 10);
        assert_eq!(steps_kib, [64, 200, 1_024, 5_000, 65_536]);
    }
}
