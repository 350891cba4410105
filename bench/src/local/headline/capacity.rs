//! Measures the capacity of one broker: the highest rate that is produced and consumed within an
//! SLO, in a steady state and on cores of its own. Shell.

use std::fs::File;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};

use super::results::Measured;
use crate::local::cluster::Cluster;
use crate::local::figures::{broker_cpu_seconds, grouped, shortened};
use crate::local::kafka::Kafka;
use crate::local::layout::Layout;
use crate::local::site::Site;
use crate::local::time::sleep;
use crate::local::{load, production};
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::run::outcome::Outcome;
use crate::run::search::{SearchPlan, search};
use crate::run::{limit, runner, setup};
use crate::workload::{Settings, Workload};

const SLO: &str = "p99<100ms,e2e.p99<100ms,errors=0";
const SEARCHES: usize = 5;
/// Each search starts at the result of the one before, and the first at this share of full speed.
const FIRST_SHARE: f64 = 0.85;
const FIRST_FACTOR: f64 = 1.12;
const SETTLE_SECONDS: f64 = 1.0;
const HOLD_SECONDS: f64 = 4.0;
/// The least time for Kafka's compiler.
const KAFKA_WARM_UP_SECONDS: f64 = 60.0;
const STEADY_WITHIN: Duration = Duration::from_secs(60);
/// Left alone, the kernel writes nothing for 30 s, and Kafka's writeback would miss most steps.
const WRITEBACK_INTERVAL: Duration = Duration::from_secs(2);
/// Retention keeps up to two segments of a partition. The rest is for preallocation and delays.
const SPACE_IN_SEGMENTS: u64 = 8;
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

/// The result of one search.
struct Capacity {
    rate: f64,
    records_per_cpu_second: f64,
    limit: &'static str,
}

/// Measures Millrace, or else that Apache Kafka.
pub(super) fn measure(
    site: &Site<'_>,
    layout: Layout,
    scale: f64,
    kafka: Option<&Kafka>,
) -> Result<Measured> {
    let mut cluster = Cluster::start_with(site, layout, kafka, settings(BROKER_SETTINGS))?;
    let directory = File::open(&site.directory)?;
    let mut workload = shortened(&workload(site, layout)?, scale);
    let warm_up_seconds = kafka.map_or(0.0, |_| KAFKA_WARM_UP_SECONDS * scale);
    let mut writeback = Ok(());
    let write_back = || {
        sleep(WRITEBACK_INTERVAL);
        if kafka.is_some() {
            writeback = rustix::fs::syncfs(&directory);
        }
        kafka.is_none() || writeback.is_err()
    };
    let (mut found, mut caveats) = load::watched(write_back, |_| {
        let warm = warm_up(&mut cluster, &mut workload, warm_up_seconds, scale)?;
        let mut caveats = warm.warnings.clone();
        caveats.retain(|warning| warning == runner::NOT_STEADY);
        if !cluster.confine_brokers()? {
            caveats.push("the broker and the generator shared cores".to_owned());
        }
        let mut found: Vec<Capacity> = Vec::new();
        let estimate = warm.records_rate() * FIRST_SHARE;
        for _ in 0..SEARCHES {
            let from = found.last().map_or(estimate, |last| last.rate);
            found.push(search_from(&mut cluster, &workload, from)?);
        }
        anyhow::Ok((found, caveats))
    })?;
    writeback.map_err(|error| anyhow!("cannot write back Apache Kafka's page cache: {error}"))?;
    found.sort_by(|one, other| one.rate.total_cmp(&other.rate));
    let median = &found[SEARCHES / 2];
    if median.limit == limit::GENERATOR {
        caveats.push("the generator was the limit: see --threads".to_owned());
    }
    Ok(Measured {
        values: vec![median.rate, median.records_per_cpu_second],
        limit: Some(median.limit),
        conditions: format!(
            "keyed JSON in full lz4 batches, acks=all, a consumer group, {SLO}; median of \
             {SEARCHES} searches ({} to {}); CPU time includes the kernel's threads",
            grouped(found[0].rate),
            grouped(found[SEARCHES - 1].rate)
        ),
        caveats,
    })
}

fn settings<const N: usize>(pairs: [(&str, &str); N]) -> Settings {
    pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into()
}

/// The production load with one replica, and a retention that fits the disk.
fn workload(site: &Site<'_>, layout: Layout) -> Result<Workload> {
    let preset = production::workload(layout.busy_threads(), false)?;
    let segments = u64::from(preset.partitions_per_topic) * SPACE_IN_SEGMENTS;
    let bytes = (site.usable_bytes() / segments).clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX);
    let bytes = bytes.to_string();
    Ok(Workload {
        replication_factor: Some(1),
        topic_config: settings([("segment.bytes", &bytes), ("retention.bytes", &bytes)]),
        warmup_duration_minutes: SETTLE_SECONDS / 60.0,
        test_duration_minutes: HOLD_SECONDS / 60.0,
        ..preset
    })
}

/// Runs at full speed until the load is steady. The workload then names the topic that this created.
fn warm_up(
    cluster: &mut Cluster<'_>,
    workload: &mut Workload,
    seconds_min: f64,
    scale: f64,
) -> Result<Outcome> {
    let options = RunOptions {
        until_steady: Some(STEADY_WITHIN.mul_f64(scale)),
        ..cluster.options()
    };
    let (mut setup, target, created) = setup::prepare(workload, &options)?;
    workload.existing_topics.clone_from(&created.names);
    setup.workload.warmup_duration_minutes = seconds_min / 60.0;
    let outcome = supervised(cluster, |stop| {
        runner::run(setup, target, &options, &mut Live::silent(), stop)
    })?;
    load::check(&outcome)?;
    Ok(outcome)
}

fn search_from(cluster: &mut Cluster<'_>, workload: &Workload, from: f64) -> Result<Capacity> {
    let plan = SearchPlan {
        slo: &SLO.parse()?,
        from,
        factor: FIRST_FACTOR,
        hold_minutes: workload.test_duration_minutes,
        settle_minutes: workload.warmup_duration_minutes,
    };
    let options = cluster.options();
    let found = supervised(cluster, |stop| {
        search(workload, &options, &plan, &mut Live::silent(), stop)
    })?;
    let mut steps = found.steps.iter();
    if let Some(violation) = steps.find_map(|step| step.outcome.violations().pop()) {
        bail!(violation);
    }
    let best = &found.steps[found.best.with_context(|| format!("no rate meets {SLO}"))?];
    let outcome = &best.outcome;
    let cpu_seconds = broker_cpu_seconds(outcome)? + outcome.utilization.kernel_cpu_seconds;
    Ok(Capacity {
        rate: best.offered,
        records_per_cpu_second: outcome.records() as f64 / cpu_seconds,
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
