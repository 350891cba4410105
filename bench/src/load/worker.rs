//! A worker thread, with its ring, its producers and consumers, and its messages to the runner.
//! Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::Sender;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use runtime::ring::{Ring, RingOptions};
use runtime::tasks;

use super::context::Context;
use super::ledger::{Consumed, Produced};
use super::plan::{Control, Setup, Share};
use super::producer::{self, Prepared};
use super::{consumer, idle};
use crate::measure::failures::Failures;
use crate::measure::interval::{Counts, INTERVAL_NANOS, Interval, Series};
use crate::measure::now;

/// Producers that connect at once. The broker's listen backlog may be short.
const CONNECTING_MAX: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Socket buffers that all connections of a thread share.
const RECEIVE_BUFFERS: u16 = 512;

/// A message from a worker thread to the runner.
#[derive(Debug)]
pub(crate) enum Message {
    /// Everything is connected; members of groups may still be settling.
    Ready,
    Note(String),
    /// A group member has received its assignment.
    Assigned {
        group: String,
        member: usize,
        partitions: usize,
    },
    Interval {
        number: u64,
        interval: Box<Interval>,
    },
    ProducersDone,
    Done(Box<WorkerResults>),
    /// The thread could not begin.
    Failed(String),
}

/// The final results of a thread.
#[derive(Debug)]
pub(crate) struct WorkerResults {
    pub(crate) series: Series,
    pub(crate) counts: Counts,
    pub(crate) failures: Failures,
    pub(crate) produced: Produced,
    pub(crate) consumed: Consumed,
    pub(crate) corrupt: u64,
    pub(crate) consumers_failed: bool,
    /// When the last record was acknowledged or read, in nanoseconds of the monotonic clock.
    pub(crate) last: u64,
}

pub(crate) fn spawn(
    share: Share,
    setup: Arc<Setup>,
    control: Arc<Control>,
    out: Sender<Message>,
) -> JoinHandle<()> {
    thread::spawn(move || {
        let options = RingOptions {
            small_buffers: RECEIVE_BUFFERS,
            ..RingOptions::default()
        };
        match Ring::new(&options) {
            Ok(ring) => {
                let context = Context::new(ring.clone(), setup, control, out);
                tasks::block_on(&ring, Box::pin(run(&context, share)));
            }
            Err(error) => drop(out.send(Message::Failed(error.to_string()))),
        }
    })
}

async fn run(context: &Rc<Context>, share: Share) {
    let Share {
        producers,
        consumers,
        idle,
    } = share;
    let mut prepared = Vec::with_capacity(producers.len());
    let mut plans = producers.into_iter().peekable();
    while plans.peek().is_some() {
        let wave = plans.by_ref().take(CONNECTING_MAX);
        let wave: Vec<_> = wave
            .map(|plan| tasks::spawn(producer::prepare(Rc::clone(context), plan)))
            .collect();
        for producer in wave {
            match producer.await {
                Ok(producer) => prepared.push(producer),
                Err(error) => return notify(context, Message::Failed(error.to_string())),
            }
        }
    }
    let connections = match idle::open(context, idle).await {
        Ok(connections) => connections,
        Err(error) => return notify(context, Message::Failed(error.to_string())),
    };
    let idle_tasks = connections.into_iter().enumerate();
    let idle_tasks = idle_tasks.map(|(number, connection)| {
        tasks::spawn(idle::keep_alive(Rc::clone(context), connection, number))
    });
    let idle_tasks: Vec<_> = idle_tasks.collect();
    let consumer_tasks = consumers.into_iter();
    let consumer_tasks =
        consumer_tasks.map(|plan| tasks::spawn(consumer::run(Rc::clone(context), plan)));
    let consumer_tasks: Vec<_> = consumer_tasks.collect();
    notify(context, Message::Ready);
    run_producers(context, prepared).await;
    for task in consumer_tasks.into_iter().chain(idle_tasks) {
        task.await;
    }
    notify(context, Message::Done(Box::new(collect_results(context))));
}

/// Waits for the start signal, then runs the producers to their end.
async fn run_producers(context: &Rc<Context>, prepared: Vec<Prepared>) {
    while context.control.begin.load(Ordering::Acquire) == 0 {
        if context.producers_stop() {
            return notify(context, Message::ProducersDone);
        }
        tasks::sleep_until(Duration::from_nanos(now()) + POLL_INTERVAL).await;
    }
    let begin = context.control.begin.load(Ordering::Acquire);
    tasks::spawn(report_intervals(Rc::clone(context), begin)).detach();
    tasks::sleep_until(Duration::from_nanos(begin)).await;
    let running: Vec<_> = prepared
        .into_iter()
        .map(|producer| tasks::spawn(producer.run()))
        .collect();
    for producer in running {
        producer.await;
    }
    notify(context, Message::ProducersDone);
}

async fn report_intervals(context: Rc<Context>, begin: u64) {
    for number in 0.. {
        let end = begin + (number + 1) * INTERVAL_NANOS;
        tasks::sleep_until(Duration::from_nanos(end)).await;
        let interval = Box::new(context.interval.take());
        notify(&context, Message::Interval { number, interval });
    }
}

fn collect_results(context: &Context) -> WorkerResults {
    WorkerResults {
        series: context.series.take(),
        counts: context.counts.take(),
        failures: context.failures.take(),
        produced: context.produced.take(),
        consumed: context.consumed.take(),
        corrupt: context.corrupt.get(),
        consumers_failed: context.consumers_failed.get(),
        last: context.last.get(),
    }
}

fn notify(context: &Context, message: Message) {
    // Sending fails only if the runner has stopped listening.
    drop(context.out.send(message));
}
