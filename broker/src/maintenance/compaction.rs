//! Log compaction on a shard: picks the next log to clean, and runs its rounds on a cleaner thread. Shell;
//! `storage::compaction` has the rules.
//!
//! One scan of the topics queues all logs that are due. They are cleaned one at a time, the dirtiest first. If a round fails on a
//! corrupt segment, the error is logged and the log is uncleanable until it is reopened or the segment is replaced.

use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use admin::text::truncated_error;
use config::Settings;
use config::effective::CleanerSettings;
use config::topic::TopicConfig;
use foldhash::HashMap;
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::compaction::clean::{CleanError, CleanLimits, Round};
use storage::compaction::plan::{Cleanable, Lags};
use storage::log::is_full;

use crate::maintenance::cleaner::{Cleaner, FreeThread};
use crate::maintenance::compaction_space::{Space, retry_bytes};
use crate::maintenance::{retention, tombstones};
use crate::partition::Partition;
use crate::partition::activities::ReplicaActivity;
use crate::partition::config::index_bytes_max;
use crate::shard::Shard;

/// The keys of all rounds take at most this fraction of the memory limit, so that they alone cause no memory pressure.
const KEYS_ONE_IN: usize = 4;
/// A round that lacked space is repeated after this time, even if the free space has not grown.
const SPACE_RETRY_INTERVAL: Duration = Duration::from_mins(15);
const CANCELLATION_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// The replicas whose last round has failed, also while it is retried. A replica that is replicated again, or reassigned away and back, counts as a
/// new one.
type Uncleanable = HashMap<PartitionId, Failed>;

/// What the last scan of a shard's logs has found.
#[derive(Clone, Debug, Default)]
pub(crate) struct CleanerStatus {
    /// The highest dirty ratio of the logs that were due.
    pub(crate) dirty_ratio_max: f64,
    /// When a scan or a round last ended.
    pub(crate) last_run: Option<Duration>,
    pub(crate) uncleanable: usize,
    /// The name of one uncleanable log, and its error.
    pub(crate) error: Option<String>,
}

struct Failed {
    partition: Weak<Partition>,
    /// The name of the log, and the error of its round.
    error: String,
    was_corrupt: bool,
    /// After a lack of space: the free bytes and the time, either of which allows another round.
    retry_from: Option<(u64, Duration)>,
}

impl Failed {
    fn of(partition: &Rc<Partition>, error: &CleanError) -> Self {
        Self {
            partition: Rc::downgrade(partition),
            error: truncated_error(&format!("{}: {error}", partition.log().id())),
            was_corrupt: partition.log().is_corrupt(),
            retry_from: None,
        }
    }

    fn for_space(partition: &Rc<Partition>, error: &CleanError, before: Space) -> Self {
        let more_bytes = retry_bytes(before, measure_space(partition));
        Self {
            retry_from: Some((more_bytes, clock::monotonic() + SPACE_RETRY_INTERVAL)),
            ..Self::of(partition, error)
        }
    }

    fn is_retry_due(&self) -> bool {
        let retry = self.retry_from.zip(self.partition.upgrade());
        retry.is_some_and(|((bytes, time), partition)| {
            partition.log().store().free_bytes() >= bytes || clock::monotonic() >= time
        })
    }

    fn applies_to(&self, open: &Rc<Partition>) -> bool {
        Rc::as_ptr(open) == self.partition.as_ptr()
            && (!self.was_corrupt || open.log().is_corrupt())
    }
}

fn measure_space(partition: &Partition) -> Space {
    let store = partition.log().store();
    Space {
        free_bytes: store.free_bytes(),
        output_bytes: store.compaction_output_bytes(),
    }
}

/// Compacts until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>, cleaner: Cleaner) {
    let mut uncleanable = Uncleanable::default();
    runtime::tasks::sleep(shard.settings.initial_task_delay).await;
    while !shard.stop.is_requested() {
        uncleanable.retain(|id, failed| {
            let open = shard.partitions.get(*id);
            open.is_some_and(|open| failed.applies_to(&open))
                && config_if_compacted(&shard, *id).is_some()
        });
        if !compact_all(&shard, &cleaner, &mut uncleanable).await {
            let backoff = shard.current_settings.borrow().cleaner.backoff;
            let (Ok(()) | Err(_)) = runtime::tasks::timeout(backoff, shard.next_settings()).await;
        }
    }
}

/// Runs a round for each log that is due. Returns whether to scan again without a backoff.
async fn compact_all(shard: &Rc<Shard>, cleaner: &Cleaner, uncleanable: &mut Uncleanable) -> bool {
    let queue = dirtiest_first(shard, uncleanable).await;
    let (mut has_run, mut continues) = (false, true);
    for id in queue.into_iter().take_while(|_| !shard.stop.is_requested()) {
        let threads_max = shard.current_settings.borrow().cleaner.threads;
        let Some(thread) = cleaner.free_thread(threads_max).await else {
            return false;
        };
        // The log or its configuration may have changed in the queue.
        let Some(due) = find_due(shard, id).await else {
            continue;
        };
        if due.partition.log().is_deleted() {
            continue; // another shard may have its files by now
        }
        let Some(_activity) = shard
            .partitions
            .activities
            .try_begin(id, ReplicaActivity::Compaction)
        else {
            continue;
        };
        has_run = true;
        let space = measure_space(&due.partition);
        let next = compact(shard, thread, &due).await;
        shard.meters.borrow_mut().cleaner.last_run = Some(clock::monotonic());
        match next {
            Next::Continue => drop(uncleanable.remove(&id)),
            Next::BackOff => continues = false,
            // A smaller log may still fit, and free space for this one.
            Next::WaitForSpace(error) => {
                uncleanable.insert(id, Failed::for_space(&due.partition, &error, space));
                continues = false;
            }
            Next::Uncleanable(error) => {
                uncleanable.insert(id, Failed::of(&due.partition, &error));
            }
        }
    }
    has_run && continues
}

/// A log that is due for compaction.
struct Due {
    id: PartitionId,
    partition: Rc<Partition>,
    config: Rc<TopicConfig>,
    cleanable: Cleanable,
}

/// Returns the logs that are due, by descending dirty ratio.
async fn dirtiest_first(shard: &Rc<Shard>, uncleanable: &mut Uncleanable) -> Vec<PartitionId> {
    let image = shard.image();
    let mut pieces = shard.long_work.pieces();
    let mut queue = Vec::new();
    for topic in image.topics.iter() {
        let owned = shard.owned_of(topic);
        pieces.spend(1 + owned.len()).await;
        for id in owned {
            if !uncleanable.get(&id).is_none_or(Failed::is_retry_due) {
                continue;
            }
            if let Some(due) = find_due(shard, id).await {
                queue.push((due.cleanable.dirty_ratio, id));
            } else {
                uncleanable.remove(&id);
            }
        }
    }
    queue.sort_by(|(left, _), (right, _)| right.total_cmp(left));
    shard.meters.borrow_mut().cleaner = CleanerStatus {
        dirty_ratio_max: queue.first().map_or(0.0, |(ratio, _)| *ratio),
        last_run: Some(clock::monotonic()),
        uncleanable: uncleanable.len(),
        error: uncleanable
            .values()
            .map(|failed| &failed.error)
            .min()
            .cloned(),
    };
    queue.into_iter().map(|(_, id)| id).collect()
}

fn config_if_compacted(shard: &Shard, id: PartitionId) -> Option<Rc<TopicConfig>> {
    let image = shard.image();
    let config = shard.topic_config(&image, image.topic_by_id(id.topic_id)?);
    config.cleanup_policy.compact.then_some(config)
}

/// Returns the log of a partition if it is due now.
async fn find_due(shard: &Rc<Shard>, id: PartitionId) -> Option<Due> {
    let image = shard.image();
    let topic = image.topic_by_id(id.topic_id)?;
    let config = config_if_compacted(shard, id)?;
    runtime::tasks::yield_now().await;
    let partition = retention::open_if_exists(shard, topic, id).await?;
    if shard.disks.is_offline(partition.log()) {
        return None;
    }
    let lags = lags(&config);
    let cleanable = match partition.log().cleanable(&lags, clock::now_ms()).await {
        Ok(found) => found.filter(|cleanable| cleanable.is_due(&lags))?,
        Err(_) if partition.log().is_deleted() => return None,
        Err(error) => {
            tracing::error!(partition = %partition.log().id(), "compaction failed: {error}");
            return None;
        }
    };
    Some(Due {
        id,
        partition,
        config,
        cleanable,
    })
}

/// Whether a log may have another round.
enum Next {
    Continue,
    /// The round ran out of file descriptors or memory.
    BackOff,
    /// Every further round would take the disk below its reserve and fail again.
    WaitForSpace(CleanError),
    /// The replica is uncleanable until it is reopened.
    Uncleanable(CleanError),
}

/// Runs one round and logs its result.
async fn compact(shard: &Rc<Shard>, thread: FreeThread, due: &Due) -> Next {
    let log = due.partition.log();
    let begun = clock::monotonic();
    let truncations = log.truncations_count();
    let round = Box::pin(round(shard, thread, due));
    let is_expired = |base_offset| base_offset < log.segment_base(log.start_offset());
    match log
        .reporting_corruption(round, CleanError::corrupt_segment)
        .await
    {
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
        // The log or its ISR has changed during the round. The next round sees its new state.
        Err(CleanError::Superseded) => Next::Continue,
        Err(_) if log.is_deleted() => Next::Continue,
        // A truncation removes the round's unfinished files, and perhaps its input.
        Err(_) if log.truncations_count() != truncations => Next::Continue,
        // Retention does not wait on a full disk.
        Err(error) if error.corrupt_segment().is_some_and(is_expired) => Next::Continue,
        Err(CleanError::Io(error)) if is_full(&error) => {
            tracing::warn!(partition = %log.id(), "compaction failed and will be retried when the disk has more space: {error}");
            Next::WaitForSpace(CleanError::Io(error))
        }
        Err(error) if error.is_shortage() => {
            tracing::warn!(partition = %log.id(), "compaction failed and will be retried: {error}");
            Next::BackOff
        }
        Err(error) => {
            tracing::error!(
                partition = %log.id(),
                "compaction failed; the partition is uncleanable until a restart: {error}"
            );
            Next::Uncleanable(error)
        }
    }
}

async fn round(shard: &Rc<Shard>, thread: FreeThread, due: &Due) -> Result<Round, CleanError> {
    let log = due.partition.log();
    let now_ms = clock::now_ms();
    let delete_retention_ms = i64::try_from(due.config.delete_retention_ms).unwrap_or(i64::MAX);
    let mut settings = shard.current_settings.borrow().cleaner;
    let memory_bytes = usize::try_from(shard.settings.limits.memory_bytes).unwrap_or(usize::MAX);
    settings.key_bytes_max = settings.key_bytes_max.min(memory_bytes / KEYS_ONE_IN);
    let limits = limits(&settings, &due.config);
    let mut job = log
        .clean_job(&due.cleanable, limits, now_ms, delete_retention_ms)
        .await?;
    let removable_below = tombstones::removable_below(shard, due.id);
    job.removable_below = removable_below;
    let start_offset = log.start_offset();
    let is_obsolete = || {
        // The round keeps its input open, and so holds the space of deleted segments.
        let holds_needed_space = log.store().lacks_space() && log.start_offset() > start_offset;
        log.is_deleted() || holds_needed_space || config_if_compacted(shard, due.id).is_none()
    };
    let swap = async |group| {
        if is_obsolete() {
            return false;
        }
        if tombstones::removable_below(shard, due.id) < removable_below {
            return false; // a replica was added or left the ISR during the round
        }
        match log.swap(group).await {
            Ok(()) => !shard.stop.is_requested(),
            Err(CleanError::Superseded) => false,
            Err(_) if log.is_deleted() => false,
            Err(error) => {
                tracing::warn!(partition = %log.id(), "compaction failed: {error}");
                false
            }
        }
    };
    let rate = job.rate.clone();
    let set_rate = |current: &Settings| rate.set(current.cleaner.bytes_per_second);
    let is_cancelled = Arc::clone(&job.is_cancelled);
    let (abandon, abandoned) = async_channel::bounded(1);
    let watching = async {
        loop {
            runtime::tasks::sleep(CANCELLATION_CHECK_INTERVAL).await;
            is_cancelled.store(is_obsolete(), Ordering::Relaxed);
            if shard.disks.is_offline(log) {
                let (Ok(()) | Err(_)) = abandon.try_send(());
            }
        }
    };
    let running = futures_lite::future::or(thread.run(job, abandoned, swap), watching);
    let cleaned = shard.applying_settings(set_rate, running).await;
    match &cleaned {
        // Its disk may hang. The next startup removes the unfinished files.
        _ if shard.disks.is_offline(log) => {}
        Ok(round) => log.note_cleaned(round).await?,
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
        index_bytes_max: index_bytes_max(config),
        key_bytes_max: settings.key_bytes_max / settings.threads,
        key_load_factor: settings.key_load_factor,
        bytes_per_second: settings.bytes_per_second,
    }
}
