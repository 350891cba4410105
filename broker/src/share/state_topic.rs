//! Runs the share coordinator and prunes its log. Shell.
//!
//! Updates are deltas, so the topic cannot be compacted. Instead, the coordinator periodically
//! writes a snapshot of every state and deletes the earlier records.

use std::rc::Rc;
use std::time::Duration;

use config::internal_topics::SHARE_STATE_TOPIC;
use coordinator::machine::Decision;
use coordinator::share::states::{Prune, ShareStates};
use protocol::error_code::ErrorCode;

use crate::coordinator_runtime::running::Running;
use crate::coordinator_runtime::{Coordinated, Coordinators};
use crate::shard::Shard;

const SNAPSHOTS_PER_WRITE: usize = 200;
const PRUNE_BACKOFF: Duration = Duration::from_secs(1);

impl Coordinated for ShareStates {
    const TOPIC: &'static str = SHARE_STATE_TOPIC;

    fn coordinators(shard: &Shard) -> &Coordinators<Self> {
        &shard.shares.coordinators
    }

    fn execute_effect(shard: &Rc<Shard>, running: &Rc<Running<Self>>, Prune: Prune) {
        let (shard, running) = (Rc::clone(shard), Rc::clone(running));
        runtime::tasks::spawn(async move {
            // Retry here, because the next pruning is scheduled only when this one begins.
            while let Err(error) = prune(&shard, &running).await {
                tracing::debug!(?error, "failed to prune share group state");
                if !running.is_loaded() {
                    return;
                }
                runtime::tasks::sleep(PRUNE_BACKOFF).await;
            }
        })
        .detach();
    }
}

async fn prune(shard: &Rc<Shard>, running: &Rc<Running<ShareStates>>) -> Result<(), ErrorCode> {
    let begun = running.write(shard, |states, now| {
        Decision::only(states.begin_pruning(now, &shard.image()))
    });
    let end = running.partition.high_watermark().get();
    let Some(keys) = begun.await? else {
        return Ok(());
    };
    for keys in keys.chunks(SNAPSHOTS_PER_WRITE) {
        running
            .write(shard, |states, now| {
                states.snapshot_all(keys, now, &shard.image())
            })
            .await?;
    }
    running.read(shard, |_| ()).await?; // also waits for the tombstones of keys that were skipped
    running.partition.delete_records(end).await.map(drop)
}
