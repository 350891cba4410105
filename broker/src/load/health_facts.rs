//! The part of a broker's status that the health check reads. Shell.

use std::rc::Rc;

use admin::broker_status::HealthFacts;
use host::memory::{Pressure, pressure};
use operations::health::default_replication_factors;

use super::{reached_limits, unavailable};
use crate::shard::Shard;

pub(super) async fn of(shard: &Rc<Shard>) -> HealthFacts {
    let unavailable_partitions = unavailable::of_broker(shard).await;
    let reached_limits = reached_limits::of_broker(shard).await;
    let failed = shard.disks.all.iter().filter(|disk| disk.dir.has_failed());
    let disks = shard.disks.all.iter();
    let full = disks.filter(|disk| !disk.dir.is_offline() && disk.is_full());
    HealthFacts {
        full_directories: Vec::from_iter(full.map(|disk| disk.dir.path.display().to_string())),
        failed_directories: Vec::from_iter(failed.map(|disk| disk.dir.path.display().to_string())),
        unavailable_partitions,
        reached_limits,
        disk_reserve_bytes: shard.settings.limits.disk_reserve_bytes,
        is_memory_exhausted: pressure() == Pressure::Critical,
        default_replication_factors: default_replication_factors(&shard.settings),
    }
}
