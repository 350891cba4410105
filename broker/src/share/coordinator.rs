//! The states of share partitions as a coordinator, and how its log stays short. Shell.
//!
//! Updates are differences, so the topic cannot be compacted: from time to time every state is written whole, and the records
//! before are deleted.

use std::rc::Rc;

use protocol::error_code::ErrorCode;

use super::states::{Prune, States};
use crate::coordinator::machine::Decision;
use crate::coordinator::running::Running;
use crate::coordinator::{Coordinated, Coordinators};
use crate::metadata::image::SHARE_STATE_TOPIC;
use crate::shard::Shard;

const WRITTEN_AT_ONCE: usize = 200;

impl Coordinated for States {
    const TOPIC: &'static str = SHARE_STATE_TOPIC;

    fn coordinators(shard: &Shard) -> &Coordinators<Self> {
        &shard.shares.coordinators
    }

    fn carry_out(shard: &Rc<Shard>, Prune: Prune) {
        let shard = Rc::clone(shard);
        runtime::tasks::spawn(async move {
            for states in shard.shares.coordinators.all_active() {
                if let Err(error) = prune(&shard, &states).await {
                    tracing::debug!(?error, "the states of share groups are not pruned now");
                }
            }
        })
        .detach();
    }
}

async fn prune(shard: &Rc<Shard>, running: &Rc<Running<States>>) -> Result<(), ErrorCode> {
    let begun = running.write(shard, |states, now| {
        Decision::only(states.begin_pruning(now, &shard.image()))
    });
    let end = running.partition.high_watermark().get();
    let Some(keys) = begun.await? else {
        return Ok(());
    };
    for keys in keys.chunks(WRITTEN_AT_ONCE) {
        running
            .write(shard, |states, now| {
                states.written_again(keys, now, &shard.image())
            })
            .await?;
    }
    running.read(shard, |_| ()).await?; // so are the ends of keys that were not written again
    running.partition.delete_records(end).await.map(drop)
}
