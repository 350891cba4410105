//! Maintenance of one tiered partition. Every replica applies local retention; the leader also copies segments to the
//! remote store and deletes expired ones there. Shell.

use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Result, ensure};
use config::tiering::TierUse;
use config::topic::TopicConfig;
use host::tally::Tally;
use protocol::partition_id::PartitionId;
use quorum::driver::startup::random_id;
use runtime::clock;
use storage::log::Log;
use storage::log::producers::Expiry;
use tier::segment::{Segment, State};

use super::records;
use crate::partition::config::{local_retention, retention};
use crate::shard::Shard;

/// The maximum number of remote segments deleted in one step, before other partitions get their turn.
const SEGMENTS_MAX: usize = 64;

/// Runs one step for a partition. Returns whether there may be more work.
pub(super) async fn step(shard: &Rc<Shard>, id: PartitionId, now_ms: i64) -> Result<bool> {
    let (image, tiering) = (shard.image(), &shard.tiering);
    let Some(topic) = image.topic_by_id(id.0) else {
        if tiering.deleted_topics.borrow().contains(&id.0) {
            // A range that starts at `i64::MAX` keeps no segment.
            mark_for_deletion(shard, id, i64::MAX..i64::MAX, i32::MAX).await?;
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
    let (config, log, epoch) = (
        shard.topic_config(&image, topic),
        partition.log(),
        partition.leader_epoch(),
    );
    tiering.with_catalog(id, |catalog| catalog.missing.clear());
    match config.tier == TierUse::Copies {
        true => tiering
            .copied_until
            .borrow_mut()
            .insert(id, tiering.uncopied(log)),
        false => tiering.copied_until.borrow_mut().remove(&id),
    };
    if !partition.is_led_here() {
        return apply_local_retention(shard, log, &config, now_ms).await;
    }
    if config.tier == TierUse::Deletes {
        log.advance_start_offset(log.start_offset()).await?;
        // Remote storage is being disabled with deletion: keep only the local log.
        mark_for_deletion(shard, id, i64::MAX..i64::MAX, epoch).await?;
        return delete_objects(shard, id).await;
    }
    let (remote, uncopied) = (
        log.earliest_offset()..log.start_offset(),
        tiering.uncopied(log),
    );
    // Apply retention to the whole log, remote and local. The log start offset advances before any segment is marked.
    let start = tiering.with_lineage(log, |catalog, lineage| {
        catalog.kept_from(
            remote,
            lineage,
            retention(&config),
            log.bytes_from(uncopied).0,
            now_ms,
        )
    });
    assert!(
        start >= log.earliest_offset(),
        "retention never lowers the log start offset"
    );
    let start = log
        .advance_start_offset(start.min(partition.high_watermark().get()))
        .await?;
    mark_for_deletion(
        shard,
        id,
        start..tiering.with_lineage(log, |catalog, lineage| catalog.copied_until(start, lineage)),
        epoch,
    )
    .await?;
    // A failure of one of these three operations does not prevent the others.
    let deleted = delete_objects(shard, id).await;
    let freed = apply_local_retention(shard, log, &config, now_ms).await;
    let copied =
        config.tier == TierUse::Copies && partition.is_led_here() && copy_next(shard, log).await?;
    Ok(copied || deleted? | freed?)
}

/// Writes `DeleteStarted` for the remote segments that are no longer needed, given that the offsets in `copied` are
/// kept.
async fn mark_for_deletion(
    shard: &Rc<Shard>,
    id: PartitionId,
    copied: Range<i64>,
    leader_epoch: i32,
) -> Result<()> {
    let surplus: Vec<_> = shard.tiering.with_catalog(id, |catalog| {
        catalog.surplus(copied, leader_epoch).collect()
    });
    records::write(shard, &surplus, State::DeleteStarted).await
}

/// Deletes segments from the remote store and records that. Returns whether more may be left.
async fn delete_objects(shard: &Rc<Shard>, id: PartitionId) -> Result<bool> {
    let before_ms = clock::now_ms().saturating_sub(shard.settings.tiering.orphan_ms);
    let deletable: Vec<_> = shard.tiering.with_catalog(id, |catalog| {
        catalog.doomed(before_ms).take(SEGMENTS_MAX).collect()
    });
    for segment in &deletable {
        shard.tiering.remote()?.delete(segment).await?;
        Tally::RemoteDeletes.add(1);
    }
    records::write(shard, &deletable, State::DeleteFinished).await?;
    Ok(deletable.len() == SEGMENTS_MAX)
}

/// Deletes a local segment only after the remote store has confirmed that it still has the copy. The local log always
/// reaches back to the end of a complete copy, where a new replica can start.
async fn apply_local_retention(
    shard: &Rc<Shard>,
    log: &Rc<Log>,
    config: &TopicConfig,
    now_ms: i64,
) -> Result<bool> {
    if !config.tier.is_on() {
        return Ok(false);
    }
    let Some(due) = log.due_before(local_retention(config), now_ms).await? else {
        return Ok(false);
    };
    let (tiering, mut verified_until) = (&shard.tiering, log.start_offset());
    let due = log.segment_base(due.min(tiering.uncopied(log)));
    let mut complete_until = verified_until;
    while complete_until < due
        && let Some(link) =
            tiering.with_lineage(log, |catalog, lineage| catalog.at(verified_until, lineage))
    {
        if tiering.remote()?.has(&link.segment).await? {
            assert!(link.offsets.end > verified_until, "a link has offsets");
            verified_until = link.offsets.end;
            if link.is_whole() {
                complete_until = verified_until;
            }
            continue;
        }
        // its leader may just have deleted it
        records::catch_up_on(shard, link.segment.partition).await?;
        if tiering.with_catalog(link.segment.partition, |catalog| {
            catalog.state_of(&link.segment)
        }) == Some(State::CopyFinished)
        {
            tracing::error!(
                "{}: the store has lost the copy from offset {verified_until} on; the segment stays until it is copied again",
                log.id()
            );
            tiering.with_catalog(link.segment.partition, |catalog| {
                catalog.missing.push(link.segment.id)
            });
        }
    }
    // the log may have been truncated meanwhile
    let before = log.segment_base(complete_until.min(due).min(tiering.uncopied(log)));
    Ok(!log.is_truncating() && log.delete_copied(before).await? > 0)
}

/// Copies the next segment to the remote store. Returns whether a copy was completed.
async fn copy_next(shard: &Rc<Shard>, log: &Log) -> Result<bool> {
    let (tiering, id) = (&shard.tiering, log.id().partition_id());
    let from = tiering.uncopied(log);
    let Some(local) = log.copyable(from).await? else {
        return Ok(false);
    };
    let mut segment = Segment::of(
        log.id(),
        &local,
        tiering
            .attempts
            .borrow()
            .get(&id)
            .copied()
            .unwrap_or_default(),
    );
    ensure!(
        tiering.with_lineage(log, |_, lineage| segment.agrees_until(lineage)) == local.end_offset,
        "the leader epochs of segment {} are not known",
        local.base_offset
    );
    let is_begun =
        tiering.with_catalog(id, |catalog| catalog.state_of(&segment)) == Some(State::CopyStarted);
    if !is_begun {
        segment.id = random_id(&mut || shard.random());
    }
    let segments = [Arc::new(segment)];
    let [segment] = &segments;
    if !is_begun {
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
    let expiry = Expiry {
        now_ms: clock::now_ms(),
        expiration_ms: log.config().producer_expiration_ms,
    };
    tiering
        .remote()?
        .copy(segment, local, before, expiry)
        .await?;
    records::write(shard, &segments, State::CopyFinished).await?;
    Tally::RemoteCopies.add(1);
    Tally::RemoteCopyBytes.add(segment.bytes);
    let state = tiering.with_catalog(id, |catalog| catalog.state_of(segment));
    if state.is_none() {
        // The next leader abandoned this copy, and cleaned up before the objects were written.
        tiering.remote()?.delete(segment).await?;
    }
    Ok(state == Some(State::CopyFinished))
}
