//! The simulation over a bounded sample of fixed seeds. `MILLRACE_CLUSTER_SEEDS=0..10000` runs that range instead,
//! on all cores; `MILLRACE_CLUSTER_FEATURES=several-shards,bad-disk` gives every seed exactly these features;
//! `MILLRACE_CLUSTER_LOG=info` logs what happens, and `MILLRACE_CLUSTER_SHRINK=1` searches for the smallest plan that fails in
//! the same way.

use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::str::FromStr as _;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::thread;

use runtime::extent::{ExtentPool, PoolOptions};

use super::comparison;
use super::controller::CONTROLLERS;
use super::features;
use super::gray_faults::GrayFault;
use super::gray_phase::GrayPhase;
use super::host::Stop;
use super::invariants::Violation;
use super::lasting_faults::{Condition, LastingFaults};
use super::phases::{self, Report};
use super::plan::{Fault, Plan, Planned, START, TopicPlan};
use super::seeds;
use super::shrink::shrink;

/// Together these seeds draw every feature.
const SAMPLE: u64 = 16;
/// Runs that the search for a smaller plan may take.
const SHRINKING: usize = 60;

pub(super) fn pool() -> ExtentPool {
    ExtentPool::new(PoolOptions {
        idle_bytes_max: 64 << 20,
    })
}

fn seeds_or(sample: Range<u64>) -> Range<u64> {
    std::env::var("MILLRACE_CLUSTER_SEEDS").map_or(sample, |range| seeds::range_of(&range))
}

pub(super) fn init_logging() {
    if let Ok(level) = std::env::var("MILLRACE_CLUSTER_LOG") {
        let log = tracing_subscriber::fmt().without_time().with_ansi(false);
        let level = tracing::Level::from_str(&level).unwrap();
        // another test may have begun to log
        drop(log.with_max_level(level).with_target(false).try_init());
    }
}

/// Runs one plan, and prints a violation immediately.
pub(super) fn run(plan: &Plan, pool: &ExtentPool) -> Report {
    let (seed, features) = (plan.seed, &plan.features);
    let report =
        catch_unwind(AssertUnwindSafe(|| phases::run(plan, pool))).unwrap_or_else(|panic| {
            println!("seed {seed}: NothingPanics broken with {features:?}");
            resume_unwind(panic)
        });
    if let Some(Violation { name, detail }) = &report.violation {
        println!("seed {seed}: {name} broken with {features:?}: {detail}");
        if std::env::var_os("MILLRACE_CLUSTER_SHRINK").is_some() {
            println!("also by {:#?}", shrink(plan, name, pool, SHRINKING));
        }
    }
    report
}

/// Runs seeds on all cores, and prints how often each event occurred. Returns the broken invariants by seed.
fn run_all(
    seeds: &Range<u64>,
    run_seed: impl Fn(u64, &ExtentPool) -> Report + Sync,
) -> BTreeMap<u64, &'static str> {
    init_logging();
    let next = AtomicU64::new(seeds.start);
    let (reports, reported) = mpsc::channel();
    let (mut reached, mut broken) = (BTreeMap::<_, u64>::new(), BTreeMap::new());
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().unwrap().get() {
            let (next, reports, run_seed) = (&next, reports.clone(), &run_seed);
            scope.spawn(move || {
                let pool = pool();
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if !seeds.contains(&seed)
                        || reports.send((seed, run_seed(seed, &pool))).is_err()
                    {
                        return;
                    }
                }
            });
        }
        drop(reports);
        for (seed, report) in reported {
            *reached.entry("events").or_default() += report.events;
            broken.extend(report.violation.map(|violation| (seed, violation.name)));
            for (what, count) in report.coverage {
                *reached.entry(what).or_default() += count;
            }
        }
    });
    println!(
        "{} seeds from {}: {reached:#?}",
        seeds.end - seeds.start,
        seeds.start
    );
    broken
}

#[test]
fn fixed_seeds_keep_every_invariant() {
    let named = std::env::var("MILLRACE_CLUSTER_FEATURES").ok();
    let named = (named.as_ref()).map(|names| Vec::from_iter(names.split_terminator(',')));
    let run_seed = |seed, pool: &ExtentPool| run(&Plan::from_seed(seed, named.as_deref()), pool);
    assert_eq!(run_all(&seeds_or(0..SAMPLE), run_seed), BTreeMap::new());
}

#[test]
fn the_rule_on_sick_replicas_is_never_worse_than_none() {
    assert_eq!(
        run_all(&seeds_or(0..4), comparison::compare),
        BTreeMap::new()
    );
}

#[test]
fn the_sample_draws_every_feature() {
    let drawn = Vec::from_iter((0..SAMPLE).flat_map(|seed| Plan::from_seed(seed, None).features));
    let missing = Vec::from_iter(features::names().filter(|name| !drawn.contains(name)));
    assert!(missing.is_empty(), "no seed has {missing:?}");
}

/// A destructive fault is left out when a correct cluster could lose data by it, so the sample alone may miss one.
#[test]
fn every_destructive_fault_is_carried_out() {
    let pool = pool();
    for (feature, event) in [
        ("replaced-process", "replaced processes that woke up"),
        ("restored-snapshot", "snapshots restored"),
        ("damaged-replica", "replicas damaged"),
        ("bad-disk", "disks failed"),
        ("relaxed-topic", "relaxed replicas deleted"),
        ("corruption", "second faults during healing"),
        ("last-epochs", "timeouts at the last epoch"),
    ] {
        let is_reached = (0..SAMPLE).any(|seed| {
            let report = run(&Plan::from_seed(seed, Some(&[feature])), &pool);
            assert_eq!(report.violation, None);
            report.coverage.contains_key(event)
        });
        assert!(is_reached, "no seed with {feature} has {event}");
    }
}

#[test]
fn follower_connections_move_to_the_shards_of_their_partitions() {
    let report = run(&Plan::from_seed(0, Some(&["several-shards"])), &pool());
    assert_eq!(report.violation, None);
    assert!(report.coverage.contains_key("follower connections moved"));
}

#[test]
fn leaders_move_between_shards() {
    let report = run(&Plan::from_seed(0, Some(&["shard-moves"])), &pool());
    assert_eq!(report.violation, None);
    assert!(report.coverage.contains_key("leaders moved between shards"));
}

#[test]
fn a_seed_replays_exactly() {
    let pool = pool();
    for seed in seeds_or(0..3) {
        let plan = Plan::from_seed(seed, None);
        let (first, second) = (phases::run(&plan, &pool), phases::run(&plan, &pool));
        assert!(first.events > 500);
        assert_eq!(first, second, "seed {seed}");
    }
}

/// Runs a few seeds with these faults in the place of their own: each with its beginning and its length, in milliseconds.
fn survives(faults: &[(u64, u64, Fault)]) {
    let planned = faults
        .iter()
        .map(|(at, lasts, fault)| Planned::during(*at..at + lasts, fault.clone()));
    let faults: Vec<_> = planned.collect();
    let end = faults
        .iter()
        .map(|planned| planned.at + planned.lasts)
        .max()
        .unwrap();
    let pool = pool();
    for seed in 0..6 {
        let plan = Plan {
            brokers: 3,
            faults: faults.clone(),
            end,
            ..Plan::basic(seed)
        };
        assert_eq!(run(&plan, &pool).violation, None);
    }
}

/// The corrupt replica has no free space for a copy. As the former leader it is also the preferred one.
#[test]
fn leadership_comes_to_rest_beside_a_corrupt_replica() {
    let pool = pool();
    for (others, outcome) in [
        (Condition::Healthy, "healthy leaders of a corrupt follower"),
        (
            Condition::InMaintenance,
            "leaders in maintenance of a corrupt follower",
        ),
        (Condition::Full, "corrupt leaders at rest"),
    ] {
        for is_leader_corrupt in [false, true] {
            let plan = Plan {
                brokers: 3,
                topics: vec![TopicPlan {
                    replicas: 2,
                    ..TopicPlan::with_one_partition("topic-0", 1)
                }],
                transforms: Vec::new(),
                moves: 0,
                faults: Vec::new(),
                end: 3 * START,
                lasting_faults: Some(LastingFaults {
                    is_leader_corrupt,
                    conditions: vec![others; 3],
                }),
                ..Plan::basic(0)
            };
            let report = run(&plan, &pool);
            assert_eq!(report.violation, None, "{:?}", plan.lasting_faults);
            let is_reached = report.coverage.contains_key(outcome);
            assert!(is_reached, "{:?}: {report:?}", plan.lasting_faults);
        }
    }
}

/// Broker 1 gets its partitions back at 3 s, from one whose disk lacks the last records.
#[test]
fn a_former_leader_counts_with_what_is_on_its_disk() {
    survives(&[
        (1_000, 600, Fault::ControlledShutdown { broker: 1 }),
        (2_995, 1_000, Fault::SlowDisk { broker: 2 }),
    ]);
}

/// Broker 1 comes back empty while there is no leader, catches up, and is left alone before it has reported its new disk.
#[test]
fn a_replica_that_has_caught_up_on_a_new_disk_can_lead() {
    let crash = |broker| Fault::Crash {
        broker,
        stop: Stop::Process,
    };
    survives(&[
        (1_000, 6_000, Fault::LoseDisk { broker: 1 }),
        (4_000, 3_200, crash(2)),
        (4_000, 3_200, crash(3)),
        (8_500, 2_000, Fault::ControlledShutdown { broker: 2 }),
        (8_500, 2_000, Fault::ControlledShutdown { broker: 3 }),
    ]);
}

/// Broker 2 falls behind and catches up, and has left when the controller receives the ISR change.
#[test]
fn a_follower_that_was_rejected_joins_later() {
    let cut_from = |other| Fault::NetworkPartition {
        one: 1,
        other,
        both_ways: true,
    };
    survives(&[
        (1_000, 3_000, cut_from(2)),
        (3_900, 1_200, cut_from(CONTROLLERS[0])),
        (4_700, 1_500, Fault::ControlledShutdown { broker: 2 }),
    ]);
}

/// Runs a gray phase without earlier faults, and checks that it has these events.
fn gray_phase_has(phase: GrayPhase, events: &[&str]) {
    init_logging();
    let mut plan = Plan {
        brokers: 3,
        transforms: Vec::new(),
        moves: 0,
        faults: Vec::new(),
        end: 2 * START,
        ..Plan::basic(0)
    };
    features::add_gray_phase(&mut plan, phase);
    let report = run(&plan, &pool());
    assert_eq!(report.violation, None);
    for event in events {
        let is_reached = report.coverage.contains_key(event);
        assert!(is_reached, "{phase:?} has no {event}: {report:?}");
    }
}

fn on_leader(fault: GrayFault) -> GrayPhase {
    GrayPhase::OneBroker { fault, position: 0 }
}

#[test]
fn a_replica_with_a_slow_volume_or_link_leaves_the_isr() {
    for (fault, event) in [
        (GrayFault::SlowVolume, "quiet periods for a slow disk"),
        (GrayFault::StallingVolume, "quiet periods for a slow disk"),
        (GrayFault::SlowLink, "quiet periods for a slow link"),
    ] {
        for position in [0, 1] {
            let phase = GrayPhase::OneBroker { fault, position };
            gray_phase_has(phase, &[event, "gray failures masked"]);
        }
    }
}

#[test]
fn a_broker_with_blocked_shards_is_fenced() {
    gray_phase_has(
        on_leader(GrayFault::BlockedShards),
        &["blocked brokers that sent their clients away"],
    );
}

#[test]
fn a_broker_that_is_cut_from_the_controller_sends_its_clients_away() {
    gray_phase_has(
        on_leader(GrayFault::CutFromController),
        &["cut off brokers that sent their clients away"],
    );
}

#[test]
fn an_unreachable_leader_hands_over() {
    gray_phase_has(
        on_leader(GrayFault::Firewall),
        &[
            "quiet periods for an unreachable leader",
            "sick replicas that left the ISR",
        ],
    );
}

#[test]
fn a_broker_replaces_its_dropped_connections() {
    gray_phase_has(
        on_leader(GrayFault::DroppedConnections),
        &["connections dropped silently", "gray failures masked"],
    );
}

#[test]
fn a_replica_on_a_node_that_keeps_pausing_goes_on_standby() {
    gray_phase_has(
        on_leader(GrayFault::RepeatedPauses),
        &[
            "quiet periods for pauses",
            "sick replicas that left the ISR",
        ],
    );
}

#[test]
fn a_replica_stays_while_all_volumes_are_slow() {
    gray_phase_has(
        GrayPhase::AllVolumesSlow,
        &["symptoms while all volumes are slow"],
    );
}

#[test]
fn a_leader_keeps_its_clients_without_a_quorum() {
    gray_phase_has(GrayPhase::NoQuorum, &["phases without a quorum"]);
}
