//! The limit on the threads of this process, and the part of it that file operations may take. Shell.

use std::fs;
use std::path::Path;

use crate::cgroup;

/// One commit writes the journal and several segments, beside reads and checkpoints.
const FILE_THREADS_PER_SHARD: usize = 32;
/// More concurrent calls only wait in the queue of a disk.
const FILE_THREADS_MAX: usize = 512;
/// More than the syncs that the checkpoint of one store has in flight.
const RING_THREADS_PER_DIRECTORY: usize = 1024;

/// The lower of the cgroup's `pids.max` and `RLIMIT_NPROC`. Other processes may count toward both.
pub fn limit() -> Option<usize> {
    let limits = fs::read_to_string("/proc/self/limits").unwrap_or_default();
    let of_user = limits.lines().find_map(|line| {
        let mut values = line.strip_prefix("Max processes")?.split_whitespace();
        values.next()?.parse().ok()
    });
    let directories = cgroup::directories(Path::new("/"), "pids").into_iter();
    let of_cgroups = directories.filter_map(|directory| {
        let text = fs::read_to_string(directory.join("pids.max")).ok()?;
        text.trim().parse().ok()
    });
    of_cgroups.chain(of_user).min()
}

/// Threads for files take at most half of what the shards leave of the limit.
fn allowed(shards: usize, limit: Option<usize>) -> usize {
    limit.map_or(usize::MAX, |limit| limit.saturating_sub(shards) / 2)
}

/// The bound of one ring's threads in the kernel. Its log directories share them, so a slow one must not fill them all.
pub fn for_ring(directories: usize, shards: u32, limit: Option<usize>) -> u32 {
    let allowed = allowed(shards as usize, limit) / shards as usize;
    let count = (RING_THREADS_PER_DIRECTORY * directories).min(allowed);
    u32::try_from(count.max(directories)).unwrap_or(u32::MAX)
}

/// The bound of the file threads.
pub fn for_files(shards: u32, limit: Option<usize>) -> usize {
    let shards = shards as usize;
    let wanted = (FILE_THREADS_PER_SHARD * shards).min(FILE_THREADS_MAX);
    wanted.min(allowed(shards, limit))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_threads_leave_half_of_a_limit_to_the_others() {
        assert_eq!(for_files(1, None), 32);
        assert_eq!(for_files(192, Some(2048)), 512);
        assert_eq!(for_files(16, Some(128)), 56);
    }
}
