//! The steps of a move on the shard that gives a replica up. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::ClusterImage;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};
use storage::log::ClosedLog;
use storage::store::InventoryChanges;

use super::obstacle::{Obstacle, check_replica};
use crate::disks::assignment;
use crate::maintenance::high_watermarks::{self, LastCheckpoint};
use crate::partition::{Leadership, Partition};
use crate::shard::{Shard, append_order};
use crate::{replication, tiering};

/// The pause takes about as long as the checkpoint before it, so that must not take longer than this.
const CHECKPOINT_TIME_MAX: Duration = Duration::from_secs(1);
/// The first checkpoint may have much to write.
const CHECKPOINTS_MAX: usize = 3;
/// How long the replica's last appends have to be committed.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
const DRAIN_STEP: Duration = Duration::from_millis(1);

/// A replica between two shards.
pub(super) struct ClosedReplica {
    pub(super) log: ClosedLog,
    pub(super) state: ShardState,
}

/// What the source knew of the replica, apart from its log.
pub(super) struct ShardState {
    pub(super) id: PartitionId,
    /// The last image that it has applied to the replica.
    pub(super) image: Arc<ClusterImage>,
    pub(super) leadership: Option<Leadership>,
    pub(super) checkpoint: LastCheckpoint,
    /// By log directory.
    pub(super) inventory: Vec<Option<InventoryChanges>>,
}

pub(super) async fn prepare(shard: Rc<Shard>, id: PartitionId) -> Result<(), Obstacle> {
    let partition = open_replica(&shard, id).await?;
    // A follower that lags would make the pause last, and end without a move.
    in_time(until_committed(&partition)).await?;
    for _ in 0..CHECKPOINTS_MAX {
        let begun = clock::monotonic();
        Box::pin(partition.log().store().checkpoint()).await?;
        if clock::monotonic() - begun <= CHECKPOINT_TIME_MAX {
            return Ok(());
        }
    }
    Err(Obstacle::State("its disk is too busy for a short pause"))
}

async fn open_replica(shard: &Rc<Shard>, id: PartitionId) -> Result<Rc<Partition>, Obstacle> {
    let opened = shard.replica(id).await;
    let partition = opened.map_err(|_| Obstacle::State("it is offline"))?;
    check_replica(shard, id, &partition)?;
    Ok(partition)
}

pub(super) async fn close(
    shard: Rc<Shard>,
    id: PartitionId,
    to: usize,
) -> Result<ClosedReplica, Obstacle> {
    let partition = open_replica(&shard, id).await?;
    shard.replication.fetchers.forget(id);
    let closed = async {
        in_time(drain(&shard, &partition)).await?;
        let release = || release(&shard, id, &partition, to);
        let (log, state) = partition.log().hand_over(release).await?;
        Ok(ClosedReplica { log, state })
    };
    let closed = closed.await;
    if closed.is_err() {
        tasks::spawn(replication::open(Rc::clone(&shard), id)).detach();
    }
    closed
}

/// Waits until the produces in flight can be acknowledged.
async fn drain(shard: &Rc<Shard>, partition: &Partition) {
    let directory = shard.disks.of(partition.log());
    drop(append_order::hold(shard, directory).await);
    until_committed(partition).await;
}

/// Waits for the records that a leader has now, and for a follower's truncation.
async fn until_committed(partition: &Partition) {
    let log = partition.log();
    let end_offset = log.end_offset();
    let is_committed = || log.high_watermark().get() >= end_offset;
    while log.is_truncating() || (partition.is_led_here() && !is_committed()) {
        tasks::sleep(DRAIN_STEP).await;
    }
}

async fn in_time(committed: impl Future<Output = ()>) -> Result<(), Obstacle> {
    let waited = tasks::timeout(DRAIN_TIMEOUT, committed).await;
    waited.map_err(|_| Obstacle::State("its last records were not committed in time"))
}

/// Ends the shard's ownership, without a wait.
fn release(
    shard: &Shard,
    id: PartitionId,
    partition: &Partition,
    to: usize,
) -> Result<ShardState, Obstacle> {
    check_replica(shard, id, partition)?;
    let checkpoint = high_watermarks::last_checkpoint(shard, id)
        .ok_or(Obstacle::State("its high watermark is being checkpointed"))?;
    shard.moves.set_owner(shard, id, to);
    // An image may have started the fetcher again.
    shard.replication.fetchers.forget(id);
    // This ends the watches of idle followers, which updates their state.
    drop(shard.partitions.remove(id));
    tiering::replica_left(shard, id);
    assignment::schedule_check(shard, [id]);
    let stores = shard.disks.all.iter().map(|disk| disk.store());
    Ok(ShardState {
        id,
        image: shard.image().shared(),
        leadership: partition.give_up(),
        checkpoint,
        inventory: stores
            .map(|store| Some(store?.take_inventory_changes(id)))
            .collect(),
    })
}
