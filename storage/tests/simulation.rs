//! The simulation over a bounded sample of seeds.
//! `MILLRACE_STORAGE_SEEDS=0..10000` runs that range instead.

#[path = "../simulation/mod.rs"]
mod simulation;

use std::ops::Range;

use runtime::extent::{ExtentPool, PoolOptions};

use simulation::follower::{self, FollowerPlan, Step, Stop};
use simulation::{Counts, Violation};

const SAMPLE: u64 = 300;

fn pool() -> ExtentPool {
    ExtentPool::new(PoolOptions {
        idle_bytes_max: 64 << 20,
    })
}

/// The range that the environment names, or else the first `count` seeds.
fn seeds_or_first(count: u64) -> Range<u64> {
    let named = std::env::var("MILLRACE_STORAGE_SEEDS");
    named.map_or(0..count, |range| simulation::seeds::range_of(&range))
}

#[test]
fn fixed_seeds_keep_every_invariant() {
    simulation::name_seeds_of_panics();
    let pool = pool();
    let mut counts = Counts::default();
    for seed in seeds_or_first(SAMPLE) {
        let report = simulation::run_seed(seed, &pool);
        if let Some(violation) = report.violation {
            let (name, detail) = (violation.name, violation.detail);
            panic!("seed {seed} ({:?}): {name} broken: {detail}", report.class);
        }
        counts += report.counts;
    }
    println!("{counts}");
    assert!(counts.starts > 0, "the engine never started");
}

#[test]
fn a_seed_replays_exactly() {
    let pool = pool();
    for seed in 0..10 {
        let first = simulation::run_seed(seed, &pool);
        let second = simulation::run_seed(seed, &pool);
        assert_eq!((first.counts, first.digest), (second.counts, second.digest));
    }
}

#[test]
fn followers_keep_what_they_must() {
    simulation::name_seeds_of_panics();
    let pool = pool();
    for seed in seeds_or_first(SAMPLE / 5) {
        if let Err(Violation { name, detail }) = follower::run_seed(seed, &pool) {
            panic!("seed {seed}: {name} broken: {detail}");
        }
    }
}

/// A killed process leaves writes in the page cache alone. The next one must make durable what it finds there.
#[test]
fn a_power_failure_after_a_kill_at_any_operation_of_the_first_appends_loses_nothing() {
    kill_at_every_operation(&[], &[Step::Take(3), Step::Take(3)]);
}

#[test]
fn a_power_failure_after_a_kill_at_any_operation_of_recovery_loses_nothing() {
    let earlier = process(&[Step::Take(3), Step::Take(3)], None, Stop::Process);
    kill_at_every_operation(&[earlier], &[]);
}

/// Kills the process that takes `steps`. The power fails when its successor has opened the log.
fn kill_at_every_operation(earlier: &[FollowerPlan], steps: &[Step]) {
    let pool = pool();
    // The seed decides the sizes of the batches, and what the disk keeps.
    for seed in seeds_or_first(4) {
        let run = |operations| {
            let killed = process(steps, operations, Stop::Process);
            let successor = process(&[], None, Stop::Power);
            let processes = [earlier, &[killed, successor]].concat();
            let run = follower::run(&processes, seed, &pool);
            run.unwrap_or_else(|broken| panic!("seed {seed}, killed at {operations:?}: {broken:?}"))
        };
        let all = run(None)[earlier.len()];
        for operation in 1..all {
            run(Some(operation));
        }
    }
}

fn process(steps: &[Step], operations: Option<u64>, stop: Stop) -> FollowerPlan {
    FollowerPlan {
        operations,
        stop,
        steps: steps.to_vec(),
        has_neighbour: false,
        closes: false,
    }
}

#[test]
fn a_log_opens_after_a_power_failure_in_the_truncation_of_a_sealed_segment() {
    // The seed decides what the disk keeps of the new length and of the zeros after it.
    for seed in 0..40 {
        stop_at_every_operation(seed, &[Step::TakeSparse(5)], &[Step::Truncate(300)]);
    }
}

/// Truncates a log that has records in its journal, in notes of the last startup, and in several segments.
#[test]
fn a_log_opens_after_a_stop_at_any_operation_of_a_truncation() {
    let truncations = [
        Step::Truncate(900),
        Step::Truncate(300),
        Step::Truncate(0),
        Step::RestartAt(50),
        Step::RestartAt(-20),
    ];
    stop_at_every_operation(
        7,
        &[Step::Take(8), Step::Take(4), Step::Take(2)],
        &truncations,
    );
}

#[test]
fn a_compacted_log_opens_after_a_stop_at_any_operation_of_a_truncation() {
    // A round compacts only the segments that have been sealed by then.
    let round = [Step::TakeSparse(4), Step::Idle, Step::Compact];
    stop_at_every_operation(7, &round.repeat(3), &[Step::Truncate(0)]);
}

fn stop_at_every_operation(seed: u64, before: &[Step], truncations: &[Step]) {
    let pool = pool();
    for &truncation in truncations {
        let run = |steps: &[Step], operations, stop| {
            let processes = [
                process(before, None, Stop::Process),
                process(steps, operations, stop),
            ];
            let run = follower::run(&processes, seed, &pool);
            run.unwrap_or_else(|broken| {
                panic!("{truncation:?}, {stop:?} at {operations:?}: {broken:?}")
            })
        };
        let opened = run(&[], None, Stop::Process)[1];
        let all = run(&[truncation], None, Stop::Process)[1];
        for operation in opened..all {
            let stop = if operation % 2 == 0 {
                Stop::Power
            } else {
                Stop::Process
            };
            run(&[truncation], Some(operation), stop);
        }
    }
}
