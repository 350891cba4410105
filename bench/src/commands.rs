//! Runs each command, prints its result and chooses the exit code. Shell.

use std::io::{self, Write};
use std::net::TcpListener;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::anyhow;

use crate::arguments::{
    Command, CompareArguments, DEFAULT_SLO, PayloadsArguments, RunArguments, SearchArguments,
    SelfTestArguments, TargetArguments, WorkerArguments,
};
use crate::compare::{self, Limits};
use crate::interrupt::interruption;
use crate::load::results::Results;
use crate::local::{disk_pauses, headline, scale};
use crate::measure::interval::Series;
use crate::remote::secret::Secret;
use crate::remote::worker::Worker;
use crate::report::json::Report;
use crate::report::workers::Measured;
use crate::report::{files, text};
use crate::run::live::Live;
use crate::run::options::RunOptions;
use crate::run::outcome::{Ended, Outcome};
use crate::run::search::{self, SearchPlan};
use crate::run::search_rule;
use crate::run::{INTERRUPTED, run_once, verify};
use crate::self_test;
use crate::workload::{Settings, Workload, client_config, payloads, presets};

/// The default workload of `verify`.
const VERIFICATION: &str = "
name: verify
partitionsPerTopic: 8
producersPerTopic: 4
subscriptionsPerTopic: 1
consumerPerSubscription: 3
groups: true
producerRate: 20000
messageSizes: uniform 30..2000
testDurationMinutes: 0.25
consumerConfig: {auto.commit.interval.ms: '500'}
";

#[derive(Debug)]
pub(crate) enum Failure {
    Usage(anyhow::Error),
    Other(anyhow::Error),
}

impl<E: Into<anyhow::Error>> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::Other(error.into())
    }
}

pub(crate) fn execute(command: Command) -> Result<ExitCode, Failure> {
    match command {
        Command::Quick(target) => quick(&target),
        Command::Run(arguments) => run(&arguments),
        Command::Search(arguments) => search(&arguments),
        Command::Verify(arguments) => verify(&arguments),
        Command::Worker(arguments) => worker(&arguments),
        Command::Payloads(arguments) => print_payloads(&arguments),
        Command::Headline(arguments) => Ok(headline::run(&arguments, &*interruption()?)?),
        Command::Scale(arguments) => Ok(scale::run(&arguments, &*interruption()?)?),
        Command::WaitForDisk(arguments) => {
            Ok(disk_pauses::run(&arguments.data, &*interruption()?)?)
        }
        Command::List => list(),
        Command::Show(arguments) => {
            let workload = presets::find(&arguments.name, arguments.full);
            print(&workload.map_err(Failure::Usage)?.to_yaml())?;
            Ok(ExitCode::SUCCESS)
        }
        Command::SelfTest(arguments) => self_test(&arguments),
        Command::Compare(arguments) => compare(&arguments),
    }
}

fn print(text: &str) -> io::Result<()> {
    io::stdout().write_all(text.as_bytes())
}

fn list() -> Result<ExitCode, Failure> {
    let lines = presets::list().map(|(name, about)| format!("{name:<28}{about}\n"));
    print(&lines.collect::<String>())?;
    Ok(ExitCode::SUCCESS)
}

fn quick(target: &TargetArguments) -> Result<ExitCode, Failure> {
    let config = target.security.read()?;
    let mut workload = presets::find("quick", false)?;
    client_config::apply_known(&config.properties, &mut workload);
    let options = target.options(&config, None)?;
    run_one(&workload, &options)
}

fn run(arguments: &RunArguments) -> Result<ExitCode, Failure> {
    let (workload, options) = resolve(arguments, Workload::default())?;
    let wants_highest_rate =
        workload.producer_rate == 0.0 && !workload.is_closed() && workload.producers() > 0;
    if wants_highest_rate {
        arguments.load.check_for_search().map_err(|error| {
            Failure::Usage(anyhow!(
                "{error}, which a load without a rate starts; add --rate or --closed"
            ))
        })?;
        let slo = DEFAULT_SLO.parse()?;
        let plan = SearchPlan {
            slo: &slo,
            from: 5000.0,
            factor: search_rule::FACTOR,
            hold_minutes: 5.0 / 60.0,
            settle_minutes: 2.0 / 60.0,
            confirm_minutes: None,
        };
        return search_with(&workload, &options, &plan);
    }
    run_one(&workload, &options)
}

/// The workload and the run's options.
fn resolve(arguments: &RunArguments, base: Workload) -> Result<(Workload, RunOptions), Failure> {
    let config = arguments.target.security.read()?;
    let read = arguments.load.workload(base, &config.properties);
    let (mut workload, bootstrap) = read.map_err(Failure::Usage)?;
    payloads::load(&mut workload)?;
    Ok((workload, arguments.target.options(&config, bootstrap)?))
}

fn run_one(workload: &Workload, options: &RunOptions) -> Result<ExitCode, Failure> {
    let (interrupted, mut live) = begin(options)?;
    let outcome = run_once(workload, options, &mut live, &interrupted)?;
    let report = Report::new(&outcome);
    print_result(options, &report, &outcome.series, &text::of_run(&outcome))?;
    Ok(code_of(&outcome, &outcome.complaints()))
}

/// Checks and sets up what a run needs before the load starts, including the report directory.
fn begin(options: &RunOptions) -> Result<(Arc<AtomicBool>, Live), Failure> {
    if let Some(directory) = &options.report {
        files::prepare(directory)?;
    }
    Ok((interruption()?, Live::new(options.quiet || options.json)))
}

/// Prints the result, and writes the report where one is wanted.
fn print_result(
    options: &RunOptions,
    report: &Report,
    series: &Series,
    text: &str,
) -> Result<(), Failure> {
    if options.json {
        print(&(report.to_text() + "\n"))?;
    } else {
        print(text)?;
    }
    if let Some(directory) = &options.report {
        files::write(directory, report, series)?;
        let page = directory.join("report.html");
        drop(writeln!(io::stderr(), "report: {}", page.display()));
    }
    Ok(())
}

fn code_of(outcome: &Outcome, complaints: &[String]) -> ExitCode {
    if outcome.ended == Ended::Interrupted {
        ExitCode::from(INTERRUPTED)
    } else if complaints.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn search(arguments: &SearchArguments) -> Result<ExitCode, Failure> {
    arguments.run.load.check_for_search().map_err(|error| {
        Failure::Usage(anyhow!(
            "{error}; its steps are set by --from, --settle, --hold and --confirm"
        ))
    })?;
    let (workload, options) = resolve(&arguments.run, Workload::default())?;
    let plan = SearchPlan {
        slo: &arguments.slo,
        from: arguments.from,
        factor: 1.0 + f64::from(arguments.first_step) / 100.0,
        hold_minutes: arguments.hold.as_secs_f64() / 60.0,
        settle_minutes: arguments.settle.as_secs_f64() / 60.0,
        confirm_minutes: arguments.confirm.map(|time| time.as_secs_f64() / 60.0),
    };
    search_with(&workload, &options, &plan)
}

fn search_with(
    workload: &Workload,
    options: &RunOptions,
    plan: &SearchPlan<'_>,
) -> Result<ExitCode, Failure> {
    let (interrupted, mut live) = begin(options)?;
    let found = search::search(workload, options, plan, &mut live, &interrupted)?;
    let shown = found.steps.get(found.best.unwrap_or(0));
    if let (Some(report), Some(step)) = (Report::of_search(&found), shown) {
        print_result(
            options,
            &report,
            &step.outcome.series,
            &text::of_search(&found),
        )?;
    }
    if interrupted.load(Ordering::Relaxed) {
        return Ok(ExitCode::from(INTERRUPTED));
    }
    let mut steps = found.steps.iter().map(|step| &step.outcome);
    let has_failed = steps.any(|outcome| {
        let is_violated = outcome.ended == Ended::Completed && !outcome.violations().is_empty();
        is_violated || outcome.ended == Ended::Incomplete
    });
    Ok(if found.best.is_some() && !has_failed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn verify(arguments: &RunArguments) -> Result<ExitCode, Failure> {
    let base = Workload::parse(VERIFICATION)?;
    let (workload, options) = resolve(arguments, base)?;
    let (interrupted, mut live) = begin(&options)?;
    let verified = verify::verify(&workload, &options, &mut live, &interrupted)?;
    let report = Report {
        complaints: verified.complaints(),
        ..Report::new(&verified.first)
    };
    let text = text::of_verification(&verified);
    print_result(&options, &report, &verified.first.series, &text)?;
    Ok(code_of(&verified.first, &verified.complaints()))
}

fn worker(arguments: &WorkerArguments) -> Result<ExitCode, Failure> {
    let secret = Secret::read(&arguments.secret_file)?;
    let config = arguments.security.read()?;
    let listener = TcpListener::bind(&arguments.listen)
        .map_err(|error| anyhow!("--listen {}: {error}", arguments.listen))?;
    print(&format!("listening on {}\n", listener.local_addr()?))?;
    let json = arguments.json;
    let print_part = move |results: &Results| {
        let counts = results.counts;
        let line = if json {
            serde_json::to_string(&Measured::new(counts, &results.series)).unwrap_or_default()
        } else {
            format!(
                "{} records acknowledged, {} received",
                counts.acked, counts.received
            )
        };
        // The coordinator has the results, so a closed standard output is not a failure.
        drop(print(&(line + "\n")));
    };
    Worker::new(secret, config.security, Box::new(print_part)).serve(&listener)
}

fn print_payloads(arguments: &PayloadsArguments) -> Result<ExitCode, Failure> {
    let read = arguments
        .load
        .workload(Workload::default(), &Settings::new());
    let (mut workload, _) = read.map_err(Failure::Usage)?;
    payloads::load(&mut workload)?;
    let mut out = io::BufWriter::new(io::stdout().lock());
    let written = crate::load::write_payloads(&workload, arguments.count, &mut out);
    match written.and_then(|()| out.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        Ok(()) | Err(_) => Ok(ExitCode::SUCCESS),
    }
}

fn self_test(arguments: &SelfTestArguments) -> Result<ExitCode, Failure> {
    let interrupted = interruption()?;
    let mut live = Live::new(true);
    let lines = self_test::run(arguments.hold, arguments.stall, &mut live, &interrupted)?;
    let text: String = lines.iter().map(|line| line.to_text() + "\n").collect();
    let json = serde_json::to_string_pretty(&lines)? + "\n";
    print(if arguments.json { &json } else { &text })?;
    let passed = lines.iter().all(|line| line.passed);
    Ok(if passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

fn compare(arguments: &CompareArguments) -> Result<ExitCode, Failure> {
    let limits: Limits = match &arguments.fail_if {
        Some(text) => text.parse().map_err(Failure::Usage)?,
        None => Limits::default(),
    };
    let comparison = compare::compare(compare::read(&arguments.reports)?);
    if let Some(path) = &arguments.html {
        std::fs::write(path, compare::html(&comparison))?;
    }
    print(&if arguments.markdown {
        compare::markdown(&comparison)
    } else {
        compare::text(&comparison)
    })?;
    let exceeded = limits.exceeded(&comparison);
    for limit in &exceeded {
        drop(writeln!(io::stderr(), "millrace-bench: {limit}"));
    }
    Ok(if exceeded.is_empty() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
