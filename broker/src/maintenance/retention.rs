//! The periodic retention check, which each shard runs on the partitions that it owns. Shell.
//!
//! Partitions are checked one at a time, each with a bounded number of segments, and the shard's other tasks run in
//! between. A partition that has files but has not been used since startup is opened for the check: old records expire
//! whether or not they are read.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::log::{Log, LogId};

use crate::maintenance::wall_clock::{ClockState, WallClock};
use crate::partition::Partition;
use crate::shard::Shard;

/// The pause after deleting segments, which leaves the disk to other partitions.
const PAUSE: Duration = Duration::from_millis(10);

/// Checks retention every `log.retention.check.interval.ms`, until the shard stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let settings = Arc::clone(&shard.settings);
    let mut wall_clock = WallClock::default();
    let _first = wall_clock.check(clock::now_ms(), clock::monotonic());
    runtime::tasks::sleep(settings.initial_task_delay).await;
    while !shard.stop.is_requested() {
        match wall_clock.check(clock::now_ms(), clock::monotonic()) {
            ClockState::Trusted => check_all(&shard).await,
            ClockState::Distrusted => {}
            ClockState::Jumped(ahead_ms) if shard.index == 0 => tracing::error!(
                ahead_ms,
                "the wall clock jumped ahead: retention deletes nothing for an hour"
            ),
            ClockState::Jumped(_) => {}
        }
        runtime::tasks::sleep(settings.retention_check_interval).await;
    }
}

async fn check_all(shard: &Rc<Shard>) {
    let image = shard.image();
    for topic in image.topics.iter() {
        for id in shard.owned_of(topic) {
            if shard.stop.is_requested() {
                return;
            }

            if let Some(partition) = open_if_exists(shard, topic, id).await {
                check(&partition).await;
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

async fn check(partition: &Partition) {
    let log = partition.log();
    let deleted = if partition.is_led_here() {
        log.enforce_retention(clock::now_ms()).await
    } else {
        // a follower deletes what its leader has deleted
        Ok(log.drop_deleted().await)
    };
    match deleted {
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
}
