//! Bursts of writes with `acks=all`, pipelined on several connections: they fill mailbox lanes and request memory while they
//! wait for the followers. Each connection takes a fetch session first.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{FetchRequest, ProduceRequest};
use protocol::partition_id::PartitionId;
use protocol::records::BatchOptions;
use runtime::tasks;

use super::producer::{Acks, batch, request};
use super::{Client, ClientContext, Leader, REQUEST_TIMEOUT, RETRY_BACKOFF};
use crate::simulation::liveness::Progress;
use crate::simulation::plan::TopicPlan;

/// One for each shard, at most.
const CONNECTIONS: usize = 4;
/// Of each connection; more than a scarce lane holds.
const IN_FLIGHT: u64 = 5;

/// A partition with the name of its topic and its leader.
type Target = (PartitionId, String, Leader);

/// The burst before any fault.
pub(crate) async fn without_fault(
    context: Rc<ClientContext>,
    topics: Vec<TopicPlan>,
    progress: Rc<Progress>,
) {
    let client = Client::new(&context, "first burst");
    progress.wait_for(String::from("a first write"));
    client.create_topic(&topics[0]).await;
    let target = loop {
        client.refresh().await;
        if let Some(target) = client.any_partition()
            && client.write(target.0, 1).await.is_some()
        {
            break target;
        }
        tasks::sleep(RETRY_BACKOFF).await;
    };
    let mut errors = burst(&client, target).await;
    // the shards of a broker learn of the new topic at different times
    errors.retain(|error| *error != ErrorCode::UnknownTopicId);
    if !errors.is_empty() {
        let detail = format!("a burst ends with {errors:?}");
        context.env.world.report("NoStallWithoutFault", detail);
    }
    progress.finish();
}

/// Sends bursts periodically, until the faults are over.
pub(crate) async fn run(client: Rc<Client>) {
    loop {
        client.pause((1_000, 3_000)).await;
        client.idle().await;
        if client.context.is_over.get() {
            return;
        }
        client.refresh().await;
        if let Some(target) = client.any_partition() {
            burst(&client, target).await;
        }
    }
}

/// The first error of each connection that had one.
async fn burst(client: &Rc<Client>, target: Target) -> Vec<ErrorCode> {
    client.context.env.world.coverage.count("bursts");
    let client = Rc::clone(client);
    let send = move |_| {
        let (client, target) = (Rc::clone(&client), target.clone());
        async move {
            let sent = tasks::timeout(REQUEST_TIMEOUT, Box::pin(pipeline(&client, &target))).await;
            sent.unwrap_or(Err(ErrorCode::RequestTimedOut))
        }
    };
    let outcomes = tasks::for_each(0..CONNECTIONS, CONNECTIONS, send).await;
    outcomes.into_iter().filter_map(Result::err).collect()
}

async fn pipeline(client: &Client, (id, name, leader): &Target) -> Result<(), ErrorCode> {
    const LOST: ErrorCode = ErrorCode::NetworkException;
    let mut connection = client.connect(leader.broker).await.ok_or(LOST)?;
    let session = connection.call(&new_session(*id, name)).await;
    session.map_err(|_| LOST)?;
    let (outlet, inlet) = (&mut connection.outlet, &mut connection.inlet);
    let version = outlet.version::<ProduceRequest>().unwrap();
    let values = client.next_values(IN_FLIGHT);
    for value in &values {
        let records = batch(BatchOptions::default(), &[*value]);
        let request = request((*id, name), Acks::All, records);
        outlet.send(&request, version).await.map_err(|_| LOST)?;
    }
    for value in values {
        let frame = inlet.frame().await.map_err(|_| LOST)?;
        let response = inlet.decode::<ProduceRequest>(frame, version).unwrap();
        let response = &response.responses[0].partition_responses[0];
        if client.record_response(*id, response, &[value]).is_none() {
            return Err(ErrorCode::from_code(response.error_code).unwrap());
        }
    }
    Ok(())
}

/// A fetch that creates a session, which is never used again.
fn new_session(
    PartitionId {
        topic_id,
        index: partition,
    }: PartitionId,
    name: &str,
) -> FetchRequest {
    let partitions = vec![FetchPartition {
        partition,
        current_leader_epoch: -1,
        last_fetched_epoch: -1,
        log_start_offset: -1,
        partition_max_bytes: 1,
        ..Default::default()
    }];
    FetchRequest {
        replica_id: -1,
        max_bytes: 1,
        session_epoch: 0,
        topics: vec![FetchTopic {
            topic: name.to_owned(),
            topic_id,
            partitions,
        }],
        ..Default::default()
    }
}
