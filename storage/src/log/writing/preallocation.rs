//! How much space is preallocated beyond the end of an active segment. Pure.
//!
//! A write that extends a file is handed to a kernel thread (30 % of the CPU with batches of
//! 16 KiB). The step follows the size of the segment, so that many small partitions take little space.

const STEP_BYTES_MIN: u64 = 64 * 1024;
/// A file triples until its step has this size. Later it grows by half.
const SMALL_STEP_BYTES: u64 = 1024 * 1024;
const STEP_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// A step takes at most this fraction of the space above the reserve, so preallocation alone does not fill a disk.
const AVAILABLE_ONE_IN: u64 = 64;

pub(in crate::log) fn step_bytes(segment_bytes: u64, available_bytes: u64) -> u64 {
    let small = (2 * segment_bytes).clamp(STEP_BYTES_MIN, SMALL_STEP_BYTES);
    let wanted = (segment_bytes / 2).clamp(small, STEP_BYTES_MAX);
    wanted.min(available_bytes / AVAILABLE_ONE_IN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_step_follows_the_size_of_the_segment() {
        let steps_kib =
            [4, 100, 1_000, 10_000, 1_000_000].map(|kib| step_bytes(kib << 10, u64::MAX) >> 10);
        assert_eq!(steps_kib, [64, 200, 1_024, 5_000, 65_536]);
        assert_eq!(
            step_bytes(1 << 30, 64 << 20),
            1 << 20,
            "the disk is nearly full"
        );
    }
}
