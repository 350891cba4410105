//! The simulation over a bounded sample of seeds. `MILLRACE_RAFT_SEEDS=0..10000` runs that range instead.

#![expect(
    clippy::print_stdout,
    reason = "seeds and traces belong in the test's output"
)]

#[path = "../simulation/mod.rs"]
mod simulation;

use simulation::cluster::{Cluster, Report};
use simulation::plan::{Fault, Plan};
use simulation::shrink::shrink;

const SAMPLE: u64 = 400;

/// Runs one seed; a failure is shrunk and printed with its trace.
fn run(seed: u64) -> Report {
    let plan = Plan::from_seed(seed);
    let report = Cluster::run(&plan, false);
    if let Some(violation) = &report.violation {
        let (name, detail) = (violation.name, &violation.detail);
        println!("seed {seed}: {name} broken: {detail}");
        let smaller = shrink(&plan, name, 200);
        let traced = Cluster::run(&smaller, true);
        traced.trace.iter().for_each(|line| println!("{line}"));
        panic!("seed {seed} shrunk to {smaller:?}: {:?}", traced.violation);
    }
    report
}

fn run_range(seeds: std::ops::Range<u64>) {
    let first = seeds.start;
    let (events, count) = seeds.fold((0, 0), |(events, count), seed| {
        (events + run(seed).events, count + 1)
    });
    println!("{count} seeds from {first}: {events} events, 0 violations");
}

#[test]
fn fixed_seeds_keep_every_invariant() {
    let range = std::env::var("MILLRACE_RAFT_SEEDS").unwrap_or_else(|_| format!("0..{SAMPLE}"));
    run_range(simulation::seeds::range_of(&range));
}

#[test]
fn seed_replays_exactly() {
    let plan = Plan::from_seed(7);
    let (first, second) = (Cluster::run(&plan, true), Cluster::run(&plan, true));
    assert!(first.events > 1_000);
    assert_eq!(first.trace, second.trace);
    assert_eq!(format!("{first:?}"), format!("{second:?}"));
}

/// A voter that loses its disk but keeps its directory id breaks the assumptions of Raft. The resulting violation proves
/// that the checks can fail, and exercises the shrinker.
#[test]
fn voters_that_reuse_a_directory_id_lose_committed_records_and_the_plan_shrinks() {
    let broken = |seed: u64| {
        let mut plan = Plan::from_seed(seed);
        (plan.voters, plan.spares, plan.kafka, plan.clients) = (3, 0, 0, 4);
        plan.reuses_directory_id = true;
        let between = plan.end / 30;
        let lose = |number: u64| {
            let (server, downtime) = (i32::from(number.is_multiple_of(3)), 30_000);
            (number * between, Fault::LoseDisk { server, downtime })
        };
        plan.faults = (1..30).map(lose).collect();
        Some((Cluster::run(&plan, false).violation?, plan))
    };
    let (violation, plan) = (0..100)
        .find_map(broken)
        .expect("one of 100 seeds finds a violation");
    let smaller = shrink(&plan, violation.name, 400);
    assert!(smaller.faults.len() <= 10, "{:?} are left", smaller.faults);
    assert!(Cluster::run(&smaller, false).violation.is_some());
}
