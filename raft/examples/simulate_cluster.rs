//! Runs the simulation over a range of seeds, and prints the totals: `simulate_cluster --seeds 0..10000 [--trace]`.

#![expect(clippy::print_stdout, reason = "a command-line program")]

#[path = "../simulation/mod.rs"]
mod simulation;

use std::process::ExitCode;

use simulation::cluster::Cluster;
use simulation::plan::Plan;
use simulation::seeds;
use simulation::shrink::shrink;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let after = |name: &str| {
        let at = arguments.iter().position(|argument| argument == name)?;
        arguments.get(at + 1).cloned()
    };
    let seeds = after("--seeds").unwrap_or_else(|| "0..1000".into());
    let traced = arguments.iter().any(|argument| argument == "--trace");
    let seeds = seeds::range_of(&seeds);

    let mut sums = [0_u64; 8];
    let (mut violations, mut slowest) = (0_u64, 0_f64);
    for seed in seeds.clone() {
        let plan = Plan::from_seed(seed);
        let report = Cluster::run(&plan, false);
        let counts = [
            report.events,
            report.committed,
            report.writes,
            report.elections.len() as u64,
            report.crashes,
            report.lost_disks,
            report.snapshots_installed,
            report.voter_changes,
        ];
        sums.iter_mut()
            .zip(counts)
            .for_each(|(sum, count)| *sum += count);
        slowest = slowest.max(report.leader_after);
        if let Some(violation) = &report.violation {
            violations += 1;
            println!(
                "seed {seed}: {} broken: {}",
                violation.name, violation.detail
            );
            if traced {
                let smaller = shrink(&plan, violation.name, 300);
                let report = Cluster::run(&smaller, true);
                report.trace.iter().for_each(|line| println!("{line}"));
                println!("{smaller:?}");
                println!("{:?}", report.violation);
            }
        }
    }
    let [
        events,
        committed,
        writes,
        elections,
        crashes,
        disks,
        snapshots,
        changes,
    ] = sums;
    println!(
        "seeds {seeds:?}: {} seeds, {events} events, {violations} violations",
        seeds.end - seeds.start
    );
    println!("{committed} records and {writes} writes, {changes} sets of voters");
    println!(
        "{elections} elections, {crashes} crashes, {disks} disks lost, {snapshots} snapshots installed"
    );
    println!("slowest leader after the faults: {slowest:.2} election timeouts");
    ExitCode::from(u8::from(violations > 0))
}
