//! The lifecycle of a shard's thread: startup, serving, and the flush at shutdown. Shell.
//!
//! Startup has two steps, because the lanes can be created only when every shard's ring exists: the thread reports
//! its notifier, then waits for its [`Assembly`].

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::File;
use std::net::TcpListener;
use std::os::fd::AsFd;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender};
use std::task::{Poll, Waker};
use std::time::Duration;

use anyhow::Context as _;
use config::Settings;
use host::log_dir::LogDir;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use quorum::ControlHandle;
use runtime::clock;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Notifier, Ring, RingOptions, SyncThread};
use runtime::tasks::{Elapsed, Scheduler};
use security::SharedSecurity;
use security::audit;
use storage::disk_account::DiskAccount;
use storage::recovery::ListedPartition;
use storage::scheduler::DiskScheduler;
use storage::store::{Store, StoreOptions};
use tier::Remote;

use crate::disks::relaxed_topics::RelaxedTopics;
use crate::disks::{self, assignment};
use crate::load::sampler;
use crate::maintenance::cleaner::Cleaner;
use crate::maintenance::compaction;
use crate::maintenance::high_watermarks;
use crate::maintenance::producer_expiration;
use crate::maintenance::reopen;
use crate::maintenance::retention;
use crate::maintenance::scrub;
use crate::maintenance::scrubber::Scrubber;
use crate::net::socket_memory;
use crate::net::{close_log, listener, reload};
use crate::replication::{isr_changes, lost_records, sickness};
use crate::shard::mailbox::{Lanes, Mailbox};
use crate::shard::{ACCEPTOR, Parts, Shard};
use crate::tiering::rounds;
use crate::watchdog::{self, BrokerCondition};

/// How often connections are checked for timeouts.
const SWEEP_INTERVAL: Duration = Duration::from_secs(5);
const SPACE_INTERVAL: Duration = Duration::from_secs(1);
/// The fraction of `millrace.shutdown.timeout.ms` that in-flight requests get to complete. The rest is for the
/// flush.
const DRAIN_PART: f64 = 0.5;
const DRAIN_STEP: Duration = Duration::from_millis(10);

/// What a shard's thread reports while it starts.
#[derive(Debug)]
pub(crate) enum StartReport {
    /// Its ring exists.
    Ring {
        index: usize,
        notifier: Notifier,
        io: String,
    },
    /// It serves requests.
    Serving,
    Failed(anyhow::Error),
}

/// What a shard's thread is given once all rings exist and the data is recovered.
pub(crate) struct Assembly {
    pub(crate) lanes: Arc<Lanes<Shard>>,
    pub(crate) control: ControlHandle,
    pub(crate) own_controller: Option<ControlHandle>,
    pub(crate) broker_epoch: i64,
    pub(crate) relaxed_topics: Arc<RelaxedTopics>,
    pub(crate) condition: Arc<BrokerCondition>,
    /// None when compaction is switched off.
    pub(crate) cleaner: Option<Cleaner>,
    /// None when the scrub is switched off.
    pub(crate) scrubber: Option<Scrubber>,
    /// Partitions that recovery could not bring up to date.
    pub(crate) unrecovered: Arc<[PartitionId]>,
    /// Each directory, with the partitions that must have files there.
    pub(crate) listed: Vec<(Arc<LogDir>, Arc<[ListedPartition]>)>,
    /// None when tiered storage is off.
    pub(crate) remote: Option<Remote>,
    pub(crate) deleted_topics: BTreeSet<Uuid>,
    pub(crate) security: SharedSecurity,
}

/// What a shard's thread is started with.
pub(crate) struct ShardStart {
    pub(crate) index: usize,
    pub(crate) settings: Arc<Settings>,
    pub(crate) ring: RingOptions,
    pub(crate) store: StoreOptions,
    pub(crate) shared_disks: Vec<SharedDisk>,
    /// Shared by all shards.
    pub(crate) sync_thread: Option<SyncThread>,
    /// The data directory's lock file, which the ring holds.
    pub(crate) lock: File,
    pub(crate) reports: SyncSender<StartReport>,
    pub(crate) assembly: Receiver<Assembly>,
}

/// What all shards share about one log directory.
#[derive(Clone)]
pub(crate) struct SharedDisk {
    pub(crate) scheduler: Arc<DiskScheduler>,
    pub(crate) account: Arc<DiskAccount>,
}

/// With a seed, commits choose their direct writes and their overlap at random.
pub(crate) fn shared_disks(
    settings: &Settings,
    dirs: usize,
    random_seed: Option<u64>,
) -> Vec<SharedDisk> {
    let rate = settings.limits.disk_writes_per_second;
    let disk = |_| SharedDisk {
        scheduler: Arc::new(DiskScheduler::new(rate).with_random_choices(random_seed)),
        account: Arc::new(DiskAccount::new(
            settings.limits.disk_reserve_bytes,
            settings.shards,
        )),
    };
    (0..dirs).map(disk).collect()
}

/// The body of a shard's thread. Returns at shutdown, with whether all data was flushed.
pub(crate) fn run(start: ShardStart) -> bool {
    let reports = start.reports.clone();
    run_shard(start).unwrap_or_else(|error| {
        // If the receiver is gone, another shard has failed first.
        drop(reports.send(StartReport::Failed(error)));
        false
    })
}

fn start_ring(start: &ShardStart) -> anyhow::Result<Ring> {
    let ring = Ring::new(&start.ring)?;
    if let directories @ 2.. = start.settings.log_dirs.len() {
        let (shards, limit) = (start.settings.shards, host::threads::limit());
        ring.allow_threads(host::threads::for_ring(directories, shards, limit));
    }
    ring.hold(start.lock.as_fd())
        .context("cannot hold the data directory's lock")?;
    Ok(ring)
}

fn run_shard(start: ShardStart) -> anyhow::Result<bool> {
    let ring = start_ring(&start)?;
    let io = describe_io(&ring, &start.settings)?;
    if let Some(thread) = start.sync_thread {
        ring.share_sync_thread(thread);
    }
    start.reports.send(StartReport::Ring {
        index: start.index,
        notifier: ring.notifier(),
        io,
    })?;
    let Ok(assembly) = start.assembly.recv() else {
        return Ok(false); // startup was aborted
    };
    let scheduler = Scheduler::new(ring.clone());
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: start.settings.per_shard(start.settings.limits.tail_bytes),
    });
    let opening = open_stores(
        &ring,
        &pool,
        start.store,
        assembly.listed,
        start.shared_disks,
    );
    let stores = scheduler.run_until(opening)?;
    let mailbox = Mailbox::new(start.index, Arc::clone(&assembly.lanes), ring.clone());
    let parts = Parts {
        ring,
        pool,
        stores,
        mailbox: Rc::clone(&mailbox),
        control: assembly.control,
        own_controller: assembly.own_controller,
        broker_epoch: assembly.broker_epoch,
        relaxed_topics: assembly.relaxed_topics,
        unrecovered: assembly.unrecovered,
        condition: assembly.condition,
        security: assembly.security,
    };
    let shard = Rc::new(Shard::new(start.index, start.settings, parts));
    let state = Rc::clone(&shard);
    scheduler.add_source(move || {
        mailbox.drain(&state);
        mailbox.has_mail()
    });
    let is_clean = scheduler.run_until(async move {
        if let Some(cleaner) = assembly.cleaner {
            runtime::tasks::spawn(compaction::run(Rc::clone(&shard), cleaner)).detach();
        }
        if let Some(scrubber) = assembly.scrubber {
            runtime::tasks::spawn(scrub::run(Rc::clone(&shard), scrubber)).detach();
        }
        if let Some(remote) = assembly.remote {
            runtime::tasks::spawn(rounds::run(
                Rc::clone(&shard),
                remote,
                assembly.deleted_topics,
            ))
            .detach();
        }
        runtime::tasks::spawn(assignment::run(Rc::clone(&shard))).detach();
        // It keeps the memory within its limit, so it must not wait behind requests.
        runtime::tasks::spawn_finisher(super::caches::run(Rc::clone(&shard))).detach();
        runtime::tasks::spawn(socket_memory::report_backpressure(Rc::clone(&shard))).detach();
        runtime::tasks::spawn(sampler::run(Rc::clone(&shard))).detach();
        super::balancing::start(&shard);
        serve(shard, start.reports).await
    });
    Ok(is_clean)
}

/// Describes the ring for the banner. Fails if io_uring is required and forbidden.
fn describe_io(ring: &Ring, settings: &Settings) -> anyhow::Result<String> {
    let io_setting = settings.value_of("millrace.io");
    let requires_io_uring = io_setting.is_some_and(|value| value.text.trim() == "io_uring");
    let io = match ring.fallback_reason() {
        Some(refusal) if requires_io_uring => anyhow::bail!("{refusal}"),
        Some(refusal) => format!("{}; as durable, but slower: {refusal}", ring.features()),
        None => ring.features().to_string(),
    };
    Ok(io)
}

/// Opens a store in each log directory. `options` are those of the first directory, which must open; another that
/// fails goes offline.
async fn open_stores(
    ring: &Ring,
    pool: &ExtentPool,
    mut options: StoreOptions,
    listed: Vec<(Arc<LogDir>, Arc<[ListedPartition]>)>,
    shared_disks: Vec<SharedDisk>,
) -> anyhow::Result<Vec<(Arc<LogDir>, Option<Rc<Store>>)>> {
    options.tail_bytes_max /= listed.len();
    options.late_tail_bytes_max /= listed.len();
    let mut stores = Vec::new();
    for ((dir, listed), disk) in listed.into_iter().zip(shared_disks) {
        (options.scheduler, options.account) = (disk.scheduler, disk.account);
        let open = |options| Store::open(ring.clone(), pool.clone(), options, listed);
        let is_first = stores.is_empty();
        let store = if is_first {
            Some(open(options.clone()).await?)
        } else if dir.is_offline() {
            None
        } else {
            let options = StoreOptions {
                data_dir: dir.path.clone(),
                ..options.clone()
            };
            let opened = open(options).await;
            opened.inspect_err(|error| dir.take_offline(error)).ok()
        };
        stores.push((dir, store));
    }
    Ok(stores)
}

/// Starts accepting connections. Runs on the acceptor shard.
pub(crate) fn accept(shard: &Rc<Shard>, listeners: Vec<(usize, TcpListener)>) {
    let shard = Rc::clone(shard);
    let accepting = async move {
        reload::start(&shard).await;
        for (index, socket) in listeners {
            runtime::tasks::spawn(listener::accept(Rc::clone(&shard), socket, index)).detach();
        }
    };
    runtime::tasks::spawn(accepting).detach();
}

/// Starts the background tasks and serves until shutdown. Returns whether all data was flushed.
pub(crate) async fn serve(shard: Rc<Shard>, reports: SyncSender<StartReport>) -> bool {
    super::fetches::start(&shard);
    crate::net::clients::start(&shard);
    runtime::tasks::spawn(reopen::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(sweep(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(watch_space(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(retention::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(producer_expiration::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(high_watermarks::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(disks::healing::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(isr_changes::run(Rc::clone(&shard))).detach();
    runtime::tasks::spawn(sickness::run(Rc::clone(&shard))).detach();
    // A saturated shard must not be taken for a blocked one.
    runtime::tasks::spawn_finisher(report_progress(Rc::clone(&shard))).detach();
    if shard.index == ACCEPTOR && shard.settings.cluster.has_broker {
        runtime::tasks::spawn(watchdog::peers::run(Rc::clone(&shard))).detach();
        runtime::tasks::spawn(watchdog::reachability::run(Rc::clone(&shard))).detach();
    }
    // The main thread drops the receiver only when it aborts startup.
    drop(reports.send(StartReport::Serving));
    shard.stop.requested().await;
    for store in shard.disks.stores() {
        store.lift_write_budget();
    }
    let (index, time) = (shard.index, shard.settings.shutdown_timeout);
    let begun = clock::monotonic();
    // A replica between two shards would miss the last checkpoint of the high watermarks.
    shard.moves.wait_for(|_| true).await;
    drain(&shard, time.mul_f64(DRAIN_PART)).await;
    let left = (begun + time).saturating_sub(clock::monotonic());
    let checkpointing = async {
        sync_relaxed_logs(&shard).await;
        high_watermarks::save(&shard).await;
    };
    let closing = futures_lite::future::zip(shard.disks.close(), checkpointing);
    let closed = runtime::tasks::timeout(left, async { closing.await.0 }).await;
    match &closed {
        Ok(Ok(())) => {}
        Ok(Err(error)) => tracing::error!("shard {index}: not closed cleanly: {error}"),
        Err(Elapsed) => tracing::warn!(
            "shard {index}: not flushed within millrace.shutdown.timeout.ms; recovery will run at the next startup"
        ),
    }
    shard
        .relaxed_topics
        .keep(&lost_records::pending_topics(&shard));
    matches!(closed, Ok(Ok(())))
}

/// A high watermark checkpoint covers only what is on disk.
async fn sync_relaxed_logs(shard: &Shard) {
    for (_, partition) in shard.partitions.all_open() {
        let log = partition.log();
        if log.synced_offset() < log.durable().get() && !log.sync().await && !log.is_deleted() {
            let (from, to) = (log.synced_offset(), log.durable().get());
            tracing::error!(partition = %log.id(), from, to, "acknowledged records of a relaxed topic could not be written; this replica loses them");
        }
    }
}

/// Closes idle connections, those of deleted users and, when request memory is stuck, those that hold it and send too slowly.
async fn sweep(shard: Rc<Shard>) {
    let idle_max = shard.settings.limits.connection_idle_max;
    loop {
        runtime::tasks::sleep(SWEEP_INTERVAL).await;
        close_log::log_suppressed();
        audit::log_suppressed();
        let now = clock::monotonic();
        shard.clients.nodes.close_expired_candidates(now);
        let memory_is_stuck = shard.clients.is_request_memory_stuck();
        let mut any = false;
        for (_, connection) in shard.clients.connections.borrow().iter() {
            if let Some(reason) = connection.reason_to_close(now, idle_max, memory_is_stuck) {
                close_log::closed(connection.peer, &reason);
                connection.shut_down();
                any = true;
            }
        }
        if any {
            shard.fetches.watches.fire_all();
        }
    }
}

async fn report_progress(shard: Rc<Shard>) {
    loop {
        shard.condition.shards[shard.index].report_progress();
        runtime::tasks::sleep(watchdog::REPORT_INTERVAL).await;
    }
}

/// Checks the free disk space even when nothing is appended, because other processes use the disk too. Also reports
/// the limit on producers.
async fn watch_space(shard: Rc<Shard>) {
    loop {
        disks::check_all(&shard);
        for store in shard.disks.stores() {
            if let Some(setting) = store.take_reached_producer_limit() {
                shard.reached_limits.report(setting);
            }
        }
        runtime::tasks::sleep(SPACE_INTERVAL).await;
    }
}

/// Waits a bounded time for in-flight requests to complete, both here and on the other shards, which may still call
/// this one.
async fn drain(shard: &Shard, time: Duration) {
    for (_, connection) in shard.clients.connections.borrow().iter() {
        connection.stop_reading();
    }
    shard.fetches.watches.fire_all();
    let deadline = clock::monotonic() + time;
    while !shard.clients.connections.borrow().is_empty() && clock::monotonic() < deadline {
        runtime::tasks::sleep(DRAIN_STEP).await;
    }
    for (_, connection) in shard.clients.connections.borrow().iter() {
        connection.shut_down();
    }
    let lanes = shard.mailbox.lanes();
    lanes.mark_drained();
    while !lanes.all_drained() && clock::monotonic() < deadline {
        runtime::tasks::sleep(DRAIN_STEP).await;
    }
}

/// A shard's shutdown flag.
#[derive(Debug, Default)]
pub(crate) struct Stop {
    is_requested: Cell<bool>,
    waiter: RefCell<Option<Waker>>,
}

impl Stop {
    pub(crate) fn request(&self) {
        self.is_requested.set(true);
        if let Some(waiter) = self.waiter.take() {
            waiter.wake();
        }
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.is_requested.get()
    }

    async fn requested(&self) {
        std::future::poll_fn(|context| {
            if self.is_requested.get() {
                return Poll::Ready(());
            }
            *self.waiter.borrow_mut() = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}
