//! Moves a replica to another shard of this broker. Shell; `balancing` decides which, and moves one at a time.
//!
//! 1. The `source` checkpoints its journal, so that little is left for step 3.
//! 2. Every shard holds back the partition's writes (`state`).
//! 3. The source waits until its appends are committed, and closes the log. It serves reads until then, and from then on
//!    it is not the owner. An `obstacle` or an error up to here leaves the replica where it was.
//! 4. The `target` becomes the owner, and opens the log in the same role and leader epoch.
//! 5. Every shard learns the new owner, and sends what it has held back there.
//!
//! Nothing records a move on disk or in the metadata, so there is nothing to recover after a crash.

mod obstacle;
mod source;
mod state;
mod target;

use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

pub(crate) use self::obstacle::{Obstacle, is_movable};
pub(crate) use self::state::Moves;
pub(crate) use self::target::resume;
use crate::coordinator_runtime::partition_name;
use crate::shard::Shard;
use crate::shard::owners::on_owners;
use crate::shard::stalls::{StallDetail, StallKind};

const STALL_REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// Moves a replica to the shard `to`, and returns how long its writes were held back. The future must not be dropped.
///
/// # Errors
/// The replica stays where it was.
pub(crate) async fn move_replica(
    shard: &Rc<Shard>,
    id: PartitionId,
    to: usize,
) -> Result<Duration, Obstacle> {
    let moved = future::or(Box::pin(take_steps(shard, id, to)), report_stall(shard, id)).await;
    shard.stalls.clear(StallKind::ShardMove, id);
    moved
}

async fn take_steps(shard: &Rc<Shard>, id: PartitionId, to: usize) -> Result<Duration, Obstacle> {
    let from = shard.owner_of(id);
    assert_ne!(from, to, "a replica moves to another shard");
    let prepare = move |source| source::prepare(source, id);
    shard.call(from, prepare).await?;
    let paused_at = clock::monotonic();
    let moved = transfer(shard, id, from, to).await;
    let has_moved = moved.is_ok();
    let end_pause = move |shard: Rc<Shard>| {
        if has_moved {
            shard.moves.set_owner(&shard, id, to);
            shard.partitions.forget_known_open(id);
        }
        shard.moves.end_pause();
        ready(())
    };
    on_all(shard, end_pause).await;
    moved.map(|()| clock::monotonic() - paused_at)
}

async fn transfer(
    shard: &Rc<Shard>,
    id: PartitionId,
    from: usize,
    to: usize,
) -> Result<(), Obstacle> {
    let pause = move |shard: Rc<Shard>| async move {
        obstacle::check_shard(&shard, id, from)?;
        shard.moves.pause(id);
        // This call follows all appends that the shard has sent to the source.
        shard.call(from, |_| ready(())).await;
        Ok::<(), Obstacle>(())
    };
    for paused in on_all(shard, pause).await {
        paused?;
    }
    let close = move |source| Box::pin(source::close(source, id, to));
    let replica = shard.call(from, close).await?;
    let open = move |target| Box::pin(target::open(target, replica));
    shard.call(to, open).await;
    shard.placement.borrow().report_move(id, to);
    Ok(())
}

async fn on_all<R, F, Fut>(shard: &Rc<Shard>, work: F) -> Vec<R>
where
    R: Send + 'static,
    F: FnOnce(Rc<Shard>) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = R> + 'static,
{
    let all = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let on_one = move |shard, ()| {
        let working = work(shard);
        async move { vec![working.await] }
    };
    on_owners(shard, all, on_one).await
}

async fn report_stall<T>(shard: &Shard, id: PartitionId) -> T {
    loop {
        tasks::sleep(STALL_REPORT_INTERVAL).await;
        let detail = StallDetail {
            partition: &partition_name(&shard.image(), id),
            peer: None,
            cause: &"the move to another shard waits for the disk",
        };
        shard.stalls.report(StallKind::ShardMove, id, detail);
    }
}
