//! A node's side of cluster membership. The link thread (named `observer`), which has its own small ring, follows
//! the metadata, keeps the broker registered and forwards requests to the active controller. This module starts
//! and stops the thread. Shell.
//!
//! If this process has a controller, the thread gets the metadata from it and sends its Raft requests.
//! Otherwise it fetches the log as a Raft observer and stores nothing, so each startup reads the leader's
//! snapshot and the records after it.

mod clean_shutdown;
mod cluster_id;
pub mod cluster_link;
mod cluster_log;
mod controllers;
pub mod dead_broker;
mod discovery;
mod early_listener;
mod envelope;
mod fetch_loop;
mod forward;
mod identity;
pub mod incarnation;
mod lifecycle;
mod local_controller;
mod lost_replicas;
pub(crate) mod metadata_thread;
mod observer;
mod older_controller;
mod probe_opt_in;
mod publisher;
pub(crate) mod registration;
mod requirements;
mod state;
#[cfg(test)]
mod tests;
mod voter_updates;

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::Duration;

use async_channel::Sender;
use client::ConnectionError;
use config::access::AccessSettings;
use config::cluster::ClusterSettings;
use host::fatal::Fatal;
use host::liveness::Liveness;
use host::log_dir::{LogDirs, ids};
use host::random::random_source;
use metadata::image::{BrokerEndpoint, ClusterImage};
use metadata::uuid::random_id;
use protocol::error_code::ErrorCode;
use runtime::ring::{Ring, RingError, RingOptions};
use runtime::tasks;
use security::SharedSecurity;

use self::cluster_id::ClusterIdSearch;
use self::controllers::{CallError, Controllers, RETRY_BACKOFF, Transport, call};
use self::early_listener::EarlyListener;
use self::lifecycle::LifecycleCommand;
pub use self::lifecycle::needs_fencing;
use self::observer::{MetadataObserver, ReplicaIdentity};
pub use self::publisher::Publish;
use self::publisher::Publisher;
pub use self::registration::supported_features;
use self::requirements::UnmetRequirement;
use self::state::LinkState;
use crate::driver::queue::{ControlQueue, channel};
use crate::driver::thread::LocalController;
use crate::format::meta_properties::MetaPropertiesError;
use crate::link::dead_broker::{FailureDetection, Route};
use crate::link::metadata_thread::{InitialMetadata, MetadataThread};
use crate::link::registration::{broker_registration, controller_registration};

/// How often a waiting caller checks for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How often a node that waits to join its cluster logs the reason.
const WAITING_LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error(transparent)]
    UnmetRequirement(#[from] UnmetRequirement),
    #[error("the controller rejected this broker's registration with {}: {}", .code.name(), rejection_remedy(*.code))]
    Rejected { code: ErrorCode },
    #[error(
        "initial.broker.registration.timeout.ms has expired, and this broker has not joined its cluster within {seconds} s: {reason}"
    )]
    Timeout { seconds: u64, reason: String },
    #[error(
        "{} belongs to cluster {local}, and the controllers are of cluster {remote}: set the addresses of its own \
         controllers, or empty its directories and format them with their id", directory.display()
    )]
    OtherCluster {
        directory: PathBuf,
        local: String,
        remote: String,
    },
    #[error(transparent)]
    MetaProperties(#[from] MetaPropertiesError),
    #[error("metadata thread: {0}")]
    Io(#[from] io::Error),
    #[error("metadata thread: {0}")]
    Ring(#[from] RingError),
    #[error("the metadata thread has died")]
    Died,
}

fn rejection_remedy(code: ErrorCode) -> &'static str {
    if code == ErrorCode::InconsistentClusterId {
        "set the addresses of its own controllers, or empty its directories and format them with their cluster id"
    } else if code == ErrorCode::UnsupportedVersion {
        "the cluster has a feature level that this version of Millrace does not support; see kafka-features describe"
    } else {
        "check that no other broker has a copy of its directories; the active controller's log has the cause"
    }
}

#[derive(Debug, Clone)]
pub struct LinkOptions {
    pub node_id: i32,
    pub data_dir: PathBuf,
    pub dirs: LogDirs,
    pub liveness: Arc<Liveness>,
    pub cluster: ClusterSettings,
    /// The advertised endpoints for clients and other brokers.
    pub endpoints: Vec<BrokerEndpoint>,
    /// The advertised endpoints of this process's controller.
    pub controllers: Vec<BrokerEndpoint>,
    /// The inter-broker listener.
    pub listener: String,
    pub rack: Option<String>,
    pub ring: RingOptions,
    pub security: SharedSecurity,
    pub access: AccessSettings,
    pub detection: FailureDetection,
    pub fatal: Fatal,
}

/// The result of joining the cluster.
struct Joined {
    first: InitialMetadata,
    /// The broker epoch. A controller-only node has none.
    epoch: Option<i64>,
}

/// A handle to the running link thread.
#[derive(Debug)]
pub struct LifecycleManager {
    pub(super) metadata: MetadataThread,
    epoch: Option<i64>,
    dirs: LogDirs,
    commands: Sender<LifecycleCommand>,
}

impl LifecycleManager {
    /// Joins the cluster. Returns once the shards have the first image, which includes this broker's
    /// registration, or with `None` on shutdown. `local` is this process's controller, if any. `publish` is
    /// called on the link thread.
    ///
    /// # Errors
    /// The cluster rejects this broker, or requires something that it does not support.
    pub fn start(
        options: LinkOptions,
        local: Option<LocalController>,
        publish: Publish,
        should_stop: &mut dyn FnMut() -> bool, // not generic, or the caller's crate would compile the whole thread
    ) -> Result<Option<Self>, JoinError> {
        let dirs = Arc::clone(&options.dirs);
        let (handle, queue) = channel();
        let (commands, command_receiver) = async_channel::unbounded();
        let (started, joined) = mpsc::sync_channel(1);
        let thread = thread::Builder::new()
            .name(String::from("observer"))
            .spawn(move || {
                let ring = match Ring::new(&options.ring) {
                    Ok(ring) => ring,
                    Err(error) => return drop(started.send(Err(error.into()))),
                };
                let source = Source {
                    options,
                    local,
                    publish,
                };
                let body = run(ring.clone(), source, queue, command_receiver, started);
                tasks::block_on(&ring, body);
            })?;
        match wait_for(&joined, should_stop) {
            Ok(Some(Ok(Joined { first, epoch }))) => Ok(Some(Self {
                metadata: MetadataThread::new(handle, first, thread),
                epoch,
                dirs,
                commands,
            })),
            Ok(Some(Err(error))) => Err(error),
            Ok(None) => Ok(None), // The thread ends with the process.
            Err(Died) => Err(JoinError::Died),
        }
    }

    /// Call once the shards are running. Asks the controller to unfence this broker, and waits until it has
    /// and the early listeners are closed. Returns false on shutdown.
    ///
    /// # Errors
    /// The thread has died.
    pub fn serve(&self, should_stop: impl FnMut() -> bool) -> Result<bool, JoinError> {
        let served = wait_for(&self.send_command(LifecycleCommand::Unfence), should_stop);
        served
            .map(|done| done.is_some())
            .map_err(|Died| JoinError::Died)
    }

    /// The epoch of this process's own registration.
    pub fn broker_epoch(&self) -> i64 {
        self.epoch.unwrap_or(incarnation::NO_EPOCH)
    }

    /// Requests a controlled shutdown, and waits up to `timeout` for leadership to move to other brokers.
    pub(crate) fn controlled_shutdown(&self, timeout: Duration) {
        if self.epoch.is_none() {
            return;
        }
        match self
            .send_command(LifecycleCommand::ControlledShutdown)
            .recv_timeout(timeout)
        {
            Ok(()) => tracing::info!("controlled shutdown completed"),
            Err(_) => tracing::warn!(
                "controlled shutdown did not complete; stopping without having moved all leadership"
            ),
        }
    }

    fn send_command(
        &self,
        command: impl FnOnce(SyncSender<()>) -> LifecycleCommand,
    ) -> Receiver<()> {
        let (done, is_done) = mpsc::sync_channel(1);
        // If the thread has exited, the receiver reports a disconnect.
        drop(self.commands.try_send(command(done)));
        is_done
    }

    /// Stops the thread. `is_clean` means that all acknowledged data is on disk, and writes the clean shutdown
    /// marker.
    pub fn stop(self, is_clean: bool) {
        if is_clean
            && let Some(epoch) = self.epoch
            && let Err(error) = clean_shutdown::write(&self.dirs, epoch)
        {
            tracing::warn!(%error, "failed to write the clean shutdown marker; this shutdown counts as unclean");
        }
        drop(self.metadata);
    }
}

struct Died;

fn wait_for<T>(
    receiver: &Receiver<T>,
    mut should_stop: impl FnMut() -> bool,
) -> Result<Option<T>, Died> {
    loop {
        match receiver.recv_timeout(POLL_INTERVAL) {
            Ok(value) => return Ok(Some(value)),
            Err(RecvTimeoutError::Disconnected) => return Err(Died),
            Err(RecvTimeoutError::Timeout) if should_stop() => return Ok(None),
            Err(RecvTimeoutError::Timeout) => {}
        }
    }
}

/// Where the metadata comes from, and where it goes.
struct Source {
    options: LinkOptions,
    local: Option<LocalController>,
    publish: Publish,
}

/// The body of the link thread.
async fn run(
    ring: Ring,
    source: Source,
    queue: ControlQueue,
    commands: async_channel::Receiver<LifecycleCommand>,
    started: SyncSender<Result<Joined, JoinError>>,
) {
    let dirs = Arc::clone(&source.options.dirs);
    let liveness = Arc::clone(&source.options.liveness);
    let interval = source.options.cluster.heartbeat_interval;
    let (state, running) = match join(ring, source).await {
        Ok((state, mut running, joined)) => {
            let task_state = Rc::clone(&state);
            running.push(match joined.epoch {
                Some(epoch) => tasks::spawn(lifecycle::send_heartbeats(
                    task_state, dirs, liveness, epoch, interval, commands,
                )),
                None => tasks::spawn(lifecycle::handle_commands(task_state, commands)),
            });
            drop(started.send(Ok(joined))); // The caller may have stopped waiting.
            (state, running)
        }
        Err(error) => return drop(started.send(Err(error))),
    };
    forward::run(Rc::clone(&state), queue).await;
    state.publisher.cluster_log.flush();
    for task in running {
        task.cancel().await;
    }
}

/// Determines the cluster id, starts following the metadata, and registers the broker.
async fn join(
    ring: Ring,
    source: Source,
) -> Result<(Rc<LinkState>, Vec<tasks::Task<()>>, Joined), JoinError> {
    let Source {
        options,
        local,
        publish,
    } = source;
    let timeout = options.cluster.registration_timeout;
    let timed_out = |reason| {
        let seconds = timeout.as_secs();
        JoinError::Timeout { seconds, reason }
    };
    let publisher = Publisher::new(
        options.node_id,
        publish,
        options.fatal.clone(),
        options.access.authorizer.is_some(),
    );
    let (state, mut running) = match local {
        Some(local) => start_with_local_controller(&ring, &options, local, publisher),
        None => {
            let search = ClusterIdSearch::new(ring.clone(), &options)?;
            let cluster_id = tasks::timeout(timeout, Box::pin(search.run())).await;
            let cluster_id = cluster_id.map_err(|_| timed_out(search.waiting_reason()))?;
            let controllers = Controllers::new(ring, &options, Some(&cluster_id), None);
            let identity = identity::identify(&options.data_dir, options.node_id, &cluster_id)?;
            let replica = ReplicaIdentity {
                cluster_id: cluster_id.into(),
                node_id: identity.node_id,
                directory_id: identity.directory_id,
            };
            let state = Rc::new(LinkState::new(controllers, identity, publisher));
            let running = fetch_loop::run(Rc::clone(&state), MetadataObserver::new(replica));
            (state, vec![tasks::spawn(running)])
        }
    };
    let epoch = if options.cluster.has_broker {
        let registration = async {
            wait_until_caught_up(&state, "broker").await;
            register(&state, &options, &mut running).await
        };
        let registered = tasks::timeout(timeout, registration).await;
        Some(registered.map_err(|_| timed_out(state.waiting_reason()))??)
    } else {
        wait_until_caught_up(&state, "controller").await;
        requirements::check_levels(&state.image())?;
        if options.access.authorizer.is_none() {
            requirements::check_acls(&state.image())?;
        }
        None
    };
    let image = state.image();
    state.publisher.publish_initial(&image);
    let deleted_topics = state.take_deleted_topics();
    let first = InitialMetadata {
        image,
        deleted_topics,
    };
    Ok((state, running, Joined { first, epoch }))
}

/// Warns periodically of what the node waits for.
async fn wait_until_caught_up(state: &LinkState, role: &str) {
    while tasks::timeout(WAITING_LOG_INTERVAL, state.caught_up())
        .await
        .is_err()
    {
        tracing::warn!(
            "this {role} has not joined its cluster yet: {}",
            state.waiting_reason()
        );
    }
}

/// Starts the tasks of a node that gets the metadata from its own controller.
fn start_with_local_controller(
    ring: &Ring,
    options: &LinkOptions,
    local: LocalController,
    publisher: Publisher,
) -> (Rc<LinkState>, Vec<tasks::Task<()>>) {
    let LocalController {
        handle,
        events,
        identity,
        voter,
        deleted_topics,
        stored_users,
        sockets,
    } = local;

    let controllers = Controllers::new(
        ring.clone(),
        options,
        Some(&identity.cluster_id),
        Some(handle.clone()),
    );
    let node_id = identity.node_id;
    let state = Rc::new(LinkState::new(controllers, identity, publisher));
    state.record_applied(-1, None, deleted_topics);
    let early = sockets.into_iter().map(|(index, name, socket)| {
        let listener = EarlyListener {
            ring: ring.clone(),
            controller: handle.for_listener(&name),
            state: Rc::downgrade(&state),
            stored_users: Arc::clone(&stored_users),
            security: options.security.load().listeners[index].clone(),
            access: options.access.clone(),
        };
        listener.spawn(socket)
    });
    state.keep_early_listeners(early.collect());
    let (quorum, quorums) = async_channel::unbounded();
    let running = local_controller::process_events(
        Rc::clone(&state),
        handle,
        events,
        quorum,
        options.detection.probes,
        options.cluster.quorum.request,
    );
    let mut tasks = vec![tasks::spawn(running)];
    if !options.controllers.is_empty() {
        let incarnation_id = random_id(&mut random_source());
        let registration = controller_registration(node_id, incarnation_id, &options.controllers);
        let (joins, has_broker) = (
            options.cluster.auto_joins_quorum,
            options.cluster.has_broker,
        );
        // A node whose broker was unregistered does not rejoin the quorum automatically.
        let may_join = move |image: &ClusterImage| {
            joins && (!has_broker || image.brokers.contains_key(&node_id))
        };
        let maintaining = local_controller::maintain_registration(
            Rc::clone(&state),
            registration,
            voter,
            may_join,
            quorums,
        );
        tasks.push(tasks::spawn(maintaining));
    }
    (state, tasks)
}

/// Checks the cluster's requirements and registers this broker. Returns the broker epoch once the image has the
/// registration. A task that will update the registration is added to `running`.
async fn register(
    state: &Rc<LinkState>,
    options: &LinkOptions,
    running: &mut Vec<tasks::Task<()>>,
) -> Result<i64, JoinError> {
    let node_id = options.node_id;
    requirements::check(&state.image(), node_id, &options.listener)?;
    if options.access.authorizer.is_none() {
        requirements::check_acls(&state.image())?;
        // Only warn, because the authorizer is enabled and disabled by a rolling restart.
        if controller_has_authorizer(state).await {
            tracing::warn!(
                "the active controller has an authorizer and this broker has none, so it allows every request; \
                 set authorizer.class.name on all nodes before adding ACLs"
            );
        }
    }
    identity::assign_directory_ids(&options.dirs, &state.identity);
    let online = ids(&options.dirs, |dir| !dir.is_offline());
    let has_lost = online.len() == options.dirs.len()
        && lost_replicas::has_lost_records(&state.image(), node_id, &online);
    let previous_epoch = clean_shutdown::read(&options.dirs).filter(|_| !has_lost);
    let mut request = broker_registration(
        &state.identity,
        random_id(&mut random_source()),
        &options.endpoints,
        options.rack.clone(),
        previous_epoch,
    );
    request.log_dirs = online;
    let route = options.detection.route().await;
    request.features.extend(dead_broker::opt_out(route));
    let epoch = lifecycle::register(state, &request).await?;
    clean_shutdown::remove(&options.dirs)?;
    state.publisher.set_registration(node_id, epoch);
    state.registered(node_id, epoch).await;
    if route == Some(Route::OtherHost) {
        let opting_in = probe_opt_in::run(Rc::clone(state), options.detection.clone(), request);
        running.push(tasks::spawn(opting_in));
    }
    Ok(epoch)
}

async fn controller_has_authorizer(state: &LinkState) -> bool {
    let request = requirements::authorizer_probe();
    let mut channel = None;
    loop {
        let result = match state.controllers.active(&mut channel).await {
            Ok(channel) => match channel.transport() {
                Transport::Remote(connection) => call(connection, &request).await,
                Transport::Local(_) => return false, // It shares this broker's configuration.
            },
            Err(error) => Err(error),
        };
        match result {
            Ok(response) => return requirements::has_authorizer(response.error_code),
            Err(CallError::Connection(ConnectionError::NoVersion(_))) => return false,
            Err(_) => channel = None,
        }
        tasks::sleep(RETRY_BACKOFF).await;
    }
}
