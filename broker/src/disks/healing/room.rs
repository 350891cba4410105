//! Reserves disk space for the copy of a segment or a replica, so that the copies of all shards fit together. Shell.

use storage::disk_account::Reservation;

use crate::shard::Shard;

/// A copy needs this fraction more than its size, for indexes and for the records that arrive meanwhile.
const MARGIN_ONE_IN: u64 = 8;

/// Space that other copies leave alone until this is dropped.
#[derive(Debug)]
pub(super) struct Room {
    pub(super) dir_index: usize,
    _reservation: Reservation,
}

impl Room {
    pub(super) fn reserve(shard: &Shard, dir_index: usize, bytes: u64) -> Option<Self> {
        let store = shard.disks.all[dir_index].store()?;
        Some(Self {
            dir_index,
            _reservation: store.reserve_space(bytes + bytes / MARGIN_ONE_IN)?,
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
