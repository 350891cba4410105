//! Measures how long it takes to plan for 100,000 partitions, and fails if a plan takes 5 s or more:
//! `cargo run --release -p millrace-planner --example benchmark`.
#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a benchmark reads the clock and prints its results"
)]

use std::process::ExitCode;
use std::time::{Duration, Instant};

use fastrand::Rng;
use planner::{
    Broker, Disk, Goal, Measure, Partition, Rates, Status, TrafficPlan, plan, plan_by_traffic,
};

const PARTITIONS: usize = 100_000;
const FACTOR: usize = 3;
const TOLERANCE: f64 = 0.1;
const TIME_MAX: Duration = Duration::from_secs(5);

/// The numbers of brokers before and after, and the racks that they take in turn.
const GROWTHS: [(i32, i32, &[&str]); 4] = [
    (3, 5, &[]),
    (30, 50, &[]),
    (30, 50, &["a", "b", "c"]),
    (60, 100, &["a", "b", "c", "a", "b", "a"]),
];

fn brokers(count: i32, racks: &[&str]) -> Vec<Broker> {
    let mut racks = racks.iter().cycle();
    let broker = |id| Broker {
        id,
        rack: racks.next().map(|rack| (*rack).to_owned()),
        status: Status::Open,
        disk: Some(Disk {
            limit: 1 << 50,
            used: 0,
            leaving: 0,
        }),
    };
    (0..count).map(broker).collect()
}

/// Random replicas, in different racks, with sizes from 1 KiB to 2 GiB.
fn partitions(brokers: &[Broker], per_topic: usize) -> Vec<Partition> {
    let mut random = Rng::with_seed(1);
    let partition = |index: usize| {
        let mut chosen: Vec<&Broker> = Vec::new();
        while chosen.len() < FACTOR {
            let broker = &brokers[random.usize(..brokers.len())];
            let collides = |other: &&Broker| {
                other.id == broker.id || (other.rack.is_some() && other.rack == broker.rack)
            };
            if !chosen.iter().any(collides) {
                chosen.push(broker);
            }
        }
        Partition {
            topic: index / per_topic,
            replicas: chosen.iter().map(|broker| broker.id).collect(),
            bytes: random.u64(1024..2048) << random.u32(..=20),
            ..Partition::default()
        }
    };
    (0..PARTITIONS).map(partition).collect()
}

/// Zipf's distribution, flattened so that no partition is a broker's share, with up to three consumers.
fn rates() -> Vec<Rates> {
    let mut random = Rng::with_seed(2);
    let rates = |_| {
        let produced = 1e9 / random.usize(100..PARTITIONS) as f64;
        Rates {
            produced,
            fetched: produced * f64::from(random.u8(..=3)),
            fetched_locally: Vec::new(),
        }
    };
    (0..PARTITIONS).map(rates).collect()
}

/// The busiest broker after the plan, as a multiple of the mean.
fn peak(plan: &TrafficPlan, measure: Measure) -> f64 {
    let rates = plan.brokers.iter().map(|broker| broker.after.of(measure));
    rates.clone().fold(0.0, f64::max) * plan.brokers.len() as f64 / rates.sum::<f64>()
}

/// Returns the longest time.
fn by_traffic() -> Duration {
    println!(
        "| brokers | racks | topics | reassignments by traffic | most written | most sent | seconds |\n|---|---|---|---|---|---|---|"
    );
    let rates = rates();
    let mut slowest = Duration::ZERO;
    for (before, after, racks) in GROWTHS {
        for per_topic in [PARTITIONS, 10] {
            let partitions = partitions(&brokers(before, racks), per_topic);
            let began = Instant::now();
            let plan = plan_by_traffic(&brokers(after, racks), &partitions, &rates, TOLERANCE);
            let took = began.elapsed();
            slowest = slowest.max(took);
            println!(
                "| {before} to {after} | {} | {} | {} | {:.2} | {:.2} | {:.2} |",
                racks.concat(),
                PARTITIONS / per_topic,
                plan.moves.len(),
                peak(&plan, Measure::Written),
                peak(&plan, Measure::Sent),
                took.as_secs_f64()
            );
        }
    }
    slowest
}

/// Returns the longest time.
fn by_counts() -> Duration {
    println!(
        "\n| brokers | racks | topics | goal | reassignments | seconds |\n|---|---|---|---|---|---|"
    );
    let drain = Goal::Drain {
        broker: 0,
        may_shrink: false,
    };
    let mut slowest = Duration::ZERO;
    for (before, after, racks) in GROWTHS {
        for per_topic in [PARTITIONS, 100, 10, 1] {
            let partitions = partitions(&brokers(before, racks), per_topic);
            let brokers = brokers(after, racks);
            for (name, goal) in [("balance", &Goal::Balance), ("drain", &drain)] {
                let began = Instant::now();
                let moves = plan(&brokers, &partitions, goal).moves.len();
                let took = began.elapsed();
                slowest = slowest.max(took);
                println!(
                    "| {before} to {after} | {} | {} | {name} | {moves} | {:.2} |",
                    racks.concat(),
                    PARTITIONS / per_topic,
                    took.as_secs_f64()
                );
            }
        }
    }
    slowest
}

fn main() -> ExitCode {
    if by_traffic().max(by_counts()) < TIME_MAX {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
