//! Makes a failing plan smaller while it still breaks the same invariant.

use runtime::extent::ExtentPool;

use super::network::NetworkLatency;
use super::phases;
use super::plan::{Plan, Workload};

/// Removes faults in ever smaller pieces, then what else it can do without. At most `runs_max` runs.
pub(crate) fn shrink(plan: &Plan, name: &str, pool: &ExtentPool, runs_max: usize) -> Plan {
    let mut best = plan.clone();
    let mut runs = 0;
    let mut attempt = |candidate: Plan, best: &mut Plan| {
        runs += 1;
        let breaks = || {
            let violation = phases::run(&candidate, pool).violation;
            violation.is_some_and(|violation| violation.name == name)
        };
        let is_smaller = runs <= runs_max && breaks();
        if is_smaller {
            *best = candidate;
        }
        is_smaller
    };
    let mut piece = best.faults.len().div_ceil(2);
    while piece > 0 {
        let mut at = 0;
        while at < best.faults.len() {
            let mut candidate = best.clone();
            let end = (at + piece).min(candidate.faults.len());
            candidate.faults.drain(at..end);
            if !attempt(candidate, &mut best) {
                at += piece;
            }
        }
        piece /= 2;
    }
    let simplifications: [fn(&mut Plan); 12] = [
        |plan| plan.outage = None,
        |plan| plan.gray_phase = None,
        |plan| plan.corruption = None,
        |plan| plan.workload = Workload::default(),
        |plan| plan.transforms.clear(),
        |plan| plan.tuning.shards = 1,
        |plan| plan.tuning.disk_writes_per_second = None,
        |plan| plan.network_latency = NetworkLatency::low(),
        |plan| plan.topics.truncate(1),
        |plan| plan.moves = 0,
        |plan| plan.consumers = 0,
        |plan| plan.producers = 1,
    ];
    for simplify in simplifications {
        let mut candidate = best.clone();
        simplify(&mut candidate);
        attempt(candidate, &mut best);
    }
    best
}
