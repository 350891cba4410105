//! `WriteTxnMarkers` (27), versions 1-2: writes commit or abort markers to partitions, regardless of the
//! coordinator's state. Operators use it to abort a hanging transaction. Shell.
//!
//! Version 2 carries the transaction version, which determines how a marker's epoch is validated.

use metadata::image::ClusterImage;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    WritableTxnMarker, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use protocol::partition_id::PartitionId;
use storage::log::producer_state::transactions::{Marker, TransactionEnd};

use crate::api::{Call, CloseReason, Outcome};
use crate::txn::{batches, markers};

/// From this transaction version on, each marker bumps the epoch (KIP-890).
const BUMPS_EPOCH_FROM_VERSION: i8 = 2;

pub(crate) async fn handle(mut call: Call) -> Result<Outcome, CloseReason> {
    call.exempt();
    let request: WriteTxnMarkersRequest = call.request()?;
    let shard = &call.connection.shard;
    let image = shard.image();
    let (mut positions, mut to_write) = (Vec::new(), Vec::new());
    let mut response = WriteTxnMarkersResponse::default();
    for (result, requested) in request.markers.iter().enumerate() {
        let mut topics = Vec::with_capacity(requested.topics.len());
        for (topic, requested_topic) in requested.topics.iter().enumerate() {
            let mut partitions = Vec::with_capacity(requested_topic.partition_indexes.len());
            for index in &requested_topic.partition_indexes {
                let mut partition_result = WritableTxnMarkerPartitionResult {
                    partition_index: *index,
                    error_code: ErrorCode::UnknownTopicOrPartition.into(),
                };
                if let Some(id) = find(&image, &requested_topic.name, *index) {
                    // A placeholder until the owning shard returns the result. It remains for a marker without a
                    // valid producer, which is not written.
                    partition_result.error_code = ErrorCode::UnknownServerError.into();
                    if requested.producer_id >= 0 && requested.producer_epoch >= 0 {
                        positions.push((result, topic, partitions.len()));
                        to_write.push((id, marker(requested)));
                    }
                }
                partitions.push(partition_result);
            }
            topics.push(WritableTxnMarkerTopicResult {
                name: requested_topic.name.clone(),
                partitions,
            });
        }
        response.markers.push(WritableTxnMarkerResult {
            producer_id: requested.producer_id,
            topics,
        });
    }
    let deadline = batches::deadline_of(request.timeout_ms);
    let written = markers::write(shard, to_write, deadline).await;
    for ((result, topic, partition), written) in positions.into_iter().zip(written) {
        let partition_result = &mut response.markers[result].topics[topic].partitions[partition];
        partition_result.error_code = written.err().unwrap_or(ErrorCode::None).into();
    }
    // Kafka builds its response from partitions, so it has no empty topics or markers.
    for marker in &mut response.markers {
        marker.topics.retain(|topic| !topic.partitions.is_empty());
    }
    response.markers.retain(|marker| !marker.topics.is_empty());
    Ok(call.respond(&response))
}

fn find(image: &ClusterImage, topic: &str, index: i32) -> Option<PartitionId> {
    let topic = image.topic(topic)?;
    topic.partition(index)?;
    Some(PartitionId::new(topic.id, index))
}

fn marker(requested: &WritableTxnMarker) -> Marker {
    Marker {
        producer_id: requested.producer_id,
        producer_epoch: requested.producer_epoch,
        end: TransactionEnd {
            committed: requested.transaction_result,
            coordinator_epoch: requested.coordinator_epoch,
        },
        bumps_epoch: requested.transaction_version >= BUMPS_EPOCH_FROM_VERSION,
    }
}
