//! One attempt to write a transaction's marker to its partitions: one request to each leader, this broker included. Shell.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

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
use crate::shard::stalls::{Activity, StallDetail};
use crate::txn::markers;
use crate::txn::remote_coordinator::check;

/// Transaction version 2, whose markers bump the epoch, and version 1, whose markers do not.
const RAISES_EPOCH: i8 = 2;
const KEEPS_EPOCH: i8 = 1;

/// How often a request without a response is checked against the metadata.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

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
        let shard = Rc::clone(shard);
        requests.push(tasks::spawn(async move {
            let written = write_remote(&shard, leader, marker, &ids);
            future::or(written, watch(&shard, leader, &ids)).await
        }));
    }
    if let Some(ids) = local {
        let written = write_local(shard, marker, &ids);
        results.extend(future::or(written, watch(shard, own, &ids)).await);
    }
    for request in requests {
        results.extend(request.await);
    }
    results
}

/// Reports the stall of a request in flight, and abandons the request once other brokers lead all
/// of its partitions. Abandoning it earlier would send the same leader a second marker, which could
/// overtake the first.
async fn watch(shard: &Shard, leader: i32, ids: &[PartitionId]) -> Results {
    loop {
        tasks::sleep(CHECK_INTERVAL).await;
        let image = shard.image();
        let has_moved = |id: &PartitionId| leader_of(&image, *id).is_some_and(|now| now != leader);
        if ids.iter().all(has_moved) {
            return fail_all(ids, &MarkerError::NoResponse);
        }
        for id in ids.iter().filter(|id| !has_moved(id)) {
            report_stall(shard, *id, &MarkerError::NoResponse);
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
    shard.stalls.report(Activity::Marker, id, detail)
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

fn fail_all(ids: &[PartitionId], error: &MarkerError) -> Results {
    ids.iter().map(|id| (*id, Err(error.clone()))).collect()
}

async fn write_local(shard: &Rc<Shard>, marker: Marker, ids: &[PartitionId]) -> Results {
    let written = markers::write(shard, ids.iter().map(|id| (*id, marker)).collect()).await;
    let results = written
        .into_iter()
        .map(|result| result.map_err(MarkerError::Rejected));
    ids.iter().copied().zip(results).collect()
}

async fn write_remote(shard: &Shard, leader: i32, marker: Marker, ids: &[PartitionId]) -> Results {
    let image = shard.image();
    let markers = ids.iter().filter_map(|id| encode(&image, *id, &marker));
    let request = WriteTxnMarkersRequest {
        markers: markers.collect(),
    };
    let response = match peers::send(shard, leader, &request).await {
        Ok(response) => response,
        Err(error) => return fail_all(ids, &MarkerError::RequestFailed(error.to_string())),
    };
    let result_of = |PartitionId { topic_id, index }: PartitionId| {
        let topic = image.topic_by_id(topic_id);
        let code =
            topic.and_then(|topic| code_of(&response, marker.producer_id, &topic.name, index));
        check(code.ok_or(MarkerError::NoResponse)?).map_err(MarkerError::Rejected)
    };
    ids.iter().map(|id| (*id, result_of(*id))).collect()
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

fn code_of(
    response: &WriteTxnMarkersResponse,
    producer_id: i64,
    topic: &str,
    partition: i32,
) -> Option<i16> {
    let of_producer = response.markers.iter();
    let mut topics = of_producer
        .filter(|marker| marker.producer_id == producer_id)
        .flat_map(|marker| &marker.topics);
    topics.find_map(|topic_result| {
        let mut partitions = topic_result.partitions.iter();
        let found = partitions
            .find(|result| topic_result.name == topic && result.partition_index == partition);
        found.map(|result| result.error_code)
    })
}
