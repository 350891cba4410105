//! The part of a broker's status that the health check reads. Shell.

use admin::broker_status::HealthFacts;
use host::memory::{Pressure, pressure};
use operations::health::default_replication_factors;

use crate::shard::Shard;

pub(super) fn of(shard: &Shard) -> HealthFacts {
    let disks = shard.disks.all.iter();
    let full = disks.filter(|disk| !disk.dir.is_offline() && disk.is_full());
    HealthFacts {
        full_directories: Vec::from_iter(full.map(|disk| disk.dir.path.display().to_string())),
        disk_reserve_bytes: shard.settings.limits.disk_reserve_bytes,
        is_memory_exhausted: pressure() == Pressure::Critical,
        default_replication_factors: default_replication_factors(&shard.settings),
    }
}
