//! Reserves disk space for the copy of a segment or a replica, so that the copies of all shards fit together. Shell.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use host::directory::volume;
use host::log_dir::LogDir;

use super::copies;
use crate::shard::Shard;

/// Space that other copies leave alone until this is dropped.
#[derive(Debug)]
pub(super) struct Room {
    pub(super) dir_index: usize,
    dir: Arc<LogDir>,
    bytes: u64,
}

impl Room {
    pub(super) fn reserve(shard: &Shard, dir_index: usize, bytes: u64) -> Option<Self> {
        let dir = Arc::clone(&shard.disks.all[dir_index].dir);
        // Some file systems have no size.
        let free_bytes = volume(&dir.path).map_or(u64::MAX, |volume| volume.usable_bytes);
        let reserve_bytes = shard.settings.limits.disk_reserve_bytes;
        let add = |others| {
            copies::fits(bytes, others, free_bytes, reserve_bytes).then_some(others + bytes)
        };
        dir.copy_bytes.fetch_update(Relaxed, Relaxed, add).ok()?;
        Some(Self {
            dir_index,
            dir,
            bytes,
        })
    }

    /// Tries the directory `preferred`, and then the others that accept new replicas.
    pub(super) fn reserve_anywhere(shard: &Shard, preferred: usize, bytes: u64) -> Option<Self> {
        let online = shard.disks.online().map(|(dir_index, _)| dir_index);
        let others = online.filter(|dir_index| !shard.disks.all[*dir_index].dir.is_cordoned());
        let mut candidates = std::iter::once(preferred).chain(others);
        candidates.find_map(|dir_index| Self::reserve(shard, dir_index, bytes))
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.dir.copy_bytes.fetch_sub(self.bytes, Relaxed);
    }
}
