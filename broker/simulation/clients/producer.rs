//! A producer that is not idempotent: a retry may write a duplicate.

use std::rc::Rc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, TopicProduceData,
};
use protocol::partition_id::PartitionId;
use protocol::records::{BatchBuilder, BatchOptions};
use runtime::clock;

use super::values::{Source, Value};
use super::{Client, Leader, RETRY_BACKOFF, table};
use crate::simulation::leader_acks::LeaderAck;
use crate::simulation::plan::is_compacted;

/// What `acks` promises.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Acks {
    /// It is on the leader's disk.
    Leader = 1,
    /// It survives.
    All = -1,
}

/// A batch with these values.
pub(crate) fn batch(options: BatchOptions, values: &[Value]) -> Bytes {
    let mut builder = BatchBuilder::new(options);
    for value in values {
        builder.append(clock::now_ms(), None, Some(&value.to_bytes()), &[]);
    }
    builder.build()
}

/// The same, with the source of each record as its key.
pub(crate) fn keyed_batch(options: BatchOptions, records: &[(Value, Option<Source>)]) -> Bytes {
    let mut builder = BatchBuilder::new(options);
    for (value, source) in records {
        let (key, value) = (source.map(Source::to_bytes), value.to_bytes());
        builder.append(clock::now_ms(), key.as_deref(), Some(&value), &[]);
    }
    builder.build()
}

/// A request with one batch, outside any transaction.
pub(crate) fn request(
    (id, name): (PartitionId, &str),
    acks: Acks,
    records: Bytes,
) -> ProduceRequest {
    ProduceRequest {
        transactional_id: None,
        acks: acks as i16,
        timeout_ms: 1_500,
        topic_data: vec![TopicProduceData {
            name: name.to_owned(),
            topic_id: id.topic_id,
            partition_data: vec![PartitionProduceData {
                index: id.index,
                records: Some(records),
            }],
        }],
    }
}

impl Client {
    /// Sends a batch of new values once, with `acks=all`; its offset if it is acknowledged.
    pub(crate) async fn write(&self, id: PartitionId, count: u64) -> Option<i64> {
        let (name, leader) = self.leader_of(id)?;
        let values = self.next_values(count);
        let records = if is_compacted(&name) {
            // Each key has two values, so that compaction rewrites the batch.
            let keyed = values.iter().map(|value| (value.number / 2, Some(*value)));
            table::batch(keyed)
        } else {
            batch(BatchOptions::default(), &values)
        };
        let response = self.produce((id, &name, leader), Acks::All, records).await;
        self.record_response(id, &response?, &values)
    }

    /// Records the acknowledgement of a write with `acks=all`. Returns the offset of the batch, unless the write failed.
    pub(crate) fn record_response(
        &self,
        id: PartitionId,
        response: &PartitionProduceResponse,
        values: &[Value],
    ) -> Option<i64> {
        if response.error_code != ErrorCode::None.code() {
            return None;
        }
        for (offset, value) in (response.base_offset..).zip(values) {
            self.context.env.checker.acknowledged(id, offset, *value);
        }
        Some(response.base_offset)
    }

    /// Records a successful write with `acks=1`. `epoch` is the last in which its broker had led when it was sent.
    pub(crate) fn record_leader_response(
        &self,
        id: PartitionId,
        epoch: i32,
        response: &PartitionProduceResponse,
        values: &[Value],
    ) {
        let env = &self.context.env;
        for (offset, &value) in (response.base_offset..).zip(values) {
            env.world
                .coverage
                .count("records acknowledged by the leader");
            env.checker.leader_acks.acknowledged(
                id,
                LeaderAck {
                    offset,
                    value,
                    epoch,
                },
            );
        }
    }

    /// Sends one batch, and returns the leader's response for the partition.
    pub(crate) async fn produce(
        &self,
        to: (PartitionId, &str, Leader),
        acks: Acks,
        records: Bytes,
    ) -> Option<PartitionProduceResponse> {
        self.produce_up_to(to, (acks, None), records, i16::MAX)
            .await
    }

    /// The same in a version that is not newer than `newest`, maybe in a transaction.
    pub(crate) async fn produce_up_to(
        &self,
        (id, name, leader): (PartitionId, &str, Leader),
        (acks, transactional_id): (Acks, Option<String>),
        records: Bytes,
        newest: i16,
    ) -> Option<PartitionProduceResponse> {
        let request = ProduceRequest {
            transactional_id,
            ..request((id, name), acks, records)
        };
        let response = self.call_up_to(leader.broker, &request, newest).await?;
        let topic = response.responses.into_iter().next()?;
        let partition = topic.partition_responses.into_iter().next()?;
        // A transaction is also refused while its coordinator is unavailable.
        if request.transactional_id.is_none() {
            let env = &self.context.env;
            env.checker.refusals.record_response(
                &env.world,
                (leader.broker, id),
                partition.error_code,
            );
        }
        Some(partition)
    }
}

/// Writes records into any partition until the faults are over.
pub(crate) async fn run(client: Rc<Client>, acks: Acks) {
    client.refresh().await;
    while !client.context.is_over.get() {
        client.idle().await;
        let Some((id, name, leader)) = client.any_partition() else {
            runtime::tasks::sleep(RETRY_BACKOFF).await;
            client.refresh().await;
            continue;
        };
        let values = client.next_values(client.draw((1, 4)));
        let records = batch(BatchOptions::default(), &values);
        let leader_acks = &client.context.env.checker.leader_acks;
        let epoch = leader_acks.last_epoch(id, leader.broker.into());
        let response = client.produce((id, &name, leader), acks, records).await;
        match response.filter(|response| response.error_code == ErrorCode::None.code()) {
            Some(response) if acks == Acks::All => {
                client.record_response(id, &response, &values);
            }
            Some(response) => client.record_leader_response(id, epoch, &response, &values),
            None => client.refresh().await,
        }
    }
}

/// Gives the first partition of a topic a few short segments with several batches each.
pub(crate) async fn fill_segments(client: Rc<Client>, topic: String) {
    const BATCHES_BY_SEGMENT: [usize; 3] = [6, 4, 1];
    client.discover(&topic).await;
    let image = client.context.env.controller.image();
    let id = PartitionId::new(image.topic(&topic).unwrap().id, 0);
    for batches in BATCHES_BY_SEGMENT {
        for _ in 0..batches {
            if client.write(id, 1).await.is_none() {
                client.refresh().await;
            }
        }
        client.pause((350, 700)).await;
    }
}

/// Writes to one topic a few times a second, until `is_done` holds.
pub(crate) async fn write_steadily(
    client: Rc<Client>,
    topic: String,
    is_done: impl Fn(&Client) -> bool,
) {
    const RECORDS: u64 = 10;
    while !is_done(&client) {
        client.pause((100, 400)).await;
        let written = match client.any_partition_of(|name| name == topic) {
            Some((id, ..)) => client.write(id, RECORDS).await,
            None => None,
        };
        if written.is_none() {
            client.refresh().await;
        }
    }
}
