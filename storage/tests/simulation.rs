//! The simulation over a bounded sample of seeds.
//! `MILLRACE_STORAGE_SEEDS=0..10000` runs that range instead.

#![expect(
    clippy::print_stdout,
    reason = "seeds are for whoever reads the test's output"
)]

#[path = "../simulation/mod.rs"]
mod simulation;

use runtime::extent::{ExtentPool, PoolOptions};

use simulation::follower::{self, FollowerPlan, Step, Stop};
use simulation::{Counts, Violation};

const SAMPLE: u64 = 300;

/// Seeds that once found a defect. The world has drawn its chances in another order since: what shows
/// that a defect would be found again is its mutation, not its seed.
const FOUND: [(u64, &str); 14] = [
    (356, "a relaxed log starts after what it has written"),
    (845, "a swap that failed is half undone"),
    (
        2403,
        "a swap that failed is undone after its old segments are gone",
    ),
    (11_235, "a segment outlives the metadata of its directory"),
    (
        12_329,
        "a list of aborted transactions is only in the page cache",
    ),
    (21_985, "a deleted topic comes back in part"),
    (49_271, "a segment that was cut off comes back"),
    (
        60_281,
        "a journal emptied by a killed process is full again",
    ),
    (
        92_210,
        "a batch that nothing tells to be durable counts, and is lost",
    ),
    (86_887, "the first segment is lost without a trace"),
    (1117, "compaction while a reader goes through the log"),
    (2875, "a changed offset in a compacted segment"),
    (99_096, "a misplaced write next to a large append"),
    (
        141_252_563_826_443,
        "a changed batch seems to go on behind the end, and reads return nothing",
    ),
];

fn pool() -> ExtentPool {
    ExtentPool::new(PoolOptions {
        idle_bytes_max: 64 << 20,
    })
}

fn run_all(seeds: impl Iterator<Item = u64>) {
    simulation::name_seeds_of_panics();
    let pool = pool();
    let mut counts = Counts::default();
    for seed in seeds {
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
fn fixed_seeds_keep_every_invariant() {
    let range = std::env::var("MILLRACE_STORAGE_SEEDS").unwrap_or_else(|_| format!("0..{SAMPLE}"));
    run_all(simulation::seeds::range_of(&range));
}

#[test]
fn seeds_that_found_a_defect_keep_every_invariant() {
    run_all(FOUND.iter().map(|(seed, _)| *seed));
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
    let range =
        std::env::var("MILLRACE_STORAGE_SEEDS").unwrap_or_else(|_| format!("0..{}", SAMPLE / 5));
    let pool = pool();
    for seed in simulation::seeds::range_of(&range) {
        if let Err(Violation { name, detail }) = follower::run_seed(seed, &pool) {
            panic!("seed {seed}: {name} broken: {detail}");
        }
    }
}

#[test]
fn an_append_that_waits_for_room_continues_when_the_journal_grows() {
    follower::run_seed(2076, &pool()).unwrap();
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
    let process = |steps: &[Step], operations, stop| FollowerPlan {
        operations,
        stop,
        steps: steps.to_vec(),
        has_neighbour: false,
        closes: false,
    };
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
