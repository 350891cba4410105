//! A log that follows a leader: it takes what the leader has, with gaps, it is truncated, begins anew, moves its start and is
//! compacted, while a neighbour fills the journal and the process is killed or the power is cut.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use protocol::records::{BATCH_HEADER_BYTES, BatchBuilder, BatchIter, BatchOptions, RecordIter};
use protocol::types::Uuid;
use runtime::clock;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks::{self, Scheduler};
use storage::journal::JOURNAL_BYTES_MIN;
use storage::log::{AppendError, Log, LogConfig, LogId, Origin};
use storage::recovery::{RecoveryOptions, Topics, recover};
use storage::scheduler::DiskScheduler;
use storage::store::{Store, StoreOptions};

use super::client::round;
use super::faults::{Class, Faults};
use super::follower_model::{FollowerModel, Taken};
use super::invariants::Violation;
use super::process::{data_dir, draw_stop};
use super::random::Random;
pub(crate) use super::world::Stop;
use super::world::World;

/// How long the tasks of a stopped process may take to end.
const DRAIN_TIME: Duration = Duration::from_mins(10);
const PRODUCERS: u64 = 3;
/// The offsets that one segment can have.
const RELATIVE_OFFSETS: u64 = 1 << 31;

/// The state that is kept from one process to the next.
#[derive(Debug, Default)]
struct History {
    model: RefCell<FollowerModel>,
    /// Of the next record.
    number: Cell<u64>,
}

/// The plan of one process.
#[derive(Clone, Debug)]
pub(crate) struct FollowerPlan {
    /// It ends at this operation; none: when its steps are done.
    pub(crate) operations: Option<u64>,
    pub(crate) stop: Stop,
    pub(crate) steps: Vec<Step>,
    /// Another log grows meanwhile.
    pub(crate) has_neighbour: bool,
    pub(crate) closes: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// So many batches, as in one fetch response.
    Take(u64),
    /// So many small batches, each after a gap.
    TakeSparse(u64),
    /// To this part of the log, in thousandths.
    Truncate(i64),
    /// So far behind the end of the log, or before it.
    RestartAt(i64),
    MoveStart,
    Compact,
    Idle,
}

impl Step {
    fn draw(random: &mut Random) -> Self {
        match random.below(100) {
            0..3 => Self::TakeSparse(random.between((1, 25))),
            3..50 => Self::Take(random.between((1, 25))),
            50..70 => Self::Truncate(i64::try_from(random.below(1_001)).unwrap()),
            70..75 => Self::RestartAt(i64::try_from(random.below(400)).unwrap() - 200),
            75..82 => Self::MoveStart,
            82..90 => Self::Compact,
            _ => Self::Idle,
        }
    }
}

fn draw_plan(random: &mut Random) -> FollowerPlan {
    let longest = random.choose(&[100, 400, 1_500]);
    let operations = random.between((1, longest));
    FollowerPlan {
        operations: random.chance(700).then_some(operations),
        stop: draw_stop(random),
        steps: (0..random.between((1, 30)))
            .map(|_| Step::draw(random))
            .collect(),
        has_neighbour: random.chance(700),
        closes: random.chance(400),
    }
}

/// Runs what a seed says.
pub(crate) fn run_seed(seed: u64, pool: &ExtentPool) -> Result<(), Violation> {
    let random = &mut Random::new(seed);
    let processes: Vec<_> = (0..random.between((2, 7)))
        .map(|_| draw_plan(random))
        .collect();
    run(&processes, random.below(u64::MAX), pool).map(drop)
}

/// Runs processes one after the other, and a last one that only checks; returns the operations of each.
pub(crate) fn run(
    processes: &[FollowerPlan],
    seed: u64,
    pool: &ExtentPool,
) -> Result<Vec<u64>, Violation> {
    let random = &mut Random::new(seed);
    let mut faults = Faults::draw(random);
    faults.class = Class::Stops;
    faults.clear();
    faults.flips = false;
    let world = World::new(faults, random.fork());
    let history = Rc::new(History::default());
    let last = FollowerPlan {
        operations: None,
        stop: Stop::Power,
        steps: vec![Step::Take(3)],
        has_neighbour: false,
        closes: true,
    };
    let mut counts = Vec::new();
    for process in processes.iter().chain([&last]) {
        let before = world.operations();
        run_process(&world, &history, pool, process, random.fork());
        counts.push(world.operations() - before);
        if let Some(violation) = world.violation() {
            return Err(violation);
        }
    }
    Ok(counts)
}

/// A running engine with two logs.
struct Engine {
    world: Rc<World>,
    history: Rc<History>,
    ring: Ring,
    pool: ExtentPool,
    store: RefCell<Option<Rc<Store>>>,
}

fn run_process(
    world: &Rc<World>,
    history: &Rc<History>,
    pool: &ExtentPool,
    process: &FollowerPlan,
    random: Random,
) {
    tracing::info!("process starts: {process:?}");
    world.begin_process(process.operations);
    let ring = Ring::simulated(Rc::clone(world) as Rc<_>).unwrap();
    let scheduler = Scheduler::new(ring.clone());
    let engine = Rc::new(Engine {
        world: Rc::clone(world),
        history: Rc::clone(history),
        ring,
        pool: pool.clone(),
        store: RefCell::default(),
    });
    let mut work = tasks::spawn(Rc::clone(&engine).work(process.clone(), random));
    scheduler.run_until(async {
        let mut over = pin!(world.over());
        poll_fn(|context| {
            if over.as_mut().poll(context).is_ready() {
                return Poll::Ready(());
            }
            Pin::new(&mut work).poll(context)
        })
        .await;
    });
    work.detach();
    world.stop();
    if let Some(store) = engine.store.take() {
        store.abandon();
    }
    drop(engine);
    scheduler.run_until(tasks::sleep(DRAIN_TIME));
    world.settle(process.stop);
}

fn id(partition: i32) -> LogId {
    LogId {
        topic_id: Uuid::from_bytes([1; 16]),
        topic: "topic".into(),
        partition,
    }
}

fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 6_000,
        index_interval_bytes: 256,
        file_delete_delay_ms: 100,
        ..LogConfig::default()
    }
}

impl Engine {
    async fn work(self: Rc<Self>, process: FollowerPlan, mut random: Random) {
        let worked = self.try_work(&process, &mut random).await;
        if let Err(what) = worked {
            self.world.report(what);
        }
    }

    async fn try_work(&self, process: &FollowerPlan, random: &mut Random) -> Result<(), Violation> {
        let failed = |what: String| Violation::new("LogsOpen", what);
        let topics = Topics {
            name_of: &|_| Some("topic".to_owned()),
            is_deleted: &|_| false,
        };
        let options = RecoveryOptions::default();
        let recovered = recover(&options, &self.ring, &self.pool, &data_dir(), topics).await;
        let report = recovered.map_err(|error| failed(error.to_string()))?;
        if let Some((path, error)) = report.errors.first() {
            return Err(failed(format!("{path}: {error}")));
        }
        let options = StoreOptions {
            account: Default::default(),
            data_dir: data_dir(),
            journal_bytes: JOURNAL_BYTES_MIN,
            tail_bytes_max: 256 << 10,
            late_tail_bytes_max: 256 << 10,
            shard: 0,
            directory_locks: Default::default(),
            scheduler: Arc::new(DiskScheduler::default().with_random_choices(Some(0))),
        };
        let listed = Arc::clone(&report.listed);
        let store = Store::open(self.ring.clone(), self.pool.clone(), options, listed).await;
        let store = store.map_err(|error| failed(error.to_string()))?;
        *self.store.borrow_mut() = Some(Rc::clone(&store));
        if process.has_neighbour {
            let neighbour = Log::open(&store, id(1), config()).await;
            let neighbour = neighbour.map_err(|error| failed(error.to_string()))?;
            tasks::spawn(fill_journal(Rc::clone(&store), neighbour, random.fork())).detach();
        }
        let log = Log::open(&store, id(0), config()).await;
        let log = log.map_err(|error| failed(error.to_string()))?;
        let (start, end) = (log.start_offset(), log.end_offset());
        self.history.model.borrow_mut().opened(start, end)?;
        self.check(&store, &log).await?;
        for step in &process.steps {
            tracing::info!("{step:?}");
            self.step(*step, &store, &log, random).await?;
            self.check(&store, &log).await?;
        }
        if process.closes {
            let closed = store.close().await;
            closed.map_err(|error| failed(error.to_string()))?;
        }
        Ok(())
    }

    async fn step(
        &self,
        step: Step,
        store: &Store,
        log: &Rc<Log>,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let model = &self.history.model;
        let failed = |what: String| Violation::new("FollowersGoOn", what);
        let (start, end) = (log.start_offset(), log.end_offset());
        match step {
            Step::Take(count) | Step::TakeSparse(count) => {
                let is_sparse = matches!(step, Step::TakeSparse(_));
                for _ in 0..count {
                    self.take(store, log, is_sparse, random).await?;
                }
                if random.chance(800) {
                    let durable = log.durable().wait_for(log.end_offset()).await;
                    durable.map_err(|error| failed(error.to_string()))?;
                    model.borrow_mut().least_end = log.end_offset();
                }
            }
            Step::Truncate(part) => {
                let end_offset = start + (end - start) * part / 1_000;
                let least = model.borrow().truncation_offset(end_offset);
                let least_end = model.borrow().least_end.min(least);
                model.borrow_mut().least_end = least_end;
                let truncated = log.truncate(end_offset).await;
                let truncated = truncated.map_err(|error| failed(error.to_string()))?;
                if truncated > end_offset
                    || truncated < least.max(start)
                    || truncated != log.end_offset()
                {
                    return Err(failed(format!(
                        "cut at {truncated} for {end_offset}, not {least}"
                    )));
                }
                model.borrow_mut().truncate(truncated);
            }
            Step::RestartAt(behind) => {
                let offset = (end + behind).max(0);
                model.borrow_mut().restart_requested = Some(offset);
                model.borrow_mut().least_end = start;
                let restarted = log.restart_at(offset).await;
                restarted.map_err(|error| failed(error.to_string()))?;
                model.borrow_mut().restart(offset);
            }
            Step::MoveStart => {
                let offset = start + (log.high_watermark().get() - start) / 2;
                model.borrow_mut().start_requested = offset;
                let moved = log.advance_start_offset(offset).await;
                model.borrow_mut().start = moved.map_err(|error| failed(error.to_string()))?;
                let retained = log.enforce_retention(clock::now_ms()).await;
                retained.map_err(|error| failed(error.to_string()))?;
            }
            Step::Compact => {
                model.borrow_mut().is_compacted = true;
                let cleaned = round(&self.ring, &self.pool, log, random).await;
                cleaned.map_err(|error| failed(error.to_string()))?;
            }
            Step::Idle => tasks::sleep(Duration::from_millis(random.between((1, 3_000)))).await,
        }
        Ok(())
    }

    /// Takes the next batch of the leader, which has left out some offsets before it now and then.
    async fn take(
        &self,
        store: &Store,
        log: &Rc<Log>,
        is_sparse: bool,
        random: &mut Random,
    ) -> Result<(), Violation> {
        let is_empty = log.start_offset() == log.end_offset();
        let gap = if is_sparse {
            1
        } else if random.chance(if is_empty { 300 } else { 10 }) {
            // The next batches reach the last relative offset of the segment.
            let used = log
                .end_offset()
                .abs_diff(log.segment_base(log.end_offset()));
            (RELATIVE_OFFSETS - used).saturating_sub(random.below(8))
        } else if random.chance(150) {
            random.between((1, 60))
        } else {
            0
        };
        let base_offset = log.end_offset() + i64::try_from(gap).unwrap();
        let producer = i64::try_from(random.below(PRODUCERS)).unwrap();
        let sequence = log
            .producer(producer)
            .map_or(0, |known| known.last_sequence + 1);
        let count = random.between((1, 4));
        let number = self.history.number.get();
        self.history.number.set(number + count);
        let is_sequenced = random.chance(500);
        let mut options = BatchOptions {
            base_offset,
            partition_leader_epoch: 3,
            ..BatchOptions::default()
        };
        if is_sequenced {
            options.producer_id = producer;
            options.producer_epoch = 0;
            options.base_sequence = sequence;
        }
        let value_bytes = if is_sparse {
            900
        } else {
            random.choose(&[8, 200, 900, 30_000])
        };
        let mut builder = BatchBuilder::new(options);
        for number in number..number + count {
            let mut value = number.to_be_bytes().to_vec();
            value.resize(value_bytes, 1);
            builder.append(
                clock::now_ms(),
                Some(&number.to_be_bytes()),
                Some(&value),
                &[],
            );
        }
        let batch = builder.build();
        let count = i32::try_from(count).unwrap();
        let taken = Taken {
            last_offset: base_offset + i64::from(count) - 1,
            number,
            producer: is_sequenced.then_some((producer, sequence + count - 1)),
        };
        // a part of the gap may be there before the batch is
        self.history.model.borrow_mut().take(base_offset, taken);
        loop {
            match log.append(Origin::Leader { batch: &batch }, clock::now_ms()) {
                Ok(_) => return Ok(()),
                Err(AppendError::JournalFull) => {
                    let admitted = store.admit(batch.len()).await;
                    admitted.map_err(|error| Violation::new("FollowersGoOn", error.to_string()))?;
                }
                Err(error) => return Err(Violation::new("FollowersGoOn", error.to_string())),
            }
        }
    }

    /// The log holds exactly the records of the model, and knows the same of its producers.
    async fn check(&self, store: &Store, log: &Log) -> Result<(), Violation> {
        let broken = |what: String| Violation::new("FollowersKeepWhatTheyMust", what);
        let mut found = std::collections::BTreeMap::new();
        let (start, end) = (log.start_offset(), log.end_offset());
        let mut offset = start;
        while offset < end {
            let slice = log.read(offset, 40_000, i64::MAX, true).await;
            let slice = slice.map_err(|error| broken(format!("at {offset}: {error}")))?;
            if slice.is_empty() {
                break; // compaction left nothing
            }
            let bytes = slice.to_vec(store.ring(), store.pool()).await;
            let bytes = bytes.map_err(|error| broken(format!("at {offset}: {error}")))?;
            for (_, header, batch) in BatchIter::new(&bytes) {
                for record in RecordIter::new(&batch[BATCH_HEADER_BYTES..]) {
                    let record = record.unwrap();
                    let value = record.value.unwrap();
                    let number = u64::from_be_bytes(value[..8].try_into().unwrap());
                    found.insert(header.base_offset + i64::from(record.offset_delta), number);
                }
                offset = header.next_offset();
            }
        }
        let model = self.history.model.borrow();
        let is_same = found.split_off(&start) == model.records(start);
        if (start, end) != (model.start, model.end) || !is_same {
            return Err(broken(format!("{start}..{end}, {model:?}")));
        }
        for (producer, sequence) in model.producers() {
            let known = log.producer(producer).map(|known| known.last_sequence);
            if known != Some(sequence) {
                let what = format!("{known:?} of producer {producer}, not {sequence}");
                return Err(broken(what));
            }
        }
        Ok(())
    }
}

/// Appends to another log until the process is over.
async fn fill_journal(store: Rc<Store>, log: Rc<Log>, mut random: Random) {
    loop {
        let mut builder = BatchBuilder::new(BatchOptions {
            base_offset: log.end_offset(),
            partition_leader_epoch: 0,
            ..BatchOptions::default()
        });
        let value = vec![7; usize::try_from(random.between((10, 9_000))).unwrap()];
        builder.append(clock::now_ms(), None, Some(&value), &[]);
        let batch = builder.build();
        match log.append(Origin::Leader { batch: &batch }, clock::now_ms()) {
            Ok(_) => tasks::sleep(Duration::from_millis(random.between((1, 60)))).await,
            Err(AppendError::JournalFull) => {
                let _failed = store.admit(batch.len()).await;
            }
            Err(_) => return,
        }
    }
}
