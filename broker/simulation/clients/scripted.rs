//! Single requests that a scenario sends at a fixed time. A scenario depends on each of them, so none may fail.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::records::BatchOptions;

use super::Client;
use super::producer::{self, Acks};
use crate::simulation::host::LOG_DIRS;
use crate::simulation::world::MachineId;

/// Each request is for the first partition of a topic.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScriptedRequest {
    /// Produces this many batches of one record, one after the other.
    Produce(u64, Acks),
    /// Produces one record with `acks=1`, which the broker may refuse.
    Offer,
    /// Deletes the records before this offset.
    DeleteRecords(i64),
    /// Reassigns the partition to these brokers.
    Reassign(&'static [i32]),
    /// Moves the broker's replica to the log directory with this index.
    MoveToDirectory(usize),
}

pub(crate) async fn send(
    client: Rc<Client>,
    broker: MachineId,
    topic: String,
    request: ScriptedRequest,
) {
    let error_code = error_code_of(&client, broker, topic, request).await;
    if error_code != Some(ErrorCode::None.code()) {
        let detail = format!("broker {broker} responds {error_code:?} to {request:?}");
        client.context.env.world.report("ScriptSucceeds", detail);
    }
}

/// Returns `None` if the topic does not exist or the broker does not respond.
async fn error_code_of(
    client: &Client,
    broker: MachineId,
    topic: String,
    request: ScriptedRequest,
) -> Option<i16> {
    let image = client.context.env.controller.image();
    let id = PartitionId::new(image.topic(&topic)?.id, 0);
    match request {
        ScriptedRequest::Produce(batches, acks) => {
            produce(client, broker, (id, &topic), batches, acks).await
        }
        ScriptedRequest::Offer => {
            let error_code = produce(client, broker, (id, &topic), 1, Acks::Leader).await;
            error_code.map(|_| ErrorCode::None.code())
        }
        ScriptedRequest::DeleteRecords(offset) => {
            client.delete_before(broker, (id, topic), offset).await
        }
        ScriptedRequest::Reassign(replicas) => {
            client.reassign(broker, (id, topic), replicas.into()).await
        }
        ScriptedRequest::MoveToDirectory(index) => {
            let path = LOG_DIRS[index];
            client.move_to_directory(broker, (id, topic), path).await
        }
    }
}

/// Stops at the first error, and returns its code.
async fn produce(
    client: &Client,
    broker: MachineId,
    (id, topic): (PartitionId, &str),
    batches: u64,
    acks: Acks,
) -> Option<i16> {
    for _ in 0..batches {
        let values = client.next_values(1);
        let records = producer::batch(BatchOptions::default(), &values);
        let request = producer::request((id, topic), acks, records);
        let leader_acks = &client.context.env.checker.leader_acks;
        let epoch = leader_acks.last_epoch(id, broker.into());
        let response = client.call(broker, &request).await?;
        let partition = &response.responses[0].partition_responses[0];
        if partition.error_code != ErrorCode::None.code() {
            return Some(partition.error_code);
        }
        if acks == Acks::All {
            client.record_response(id, partition, &values);
        } else {
            client.record_leader_response(id, epoch, partition, &values);
        }
    }
    Some(ErrorCode::None.code())
}
