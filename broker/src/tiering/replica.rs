//! A follower whose next records its leader has in the store only: it takes epochs and producers from there, and goes on behind
//! them. Shell.

use std::rc::Rc;

use anyhow::Context as _;
use runtime::tasks;
use storage::log::TierEnd;

use super::records;
use crate::partition::Partition;
use crate::shard::Shard;

/// What the leader has said of its log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeadersTier {
    pub(crate) leader_epoch: i32,
    pub(crate) earliest: i64,
    pub(crate) earliest_local: i64,
    /// The offset and the epoch of the last record that is copied.
    pub(crate) latest_tiered: (i64, i32),
}

/// In a task of its own: the fetcher has other partitions. It asks again as long as this has not succeeded.
pub(crate) fn begin(shard: &Rc<Shard>, partition: Rc<Partition>, tier: LeadersTier) {
    let (shard, id) = (Rc::clone(shard), partition.log().id().partition_id());
    if !shard.tiering.busy.borrow_mut().insert(id) {
        return;
    }
    tasks::spawn(async move {
        if let Err(error) = Box::pin(restart(&shard, &partition, tier)).await {
            tracing::warn!(
                "{}: does not begin from the remote tier yet: {error:#}",
                partition.log().id()
            );
        }
        shard.tiering.busy.borrow_mut().remove(&id);
    })
    .detach();
}

async fn restart(
    shard: &Rc<Shard>,
    partition: &Partition,
    tier: LeadersTier,
) -> anyhow::Result<()> {
    let (log, remote, (offset, epoch)) =
        (partition.log(), shard.tiering.remote()?, tier.latest_tiered);
    let id = log.id().partition_id();
    records::catch_up_on(shard, id).await?;
    let mut segment = shard
        .tiering
        .with_catalog(id, |it| it.ending_with(offset, epoch))
        .with_context(|| format!("no copy ends with offset {offset}"))?;
    if !shard.settings_now.borrow().tiering.follows_last_tiered {
        let (epochs, _) = remote.state_at_end(&segment).await?;
        let earlier = shard.tiering.with_catalog(id, |it| {
            it.at(tier.earliest_local - 1, &|epoch| {
                epochs.end_offset_for(epoch, offset + 1)
            })
        });
        segment = earlier
            .filter(|it| it.is_whole())
            .map_or(segment, |it| it.segment);
    }
    let ((epochs, producers), end_offset) =
        (remote.state_at_end(&segment).await?, segment.offsets.end);
    let is_as_it_was = !partition.is_led_here()
        && partition.leader_epoch() == tier.leader_epoch
        && !log.is_truncating();
    if is_as_it_was && log.end_offset().max(tier.earliest) < end_offset.min(tier.earliest_local) {
        log.restart_behind(TierEnd {
            earliest_offset: tier.earliest,
            end_offset,
            epochs,
            producers,
        })
        .await?;
        tracing::info!(partition = %log.id(), end_offset, "goes on behind what the remote tier has");
    }
    Ok(())
}
