//! A thread of the load, with its ring, its producers and consumers, and its messages to the runner.
//! Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::sync::mpsc::Sender;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use runtime::ring::{Ring, RingOptions};
use runtime::tasks;
use serde::{Deserialize, Serialize};

use super::context::Context;
use super::plan::{Control, Setup, Share};
use super::producer::{self, Prepared};
use super::results::Results;
use super::{consumer, idle};
use crate::measure::interval::{INTERVAL_NANOS, Interval};

/// Producers that connect at once. The broker's listen backlog may be short.
const CONNECTING_MAX: usize = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Socket buffers that all connections of a thread share.
const RECEIVE_BUFFERS: u16 = 512;

/// A message to the runner, from a thread or from all threads of a process.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Message {
    /// Everything is connected; members of groups may still be settling.
    Ready,
    /// Requests are being retried.
    Note(String),
    /// A client has given up on records, or altogether.
    Error(String),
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
    Done(Box<Results>),
    /// The thread could not begin.
    Failed(String),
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
    let _reporting = tasks::spawn(report_intervals(Rc::clone(context)));
    run_producers(context, prepared).await;
    for task in consumer_tasks.into_iter().chain(idle_tasks) {
        task.await;
    }
    notify(context, Message::Done(Box::new(collect_results(context))));
}

/// Waits for the start signal, then runs the producers to their end.
async fn run_producers(context: &Rc<Context>, prepared: Vec<Prepared>) {
    let Some(begin) = begin_time(context).await else {
        return notify(context, Message::ProducersDone);
    };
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

/// Waits until the start time is known. `None` if the run is stopped before.
async fn begin_time(context: &Context) -> Option<u64> {
    loop {
        match context.control.begin.load(Ordering::Acquire) {
            0 if context.producers_stop() => return None,
            0 => tasks::sleep(POLL_INTERVAL).await,
            begin => return Some(begin),
        }
    }
}

async fn report_intervals(context: Rc<Context>) {
    let Some(begin) = begin_time(&context).await else {
        return;
    };
    for number in 0..u64::MAX {
        let end = begin + (number + 1) * INTERVAL_NANOS;
        tasks::sleep_until(Duration::from_nanos(end)).await;
        let interval = Box::new(context.interval.take());
        notify(&context, Message::Interval { number, interval });
    }
}

fn collect_results(context: &Context) -> Results {
    Results {
        series: context.series.take(),
        counts: context.counts.take(),
        failures: context.failures.take(),
        produced: context.produced.take(),
        consumed: context.consumed.take(),
        corrupt: context.corrupt.get(),
        consumers_failed: context.consumers_failed.get(),
        prepared_records: context
            .prepared
            .as_ref()
            .map_or(0, |batches| batches.records),
        last: context.last.get(),
        ..Results::default()
    }
}

fn notify(context: &Context, message: Message) {
    // Sending fails only if the runner has stopped listening.
    drop(context.out.send(message));
}
