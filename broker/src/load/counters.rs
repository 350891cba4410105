//! What the request paths count, until `sampler` takes it. Only partitions with traffic are listed, so that idle ones cost
//! nothing. Pure.

use std::cell::{Cell, RefCell};

use admin::broker_status::{Ranking, Traffic};
use foldhash::HashMap;
use protocol::partition_id::PartitionId;

use super::byte_counts::ByteTotals;
use super::in_flight::InFlight;
use super::stalls::LoopStalls;
use super::window::{ClientName, LimitedConnection, Window};
use crate::partition::Partition;

/// The traffic of one partition or connection since the last sample.
#[derive(Debug, Default)]
pub(super) struct TrafficSum(Cell<Traffic>);

impl TrafficSum {
    #[inline]
    fn add(&self, traffic: Traffic) {
        let mut sum = self.0.get();
        sum += traffic;
        self.0.set(sum);
    }

    pub(super) fn get(&self) -> Traffic {
        self.0.get()
    }

    pub(super) fn take(&self) -> Traffic {
        self.0.take()
    }
}

/// What one connection has done since the last sample.
#[derive(Debug, Default)]
pub(crate) struct TrafficCounter {
    pub(super) sum: TrafficSum,
    pub(super) in_flight: Cell<InFlight>,
}

impl TrafficCounter {
    #[inline]
    pub(crate) fn add(&self, traffic: Traffic) {
        self.sum.add(traffic);
    }

    /// Counts the response to a produce request.
    #[inline]
    pub(crate) fn add_produce(&self, response_nanos: u64, in_flight: u8) {
        self.in_flight.update(|before| InFlight {
            nanos: before.nanos + response_nanos,
            peak: before.peak.max(in_flight),
        });
    }
}

#[derive(Debug, Default)]
pub(crate) struct PartitionCounter {
    pub(super) appended: TrafficSum,
    /// Whether it is in `LoadCounters::active`.
    pub(super) is_listed: Cell<bool>,
}

/// The clients of one shard since the last sample.
#[derive(Debug, Default)]
pub(super) struct ClientCounts {
    pub(super) total: Traffic,
    pub(super) all: Ranking<ClientName>,
    pub(super) throttled: Ranking<ClientName>,
    /// The busiest.
    pub(super) limited: Option<LimitedConnection>,
}

/// One for each shard.
#[derive(Debug, Default)]
pub(crate) struct LoadCounters {
    /// The shard's partitions that the next sample has to visit.
    pub(crate) active: RefCell<Vec<PartitionId>>,
    /// The bytes that the shard's consumers have fetched, from partitions of any shard.
    pub(super) fetched: RefCell<HashMap<PartitionId, usize>>,
    pub(super) clients: RefCell<ClientCounts>,
    pub(super) window: RefCell<Window>,
    pub(super) totals: ByteTotals,
    pub(crate) stalls: LoopStalls,
}

impl LoadCounters {
    #[inline]
    pub(crate) fn count_appended(&self, id: PartitionId, partition: &Partition, batch: Traffic) {
        partition.load.appended.add(batch);
        self.list(id, partition);
    }

    #[inline]
    pub(crate) fn list(&self, id: PartitionId, partition: &Partition) {
        if !partition.load.is_listed.replace(true) {
            self.active.borrow_mut().push(id);
        }
    }

    pub(crate) fn count_fetched(&self, id: PartitionId, bytes: usize) {
        *self.fetched.borrow_mut().entry(id).or_default() += bytes;
    }
}
