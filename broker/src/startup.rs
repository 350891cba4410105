//! Broker startup and shutdown. Shell; runs on the main thread.
//!
//! Startup order: resource limits, ownership of the directories, their locks, listening sockets (so that a port in
//! use is detected before anything is modified), rings, metadata, journal recovery, shards, client connections.
//! Shutdown order: move leadership away, drain connections, flush the logs, then stop the metadata thread.

use std::cell::RefCell;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread::JoinHandle;

use anyhow::{Context, bail};
use config::Settings;
use config::effective::Listener;
use config::listeners::SecurityProtocol;
use controller::configs::MIN_ISR;
use host::directory::DirectoryLock;
use host::fatal::Fatal;
use host::file_system::FileSystem;
use host::log_dir::LogDirs;
use host::logging;
use host::{Resource, cores};
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, ConfigResource};
use protocol::partition_id::PartitionId;
use quorum::Control;
use quorum::format::data_dirs;
use quorum::link::cluster_link::ClusterLink;
use quorum::link::dead_broker::FailureDetection;
use quorum::link::{LifecycleManager, LinkOptions};
use quorum::node_options::{control_options, controller_endpoints, endpoints};
use runtime::clock;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Notifier, Ring, RingOptions, SyncThread};
use security::SharedSecurity;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use storage::recovery::{Format, RecoveryOptions, RecoveryReport, Topics, raise_format};
use storage::store::{DirectoryLocks, StoreOptions};
use tier::Remote;

use crate::banner::{self, Started};
use crate::disks::relaxed_topics::RelaxedTopics;
use crate::maintenance::cleaner::Cleaner;
use crate::maintenance::scrubber::Scrubber;
use crate::metrics::http;
use crate::metrics::monitor::{BrokerState, Monitor};
use crate::net::listener;
use crate::net::socket_memory;
use crate::replication::handover;
use crate::shard::mailbox::Lanes;
use crate::shard::placement::{Placer, StartupLogs};
use crate::shard::run::{self, Assembly, ShardStart, StartReport};
use crate::shard::{ACCEPTOR, Shard};
use crate::watchdog::{self, BrokerCondition, Watchdog};
use crate::{balancer, disks, tiering};

/// The memory that recovery may keep pooled. It is freed before the shards start.
const RECOVERY_POOL_BYTES: usize = 16 << 20;

/// The fraction of the shutdown timeout in which other brokers take over this broker's leaderships. Half of it is for
/// replicating what it has acknowledged.
const HANDOVER_FRACTION: f64 = 0.3;

/// Runs the broker until it is shut down.
///
/// # Errors
/// The cause of a failed startup or of a fatal error, with the remedy if there is one.
pub(crate) fn run(mut settings: Settings) -> anyhow::Result<()> {
    clock::monotonic(); // the first call sets the clock's origin
    // `nohup` ignores SIGHUP so that the broker outlives its terminal; keep it ignored.
    let stop_signals = [SIGTERM, SIGINT, SIGHUP].into_iter();
    let stop_signals = stop_signals.filter(|signal| *signal != SIGHUP || !host::is_ignored(SIGHUP));
    let mut signals = Signals::new(stop_signals).context("cannot wait for signals")?;
    let fatal = Fatal::new(signals.handle());
    raise_limits(&settings);
    drop_unusable_controller_listeners(&mut settings);
    let security = security::load(&settings.listeners, settings.layers())?;
    check_outbound(&settings, &security)?;
    let (dirs, locks, Ports { listeners, http }) = lock_directories_and_bind(&mut settings)?;
    let remote = tiering::open(&settings)?;
    let ports = settings
        .shown_listeners()
        .map(|listener| listener.endpoint.port)
        .collect();
    let settings = Arc::new(settings);
    let cores = shard_cores(&settings);
    let shards = Shards::spawn(&settings, cores.as_deref(), &locks[0], dirs)?;
    let monitor = shards.monitor(&settings, &security);
    let serve_http = |socket| http::start(&settings, socket, Arc::clone(&monitor));
    let http = http.map(serve_http).transpose()?;
    raise_format_if_in_cluster(&settings)?;
    let mut should_stop = || fatal.is_raised() || signals.pending().next().is_some();
    let sockets = controller_sockets(&settings, &listeners)?;
    let options = observer_options(&settings, &security, &shards, &fatal);
    let link = link_to_cluster(&settings, options, sockets, &shards, &mut should_stop)?;
    fatal.check()?;
    let Some(mut link) = link else {
        tracing::info!("stopped before startup completed");
        return Ok(());
    };
    monitor.set_joined(link.local_controller());
    if !data_dirs::is_same(&settings.data_dir, data_dirs::identity_directory(&settings)) {
        data_dirs::copy_identity(&settings.data_dir, &settings.metadata_dir)?;
    }
    warn_of_overridden_min_isr(&settings, link.metadata().initial_image());
    let recovered = recover_all(&settings, &link, &shards.dirs)?;
    let (io, lanes) = (shards.io.clone(), Arc::clone(&shards.lanes));
    let background = Background::start(&settings, &locks[0], remote)?;
    let relaxed_topics = Arc::clone(&shards.relaxed_topics);
    let (condition, dirs) = (Arc::clone(&shards.condition), Arc::clone(&shards.dirs));
    let threads = shards.serve(&link, &security, &background, &recovered)?;
    drop(background); // the shards have it: its threads end with them
    let watchdog = start_watchdog(&settings, (condition, dirs), &link, &listeners)?;
    balancer::start(&settings, &security, &link, &lanes);
    if link.serve(should_stop)? {
        lanes.send(ACCEPTOR, move |shard| run::accept(shard, listeners));
        monitor.set_state(BrokerState::Running);
        logging::ready(settings.node_id);
        let took = clock::monotonic();
        let started = Started {
            ports,
            cores,
            io,
            took,
            http,
            file_system: FileSystem::of(&settings.data_dir.join(host::directory::LOCK_FILE))
                .weakness(),
        };
        banner::show(&settings, &started);
        wait_for_signal(signals);
    }
    monitor.set_state(BrokerState::Stopping);
    if !fatal.is_raised() {
        hand_over(&settings, &lanes, &link);
    }
    drop(watchdog);
    link.stop(stop(&lanes, threads, &relaxed_topics));
    tracing::info!("stopped");
    fatal.check()
}

fn hand_over(settings: &Settings, lanes: &Lanes<Shard>, link: &ClusterLink) {
    let time = settings.shutdown_timeout.mul_f64(HANDOVER_FRACTION);
    let deadline = clock::monotonic() + time;
    handover::block_until_prepared(lanes, time / 2);
    link.controlled_shutdown(deadline.saturating_sub(clock::monotonic()).max(time / 2));
}

/// Other nodes can join a node that has a controller listener.
fn raise_format_if_in_cluster(settings: &Settings) -> anyhow::Result<()> {
    if settings
        .listeners
        .iter()
        .any(|listener| listener.controller)
    {
        raise_format(&settings.data_dir, Format::InCluster)?;
    }
    Ok(())
}

/// A controller without a broker needs none.
fn start_watchdog(
    settings: &Settings,
    (condition, dirs): (Arc<BrokerCondition>, LogDirs),
    link: &ClusterLink,
    listeners: &[(usize, TcpListener)],
) -> anyhow::Result<Option<watchdog::thread::Running>> {
    if !settings.cluster.has_broker {
        return Ok(None);
    }
    let controller = link.local_controller();
    let watchdog = Watchdog::new(settings, condition, dirs, controller, clock::monotonic());
    let running = watchdog::thread::start(watchdog, settings, listeners);
    Ok(Some(running.context("cannot start the watchdog")?))
}

/// Raises the resource limits as far as permitted. A shortfall is a warning only if it constrains this broker.
/// Whether it is fatal shows when a ring or a socket is created.
fn raise_limits(settings: &Settings) {
    let descriptors_min = match settings.limits.connections_max {
        // Kafka's default, which means unlimited.
        count if count == i32::MAX.unsigned_abs() => host::DESCRIPTORS_MIN,
        count => host::DESCRIPTORS_MIN.max(u64::from(count) + host::DESCRIPTORS_FOR_FILES),
    };
    let wanted = [
        (
            Resource::Descriptors,
            host::DESCRIPTORS_REQUESTED.max(descriptors_min),
            descriptors_min,
        ),
        (
            Resource::LockedMemory,
            host::LOCKED_MEMORY_REQUESTED,
            host::LOCKED_MEMORY_MIN,
        ),
    ];
    for (resource, wanted, minimum) in wanted {
        match host::raise(resource, wanted) {
            Ok(allowance) => match allowance.shortage(wanted) {
                Some(shortage) if allowance.shortage(minimum).is_some() => {
                    tracing::warn!("{shortage}");
                }
                Some(shortage) => tracing::debug!("{shortage}"),
                None => {}
            },
            Err(error) => tracing::warn!("cannot read the limits of this process: {error}"),
        }
    }
    host::grow_descriptor_table();
}

/// Removes controller listeners that cannot be used: this node has no controller, or its controller needs no other
/// node and the listener's security cannot be loaded.
fn drop_unusable_controller_listeners(settings: &mut Settings) {
    let (cluster, layers) = (settings.cluster.clone(), settings.layers().clone());
    let has_valid_security = |listener: &Listener| {
        let loaded = security::load_listener(listener, &layers, None);
        loaded
            .inspect_err(|error| tracing::warn!("{error:#}; the listener stays closed"))
            .is_ok()
    };
    settings.listeners.retain(|listener| {
        !listener.controller
            || (cluster.has_controller
                && (cluster.needs_other_nodes() || has_valid_security(listener)))
    });
}

/// Checks that a node that depends on other nodes has valid security settings for connecting to them.
fn check_outbound(settings: &Settings, security: &SharedSecurity) -> anyhow::Result<()> {
    let (cluster, security) = (&settings.cluster, security.load());
    let to_brokers = security
        .to_brokers
        .as_ref()
        .ok()
        .and_then(|outbound| outbound.credentials.as_ref());
    let name = config::replication::listener(settings.layers());
    let mut own = settings.listeners.iter().zip(&security.listeners);
    let sasl = own
        .find(|(listener, _)| listener.endpoint.name == name)
        .and_then(|(_, security)| security.sasl.as_ref());
    if let (Some(credentials), Some(sasl)) = (to_brokers, sasl)
        && !sasl.is_enabled(credentials.mechanism().name())
    {
        bail!(
            "sasl.mechanism.inter.broker.protocol is not in sasl.enabled.mechanisms of the listener {name}"
        );
    }
    match (&security.to_controllers, &security.to_brokers) {
        (Err(reason), _) if cluster.needs_other_nodes() => bail!("{reason}"),
        (_, Err(reason)) if cluster.needs_other_nodes() && cluster.has_broker => bail!("{reason}"),
        _ => Ok(()),
    }
}

/// The sockets that a node listens on.
struct Ports {
    /// Each with the index of its listener.
    listeners: Vec<(usize, TcpListener)>,
    http: Option<TcpListener>,
}

/// Locks the data directories and binds the ports. For a new directory the ports come first, so that a port in use
/// leaves it untouched. A used directory is locked first, because its lock waits for a killed process and names a
/// running one.
fn lock_directories_and_bind(
    settings: &mut Settings,
) -> anyhow::Result<(LogDirs, Vec<DirectoryLock>, Ports)> {
    if settings.data_dir.join(host::directory::LOCK_FILE).exists() {
        let (dirs, locks) = disks::start::lock_all(settings)?;
        return Ok((dirs, locks, bind(settings)?));
    }
    let ports = bind(settings)?;
    let (dirs, locks) = disks::start::lock_all(settings)?;
    Ok((dirs, locks, ports))
}

/// With eligible leader replicas the first controller stores `min.insync.replicas` for the cluster, and that overrides
/// later changes of the configuration file.
fn warn_of_overridden_min_isr(settings: &Settings, image: &ClusterImage) {
    let stored = image
        .configs
        .value(&ConfigResource::default_broker(), MIN_ISR);
    if settings.layers().is_given(MIN_ISR)
        && let Some(configured) = settings.value_of(MIN_ISR).map(|value| value.text.trim())
        && let Some(stored) = stored.map(str::trim).filter(|stored| *stored != configured)
    {
        tracing::warn!(
            "{MIN_ISR}={configured} of this node's configuration is ignored: the cluster-wide value is {stored}. To change it: \
             millrace config set broker \"\" {MIN_ISR}={configured}"
        );
    }
}

/// Binds every listener; port 0 becomes the port that was bound.
fn bind(settings: &mut Settings) -> anyhow::Result<Ports> {
    let mut bound = Vec::new();
    let sockets = settings.sockets;
    for (index, listener) in settings.listeners.iter_mut().enumerate() {
        let endpoint = &mut listener.endpoint;
        let host_sockets = listener::bind(&endpoint.host, endpoint.port, &sockets)?;
        endpoint.port = host_sockets[0].local_addr()?.port();
        if listener.advertised_port == 0 {
            listener.advertised_port = endpoint.port;
        }
        bound.extend(host_sockets.into_iter().map(|socket| (index, socket)));
    }
    Ok(Ports {
        listeners: bound,
        http: http::bind(settings)?,
    })
}

/// The core of each shard, or `None` if shards are not pinned.
fn shard_cores(settings: &Settings) -> Option<Vec<usize>> {
    if !settings.pin_cores {
        return None;
    }
    cores::for_shards(settings.shards)
}

fn ring_options(settings: &Settings) -> RingOptions {
    RingOptions {
        fallback: settings.ring_fallback(),
        ..RingOptions::default()
    }
}

/// For a thread that does one thing at a time.
fn small_ring(settings: &Settings) -> RingOptions {
    RingOptions {
        entries: 64,
        small_buffers: 4,
        ..ring_options(settings)
    }
}

/// The background threads shared by all shards. Each does one thing at a time, so their rings are small.
struct Background {
    cleaner: Option<Cleaner>,
    scrubber: Option<Scrubber>,
    remote: Option<Remote>,
}

impl Background {
    fn start(
        settings: &Settings,
        lock: &DirectoryLock,
        remote: Option<Remote>,
    ) -> anyhow::Result<Self> {
        let ring = small_ring(settings);
        let cleaner = settings.cleaner.enabled;
        let cleaner = cleaner.then(|| Cleaner::start(ring.clone(), lock.file().try_clone()?));
        let rate = settings.scrub.bytes_per_second;
        let scrubber = (rate > 0.0).then(|| Scrubber::start(ring, lock.file().try_clone()?, rate));
        Ok(Self {
            cleaner: cleaner.transpose()?,
            scrubber: scrubber.transpose()?,
            remote,
        })
    }
}

/// The shards' threads with their rings, before they serve.
struct Shards {
    dirs: LogDirs,
    condition: Arc<BrokerCondition>,
    relaxed_topics: Arc<RelaxedTopics>,
    startup_logs: StartupLogs,
    lanes: Arc<Lanes<Shard>>,
    /// A description of the I/O backend, for the banner.
    io: String,
    threads: Vec<JoinHandle<bool>>,
    assemblies: Vec<SyncSender<Assembly>>,
    reports: Receiver<StartReport>,
}

impl Shards {
    fn spawn(
        settings: &Arc<Settings>,
        cores: Option<&[usize]>,
        lock: &DirectoryLock,
        dirs: LogDirs,
    ) -> anyhow::Result<Self> {
        let check_sockets = socket_memory::monitor::start(settings)
            .context("cannot start the thread that monitors sockets")?;
        host::memory::start(
            settings.limits.memory_budgets(),
            settings.shards,
            check_sockets,
        )
        .context("cannot start the thread that monitors memory")?;
        start_thread_pools(settings, &dirs).context("cannot start a thread")?;
        let (report, reports) = mpsc::sync_channel(settings.shards as usize * 2);
        let (mut threads, mut assemblies) = (Vec::new(), Vec::new());
        let directory_locks = DirectoryLocks::default();
        let shared_disks = run::shared_disks(settings, dirs.len(), crash_test_seed());
        // If this fails, each store tries again and logs why.
        let sync_thread = SyncThread::start(&settings.data_dir).ok();
        for shard in 0..settings.shards {
            let (assemble, assembly) = mpsc::sync_channel(1);
            assemblies.push(assemble);
            let index = shard as usize;
            let start = ShardStart {
                index,
                settings: Arc::clone(settings),
                ring: ring_options(settings),
                store: store_options(settings, shard, directory_locks.clone()),
                shared_disks: shared_disks.clone(),
                sync_thread: sync_thread.clone(),
                lock: lock.file().try_clone()?,
                reports: report.clone(),
                assembly,
            };
            threads.push(spawn(index, cores.map(|cores| cores[index]), start)?);
        }
        let (notifiers, io) = wait_for_rings(&reports, threads.len())?;
        let lanes = Lanes::new(notifiers, settings.limits.mailbox_messages as usize);
        Ok(Self {
            relaxed_topics: Arc::new(RelaxedTopics::open(&settings.data_dir, &dirs)),
            condition: BrokerCondition::new(threads.len(), dirs.len()),
            dirs,
            startup_logs: StartupLogs::default(),
            lanes,
            io,
            threads,
            assemblies,
            reports,
        })
    }

    fn monitor(&self, settings: &Arc<Settings>, security: &SharedSecurity) -> Arc<Monitor> {
        let driver = self.io.split([' ', ',']).next().unwrap_or_default();
        Arc::new(Monitor::new(
            Arc::clone(settings),
            Arc::clone(security),
            Arc::clone(&self.lanes),
            driver.to_owned(),
            Arc::clone(&self.dirs),
            Arc::clone(&self.condition),
        ))
    }

    fn serve(
        self,
        link: &ClusterLink,
        security: &SharedSecurity,
        background: &Background,
        recovered: &[RecoveryReport],
    ) -> anyhow::Result<Vec<JoinHandle<bool>>> {
        let fenced: Arc<[PartitionId]> = recovered
            .iter()
            .flat_map(|report| &report.offline)
            .copied()
            .collect();
        let listed = recovered.iter().flat_map(|report| report.listed.iter());
        self.startup_logs
            .get_or_init(|| listed.map(|listed| listed.id).collect());
        for assemble in &self.assemblies {
            let assembly = Assembly {
                lanes: Arc::clone(&self.lanes),
                control: link.metadata().handle(),
                own_controller: link.local_controller(),
                broker_epoch: link.lifecycle.broker_epoch(),
                relaxed_topics: Arc::clone(&self.relaxed_topics),
                condition: Arc::clone(&self.condition),
                cleaner: background.cleaner.clone(),
                scrubber: background.scrubber.clone(),
                unrecovered: Arc::clone(&fenced),
                listed: self
                    .dirs
                    .iter()
                    .cloned()
                    .zip(recovered.iter().map(|report| Arc::clone(&report.listed)))
                    .collect(),
                remote: background.remote.clone(),
                deleted_topics: link.metadata().deleted_topics().clone(),
                security: Arc::clone(security),
            };
            assemble
                .send(assembly)
                .context("a shard exited during startup")?;
        }
        for _ in &self.threads {
            match self
                .reports
                .recv()
                .context("a shard exited during startup")?
            {
                StartReport::Serving => {}
                StartReport::Failed(error) => return Err(error),
                StartReport::Ring { index, .. } => bail!("shard {index} started twice"),
            }
        }
        Ok(self.threads)
    }
}

/// Each pool keeps the thread that it gets here, so that its work goes on if the process later reaches a thread limit.
fn start_thread_pools(settings: &Settings, dirs: &LogDirs) -> std::io::Result<()> {
    let paths = dirs.iter().map(|dir| dir.path.clone()).collect();
    let threads_max = host::threads::for_files(settings.shards, host::threads::limit());
    runtime::ring::divide_file_threads(paths, threads_max);
    host::resolver::THREADS.start()?;
    crate::shard::computing::THREADS.start()
}

fn spawn(index: usize, core: Option<usize>, start: ShardStart) -> anyhow::Result<JoinHandle<bool>> {
    let thread = std::thread::Builder::new()
        .name(format!("shard-{index}"))
        .spawn(move || {
            if let Some(core) = core
                && let Err(error) = cores::dedicate_thread(core)
            {
                tracing::warn!("cannot pin shard {index} to core {core}: {error}");
            }
            run::run(start)
        });
    thread.with_context(|| format!("cannot start the thread of shard {index}"))
}

/// The crash tests make the broker choose between journal and segment at random.
fn crash_test_seed() -> Option<u64> {
    let seed = std::env::var("TEST_DIRECT_WRITES_SEED").ok()?;
    let seed = seed.parse().ok()?;
    tracing::warn!(
        "TEST_DIRECT_WRITES_SEED is set: appends go to journal or segment, and commits overlap, at random"
    );
    Some(seed)
}

fn store_options(settings: &Settings, shard: u32, directory_locks: DirectoryLocks) -> StoreOptions {
    StoreOptions {
        data_dir: settings.data_dir.clone(),
        journal_bytes: settings.limits.journal_bytes,
        tail_bytes_max: settings.per_shard(settings.limits.tail_bytes),
        late_tail_bytes_max: settings.per_shard(settings.limits.tail_bytes_max),
        shard,
        directory_locks,
        // Those of each directory are set when its store is opened.
        scheduler: Arc::default(),
        account: Arc::default(),
    }
}

/// Waits for every shard's ring.
fn wait_for_rings(
    reports: &Receiver<StartReport>,
    shards: usize,
) -> anyhow::Result<(Vec<Notifier>, String)> {
    let mut notifiers = vec![None; shards];
    let mut io_text = String::new();
    for _ in 0..shards {
        match reports.recv().context("a shard exited during startup")? {
            StartReport::Ring {
                index,
                notifier,
                io,
            } => {
                notifiers[index] = Some(notifier);
                io_text = io;
            }
            StartReport::Failed(error) => return Err(error),
            StartReport::Serving => bail!("a shard serves before it was assembled"),
        }
    }
    Ok((notifiers.into_iter().flatten().collect(), io_text))
}

/// Starts the controller, if this node has one, and joins the cluster. Returns `None` if shutdown is requested
/// meanwhile.
fn link_to_cluster(
    settings: &Settings,
    options: LinkOptions,
    controller_sockets: Vec<(usize, String, TcpListener)>,
    shards: &Shards,
    should_stop: &mut dyn FnMut() -> bool,
) -> anyhow::Result<Option<ClusterLink>> {
    let lanes = Arc::clone(&shards.lanes);
    let startup_logs = Arc::clone(&shards.startup_logs);
    let placer = RefCell::new(Placer::new(settings.node_id, lanes.shards(), startup_logs));
    let format = disks::format::FormatUpdater::new(settings.data_dir.clone());
    let (relaxed_topics, durability) = (Arc::clone(&shards.relaxed_topics), settings.durability);
    let publish = move |image: Arc<ClusterImage>, change: Arc<ImageChange>| {
        format.update(&image);
        relaxed_topics.update(&image, &change, durability);
        let placement = placer.borrow_mut().place(&image, &change);
        for shard in 0..lanes.shards() {
            let (image, change) = (Arc::clone(&image), Arc::clone(&change));
            let placement = placement.clone();
            lanes.send(shard, move |shard| {
                shard.apply_image(image, placement, &change)
            });
        }
    };
    let (control, own) = if settings.cluster.has_controller {
        let (control, mut own) = Control::start(control_options(settings))?;
        own.sockets = controller_sockets;
        let is_secured = |listener: &Listener| listener.protocol != SecurityProtocol::Plaintext;
        if settings.listeners.iter().any(is_secured)
            && let Err(error) = data_dirs::restrict_permissions(&settings.metadata_dir)
        {
            tracing::warn!(
                "other users of this machine may read the secrets in the metadata log: {error}"
            );
        }
        (Some(control), Some(own))
    } else {
        (None, None)
    };
    let lifecycle = LifecycleManager::start(options, own, Box::new(publish), should_stop)?;
    Ok(lifecycle.map(|lifecycle| ClusterLink { lifecycle, control }))
}

fn observer_options(
    settings: &Settings,
    security: &SharedSecurity,
    shards: &Shards,
    fatal: &Fatal,
) -> LinkOptions {
    LinkOptions {
        node_id: settings.node_id,
        data_dir: settings.data_dir.clone(),
        dirs: Arc::clone(&shards.dirs),
        liveness: Arc::clone(&shards.condition.liveness),
        cluster: settings.cluster.clone(),
        endpoints: endpoints(settings.client_listeners()),
        controllers: controller_endpoints(settings),
        listener: settings.replication.listener.clone(),
        rack: settings.rack.clone(),
        ring: small_ring(settings),
        security: Arc::clone(security),
        access: settings.access.clone(),
        detection: FailureDetection::of(settings),
        fatal: fatal.clone(),
    }
}

/// Duplicates the sockets of the controller listeners.
fn controller_sockets(
    settings: &Settings,
    sockets: &[(usize, TcpListener)],
) -> std::io::Result<Vec<(usize, String, TcpListener)>> {
    sockets
        .iter()
        .filter(|(index, _)| settings.listeners[*index].controller)
        .map(|(index, socket)| {
            let name = settings.listeners[*index].endpoint.name.clone();
            Ok((*index, name, socket.try_clone()?))
        })
        .collect()
}

/// Recovers all log directories. Any but the first goes offline if its recovery fails.
fn recover_all(
    settings: &Settings,
    link: &ClusterLink,
    dirs: &LogDirs,
) -> anyhow::Result<Vec<RecoveryReport>> {
    if !settings.tiering.enabled {
        tiering::check_not_needed(link.metadata().initial_image(), settings.node_id)?;
    }
    let mut all = vec![recover(settings, link, &settings.data_dir)?];
    for dir in &dirs[1..] {
        let recovered = (!dir.is_offline()).then(|| {
            recover(settings, link, &dir.path).inspect_err(|error| dir.take_offline(error))
        });
        all.push(recovered.and_then(Result::ok).unwrap_or_default());
    }
    Ok(all)
}

/// Replays the journals into the segments, before any log is opened.
fn recover(
    settings: &Settings,
    link: &ClusterLink,
    data_dir: &Path,
) -> anyhow::Result<RecoveryReport> {
    let ring = Ring::new(&ring_options(settings))?;
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: RECOVERY_POOL_BYTES,
    });
    let metadata = link.metadata();
    let (image, deleted) = (metadata.initial_image(), metadata.deleted_topics());
    let topics = Topics {
        name_of: &|id| image.topic_by_id(id).map(|topic| topic.name.to_string()),
        is_deleted: &|id| deleted.contains(&id),
    };
    let tail_bytes = settings.limits.tail_bytes;
    let options = RecoveryOptions::for_broker(settings.shards, tail_bytes, small_ring(settings));
    let recovering = storage::recovery::recover(&options, &ring, &pool, data_dir, topics);
    let report = runtime::tasks::block_on(&ring, recovering)?;
    if report.commits > 0 {
        tracing::info!(
            "recovered {} partitions from {} journals: {} commits, {} bytes",
            report.partitions,
            report.journals,
            report.commits,
            report.bytes,
        );
    }
    Ok(report)
}

fn wait_for_signal(mut signals: Signals) {
    let name = match signals.forever().next() {
        Some(SIGINT) => "SIGINT",
        Some(SIGHUP) => "SIGHUP",
        Some(_) => "SIGTERM",
        None => return, // closed by a fatal error
    };
    tracing::info!("{name}: stopping");
}

/// Stops the shards, and returns whether all acknowledged data is on disk.
fn stop(
    lanes: &Arc<Lanes<Shard>>,
    threads: Vec<JoinHandle<bool>>,
    relaxed_topics: &RelaxedTopics,
) -> bool {
    for shard in 0..lanes.shards() {
        lanes.send(shard, |shard| shard.stop.request());
    }
    let mut is_clean = true;
    for thread in threads {
        let name = thread.thread().name().unwrap_or("shard").to_owned();
        is_clean &= thread.join().unwrap_or_else(|_| {
            tracing::error!("{name} ended by a panic");
            false
        });
    }
    if is_clean {
        relaxed_topics.close();
    }
    is_clean
}
