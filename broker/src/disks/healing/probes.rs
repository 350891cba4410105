//! Asks the replica on which a step depends whether it is alive. The metadata cannot tell, because a dead broker is
//! fenced only after its session timeout. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use metadata::image::PartitionImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use runtime::{clock, tasks};
use storage::log::LogId;

use crate::replication::peers;
use crate::shard::Shard;
use crate::watchdog::reachability::ListenerState;

const TIMEOUT: Duration = Duration::from_secs(5);
/// For how long a response shows that the peer is alive.
pub(super) const VALID_FOR: Duration = Duration::from_secs(1);

/// A broker that asks for the end of this epoch gets `CORRUPT_MESSAGE` from a replica with a corrupt segment. Apache Kafka
/// responds as for any unknown epoch.
pub(crate) const INTACT_LOG_EPOCH: i32 = i32::MAX;

/// The response of a live peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Answer {
    pub(super) probe: Probe,
    pub(super) at: Duration,
    pub(super) is_corrupt: bool,
    /// See `Findings::is_strained`. Apache Kafka never says so.
    pub(super) is_strained: bool,
    pub(super) own_listener: ListenerState,
}

/// A request to another in-sync replica of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Probe {
    pub(super) peer: i32,
    pub(super) is_leader: bool,
    pub(super) leader_epoch: i32,
    /// The peer is to connect to this broker before it responds.
    pub(super) tests_listener: bool,
}

impl Probe {
    pub(super) fn new(peer: i32, assignment: &PartitionImage) -> Self {
        Self {
            peer,
            is_leader: peer == assignment.leader,
            leader_epoch: assignment.leader_epoch,
            tests_listener: false,
        }
    }

    /// The response of a replica whose log is open.
    fn expected(self) -> ErrorCode {
        if self.is_leader {
            ErrorCode::None
        } else {
            ErrorCode::NotLeaderOrFollower
        }
    }
}

/// Sends one request to each peer that has none in flight.
pub(super) fn send_all(shard: &Rc<Shard>, probes: Vec<(LogId, Probe)>) {
    let mut by_peer = BTreeMap::<_, Vec<_>>::new();
    for (id, probe) in probes {
        by_peer.entry(probe.peer).or_default().push((id, probe));
    }
    for (peer, probes) in by_peer {
        if shard.healing.probed_peers.borrow_mut().insert(peer) {
            tasks::spawn(send(Rc::clone(shard), peer, probes)).detach();
        }
    }
}

async fn send(shard: Rc<Shard>, peer: i32, probes: Vec<(LogId, Probe)>) {
    let request = request(shard.settings.node_id, &probes);
    let response = tasks::timeout(TIMEOUT, peers::send(&shard, peer, &request)).await;
    shard.healing.probed_peers.borrow_mut().remove(&peer);
    let Ok(Ok(response)) = response else {
        return; // each replica reports its stall
    };
    let mut errors = BTreeMap::new();
    for topic in &response.topics {
        for result in &topic.partitions {
            errors.insert((topic.topic.as_str(), result.partition), result.error_code);
        }
    }
    let mut replicas = shard.healing.replicas.borrow_mut();
    for (id, probe) in &probes {
        let error = errors.get(&(&*id.topic, id.partition)).copied();
        let is_corrupt = error == Some(ErrorCode::CorruptMessage.code());
        if (is_corrupt || error == Some(probe.expected().code()))
            && let Some(replica) = replicas.get_mut(&id.partition_id())
        {
            replica.record_answer(Answer {
                probe: *probe,
                at: clock::monotonic(),
                is_corrupt,
                own_listener: ListenerState::from_code(response.listener_state),
                is_strained: response.is_strained,
            });
            shard.healing.wake();
        }
    }
}

/// Whether every other broker that is not fenced responds.
pub(super) async fn do_all_brokers_respond(shard: &Shard) -> bool {
    let (image, node_id) = (shard.image(), shard.settings.node_id);
    let request = request(node_id, &[]);
    let is_peer = |id: &i32| *id != node_id && image.is_active(*id);
    for peer in image.brokers.keys().copied().filter(is_peer) {
        let response = tasks::timeout(TIMEOUT, peers::send(shard, peer, &request)).await;
        if !matches!(response, Ok(Ok(_))) {
            return false;
        }
    }
    true
}

/// The partitions of a topic must be adjacent.
fn request(replica_id: i32, probes: &[(LogId, Probe)]) -> OffsetForLeaderEpochRequest {
    let partition = |(id, probe): &(LogId, Probe)| OffsetForLeaderPartition {
        partition: id.partition,
        current_leader_epoch: probe.leader_epoch,
        leader_epoch: INTACT_LOG_EPOCH,
    };
    let topics = probes
        .chunk_by(|(one, _), (next, _)| one.topic_id == next.topic_id)
        .map(|of_topic| OffsetForLeaderTopic {
            topic: of_topic[0].0.topic.to_string(),
            partitions: of_topic.iter().map(partition).collect(),
        })
        .collect();
    OffsetForLeaderEpochRequest {
        replica_id,
        topics,
        tests_listener: probes.iter().any(|(_, probe)| probe.tests_listener),
        ..Default::default()
    }
}
