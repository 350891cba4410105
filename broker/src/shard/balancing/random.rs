//! Moves replicas between shards at random and often, for the simulation and the fault tests. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use runtime::tasks;

use super::replicas_of;
use crate::coordinator_runtime::partition_name;
use crate::shard::Shard;
use crate::shard::moves::{is_movable, move_replica};

/// Waits for about `interval` between two moves.
pub(crate) async fn run(shard: Rc<Shard>, interval: Duration, continues: impl Fn() -> bool) {
    let below = |end: usize| usize::try_from(shard.random() % end as u64).unwrap_or(0);
    let shards = shard.mailbox.lanes().shards();
    while continues() && !shard.stop.is_requested() {
        tasks::sleep(interval.mul_f64(below(200) as f64 / 100.0)).await;
        let image = shard.image();
        let topics = image.topics.iter().filter(|topic| is_movable(topic));
        let all: Vec<_> = topics
            .flat_map(|topic| replicas_of(&shard, topic, &BTreeMap::new()))
            .collect();
        if let Some(replica) = all.get(below(all.len().max(1))) {
            let to = (replica.shard + 1 + below(shards - 1)) % shards;
            let partition = partition_name(&image, replica.id);
            match move_replica(&shard, replica.id, to).await {
                Ok(pause) => {
                    let pause_ms = pause.as_millis();
                    tracing::info!(%partition, to, pause_ms, "moved replica at random");
                }
                Err(obstacle) => tracing::debug!(%partition, to, "replica stays: {obstacle}"),
            }
        }
    }
}
