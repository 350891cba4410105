//! One producer. It creates records on schedule, or when there is room in a closed loop, and tracks
//! which were acknowledged. Shell.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::Connection;
use runtime::tasks;

use super::accumulator::{Accumulator, LaneBatch};
use super::batch::{Batch, NewRecord, headers};
use super::context::Context;
use super::ledger::ProducedRecords;
use super::link::{Link, LinkError};
use super::plan::{ProducerPlan, by_leader};
use super::prepared::PreparedBatches;
use super::prepared_check::ledger_number;
use super::signal::Signal;
use super::stamp::Stamp;
use super::transaction::{self, TransactionError, Transactions};
use crate::client::connector::Endpoint;
use crate::client::coordinator::{self, CoordinatorError};
use crate::client::produce_frame::ProduceOptions;
use crate::measure::now;
use crate::workload::arrivals::{Arrivals, Plan, Schedule};
use crate::workload::keys::KeySource;

/// The records created before yielding to other tasks.
const RECORDS_PER_YIELD: u32 = 2000;
/// How often a waiting producer checks whether it should stop.
const POLL_INTERVAL_NANOS: u64 = 100_000_000;

/// Why a producer failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProducerError {
    #[error(transparent)]
    Coordinator(#[from] CoordinatorError),
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error(transparent)]
    Transaction(#[from] TransactionError),
}

#[derive(Debug)]
pub(crate) struct Producer {
    pub(crate) context: Rc<Context>,
    pub(crate) plan: ProducerPlan,
    pub(crate) options: ProduceOptions,
    pub(crate) accumulator: RefCell<Accumulator>,
    /// One for each broker that has led a partition.
    links: RefCell<Vec<Rc<Link>>>,
    link_tasks: RefCell<Vec<tasks::Task<()>>>,
    /// Something was acknowledged, or the producer is to stop.
    pub(crate) room: Signal,
    pub(crate) transactions: Option<Transactions>,
    /// The acknowledged batches of the open transaction.
    pub(crate) stored: RefCell<Vec<LaneBatch>>,
    produced_records: RefCell<Vec<ProducedRecords>>,
    random_state: RefCell<RandomState>,
    remaining: Cell<u64>,
    flushing: Cell<bool>,
    ending: Cell<bool>,
    failed: Cell<bool>,
}

/// The producer's random state.
#[derive(Debug)]
struct RandomState {
    random: fastrand::Rng,
    keys: KeySource,
    /// The next record's key, when it was drawn already.
    next: Option<Option<u64>>,
}

/// A producer with its connections, ready to begin.
#[derive(Debug)]
pub(crate) struct Prepared {
    producer: Rc<Producer>,
    connections: Vec<Connection>,
}

/// Connects a producer, and gets it a producer id if it needs one.
pub(crate) async fn prepare(
    context: Rc<Context>,
    plan: ProducerPlan,
) -> Result<Prepared, ProducerError> {
    let mut producer = Producer::new(context, plan);
    let links = producer.links.borrow().clone();
    let mut connections = Vec::with_capacity(links.len());
    for link in links {
        connections.push(link.connect_first(&producer).await?);
    }
    if let Some(transactional_id) = producer.options.transactional_id.clone() {
        let transactions = Transactions::begin(&producer.context, transactional_id).await?;
        let identity = Some(transactions.identity());
        producer.accumulator.borrow_mut().set_producer_id(identity);
        producer.transactions = Some(transactions);
    } else if producer.is_idempotent()
        && let Some(any) = connections.first_mut()
    {
        let identity = coordinator::producer_id(any).await?;
        producer
            .accumulator
            .borrow_mut()
            .set_producer_id(Some(identity));
    }
    Ok(Prepared {
        producer: Rc::new(producer),
        connections,
    })
}

impl Prepared {
    /// Runs the producer to completion and enters its results in the ledger.
    pub(crate) async fn run(self) {
        let producer = self.producer;
        let links = producer.links.borrow().clone();
        for (link, connection) in links.into_iter().zip(self.connections) {
            producer.start_link(link, Some(connection));
        }
        if let Err(error) = producer.produce_all().await {
            producer.fail(&error);
        }
        producer.end();
        let next = || producer.link_tasks.borrow_mut().pop();
        while let Some(link) = next() {
            link.await;
        }
        producer.record_results();
    }
}

impl Producer {
    fn new(context: Rc<Context>, plan: ProducerPlan) -> Self {
        let setup = &context.setup;
        let (workload, config) = (&setup.workload, &setup.producer);
        let leaders = &setup.topics[plan.topic].leaders;
        let led = by_leader((0..).zip(leaders));
        let link_of = |leader| led.iter().position(|(address, _)| address == leader);
        let link_of: Vec<usize> = leaders.iter().filter_map(link_of).collect();
        let links = led.iter().enumerate();
        let links = links.map(|(number, (address, _))| Rc::new(Link::new(number, address.clone())));
        let of_number = |id: &String| format!("{id}-{:08x}-{}", setup.run, plan.number);
        let ratio = Rc::clone(&context.clients.compression_ratios[plan.topic]);
        let first = plan.number as usize / setup.topics.len();
        Self {
            options: ProduceOptions {
                transactional_id: config.transactional_id.as_ref().map(of_number),
                acks: config.acks,
                timeout_ms: config.request_timeout_ms,
            },
            accumulator: Accumulator::new(config, &link_of, first, ratio).into(),
            links: RefCell::new(links.collect()),
            link_tasks: RefCell::default(),
            room: Signal::default(),
            transactions: None,
            stored: RefCell::default(),
            produced_records: vec![ProducedRecords::default(); leaders.len()].into(),
            random_state: RefCell::new(RandomState {
                random: fastrand::Rng::with_seed(workload.seed ^ (u64::from(plan.number) << 32)),
                keys: KeySource::new(workload.key_distributor, plan.number),
                next: None,
            }),
            remaining: Cell::new(plan.records.unwrap_or(u64::MAX)),
            flushing: Cell::new(false),
            ending: Cell::new(false),
            failed: Cell::new(false),
            plan,
            context,
        }
    }

    fn start_link(self: &Rc<Self>, link: Rc<Link>, connection: Option<Connection>) {
        let producer = Rc::clone(self);
        self.link_tasks.borrow_mut().push(tasks::spawn(async move {
            if let Err(error) = link.run(&producer, connection).await {
                producer.fail(&error);
            }
        }));
    }

    /// The link to a broker, which is started if there is none.
    pub(crate) fn link_to(self: &Rc<Self>, endpoint: Endpoint) -> Rc<Link> {
        let mut links = self.links.borrow_mut();
        if let Some(link) = links.iter().find(|link| link.endpoint == endpoint) {
            return Rc::clone(link);
        }
        let link = Rc::new(Link::new(links.len(), endpoint));
        links.push(Rc::clone(&link));
        self.start_link(Rc::clone(&link), None);
        link
    }

    async fn produce_all(&self) -> Result<(), ProducerError> {
        if self.transactions.is_some() {
            return Ok(transaction::run(self).await?);
        }
        match self.plan.rate {
            Some(rate) => self.run_open_loop(rate).await,
            None => self.run_closed_loop().await,
        }
        Ok(())
    }

    /// The open loop: creates each record at its scheduled time, or as soon after it as possible.
    /// No record is skipped or rescheduled because of the broker.
    async fn run_open_loop(&self, rate: f64) {
        let begin = self.context.control.begin.load(Ordering::Relaxed);
        let workload = &self.context.setup.workload;
        let whole = workload.warm_up() + workload.duration();
        let prepared = self.context.prepared.as_ref();
        let mut schedule = Schedule::new(Plan {
            poisson: workload.arrivals == Arrivals::Poisson,
            profile: workload.profile.clone(),
            rate: rate / prepared.map_or(1, |batches| batches.records) as f64,
            whole: whole.as_secs_f64(),
            phase: self.plan.phase,
            seed: workload.seed ^ u64::from(self.plan.number),
        });
        let memory =
            usize::try_from(self.context.setup.producer.buffer_memory).unwrap_or(usize::MAX);
        while !self.is_done() {
            let now = now();
            let mut created = 0;
            let mut due = begin + schedule.peek();
            while due <= now && created < RECORDS_PER_YIELD && !self.is_out_of_time(due) {
                if self.remaining.get() == 0 || self.accumulator.borrow().buffered >= memory {
                    break;
                }
                self.create_next(due, now);
                schedule.advance();
                due = begin + schedule.peek();
                created += 1;
            }
            // After the last record the producer stays until the run's time is over.
            if self.is_out_of_time(due) && self.is_out_of_time(now) {
                return;
            }
            if created == RECORDS_PER_YIELD {
                tasks::yield_now().await;
            } else if due <= now && !self.is_out_of_time(due) {
                self.room.wait_until(Some(now + POLL_INTERVAL_NANOS)).await;
            } else {
                let until = self.context.control.measure_until.load(Ordering::Relaxed);
                let next = due.min(until).min(now + POLL_INTERVAL_NANOS);
                tasks::sleep_until(Duration::from_nanos(next)).await;
            }
        }
    }

    /// The closed loop: each response makes room for the next batch.
    async fn run_closed_loop(&self) {
        let setup = &self.context.setup;
        let partitions = self.produced_records.borrow().len();
        let limit = match setup.workload.outstanding {
            Some(batches) => batches as usize,
            None => setup.producer.batches_in_flight(partitions),
        };
        while !self.is_done() && !self.is_out_of_time(now()) {
            let mut at = now();
            while self.remaining.get() > 0 {
                let lane = self.next_lane();
                let (outstanding, is_open) = {
                    let accumulator = self.accumulator.borrow();
                    (accumulator.outstanding, accumulator.is_open(lane))
                };
                // A record that does not fit its open batch starts one batch beyond the limit.
                if outstanding > limit || (outstanding == limit && !is_open) {
                    break;
                }
                if !is_open {
                    at = now();
                }
                self.create_next(at, at);
            }
            self.room.wait_until(Some(at + POLL_INTERVAL_NANOS)).await;
        }
    }

    /// The lane of the next record: its key is drawn now.
    fn next_lane(&self) -> usize {
        let mut random_state = self.random_state.borrow_mut();
        let random_state = &mut *random_state;
        let key = random_state
            .next
            .get_or_insert_with(|| random_state.keys.next(&mut random_state.random));
        let text = key.map(|key| key.to_string());
        let key = text.as_deref().map(str::as_bytes);
        self.accumulator.borrow().choose(key)
    }

    /// Makes the next record, or the next batch if they are prepared.
    fn create_next(&self, intended: u64, now: u64) {
        if let Some(prepared) = &self.context.prepared {
            self.create_batch(prepared, intended, now);
        } else {
            self.create_record(intended, now);
        }
    }

    /// Queues a prepared batch for the next partition in turn.
    fn create_batch(&self, prepared: &PreparedBatches, intended: u64, now: u64) {
        let context = &*self.context;
        let mut accumulator = self.accumulator.borrow_mut();
        let lane = accumulator.choose(None);
        accumulator.next_lane();
        let template = prepared.after(self.plan.topic, lane, accumulator.next_number(lane));
        if !accumulator.append_prepared(lane, template, intended, context.timestamp_ms(intended)) {
            self.remaining.set(0);
            return self
                .report(&"prepared batches allow 2^31 records for each producer and partition");
        }
        self.links.borrow()[accumulator.link_of(lane)].send.raise();
        context.count(now, |counts| counts.sent += prepared.records);
        if self.plan.rate.is_some() {
            let slip = now - intended;
            context.record(intended, |series| {
                series.slip.record_n(slip, prepared.records)
            });
        }
    }

    /// Makes one record, due at `intended`. Returns its lane.
    pub(crate) fn create_record(&self, intended: u64, now: u64) -> usize {
        let context = &*self.context;
        let mut random_state = self.random_state.borrow_mut();
        let random_state = &mut *random_state;
        let key = random_state.next.take();
        let key = key.unwrap_or_else(|| random_state.keys.next(&mut random_state.random));
        let key = key.map(|key| key.to_string());
        let key = key.as_deref().map(str::as_bytes);
        let mut accumulator = self.accumulator.borrow_mut();
        let lane = accumulator.choose(key);
        let stamp = Stamp {
            run: context.setup.run,
            producer: self.plan.number,
            sequence: accumulator.next_number(lane),
            intended: context.to_wall_clock(intended),
        };
        let workload = &context.setup.workload;
        let ratio = workload.tombstone_ratio;
        let is_tombstone = ratio > 0.0 && random_state.random.f64() < ratio;
        let headers = headers(workload.headers);
        let mut pool = context.pool.borrow_mut();
        let (value, is_stamped) = pool.stamped(&stamp);
        let record = NewRecord {
            key,
            value: (!is_tombstone).then_some(value),
            headers: &headers,
            intended,
            timestamp_ms: context.timestamp_ms(now),
            numbered: is_stamped && !is_tombstone,
        };
        let should_wake = accumulator.append(lane, &record, now);
        if should_wake {
            self.links.borrow()[accumulator.link_of(lane)].send.raise();
        }
        self.remaining.set(self.remaining.get() - 1);
        context.count(now, |counts| counts.sent += 1);
        if self.plan.rate.is_some() {
            context.record(intended, |series| series.slip.record(now - intended));
        }
        lane
    }

    /// Handles the acknowledgement of a batch.
    pub(crate) fn acknowledged(&self, lane: usize, batch: Batch, sent: u64, now: u64) {
        self.accumulator.borrow_mut().complete(&batch);
        let records = batch.records();
        let first = batch.intended.first().copied().unwrap_or(now);
        let service = now.saturating_sub(sent);
        self.context
            .record(first, |series| series.service.record_n(service, records));
        if self.transactions.is_some() {
            self.stored.borrow_mut().push((lane, batch));
        } else {
            self.confirmed(lane, &batch, now);
        }
        self.wake_if_drained();
    }

    /// Records a batch that every consumer must receive: it is acknowledged and, if transactional,
    /// committed.
    pub(crate) fn confirmed(&self, lane: usize, batch: &Batch, now: u64) {
        // A closed loop creates the records of a batch at the same time.
        for due_together in batch.intended.chunk_by(|one, next| one == next) {
            let (intended, records) = (due_together[0], due_together.len() as u64);
            let response = now.saturating_sub(intended);
            self.context.record(intended, |series| {
                series.response.record_n(response, records);
            });
        }
        let records = batch.records();
        self.context.count(now, |counts| {
            counts.acked += records;
            counts.acked_bytes += batch.value_bytes;
            counts.batch_bytes += batch.bytes.len() as u64;
        });
        let control = &self.context.control;
        let (first, end) = batch.numbers();
        // Unnumbered records cannot be identified. If there are any, both sides count all records.
        let expected = if self.context.all_stamped {
            end - first
        } else {
            records
        };
        control.expected.fetch_add(expected, Ordering::Relaxed);
        let bytes = batch.value_bytes;
        control.acked_bytes.fetch_add(bytes, Ordering::Relaxed);
        self.context.last.set(now);
        if first < end {
            self.produced_records.borrow_mut()[lane]
                .acked
                .extend(first, end);
        }
    }

    /// Records an aborted batch, which no `read_committed` consumer may receive.
    pub(crate) fn aborted(&self, lane: usize, batch: &Batch, now: u64) {
        let records = batch.records();
        self.context.count(now, |counts| counts.aborted += records);
        let (first, end) = batch.numbers();
        if first < end {
            self.produced_records.borrow_mut()[lane]
                .aborted
                .extend(first, end);
        }
    }

    /// Handles a batch that failed with a non-retriable error.
    pub(crate) fn on_batch_failed(&self, batch: &Batch) {
        self.accumulator.borrow_mut().complete(batch);
        self.context
            .count_always(|counts| counts.failed += batch.records());
        self.wake_if_drained();
    }

    pub(crate) fn check_offset(
        &self,
        lane: usize,
        base_offset: i64,
        batch: &Batch,
    ) -> Result<(), LinkError> {
        let lane = &mut self.accumulator.borrow_mut().lanes[lane];
        // The response to a duplicate batch has the offset of its first attempt, or none.
        if base_offset < 0 || batch.failing_since.is_some() {
            return Ok(());
        }
        if base_offset < lane.next_offset {
            return Err(LinkError::OutOfOrder(lane.partition));
        }
        let records = i64::try_from(batch.records()).unwrap_or(i64::MAX);
        lane.next_offset = base_offset.saturating_add(records);
        Ok(())
    }

    /// Wakes the tasks that wait for all batches to complete, if none is outstanding.
    fn wake_if_drained(&self) {
        if self.accumulator.borrow().outstanding == 0 {
            self.room.raise();
            for link in self.links.borrow().iter() {
                link.send.raise();
            }
        }
    }

    /// While flushing, batches are sent without waiting for `linger.ms`.
    pub(crate) fn set_flushing(&self, flushing: bool) {
        self.flushing.set(flushing);
        for link in self.links.borrow().iter() {
            link.send.raise();
        }
    }

    fn end(&self) {
        self.ending.set(true);
        self.set_flushing(true);
    }

    fn fail(&self, why: &dyn std::fmt::Display) {
        if !self.failed.replace(true) {
            self.report(why);
        }
        self.room.raise();
        self.end();
    }

    /// Counts an error, and shows it unless another producer of the thread has.
    pub(crate) fn report(&self, why: &dyn std::fmt::Display) {
        let message = format!("a producer: {why}");
        if self.context.clients.is_new(&message) {
            self.context.fail(&message);
        } else {
            self.context.failures.borrow_mut().add(&message);
        }
    }

    fn record_results(&self) {
        let mut unacknowledged = 0;
        for link in self.links.borrow().iter() {
            let batches = link.abandon();
            unacknowledged += batches
                .iter()
                .map(|(_, batch)| batch.records())
                .sum::<u64>();
        }
        unacknowledged += self.accumulator.borrow_mut().abandon();
        let stored = self.stored.borrow();
        unacknowledged += stored.iter().map(|(_, batch)| batch.records()).sum::<u64>();
        self.context
            .count_always(|counts| counts.failed += unacknowledged);
        let number = match self.context.prepared {
            Some(_) => ledger_number(self.accumulator.borrow().producer_id()),
            None => self.plan.number,
        };
        let mut produced = self.context.produced.borrow_mut();
        for (partition, produced_records) in (0..).zip(self.produced_records.take()) {
            if produced_records.acked.len() + produced_records.aborted.len() > 0 {
                let index = self
                    .context
                    .setup
                    .partition_index(self.plan.topic, partition);
                produced.insert((number, index), produced_records);
            }
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.remaining.get() == 0 || self.failed.get() || self.context.producers_stop()
    }

    /// The run's time is over at this moment.
    pub(crate) fn is_out_of_time(&self, at: u64) -> bool {
        at >= self.context.control.measure_until.load(Ordering::Relaxed)
    }

    pub(crate) fn is_stopped(&self) -> bool {
        self.failed.get() || self.context.producers_stop()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failed.get()
    }

    /// Whether the links have nothing more to send.
    pub(crate) fn is_finished(&self) -> bool {
        self.failed.get() || (self.ending.get() && self.is_empty())
    }

    pub(crate) fn is_flushing(&self) -> bool {
        self.flushing.get()
    }

    /// Whether no batch is outstanding.
    pub(crate) fn is_empty(&self) -> bool {
        self.accumulator.borrow().outstanding == 0
    }

    pub(crate) fn is_idempotent(&self) -> bool {
        self.context.setup.producer.idempotent
    }

    /// The Produce version to use, given the highest that the broker supports.
    pub(crate) fn version(&self, newest: i16) -> i16 {
        match &self.transactions {
            Some(transactions) => transactions.produce_version(newest),
            None => newest,
        }
    }
}
