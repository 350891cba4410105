//! Coordinates a run: starts and stops the generators, collects their counters, and measures the
//! brokers. Shell, around the rules of `phases`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use runtime::clock;

use super::backlog::{Backlog, Lag};
use super::faults::Faults;
use super::generators::{self, Event, Generator};
use super::live::Live;
use super::options::RunOptions;
use super::outcome::{Ended, Outcome, Target, consumer_lag};
use super::phases::{Drain, Drained, Groups, Surplus};
use super::setup::SetupError;
use super::steady::is_steady;
use super::timeline::Point;
use crate::load::ledger::{DeliveryCheck, Produced};
use crate::load::plan::{self, Control, Reading, Setup, Share};
use crate::load::prepared;
use crate::load::thread::Message;
use crate::measure::brokers::BrokerMeter;
use crate::measure::interval::{INTERVAL_NANOS, Interval, PendingIntervals};
use crate::measure::now;

/// The delay between announcing the start time and the start, without workers and with them.
const LOCAL_LEAD_NANOS: u64 = 20_000_000;
const REMOTE_LEAD_NANOS: u64 = 300_000_000;
/// How long generators may take to connect, and to end.
const CONNECT_TIMEOUT_NANOS: u64 = 120_000_000_000;
const SHUTDOWN_TIMEOUT_NANOS: u64 = 60_000_000_000;

pub(crate) const NOT_STEADY: &str = "the rate or the brokers' memory was not level after the warm-up, or their JVM was still compiling";

/// The phase of a run.
#[derive(Debug)]
enum Phase {
    Connecting,
    Running,
    Draining(Drain),
    Ending,
}

#[derive(Debug)]
struct Runner<'a> {
    setup: Arc<Setup>,
    options: &'a RunOptions,
    control: Arc<Control>,
    live: &'a mut Live,
    interrupted: &'a AtomicBool,
    phase: Phase,
    groups: Groups,
    members: usize,
    surplus: Surplus,
    generators: Vec<Generator>,
    began: u64,
    phase_began: u64,
    ended: Ended,
    intervals: PendingIntervals,
    timeline: Vec<Point>,
    brokers: BrokerMeter<'a>,
    events: Vec<(f64, String)>,
    faults: Faults<'a>,
    warnings: Vec<String>,
    /// The warm-up goes on until the load is steady.
    awaits_steady_state: bool,
    backlog: Option<Backlog>,
}

/// Runs a load to its outcome.
pub(crate) fn run(
    setup: Setup,
    target: Target,
    options: &RunOptions,
    live: &mut Live,
    interrupted: &AtomicBool,
) -> Result<Outcome, SetupError> {
    run_expecting(setup, target, options, live, interrupted, Produced::new())
}

/// Like [`run`], but consumers must also receive the records that were acknowledged earlier.
pub(crate) fn run_expecting(
    mut setup: Setup,
    target: Target,
    options: &RunOptions,
    live: &mut Live,
    interrupted: &AtomicBool,
    expected: Produced,
) -> Result<Outcome, SetupError> {
    let mut warnings = Vec::new();
    setup.workload.prepared_batches &= setup.workload.producers() > 0;
    if setup.workload.prepared_batches
        && let Some(why) = prepared::obstacle(&setup)
    {
        setup.workload.prepared_batches = false;
        warnings.push(format!("batches were not prepared: {why}"));
    }
    let setup = Arc::new(setup);
    let control = Arc::new(Control::default());
    let mut groups = Groups::default();
    let mut members = 0;
    for consumer in plan::consumers(&setup) {
        if let Reading::Group(group) = consumer.reading {
            members += 1;
            groups.expect(group, setup.topics[consumer.topic].leaders.len());
        }
    }
    let began_ms = clock::now_ms();
    let (generators, events) = generators::start(&setup, &control, options)?;
    let mut runner = Runner {
        options,
        live,
        interrupted,
        phase: Phase::Connecting,
        groups,
        members,
        surplus: if setup.workload.abort_ratio > 0.0 {
            Surplus::Few
        } else {
            Surplus::None
        },
        generators,
        began: 0,
        phase_began: now(),
        ended: Ended::Completed,
        intervals: PendingIntervals::default(),
        timeline: Vec::new(),
        brokers: BrokerMeter::new(options.cost_sources()),
        events: Vec::new(),
        faults: Faults::new(&options.faults),
        warnings,
        awaits_steady_state: options.until_steady.is_some(),
        backlog: Backlog::of(&setup.workload),
        setup,
        control,
    };
    let result = runner.run(&events);
    runner.control.stop();
    runner.live.finish();
    result?;
    Ok(runner.outcome(target, began_ms, expected))
}

impl Runner<'_> {
    fn run(&mut self, events: &Receiver<Event>) -> Result<(), SetupError> {
        loop {
            match events.recv_timeout(self.control.until_next_poll(now())) {
                Ok((generator, Ok(message))) => self.handle_message(generator, message)?,
                Ok((generator, Err(why))) => self.handle_loss(generator, why)?,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    let why = "the load ended without results".to_owned();
                    return Err(SetupError::Generator(why));
                }
            }
            if self.poll()? {
                return Ok(());
            }
        }
    }

    fn handle_message(&mut self, index: usize, message: Message) -> Result<(), SetupError> {
        let generator = &mut self.generators[index];
        match message {
            Message::Ready => generator.is_ready = true,
            Message::Note(text) => {
                let text = generator.label(&text);
                self.note(text);
                self.surplus = self.surplus.max(Surplus::Few);
            }
            Message::Error(text) => {
                let text = generator.label(&format!("error: {text}"));
                self.note(text);
                self.surplus = Surplus::Unknown;
            }
            Message::Assigned {
                group,
                member,
                partitions,
            } => {
                if self.began > 0 {
                    self.surplus = self.surplus.max(Surplus::Few);
                }
                self.groups.assigned(group, member, partitions, now());
            }
            Message::Interval { number, interval } => self.add_interval(number, &interval),
            Message::ProducersDone => generator.producers_done = true,
            Message::Done(results) => generator.end = Some(Ok(*results)),
            Message::Failed(why) => return Err(SetupError::Generator(generator.label(&why))),
        }
        Ok(())
    }

    /// Ends the run, because without this worker the load is not the one that was requested.
    fn handle_loss(&mut self, index: usize, why: anyhow::Error) -> Result<(), SetupError> {
        let text = self.generators[index].label(&format!("lost: {why}"));
        if self.began == 0 {
            return Err(SetupError::Generator(text));
        }
        self.note(text);
        self.generators[index].end = Some(Err(why));
        self.ended = Ended::Incomplete;
        let now = now();
        self.close_measurement(now);
        self.control.stop();
        self.enter(Phase::Ending, now);
        Ok(())
    }

    fn note(&mut self, text: String) {
        self.live.note(&text);
        self.events.push((self.second(), text));
    }

    /// Advances the run's state machine. Returns true when the run is over.
    fn poll(&mut self) -> Result<bool, SetupError> {
        let now = now();
        if self.interrupted.load(Ordering::Relaxed) && self.ended == Ended::Completed {
            self.ended = Ended::Interrupted;
            self.live
                .note("interrupted: ending the load and writing what was measured");
            self.control.producers_stop.store(true, Ordering::Relaxed);
            if self.has_no_producers() || matches!(self.phase, Phase::Connecting) {
                self.control.consumers_stop.store(true, Ordering::Relaxed);
            }
        }
        if let Some(window) = self.control.window() {
            if now >= window.start {
                self.brokers.start();
            }
            if now >= window.end {
                self.brokers.stop();
            }
            for line in self.faults.start_due(self.second()) {
                self.note(line);
            }
        }
        if self.all(|generator| generator.end.is_some()) {
            if matches!(self.phase, Phase::Running) {
                self.check_produced(now);
            }
            self.close_measurement(now);
            return Ok(true);
        }
        match &mut self.phase {
            Phase::Connecting => self.check_connected(now)?,
            Phase::Running => self.check_produced(now),
            Phase::Draining(_) => self.check_drained(now),
            Phase::Ending => {
                if now.saturating_sub(self.phase_began) > SHUTDOWN_TIMEOUT_NANOS {
                    let why = "timed out waiting for the load to stop";
                    return Err(self.blame(|generator| generator.end.is_none(), why));
                }
            }
        }
        Ok(false)
    }

    fn all(&self, condition: impl Fn(&Generator) -> bool) -> bool {
        self.generators.iter().all(condition)
    }

    /// An error that names the first generator to which `is_late` applies.
    fn blame(&self, is_late: impl Fn(&&Generator) -> bool, why: &str) -> SetupError {
        let late = self.generators.iter().find(is_late);
        SetupError::Generator(late.map_or_else(|| why.to_owned(), |late| late.label(why)))
    }

    fn check_connected(&mut self, now: u64) -> Result<(), SetupError> {
        let is_ready = self.all(|generator| generator.is_ready);
        if !is_ready || !self.groups.are_settled(self.members, now) {
            if now.saturating_sub(self.phase_began) > CONNECT_TIMEOUT_NANOS {
                let why = "timed out waiting for the connections, or for a group to rebalance";
                return Err(self.blame(|generator| !generator.is_ready, why));
            }
            return Ok(());
        }
        let workload = &self.setup.workload;
        self.began = now + self.lead_nanos();
        let extension = self.options.until_steady.unwrap_or_default();
        let warm_up = workload.warm_up().saturating_add(extension);
        self.measure_from(self.began.saturating_add(nanos(warm_up)));
        // Consumers are held back until the backlog is written or, without producers, the run starts.
        let begins_with_backlog = workload.consumer_backlog_size_gb > 0.0 && self.backlog.is_none();
        let waits = begins_with_backlog || self.has_no_producers();
        self.control.released.store(!waits, Ordering::Relaxed);
        self.control.begin.store(self.began, Ordering::Release);
        self.brokers.interval();
        self.enter(Phase::Running, now);
        Ok(())
    }

    fn lead_nanos(&self) -> u64 {
        match self.options.workers {
            Some(_) => REMOTE_LEAD_NANOS,
            None => LOCAL_LEAD_NANOS,
        }
    }

    fn measure_from(&self, from: u64) {
        let workload = &self.setup.workload;
        let until = match workload.records {
            Some(_) => u64::MAX,
            None if self.setup.stop_at_ends || self.backlog.is_some() => u64::MAX,
            None => from.saturating_add(nanos(workload.duration())),
        };
        self.control.measure_from.store(from, Ordering::Relaxed);
        self.control.measure_until.store(until, Ordering::Relaxed);
    }

    fn end_warm_up_if_steady(&mut self) {
        let from = now() + self.lead_nanos();
        let earliest = self
            .began
            .saturating_add(nanos(self.setup.workload.warm_up()));
        let latest = self.control.measure_from.load(Ordering::Relaxed);
        let is_waiting = self.awaits_steady_state && matches!(self.phase, Phase::Running);
        if is_waiting && (earliest..latest).contains(&from) && is_steady(&self.timeline) {
            self.awaits_steady_state = false;
            self.measure_from(from);
            self.note("the load is steady; the measurement begins".to_owned());
        }
    }

    fn advance_backlog(&mut self, backlog: Backlog, now: u64) {
        let (control, workload) = (&self.control, &self.setup.workload);
        if now < control.measure_from.load(Ordering::Relaxed) {
            return;
        }
        let [produced, bytes, received] =
            [&control.expected, &control.acked_bytes, &control.received]
                .map(|count| count.load(Ordering::Relaxed) as f64);
        let expected = produced * f64::from(workload.subscriptions_per_topic);
        let lag = Lag {
            records: expected - received,
            record_bytes: bytes / produced.max(1.0),
            records_per_second: expected / self.second(),
        };
        let Some((next, note)) = backlog.next(workload, lag) else {
            return;
        };
        control
            .released
            .store(next != Backlog::Building, Ordering::Relaxed);
        if next == Backlog::Drained {
            let until = now.saturating_add(nanos(workload.duration()));
            control.measure_until.store(until, Ordering::Relaxed);
        } else if next == Backlog::Growing {
            control.producers_stop.store(true, Ordering::Relaxed);
            self.ended = Ended::NotDrained;
        }
        self.backlog = Some(next);
        self.note(note.to_owned());
    }

    fn release_consumers_if_due(&mut self, now: u64) {
        let workload = &self.setup.workload;
        let backlog = workload.consumer_backlog_size_gb * 1e9;
        let written = self.control.acked_bytes.load(Ordering::Relaxed) as f64;
        let begins = now >= self.began && written >= backlog;
        if begins && !self.control.released.swap(true, Ordering::Relaxed) {
            self.events
                .push((self.second(), "consumers begin".to_owned()));
        }
    }

    fn check_produced(&mut self, now: u64) {
        match self.backlog {
            Some(backlog) => self.advance_backlog(backlog, now),
            None => self.release_consumers_if_due(now),
        }
        let workload = &self.setup.workload;
        if self.has_no_producers() {
            let received = self.control.received.load(Ordering::Relaxed);
            let enough = workload.records.is_some_and(|records| received >= records);
            let is_time_up = now >= self.control.measure_until.load(Ordering::Relaxed);
            if enough || is_time_up || self.ended == Ended::Interrupted {
                self.close_measurement(now);
                self.control.consumers_stop.store(true, Ordering::Relaxed);
                self.enter(Phase::Ending, now);
            }
            return;
        }
        if self.all(|generator| generator.producers_done) {
            let until = self.control.measure_until.load(Ordering::Relaxed);
            // A worker's clock may be slightly ahead.
            let clock_errors = self.generators.iter().map(Generator::clock_error);
            let is_early = now.saturating_add(clock_errors.max().unwrap_or(0)) < until;
            if is_early && workload.records.is_none() && self.ended == Ended::Completed {
                self.ended = Ended::Failed;
            }
            self.close_measurement(now);
            if !self.control.released.swap(true, Ordering::Relaxed) {
                self.warnings
                    .push("the run ended before its backlog was built".to_owned());
            }
            self.enter(Phase::Draining(Drain::begin(now)), now);
        }
    }

    fn check_drained(&mut self, now: u64) {
        let subscriptions = u64::from(self.setup.workload.subscriptions_per_topic);
        let expected = self.control.expected.load(Ordering::Relaxed);
        let received = self.control.received.load(Ordering::Relaxed);
        let timeout = nanos(self.options.give_up);
        if self.ended != Ended::Completed {
            self.surplus = self.surplus.max(Surplus::Few);
        }
        let Phase::Draining(drain) = &mut self.phase else {
            return;
        };
        let timeout = timeout.max(INTERVAL_NANOS);
        let drained = drain.poll(
            received,
            expected * subscriptions,
            self.surplus,
            now,
            timeout,
        );
        if drained == Drained::InProgress && subscriptions > 0 {
            return;
        }
        if drained == Drained::Stalled && subscriptions > 0 && self.ended == Ended::Completed {
            self.ended = Ended::NotDrained;
        }
        self.control.consumers_stop.store(true, Ordering::Relaxed);
        self.enter(Phase::Ending, now);
    }

    fn enter(&mut self, phase: Phase, now: u64) {
        self.phase = phase;
        self.phase_began = now;
    }

    fn has_no_producers(&self) -> bool {
        self.setup.workload.producers_per_topic == 0
    }

    /// Seconds since the start of the run.
    fn second(&self) -> f64 {
        if self.began == 0 {
            return 0.0;
        }
        now().saturating_sub(self.began) as f64 / 1e9
    }

    /// Ends the measurement window.
    fn close_measurement(&mut self, now: u64) {
        self.control.measure_until.fetch_min(now, Ordering::Relaxed);
        self.brokers.stop();
    }

    fn add_interval(&mut self, number: u64, interval: &Interval) {
        let Some(merged) = self.intervals.add(number, interval, self.generators.len()) else {
            return;
        };
        let subscriptions = u64::from(self.setup.workload.subscriptions_per_topic);
        let point = Point::new(number, &merged, self.brokers.interval())
            .following(self.timeline.last(), subscriptions);
        let phase = match self.phase {
            Phase::Connecting | Phase::Running => "",
            Phase::Draining(_) | Phase::Ending => "drain",
        };
        self.live.show(&self.setup.workload, &point, phase);
        self.timeline.push(point);
        self.end_warm_up_if_steady();
    }

    fn outcome(mut self, target: Target, began_ms: i64, expected: Produced) -> Outcome {
        let threads = self.generators.iter().map(|each| each.threads).sum();
        let (mut total, workers) = generators::finish(self.generators);
        total.produced.extend(expected);
        let workload = self.setup.workload.clone();
        // Every subscription gets an entry, so that one that received nothing counts as loss.
        for subscription in 0..workload.subscriptions_per_topic {
            total.consumed.entry(subscription).or_default();
        }
        let is_accounted = workload.subscriptions_per_topic > 0
            && !total.produced.is_empty()
            && !total.consumers_failed
            && self.ended != Ended::Incomplete;
        let mut delivery = DeliveryCheck::new(&total.produced, &total.consumed, is_accounted);
        delivery.corrupt = total.corrupt;
        if self.ended == Ended::Completed && total.consumers_failed {
            self.ended = Ended::Failed;
        }
        let utilization = self.brokers.utilization();
        let (broker, mut warnings) = self.brokers.finish(target.brokers);
        warnings.extend(self.warnings);
        if self.awaits_steady_state {
            warnings.push(NOT_STEADY.to_owned());
        }
        warnings.extend(unused_threads(&self.setup, threads));
        warnings.extend(consumer_lag(&workload, &total.counts));
        let pool = crate::load::sample(&workload);
        Outcome {
            target,
            threads,
            workers,
            began_ms,
            ended: self.ended,
            seconds: measured_seconds(&self.setup, &self.control, total.last),
            counts: total.counts,
            series: total.series,
            failures: total.failures,
            produced: total.produced,
            delivery,
            is_accounted,
            has_unstamped: pool.has_unstamped,
            prepared_records: total.prepared_records,
            timeline: self.timeline,
            // The records of a lost worker are not counted, so a cost per record would be too high.
            broker: broker.filter(|_| self.ended != Ended::Incomplete),
            generator: total.cost,
            utilization,
            compressibility: pool.compressibility,
            mean_value_bytes: pool.mean_bytes,
            events: self.events,
            warnings,
            workload,
        }
    }
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// A warning if some threads had nothing to do, which makes a saturated generator look idle.
fn unused_threads(setup: &Setup, threads: usize) -> Option<String> {
    let shares = plan::shares(setup, threads).into_iter();
    let unused = shares.filter(Share::is_empty).count();
    (unused > 0).then(|| {
        format!(
            "{unused} of {threads} generator threads had no producer or consumer, so the others \
             were busier than the share shown"
        )
    })
}

/// The length of the measurement window. `last` is when the last record was acknowledged or read.
fn measured_seconds(setup: &Setup, control: &Control, last: u64) -> f64 {
    let Some(window) = control.window() else {
        return 0.0;
    };
    let ends_with_records = setup.workload.records.is_some() || setup.stop_at_ends;
    let until = if ends_with_records && last > window.start {
        last.min(window.end)
    } else {
        window.end
    };
    until.saturating_sub(window.start) as f64 / 1e9
}
