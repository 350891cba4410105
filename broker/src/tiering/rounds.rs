//! The periodic task of tiered storage. Every `remote.log.manager.task.interval.ms` it reads new remote log metadata,
//! then runs `upkeep` for each partition. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;
use std::sync::Arc;

use anyhow::Result;
use config::internal_topics::REMOTE_LOG_METADATA_TOPIC;
use config::tiering::TierUse;
use host::tally::Tally;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use tier::Remote;

use super::records::Home;
use super::{records, upkeep};
use crate::maintenance::retention::with_files;
use crate::maintenance::wall_clock::{Trust, WallClock};
use crate::shard::Shard;
use crate::shard::budget::Budget;

/// The number of partitions of a shard that run a step concurrently.
const CONCURRENCY_MAX: usize = 8;

/// Runs rounds until the shard stops. `deleted` holds the topics whose deletion was replayed at startup.
pub(crate) async fn run(shard: Rc<Shard>, remote: Remote, deleted: BTreeSet<Uuid>) {
    let remote = shard.tiering.remote.get_or_init(|| remote);
    shard.tiering.deleted_topics.borrow_mut().extend(deleted);
    let (mut wall_clock, permits) = (WallClock::default(), Rc::new(Budget::new(CONCURRENCY_MAX)));
    while !shard.stop.is_requested() {
        let settings = Arc::clone(&shard.settings_now.borrow());
        remote.set_rates(settings.tiering.copy_rate, settings.tiering.fetch_rate);
        let now_ms = clock::now_ms();
        // After a clock jump, use time 0 so that nothing expires.
        let now_ms = if wall_clock.look(now_ms, clock::monotonic()) == Trust::Runs {
            now_ms
        } else {
            0
        };
        if let Err(error) = round(&shard, &permits, now_ms).await {
            report_failure("tiered storage", &error);
        }
        tasks::sleep(settings.tiering.interval).await;
    }
}

fn report_failure(what: impl Display, error: &anyhow::Error) {
    Tally::RemoteCopyErrors.add(1);
    tracing::warn!("{what}: the remote tier has to wait for the next round: {error:#}");
}

async fn round(shard: &Rc<Shard>, permits: &Rc<Budget>, now_ms: i64) -> Result<()> {
    let (image, own, tiering) = (shard.image(), shard.settings.node_id, &shard.tiering);
    let is_known = |id: &PartitionId| image.topic_by_id(id.0).is_some();
    tiering
        .catalogs
        .borrow_mut()
        .retain(|id, catalog| is_known(id) || !catalog.is_empty());
    tiering.attempts.borrow_mut().retain(|id, _| is_known(id));
    tiering
        .copied_until
        .borrow_mut()
        .retain(|id, _| is_known(id));
    // The leader of a metadata partition cleans up the deleted topics that are recorded in it.
    let mut by_home: BTreeMap<Home, Vec<PartitionId>> = records::homes(&image)
        .into_iter()
        .filter(|home| home.leader == own)
        .map(|home| (home, Vec::new()))
        .collect();
    let unknown: Vec<_> = tiering
        .catalogs
        .borrow()
        .keys()
        .filter(|id| !is_known(id))
        .copied()
        .collect();
    for id in unknown {
        if let Some(ids) = by_home.get_mut(&records::home_of(shard, id).await?) {
            ids.push(id);
        }
    }
    let mut pieces = shard.long_work.pieces();
    for topic in image
        .topics
        .iter()
        .filter(|topic| !topic.internal && &*topic.name != REMOTE_LOG_METADATA_TOPIC)
    {
        let is_off = shard.topic_config(&image, topic).tier == TierUse::Off;
        for id in shard.owned_of(topic) {
            pieces.spend(1).await;
            let partition = match is_off {
                true => shard.partitions.get(id).filter(|partition| {
                    partition.log().is_remote(partition.log().earliest_offset())
                }),
                false => with_files(shard, topic, id).await,
            };
            if partition.is_some() {
                by_home
                    .entry(records::home_of(shard, id).await?)
                    .or_default()
                    .push(id);
            }
        }
    }
    let (shard, permits) = (Rc::clone(shard), Rc::clone(permits));
    tasks::for_each(by_home, CONCURRENCY_MAX, move |(home, ids)| {
        begin_all(Rc::clone(&shard), Rc::clone(&permits), home, ids, now_ms)
    })
    .await;
    Ok(())
}

async fn begin_all(
    shard: Rc<Shard>,
    permits: Rc<Budget>,
    home: Home,
    ids: Vec<PartitionId>,
    now_ms: i64,
) {
    if let Err(error) = records::catch_up(&shard, home).await {
        return report_failure("tiered storage", &error);
    }
    for id in ids {
        if shard.tiering.busy.borrow_mut().insert(id) {
            tasks::spawn(take_steps(
                Rc::clone(&shard),
                Rc::clone(&permits),
                id,
                now_ms,
            ))
            .detach();
        }
    }
}

async fn take_steps(shard: Rc<Shard>, permits: Rc<Budget>, id: PartitionId, now_ms: i64) {
    while !shard.stop.is_requested() {
        let _permit = permits.acquire(1).await;
        match Box::pin(upkeep::step(&shard, id, now_ms)).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(error) => match shard.partitions.get(id) {
                Some(partition) => report_failure(partition.log().id(), &error),
                None => report_failure(id.0, &error),
            },
        }
        break;
    }
    shard.tiering.busy.borrow_mut().remove(&id);
}
