//! An idempotent producer: it retries a batch until the outcome is known, and expects it in the log exactly once.

use std::collections::BTreeMap;
use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::InitProducerIdRequest;
use protocol::partition_id::PartitionId;
use protocol::records::BatchOptions;

use super::producer::{Acks, batch};
use super::{Client, RETRY_BACKOFF};

/// A producer id and its epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProducerId {
    pub(crate) id: i64,
    pub(crate) epoch: i16,
}

impl Client {
    /// Requests a new producer id from any broker.
    async fn producer_id(&self) -> ProducerId {
        let request = InitProducerIdRequest {
            transactional_id: None,
            producer_id: -1,
            producer_epoch: -1,
            ..Default::default()
        };
        loop {
            if let Some(response) = self.call(self.any_broker(), &request).await
                && response.error_code == ErrorCode::None.code()
            {
                return ProducerId {
                    id: response.producer_id,
                    epoch: response.producer_epoch,
                };
            }
            runtime::tasks::sleep(RETRY_BACKOFF).await;
        }
    }

    /// Retries a batch until a leader acknowledges it. Returns its offset, unless it is reported as a duplicate.
    async fn produce_once(&self, id: PartitionId, records: &Bytes) -> Option<i64> {
        loop {
            let known = self.leader_of(id);
            let response = match &known {
                Some((name, leader)) => {
                    let to = (id, name.as_str(), *leader);
                    self.produce(to, Acks::All, records.clone()).await
                }
                None => None,
            };
            let code = response
                .as_ref()
                .and_then(|response| ErrorCode::from_code(response.error_code));
            match code {
                Some(ErrorCode::None) => return response.map(|response| response.base_offset),
                Some(ErrorCode::DuplicateSequenceNumber) => return None,
                Some(
                    code @ (ErrorCode::OutOfOrderSequenceNumber | ErrorCode::UnknownProducerId),
                ) => {
                    let detail = format!("{} received {} of {id:?}", self.name, code.name());
                    self.context.env.world.report("ExactlyOnce", detail);
                    return None;
                }
                Some(_) | None => {
                    runtime::tasks::sleep(RETRY_BACKOFF).await;
                    self.refresh().await;
                }
            }
        }
    }
}

/// Writes records until the faults are over. A partition that has records accepts any first sequence from a producer
/// that it does not know, so another producer id writes the first batch.
pub(crate) async fn run(client: Rc<Client>, first_sequence: i32) {
    client.context.env.checker.expect_exact(client.writer);
    let producer = client.producer_id().await;
    let first_writer = match first_sequence {
        0 => producer,
        _ => client.producer_id().await,
    };
    let mut sequences: BTreeMap<PartitionId, i32> = BTreeMap::new();
    while !client.context.is_over.get() {
        client.idle().await;
        let Some((id, ..)) = client.any_partition() else {
            runtime::tasks::sleep(RETRY_BACKOFF).await;
            client.refresh().await;
            continue;
        };
        let values = client.next_values(client.draw((1, 4)));
        let is_first = !sequences.contains_key(&id);
        let sequence = sequences.entry(id).or_insert(0);
        let writer = if is_first { first_writer } else { producer };
        let options = BatchOptions {
            producer_id: writer.id,
            producer_epoch: writer.epoch,
            base_sequence: *sequence,
            ..BatchOptions::default()
        };
        let records = batch(options, &values);
        let (next, has_wrapped) = sequence.overflowing_add(i32::try_from(values.len()).unwrap());
        *sequence = if writer.id == producer.id {
            next & i32::MAX
        } else {
            first_sequence
        };
        if has_wrapped {
            client.context.env.world.coverage.count("sequences wrapped");
        }
        let offset = client.produce_once(id, &records).await;
        if let Some(first) = offset.filter(|offset| *offset >= 0) {
            for (offset, value) in (first..).zip(values) {
                client.context.env.checker.acknowledged(id, offset, value);
            }
        }
    }
}
