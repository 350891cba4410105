//! Properties of plans for seeded random clusters. A failure names its seed.

mod clusters;
mod optimum;
mod traffic;

use crate::{Cause, Disk, Goal, Obstacle, Status, Unmet};
use fastrand::Rng;

use self::clusters::{Cluster, Sizes, UNEQUAL_RACKS, spread};

#[test]
fn balancing_keeps_the_rules_in_any_cluster() {
    for seed in 0..300 {
        let mut cluster = Cluster::awkward(&mut Rng::with_seed(seed));
        // Each plan may use the disk space that the previous one has freed.
        let is_done = (0..20).any(|_| {
            let plan = cluster.plan(&Goal::Balance);
            let before = cluster.clone();
            cluster.apply_checked(&plan.moves, seed);
            for (old, new) in before.partitions.iter().zip(&cluster.partitions) {
                assert_eq!(old.replicas.len(), new.replicas.len(), "seed {seed}");
                assert!(before.racks_of(old) <= cluster.racks_of(new), "seed {seed}");
            }
            plan.moves.is_empty()
        });
        assert!(is_done, "seed {seed}: the plans do not end");
    }
}

#[test]
fn a_second_plan_is_empty_and_whatever_stays_uneven_is_named() {
    for seed in 0..300 {
        let mut cluster = Cluster::awkward(&mut Rng::with_seed(seed));
        for broker in &mut cluster.brokers {
            broker.disk = None;
        }
        let plan = cluster.plan(&Goal::Balance);
        cluster.apply_checked(&plan.moves, seed);
        assert_eq!(cluster.plan(&Goal::Balance).moves, [], "seed {seed}");
        let is_open = |broker: &crate::Broker| broker.status == Status::Open;
        let open = cluster.ids(is_open);
        for topic in cluster.scopes() {
            if cluster.of(topic).all(|partition| partition.is_fixed) {
                continue;
            }
            let names_replicas = |unmet: &Unmet| matches!(unmet, Unmet::Replicas { topic: named, .. } if *named == topic);
            assert!(
                spread(&cluster.replicas(topic, &open)) <= 1
                    || plan.unmet.iter().any(names_replicas),
                "seed {seed}, topic {topic:?}"
            );
            assert!(
                spread(&cluster.leaders(topic, &open)) <= 1
                    || plan.unmet.contains(&Unmet::Leaders { topic }),
                "seed {seed}, topic {topic:?}"
            );
        }
    }
}

#[test]
fn without_racks_all_counts_are_at_most_one_apart() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut cluster = Cluster::grown(random, &[], Sizes::Unequal);
        cluster.scramble(random);
        let plan = cluster.plan(&Goal::Balance);
        cluster.apply_checked(&plan.moves, seed);
        assert_eq!(plan.unmet, [], "seed {seed}");
        let all = cluster.ids(|_| true);
        for topic in cluster.scopes() {
            assert!(spread(&cluster.replicas(topic, &all)) <= 1, "seed {seed}");
            assert!(spread(&cluster.leaders(topic, &all)) <= 1, "seed {seed}");
        }
    }
}

#[test]
fn racks_are_repaired_and_each_is_even_in_itself() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let mut cluster = Cluster::grown(random, UNEQUAL_RACKS, Sizes::Unequal);
        cluster.scramble(random);
        let plan = cluster.plan(&Goal::Balance);
        cluster.apply_checked(&plan.moves, seed);
        for partition in &cluster.partitions {
            let racks = cluster.racks_of(partition);
            assert_eq!(racks, partition.replicas.len(), "seed {seed}");
        }
        for rack in ["a", "b", "c"] {
            let ids = cluster.ids(|broker| broker.rack.as_deref() == Some(rack));
            for topic in cluster.scopes() {
                assert!(spread(&cluster.replicas(topic, &ids)) <= 1, "seed {seed}");
            }
        }
        for unmet in plan.unmet {
            let is_explained = match unmet {
                Unmet::Replicas { cause, .. } => cause == Cause::Racks,
                Unmet::Leaders { .. } => true,
                Unmet::SharedRack { .. } | Unmet::DiskLimit { .. } => false,
            };
            assert!(is_explained, "seed {seed}: {unmet:?}");
        }
    }
}

/// The bytes that balancing copies, in percent of the optimum: over all seeds, and for the worst. It plans again after
/// each `wave` of moves, as the executor does.
fn percent_of_optimum(racks: &[&str], sizes: Sizes, wave: usize) -> (u64, u64) {
    let (mut copied_in_all, mut optimum_in_all, mut worst) = (0, 0, 0);
    for seed in 0..40 {
        let mut cluster = Cluster::grown(&mut Rng::with_seed(seed), racks, sizes);
        let optimum = optimum::bytes(&cluster);
        let mut copied = 0;
        loop {
            let mut moves = cluster.plan(&Goal::Balance).moves;
            moves.truncate(wave);
            if moves.is_empty() {
                break;
            }
            copied += cluster.apply_checked(&moves, seed);
        }
        copied_in_all += copied;
        optimum_in_all += optimum;
        worst = worst.max(100 * copied / optimum.max(1));
    }
    (100 * copied_in_all / optimum_in_all, worst)
}

#[test]
fn the_bytes_copied_are_near_the_minimum() {
    let mut results = Vec::new();
    for racks in [&[][..], UNEQUAL_RACKS] {
        for sizes in [Sizes::Similar, Sizes::Unequal] {
            for wave in [usize::MAX, 10] {
                results.push((racks, sizes, wave, percent_of_optimum(racks, sizes, wave)));
            }
        }
    }
    println!("{results:?}");
    // With very unequal sizes, a single partition can outweigh all others of a small cluster.
    for (_, sizes, _, (overall, worst)) in &results {
        assert!(*overall <= 120, "{results:?}");
        assert!(*worst <= 120 || *sizes == Sizes::Unequal, "{results:?}");
    }
}

#[test]
fn a_full_disk_is_relieved_by_the_smallest_replica_that_suffices() {
    let mut cluster = Cluster::example(&[""; 2], &[&[1], &[1], &[1], &[2], &[2]]);
    for (partition, bytes) in cluster.partitions.iter_mut().zip([10, 50, 200, 1, 1]) {
        partition.bytes = bytes;
    }
    cluster.limit_disks(&[220, 1000]);
    let plan = cluster.plan(&Goal::Balance);
    assert_eq!(cluster.apply_checked(&plan.moves, 0), 50);
    assert_eq!(plan.unmet, []);

    cluster.limit_disks(&[100, 55]);
    let plan = cluster.plan(&Goal::Balance);
    assert_eq!(plan.moves, []);
    assert_eq!(plan.unmet, [Unmet::DiskLimit { broker: 1 }]);
}

#[test]
fn a_new_broker_without_room_is_named() {
    let mut cluster = Cluster::example(&["a", "a", "b"], &[&[1, 3][..]; 4]);
    cluster.brokers[1].disk = Some(Disk {
        limit: 100,
        used: 100,
        leaving: 0,
    });
    let plan = cluster.plan(&Goal::Balance);
    let unmet = Unmet::Replicas {
        topic: Some(0),
        cause: Cause::DiskLimit { broker: 2 },
    };
    assert_eq!(cluster.apply_checked(&plan.moves, 0), 0);
    assert!(plan.unmet.contains(&unmet));
    let drain = Goal::Drain {
        broker: 1,
        may_shrink: true,
    };
    assert_eq!(cluster.plan(&drain).blocked[0], (0, Obstacle::DiskLimit));
}

#[test]
fn a_new_replication_factor_copies_only_the_added_replicas() {
    for seed in 0..300 {
        let random = &mut Rng::with_seed(seed);
        let racks = if random.bool() { UNEQUAL_RACKS } else { &[] };
        let mut cluster = Cluster::grown(random, racks, Sizes::Unequal);
        let before = cluster.clone();
        let factor = random.usize(1..=3);
        let goal = Goal::ReplicationFactor(factor);
        let plan = cluster.plan(&goal);
        cluster.apply_checked(&plan.moves, seed);
        for (old, new) in before.partitions.iter().zip(&cluster.partitions) {
            let kept = new.replicas.iter().filter(|id| old.replicas.contains(id));
            assert_eq!(kept.count(), factor.min(old.replicas.len()), "seed {seed}");
            assert_eq!(new.replicas.len(), factor, "seed {seed}");
            assert!(
                racks.is_empty() || cluster.racks_of(new) == factor,
                "seed {seed}"
            );
        }
        assert_eq!(cluster.plan(&goal).moves, [], "seed {seed}");
    }
}

#[test]
fn a_lower_replication_factor_drops_a_lagging_replica_first() {
    let mut cluster = Cluster::example(&[""; 3], &[&[1, 2, 3]]);
    cluster.partitions[0].lagging = vec![1];
    let plan = cluster.plan(&Goal::ReplicationFactor(2));
    assert_eq!(plan.moves[0].replicas, [2, 3]);
    let blocked = cluster.plan(&Goal::ReplicationFactor(4)).blocked;
    assert_eq!(blocked, [(0, Obstacle::Brokers(4))]);
}
