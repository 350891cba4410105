//! The plan of a run: distributes producers and consumers over threads, and defines the state that
//! all threads share. Pure.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use crate::client::cluster::Topic;
use crate::client::connector::{Connector, Endpoint};
use crate::workload::Workload;
use crate::workload::client_config::{ConsumerConfig, ProducerConfig};

/// How often those who watch a run's [`Control`] check it.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// What does not change during a run.
#[derive(Debug)]
pub(crate) struct Setup {
    pub(crate) workload: Workload,
    pub(crate) producer: ProducerConfig,
    pub(crate) consumer: ConsumerConfig,
    pub(crate) connector: Connector,
    pub(crate) topics: Vec<Topic>,
    /// Where consumers begin, and where the logs ended, by topic and partition.
    pub(crate) starts: Vec<Vec<i64>>,
    pub(crate) ends: Vec<Vec<i64>>,
    /// An id that distinguishes this run's records from others.
    pub(crate) run: u32,
    /// Nanoseconds since the epoch at 0 of the monotonic clock.
    pub(crate) epoch: u64,
    /// How long to retry an unavailable broker before giving up on it.
    pub(crate) give_up: Duration,
    /// Consumers end at `ends`.
    pub(crate) stop_at_ends: bool,
}

impl Setup {
    /// The index of a partition among all partitions of the run.
    pub(crate) fn partition_index(&self, topic: usize, partition: i32) -> usize {
        let before = self.topics[..topic].iter().map(|topic| topic.leaders.len());
        before.sum::<usize>() + usize::try_from(partition).unwrap_or(0)
    }
}

/// The atomics through which the runner controls the threads of the load.
#[derive(Debug)]
pub(crate) struct Control {
    /// When the run begins, in nanoseconds of the monotonic clock; 0 until that is known.
    pub(crate) begin: AtomicU64,
    /// The measurement window. Producers stop at its end.
    pub(crate) measure_from: AtomicU64,
    pub(crate) measure_until: AtomicU64,
    /// Consumers may read.
    pub(crate) released: AtomicBool,
    pub(crate) producers_stop: AtomicBool,
    pub(crate) consumers_stop: AtomicBool,
    /// Running totals: records that each subscription must read, bytes acknowledged, and records
    /// received by all subscriptions.
    pub(crate) expected: AtomicU64,
    pub(crate) acked_bytes: AtomicU64,
    pub(crate) received: AtomicU64,
}

impl Default for Control {
    fn default() -> Self {
        Self {
            begin: AtomicU64::new(0),
            measure_from: AtomicU64::new(0),
            measure_until: AtomicU64::new(u64::MAX),
            released: AtomicBool::new(false),
            producers_stop: AtomicBool::new(false),
            consumers_stop: AtomicBool::new(false),
            expected: AtomicU64::new(0),
            acked_bytes: AtomicU64::new(0),
            received: AtomicU64::new(0),
        }
    }
}

impl Control {
    /// The measurement window, once the start time is known.
    pub(crate) fn window(&self) -> Option<Range<u64>> {
        let has_begun = self.begin.load(Ordering::Acquire) > 0;
        let from = self.measure_from.load(Ordering::Relaxed);
        has_begun.then(|| from..self.measure_until.load(Ordering::Relaxed))
    }

    /// The time until the next poll, shortened so as to wake exactly at the start and end of the
    /// measurement.
    pub(crate) fn until_next_poll(&self, now: u64) -> Duration {
        let moments = self.window().map(|window| [window.start, window.end]);
        let next = moments.into_iter().flatten().filter(|at| *at > now).min();
        next.map_or(POLL_INTERVAL, |at| {
            Duration::from_nanos(at - now).min(POLL_INTERVAL)
        })
    }

    /// Stops producers and consumers.
    pub(crate) fn stop(&self) {
        self.producers_stop.store(true, Ordering::Relaxed);
        self.consumers_stop.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_measured(&self, at: u64) -> bool {
        let from = self.measure_from.load(Ordering::Relaxed);
        from <= at && at < self.measure_until.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ProducerPlan {
    pub(crate) number: u32,
    pub(crate) topic: usize,
    /// Records per second, or `None` for a closed loop.
    pub(crate) rate: Option<f64>,
    /// The start time within the first interval, which staggers the producers.
    pub(crate) phase: f64,
    pub(crate) records: Option<u64>,
}

/// A broker, and the partitions that are read there.
pub(crate) type LeaderPartitions = (Endpoint, Vec<i32>);

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ConsumerPlan {
    pub(crate) number: usize,
    pub(crate) subscription: u32,
    pub(crate) topic: usize,
    pub(crate) reading: Reading,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Reading {
    /// These partitions, by leader.
    Assigned(Vec<LeaderPartitions>),
    /// The partitions that this consumer group assigns.
    Group(String),
}

/// One thread's part.
#[derive(Debug, Default)]
pub(crate) struct Share {
    pub(crate) producers: Vec<ProducerPlan>,
    pub(crate) consumers: Vec<ConsumerPlan>,
    pub(crate) idle: u32,
}

impl Share {
    pub(crate) fn is_empty(&self) -> bool {
        self.producers.is_empty() && self.consumers.is_empty() && self.idle == 0
    }
}

/// One thread for each core of each process, but none without a producer or a consumer.
pub(crate) fn default_threads(setup: &Setup, cores: usize, processes: usize) -> usize {
    let clients = setup.workload.producers() as usize + consumers(setup).len();
    cores.min(clients / processes).max(1)
}

/// Distributes the run over the threads.
pub(crate) fn shares(setup: &Setup, threads: usize) -> Vec<Share> {
    let mut shares: Vec<Share> = (0..threads).map(|_| Share::default()).collect();
    for (number, producer) in producers(setup).into_iter().enumerate() {
        shares[number % threads].producers.push(producer);
    }
    for (number, consumer) in consumers(setup).into_iter().enumerate() {
        // From the other end, so that a producer and its readers are seldom on one thread.
        shares[threads - 1 - number % threads]
            .consumers
            .push(consumer);
    }
    for number in 0..setup.workload.idle_connections {
        shares[number as usize % threads].idle += 1;
    }
    shares
}

fn producers(setup: &Setup) -> Vec<ProducerPlan> {
    let workload = &setup.workload;
    let count = workload.producers();
    let each = |number: u32| ProducerPlan {
        number,
        topic: number as usize % setup.topics.len(),
        rate: (!workload.is_closed()).then(|| workload.producer_rate / f64::from(count)),
        phase: (f64::from(number) + 0.5) / f64::from(count),
        records: workload.records.map(|records| {
            let (even, remainder) = (records / u64::from(count), records % u64::from(count));
            even + u64::from(u64::from(number) < remainder)
        }),
    };
    (0..count).map(each).collect()
}

pub(crate) fn consumers(setup: &Setup) -> Vec<ConsumerPlan> {
    let workload = &setup.workload;
    let mut consumers = Vec::new();
    for (topic, described) in setup.topics.iter().enumerate() {
        for subscription in 0..workload.subscriptions_per_topic {
            let group = format!("bench-{:08x}-{topic}-{subscription}", setup.run);
            for number in 0..workload.consumer_per_subscription {
                let reading = if workload.groups {
                    Reading::Group(group.clone())
                } else {
                    let consumer_count = workload.consumer_per_subscription as usize;
                    Reading::Assigned(assigned_partitions(
                        &described.leaders,
                        number as usize,
                        consumer_count,
                    ))
                };
                consumers.push(ConsumerPlan {
                    number: consumers.len(),
                    subscription,
                    topic,
                    reading,
                });
            }
        }
    }
    consumers
}

/// The partitions of consumer `number` out of `consumer_count`, as the range assignor gives them.
fn assigned_partitions(
    leaders: &[Endpoint],
    number: usize,
    consumer_count: usize,
) -> Vec<LeaderPartitions> {
    let (even, remainder) = (
        leaders.len() / consumer_count,
        leaders.len() % consumer_count,
    );
    let first = number * even + number.min(remainder);
    let count = even + usize::from(number < remainder);
    let partitions = (0..).zip(leaders).skip(first).take(count);
    by_leader(partitions)
}

/// Partitions gathered under their leaders.
pub(crate) fn by_leader<'a>(
    partitions: impl Iterator<Item = (i32, &'a Endpoint)>,
) -> Vec<LeaderPartitions> {
    let mut led: Vec<LeaderPartitions> = Vec::new();
    for (partition, leader) in partitions {
        match led.iter_mut().find(|(address, _)| address == leader) {
            Some((_, partitions)) => partitions.push(partition),
            None => led.push((leader.clone(), vec![partition])),
        }
    }
    led
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use protocol::types::Uuid;

    use super::*;

    fn setup(yaml: &str) -> Setup {
        let workload = Workload::parse(yaml).unwrap();
        let partitions = u16::try_from(workload.partitions_per_topic).unwrap();
        let topic = |number: u32| Topic {
            name: number.to_string(),
            id: Uuid::ZERO,
            replication_factor: 1,
            leaders: (0..partitions)
                .map(|partition| Endpoint {
                    host: "localhost".to_owned(),
                    address: ([127, 0, 0, 1], 9000 + partition % 3).into(),
                })
                .collect(),
        };
        Setup {
            producer: ProducerConfig::new(&BTreeMap::new()).unwrap(),
            consumer: ConsumerConfig::new(&BTreeMap::new()).unwrap(),
            connector: Connector::default(),
            topics: (0..workload.topics).map(topic).collect(),
            starts: Vec::new(),
            ends: Vec::new(),
            run: 1,
            epoch: 0,
            give_up: Duration::ZERO,
            stop_at_ends: false,
            workload,
        }
    }

    #[test]
    fn records_and_rate_are_shared_out_completely() {
        let setup = setup("{topics: 2, producersPerTopic: 3, producerRate: 600, records: 100}");
        let shares = shares(&setup, 4);
        let producers = shares.iter().flat_map(|share| &share.producers);
        let producers: Vec<_> = producers.collect();
        assert_eq!(producers.len(), 6);
        let records: u64 = producers.iter().filter_map(|plan| plan.records).sum();
        let rate: f64 = producers.iter().filter_map(|plan| plan.rate).sum();
        assert_eq!((records, rate), (100, 600.0));
    }

    #[test]
    fn consumers_without_a_group_read_ranges() {
        let setup = setup("{partitionsPerTopic: 7}");
        let of_consumer = |number| {
            let led = assigned_partitions(&setup.topics[0].leaders, number, 3).into_iter();
            let mut partitions: Vec<i32> = led.flat_map(|(_, partitions)| partitions).collect();
            partitions.sort_unstable();
            partitions
        };
        assert_eq!(
            [0, 1, 2].map(of_consumer),
            [vec![0, 1, 2], vec![3, 4], vec![5, 6]]
        );
    }

    #[test]
    fn every_subscription_reads_every_partition_once() {
        let setup = setup(
            "{topics: 2, partitionsPerTopic: 7, subscriptionsPerTopic: 2, consumerPerSubscription: 3}",
        );
        let mut read = BTreeMap::new();
        for consumer in shares(&setup, 2).iter().flat_map(|share| &share.consumers) {
            let Reading::Assigned(led) = &consumer.reading else {
                panic!("the workload has no groups");
            };
            for partition in led.iter().flat_map(|(_, partitions)| partitions) {
                let route = (
                    consumer.subscription,
                    setup.partition_index(consumer.topic, *partition),
                );
                *read.entry(route).or_insert(0) += 1;
            }
        }
        assert_eq!(read.len(), 2 * 14);
        assert!(read.values().all(|count| *count == 1));
    }
}
