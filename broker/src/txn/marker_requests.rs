//! One attempt to write a transaction's marker to its partitions: one request to each leader, this broker included. A
//! request to another broker also carries the markers of other transactions. Shell.
//!
//! A transaction waits until the request with its marker has ended, even if its own partitions have moved. The marker could
//! otherwise arrive after they have moved back, and end the producer's next transaction. When a silent broker is fenced, it
//! loses all partitions that have another replica in the ISR. Their markers do not share a request with those of its other
//! partitions, so that their request is then abandoned.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use foldhash::HashMap;
use futures_lite::future;
use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use protocol::partition_id::PartitionId;
use runtime::tasks;
use storage::log::producer_state::transactions::Marker;

use crate::coordinator_runtime::partition_name;
use crate::replication::peers;
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};
use crate::txn::batches::{self, Batches, Part};
use crate::txn::markers;
use crate::txn::remote_coordinator::check;

/// Transaction version 2, whose markers bump the epoch, and version 1, whose markers do not.
const RAISES_EPOCH: i8 = 2;
const KEEPS_EPOCH: i8 = 1;

/// How often a request without a response is checked against the metadata.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The size of one partition's marker in a request, with the longest topic name.
const ENCODED_BYTES_MAX: usize = 280;

/// Why a partition is not known to have the marker.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum MarkerError {
    #[error("the partition has no leader")]
    NoLeader,
    #[error("the leader returned {0:?}")]
    Rejected(ErrorCode),
    #[error("the request to the leader failed: {0}")]
    RequestFailed(String),
    #[error("the leader has not responded")]
    NoResponse,
}

type Results = Vec<(PartitionId, Result<(), MarkerError>)>;

/// The error codes of a response, by producer id, topic and partition.
type Codes<'a> = HashMap<(i64, &'a str, i32), i16>;

/// A transaction's marker, with its partitions that one other broker leads.
pub(super) struct RemoteMarker {
    marker: Marker,
    ids: Vec<PartitionId>,
    /// Each of the partitions has another replica in its ISR.
    can_fail_over: bool,
}

/// Returns a result for each partition, in any order. `Ok` means that the marker is committed.
pub(crate) async fn write(shard: &Rc<Shard>, marker: Marker, ids: Vec<PartitionId>) -> Results {
    let image = shard.image();
    let mut results = Vec::with_capacity(ids.len());
    let mut by_leader: BTreeMap<i32, Vec<PartitionId>> = BTreeMap::new();
    for id in ids {
        match leader_of(&image, id) {
            Some(leader) => by_leader.entry(leader).or_default().push(id),
            None => results.push((id, Err(MarkerError::NoLeader))),
        }
    }
    let own = shard.settings.node_id;
    let local = by_leader.remove(&own);
    let mut requests = Vec::with_capacity(by_leader.len());
    for (leader, ids) in by_leader {
        let can_fail_over = ids.iter().all(|id| has_follower_in_isr(&image, *id));
        let remote = RemoteMarker {
            marker,
            ids,
            can_fail_over,
        };
        requests.push(tasks::spawn(write_remote(Rc::clone(shard), leader, remote)));
    }
    if let Some(ids) = local {
        let abandoned = async {
            watch(shard, own, &ids).await;
            fail_all(&ids, &MarkerError::NoResponse)
        };
        results.extend(future::or(write_local(shard, marker, &ids), abandoned).await);
    }
    for request in requests {
        results.extend(request.await);
    }
    results
}

/// Reports the stall of a request in flight, and returns once other brokers lead all of its partitions. Abandoning the
/// request earlier would send the same leader a second marker, which could overtake the first.
async fn watch(shard: &Shard, leader: i32, ids: &[PartitionId]) {
    loop {
        tasks::sleep(CHECK_INTERVAL).await;
        let image = shard.image();
        let remains = |id: &PartitionId| leader_of(&image, *id).is_none_or(|now| now == leader);
        if !ids.iter().any(remains) {
            return;
        }
        for id in ids.iter().copied().filter(remains) {
            report_stall(shard, id, &MarkerError::NoResponse);
        }
    }
}

/// Reports a stalled marker and returns the backoff before the next attempt.
pub(crate) fn report_stall(shard: &Shard, id: PartitionId, error: &MarkerError) -> Duration {
    let image = shard.image();
    let detail = StallDetail {
        partition: &partition_name(&image, id),
        peer: leader_of(&image, id),
        cause: error,
    };
    shard.stalls.report(StallKind::Marker, id, detail)
}

fn leader_of(
    image: &ClusterImage,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
) -> Option<i32> {
    let partition = image.topic_by_id(topic)?.partition(index)?;
    (partition.leader >= 0).then_some(partition.leader)
}

fn has_follower_in_isr(image: &ClusterImage, id: PartitionId) -> bool {
    let topic = image.topic_by_id(id.topic_id);
    let partition = topic.and_then(|topic| topic.partition(id.index));
    partition.is_some_and(|partition| partition.isr.len() > 1)
}

fn fail_all(ids: &[PartitionId], error: &MarkerError) -> Results {
    ids.iter().map(|id| (*id, Err(error.clone()))).collect()
}

async fn write_local(shard: &Rc<Shard>, marker: Marker, ids: &[PartitionId]) -> Results {
    let to_write = ids.iter().map(|id| (*id, marker)).collect();
    let written = markers::write(shard, to_write, None).await;
    let results = written
        .into_iter()
        .map(|result| result.map_err(MarkerError::Rejected));
    ids.iter().copied().zip(results).collect()
}

async fn write_remote(shard: Rc<Shard>, leader: i32, remote: RemoteMarker) -> Results {
    let batches = RemoteMarker::batches(&shard);
    let slow_lane = remote.ids.iter().find_map(|id| batches.slow_lane(*id));
    let results = batches::send(&shard, leader, remote, slow_lane).await;
    for (id, result) in &results {
        let has_timed_out = matches!(
            result,
            Err(MarkerError::Rejected(ErrorCode::RequestTimedOut))
        );
        batches.note_outcome(*id, has_timed_out);
    }
    results
}

impl Part for RemoteMarker {
    type Group = bool;
    type Key = i64;
    type Outcome = Results;

    fn batches(shard: &Shard) -> &Batches<Self> {
        &shard.transactions.remote_markers
    }

    fn group(&self) -> bool {
        self.can_fail_over
    }

    fn key(&self) -> i64 {
        self.marker.producer_id
    }

    fn bytes(&self) -> usize {
        self.ids.len() * ENCODED_BYTES_MAX
    }

    async fn send(shard: &Shard, leader: i32, parts: &[Self], timeout_ms: i32) -> Vec<Results> {
        let image = shard.image();
        let mut request = WriteTxnMarkersRequest {
            timeout_ms,
            ..Default::default()
        };
        let mut all_ids = Vec::new();
        for Self { marker, ids, .. } in parts {
            let markers = ids.iter().filter_map(|id| encode(&image, *id, marker));
            request.markers.extend(markers);
            all_ids.extend(ids);
        }
        let sending = Box::pin(async { Some(peers::send(shard, leader, &request).await) });
        let moved = async {
            watch(shard, leader, &all_ids).await;
            None
        };
        let response = future::or(sending, moved).await;
        let codes = (response.as_ref()).map(|response| response.as_ref().map(codes_of));
        let results_of = |Self { marker, ids, .. }: &Self| match &codes {
            None => fail_all(ids, &MarkerError::NoResponse),
            Some(Err(error)) => fail_all(ids, &MarkerError::RequestFailed(error.to_string())),
            Some(Ok(codes)) => {
                let result = |id| result_of(&image, codes, marker.producer_id, id);
                ids.iter().map(|id| (*id, result(*id))).collect()
            }
        };
        parts.iter().map(results_of).collect()
    }
}

fn encode(
    image: &ClusterImage,
    PartitionId {
        topic_id: topic,
        index,
    }: PartitionId,
    marker: &Marker,
) -> Option<WritableTxnMarker> {
    let topic = image.topic_by_id(topic)?;
    Some(WritableTxnMarker {
        producer_id: marker.producer_id,
        producer_epoch: marker.producer_epoch,
        transaction_result: marker.end.committed,
        topics: vec![WritableTxnMarkerTopic {
            name: topic.name.to_string(),
            partition_indexes: vec![index],
        }],
        coordinator_epoch: marker.end.coordinator_epoch,
        transaction_version: if marker.bumps_epoch {
            RAISES_EPOCH
        } else {
            KEEPS_EPOCH
        },
    })
}

fn codes_of(response: &WriteTxnMarkersResponse) -> Codes<'_> {
    let mut codes = Codes::default();
    for marker in &response.markers {
        for topic in &marker.topics {
            for partition in &topic.partitions {
                let key = (marker.producer_id, &*topic.name, partition.partition_index);
                codes.insert(key, partition.error_code);
            }
        }
    }
    codes
}

fn result_of(
    image: &ClusterImage,
    codes: &Codes<'_>,
    producer_id: i64,
    id: PartitionId,
) -> Result<(), MarkerError> {
    let topic = image.topic_by_id(id.topic_id);
    let code = topic.and_then(|topic| codes.get(&(producer_id, &*topic.name, id.index)).copied());
    check(code.ok_or(MarkerError::NoResponse)?).map_err(MarkerError::Rejected)
}
