//! The periodic task of tiered storage. Every `remote.log.manager.task.interval.ms` it reads new remote log metadata,
//! then runs `upkeep` for each partition. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Result;
use config::Settings;
use config::tiering::RemoteStorageMode;
use host::process_metrics::ProcessMetric;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use tier::Remote;

use super::records::MetadataPartition;
use super::{is_home_of, records, upkeep};
use crate::maintenance::retention::open_if_exists;
use crate::maintenance::wall_clock::{ClockState, WallClock};
use crate::partition::activities::{ActivityGuard, ReplicaActivity};
use crate::partition::config::is_internal;
use crate::shard::Shard;
use crate::shard::semaphore::Semaphore;

/// The number of partitions of a shard that run a step concurrently.
const CONCURRENCY_MAX: usize = 8;

/// Runs rounds until the shard stops. `deleted` holds the topics whose deletion was replayed at startup.
pub(crate) async fn run(shard: Rc<Shard>, remote: Remote, deleted: BTreeSet<Uuid>) {
    let remote = shard.tiering.remote.get_or_init(|| remote);
    shard.tiering.deleted_topics.borrow_mut().extend(deleted);
    let set_rates = |current: &Settings| {
        remote.set_rates(current.tiering.copy_rate, current.tiering.fetch_rate);
    };
    shard
        .applying_settings(set_rates, Box::pin(run_rounds(&shard)))
        .await;
}

async fn run_rounds(shard: &Rc<Shard>) {
    let (mut wall_clock, permits) = (
        WallClock::default(),
        Rc::new(Semaphore::new(CONCURRENCY_MAX)),
    );
    while !shard.stop.is_requested() {
        let now_ms = clock::now_ms();
        // After a clock jump, use time 0 so that nothing expires.
        let now_ms = if wall_clock.check(now_ms, clock::monotonic()) == ClockState::Trusted {
            now_ms
        } else {
            0
        };
        if let Err(error) = round(shard, &permits, now_ms).await {
            report_failure("tiered storage", &error);
        }
        tasks::sleep(shard.settings.tiering.interval).await;
    }
}

/// Reports the failure of a partition's step that began at `began`.
pub(super) fn report_step_failure(
    shard: &Shard,
    id: PartitionId,
    began: Duration,
    error: &anyhow::Error,
) {
    let interval = shard.settings.tiering.interval;
    shard.tiering.store_failure.record(error, began, interval);
    match shard.partitions.get(id) {
        Some(partition) => report_failure(partition.log().id(), error),
        None => report_failure(id.topic_id, error),
    }
}

pub(super) fn report_failure(what: impl Display, error: &anyhow::Error) {
    ProcessMetric::RemoteCopyErrors.add(1);
    tracing::warn!("{what}: the remote tier has to wait for the next round: {error:#}");
}

async fn round(shard: &Rc<Shard>, permits: &Rc<Semaphore>, now_ms: i64) -> Result<()> {
    let image = shard.image();
    let node_id = shard.settings.node_id;
    let tiering = &shard.tiering;
    let is_known = |id: &PartitionId| image.topic_by_id(id.topic_id).is_some();
    forget_unknown(shard, is_known);
    // The leader of a metadata partition cleans up the deleted topics that are recorded in it.
    let mut by_metadata_partition: BTreeMap<MetadataPartition, Vec<PartitionId>> =
        records::metadata_partitions(&image)
            .into_iter()
            .filter(|metadata| metadata.leader == node_id)
            .map(|metadata| (metadata, Vec::new()))
            .collect();
    let unknown: Vec<_> = tiering
        .catalogs
        .borrow()
        .keys()
        .filter(|id| !is_known(id))
        .copied()
        .collect();
    for id in unknown {
        if let Some(ids) =
            by_metadata_partition.get_mut(&records::metadata_partition_of(shard, id).await?)
        {
            ids.push(id);
        }
    }
    let mut pieces = shard.long_work.pieces();
    for topic in image.topics.iter().filter(|topic| !is_internal(topic)) {
        for id in shard.owned_of(topic) {
            // The config is cached, so it must not come from an image that has been replaced meanwhile.
            let is_off = shard.topic_config(&shard.image(), topic).tier == RemoteStorageMode::Off;
            pieces.spend(1).await;
            let partition = if is_off {
                shard.partitions.get(id).filter(|partition| {
                    partition.log().is_remote(partition.log().earliest_offset())
                })
            } else {
                open_if_exists(shard, topic, id).await
            };
            if partition.is_some() {
                by_metadata_partition
                    .entry(records::metadata_partition_of(shard, id).await?)
                    .or_default()
                    .push(id);
            }
        }
    }
    let (shard, permits) = (Rc::clone(shard), Rc::clone(permits));
    tasks::for_each(
        by_metadata_partition,
        CONCURRENCY_MAX,
        move |(metadata, ids)| {
            start_tasks(
                Rc::clone(&shard),
                Rc::clone(&permits),
                metadata,
                ids,
                now_ms,
            )
        },
    )
    .await;
    Ok(())
}

/// Drops the state of partitions that are not in the metadata. A catalog stays on its home shard while it has
/// segments to delete.
fn forget_unknown(shard: &Shard, is_known: impl Fn(&PartitionId) -> bool) {
    let tiering = &shard.tiering;
    let deleted = tiering.deleted_topics.borrow();
    for skipped in tiering.skipped.borrow_mut().values_mut() {
        skipped.retain(|id| !deleted.contains(&id.topic_id));
    }
    tiering
        .catalogs
        .borrow_mut()
        .retain(|id, catalog| is_known(id) || (is_home_of(shard, *id) && !catalog.is_empty()));
    tiering.attempts.borrow_mut().retain(|id, _| is_known(id));
    tiering
        .copied_until
        .borrow_mut()
        .retain(|id, _| is_known(id));
}

async fn start_tasks(
    shard: Rc<Shard>,
    permits: Rc<Semaphore>,
    metadata: MetadataPartition,
    ids: Vec<PartitionId>,
    now_ms: i64,
) {
    if let Err(error) = records::catch_up(&shard, metadata).await {
        return report_failure("tiered storage", &error);
    }
    for id in ids {
        let has_catalog = records::has_catalog(&shard, metadata, id);
        if has_catalog
            && let Some(activity) = shard
                .partitions
                .activities
                .try_begin(id, ReplicaActivity::Tiering)
        {
            tasks::spawn(run_steps(
                Rc::clone(&shard),
                Rc::clone(&permits),
                id,
                now_ms,
                activity,
            ))
            .detach();
        }
    }
}

async fn run_steps(
    shard: Rc<Shard>,
    permits: Rc<Semaphore>,
    id: PartitionId,
    now_ms: i64,
    _activity: ActivityGuard,
) {
    while !shard.stop.is_requested() {
        let _permit = permits.acquire(1).await;
        let began = clock::monotonic();
        match Box::pin(upkeep::step(&shard, id, now_ms)).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => report_step_failure(&shard, id, began, &error),
        }
        break;
    }
}
