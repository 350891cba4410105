//! `AddOffsetsToTxn` (25), versions 0-4: the transaction will commit offsets of a group, so the
//! group's partition of `__consumer_offsets` is added to it. Shell.

use std::rc::Rc;

use config::internal_topics::GROUP_OFFSETS_TOPIC;
use coordinator::txn::partitions::PartitionsRequest;
use coordinator::txn::transaction::{ProducerIdentity, Topics, TransactionVersion};
use protocol::error_code::ErrorCode;
use protocol::messages::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};

use crate::api::common::producer_fencing;
use crate::api::{Call, CloseReason, Outcome};
use crate::coordinator_runtime::key;
use crate::shard::Shard;
use crate::txn::requests;

pub(crate) async fn handle(call: Call) -> Result<Outcome, CloseReason> {
    let request: AddOffsetsToTxnRequest = call.request()?;
    let added = add(&call.connection.shard, request).await;
    let error = added.err().unwrap_or(ErrorCode::None);
    let error = producer_fencing::fencing_error(error, call.header.api_version);
    Ok(call.respond(&AddOffsetsToTxnResponse {
        error_code: error.into(),
        ..Default::default()
    }))
}

async fn add(shard: &Rc<Shard>, request: AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    if request.transactional_id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let partitions = shard.image().topic(GROUP_OFFSETS_TOPIC).map_or_else(
        // The topic will be created with this many partitions at the first offset commit.
        || shard.settings.group_offsets_topic.partitions,
        |topic| topic.partition_count(),
    );
    let index = key::partition_of(&request.group_id, partitions);
    let index = index.ok_or(ErrorCode::CoordinatorNotAvailable)?;
    let request = PartitionsRequest {
        transactional_id: request.transactional_id,
        producer: ProducerIdentity {
            id: request.producer_id,
            epoch: request.producer_epoch,
        },
        topics: Topics::from([(GROUP_OFFSETS_TOPIC.to_owned(), [index].into())]),
        version: TransactionVersion::Classic,
    };
    requests::add_partitions(shard, request).await
}
