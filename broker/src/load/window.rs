//! A shard's latest samples, and the load of the broker that those of all shards add up to. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::time::Duration;

use admin::broker_status::{
    ClientLoad, CpuQuota, DiskLoad, LimitedProducer, Load, PartitionLoad, Ranking, ShardLoad,
    ShardStall, SlowFollower, Traffic,
};
use metadata::image::ClusterImage;
use protocol::partition_id::PartitionId;
use runtime::tasks::Stall;

use super::in_flight::InFlight;

const SAMPLES: usize = 2;
/// How many partitions and clients the load lists.
pub(super) const LISTED: usize = 20;
/// Beyond `LISTED`, the load has this many partitions of each shard.
const LISTED_PER_SHARD: usize = 3;
/// The least requests per second of a listed client that neither produces nor fetches.
const LISTED_REQUESTS_MIN: f64 = 50.0;

/// A user and a client id.
pub(super) type ClientName = [String; 2];

/// What a shard has done in one interval.
#[derive(Debug, Clone, Default)]
pub(super) struct Sample {
    pub(super) time: Duration,
    pub(super) busy: Duration,
    pub(super) cpu: Duration,
    pub(super) longest_stall: Option<Stall>,
    pub(super) appended: Traffic,
    pub(super) of_clients: Traffic,
    pub(super) partitions: Vec<(PartitionId, Traffic)>,
    pub(super) clients: Vec<(ClientName, Traffic)>,
    pub(super) throttled_clients: Vec<(ClientName, Traffic)>,
    pub(super) limited_connection: Option<LimitedConnection>,
    pub(super) disks: BTreeMap<PathBuf, DiskCounts>,
    /// By follower, at the end of the interval.
    pub(super) lags: BTreeMap<i32, Lag>,
    /// Only one shard reads it.
    pub(super) cpu_quota: Option<host::cpu::Quota>,
}

/// The connection of a producer whose requests in flight were its limit in one interval.
#[derive(Debug, Clone)]
pub(super) struct LimitedConnection {
    pub(super) client: ClientName,
    pub(super) traffic: Traffic,
    pub(super) in_flight: InFlight,
}

/// One shard's writes to a log directory. The times of shortage are those of all shards.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct DiskCounts {
    pub(super) bytes: u64,
    pub(super) writes: u64,
    pub(super) budget_wait: Duration,
    pub(super) short_of_bandwidth: Duration,
    pub(super) short_of_operations: Duration,
}

impl DiskCounts {
    pub(super) fn since(self, before: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_sub(before.bytes),
            writes: self.writes.saturating_sub(before.writes),
            budget_wait: self.budget_wait.saturating_sub(before.budget_wait),
            short_of_bandwidth: (self.short_of_bandwidth).saturating_sub(before.short_of_bandwidth),
            short_of_operations: (self.short_of_operations)
                .saturating_sub(before.short_of_operations),
        }
    }
}

/// The partitions on which a follower is behind.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Lag {
    pub(super) partitions: usize,
    pub(super) longest: (Duration, PartitionId),
}

impl Lag {
    pub(super) fn add(&mut self, other: Self) {
        self.partitions += other.partitions;
        self.longest = self.longest.max(other.longest);
    }
}

/// The oldest sample comes first.
#[derive(Debug, Clone, Default)]
pub(super) struct Window(VecDeque<Sample>);

impl Window {
    pub(super) fn push(&mut self, sample: Sample) {
        if self.0.len() == SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    fn seconds(&self) -> f64 {
        let times = self.0.iter().map(|sample| sample.time);
        times.sum::<Duration>().as_secs_f64()
    }

    fn fraction(&self, time_of: impl Fn(&Sample) -> Duration) -> f64 {
        if self.0.is_empty() {
            return 0.0;
        }
        let time: Duration = self.0.iter().map(time_of).sum();
        (time.as_secs_f64() / self.seconds()).min(1.0)
    }

    fn rate(&self, traffic_of: fn(&Sample) -> Traffic) -> Traffic {
        let mut rate = Traffic::default();
        for sample in &self.0 {
            rate += traffic_of(sample).per_second(self.seconds());
        }
        rate
    }

    fn shard(&self) -> ShardLoad {
        let stalls = self.0.iter().filter_map(|sample| sample.longest_stall);
        ShardLoad {
            longest_stall: stalls
                .max_by_key(|stall| stall.length)
                .map(|stall| ShardStall {
                    seconds: stall.length.as_secs_f64(),
                    kind: stall.kind().name().to_owned(),
                    task: stall.task.to_owned(),
                }),
            busy: self.fraction(|sample| sample.busy),
            cpu: self.fraction(|sample| sample.cpu),
            appended_per_second: self.rate(|sample| sample.appended),
            clients_per_second: self.rate(|sample| sample.of_clients),
        }
    }

    fn cpu_quota(&self) -> Option<CpuQuota> {
        let exhausted = |sample: &Sample| sample.cpu_quota.map(|quota| quota.exhausted);
        Some(CpuQuota {
            cores: self.0.back()?.cpu_quota?.cores,
            exhausted: self.fraction(|sample| exhausted(sample).unwrap_or_default()),
        })
    }

    /// That of the latest sample, if every sample has one.
    fn limited_producer(&self) -> Option<LimitedProducer> {
        if self
            .0
            .iter()
            .any(|sample| sample.limited_connection.is_none())
        {
            return None;
        }
        let latest = self.0.back()?;
        let connection = latest.limited_connection.as_ref()?;
        let [user, client_id] = connection.client.clone();
        let requests = connection.traffic.requests.max(1.0);
        Some(LimitedProducer {
            user,
            client_id,
            requests_in_flight: connection.in_flight.peak.into(),
            response_seconds: connection.in_flight.time().as_secs_f64() / requests,
            per_second: connection.traffic.per_second(latest.time.as_secs_f64()),
        })
    }

    /// The followers that were behind in every sample of a full window.
    fn lags(&self) -> impl Iterator<Item = (&i32, &Lag)> {
        let latest = self.0.get(SAMPLES - 1).into_iter();
        let lags = latest.flat_map(|sample| &sample.lags);
        lags.filter(|(id, _)| self.0.iter().all(|sample| sample.lags.contains_key(*id)))
    }
}

/// The windows of all shards, by index, and what is needed to name their partitions.
pub(super) struct Windows<'a> {
    pub(super) all: &'a [Window],
    pub(super) image: &'a ClusterImage,
    pub(super) node_id: i32,
    pub(super) owner_of: &'a dyn Fn(PartitionId) -> usize,
}

impl Windows<'_> {
    pub(super) fn load(&self, memory_pressure: u8) -> Load {
        let seconds = self.all.iter().map(Window::seconds).reduce(f64::min);
        let mut clients = self.clients(|sample| &sample.clients);
        clients.retain(|ClientLoad { per_second, .. }| {
            per_second.bytes_in + per_second.bytes_out > 0.0
                || per_second.requests >= LISTED_REQUESTS_MIN
        });
        Load {
            seconds: seconds.unwrap_or(0.0),
            shards: self.all.iter().map(Window::shard).collect(),
            partitions: self.partitions(),
            clients,
            throttled_clients: self.clients(|sample| &sample.throttled_clients),
            limited_producers: self.limited_producers(),
            disks: self.disks(),
            slow_followers: self.slow_followers(),
            cpu_quota: self.all.iter().find_map(Window::cpu_quota),
            memory_pressure,
        }
    }

    fn ranking<K: Ord>(&self, list: fn(&Sample) -> &[(K, Traffic)]) -> Ranking<&K> {
        let mut ranking = Ranking::default();
        for window in self.all {
            let seconds = window.seconds();
            for (source, traffic) in window.0.iter().flat_map(list) {
                ranking.add(source, traffic.per_second(seconds));
            }
        }
        ranking
    }

    fn partitions(&self) -> Vec<PartitionLoad> {
        let mut listed = Vec::new();
        let mut of_shards = BTreeMap::<usize, usize>::new();
        let ranking = self.ranking::<PartitionId>(|sample| &sample.partitions);
        for (id, per_second) in ranking.busiest(usize::MAX) {
            let Some(topic) = self.image.topic_by_id(id.topic_id) else {
                continue;
            };
            let shard = (self.owner_of)(*id);
            let of_shard = of_shards.entry(shard).or_default();
            *of_shard += 1;
            if listed.len() < LISTED || *of_shard <= LISTED_PER_SHARD {
                let leader = topic.partition(id.index).map(|it| it.leader);
                listed.push(PartitionLoad {
                    topic: topic.name.to_string(),
                    partition: id.index,
                    shard,
                    is_leader: leader == Some(self.node_id),
                    per_second,
                });
            }
        }
        listed
    }

    fn clients(&self, list: fn(&Sample) -> &[(ClientName, Traffic)]) -> Vec<ClientLoad> {
        let describe = |(name, per_second): (&ClientName, Traffic)| {
            let is_on = |shard: &usize| {
                let mut entries = self.all[*shard].0.iter().flat_map(list);
                entries.any(|(other, _)| other == name)
            };
            let [user, client_id] = name.clone();
            ClientLoad {
                user,
                client_id,
                shards: (0..self.all.len()).filter(is_on).collect(),
                per_second,
            }
        };
        let busiest = self.ranking(list).busiest(LISTED);
        busiest.into_iter().map(describe).collect()
    }

    fn limited_producers(&self) -> Vec<LimitedProducer> {
        let mut all = Vec::from_iter(self.all.iter().filter_map(Window::limited_producer));
        all.sort_by(|one, other| {
            other
                .per_second
                .bytes_in
                .total_cmp(&one.per_second.bytes_in)
        });
        all
    }

    fn disks(&self) -> Vec<DiskLoad> {
        let mut disks = BTreeMap::<&PathBuf, DiskLoad>::new();
        for window in self.all {
            for path in window.0.back().into_iter().flat_map(|it| it.disks.keys()) {
                let counts = |sample: &Sample| sample.disks.get(path).copied().unwrap_or_default();
                let rate = |count: fn(DiskCounts) -> u64| {
                    window.0.iter().map(counts).map(count).sum::<u64>() as f64 / window.seconds()
                };
                let fraction =
                    |time: fn(DiskCounts) -> Duration| window.fraction(|it| time(counts(it)));
                let disk = disks.entry(path).or_default();
                *disk = DiskLoad {
                    directory: path.display().to_string(),
                    bytes_per_second: disk.bytes_per_second + rate(|it| it.bytes),
                    writes_per_second: disk.writes_per_second + rate(|it| it.writes),
                    short_of_bandwidth: fraction(|it| it.short_of_bandwidth),
                    short_of_operations: fraction(|it| it.short_of_operations),
                    budget_wait: disk.budget_wait.max(fraction(|it| it.budget_wait)),
                };
            }
        }
        disks.into_values().collect()
    }

    fn slow_followers(&self) -> Vec<SlowFollower> {
        let mut lags = BTreeMap::<i32, Lag>::new();
        for (broker, lag) in self.all.iter().flat_map(Window::lags) {
            lags.entry(*broker).or_default().add(*lag);
        }
        lags.retain(|broker, _| self.image.is_active(*broker));
        let describe = |(broker, lag): (i32, Lag)| {
            let (time, id) = lag.longest;
            Some(SlowFollower {
                broker,
                partitions: lag.partitions,
                topic: self.image.topic_by_id(id.topic_id)?.name.to_string(),
                partition: id.index,
                lag_seconds: time.as_secs_f64(),
            })
        };
        let mut slow: Vec<_> = lags.into_iter().filter_map(describe).collect();
        slow.sort_by(|one, other| other.lag_seconds.total_cmp(&one.lag_seconds));
        slow
    }
}
