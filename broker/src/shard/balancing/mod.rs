//! Checks whether the shards of this broker are uneven, and moves replicas between them. Shell; `rules` chooses the moves,
//! and `history` keeps them rare.

mod history;
pub(crate) mod random;
mod rules;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::Load;
use metadata::image::TopicImage;
use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

use self::history::History;
use self::rules::{Cause, Move, Planner, Replica, ShardLoad};
use crate::coordinator_runtime::partition_name;
use crate::load;
use crate::shard::Shard;
use crate::shard::moves::{Obstacle, is_movable, move_replica};

/// The shard that balances, for all.
const BALANCER: usize = 0;
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The least time between two moves.
const MOVE_INTERVAL: Duration = Duration::from_millis(500);
/// An attempt is followed by a wait of this many times its duration, so that a series of them leaves most of the time and
/// of the disk to clients.
const WAIT_PER_ATTEMPT: u32 = 9;

/// Starts the task on the shard that has it. The fault tests set `TEST_SHARD_MOVES_MS` to get random moves instead.
pub(crate) fn start(shard: &Rc<Shard>) {
    if !is_balancer(shard) {
        return;
    }
    let (shard, variable) = (Rc::clone(shard), std::env::var("TEST_SHARD_MOVES_MS").ok());
    match variable.and_then(|text| text.parse().ok()) {
        Some(milliseconds) => {
            tracing::warn!("TEST_SHARD_MOVES_MS is set: replicas move between shards at random");
            let interval = Duration::from_millis(milliseconds);
            tasks::spawn(random::run(shard, interval, || true)).detach();
        }
        None => tasks::spawn(run(shard)).detach(),
    }
}

pub(crate) fn is_balancer(shard: &Shard) -> bool {
    shard.index == BALANCER && shard.mailbox.lanes().shards() > 1
}

async fn run(shard: Rc<Shard>) {
    let (mut history, mut wait) = (History::default(), CHECK_INTERVAL);
    while !shard.stop.is_requested() {
        tasks::sleep(std::mem::replace(&mut wait, CHECK_INTERVAL)).await;
        let Some(delay) = shard.current_settings.borrow().shard_balance_delay else {
            history = History::default();
            continue;
        };
        let proposals = propose(&shard, &mut history).await;
        let Some((cause, next)) = history.due(proposals, delay, clock::monotonic()) else {
            continue;
        };
        let (partition, Move { id, from, to }) = (partition_name(&shard.image(), next.id), next);
        let begun = clock::monotonic();
        let moved = move_replica(&shard, id, to).await;
        wait = MOVE_INTERVAL.max((clock::monotonic() - begun) * WAIT_PER_ATTEMPT);
        match moved {
            Ok(pause) => {
                history.moved(cause, next, clock::monotonic());
                let (cause, pause_ms) = (cause.description(), pause.as_millis());
                tracing::info!(%partition, from, to, pause_ms, "moved replica to another shard, because {cause}");
            }
            Err(obstacle) => {
                let refusals = history.refused(id, clock::monotonic());
                if matches!(obstacle, Obstacle::Close(_)) {
                    tracing::warn!(%partition, from, to, "cannot move replica to another shard: {obstacle}");
                } else if refusals == 1 {
                    tracing::info!(%partition, from, to, "cannot move replica to another shard now: {obstacle}");
                }
            }
        }
    }
}

async fn propose(shard: &Rc<Shard>, history: &mut History) -> BTreeMap<Cause, Move> {
    let (shards, weights) = loads(shard, &load::load(shard).await);
    history.expire(|id| weights.contains_key(&id), clock::monotonic());
    let mut planner = Planner::new(shards, history.restrictions(clock::monotonic()));
    let (image, mut pieces) = (shard.image(), shard.long_work.pieces());
    for topic in image.topics.iter().filter(|topic| is_movable(topic)) {
        pieces.spend(1 + topic.partitions.len()).await;
        let is_reassigned = topic.partitions.iter().any(|partition| {
            !partition.adding_replicas.is_empty() || !partition.removing_replicas.is_empty()
        });
        if !is_reassigned {
            planner.add_topic(topic.id, &replicas_of(shard, topic, &weights));
        }
    }
    planner.finish()
}

/// The load of each shard, and the weights of the busiest partitions.
fn loads(shard: &Shard, load: &Load) -> (Vec<ShardLoad>, BTreeMap<PartitionId, f64>) {
    let of_shard = |load: &admin::broker_status::ShardLoad| ShardLoad {
        busy: load.busy,
        weight: load.appended_per_second.weight(),
        busiest_replica: 0.0,
    };
    let mut shards: Vec<_> = load.shards.iter().map(of_shard).collect();
    let (image, mut weights) = (shard.image(), BTreeMap::new());
    for partition in &load.partitions {
        let (owner, weight) = (&mut shards[partition.shard], partition.per_second.weight());
        owner.weight += partition.per_second.bytes_out;
        owner.busiest_replica = owner.busiest_replica.max(weight);
        if let Some(topic) = image.topic(&partition.topic) {
            let id = PartitionId::new(topic.id, partition.partition);
            weights.insert(id, weight);
        }
    }
    (shards, weights)
}

fn replicas_of(
    shard: &Shard,
    topic: &TopicImage,
    weights: &BTreeMap<PartitionId, f64>,
) -> Vec<Replica> {
    let node_id = shard.settings.node_id;
    let partitions = (0..).zip(&topic.partitions);
    partitions
        .filter(|(_, partition)| partition.replicas.contains(&node_id))
        .map(|(index, partition)| {
            let id = PartitionId::new(topic.id, index);
            Replica {
                id,
                shard: shard.owner_of(id),
                is_preferred_leader: partition.replicas.first() == Some(&node_id),
                weight: weights.get(&id).copied().unwrap_or(0.0),
            }
        })
        .collect()
}
