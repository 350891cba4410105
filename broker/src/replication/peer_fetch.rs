//! One fetch of one partition from another replica, outside of a fetch session. Shell.

use std::time::Duration;

use anyhow::{Context as _, anyhow};
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::PartitionData;
use runtime::tasks;
use storage::log::LogId;

use crate::replication::peers;
use crate::shard::Shard;

const FETCH_BYTES: i32 = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);

/// `from` has the offset and the epochs.
///
/// # Errors
/// The peer does not respond for the partition.
pub(crate) async fn fetch(
    shard: &Shard,
    peer: i32,
    replica_id: i32,
    id: &LogId,
    from: FetchPartition,
) -> anyhow::Result<PartitionData> {
    let partition = FetchPartition {
        partition: id.partition,
        partition_max_bytes: FETCH_BYTES,
        ..from
    };
    let request = FetchRequest {
        replica_id,
        replica_state: ReplicaState {
            replica_id,
            ..Default::default()
        },
        max_bytes: FETCH_BYTES,
        topics: vec![FetchTopic {
            topic: id.topic.to_string(),
            topic_id: id.topic_id,
            partitions: vec![partition],
        }],
        ..Default::default()
    };
    let response = tasks::timeout(TIMEOUT, peers::send(shard, peer, &request)).await;
    let response = response.map_err(|_| anyhow!("the fetch timed out"))??;
    let mut partitions = response
        .responses
        .into_iter()
        .flat_map(|topic| topic.partitions);
    partitions.next().context("the response is empty")
}
