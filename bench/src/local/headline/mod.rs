//! `headline`: measures the headline figures of `bench/RESULTS.md` on this machine. Shell.

mod capacity;
mod connections;
mod loads;
mod published;
mod recovery;
mod results;

use std::process::ExitCode;
use std::sync::atomic::AtomicBool;

use anyhow::Result;
use clap::ValueEnum as _;

use super::disk_pauses;
use super::kafka::Kafka;
use super::layout::{self, Layout};
use super::progress::Progress;
use super::site::Site;
use crate::arguments::{HeadlineArguments, Step};
use results::{Measured, Results};

/// The time to start and remove a cluster, which `--scale` does not shorten.
const OVERHEAD_SECONDS: f64 = 2.0;
/// The fewest producers of any step. More generator threads than that would be idle.
const PRODUCERS_MIN: usize = 8;
const PRODUCTION_BROKERS: usize = 3;

pub(crate) fn run(arguments: &HeadlineArguments, interrupted: &AtomicBool) -> Result<ExitCode> {
    let kafka = arguments.kafka.as_deref().map(Kafka::find).transpose()?;
    let site = Site::open(&arguments.local, interrupted)?;
    let mut steps = Step::value_variants().to_vec();
    steps.retain(|step| {
        let is_compared = kafka.is_some() && *step == Step::Capacity;
        is_compared || arguments.only.is_empty() || arguments.only.contains(step)
    });
    let estimate =
        |step: &Step| expected_seconds(*step, arguments) * arguments.scale + OVERHEAD_SECONDS;
    let mut estimates: Vec<f64> = steps.iter().map(estimate).collect();
    let kafka_index = estimates.len();
    let kafka_seconds = capacity::expected_kafka_seconds(arguments.capacity) * arguments.scale;
    estimates.extend(kafka.as_ref().map(|_| kafka_seconds));
    let progress = Progress::new(estimates, arguments.local.quiet);
    let mut results = Results::new(site.machine.clone(), arguments.scale);
    for (index, step) in steps.into_iter().enumerate() {
        let layout = layout_of(step, arguments, site.cores.count);
        let measuring = || measure(step, &site, layout, arguments, None);
        let measured = progress.during(index, title(step), measuring);
        if site.is_interrupted() {
            results.interrupted = true;
            break;
        }
        for line in results.add(step, layout, measured) {
            progress.say(&line);
        }
    }
    if let Some(kafka) = kafka.filter(|_| !results.interrupted) {
        let layout = layout_of(Step::Capacity, arguments, site.cores.count);
        let measuring = || measure(Step::Capacity, &site, layout, arguments, Some(&kafka));
        let measured = progress.during(kafka_index, "capacity of Apache Kafka", measuring);
        results.interrupted = site.is_interrupted();
        results.add_kafka(kafka.version, layout, measured);
    }
    super::print(&if arguments.local.json {
        super::to_json(&results)?
    } else {
        results.to_text()
    })?;
    Ok(super::exit_code(results.interrupted, results.has_failed()))
}

fn measure(
    step: Step,
    site: &Site<'_>,
    layout: Layout,
    arguments: &HeadlineArguments,
    kafka: Option<&Kafka>,
) -> Result<Measured> {
    let scale = arguments.scale;
    let is_disk_idle = disk_pauses::wait_until_over(&site.directory, scale, site.interrupted)?;
    let mut measured = match step {
        Step::Small => loads::small(site, layout, scale),
        Step::Latency => loads::latency(site, layout, scale),
        Step::Recovery => recovery::measure(site, layout, scale),
        Step::Connections => connections::measure(site, layout, scale),
        Step::Production => loads::production(site, layout, scale),
        Step::Capacity => capacity::measure(site, layout, scale, arguments.capacity, kafka),
    }?;
    if !is_disk_idle {
        measured.caveats.push(disk_pauses::NOT_IDLE.to_owned());
    }
    Ok(measured)
}

/// The layout of the published figure, unless the options change it. A broker has its default of
/// one shard for each of its cores.
fn layout_of(step: Step, arguments: &HeadlineArguments, cores: usize) -> Layout {
    let (shards, threads) = (arguments.shards, arguments.local.threads);
    match step {
        Step::Small | Step::Latency | Step::Recovery => {
            let shards = shards.unwrap_or(cores);
            let affordable = Layout::new(1, shards, None, cores).generator_threads;
            let threads = threads.unwrap_or_else(|| affordable.min(shards).min(PRODUCERS_MIN));
            Layout::new(1, shards, Some(threads), cores)
        }
        Step::Connections => Layout::new(1, shards.unwrap_or(cores), Some(1), cores),
        Step::Capacity => Layout::new(1, shards.unwrap_or(1), threads, cores),
        Step::Production => {
            // A small machine is not divided.
            let share = layout::equal_share(cores, PRODUCTION_BROKERS);
            let default = if share >= 2 { share } else { cores };
            Layout::new(
                PRODUCTION_BROKERS,
                shards.unwrap_or(default),
                threads,
                cores,
            )
        }
    }
}

fn title(step: Step) -> &'static str {
    match step {
        Step::Small => "small records",
        Step::Latency => "latency at a fixed rate",
        Step::Recovery => "recovery after a kill",
        Step::Connections => "idle connections",
        Step::Production => "production load, 3 brokers",
        Step::Capacity => "capacity",
    }
}

fn expected_seconds(step: Step, arguments: &HeadlineArguments) -> f64 {
    match step {
        Step::Small | Step::Latency => 25.0,
        Step::Recovery => 85.0,
        Step::Production => 20.0,
        Step::Capacity => capacity::expected_seconds(arguments.capacity),
        Step::Connections => 3.0,
    }
}
