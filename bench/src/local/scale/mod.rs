//! `scale`: runs one workload with more and more shards, each time on a new cluster. Shell.

mod html;
mod plan;
mod results;
mod text;

use std::fs;
use std::io::{self, Write};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;

use anyhow::{Result, anyhow};

use super::figures::grouped;
use super::layout::{Layout, counted};
use super::progress::Progress;
use super::site::Site;
use super::{load, production};
use crate::arguments::ScaleArguments;
use crate::report::files;
use crate::workload::{Settings, Workload, payloads};
use results::{Results, Sample};

/// The time to start a cluster, settle a consumer group and remove the data.
const OVERHEAD_SECONDS: f64 = 6.0;
/// A guess for a load that ends after a number of records.
const UNTIMED_SECONDS: f64 = 10.0;

pub(crate) fn run(arguments: &ScaleArguments, interrupted: &AtomicBool) -> Result<ExitCode> {
    let cores = host::cores::count() as usize;
    let default = production::workload(cores, arguments.load.full)?;
    let (mut workload, _) = arguments.load.workload(default, &Settings::new())?;
    payloads::load(&mut workload)?;
    let brokers = plan::adapt(&mut workload, arguments.brokers)?;
    let site = Site::open(&arguments.local, interrupted)?;
    if let Some(directory) = &arguments.report {
        files::prepare(directory)?;
    }
    let threads = arguments.local.threads;
    let layouts = plan::layouts(&workload, &arguments.shards, brokers, threads, cores);
    let estimates = vec![expected_seconds(&workload); layouts.len() * arguments.runs];
    let progress = Progress::new(estimates, arguments.local.quiet);
    let mut results = Results::new(site.machine.clone(), workload.clone(), arguments.runs);
    for (row, layout) in layouts.into_iter().enumerate() {
        let steps = row * arguments.runs..(row + 1) * arguments.runs;
        let samples = steps.map(|step| sample(&site, layout, &workload, &progress, step));
        let samples = samples.collect();
        if site.is_interrupted() {
            results.interrupted = true;
            break;
        }
        results.add(layout, samples);
    }
    super::print(&if arguments.local.json {
        super::to_json(&results)?
    } else {
        text::of(&results)
    })?;
    if let Some(directory) = &arguments.report {
        write_report(directory, &results)?;
    }
    Ok(super::exit_code(results.interrupted, results.has_failed()))
}

fn sample(
    site: &Site<'_>,
    layout: Layout,
    workload: &Workload,
    progress: &Progress,
    step: usize,
) -> Result<Sample> {
    let title = counted(layout.shards, "shard");
    let outcome = progress.during(step, &title, || load::measure(site, layout, workload));
    let sample = outcome.and_then(|outcome| Sample::new(&outcome, workload, layout));
    progress.say(&match &sample {
        Ok(sample) => format!("{title}: {} records/s", grouped(sample.records_per_second)),
        Err(_) if site.is_interrupted() => format!("{title}: interrupted"),
        Err(_) => format!("{title}: failed"),
    });
    sample
}

fn expected_seconds(workload: &Workload) -> f64 {
    let measured = match workload.records {
        Some(_) => UNTIMED_SECONDS,
        None => workload.duration().as_secs_f64(),
    };
    workload.warm_up().as_secs_f64() + measured + OVERHEAD_SECONDS
}

fn write_report(directory: &Path, results: &Results) -> Result<()> {
    let page = directory.join("scale.html");
    let json = directory.join("scale.json");
    for (path, content) in [
        (&json, super::to_json(results)?),
        (&page, html::page(results)),
    ] {
        fs::write(path, content).map_err(|error| anyhow!("{}: {error}", path.display()))?;
    }
    drop(writeln!(io::stderr(), "report: {}", page.display()));
    Ok(())
}
