//! The periodic retention check, which each shard runs on the partitions that it owns. Shell.
//!
//! Partitions are checked one at a time, and the shard's other tasks run in
//! between. A partition that has files but has not been used since startup is opened for the check: old records expire
//! whether or not they are read.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use config::topic::TopicConfig;
use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::log::cleanup::retention::Retention;
use storage::log::{Log, LogId};

use crate::maintenance::wall_clock::{ClockState, WallClock};
use crate::partition::Partition;
use crate::partition::activities::ReplicaActivity;
use crate::partition::config::retention;
use crate::shard::Shard;

/// The pause after deleting segments, which leaves the disk to other partitions.
const PAUSE: Duration = Duration::from_millis(10);
/// A check that takes longer continues beside the next ones. It may be waiting for a round of compaction, or for the space that
/// they free.
const CHECK_WAIT_MAX: Duration = Duration::from_millis(500);

/// Checks retention every `log.retention.check.interval.ms`, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let settings = Arc::clone(&shard.settings);
    let mut wall_clock = WallClock::default();
    let _first = wall_clock.check(clock::now_ms(), clock::monotonic());
    runtime::tasks::sleep(settings.initial_task_delay).await;
    while !shard.stop.is_requested() {
        check_all(&shard, &mut wall_clock).await;
        runtime::tasks::sleep(settings.retention_check_interval).await;
    }
}

/// Whether records may be deleted by their age at `now_ms`.
fn is_clock_trusted(shard: &Shard, wall_clock: &mut WallClock, now_ms: i64) -> bool {
    let state = wall_clock.check(now_ms, clock::monotonic());
    if let ClockState::Jumped(ahead_ms) = state
        && shard.index == 0
    {
        tracing::error!(
            ahead_ms,
            "the wall clock jumped ahead: retention deletes nothing by age for an hour; retention.bytes still applies"
        );
    }
    state == ClockState::Trusted
}

async fn check_all(shard: &Rc<Shard>, wall_clock: &mut WallClock) {
    // The time is read once, because the clock may also jump during the check.
    let now_ms = clock::now_ms();
    let by_age = is_clock_trusted(shard, wall_clock, now_ms);
    let (image, activities) = (shard.image(), &shard.partitions.activities);
    for topic in image.topics.iter() {
        for id in shard.owned_of(topic) {
            if shard.stop.is_requested() {
                return;
            }

            if let Some(partition) = open_if_exists(shard, topic, id).await
                && !activities.has(id, ReplicaActivity::Retention)
            {
                let activity = activities.begin(id, ReplicaActivity::Retention);
                let shard = Rc::clone(shard);
                let mut checking = runtime::tasks::spawn(async move {
                    // On a full disk the space matters more than the round of compaction that a deletion cancels.
                    while !partition.log().store().lacks_space()
                        && runtime::tasks::timeout(CHECK_WAIT_MAX, activity.until_unblocked())
                            .await
                            .is_err()
                    {}
                    check(&shard, &partition, now_ms, by_age).await;
                });
                let (Ok(()) | Err(_)) =
                    runtime::tasks::timeout(CHECK_WAIT_MAX, &mut checking).await;
                checking.detach();
            }
            runtime::tasks::yield_now().await;
        }
    }
}

/// Returns the partition if it is open, or has files and can be opened.
pub(crate) async fn open_if_exists(
    shard: &Rc<Shard>,
    topic: &TopicImage,
    id: PartitionId,
) -> Option<Rc<Partition>> {
    if let Some(partition) = shard.partitions.get(id) {
        return Some(partition);
    }
    let log_id = LogId {
        topic_id: id.topic_id,
        topic: Arc::clone(&topic.name),
        partition: id.index,
    };
    if !shard
        .disks
        .stores()
        .any(|store| Log::exists(store, &log_id))
    {
        return None;
    }
    // a failure to open has already been logged
    shard.replica(id).await.ok()
}

/// The limits that a replica applies itself. A follower usually deletes only what is below its leader's log start offset.
fn own_retention(partition: &Partition, config: &TopicConfig) -> Retention {
    if partition.is_led_here() {
        partition.log().config().retention
    } else if partition.log().store().lacks_space() {
        // Its leader may be unable to delete or to copy to the remote tier, because the high watermark waits for it.
        retention(config)
    } else {
        Retention::default()
    }
}

/// Only an append rolls a segment, and a full disk has none. So this lets compaction reach the active one after `segment.ms`.
async fn roll_if_idle(log: &Rc<Log>, now_ms: i64) {
    let idle = Retention {
        ms: Some(log.config().segment_ms),
        ..Retention::default()
    };
    if let Err(error) = log.due_before(idle, now_ms).await {
        tracing::warn!(partition = %log.id(), "cannot roll the active segment for compaction: {error}");
    }
}

async fn check(shard: &Shard, partition: &Partition, now_ms: i64, by_age: bool) {
    let (image, log) = (shard.image(), partition.log());
    let Some(topic) = image.topic_by_id(log.id().topic_id) else {
        return;
    };
    let config = shard.topic_config(&image, topic);
    let mut retention = own_retention(partition, &config);
    retention.ms = retention.ms.filter(|_| by_age);
    match log.apply_retention(retention, now_ms).await {
        Ok(0) => {}
        Ok(segments) => {
            tracing::info!(
                partition = %log.id(), segments, log_start_offset = log.start_offset(),
                "retention deleted old segments"
            );
            runtime::tasks::sleep(PAUSE).await;
        }
        Err(_) if log.is_deleted() => {}
        Err(error) => {
            tracing::error!(partition = %log.id(), "failed to enforce retention: {error}")
        }
    }
    if config.cleanup_policy.compact && log.lacks_space() && !log.store().is_disk_full() {
        roll_if_idle(log, now_ms).await;
    }
}
