//! The liveness checks. After the faults, every ISR is full, every partition accepts writes, and everything is read once
//! more. During an outage, the healthy replicas accept writes, and a fenced broker sends its clients away.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::image::PartitionImage;
use protocol::partition_id::PartitionId;
use runtime::tasks;

use super::clients::consumer::{Isolation, Positions};
use super::clients::{Client, ClientContext, all_topics};
use super::plan::{TopicPlan, is_compacted};
use super::world::MachineId;

/// For how long a fenced broker that reaches its peers may still serve its stale metadata.
const STALE_METADATA_MAX: Duration = Duration::from_secs(4);

/// What a task of the simulation is waiting for, for the report if that never comes.
#[derive(Debug, Default)]
pub(crate) struct Progress {
    is_done: Cell<bool>,
    waits_for: RefCell<String>,
}

impl Progress {
    /// `None` when the task has finished.
    pub(crate) fn missing(&self) -> Option<String> {
        (!self.is_done.get()).then(|| self.waits_for.borrow().clone())
    }

    pub(crate) fn wait_for(&self, what: String) {
        *self.waits_for.borrow_mut() = what;
    }

    pub(crate) fn finish(&self) {
        self.is_done.set(true);
    }
}

pub(crate) async fn check_recovery(context: Rc<ClientContext>, progress: Rc<Progress>) {
    let client = Client::new(&context, "last");
    while !context.running.borrow().is_empty() {
        progress.wait_for(format!("the end of {:?}", context.running.borrow()));
        client.pause((100, 200)).await;
    }
    wait_until_in_sync(&client, &progress).await;
    while client.topics.borrow().is_empty() {
        progress.wait_for(String::from("the topics"));
        client.pause((1, 50)).await;
        client.refresh().await;
    }
    let last = write_everywhere(&client, &progress).await;
    for isolation in [Isolation::Uncommitted, Isolation::Committed] {
        read_everything(&client, isolation, &last, &progress).await;
    }
    wait_until_in_sync(&client, &progress).await;
    progress.finish();
}

/// Reads past the `last` records: a newly elected leader does not know yet that they are committed.
async fn read_everything(
    client: &Client,
    isolation: Isolation,
    last: &Positions,
    progress: &Progress,
) {
    let mut positions = Positions::default();
    loop {
        let fetched = client
            .fetch(&mut positions, isolation, 0, &|topic| !is_compacted(topic))
            .await;
        if isolation == Isolation::Committed {
            client.context.env.checker.read_committed(&fetched.records);
        }
        let is_past = last
            .iter()
            .all(|(id, offset)| positions.get(id) > Some(offset));
        if is_past && fetched.is_complete && !fetched.has_more {
            return;
        }
        progress.wait_for(format!("{isolation:?} records behind {positions:?}"));
        client.pause((1, 50)).await;
        client.refresh().await;
    }
}

/// Reads the replica that was corrupted, whether it leads or follows, up to an offset.
pub(crate) async fn read_healed(context: Rc<ClientContext>, end: i64, progress: Rc<Progress>) {
    let (client, checker) = (Client::new(&context, "healed"), &context.env.checker);
    let replica = checker.corrupt_replica.get().unwrap();
    let mut positions = Positions::from([(replica.id, checker.deleted_before(replica.id))]);
    let is_subscribed = |topic: &str| topic == replica.topic;
    while positions[&replica.id] < end {
        progress.wait_for(format!(
            "the records of broker {} behind {positions:?}",
            replica.broker
        ));
        client
            .read_replicas
            .borrow_mut()
            .insert(replica.id, replica.broker);
        let fetched = client
            .fetch(&mut positions, Isolation::Committed, 100, &is_subscribed)
            .await;
        checker.read_committed(&fetched.records);
        if !fetched.is_complete {
            client.refresh().await;
            client.pause((1, 100)).await;
        }
    }
    progress.finish();
}

async fn wait_until_in_sync(client: &Client, progress: &Progress) {
    while let Err(missing) = all_in_sync(client).await {
        progress.wait_for(missing);
        client.pause((100, 200)).await;
    }
}

/// Whether some broker says that every replica of every partition is in sync.
async fn all_in_sync(client: &Client) -> Result<(), String> {
    let broker = client.any_broker();
    let response = client.call(broker, &all_topics()).await;
    let response = response.ok_or_else(|| format!("a response from broker {broker}"))?;
    for topic in response.topics {
        for partition in topic.partitions {
            let (replicas, isr) = (&partition.replica_nodes, &partition.isr_nodes);
            let is_isr_full = replicas.iter().all(|replica| isr.contains(replica));
            if !is_isr_full || partition.leader_id < 0 {
                let (name, index) = (topic.name.unwrap_or_default(), partition.partition_index);
                let leader = partition.leader_id;
                return Err(format!(
                    "{name} {index}: {replicas:?} led by {leader}, in sync {isr:?}"
                ));
            }
        }
    }
    Ok(())
}

/// Writes a record to every partition; their offsets, in the topics that consumers read.
async fn write_everywhere(client: &Client, progress: &Progress) -> Positions {
    let mut last = Positions::default();
    let topics = client.topics.borrow().clone();
    for topic in topics {
        for (index, _) in (0..).zip(&topic.leaders) {
            let offset = loop {
                if let Some(offset) = client.write(PartitionId::new(topic.id, index), 1).await {
                    break offset;
                }
                progress.wait_for(format!("a record written to {} {index}", topic.name));
                client.pause((100, 200)).await;
                client.refresh().await;
            };
            if !is_compacted(&topic.name) {
                last.insert(PartitionId::new(topic.id, index), offset);
            }
        }
    }
    last
}

/// Writes to a partition until that succeeds with all healthy replicas in the ISR, if it has enough of them.
pub(crate) async fn write_without(
    context: Rc<ClientContext>,
    (planned, index): (TopicPlan, i32),
    faulty: MachineId,
    progress: Rc<Progress>,
) {
    let (client, controller) = (Client::new(&context, "probe"), &context.env.controller);
    let healthy_broker = *context.brokers.iter().find(|id| **id != faulty).unwrap();
    let healthy = |partition: &PartitionImage| {
        let replicas = partition.replicas.iter().copied();
        Vec::from_iter(replicas.filter(|replica| *replica != i32::from(faulty)))
    };
    if controller.image().topic(&planned.name).is_none() {
        return progress.finish(); // earlier faults have kept it from being created
    }
    let topic = || Arc::clone(controller.image().topic(&planned.name).unwrap());
    let partition = || topic().partition(index).unwrap().clone();
    let min_isr = usize::try_from(planned.min_isr).unwrap();
    while healthy(&partition()).len() >= min_isr {
        let (name, before) = (&planned.name, partition());
        progress.wait_for(format!("a record written to {name} {index}: {before:?}"));
        client.refresh_from(healthy_broker).await;
        let written = client.write(PartitionId::new(topic().id, index), 1).await;
        let after = partition();
        if written.is_some() && healthy(&after).iter().all(|id| after.isr.contains(id)) {
            break;
        }
        client.pause((100, 200)).await;
    }
    progress.finish();
}

/// Waits until a broker that is cut off from the controller has been fenced for a while. Then neither an old nor a new
/// connection may get metadata that lists it.
pub(crate) async fn check_fenced_broker(
    context: Rc<ClientContext>,
    broker: MachineId,
    progress: Rc<Progress>,
) {
    let env = &context.env;
    let connected = Client::new(&context, "connected");
    progress.wait_for(format!("broker {broker} to be fenced"));
    connected.refresh_from(broker).await;
    while env.controller.image().is_active(broker.into()) {
        connected.pause((100, 200)).await;
    }
    tasks::sleep(STALE_METADATA_MAX).await;
    for client in [connected, Client::new(&context, "new")] {
        let response = client.call(broker, &all_topics()).await;
        let mut listed = response.iter().flat_map(|response| &response.brokers);
        if listed.any(|listed| listed.node_id == i32::from(broker)) {
            let detail = format!(
                "broker {broker} still lists itself to a {} client",
                client.name
            );
            env.world.report("FencedBrokerSendsClientsAway", detail);
        }
    }
    progress.finish();
}
