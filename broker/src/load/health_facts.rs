//! The part of a broker's status that the health check reads. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::rc::Rc;

use admin::broker_status::{HealthFacts, OverriddenSetting, SlowDirectory};
use host::memory::{Pressure, pressure};
use operations::health::default_replication_factors;

use super::{reached_limits, unavailable};
use crate::shard::Shard;
use crate::shard::owners::on_owners;
use crate::watchdog::Cause;

pub(super) async fn of(shard: &Rc<Shard>) -> HealthFacts {
    let unavailable_partitions = unavailable::of_broker(shard).await;
    let reached_limits = reached_limits::of_broker(shard).await;
    let corrupt_replicas = corrupt_replicas(shard).await;
    let failed = shard.disks.all.iter().filter(|disk| disk.dir.has_failed());
    let disks = shard.disks.all.iter();
    let full = disks.filter(|disk| !disk.dir.is_offline() && disk.is_full());
    let mut facts = HealthFacts {
        full_directories: Vec::from_iter(full.map(|disk| disk.dir.path.display().to_string())),
        failed_directories: Vec::from_iter(failed.map(|disk| disk.dir.path.display().to_string())),
        slow_directories: slow_directories(shard),
        unavailable_partitions,
        corrupt_replicas,
        reached_limits,
        disk_reserve_bytes: shard.settings.limits.disk_reserve_bytes,
        is_memory_exhausted: pressure() == Pressure::Critical,
        default_replication_factors: default_replication_factors(&shard.settings),
        overridden_settings: overridden_settings(shard),
        ..HealthFacts::default()
    };
    add_background_failures(shard, &mut facts).await;
    facts
}

/// Adds the failures of the remote tier and of the cleaner, each with the error of one shard.
async fn add_background_failures(shard: &Rc<Shard>, facts: &mut HealthFacts) {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let failures = |owner: Rc<Shard>, ()| {
        let cleaner = owner.meters.borrow().cleaner.clone();
        ready(vec![(owner.tiering.store_failure.current(), cleaner)])
    };
    for (tier_error, cleaner) in on_owners(shard, shards, failures).await {
        facts.tier_error = facts.tier_error.take().or(tier_error);
        facts.uncleanable_count += cleaner.uncleanable;
        facts.cleaner_error = facts.cleaner_error.take().or(cleaner.error);
    }
}

fn overridden_settings(shard: &Shard) -> Vec<OverriddenSetting> {
    let settings = shard.current_settings.borrow();
    config::overridden::find(settings.layers())
        .map(|found| OverriddenSetting {
            name: found.name.to_owned(),
            stored_name: found.stored_name.to_owned(),
            is_cluster_wide: found.is_cluster_wide,
        })
        .collect()
}

fn slow_directories(shard: &Shard) -> Vec<SlowDirectory> {
    let now = runtime::clock::monotonic();
    let directories = shard.disks.all.iter().zip(&shard.condition.directories);
    let online = directories.filter(|(disk, _)| !disk.dir.is_offline());
    let slow = online.filter_map(|(disk, condition)| {
        let findings = condition.findings();
        let cause = findings.sickness(now).or_else(|| findings.symptom(now))?;
        let delay_ms = u64::try_from(findings.longest_wait(now).as_millis()).unwrap_or(u64::MAX);
        Some(SlowDirectory {
            directory: disk.dir.path.display().to_string(),
            cause: cause.description().to_owned(),
            is_unreachable: cause == Cause::Unreachable,
            delay_ms: (cause != Cause::Unreachable).then_some(delay_ms),
            is_sick: findings.sickness(now).is_some(),
        })
    });
    slow.collect()
}

async fn corrupt_replicas(shard: &Shard) -> BTreeMap<String, BTreeSet<i32>> {
    let image = shard.image();
    let mut pieces = shard.long_work.pieces();
    let mut found: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
    for topic in image.topics.iter() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            pieces.spend(1).await;
            if controller::is_corrupt(&image, partition, shard.settings.node_id) {
                found
                    .entry(topic.name.to_string())
                    .or_default()
                    .insert(index);
            }
        }
    }
    found
}
