//! One simulated process of the engine: it starts on what the disk has, is checked against the model, is used
//! by several clients at once, and ends by itself or at any operation.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::extent::ExtentPool;
use runtime::ring::Ring;
use runtime::tasks::{self, Scheduler};
use storage::log::{Log, LogConfig, OpenError};
use storage::recovery::{ListedPartition, RecoveryError, RecoveryOptions, Topics, recover};
use storage::scheduler::DiskScheduler;
use storage::store::{DirectoryLocks, Store, StoreError, StoreOptions};

use super::Counts;
use super::check;
use super::client;
use super::faults::Class;
use super::invariants::Violation;
use super::model::LogModel;
use super::plan::ProcessPlan;
use super::random::Random;
use super::world::{Stop, World};

/// How long the tasks of a stopped process may take to end.
const DRAIN_TIME: Duration = Duration::from_mins(10);

/// The state that is kept from one process to the next.
pub(crate) struct History {
    pub(crate) models: RefCell<Vec<LogModel>>,
    /// Of the next record.
    pub(crate) number: Cell<u64>,
    pub(crate) class: Class,
    pub(crate) configs: Vec<LogConfig>,
    pub(crate) journal_bytes: u64,
    pub(crate) tail_bytes_max: usize,
    pub(crate) writes_per_second: Option<NonZeroU32>,
    pub(crate) direct_writes_seed: Option<u64>,
    pub(crate) counts: RefCell<Counts>,
}

/// A running engine.
pub(crate) struct Process {
    pub(crate) world: Rc<World>,
    pub(crate) history: Rc<History>,
    pub(crate) ring: Ring,
    pub(crate) pool: ExtentPool,
    pub(crate) stores: RefCell<Vec<Rc<Store>>>,
    /// By partition; none while a topic is made again, or when it failed to recover or to open.
    pub(crate) logs: RefCell<Vec<Option<Rc<Log>>>>,
    /// Partitions that recovery keeps closed until the next restart.
    closed_by_recovery: RefCell<BTreeSet<PartitionId>>,
    /// Partitions that must have files, as recovery found them.
    listed: RefCell<Arc<[ListedPartition]>>,
    /// Logs that are being compacted: one round of each at a time, as the broker does it.
    pub(crate) compacting: RefCell<BTreeSet<usize>>,
    /// Something has failed: a restart is due.
    pub(crate) has_failed: Cell<bool>,
    /// The stores are being closed.
    pub(crate) closing: Cell<bool>,
    /// Every store was closed.
    pub(crate) closed: Cell<bool>,
}

/// The result of a check: passed, a broken invariant, or a failed operation that prevented it.
pub(crate) type Checked = Result<(), CheckError>;

#[derive(Debug)]
pub(crate) enum CheckError {
    Broken(Violation),
    /// An operation failed, as it may in this world.
    Failed(String),
}

impl From<Violation> for CheckError {
    fn from(violation: Violation) -> Self {
        Self::Broken(violation)
    }
}

/// Runs one process; returns whether it ended with a clean stop.
pub(crate) fn run_process(
    world: &Rc<World>,
    history: &Rc<History>,
    pool: &ExtentPool,
    plan: &ProcessPlan,
) -> bool {
    tracing::info!("process starts: {plan:?}, {:?}", history.class);
    world.begin_process(plan.operations);
    let ring = Ring::simulated(Rc::clone(world) as Rc<_>).unwrap();
    let scheduler = Scheduler::new(ring.clone());
    let process = Rc::new(Process {
        world: Rc::clone(world),
        history: Rc::clone(history),
        ring,
        pool: pool.clone(),
        stores: RefCell::default(),
        logs: RefCell::default(),
        closed_by_recovery: RefCell::default(),
        listed: RefCell::default(),
        compacting: RefCell::default(),
        has_failed: Cell::default(),
        closing: Cell::default(),
        closed: Cell::default(),
    });
    let watched = Rc::downgrade(&process);
    scheduler.add_source(move || {
        if let Some(process) = watched.upgrade() {
            process.note_acknowledged();
        }
        false
    });
    let outcome = run(&scheduler, &process, plan);
    let closed = matches!(outcome, Some(Ok(()))) && process.closed.get();
    if let Some(Err(CheckError::Broken(violation))) = outcome {
        world.report(violation);
    }
    world.stop();
    let stores: Vec<Weak<Store>> = process.stores.borrow().iter().map(Rc::downgrade).collect();
    process
        .stores
        .borrow()
        .iter()
        .for_each(|store| store.abandon());
    drop(process);
    // What is left runs into errors, and ends.
    scheduler.run_until(tasks::sleep(DRAIN_TIME));
    world.settle(plan.stop);
    if stores.iter().any(|store| store.strong_count() > 0) {
        world.note(Violation::new(
            "NothingIsLeaked",
            "a store outlives its owners",
        ));
    }
    closed
}

fn run(scheduler: &Scheduler, process: &Rc<Process>, plan: &ProcessPlan) -> Option<Checked> {
    let world = Rc::clone(&process.world);
    let mut work = tasks::spawn(Rc::clone(process).work(plan.clone()));
    let outcome = scheduler.run_until(async {
        let mut over = pin!(world.over());
        poll_fn(|context| {
            if over.as_mut().poll(context).is_ready() {
                return Poll::Ready(None);
            }
            Pin::new(&mut work).poll(context).map(Some)
        })
        .await
    });
    // Nothing is cancelled: it runs into errors.
    work.detach();
    outcome
}

impl Process {
    async fn work(self: Rc<Self>, plan: ProcessPlan) -> Checked {
        if plan.calm {
            self.world.no_more_failures();
        }
        self.start(&plan).await?;
        self.history.counts.borrow_mut().starts += 1;
        let mut random = plan.random.clone();
        let clients: Vec<_> = (0..plan.clients)
            .map(|_| {
                let client = client::run(Rc::clone(&self), random.fork(), plan.steps);
                tasks::spawn(client)
            })
            .collect();
        for client in clients {
            client.await;
        }
        if self.has_failed.get() {
            return Ok(());
        }
        client::space_returns(&self).await?;
        if plan.closes {
            self.closing.set(true);
            let late = client::append_until_closed(Rc::clone(&self), random.fork());
            let late = tasks::spawn(late);
            self.close().await?;
            self.closed.set(true);
            late.await;
        }
        Ok(())
    }

    /// Recovers and opens everything, and checks all of it.
    async fn start(&self, plan: &ProcessPlan) -> Checked {
        self.recover().await?;
        if plan.recovers_twice {
            // What recovery keeps closed keeps its entries, for another try.
            let all_are_open = self.closed_by_recovery.borrow().is_empty();
            let again = self.recover().await?;
            if again > 0 && all_are_open {
                let detail = format!("{again} commits are replayed once more");
                return Err(Violation::new("RecoveryIsIdempotent", detail).into());
            }
        }
        let rate = self.history.writes_per_second;
        let directory_locks = DirectoryLocks::default();
        let scheduler =
            Arc::new(DiskScheduler::new(rate).with_random_choices(self.history.direct_writes_seed));
        for shard in 0..plan.shards {
            let options = StoreOptions {
                account: Default::default(),
                data_dir: data_dir(),
                journal_bytes: self.history.journal_bytes,
                tail_bytes_max: self.history.tail_bytes_max,
                late_tail_bytes_max: 2 * self.history.tail_bytes_max,
                shard,
                scheduler: Arc::clone(&scheduler),
                directory_locks: directory_locks.clone(),
            };
            let listed = self.listed.borrow().clone();
            let store = Store::open(self.ring.clone(), self.pool.clone(), options, listed).await;
            let store = store
                .map_err(|error| self.failed("a store", &error, is_journal_corrupt(&error)))?;
            self.stores.borrow_mut().push(store);
        }
        let count = self.history.models.borrow().len();
        self.logs.borrow_mut().resize(count, None);
        for at in 0..count {
            self.open(at).await?;
        }
        Ok(())
    }

    /// Returns how many commits were replayed.
    async fn recover(&self) -> Result<u64, CheckError> {
        let known = |id: Uuid| {
            let models = self.history.models.borrow();
            let model = models.iter().find(|model| model.topic_id() == id);
            model.map(LogModel::topic)
        };
        let topics = Topics {
            name_of: &known,
            is_deleted: &|id| known(id).is_none(),
        };
        let options = RecoveryOptions::default();
        let recovered = recover(&options, &self.ring, &self.pool, &data_dir(), topics).await;
        let report = recovered.map_err(|error| {
            let is_corruption = !matches!(error, RecoveryError::Io { .. });
            self.failed("recovery", &error, is_corruption)
        })?;
        for (_, error) in &report.errors {
            let check_error = self.failed("recovery of a log", error, is_log_corrupt(error));
            if let broken @ CheckError::Broken(_) = check_error {
                return Err(broken);
            }
        }
        *self.listed.borrow_mut() = report.listed;
        *self.closed_by_recovery.borrow_mut() = report.offline.into_iter().collect();
        Ok(report.commits)
    }

    async fn open(&self, at: usize) -> Checked {
        let (id, config) = {
            let models = self.history.models.borrow();
            if models[at].is_corrupt {
                return Ok(());
            }
            (models[at].id(), self.history.configs[at])
        };
        let closed = &self.closed_by_recovery;
        if closed
            .borrow()
            .contains(&PartitionId::new(id.topic_id, id.partition))
        {
            if self.history.class == Class::Corruption {
                self.mark_corrupt(at);
            }
            return Ok(());
        }
        let store = self.store(at);
        match Log::open(&store, id, config).await {
            Ok(log) => {
                self.logs.borrow_mut()[at] = Some(Rc::clone(&log));
                let checked = check::opened(self, at, &store, &log).await;
                if checked.is_err() {
                    self.logs.borrow_mut()[at] = None;
                }
                match checked {
                    Err(CheckError::Failed(_)) if self.history.class == Class::Corruption => {
                        self.mark_corrupt(at);
                        Ok(())
                    }
                    other => other,
                }
            }
            Err(error) => {
                let check_error = self.failed("a log", &error, is_log_corrupt(&error));
                if self.history.class == Class::Corruption
                    && matches!(check_error, CheckError::Failed(_))
                {
                    self.mark_corrupt(at);
                    return Ok(());
                }
                Err(check_error)
            }
        }
    }

    fn mark_corrupt(&self, at: usize) {
        self.history.counts.borrow_mut().corrupt_logs += 1;
        self.history.models.borrow_mut()[at].is_corrupt = true;
    }

    /// Classifies a failure to open something: allowed by the injected faults, or a violation.
    fn failed(&self, what: &str, error: &dyn std::fmt::Display, is_corruption: bool) -> CheckError {
        let allowed = match self.history.class {
            Class::Stops => false,
            Class::Failures => !is_corruption,
            Class::Corruption => true,
        };
        let detail = format!("{what}: {error}");
        if allowed || self.world.is_over() {
            CheckError::Failed(detail)
        } else {
            Violation::new("LogsOpen", detail).into()
        }
    }

    async fn close(&self) -> Checked {
        let stores = self.stores.borrow().clone();
        for store in stores {
            if let Err(error) = store.close().await {
                return Err(self.failed("closing", &error, false));
            }
        }
        Ok(())
    }

    pub(crate) fn store(&self, at: usize) -> Rc<Store> {
        let stores = self.stores.borrow();
        Rc::clone(&stores[at % stores.len()])
    }

    pub(crate) fn log(&self, at: usize) -> Option<Rc<Log>> {
        self.logs.borrow()[at].clone()
    }

    /// What is durable by now must stay.
    fn note_acknowledged(&self) {
        if self.world.is_over() {
            return;
        }
        let mut models = self.history.models.borrow_mut();
        for (model, log) in models.iter_mut().zip(self.logs.borrow().iter()) {
            if let Some(log) = log {
                let is_relaxed = log.config().is_relaxed;
                model.acknowledge(if is_relaxed {
                    log.synced_offset()
                } else {
                    log.durable().get()
                });
            }
        }
    }
}

pub(crate) fn data_dir() -> PathBuf {
    Path::new("/data").to_owned()
}

/// Whether a log failed to open because of its files' content, not because of an I/O error.
fn is_log_corrupt(error: &OpenError) -> bool {
    match error {
        OpenError::Io { source, .. } => source.kind() == std::io::ErrorKind::InvalidData,
        OpenError::Corrupt { .. }
        | OpenError::Missing { .. }
        | OpenError::NeedsRecovery { .. }
        | OpenError::RepairInProgress { .. } => true,
    }
}

fn is_journal_corrupt(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::Journal(storage::journal::JournalError::Format { .. })
    )
}

/// Which of the stops it was, for the plan.
pub(crate) fn draw_stop(random: &mut Random) -> Stop {
    random.choose(&[Stop::Process, Stop::Power, Stop::Power])
}
