//! Takes a shard's counters at intervals, in pieces, and keeps the busiest partitions and clients. Shell.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::{Ranking, Traffic};
use host::cpu::{self, Quota};
use runtime::thread_times::ThreadTimes;
use runtime::{clock, tasks};
use storage::store::Purpose;

use super::byte_counts;
use super::window::{DiskCounts, LISTED, Lag, LimitedConnection, Sample};
use crate::metrics::meters::truncate_name;
use crate::net::connection::Connection;
use crate::shard::Shard;
use crate::shard::long_work::Pieces;

const INTERVAL: Duration = Duration::from_secs(5);
/// A follower is slow from this lag. One that keeps up can be behind by a fetch's wait, which is 500 ms by default.
const SLOW_LAG: Duration = Duration::from_secs(1);
/// The shard that reads the CPU quota, for all.
const QUOTA_READER: usize = 0;

/// The counters that only grow.
struct Totals {
    at: Duration,
    busy: Duration,
    cpu: Duration,
    disks: BTreeMap<PathBuf, DiskCounts>,
    cpu_quota: Option<Quota>,
}

impl Totals {
    fn read(shard: &Shard) -> Self {
        let disks = shard.disks.stores().map(|store| {
            let (written, scheduler) = (store.write_counts(), store.scheduler().status());
            let by_purpose = Purpose::ALL.map(|purpose| written.of(purpose));
            let counts = DiskCounts {
                bytes: by_purpose.iter().map(|it| it.bytes).sum(),
                writes: by_purpose.iter().map(|it| it.writes).sum(),
                budget_wait: written.budget_wait,
                short_of_bandwidth: scheduler.short_of_bandwidth,
                short_of_operations: scheduler.short_of_operations,
            };
            (store.data_dir().to_owned(), counts)
        });
        let times = ThreadTimes::read();
        Self {
            at: clock::monotonic(),
            busy: times.busy(),
            cpu: times.cpu,
            disks: disks.collect(),
            cpu_quota: (shard.index == QUOTA_READER).then(cpu::quota).flatten(),
        }
    }

    fn since(&self, before: &Self) -> Sample {
        let disks = self.disks.iter().filter_map(|(path, counts)| {
            Some((path.clone(), counts.since(*before.disks.get(path)?)))
        });
        let quotas = self.cpu_quota.zip(before.cpu_quota);
        Sample {
            time: self.at.saturating_sub(before.at),
            busy: self.busy.saturating_sub(before.busy),
            cpu: self.cpu.saturating_sub(before.cpu),
            disks: disks.collect(),
            cpu_quota: quotas.map(|(now, before)| Quota {
                exhausted: now.exhausted.saturating_sub(before.exhausted),
                ..now
            }),
            ..Sample::default()
        }
    }
}

pub(crate) async fn run(shard: Rc<Shard>) {
    super::stalls::monitor(&shard);
    let mut before = Totals::read(&shard);
    shard.load.totals.since.set(before.at);
    loop {
        tasks::sleep(INTERVAL).await;
        let now = Totals::read(&shard);
        let mut sample = now.since(&before);
        before = now;
        sample.longest_stall = shard.load.stalls.take_longest();
        let mut pieces = shard.long_work.pieces();
        take_partitions(&shard, &mut sample, &mut pieces).await;
        take_clients(&shard, &mut sample, &mut pieces).await;
        shard.load.window.borrow_mut().push(sample);
    }
}

async fn take_partitions(shard: &Shard, sample: &mut Sample, pieces: &mut Pieces<'_>) {
    let (mut appended, mut fetched) = (Ranking::default(), Ranking::default());
    let totals = &shard.load.totals;
    totals.is_sampling.set(true);
    for id in shard.load.active.take() {
        pieces.spend(1).await;
        let Some(partition) = shard.partitions.get(id) else {
            continue;
        };
        partition.load.is_listed.set(false);
        let traffic = partition.load.appended.take();
        if traffic != Traffic::default() {
            sample.appended += traffic;
            appended.add(id, traffic);
            totals.add(id, traffic);
        }
        partition.with_followers(|followers, at| {
            for (follower, time) in followers.lags(at) {
                // Its producers may be waiting for this follower, and append nothing meanwhile.
                shard.load.list(id, &partition);
                if time >= SLOW_LAG {
                    sample.lags.entry(follower).or_default().add(Lag {
                        partitions: 1,
                        longest: (time, id),
                    });
                }
            }
        });
    }
    for (id, bytes) in shard.load.fetched.take() {
        pieces.spend(1).await;
        let traffic = Traffic::of_fetched(bytes);
        fetched.add(id, traffic);
        totals.add(id, traffic);
    }
    totals.is_sampling.set(false);
    byte_counts::prune(shard);
    sample.partitions = [appended.busiest(LISTED), fetched.busiest(LISTED)].concat();
}

async fn take_clients(shard: &Shard, sample: &mut Sample, pieces: &mut Pieces<'_>) {
    let slots = shard.clients.connections.borrow().capacity();
    for slot in 0..slots {
        pieces.spend(1).await;
        if let Some(connection) = shard.clients.connections.borrow().get(slot) {
            take_connection(connection);
        }
    }
    let clients = shard.load.clients.take();
    sample.of_clients = clients.total;
    sample.clients = clients.all.busiest(LISTED);
    sample.throttled_clients = clients.throttled.busiest(LISTED);
    sample.limited_connection = clients.limited;
}

/// Moves a connection's traffic to its shard's counters, under its latest client id.
pub(crate) fn take_connection(connection: &Connection) {
    let traffic = connection.traffic.sum.take();
    let in_flight = connection.traffic.in_flight.take();
    let is_throttled = connection.quotas.take_throttled();
    let is_idle = traffic == Traffic::default() && !is_throttled;
    if is_idle || connection.current_request.get().is_from_follower {
        return;
    }
    let name = [
        truncate_name(connection.caller().principal.parts().1).to_owned(),
        connection.client_id.borrow().clone(),
    ];
    let mut clients = connection.shard.load.clients.borrow_mut();
    clients.total += traffic;
    if is_throttled {
        clients.throttled.add(name.clone(), traffic);
    }
    let is_busier = |other: &LimitedConnection| traffic.bytes_in > other.traffic.bytes_in;
    if in_flight.is_limit(&traffic, INTERVAL) && clients.limited.as_ref().is_none_or(is_busier) {
        clients.limited = Some(LimitedConnection {
            client: name.clone(),
            traffic,
            in_flight,
        });
    }
    clients.all.add(name, traffic);
}
