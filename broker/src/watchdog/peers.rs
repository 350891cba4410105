//! Asks other brokers whether this one has been fenced, while its own heartbeats fail. Shell.
//!
//! A peer's metadata may be older than this broker's, so its list of brokers alone proves nothing. A higher leader epoch
//! does, and no epoch rises without a quorum. Leaders therefore keep serving while there is none.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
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
/// It includes the authentication.
const TIMEOUT: Duration = Duration::from_secs(5);
const PEERS_PER_ROUND: usize = 3;
const TOPICS_PER_REQUEST: usize = 100;
const PARTITIONS_PER_TOPIC: usize = 10;

/// What a peer says about this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum View {
    Unfenced,
    Fenced,
    /// It lists this broker as fenced, but has no higher leader epoch to prove that.
    Unproved,
}

#[derive(Default)]
struct Inquiry {
    /// The peers to which a request is in flight.
    asked: RefCell<BTreeSet<i32>>,
    /// The peer that has given the proof. Only it can withdraw that, because others may be cut off too.
    witness: Cell<Option<i32>>,
}

/// Runs on one shard until it stops.
pub(crate) async fn run(shard: Rc<Shard>) {
    let inquiry = Rc::new(Inquiry::default());
    for round in 0.. {
        tasks::sleep(INTERVAL).await;
        if shard.stop.is_requested() {
            return;
        }
        if !is_cut_off(&shard) {
            inquiry.witness.set(None);
            continue;
        }
        let peers = match inquiry.witness.get() {
            Some(witness) => vec![witness],
            None => in_turn(possible_witnesses(&shard), round),
        };
        for peer in peers {
            if inquiry.asked.borrow_mut().insert(peer) {
                tasks::spawn(ask(Rc::clone(&shard), Rc::clone(&inquiry), peer)).detach();
            }
        }
    }
}

fn is_cut_off(shard: &Shard) -> bool {
    let due = shard.condition.liveness.last_heartbeat() + shard.settings.cluster.heartbeat_interval;
    clock::monotonic() > due + HEARTBEAT_OVERDUE_BY
        && shard.image().is_active(shard.settings.node_id)
}

/// The in-sync followers of this broker, or all other brokers if it has none.
fn possible_witnesses(shard: &Shard) -> BTreeSet<i32> {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
    let led = partitions.filter(|partition| partition.leader == node_id);
    let mut peers = BTreeSet::new();
    peers.extend(led.flat_map(|partition| &partition.isr));
    if peers.len() <= 1 {
        peers.extend(image.brokers.keys());
    }
    peers.remove(&node_id);
    peers
}

/// A few of the peers, and others in the next round.
pub(super) fn in_turn(peers: BTreeSet<i32>, round: usize) -> Vec<i32> {
    let mut peers = Vec::from_iter(peers);
    let first = (round * PEERS_PER_ROUND).checked_rem(peers.len());
    peers.rotate_left(first.unwrap_or(0));
    peers.truncate(PEERS_PER_ROUND);
    peers
}

async fn ask(shard: Rc<Shard>, inquiry: Rc<Inquiry>, peer: i32) {
    let view = tasks::timeout(TIMEOUT, Box::pin(view_of(&shard, peer))).await;
    inquiry.asked.borrow_mut().remove(&peer);
    if !is_cut_off(&shard) {
        return;
    }
    let may_withdraw = inquiry.witness.get().is_none_or(|witness| witness == peer);
    match view {
        Ok(Ok(View::Fenced)) => {
            inquiry.witness.set(Some(peer));
            shard.condition.liveness.set_fenced(true);
        }
        Ok(Ok(View::Unfenced)) if may_withdraw => {
            inquiry.witness.set(None);
            shard.condition.liveness.set_fenced(false);
        }
        Ok(Ok(View::Unfenced | View::Unproved) | Err(_)) | Err(_) => {}
    }
}

async fn view_of(shard: &Shard, peer: i32) -> Result<View, PeerError> {
    let node_id = shard.settings.node_id;
    let mut connection = peers::connect(shard, peer, "probe").await?;
    let without_topics = MetadataRequest {
        topics: Some(Vec::new()),
        ..Default::default()
    };
    let unfenced = connection.call(&without_topics).await?.brokers;
    if unfenced.iter().any(|broker| broker.node_id == node_id) {
        return Ok(View::Unfenced);
    }
    let topics = led_partitions(&shard.image(), node_id, peer);
    let is_proved = if topics.is_empty() {
        leads_nothing(&shard.image(), node_id)
    } else {
        let request = OffsetForLeaderEpochRequest {
            replica_id: node_id,
            topics,
            ..Default::default()
        };
        let topics = connection.call(&request).await?.topics;
        let mut results = topics.iter().flat_map(|topic| &topic.partitions);
        results.any(|result| result.error_code == ErrorCode::FencedLeaderEpoch.code())
    };
    Ok(if is_proved {
        View::Fenced
    } else {
        View::Unproved
    })
}

/// Some partitions that this broker leads, and of which the peer has an in-sync replica. One would not be enough, because it
/// may have been deleted or reassigned since.
fn led_partitions(image: &ClusterImage, node_id: i32, peer: i32) -> Vec<OffsetForLeaderTopic> {
    let topics = image.topics.iter().filter_map(|topic| {
        let led = (0..)
            .zip(&topic.partitions)
            .filter(|(_, partition)| partition.leader == node_id && partition.isr.contains(&peer))
            .map(|(index, partition)| OffsetForLeaderPartition {
                partition: index,
                current_leader_epoch: partition.leader_epoch,
                leader_epoch: partition.leader_epoch,
            });
        let partitions = Vec::from_iter(led.take(PARTITIONS_PER_TOPIC));
        (!partitions.is_empty()).then(|| OffsetForLeaderTopic {
            topic: topic.name.to_string(),
            partitions,
        })
    });
    topics.take(TOPICS_PER_REQUEST).collect()
}

/// Such a broker needs no proof, because its clients lose nothing by turning to another.
fn leads_nothing(image: &ClusterImage, node_id: i32) -> bool {
    let mut partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.all(|partition| partition.leader != node_id)
}
