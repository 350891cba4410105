//! Bootstraps a follower whose next records the leader has only in the remote store. The follower loads the leader
//! epochs and the producer state of a remote segment, and continues after it. Shell.

use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use protocol::partition_id::PartitionId;
use storage::log::TierEnd;
use tier::catalog::Link;
use tier::segment::Segment;

use super::records;
use crate::partition::Partition;
use crate::partition::activities::ReplicaActivity;
use crate::shard::Shard;

/// The offsets that the leader reported for its log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderOffsets {
    pub(crate) leader_epoch: i32,
    pub(crate) earliest: i64,
    pub(crate) earliest_local: i64,
    /// The offset and the epoch of the last record that is copied.
    pub(crate) latest_tiered: (i64, i32),
}

/// Empties the log and continues it after a remote segment that ends within the leader's local log.
///
/// # Errors
/// There is no such segment yet, or the store or the log fails. The fetcher tries again.
pub(crate) async fn restart(
    shard: &Rc<Shard>,
    partition: &Partition,
    tier: LeaderOffsets,
) -> anyhow::Result<()> {
    let id = partition.log().id().partition_id();
    let activity = shard
        .partitions
        .activities
        .try_begin(id, ReplicaActivity::Tiering);
    ensure!(
        activity.is_some(),
        "local retention is running for the partition"
    );
    let restarted = restart_exclusively(shard, partition, tier).await;
    drop(activity);
    restarted
}

async fn restart_exclusively(
    shard: &Rc<Shard>,
    partition: &Partition,
    tier: LeaderOffsets,
) -> anyhow::Result<()> {
    let (log, remote) = (partition.log(), shard.tiering.remote()?);
    let is_new = log.end_offset() == log.earliest_offset();
    let follows_last_tiered = is_new && shard.current_settings.borrow().tiering.follows_last_tiered;
    let id = log.id().partition_id();
    let segment = starting_point(shard, id, tier, follows_last_tiered).await?;
    let (epochs, producers) = remote.state_at_end(&segment).await?;
    let end_offset = segment.offsets.end;
    assert!(
        end_offset >= tier.earliest_local,
        "the next fetch is served locally"
    );
    ensure!(
        !partition.is_led_here()
            && partition.leader_epoch() == tier.leader_epoch
            && !log.is_truncating(),
        "the leader has changed"
    );
    ensure!(
        log.end_offset().max(tier.earliest) < tier.earliest_local,
        "the leader's local log starts at offset {}, which this replica has reached",
        tier.earliest_local
    );
    log.restart_after_tier(TierEnd {
        earliest_offset: tier.earliest,
        end_offset,
        epochs,
        producers,
    })
    .await?;
    tracing::info!(partition = %log.id(), end_offset, "restarted log after a remote segment");
    Ok(())
}

/// The segment after which the replica continues. It must be part of the leader's log up to its end, because the producer state
/// is stored for that offset. After an unclean election the last copy is not: the leader has only its front.
async fn starting_point(
    shard: &Rc<Shard>,
    id: PartitionId,
    tier: LeaderOffsets,
    follows_last_tiered: bool,
) -> anyhow::Result<Arc<Segment>> {
    let (tiering, (offset, epoch)) = (&shard.tiering, tier.latest_tiered);
    records::catch_up_on(shard, id).await?;
    let last = tiering
        .with_catalog(id, |catalog| catalog.holding(offset, epoch))
        .with_context(|| format!("no remote segment has offset {offset} of epoch {epoch}"))?;
    // two logs that have an offset in the same epoch are equal up to there
    let (mut leader_epochs, _) = tiering.remote()?.state_at_end(&last).await?;
    leader_epochs.truncate_from_end(offset + 1);
    let lineage = |epoch| leader_epochs.end_offset_for(epoch, offset + 1);
    let link = tiering.with_catalog(id, |catalog| {
        let chain = catalog.chain(tier.earliest_local - 1, &lineage);
        let mut complete = chain.filter(Link::is_whole);
        if follows_last_tiered {
            complete.last()
        } else {
            complete.next()
        }
    });
    let is_last_complete = last.offsets.end == offset + 1 && offset + 1 >= tier.earliest_local;
    link.map(|link| link.segment)
        .or_else(|| is_last_complete.then_some(last))
        .with_context(|| {
            let start = tier.earliest_local;
            format!("no complete remote segment reaches the leader's local start offset {start}")
        })
}
