//! The threads and the memory that a recovery may use. Pure.

use runtime::ring::RingOptions;

/// With this much, each partition is usually written once.
const HELD_BYTES_MAX: usize = 512 << 20;
const HELD_BYTES_MIN: usize = 32 << 20;
/// Recovery may hold this multiple of the tail memory, which is not in use yet.
const HELD_TAILS: usize = 2;
/// A thread keeps memory of its own for reads, so there is at most one for this many held bytes.
const HELD_BYTES_PER_THREAD: usize = 16 << 20;
const THREADS_MAX: usize = 16;

/// The resources of a recovery. They have no effect on its result.
#[derive(Debug, Clone)]
pub struct RecoveryOptions {
    /// With fewer than two, recovery runs on the calling thread.
    pub threads: u32,
    /// The commits that are buffered before they are written to the segments.
    pub held_bytes_max: usize,
    /// For the ring of each thread.
    pub ring: RingOptions,
}

impl Default for RecoveryOptions {
    fn default() -> Self {
        Self {
            threads: 1,
            held_bytes_max: HELD_BYTES_MAX,
            ring: RingOptions::default(),
        }
    }
}

impl RecoveryOptions {
    /// One thread for each shard, as far as the memory allows. `tail_bytes` is the tail memory of
    /// all shards, whose default follows the memory of the process.
    #[must_use]
    pub fn for_broker(shards: u32, tail_bytes: u64, ring: RingOptions) -> Self {
        let tail_bytes = usize::try_from(tail_bytes).unwrap_or(usize::MAX);
        let held_bytes_max = tail_bytes
            .saturating_mul(HELD_TAILS)
            .clamp(HELD_BYTES_MIN, HELD_BYTES_MAX);
        let threads_max = (held_bytes_max / HELD_BYTES_PER_THREAD).min(THREADS_MAX);
        Self {
            threads: shards.min(u32::try_from(threads_max).unwrap_or(u32::MAX)),
            held_bytes_max,
            ring,
        }
    }

    /// The commits that all scans together may queue, in addition to the held ones.
    pub(super) fn read_ahead_bytes(&self) -> usize {
        self.held_bytes_max / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_and_memory_follow_the_tail_memory() {
        let of = |shards, tail_mib: u64| {
            let options =
                RecoveryOptions::for_broker(shards, tail_mib << 20, RingOptions::default());
            (options.threads, options.held_bytes_max >> 20)
        };
        assert_eq!(of(1, 256), (1, 512));
        assert_eq!(of(64, 2048), (16, 512));
        assert_eq!(of(64, 32), (4, 64));
        assert_eq!(of(64, 1), (2, 32));
    }
}
