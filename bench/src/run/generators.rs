//! The processes that generate the load of a run: this one, or the workers. Shell.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver};
use std::thread::JoinHandle;

use anyhow::Result;

use super::options::RunOptions;
use super::outcome::WorkerPart;
use super::setup::SetupError;
use crate::load::generator;
use crate::load::plan::{self, Control, Setup};
use crate::load::results::Results;
use crate::load::thread::Message;
use crate::remote::coordinator::Running;

/// The index of a generator, and its message or the reason why it was lost.
pub(super) type Event = (usize, Result<Message>);

#[derive(Debug)]
enum Process {
    Local(JoinHandle<()>),
    Worker { address: String, running: Running },
}

#[derive(Debug)]
pub(super) struct Generator {
    process: Process,
    pub(super) threads: usize,
    pub(super) is_ready: bool,
    pub(super) producers_done: bool,
    /// The results, or the reason why there will be none.
    pub(super) end: Option<Result<Results>>,
}

impl Generator {
    fn new(threads: usize, process: Process) -> Self {
        Self {
            process,
            threads,
            is_ready: false,
            producers_done: false,
            end: None,
        }
    }

    /// The largest possible error of its clock against the coordinator's, in nanoseconds.
    pub(super) fn clock_error(&self) -> u64 {
        match &self.process {
            Process::Local(_) => 0,
            Process::Worker { running, .. } => running.clock_error(),
        }
    }

    /// Prefixes a text with the worker that it is about.
    pub(super) fn label(&self, text: &str) -> String {
        match &self.process {
            Process::Local(_) => text.to_owned(),
            Process::Worker { address, .. } => format!("worker {address}: {text}"),
        }
    }
}

/// Starts the generators. They connect to the brokers and wait for `control` to begin the run.
pub(super) fn start(
    setup: &Arc<Setup>,
    control: &Arc<Control>,
    options: &RunOptions,
) -> Result<(Vec<Generator>, Receiver<Event>), SetupError> {
    // Sending an event fails only if the run has ended.
    let (out, events) = mpsc::channel();
    let threads_for = |cores, processes| {
        let default = || plan::default_threads(setup, cores, processes);
        options.threads.unwrap_or_else(default)
    };
    let Some(workers) = &options.workers else {
        let threads = threads_for(generator::cores(), 1);
        let shares = plan::shares(setup, threads);
        let send = move |message| drop(out.send((0, Ok(message))));
        let thread = generator::start(shares, setup, control, send);
        return Ok((
            vec![Generator::new(threads, Process::Local(thread))],
            events,
        ));
    };
    let reserved = workers.reserve(&options.connector);
    let reserved = reserved.map_err(|why| SetupError::Generator(why.to_string()))?;
    let fewest_cores = reserved.iter().map(|worker| worker.cores).min();
    let threads = threads_for(fewest_cores.unwrap_or(1), reserved.len());
    let mut generators = Vec::new();
    for (index, (worker, address)) in reserved.into_iter().zip(&workers.addresses).enumerate() {
        let out = out.clone();
        let deliver = move |message| drop(out.send((index, message)));
        let position = (index, workers.addresses.len());
        generators.push(Generator::new(
            threads,
            Process::Worker {
                address: address.clone(),
                running: worker.start(position, threads, setup, control, deliver),
            },
        ));
    }
    Ok((generators, events))
}

/// Merges the results of generators that have all ended. Also returns the part of each worker.
pub(super) fn finish(generators: Vec<Generator>) -> (Results, Vec<WorkerPart>) {
    let mut total = Results::default();
    let mut parts = Vec::new();
    for generator in generators {
        let (results, lost) = match generator.end {
            Some(Ok(results)) => (results, None),
            Some(Err(why)) => (Results::default(), Some(why.to_string())),
            None => (Results::default(), Some("it sent no results".to_owned())),
        };
        match generator.process {
            Process::Local(thread) => drop(thread.join()),
            Process::Worker { address, running } => parts.push(WorkerPart {
                address,
                threads: generator.threads,
                lost,
                clock_error: running.clock_error(),
                counts: results.counts,
                series: results.series.clone(),
                cost: results.cost,
            }),
        }
        total.add(results);
    }
    (total, parts)
}
