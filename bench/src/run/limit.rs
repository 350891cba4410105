//! Names the resource that limited a run. Pure.

use super::outcome::{BUSY_SHARE, Outcome};

pub(crate) const GENERATOR: &str = "generator";
/// Commits are serial, so a disk that limits them is not busy all the time.
const DISK_BUSY_SHARE: f64 = 0.5;

/// What kept a run from a higher rate.
pub(crate) fn of_run(outcome: &Outcome) -> &'static str {
    let workload = &outcome.workload;
    let has_schedule = workload.producers() > 0 && !workload.is_closed();
    if has_schedule && outcome.kept_up_with(workload.producer_rate) {
        return "offered rate";
    }
    busiest_resource(outcome)
}

/// The disk comes last: with durable writes it is nearly always busy, also far below its limit.
pub(crate) fn busiest_resource(outcome: &Outcome) -> &'static str {
    let utilization = outcome.utilization;
    let shards: usize = outcome.target.shards.iter().sum();
    let scraped = outcome.broker.filter(|_| shards > 0);
    let scraped = scraped.map(|cost| outcome.share_of(&cost, shards));
    let shares = [
        (GENERATOR, Some(outcome.busiest_generator_share())),
        ("broker CPU", utilization.broker_cpu.or(scraped)),
        ("network", utilization.network),
    ];
    let known = shares
        .into_iter()
        .filter_map(|(name, share)| Some((name, share?)));
    match (
        known.max_by(|one, other| one.1.total_cmp(&other.1)),
        utilization.disk,
    ) {
        (Some((name, share)), _) if share > BUSY_SHARE => name,
        (_, Some(disk)) if disk > DISK_BUSY_SHARE => "disk",
        (_, Some(_)) => "latency",
        (_, None) => "unknown",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measure::machine::Utilization;

    #[test]
    fn the_busiest_resource_is_named() {
        for (generator, broker_cpu, disk, network, expected) in [
            (0.95, Some(0.85), Some(1.0), None, "generator"),
            (0.85, Some(0.95), Some(1.0), None, "broker CPU"),
            (0.3, Some(0.5), Some(0.9), None, "disk"),
            (0.3, None, None, Some(0.95), "network"),
            (0.3, Some(0.2), Some(0.1), None, "latency"),
            (0.3, None, None, Some(0.1), "unknown"),
        ] {
            let mut outcome = Outcome {
                seconds: 1.0,
                utilization: Utilization {
                    broker_cpu,
                    disk,
                    network,
                    kernel_cpu_seconds: 0.0,
                },
                ..Outcome::default()
            };
            outcome.generator.user_seconds = generator;
            outcome.workload.producer_rate = 100.0;
            assert_eq!(of_run(&outcome), expected);
            outcome.counts.acked = 100;
            assert_eq!(of_run(&outcome), "offered rate");
        }
    }
}
