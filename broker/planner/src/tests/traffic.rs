//! Balancing by traffic.

use fastrand::Rng;

use super::clusters::Cluster;
use crate::{
    Hindrance, Load, Measure, Move, Obstacle, Rates, Status, TrafficPlan, check_moves,
    plan_by_traffic,
};

const TOLERANCE: f64 = 0.1;
const MEGABYTE: f64 = 1e6;

fn plan(cluster: &Cluster, rates: &[Rates]) -> TrafficPlan {
    plan_by_traffic(&cluster.brokers, &cluster.partitions, rates, TOLERANCE)
}

/// In megabytes per second, with one consumer.
fn rates(produced: &[f64]) -> Vec<Rates> {
    let rates = |rate: &f64| Rates {
        produced: rate * MEGABYTE,
        fetched: rate * MEGABYTE,
        fetched_locally: Vec::new(),
    };
    produced.iter().map(rates).collect()
}

/// Zipf's distribution in a random order, with up to three consumers.
fn skewed(random: &mut Rng, count: usize) -> Vec<Rates> {
    let mut all = rates(&Vec::from_iter(
        (0..count).map(|rank| 50.0 / (rank + 2) as f64),
    ));
    random.shuffle(&mut all);
    for rates in &mut all {
        rates.fetched *= f64::from(random.u8(..=3));
    }
    all
}

/// Changes each partition by up to 3 %.
fn measure_again(random: &mut Rng, rates: &mut [Rates]) {
    for rates in rates {
        let error = 0.97 + 0.06 * random.f64();
        rates.produced *= error;
        rates.fetched *= error;
    }
}

/// The busiest broker as a multiple of the mean, computed without the planner.
fn peak(cluster: &Cluster, rates: &[Rates], measure: Measure) -> f64 {
    let mut loads = vec![Load::default(); cluster.brokers.len()];
    for (partition, rates) in cluster.partitions.iter().zip(rates) {
        let index = |id: i32| usize::try_from(id - 1).unwrap();
        for id in &partition.replicas {
            loads[index(*id)].written += rates.produced;
        }
        let followers = (partition.replicas.len() - 1) as f64;
        loads[index(partition.replicas[0])].sent += rates.fetched + followers * rates.produced;
    }
    let rates = loads.iter().map(|load| load.of(measure));
    rates.clone().fold(0.0, f64::max) * loads.len() as f64 / rates.sum::<f64>()
}

#[test]
fn skewed_traffic_is_evened_out_and_a_second_plan_with_other_measurements_is_empty() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut cluster = Cluster::example(&[""; 4], &[&[1, 2, 3][..]; 60]);
        if seed % 4 > 0 {
            cluster.scramble(random);
        }
        for partition in &mut cluster.partitions {
            partition.bytes = 1 << random.u32(20..34);
        }
        let mut rates = skewed(random, 60);
        let first = plan(&cluster, &rates);
        cluster.apply_checked(&first.moves, seed);
        let allowed = if first.moves.is_empty() { 1.1 } else { 1.075 };
        for measure in Measure::ALL {
            let peak = peak(&cluster, &rates, measure);
            assert!(peak <= allowed, "seed {seed}: {measure:?} {peak}");
        }
        if !first.moves.is_empty() {
            measure_again(random, &mut rates);
        }
        assert_eq!(plan(&cluster, &rates).moves, [], "seed {seed}");
    }
}

#[test]
fn the_rules_hold_in_any_cluster() {
    for seed in 0..150 {
        let random = &mut Rng::with_seed(seed);
        let mut cluster = Cluster::awkward(random);
        let rates = skewed(random, cluster.partitions.len());
        let moves = plan(&cluster, &rates).moves;
        let checked = check_moves(&cluster.brokers, &cluster.partitions, &moves);
        assert_eq!(checked.moves, moves, "seed {seed}");
        let before = cluster.clone();
        cluster.apply_checked(&moves, seed);
        for (old, new) in before.partitions.iter().zip(&cluster.partitions) {
            assert_eq!(old.replicas.len(), new.replicas.len(), "seed {seed}");
            assert!(before.racks_of(old) <= cluster.racks_of(new), "seed {seed}");
        }
    }
}

#[test]
fn a_second_plan_is_empty_also_where_the_aim_is_out_of_reach() {
    for seed in 0..150 {
        let random = &mut Rng::with_seed(seed);
        let mut cluster = Cluster::awkward(random);
        for broker in &mut cluster.brokers {
            broker.disk = None;
        }
        let mut rates = skewed(random, cluster.partitions.len());
        cluster.apply_checked(&plan(&cluster, &rates).moves, seed);
        assert_eq!(plan(&cluster, &rates).moves, [], "seed {seed}");
        measure_again(random, &mut rates);
        assert_eq!(plan(&cluster, &rates).moves, [], "seed {seed}");
    }
}

#[test]
fn nothing_is_copied_if_other_leaders_suffice() {
    let mut cluster = Cluster::example(&[""; 4], &[&[1, 2][..], &[3, 4]].repeat(4));
    let rates = rates(&[1.0; 8]);
    let moves = plan(&cluster, &rates).moves;
    assert_eq!((moves.len(), cluster.apply_checked(&moves, 0)), (4, 0));
    assert!(peak(&cluster, &rates, Measure::Sent) < 1.01);
}

#[test]
fn the_smallest_partitions_with_enough_traffic_are_copied() {
    let mut cluster = Cluster::example(&[""; 2], &[&[1][..]; 5]);
    for (partition, gibibytes) in cluster.partitions.iter_mut().zip([9, 2, 8, 3, 1]) {
        partition.bytes = gibibytes << 30;
    }
    let moves = plan(&cluster, &rates(&[1.0, 1.0, 1.0, 1.0, 0.0])).moves;
    assert_eq!(cluster.apply_checked(&moves, 0), 5 << 30);
}

#[test]
fn an_idle_cluster_stays_as_it_is() {
    let cluster = Cluster::example(&[""; 2], &[&[1][..]; 4]);
    for rate in [0.0, 0.01] {
        let plan = plan(&cluster, &rates(&[rate; 4]));
        assert!(plan.is_idle && plan.moves.is_empty() && plan.uneven.is_empty());
    }
}

#[test]
fn a_partition_above_the_share_of_a_broker_is_named_and_gets_a_broker_to_itself() {
    let mut cluster = Cluster::example(&[""; 3], &[&[1, 2, 3][..]; 5]);
    let rates = rates(&[1.0, 1.0, 10.0, 1.0, 1.0]);
    let first = plan(&cluster, &rates);
    assert_eq!(first.uneven[0].hindrance, Hindrance::HotPartition(2));
    cluster.apply_checked(&first.moves, 0);
    assert_eq!(
        cluster.leaders(None, &cluster.partitions[2].replicas[..1]),
        [1]
    );
    assert_eq!(plan(&cluster, &rates).moves, []);
}

#[test]
fn reads_from_the_replica_in_a_rack_do_not_follow_the_leader() {
    let cluster = Cluster::example(&["a", "b"], &[&[1, 2][..], &[2, 1]].repeat(2));
    let mut rates = rates(&[1.0; 4]);
    for rates in &mut rates {
        rates.fetched_locally = vec![(2, std::mem::take(&mut rates.fetched))];
    }
    let plan = plan(&cluster, &rates);
    let replicas = Vec::from_iter(plan.moves.iter().map(|one| one.replicas.clone()));
    assert_eq!(replicas, [[1, 2], [1, 2]]);
}

#[test]
fn a_full_or_cordoned_broker_gets_nothing_also_from_an_earlier_plan() {
    let mut cluster = Cluster::example(&[""; 2], &[&[1][..]; 2]);
    let earlier = [Move {
        partition: 0,
        replicas: vec![2],
    }];
    let outcome = |cluster: &Cluster| {
        let plan = plan(cluster, &rates(&[1.0; 2]));
        let checked = check_moves(&cluster.brokers, &cluster.partitions, &earlier);
        assert!(plan.moves.is_empty() && checked.moves.is_empty());
        (plan.uneven[0].hindrance, checked.blocked[0].1)
    };
    cluster.limit_disks(&[10, 0]);
    assert_eq!(
        outcome(&cluster),
        (Hindrance::DiskLimit, Obstacle::DiskLimit)
    );
    cluster.brokers[1].status = Status::Cordoned;
    assert_eq!(
        outcome(&cluster),
        (Hindrance::Placement, Obstacle::Brokers(1))
    );
}
