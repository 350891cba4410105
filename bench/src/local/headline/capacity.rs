//! Measures the capacity of one broker: the highest rate that is produced and consumed within an
//! SLO, in a steady state and on cores of its own. Shell.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Result, bail};

use super::results::{Measured, SearchReport};
use crate::arguments::CapacityArguments;
use crate::local::cluster::Cluster;
use crate::local::figures::{broker_cpu_seconds, grouped, shortened};
use crate::local::kafka::Kafka;
use crate::local::layout::{Layout, counted};
use crate::local::site::Site;
use crate::local::{disk_pauses, load, production};
use crate::report::json::Report;
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::run::outcome::Outcome;
use crate::run::search::{SearchPlan, SearchResult, search};
use crate::run::{limit, runner, setup};
use crate::workload::arrivals::Arrivals;
use crate::workload::{Settings, Workload};

const P99_MS: u32 = 100;
const LOW_P99_MS: u32 = 20;
/// The first search starts at this share of full speed.
const FIRST_SHARE: f64 = 0.85;
/// The first search for the low latency starts at this share of the capacity.
const LOW_LATENCY_SHARE: f64 = 0.6;
const FIRST_FACTOR: f64 = 1.12;
const SETTLE_SECONDS: f64 = 1.0;
const HOLD_SECONDS: f64 = 4.0;
const CONFIRM_SECONDS: f64 = 30.0;
const STEADY_WITHIN: Duration = Duration::from_mins(1);
/// A compiler that shares two cores with the load takes minutes.
const KAFKA_STEADY_WITHIN: Duration = Duration::from_mins(5);
/// What a search usually takes. Kafka misses more of its confirmations.
const SEARCH_SECONDS: f64 = 200.0;
const KAFKA_SEARCH_SECONDS: f64 = 250.0;
/// Retention keeps up to two segments of a partition. The rest is for preallocation and delays.
const SPACE_IN_SEGMENTS: u64 = 8;
/// Kafka preallocates nothing and syncs a segment when it rolls, so its segments get as near to their default as fits.
const KAFKA_SEGMENT_FACTOR: u64 = 5;
const SEGMENT_BYTES_MIN: u64 = 1 << 20;
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
const BROKER_SETTINGS: [(&str, &str); 5] = [
    ("group.initial.rebalance.delay.ms", "0"),
    ("log.initial.task.delay.ms", "0"),
    ("log.retention.check.interval.ms", "1000"),
    // With 0, Kafka looks for deleted logs every millisecond.
    ("log.segment.delete.delay.ms", "500"),
    ("millrace.pin.cores", "false"),
];

/// The result of one search. Its figures are 0 if no rate was held.
#[derive(Default)]
struct Capacity {
    rate: f64,
    records_per_cpu_second: f64,
    p50_ms: f64,
    limit: &'static str,
}

/// The rate at which the first search starts, and the warnings of the warm-up.
struct Estimate {
    rate: f64,
    caveats: Vec<String>,
}

pub(super) fn expected_seconds(arguments: CapacityArguments) -> f64 {
    let searches = arguments.searches + arguments.low_latency_searches;
    STEADY_WITHIN.as_secs_f64() + SEARCH_SECONDS * searches as f64
}

/// Kafka has two warm-ups.
pub(super) fn expected_kafka_seconds(arguments: CapacityArguments) -> f64 {
    let searches = arguments.searches + arguments.low_latency_searches;
    2.0 * KAFKA_STEADY_WITHIN.as_secs_f64() + KAFKA_SEARCH_SECONDS * searches as f64
}

/// Measures Millrace, or else that Apache Kafka.
pub(super) fn measure(
    site: &Site<'_>,
    layout: Layout,
    scale: f64,
    arguments: CapacityArguments,
    kafka: Option<&Kafka>,
) -> Result<Measured> {
    let mut cluster = Cluster::start_with(site, layout, kafka, settings(BROKER_SETTINGS))?;
    let mut workload = shortened(&workload(site, layout, kafka)?, scale);
    workload.subscriptions_per_topic = u32::try_from(arguments.subscriptions)?;
    // Kafka syncs a segment when it rolls, so each of its runs gets a new topic.
    let options = RunOptions {
        keep_topics: kafka.is_none(),
        ..cluster.options()
    };
    let Estimate { rate, mut caveats } =
        estimate(&mut cluster, &mut workload, &options, scale, kafka)?;
    if !cluster.confine_brokers()? {
        caveats.push("the broker and the generator shared cores".to_owned());
    }
    let confirm_seconds = (CONFIRM_SECONDS * scale).max(workload.duration().as_secs_f64());
    let mut searches = Vec::new();
    // Each search starts at the result of the one before. The results are returned in ascending order.
    let mut repeat_search = |count: usize, p99_ms: u32, mut from: f64| {
        let mut results = Vec::new();
        for _ in 0..count {
            disk_pauses::wait_until_over(&site.directory, scale, site.interrupted)?;
            let found = search_from(
                &mut cluster,
                &workload,
                &options,
                p99_ms,
                from,
                confirm_seconds,
            )?;
            let capacity = capacity_of(&found)?;
            if capacity.rate > 0.0 {
                from = capacity.rate;
            }
            results.push(capacity);
            searches
                .extend(Report::of_search(&found).map(|report| SearchReport { p99_ms, report }));
        }
        results.sort_by(|one, other| one.rate.total_cmp(&other.rate));
        anyhow::Ok(results)
    };
    let results = repeat_search(arguments.searches, P99_MS, rate)?;
    let capacity = median(&results);
    if capacity.rate == 0.0 {
        bail!(no_rate(P99_MS));
    }
    if capacity.limit == limit::GENERATOR {
        caveats.push("the generator was the limit: see --threads".to_owned());
    }
    let low_latency_from = capacity.rate * LOW_LATENCY_SHARE;
    let low_latency_results =
        repeat_search(arguments.low_latency_searches, LOW_P99_MS, low_latency_from)?;
    let low_latency_rate = median(&low_latency_results).rate;
    caveats.extend((low_latency_rate == 0.0).then(|| no_rate(LOW_P99_MS)));
    Ok(Measured {
        values: vec![
            capacity.rate,
            capacity.records_per_cpu_second,
            low_latency_rate,
        ],
        limit: Some(capacity.limit),
        conditions: format!(
            "keyed JSON in full lz4 batches, acks=all, {}; each result was held for \
             {confirm_seconds:.0} s; {} for {P99_MS} ms, and {} for {LOW_P99_MS} ms; the producers' \
             p50 at the capacity was {:.1} ms; CPU time includes the kernel's threads",
            counted(arguments.subscriptions, "consumer group"),
            describe(&results),
            describe(&low_latency_results),
            capacity.p50_ms
        ),
        caveats,
        searches,
    })
}

/// Warms the broker up, and estimates its capacity from its rate at full speed.
fn estimate(
    cluster: &mut Cluster<'_>,
    workload: &mut Workload,
    options: &RunOptions,
    scale: f64,
    kafka: Option<&Kafka>,
) -> Result<Estimate> {
    let steady_within = kafka
        .map_or(STEADY_WITHIN, |_| KAFKA_STEADY_WITHIN)
        .mul_f64(scale);
    let mut warm = warm_up(cluster, workload, options, steady_within)?;
    let rate = warm.records_rate() * FIRST_SHARE;
    if kafka.is_some() {
        // A fixed rate has smaller requests, so the compiler gets other code.
        let mut at_fixed_rate = Workload {
            arrivals: Arrivals::Fixed,
            producer_rate: rate * LOW_LATENCY_SHARE,
            ..workload.clone()
        };
        warm = warm_up(cluster, &mut at_fixed_rate, options, steady_within)?;
    }
    let mut caveats = warm.warnings;
    caveats.retain(|warning| warning == runner::NOT_STEADY);
    Ok(Estimate { rate, caveats })
}

/// Of an even number of ascending results, it is the lower of the two in the middle.
fn median(results: &[Capacity]) -> &Capacity {
    &results[(results.len() - 1) / 2]
}

fn describe(results: &[Capacity]) -> String {
    let [lowest, .., highest] = results else {
        return "one search".to_owned();
    };
    format!(
        "median of {} searches ({} to {})",
        results.len(),
        grouped(lowest.rate),
        grouped(highest.rate)
    )
}

fn no_rate(p99_ms: u32) -> String {
    format!("no rate was held with a p99 of {p99_ms} ms")
}

fn settings<const N: usize>(pairs: [(&str, &str); N]) -> Settings {
    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

/// The production load with one replica, and a retention that fits the disk.
fn workload(site: &Site<'_>, layout: Layout, kafka: Option<&Kafka>) -> Result<Workload> {
    let preset = production::workload(layout.busy_threads(), false)?;
    let segments = u64::from(preset.partitions_per_topic) * SPACE_IN_SEGMENTS;
    let bytes = (site.usable_bytes() / segments).clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX);
    let segment_bytes = (bytes * kafka.map_or(1, |_| KAFKA_SEGMENT_FACTOR)).min(SEGMENT_BYTES_MAX);
    Ok(Workload {
        replication_factor: Some(1),
        topic_config: settings([
            ("segment.bytes", &segment_bytes.to_string()),
            ("retention.bytes", &bytes.to_string()),
        ]),
        warmup_duration_minutes: SETTLE_SECONDS / 60.0,
        test_duration_minutes: HOLD_SECONDS / 60.0,
        ..preset
    })
}

/// Runs until the load is steady. If its topic is kept, the workload then names it.
fn warm_up(
    cluster: &mut Cluster<'_>,
    workload: &mut Workload,
    options: &RunOptions,
    steady_within: Duration,
) -> Result<Outcome> {
    let options = RunOptions {
        until_steady: Some(steady_within),
        ..options.clone()
    };
    let (setup, target, created) = setup::prepare(workload, &options)?;
    if options.keep_topics {
        workload.existing_topics.clone_from(&created.names);
    }
    let outcome = supervised(cluster, |stop| {
        runner::run(setup, target, &options, &mut Live::silent(), stop)
    })?;
    load::check(&outcome)?;
    Ok(outcome)
}

fn search_from(
    cluster: &mut Cluster<'_>,
    workload: &Workload,
    options: &RunOptions,
    p99_ms: u32,
    from: f64,
    confirm_seconds: f64,
) -> Result<SearchResult> {
    let plan = SearchPlan {
        slo: &format!("p99<{p99_ms}ms,e2e.p99<{p99_ms}ms,errors=0").parse()?,
        from,
        factor: FIRST_FACTOR,
        hold_minutes: workload.test_duration_minutes,
        settle_minutes: workload.warmup_duration_minutes,
        confirm_minutes: Some(confirm_seconds / 60.0),
    };
    let found = supervised(cluster, |stop| {
        search(workload, options, &plan, &mut Live::silent(), stop)
    })?;
    let mut steps = found.steps.iter();
    if let Some(violation) = steps.find_map(|step| step.outcome.violations().pop()) {
        bail!(violation);
    }
    Ok(found)
}

fn capacity_of(found: &SearchResult) -> Result<Capacity> {
    let Some(best) = found.best.map(|index| &found.steps[index]) else {
        return Ok(Capacity::default());
    };
    let outcome = &best.outcome;
    let cpu_seconds = broker_cpu_seconds(outcome)? + outcome.utilization.kernel_cpu_seconds;
    Ok(Capacity {
        rate: best.offered,
        records_per_cpu_second: outcome.records() as f64 / cpu_seconds,
        p50_ms: outcome.series.response.at(0.5) as f64 / 1000.0,
        limit: found.limit(),
    })
}

/// Runs a load that fails if it is stopped early.
fn supervised<T>(
    cluster: &mut Cluster<'_>,
    run: impl FnOnce(&AtomicBool) -> Result<T, setup::SetupError>,
) -> Result<T> {
    let (result, was_stopped) = load::supervised(cluster, None, |stop| {
        Ok((run(stop)?, stop.load(Ordering::Relaxed)))
    })?;
    if was_stopped {
        bail!("too little disk space: choose another disk with --data DIR");
    }
    Ok(result)
}
