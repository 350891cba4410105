//! Maintenance of one tiered partition. Every replica applies local retention; the leader also copies segments to the
//! remote store and deletes expired ones there. Shell; `deletion` has the rules.

use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Result, ensure};
use config::copy_lag::CopyLag;
use config::tiering::RemoteStorageMode;
use config::topic::TopicConfig;
use host::process_metrics::ProcessMetric;
use metadata::image::TopicImage;
use metadata::uuid::random_id;
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::log::Log;
use storage::log::producer_state::producers::Expiry;
use tier::segment::{Segment, State};

use super::deletion::{self, LogState, StepOutcome, VerifiedCopies};
use super::records;
use super::rounds::{report_failure, report_step_failure};
use crate::partition::Partition;
use crate::partition::config::{local_retention, retention};
use crate::shard::Shard;

/// Runs one step for a partition. Returns whether there may be more work.
pub(super) async fn step(shard: &Rc<Shard>, id: PartitionId, now_ms: i64) -> Result<bool> {
    let began = clock::monotonic();
    let image = shard.image();
    let tiering = &shard.tiering;
    let Some(topic) = image.topic_by_id(id.topic_id) else {
        if !super::is_home_of(shard, id) {
            return Ok(false);
        }
        if tiering.deleted_topics.borrow().contains(&id.topic_id) {
            let segments = tiering.with_catalog(id, |catalog| deletion::of_deleted_topic(catalog));
            records::write(shard, &segments, State::DeleteStarted).await?;
        }
        return delete_objects(shard, id).await;
    };
    let Some(partition) = shard
        .partitions
        .get(id)
        .filter(|partition| !partition.log().has_failed() && !partition.log().is_truncating())
    else {
        return Ok(false);
    };
    let config = shard.topic_config(&image, topic);
    let log = partition.log();
    let leader_epoch = partition.leader_epoch();
    tiering.with_catalog(id, |catalog| catalog.missing.clear());
    if config.tier == RemoteStorageMode::Copies {
        let uncopied = tiering.uncopied(log);
        tiering.copied_until.borrow_mut().insert(id, uncopied);
    } else {
        tiering.copied_until.borrow_mut().remove(&id);
    }
    if !partition.is_led_here() {
        return apply_local_retention(shard, log, topic, now_ms).await;
    }
    if config.tier == RemoteStorageMode::Deletes {
        // Remote storage is being disabled with deletion: keep only the local log.
        log.advance_start_offset(log.start_offset()).await?;
        let segments =
            tiering.with_catalog(id, |catalog| deletion::all_segments(catalog, leader_epoch));
        records::write(shard, &segments, State::DeleteStarted).await?;
        return delete_objects(shard, id).await;
    }
    apply_retention(shard, &partition, &config, now_ms).await?;
    // A failure of one of these three operations does not prevent the others.
    let remote_deletion = delete_objects(shard, id).await;
    let local_deletion = apply_local_retention(shard, log, topic, now_ms).await;
    // The config may have changed while those two waited for the store.
    let config = shard.topic_config(&shard.image(), topic);
    let copy = if config.tier == RemoteStorageMode::Copies && partition.is_led_here() {
        copy_next(shard, log, config.remote_copy_lag, now_ms).await
    } else {
        Ok(false)
    };
    let outcome = StepOutcome::new(copy, remote_deletion, local_deletion);
    for error in &outcome.errors {
        report_step_failure(shard, id, began, error);
    }
    Ok(outcome.has_more_work)
}

/// Applies retention to the whole log, remote and local. The log start offset advances before any remote segment is
/// marked for deletion.
async fn apply_retention(
    shard: &Rc<Shard>,
    partition: &Partition,
    config: &TopicConfig,
    now_ms: i64,
) -> Result<()> {
    let tiering = &shard.tiering;
    let log = partition.log();
    // Read before any wait: this broker must not mark the segments of a later leader.
    let leader_epoch = partition.leader_epoch();
    let (uncopied_bytes, _) = log.bytes_from(tiering.uncopied(log));
    let state = LogState {
        start_offset: log.earliest_offset(),
        local_start_offset: log.start_offset(),
        high_watermark: partition.high_watermark().get(),
        uncopied_bytes,
    };
    let start_offset = tiering.with_lineage(log, |catalog, lineage| {
        deletion::next_start_offset(catalog, lineage, state, retention(config), now_ms)
    });
    let start_offset = log.advance_start_offset(start_offset).await?;
    let is_listed = tiering.with_lineage(log, |catalog, lineage| {
        catalog.at(start_offset, lineage).is_some()
    });
    if log.is_remote(start_offset) && !is_listed {
        let error = anyhow::anyhow!(
            "the remote log metadata has no segment for offset {start_offset}, so retention cannot pass it; if that metadata has expired, delete those records with DeleteRecords"
        );
        report_failure(log.id(), &error);
    }
    let segments = tiering.with_lineage(log, |catalog, lineage| {
        deletion::obsolete_segments(catalog, lineage, start_offset, leader_epoch)
    });
    records::write(shard, &segments, State::DeleteStarted).await
}

/// Deletes segments from the remote store and records that. Returns whether more may be left.
async fn delete_objects(shard: &Rc<Shard>, id: PartitionId) -> Result<bool> {
    let abandoned_before_ms = clock::now_ms().saturating_sub(shard.settings.tiering.orphan_ms);
    let segments = shard.tiering.with_catalog(id, |catalog| {
        deletion::next_objects(catalog, abandoned_before_ms)
    });
    for segment in &segments {
        shard.tiering.remote()?.delete(segment).await?;
        ProcessMetric::RemoteDeletes.add(1);
    }
    records::write(shard, &segments, State::DeleteFinished).await?;
    Ok(segments.len() == deletion::SEGMENTS_MAX)
}

/// Deletes expired local segments, each only after the remote store has confirmed that it still has the copy.
async fn apply_local_retention(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    topic: &TopicImage,
    now_ms: i64,
) -> Result<bool> {
    let current_retention = || {
        let config = shard.topic_config(&shard.image(), topic);
        config.tier.is_on().then(|| local_retention(&config))
    };
    let Some(retention) = current_retention() else {
        return Ok(false);
    };
    let Some(due) = log.due_before(retention, now_ms).await? else {
        return Ok(false);
    };
    let tiering = &shard.tiering;
    let due = log.segment_base(due.min(tiering.uncopied(log)));
    let mut verified = VerifiedCopies::new(log.start_offset(), due);
    while let Some(offset) = verified.next_offset()
        && let Some(link) =
            tiering.with_lineage(log, |catalog, lineage| catalog.at(offset, lineage))
    {
        if tiering.remote()?.has(&link.segment).await? {
            verified.add(&link);
            continue;
        }
        // its leader may just have deleted it
        records::catch_up_on(shard, link.segment.partition).await?;
        if tiering.with_catalog(link.segment.partition, |catalog| {
            catalog.state_of(&link.segment)
        }) == Some(State::CopyFinished)
        {
            tracing::error!(
                "{}: the store has lost the copy from offset {offset} on; the segment stays until it is copied again",
                log.id()
            );
            tiering.with_catalog(link.segment.partition, |catalog| {
                catalog.missing.push(link.segment.id)
            });
        }
    }
    // The config may have changed meanwhile, and the log may have been truncated.
    if current_retention() != Some(retention) {
        return Ok(false);
    }
    let before = log.segment_base(verified.deletable_before().min(tiering.uncopied(log)));
    Ok(!log.is_truncating() && log.delete_copied(before).await? > 0)
}

fn is_corruption(error: &anyhow::Error) -> bool {
    error.is::<tier::UnreadableSegment>()
        && !error.downcast_ref().is_some_and(runtime::ring::is_shortage)
}

/// Copies the next segment to the remote store, if it is due. Returns whether a copy was completed.
async fn copy_next(shard: &Rc<Shard>, log: &Log, lag: CopyLag, now_ms: i64) -> Result<bool> {
    let (tiering, id) = (&shard.tiering, log.id().partition_id());
    let from = tiering.uncopied(log);
    let Some(local) = log.copyable(from).await? else {
        return Ok(false);
    };
    let (newer_bytes, _) = log.bytes_from(local.end_offset);
    if !lag.is_due(now_ms.saturating_sub(local.max_timestamp), newer_bytes) {
        return Ok(false);
    }
    let last_attempt = tiering.attempts.borrow().get(&id).copied();
    let mut segment = Segment::of(log.id(), &local, last_attempt.unwrap_or_default());
    ensure!(
        tiering.with_lineage(log, |_, lineage| segment.agrees_until(lineage)) == local.end_offset,
        "the leader epochs of segment {} are not known",
        local.base_offset
    );
    let is_retry =
        tiering.with_catalog(id, |catalog| catalog.state_of(&segment)) == Some(State::CopyStarted);
    if !is_retry {
        segment.id = random_id(&mut || shard.random());
    }
    let segments = [Arc::new(segment)];
    let [segment] = &segments;
    if !is_retry {
        tiering.attempts.borrow_mut().insert(id, segment.id);
        records::write(shard, &segments, State::CopyStarted).await?;
        ensure!(
            tiering
                .with_catalog(id, |catalog| catalog.state_of(segment))
                .is_some(),
            "the segment's metadata record was written but not read back"
        );
    }
    let whole_before = |offset: i64| {
        tiering
            .with_lineage(log, |catalog, lineage| catalog.at(offset - 1, lineage))
            .filter(|link| link.is_whole())
    };
    let before = whole_before(from)
        .or_else(|| whole_before(local.base_offset))
        .map(|link| link.segment);
    let producers_max = log.store().producers_max();
    let expiry = Expiry {
        now_ms: clock::now_ms(),
        expiration_ms: log.config().producer_expiration_ms,
    };
    let (remote, base) = (tiering.remote()?, local.base_offset);
    let copy = remote.copy(segment, local, before, expiry, producers_max);
    log.reporting_corruption(copy, |error| is_corruption(error).then_some(base))
        .await?;
    records::write(shard, &segments, State::CopyFinished).await?;
    ProcessMetric::RemoteCopies.add(1);
    ProcessMetric::RemoteCopyBytes.add(segment.bytes);
    let state = tiering.with_catalog(id, |catalog| catalog.state_of(segment));
    if state.is_none() {
        // The next leader abandoned this copy, and cleaned up before the objects were written.
        tiering.remote()?.delete(segment).await?;
    }
    Ok(state == Some(State::CopyFinished))
}
