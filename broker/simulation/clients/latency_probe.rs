//! Producers that find out since when all of some partitions have accepted writes at their usual latency.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use protocol::partition_id::PartitionId;

use super::{Client, ClientContext};
use crate::simulation::world::MachineId;

/// A healthy cluster takes a few milliseconds.
const USUAL_LATENCY_MAX: Duration = Duration::from_millis(100);
const PAUSE_MS: (u64, u64) = (400, 900);

/// What the producers have seen.
pub(crate) struct Service {
    /// When the last write of each partition began that had the usual latency.
    served_at: RefCell<BTreeMap<PartitionId, Duration>>,
    /// When each partition last acknowledged a write, and its longest time without one.
    gaps: RefCell<BTreeMap<PartitionId, (Duration, Duration)>>,
    /// Earlier writes do not count.
    steady_since: Cell<Duration>,
    last_disturbance: RefCell<String>,
    /// All other replicas must be in the ISR.
    suspect: MachineId,
    is_stopped: Cell<bool>,
}

impl Service {
    pub(crate) fn new(partitions: &[PartitionId], suspect: MachineId, now: Duration) -> Rc<Self> {
        let served_at = partitions.iter().map(|id| (*id, Duration::ZERO));
        Rc::new(Self {
            served_at: RefCell::new(served_at.collect()),
            gaps: RefCell::new(
                partitions
                    .iter()
                    .map(|id| (*id, (now, Duration::ZERO)))
                    .collect(),
            ),
            steady_since: Cell::new(now),
            last_disturbance: RefCell::default(),
            suspect,
            is_stopped: Cell::default(),
        })
    }

    pub(crate) fn count_from(&self, time: Duration) {
        self.steady_since.set(self.steady_since.get().max(time));
    }

    /// `None` when all partitions have served together for this long.
    pub(crate) fn missing(&self, length: Duration) -> Option<String> {
        let end = self.steady_since.get() + length;
        let is_missing = self.served_at.borrow().values().any(|at| *at < end);
        is_missing.then(|| self.last_disturbance.borrow().clone())
    }

    /// In the order of the partitions' indexes.
    pub(crate) fn longest_gaps(&self, now: Duration) -> Vec<Duration> {
        let gaps = self.gaps.borrow();
        Vec::from_iter(
            gaps.values()
                .map(|(last, longest)| (now - *last).max(*longest)),
        )
    }

    pub(crate) fn stop(&self) {
        self.is_stopped.set(true);
    }
}

/// Starts one producer for each partition.
pub(crate) async fn start(context: Rc<ClientContext>, service: Rc<Service>) {
    for (number, id) in service.served_at.borrow().keys().enumerate() {
        let name = format!("latency-probe-{number}");
        let client = Client::new(&context, &name);
        context.spawn(&name, run(client, *id, Rc::clone(&service)));
    }
}

/// Like Kafka's clients, it takes its metadata from the same broker for as long as that responds, and then from the next.
async fn run(client: Rc<Client>, id: PartitionId, service: Rc<Service>) {
    let env = &client.context.env;
    let mut metadata_source = service.suspect;
    client.refresh_from(metadata_source).await;
    while !service.is_stopped.get() {
        let began = env.world.now();
        let offset = client.write(id, 1).await;
        let latency = env.world.now() - began;
        if offset.is_some()
            && let Some((last, longest)) = service.gaps.borrow_mut().get_mut(&id)
        {
            *longest = (env.world.now() - *last).max(*longest);
            *last = env.world.now();
        }
        let image = env.controller.image();
        let partition = image.partition(id).unwrap();
        let mut others =
            (partition.replicas.iter()).filter(|id| **id != i32::from(service.suspect));
        let are_others_in_isr = others.all(|id| partition.isr.contains(id));
        if offset.is_some() && latency <= USUAL_LATENCY_MAX && are_others_in_isr {
            service.served_at.borrow_mut().insert(id, began);
        } else {
            service.count_from(env.world.now());
            service.last_disturbance.replace(format!(
                "a write at {began:?} got offset {offset:?} after {latency:?}: {partition:?}"
            ));
        }
        if offset.is_none() && !client.refresh_from(metadata_source).await {
            let brokers = &client.context.brokers;
            metadata_source = brokers[usize::from(metadata_source) % brokers.len()];
        }
        client.pause(PAUSE_MS).await;
    }
}
