//! Produces a batch to a dead-letter partition with `acks=all`, on this broker or another. Shell.
//!
//! A local partition is not reached through the inter-broker listener, because a single broker may
//! be unable to connect to its own advertised address.

use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{PartitionProduceData, ProduceRequest, TopicProduceData};
use protocol::partition_id::PartitionId;
use protocol::records::{ProduceRules, ValidBatch};
use runtime::{clock, tasks};
use storage::journal::space::append_bytes;

use super::topic::Destination;
use crate::api::common::batch_validation;
use crate::api::produce::BatchRejection;
use crate::metrics::meters::TopicCounter;
use crate::partition::config::produce_rules;
use crate::replication::leader::has_min_isr;
use crate::replication::peers;
use crate::shard::append_order::Source;
use crate::shard::{Shard, append_order};

const ACKS_ALL: i16 = -1;
/// How long the leader waits for its replicas.
const COMMIT_TIMEOUT_MS: u16 = 30_000;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(35);

pub(super) struct ProduceError {
    pub(super) code: ErrorCode,
    pub(super) text: String,
}

impl ProduceError {
    fn new(code: ErrorCode, text: &dyn Display) -> Self {
        let text = text.to_string();
        Self { code, text }
    }
}

impl From<ErrorCode> for ProduceError {
    fn from(code: ErrorCode) -> Self {
        Self::new(code, &code)
    }
}

/// Returns when the batch is committed. After an error it may be committed nevertheless.
pub(super) async fn produce(
    shard: &Rc<Shard>,
    destination: &Destination,
    batch: Bytes,
) -> Result<(), ProduceError> {
    let id = destination.id;
    if destination.leader == shard.settings.node_id {
        let on_owner = move |owner| Box::pin(append(owner, id, batch));
        return Ok(shard.call_owner(id, on_owner).await?);
    }
    let request = ProduceRequest {
        transactional_id: None,
        acks: ACKS_ALL,
        timeout_ms: COMMIT_TIMEOUT_MS.into(),
        topic_data: vec![TopicProduceData {
            name: destination.topic.name.to_string(),
            topic_id: id.topic_id,
            partition_data: vec![PartitionProduceData {
                index: id.index,
                records: Some(batch),
            }],
        }],
    };
    let sending = Box::pin(peers::send(shard, destination.leader, &request));
    let mut response = tasks::timeout(REQUEST_TIMEOUT, sending)
        .await
        .map_err(|_| ErrorCode::RequestTimedOut)?
        .map_err(|error| ProduceError::new(ErrorCode::NetworkException, &error))?;
    let topic = response.responses.pop();
    let partition = topic.and_then(|mut topic| topic.partition_responses.pop());
    match partition.and_then(|partition| ErrorCode::from_code(partition.error_code)) {
        Some(ErrorCode::None) => Ok(()),
        error => Err(error.unwrap_or(ErrorCode::UnknownServerError).into()),
    }
}

/// Runs on the shard that owns the partition.
async fn append(shard: Rc<Shard>, id: PartitionId, batch: Bytes) -> Result<(), ErrorCode> {
    let partition = shard.partition(id).await?;
    let (records, batch) = validate(&shard, id, batch).await?;
    let bytes = records.len() as u64;
    let counts = [
        (TopicCounter::Produces, 1),
        (
            TopicCounter::MessagesIn,
            batch.header.records_count.unsigned_abs().into(),
        ),
        (TopicCounter::BytesIn, bytes),
    ];
    append_order::enter(
        &shard,
        append_order::directory_of(&shard, id),
        Source::Background,
        append_bytes(bytes),
        move |shard| {
            let leader_epoch = partition.leader_epoch();
            let appended = partition.append(&records, &batch, clock::now_ms());
            if appended.is_ok() {
                shard.meters.borrow_mut().count(id.topic_id, &counts);
            }
            async move {
                let end = appended?.last_offset + 1;
                let timeout = Duration::from_millis(COMMIT_TIMEOUT_MS.into());
                partition.committed(end, leader_epoch, timeout).await
            }
        },
    )
    .await
}

/// Applies the checks of a client's produce, and the topic's compression.
async fn validate(
    shard: &Shard,
    id: PartitionId,
    batch: Bytes,
) -> Result<(Bytes, ValidBatch), ErrorCode> {
    let image = shard.image();
    let topic = image.topic_by_id(id.topic_id);
    let topic = topic.ok_or(ErrorCode::UnknownTopicId)?;
    let assignment = topic.partition(id.index);
    let assignment = assignment.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let config = shard.topic_config(&image, topic);
    if !has_min_isr(assignment, config.min_insync_replicas as usize) {
        return Err(ErrorCode::NotEnoughReplicas);
    }
    let rules = ProduceRules {
        now_ms: clock::now_ms(),
        ..produce_rules(&config, &shard.settings)
    };
    match batch_validation::validate(shard, batch, rules, &config).await {
        Ok((records, _)) if records.len() > config.segment_bytes as usize => {
            Err(ErrorCode::RecordListTooLarge)
        }
        Ok(validated) => Ok(validated),
        Err(BatchRejection::Code(code)) => Err(code),
        Err(BatchRejection::Batch(error)) => Err(error.code()),
        Err(BatchRejection::NoMessages) => Err(ErrorCode::InvalidRecord),
    }
}
