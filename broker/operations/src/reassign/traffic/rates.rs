//! Derives the rates of the partitions from two readings of the brokers' counters. Pure.
//!
//! A rate belongs to the partition, not to a broker, so an election between the readings does not change it. Nor does a
//! reassignment: a replica that catches up appends more than is produced, so only those that were in the ISR count.

use std::collections::BTreeMap;

use admin::broker_status::{ByteCounts, PartitionBytes};
use anyhow::{Result, ensure};
use planner::Rates;

use crate::state::{ClusterState, Partition};

#[derive(Debug)]
pub(super) struct Reading {
    /// Described before the counts.
    pub(super) state: ClusterState,
    /// By broker id.
    pub(super) counts: BTreeMap<i32, ByteCounts>,
}

#[derive(Debug)]
pub struct Measurement {
    /// At the end.
    pub state: ClusterState,
    /// For each partition of the state.
    pub rates: Vec<Rates>,
}

impl Measurement {
    /// Fails if a broker has started or stopped meanwhile.
    pub(super) fn between(first: &Reading, second: Reading) -> Result<Self> {
        for broker in first.counts.keys().chain(second.counts.keys()) {
            let since = |reading: &Reading| reading.counts.get(broker).map(|it| it.since);
            ensure!(
                since(first) == since(&second),
                "broker {broker} has started or stopped during the measurement: run this command again"
            );
        }
        let partitions = second.state.partitions.iter();
        let rates = partitions.map(|partition| rates(first, &second, partition));
        Ok(Self {
            rates: rates.collect(),
            state: second.state,
        })
    }
}

fn rates(first: &Reading, second: &Reading, partition: &Partition) -> Rates {
    let all_earlier = &first.state.partitions;
    let name = (&partition.topic, partition.index);
    let position = all_earlier.binary_search_by(|other| (&other.topic, other.index).cmp(&name));
    let earlier = position.map_or(partition, |position| &all_earlier[position]);
    let rate = |broker: i32, count: fn(PartitionBytes) -> u64| {
        let (Some(before), Some(after)) = (first.counts.get(&broker), second.counts.get(&broker))
        else {
            return 0.0;
        };
        let read = |counts: &ByteCounts| count(counts.of(&partition.topic, partition.index));
        let seconds = after.until.saturating_sub(before.until).as_secs_f64();
        read(after).saturating_sub(read(before)) as f64 / seconds.max(f64::EPSILON)
    };

    // A follower in the ISR may be somewhat behind, so a leader that has stayed knows best.
    let lasting_leader = partition.leader.filter(|id| earlier.leader == Some(*id));
    let witnesses = lasting_leader.map_or_else(|| earlier.isr.clone(), |id| vec![id]);
    let appended = witnesses.iter().map(|id| rate(*id, |it| it.appended));
    let produced = appended.fold(0.0, f64::max);

    let mut brokers = [earlier.replicas.as_slice(), &partition.replicas].concat();
    brokers.sort_unstable();
    brokers.dedup();
    let by_broker = brokers.iter().map(|id| (*id, rate(*id, |it| it.fetched)));
    let by_broker = Vec::from_iter(by_broker.filter(|(_, rate)| *rate > 0.0));
    let has_led = |id: i32| [earlier.leader, partition.leader].contains(&Some(id));
    if by_broker.iter().all(|(id, _)| has_led(*id)) {
        Rates {
            produced,
            fetched: by_broker.iter().map(|(_, rate)| rate).sum(),
            fetched_locally: Vec::new(),
        }
    } else {
        Rates {
            produced,
            fetched: 0.0,
            fetched_locally: by_broker,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Of one partition on brokers 1 to 3, with the bytes that each has appended and sent to consumers.
    fn reading(second: u64, leader: i32, isr: &[i32], bytes: [(u64, u64); 3]) -> Reading {
        let mut state = ClusterState::example(&[None; 3], &[&[1, 2, 3]]);
        state.partitions[0].leader = Some(leader);
        state.partitions[0].isr = isr.to_vec();
        let counts = bytes.map(|(appended, fetched)| ByteCounts {
            since: Duration::ZERO,
            until: Duration::from_secs(second),
            topics: [(
                "t".into(),
                [(0, PartitionBytes { appended, fetched })].into(),
            )]
            .into(),
        });
        let counts = (1..).zip(counts).collect();
        Reading { state, counts }
    }

    #[test]
    fn neither_an_election_nor_a_new_replica_distorts_the_rates() {
        let first = reading(10, 1, &[1, 2], [(500, 70), (500, 0), (0, 0)]);
        let second = reading(20, 3, &[2, 3], [(550, 170), (600, 0), (600, 100)]);
        let expected = Rates {
            produced: 10.0,
            fetched: 20.0,
            fetched_locally: Vec::new(),
        };
        assert_eq!(
            Measurement::between(&first, second).unwrap().rates,
            [expected]
        );
    }

    #[test]
    fn reads_stay_with_their_replicas_if_a_follower_serves_consumers() {
        let first = reading(0, 1, &[1, 2, 3], [(0, 0); 3]);
        let second = reading(10, 1, &[1, 2, 3], [(100, 100), (100, 200), (100, 0)]);
        let rates = &Measurement::between(&first, second).unwrap().rates[0];
        assert_eq!(rates.fetched_locally, [(1, 10.0), (2, 20.0)]);
    }

    #[test]
    fn a_restart_spoils_the_measurement() {
        let first = reading(0, 1, &[1], [(0, 0); 3]);
        let mut second = reading(10, 1, &[1], [(0, 0); 3]);
        second.counts.get_mut(&2).unwrap().since = Duration::from_secs(5);
        let error = Measurement::between(&first, second).unwrap_err();
        assert!(error.to_string().starts_with("broker 2 has started"));
    }
}
