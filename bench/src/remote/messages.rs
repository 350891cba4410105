//! The messages between a coordinator and a worker, and their conversion from and to the state of
//! a run. Pure. Times are the coordinator's, unless a field says otherwise.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use protocol::types::Uuid;
use serde::{Deserialize, Serialize};

use crate::client::cluster::Topic;
use crate::client::connector::{Connector, Endpoint};
use crate::load::plan::{Control, Setup};
use crate::load::thread::Message;
use crate::workload::Workload;
use crate::workload::client_config::{ConsumerConfig, ProducerConfig};
use crate::workload::payloads::Payloads;

pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A worker's first message.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Greeting {
    pub(super) version: String,
    /// How the worker connects to brokers. Credentials never leave their machine.
    pub(super) security_protocol: String,
    /// Another coordinator is using the worker.
    pub(super) is_busy: bool,
    pub(super) cores: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    Start(Box<Assignment>),
    /// Is the heartbeat, compares the clocks and carries the phase of the run.
    Ping {
        sent: u64,
        orders: Orders,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Response {
    pub(super) totals: Totals,
    pub(super) body: Body,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Body {
    Pong { sent: u64, at_worker: u64 },
    Load(Message),
}

/// Which part of the load a worker generates.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) index: usize,
    pub(super) workers: usize,
    pub(super) threads: usize,
    /// The coordinator's monotonic time minus the worker's, in nanoseconds.
    pub(super) clock_offset: i64,
}

/// A run's [`Setup`] without its credentials, and the worker's part in it.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Assignment {
    pub(super) part: Part,
    workload: Workload,
    payloads: Payloads,
    bootstrap: String,
    topics: Vec<AssignedTopic>,
    starts: Vec<Vec<i64>>,
    ends: Vec<Vec<i64>>,
    run: u32,
    epoch: u64,
    give_up: Duration,
    stop_at_ends: bool,
}

#[derive(Debug, Serialize, Deserialize)]
struct AssignedTopic {
    name: String,
    id: [u8; 16],
    replication_factor: usize,
    leaders: Vec<Endpoint>,
}

impl Assignment {
    pub(super) fn new(setup: &Setup, part: Part) -> Self {
        let topics = setup.topics.iter().map(|topic| AssignedTopic {
            name: topic.name.clone(),
            id: *topic.id.as_bytes(),
            replication_factor: topic.replication_factor,
            leaders: topic.leaders.clone(),
        });
        Self {
            part,
            workload: setup.workload.clone(),
            payloads: setup.workload.payloads.clone(),
            bootstrap: setup.connector.bootstrap.clone(),
            topics: topics.collect(),
            starts: setup.starts.clone(),
            ends: setup.ends.clone(),
            run: setup.run,
            epoch: setup.epoch,
            give_up: setup.give_up,
            stop_at_ends: setup.stop_at_ends,
        }
    }

    /// The setup on the worker's clock, with the worker's credentials.
    pub(super) fn into_setup(self, security: client::Security) -> Result<Setup> {
        let topics = self.topics.into_iter().map(|topic| Topic {
            name: topic.name,
            id: Uuid::from_bytes(topic.id),
            replication_factor: topic.replication_factor,
            leaders: topic.leaders,
        });
        let workload = Workload {
            payloads: self.payloads,
            ..self.workload
        };
        workload.check()?;
        Ok(Setup {
            producer: ProducerConfig::new(&workload.producer_config)?,
            consumer: ConsumerConfig::new(&workload.consumer_config)?,
            workload,
            connector: Connector {
                bootstrap: self.bootstrap,
                security,
            },
            topics: topics.collect(),
            starts: self.starts,
            ends: self.ends,
            run: self.run,
            epoch: self.epoch.saturating_add_signed(self.part.clock_offset),
            give_up: self.give_up,
            stop_at_ends: self.stop_at_ends,
        })
    }
}

/// The part of [`Control`] that the coordinator decides.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Orders {
    begin: u64,
    measure_from: u64,
    measure_until: u64,
    released: bool,
    producers_stop: bool,
    consumers_stop: bool,
}

impl Orders {
    pub(super) fn of(control: &Control) -> Self {
        Self {
            begin: control.begin.load(Ordering::Acquire),
            measure_from: control.measure_from.load(Ordering::Relaxed),
            measure_until: control.measure_until.load(Ordering::Relaxed),
            released: control.released.load(Ordering::Relaxed),
            producers_stop: control.producers_stop.load(Ordering::Relaxed),
            consumers_stop: control.consumers_stop.load(Ordering::Relaxed),
        }
    }

    pub(super) fn apply(self, control: &Control, clock_offset: i64) {
        let local = |at: u64| match at {
            u64::MAX => u64::MAX,
            at => at.saturating_sub_signed(clock_offset).max(1),
        };
        let relaxed = Ordering::Relaxed;
        control.producers_stop.store(self.producers_stop, relaxed);
        control.consumers_stop.store(self.consumers_stop, relaxed);
        if self.begin > 0 {
            let (from, until) = (local(self.measure_from), local(self.measure_until));
            control.measure_from.store(from, relaxed);
            control.measure_until.store(until, relaxed);
            control.released.store(self.released, relaxed);
            control.begin.store(local(self.begin), Ordering::Release);
        }
    }
}

/// The part of [`Control`] that a worker counts.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Totals {
    expected: u64,
    acked_bytes: u64,
    received: u64,
}

impl Totals {
    pub(super) fn of(control: &Control) -> Self {
        Self {
            expected: control.expected.load(Ordering::Relaxed),
            acked_bytes: control.acked_bytes.load(Ordering::Relaxed),
            received: control.received.load(Ordering::Relaxed),
        }
    }

    /// Adds what a worker has counted since `earlier` to the totals of all workers.
    pub(super) fn add_to(self, control: &Control, earlier: Self) {
        for (total, now, before) in [
            (&control.expected, self.expected, earlier.expected),
            (&control.acked_bytes, self.acked_bytes, earlier.acked_bytes),
            (&control.received, self.received, earlier.received),
        ] {
            total.fetch_add(now.saturating_sub(before), Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_gets_the_times_on_its_own_clock() {
        let (coordinator, worker) = (Control::default(), Control::default());
        Orders::of(&coordinator).apply(&worker, -700);
        assert_eq!(worker.window(), None);
        coordinator.measure_from.store(2000, Ordering::Relaxed);
        coordinator.begin.store(1000, Ordering::Relaxed);
        Orders::of(&coordinator).apply(&worker, -700);
        assert_eq!(worker.window(), Some(2700..u64::MAX));
        coordinator.measure_until.store(5000, Ordering::Relaxed);
        Orders::of(&coordinator).apply(&worker, 700);
        assert_eq!(worker.window(), Some(1300..4300));
    }
}
