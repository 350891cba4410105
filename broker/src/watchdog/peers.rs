//! Asks other brokers whether this one has been fenced, while its own heartbeats fail. Shell.
//!
//! A peer's metadata may be older than this broker's, so its list of brokers alone proves nothing. A higher leader epoch
//! does, and no epoch rises without a quorum. Leaders therefore keep serving while there is none.

use std::rc::Rc;
use std::time::Duration;

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    MetadataRequest, OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use runtime::{clock, tasks};

use crate::replication::peers::{self, PeerError};
use crate::shard::Shard;

const INTERVAL: Duration = Duration::from_millis(500);
/// Heartbeats count as failing when one is overdue by this time.
const HEARTBEAT_OVERDUE_BY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(1);
const PEERS_PER_ROUND: usize = 3;

/// Runs on one shard until it stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let liveness = &shard.condition.liveness;
    let mut asked_before = 0;
    while !shard.stop.is_requested() {
        tasks::sleep(INTERVAL).await;
        if !is_cut_off(&shard) {
            continue;
        }
        let peers = next_peers(&shard, asked_before);
        asked_before += peers.len();
        let own_shard = Rc::clone(&shard);
        let ask = move |peer| ask(Rc::clone(&own_shard), peer);
        let responses = tasks::for_each(peers, PEERS_PER_ROUND, ask).await;
        if responses.contains(&Some(false))
            && !responses.contains(&Some(true))
            && is_cut_off(&shard)
        {
            liveness.set_fenced(false);
        }
    }
}

fn is_cut_off(shard: &Shard) -> bool {
    let due = shard.condition.liveness.last_heartbeat() + shard.settings.cluster.heartbeat_interval;
    clock::monotonic() > due + HEARTBEAT_OVERDUE_BY
        && shard.image().is_active(shard.settings.node_id)
}

/// All brokers are asked in turn.
pub(super) fn next_peers(shard: &Shard, asked_before: usize) -> Vec<i32> {
    let image = shard.image();
    let ids = image.brokers.keys().copied();
    let mut peers = Vec::from_iter(ids.filter(|id| *id != shard.settings.node_id));
    let first = asked_before.checked_rem(peers.len());
    peers.rotate_left(first.unwrap_or(0));
    peers.truncate(PEERS_PER_ROUND);
    peers
}

/// Returns whether the peer has proved that this broker is fenced, or `None` if it has not responded. A proof is recorded at
/// once, because another peer may take the whole timeout.
async fn ask(shard: Rc<Shard>, peer: i32) -> Option<bool> {
    let responded = tasks::timeout(TIMEOUT, Box::pin(has_proof(&shard, peer))).await;
    let is_fenced = responded.ok()?.ok()?;
    if is_fenced && is_cut_off(&shard) {
        shard.condition.liveness.set_fenced(true);
    }
    Some(is_fenced)
}

async fn has_proof(shard: &Shard, peer: i32) -> Result<bool, PeerError> {
    let node_id = shard.settings.node_id;
    let mut connection = peers::connect(shard, peer, "probe").await?;
    let without_topics = MetadataRequest {
        topics: Some(Vec::new()),
        ..Default::default()
    };
    let unfenced = connection.call(&without_topics).await?.brokers;
    if unfenced.iter().any(|broker| broker.node_id == node_id) {
        return Ok(false);
    }
    let Some(topic) = led_partition(&shard.image(), node_id, peer) else {
        return Ok(leads_nothing(&shard.image(), node_id));
    };
    let request = OffsetForLeaderEpochRequest {
        replica_id: node_id,
        topics: vec![topic],
        tests_listener: false,
    };
    let topics = connection.call(&request).await?.topics;
    let mut results = topics.iter().flat_map(|topic| &topic.partitions);
    Ok(results.any(|result| result.error_code == ErrorCode::FencedLeaderEpoch.code()))
}

/// A partition that this broker leads, and of which the peer has an in-sync replica.
fn led_partition(image: &ClusterImage, node_id: i32, peer: i32) -> Option<OffsetForLeaderTopic> {
    image.topics.iter().find_map(|topic| {
        let mut partitions = (0..).zip(&topic.partitions);
        let (index, led) = partitions
            .find(|(_, partition)| partition.leader == node_id && partition.isr.contains(&peer))?;
        Some(OffsetForLeaderTopic {
            topic: topic.name.to_string(),
            partitions: vec![OffsetForLeaderPartition {
                partition: index,
                current_leader_epoch: led.leader_epoch,
                leader_epoch: led.leader_epoch,
            }],
        })
    })
}

/// Such a broker needs no proof, because its clients lose nothing by turning to another.
fn leads_nothing(image: &ClusterImage, node_id: i32) -> bool {
    let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.all(|partition| partition.leader != node_id)
}
