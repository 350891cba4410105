//! `OffsetForLeaderEpoch` (23), versions 2-4: where a leader epoch ended (KIP-101, KIP-320). Shell.
//!
//! One hop to each owning shard.

use std::rc::Rc;

use metadata::acls::Operation::{ClusterAction, Describe};
use protocol::error_code::ErrorCode;
use protocol::messages::offset_for_leader_epoch_request::Push;
use protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, PushResult};
use protocol::messages::{
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetForLeaderTopicResult,
};
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::clock;

use crate::api::{Call, CloseReason, Outcome};
use crate::disks::healing::INTACT_LOG_EPOCH;
use crate::partition::Access;
use crate::replication::handover::push;
use crate::replication::sickness;
use crate::shard::Shard;
use crate::shard::owners::query_owners;
use crate::watchdog::{DirectoryCondition, reachability};

/// The largest epoch not above the requested one, and its end offset; `None` if there is none.
type EpochEnd = Option<(i32, i64)>;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: OffsetForLeaderEpochRequest = call.request()?;
    let shard = &call.connection.shard;
    let mut response = OffsetForLeaderEpochResponse::default();
    let (mut positions, mut queries) = (Vec::new(), Vec::new());
    let is_node = call.authorizer().is_allowed_on_cluster(ClusterAction);
    for topic in request.topics {
        let authorized = if is_node {
            Ok(())
        } else {
            call.authorizer().authorize_topic(Describe, &topic.topic)
        };
        let id = shard.image().topic(&topic.topic).map(|topic| topic.id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for requested in topic.partitions {
            let unknown = authorized.and(Err(ErrorCode::UnknownTopicOrPartition));
            partitions.push(partition_result(requested.partition, unknown));
            if let (Ok(()), Some(id)) = (authorized, id) {
                positions.push((response.topics.len(), partitions.len() - 1));
                queries.push((PartitionId::new(id, requested.partition), requested));
            }
        }
        response.topics.push(OffsetForLeaderTopicResult {
            topic: topic.topic,
            partitions,
        });
    }
    let access = if request.replica_id >= 0 {
        Access::Probe
    } else {
        Access::Read
    };
    if access == Access::Probe && is_node {
        sickness::reports::receive(shard, &request.report);
        let is_strained = |it: &DirectoryCondition| it.findings().is_strained(clock::latest());
        response.is_strained = shard.condition.directories.iter().any(is_strained);
        if request.tests_listener {
            let state = reachability::test_listener(shard, request.replica_id).await;
            response.listener_state = state as i8;
        }
        if request.push.topic_id != Uuid::ZERO {
            response.push_result = receive(shard, request.replica_id, request.push).await;
        }
    }
    let lookup = move |owner, id, requested| lookup(owner, id, requested, access);
    let found = query_owners(shard, queries, lookup).await;
    for ((topic, partition), found) in positions.into_iter().zip(found) {
        let result = &mut response.topics[topic].partitions[partition];
        *result = partition_result(result.partition, found);
    }
    Ok(call.respond(&response))
}

async fn receive(shard: &Rc<Shard>, leader: i32, push: Push) -> PushResult {
    let query = (PartitionId::new(push.topic_id, push.partition), push);
    let receive = move |owner, id, push| push::receive(owner, id, leader, push);
    let result = query_owners(shard, vec![query], receive).await.remove(0);
    result.unwrap_or_else(|error| PushResult {
        error_code: error.code(),
        ..Default::default()
    })
}

/// Looks up the end offset of the epoch. Runs on the owning shard.
async fn lookup(
    shard: Rc<Shard>,
    id: PartitionId,
    requested: OffsetForLeaderPartition,
    access: Access,
) -> Result<EpochEnd, ErrorCode> {
    let is_corrupt = || {
        shard
            .partitions
            .get(id)
            .is_some_and(|replica| replica.log().has_corrupt_segment())
    };
    if access == Access::Probe && requested.leader_epoch == INTACT_LOG_EPOCH && is_corrupt() {
        return Err(ErrorCode::CorruptMessage);
    }
    let partition = shard
        .replica_in_epoch(id, access, requested.current_leader_epoch)
        .await?;
    Ok(partition.end_offset_for_epoch(requested.leader_epoch))
}

fn partition_result(partition: i32, found: Result<EpochEnd, ErrorCode>) -> EpochEndOffset {
    let mut response = EpochEndOffset {
        partition,
        ..Default::default()
    };
    match found {
        Ok(Some((leader_epoch, end_offset))) => {
            response.leader_epoch = leader_epoch;
            response.end_offset = end_offset;
        }
        Ok(None) => {} // the defaults, -1 and -1, say that the epoch is not known
        Err(error) => response.error_code = error.into(),
    }
    response
}
