//! Log compaction on a shard: picks the next log to clean, and runs its rounds on a cleaner thread. Shell;
//! `storage::compaction` has the rules.
//!
//! The logs of a shard are cleaned one at a time, the dirtiest first, as in Kafka. If a round fails on a corrupt segment, the error is
//! logged and the log is uncleanable until it is reopened.

use std::rc::{Rc, Weak};

use config::effective::CleanerSettings;
use config::topic::TopicConfig;
use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::compaction::clean::{CleanError, CleanLimits, Round};
use storage::compaction::plan::{Cleanable, Lags};

use crate::maintenance::cleaner::Cleaner;
use crate::maintenance::{retention, tombstones};
use crate::partition::Partition;
use crate::shard::Shard;

/// The replicas whose round has failed. A replica that is replicated again, or reassigned away and back, counts as a
/// new one.
type Uncleanable = HashMap<PartitionId, Weak<Partition>>;

/// Compacts until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>, cleaner: Cleaner) {
    let mut uncleanable = Uncleanable::default();
    runtime::tasks::sleep(shard.settings.initial_task_delay).await;
    while !shard.stop.is_requested() {
        uncleanable.retain(|id, failed| {
            let open = shard.partitions.get(*id);
            open.is_some_and(|open| Rc::as_ptr(&open) == failed.as_ptr())
        });
        let backoff = match dirtiest(&shard, &uncleanable).await {
            None => shard.current_settings.borrow().cleaner.backoff,
            Some(due) => match compact(&shard, &cleaner, &due).await {
                Next::Continue => continue,
                Next::BackOff => shard.current_settings.borrow().cleaner.backoff,
                Next::Uncleanable => {
                    uncleanable.insert(due.id, Rc::downgrade(&due.partition));
                    continue;
                }
            },
        };
        runtime::tasks::sleep(backoff).await;
    }
}

/// A log that is due for compaction.
struct Due {
    id: PartitionId,
    partition: Rc<Partition>,
    config: Rc<TopicConfig>,
    cleanable: Cleanable,
}

/// Returns the log with the highest dirty ratio among those that are due.
async fn dirtiest(shard: &Rc<Shard>, uncleanable: &Uncleanable) -> Option<Due> {
    let image = shard.image();
    let mut dirtiest: Option<Due> = None;
    for topic in image.topics.iter() {
        let owned = shard.owned_of(topic);
        if owned.is_empty() {
            continue;
        }
        let config = shard.topic_config(&image, topic);
        if !config.cleanup_policy.compact {
            continue;
        }
        let lags = lags(&config);
        for id in owned {
            if uncleanable.contains_key(&id) || shard.disks.moves.borrow().contains_key(&id) {
                continue;
            }
            runtime::tasks::yield_now().await;
            let Some(partition) = retention::open_if_exists(shard, topic, id).await else {
                continue;
            };
            let found = partition.log().cleanable(&lags, clock::now_ms()).await;
            let cleanable = match found {
                Ok(Some(cleanable)) if cleanable.is_due(&lags) => cleanable,
                Ok(_) => continue,
                Err(_) if partition.log().is_deleted() => continue,
                Err(error) => {
                    tracing::error!(partition = %partition.log().id(), "compaction failed: {error}");
                    continue;
                }
            };
            let ratio = |due: &Due| due.cleanable.dirty_ratio;
            if dirtiest
                .as_ref()
                .is_none_or(|other| cleanable.dirty_ratio > ratio(other))
            {
                dirtiest = Some(Due {
                    id,
                    partition,
                    config: Rc::clone(&config),
                    cleanable,
                });
            }
        }
    }
    dirtiest
}

/// Whether a log may have another round.
enum Next {
    Continue,
    /// The round ran out of disk space, file descriptors or memory.
    BackOff,
    /// The replica is uncleanable until it is reopened.
    Uncleanable,
}

/// Runs one round and logs its result.
async fn compact(shard: &Rc<Shard>, cleaner: &Cleaner, due: &Due) -> Next {
    let log = due.partition.log();
    let begun = clock::monotonic();
    match round(shard, cleaner, due).await {
        Ok(round) => {
            let took_ms = (clock::monotonic() - begun).as_millis();
            tracing::info!(
                partition = %log.id(), took_ms, cleaned_to = round.end_offset,
                bytes_before = round.bytes_before, bytes_after = round.bytes_after,
                records_before = round.records_before, records_after = round.records_after,
                keys = round.keys_count, "compacted"
            );
            Next::Continue
        }
        // Retention or a deletion changed the log during the round. The next round sees its new state.
        Err(CleanError::Superseded) => Next::Continue,
        Err(_) if log.is_deleted() => Next::Continue,
        Err(error) if error.is_shortage() => {
            tracing::warn!(partition = %log.id(), "compaction failed and will be retried: {error}");
            Next::BackOff
        }
        Err(error) => {
            tracing::error!(
                partition = %log.id(),
                "compaction failed; the partition is uncleanable until a restart: {error}"
            );
            Next::Uncleanable
        }
    }
}

async fn round(shard: &Rc<Shard>, cleaner: &Cleaner, due: &Due) -> Result<Round, CleanError> {
    let log = due.partition.log();
    let now_ms = clock::now_ms();
    let delete_retention_ms = i64::try_from(due.config.delete_retention_ms).unwrap_or(i64::MAX);
    let settings = shard.current_settings.borrow().cleaner;
    let limits = limits(&settings, &due.config);
    let mut job = log
        .clean_job(&due.cleanable, limits, now_ms, delete_retention_ms)
        .await?;
    let removable_below = tombstones::removable_below(shard, due.id);
    job.removable_below = removable_below;
    let swap = async |group| {
        if tombstones::removable_below(shard, due.id) < removable_below {
            return false; // a replica was added or left the ISR during the round
        }
        match log.swap(group).await {
            Ok(()) => !shard.stop.is_requested(),
            Err(_) if log.is_deleted() => false,
            Err(error) => {
                tracing::warn!(partition = %log.id(), "compaction failed: {error}");
                false
            }
        }
    };
    let cleaned = cleaner.run(job, settings.threads, swap).await;
    match &cleaned {
        Ok(round) => log.note_cleaned(round.end_offset).await?,
        Err(_) => log.discard_cleaned().await?,
    }
    cleaned
}

fn lags(config: &TopicConfig) -> Lags {
    let signed = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
    Lags {
        min_compaction_lag_ms: signed(config.min_compaction_lag_ms),
        max_compaction_lag_ms: signed(config.max_compaction_lag_ms),
        min_cleanable_dirty_ratio: config.min_cleanable_dirty_ratio,
    }
}

fn limits(settings: &CleanerSettings, config: &TopicConfig) -> CleanLimits {
    CleanLimits {
        segment_bytes: u64::from(config.segment_bytes),
        index_interval_bytes: u64::from(config.index_interval_bytes),
        index_bytes_max: u64::from(config.index_bytes_max),
        key_bytes_max: settings.key_bytes_max / settings.threads,
        key_load_factor: settings.key_load_factor,
        bytes_per_second: settings.bytes_per_second,
    }
}
