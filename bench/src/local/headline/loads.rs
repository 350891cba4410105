//! The steps of `headline` that are plain loads. Shell.

use anyhow::{Result, bail};

use super::results::Measured;
use crate::local::figures::{broker_cpu_seconds, grouped, is_shortened, median, p99_ms, shortened};
use crate::local::layout::Layout;
use crate::local::site::Site;
use crate::local::{load, production};
use crate::run::limit;
use crate::run::outcome::{Outcome, consumer_lag};
use crate::workload::{Workload, presets};

const SMALL_RUNS: usize = 3;
/// A new replicated topic can take a second or two to acknowledge its first records.
const PRODUCTION_SCALE_MIN: f64 = 0.4;
const LATENCY_RATE: f64 = 54_000.0;
/// Below this share of the offered rate, the latency is that of a growing queue.
const SUSTAINED_SHARE: f64 = 0.95;

pub(super) fn small(site: &Site<'_>, layout: Layout, scale: f64) -> Result<Measured> {
    let workload = shortened(&timed("small-batches", 2.0, 6.0)?, scale);
    let runs = (0..SMALL_RUNS).map(|_| load::measure(site, layout, &workload));
    let runs = runs.collect::<Result<Vec<_>, _>>()?;
    let conditions = format!(
        "100 B records in 16 KiB batches, acks=all, {}; median of {SMALL_RUNS} runs",
        describe(&runs[0].workload)
    );
    throughput(&runs, &workload, conditions)
}

pub(super) fn production(site: &Site<'_>, layout: Layout, scale: f64) -> Result<Measured> {
    let whole = Workload {
        warmup_duration_minutes: 3.0 / 60.0,
        test_duration_minutes: 8.0 / 60.0,
        ..production::workload(site.cores.count, false)?
    };
    let workload = shortened(&whole, scale.max(PRODUCTION_SCALE_MIN));
    let outcome = load::measure(site, layout, &workload)?;
    let mut conditions = format!(
        "the preset {}, {}; CPU time of all brokers; all {} acknowledged records were consumed",
        workload.name,
        describe(&outcome.workload),
        grouped(outcome.delivery.acked as f64)
    );
    if let Some(lag) = consumer_lag(&outcome.workload, &outcome.counts) {
        conditions = format!("{conditions}, but {lag}");
    }
    throughput(&[outcome], &workload, conditions)
}

pub(super) fn latency(site: &Site<'_>, layout: Layout, scale: f64) -> Result<Measured> {
    let mut workload = shortened(&timed("fixed-rate-latency", 5.0, 20.0)?, scale);
    workload.producer_rate = LATENCY_RATE;
    let outcome = load::measure(site, layout, &workload)?;
    if outcome.series.response.is_empty() {
        bail!("no record was acknowledged during the measurement");
    }
    let mut caveats = caveats(&outcome, &workload);
    if outcome.records_rate() < LATENCY_RATE * SUSTAINED_SHARE {
        let rate = grouped(outcome.records_rate());
        caveats.push(format!("only {rate} records/s were acknowledged"));
    }
    Ok(Measured {
        values: vec![p99_ms(&outcome)],
        limit: Some(limit::of_run(&outcome)),
        conditions: format!(
            "1 KiB records, linger.ms=0, acks=all, {}; from the time a record is due to its \
             acknowledgement",
            describe(&outcome.workload)
        ),
        caveats,
        searches: Vec::new(),
    })
}

/// A preset that runs for a fixed time.
fn timed(preset: &str, warm_up_seconds: f64, seconds: f64) -> Result<Workload> {
    Ok(Workload {
        records: None,
        warmup_duration_minutes: warm_up_seconds / 60.0,
        test_duration_minutes: seconds / 60.0,
        ..presets::find(preset, false)?
    })
}

/// The medians of records per CPU second and of records per second.
fn throughput(runs: &[Outcome], planned: &Workload, conditions: String) -> Result<Measured> {
    let per_cpu_second = |run: &Outcome| Ok(run.records() as f64 / broker_cpu_seconds(run)?);
    let per_cpu_second: Result<Vec<f64>> = runs.iter().map(per_cpu_second).collect();
    let per_second = runs.iter().map(Outcome::records_rate);
    let mut caveats: Vec<_> = runs.iter().flat_map(|run| caveats(run, planned)).collect();
    caveats.sort_unstable();
    caveats.dedup();
    Ok(Measured {
        values: vec![median(per_cpu_second?), median(per_second)],
        limit: runs.last().map(limit::of_run),
        conditions,
        caveats,
        searches: Vec::new(),
    })
}

fn describe(workload: &Workload) -> String {
    format!(
        "{} producers, {} partitions, {:.1} s after a warm-up of {:.1} s",
        workload.producers(),
        workload.topics() * workload.partitions_per_topic,
        workload.duration().as_secs_f64(),
        workload.warm_up().as_secs_f64()
    )
}

fn caveats(outcome: &Outcome, planned: &Workload) -> Vec<String> {
    let mut caveats = Vec::new();
    if is_shortened(outcome, planned) {
        caveats.push("the load was shortened to fit the free disk space".to_owned());
    }
    if outcome.is_generator_busy() {
        caveats
            .push("the generator was busy and may have been the limit: see --threads".to_owned());
    }
    caveats
}
