//! Reads batches from the other replicas of a partition, leader or follower. Shell.
//!
//! These fetches carry a negative replica id, so no leader takes them for a follower's position.

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::fetch::{DEBUGGING_REPLICA_ID, LOG_END_REPLICA_ID};
use protocol::messages::fetch_request::FetchPartition;
use protocol::partition_id::PartitionId;
use protocol::records::{BatchIter, check_crc, starts_with_message};
use storage::log::LogId;

use crate::replication::peer_fetch;
use crate::shard::Shard;

const FINAL_ERRORS: [ErrorCode; 2] = [
    ErrorCode::OffsetOutOfRange,
    ErrorCode::TopicAuthorizationFailed,
];
const READ_ERRORS: [ErrorCode; 3] = [
    ErrorCode::CorruptMessage,
    ErrorCode::KafkaStorageError,
    ErrorCode::UnknownServerError,
];

pub(super) struct Peer {
    pub(super) id: i32,
    pub(super) is_in_sync: bool,
}

pub(super) enum PeerRead {
    /// The first batch has a valid checksum.
    Records(Bytes),
    /// The peer does not have the batch, or does not let this broker read it.
    Refused,
    /// The peer cannot read the batch, or returns a corrupt one.
    Failed,
    /// It may return the batch later.
    Unavailable,
}

/// The other replicas whose brokers are not fenced, those in the ISR first.
pub(super) fn peers_of(shard: &Shard, id: PartitionId) -> Vec<Peer> {
    let image = shard.image();
    let Some(partition) = image.partition(id) else {
        return Vec::new();
    };
    let mut peers: Vec<Peer> = (partition.replicas.iter().copied())
        .filter(|id| *id != shard.settings.node_id && image.is_active(*id))
        .map(|id| Peer {
            id,
            is_in_sync: partition.isr.contains(&id),
        })
        .collect();
    peers.sort_by_key(|peer| !peer.is_in_sync);
    peers
}

/// Reads committed batches, or else those of the leader, whose high watermark may be waiting for the corrupt replica.
pub(super) async fn read(shard: &Shard, peer: i32, id: &LogId, offset: i64) -> PeerRead {
    let committed = read_as(DEBUGGING_REPLICA_ID, shard, peer, id, offset).await;
    let leader = shard
        .image()
        .partition(id.partition_id())
        .map(|found| found.leader);
    if matches!(committed, PeerRead::Unavailable) && leader == Some(peer) {
        return read_uncommitted(shard, peer, id, offset).await;
    }
    committed
}

/// Reads what a follower would get. A leader's high watermark may stay below that while its ISR is too small.
pub(super) async fn read_uncommitted(
    shard: &Shard,
    peer: i32,
    id: &LogId,
    offset: i64,
) -> PeerRead {
    read_as(LOG_END_REPLICA_ID, shard, peer, id, offset).await
}

async fn read_as(replica_id: i32, shard: &Shard, peer: i32, id: &LogId, offset: i64) -> PeerRead {
    let from = FetchPartition {
        fetch_offset: offset,
        ..Default::default()
    };
    let Ok(partition) = peer_fetch::fetch(shard, peer, replica_id, id, from).await else {
        return PeerRead::Unavailable;
    };
    let records = partition.records.unwrap_or_default();
    let is_final = FINAL_ERRORS
        .map(ErrorCode::code)
        .contains(&partition.error_code);
    if is_final || starts_with_message(&records) {
        return PeerRead::Refused;
    }
    let first = BatchIter::new(&records).next();
    if first.is_some_and(|(_, header, batch)| check_crc(batch, &header).is_ok()) {
        PeerRead::Records(records)
    } else if !records.is_empty()
        || READ_ERRORS
            .map(ErrorCode::code)
            .contains(&partition.error_code)
    {
        PeerRead::Failed
    } else {
        PeerRead::Unavailable
    }
}
