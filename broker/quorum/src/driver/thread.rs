//! Starts and stops the control thread, which runs one executor with this node's Raft state machine and, while this
//! node leads, the active controller. Shell: other threads send it requests through a queue and receive its events
//! on a channel.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use async_channel::Receiver;
use config::cluster::{ControllerAddress, QuorumTimeouts};
use config::effective::Listener;
use controller::ControllerSettings;
use host::process_metrics::ProcessMetric;
use host::random::random_source;
use metadata::image::BrokerEndpoint;
use metadata::image::ClusterImage;
use protocol::types::Uuid;
use raft::Voter;
use runtime::clock;

use crate::driver::metrics::QuorumMetrics;
use crate::driver::queue::{ControlHandle, ControlQueue, Event, channel};
use crate::driver::startup::{self, ControlError};
use crate::driver::{DriverError, QuorumEvent, RaftDriver};
use crate::executor;
use crate::executor::PeriodicWaker;
use crate::format::meta_properties::MetaProperties;
use crate::log::disk_full::DiskFullPolicy;

/// The maximum number of events that share one durable write.
const ROUND_EVENTS_MAX: usize = 256;
/// The shortest timer of this thread. More frequent ticks would disturb the shards.
const TICK_MIN: Duration = Duration::from_millis(10);
/// The longest timer. An idle single-voter quorum has nothing to send.
const TICK_MAX: Duration = Duration::from_secs(1);
/// How long shutdown waits for another controller to take over.
const RESIGN_LIMIT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct ControlOptions {
    pub data_dir: PathBuf,
    /// The configured cluster id. If there is none, a node that formats itself generates one.
    pub cluster_id: Option<String>,
    /// The advertised controller endpoints. If there are none, the controller serves only the local broker.
    pub controllers: Vec<BrokerEndpoint>,
    /// All listeners, by which the node recognizes itself among the bootstrap servers.
    pub listeners: Vec<Listener>,
    /// The listener that controllers use to connect to each other.
    pub listener: String,
    /// The voters and bootstrap servers of the configuration.
    pub configured: Vec<ControllerAddress>,
    pub timeouts: QuorumTimeouts,
    pub settings: ControllerSettings,
    /// Bytes of log after which a snapshot is taken.
    pub snapshot_bytes: u64,
    pub fallback: runtime::ring::Fallback,
}

/// The running control thread.
#[derive(Debug)]
pub struct Control {
    handle: ControlHandle,
    thread: Option<JoinHandle<()>>,
}

/// The local broker's connection to the control thread.
#[derive(Debug)]
pub struct LocalController {
    pub(crate) handle: ControlHandle,
    pub(crate) events: Receiver<QuorumEvent>,
    pub(crate) identity: MetaProperties,
    /// This node as the quorum knows it.
    pub(crate) voter: Voter,
    /// Topics that the metadata log deleted before its latest snapshot.
    pub(crate) deleted_topics: BTreeSet<Uuid>,
    pub(crate) stored_users: Arc<ClusterImage>,
    /// The controller listeners' sockets, each with its listener's index in the settings and its name.
    pub sockets: Vec<(usize, String, TcpListener)>,
}

impl Control {
    /// Starts the control thread, which recovers the metadata log and joins the quorum.
    ///
    /// # Errors
    /// The metadata cannot be read or written, or belongs to another node or cluster.
    pub fn start(options: ControlOptions) -> Result<(Self, LocalController), ControlError> {
        let (handle, queue) = channel();
        let (sender, receiver) = mpsc::sync_channel(1);
        let for_broker = handle.clone();
        let thread = thread::Builder::new()
            .name(String::from("control"))
            .spawn(move || run(options, queue, for_broker, &sender))?;
        let local = receiver.recv().map_err(|_| ControlError::Died)??;
        let thread = Some(thread);
        Ok((Self { handle, thread }, local))
    }

    pub fn handle(&self) -> ControlHandle {
        self.handle.clone()
    }

    /// Resigns the leadership before shutdown, and waits for another controller to take over if there is one.
    pub(crate) fn resign(&self) {
        let resigned = self.handle.resign();
        if resigned.recv_timeout(RESIGN_LIMIT) == Err(mpsc::RecvTimeoutError::Timeout) {
            tracing::warn!("timed out waiting for another controller to take over");
        }
    }
}

impl Drop for Control {
    /// Responds to the queued requests, closes the log and joins the thread.
    fn drop(&mut self) {
        self.handle.stop();
        if let Some(thread) = self.thread.take()
            && thread.join().is_err()
        {
            tracing::error!("control thread panicked");
        }
    }
}

type StartupSender = mpsc::SyncSender<Result<LocalController, ControlError>>;

fn run(
    options: ControlOptions,
    queue: ControlQueue,
    handle: ControlHandle,
    started: &StartupSender,
) {
    // The receiver waits for this one message, so the send fails only if its thread has exited.
    let report = |outcome| drop(started.send(outcome));
    let fallback = options.fallback;
    let prepared = match startup::prepare(options) {
        Ok(prepared) => prepared,
        Err(error) => return report(Err(error)),
    };
    let executor = match executor::create(fallback) {
        Ok(executor) => executor,
        Err(cause) => return report(Err(ControlError::Executor { cause })),
    };
    executor.run(async move {
        let (sender, events) = async_channel::unbounded();
        let disk_full_policy = DiskFullPolicy::Wait(handle.stop_flag());
        let local = LocalController {
            handle,
            events,
            identity: prepared.identity.clone(),
            voter: prepared.voter(),
            deleted_topics: prepared.deleted_topics(),
            stored_users: Arc::new(prepared.stored_users()),
            sockets: Vec::new(),
        };
        let driver = startup::start(prepared, sender, disk_full_policy);
        let periodic_waker = executor::is_glommio()
            .then(|| PeriodicWaker::start(|| {}))
            .transpose();
        match (driver, periodic_waker) {
            (Ok(mut driver), Ok(_periodic_waker)) => {
                report(Ok(local));
                if let Err(error) = serve(&mut driver, &queue).await {
                    tracing::error!(%error, "metadata log failed; this node rejects all metadata changes");
                    ProcessMetric::MetadataErrors.add(1);
                    driver.fail(&error);
                    reject_all(&queue).await;
                } else if let Err(error) = driver.close().await {
                    tracing::error!(%error, "failed to close the metadata log");
                }
            }
            (Err(error), _) => report(Err(error)),
            (_, Err(error)) => report(Err(error.into())),
        }
    });
}

async fn serve(driver: &mut RaftDriver, queue: &ControlQueue) -> Result<(), DriverError> {
    let mut random = random_source();
    let mut metrics = QuorumMetrics::default();
    driver.tick().await?;
    loop {
        let due = driver.next_tick().saturating_sub(clock::monotonic());
        let pause = due.clamp(TICK_MIN, TICK_MAX);
        futures_lite::future::or(queue.ready(), executor::sleep(pause)).await;
        let started_at = clock::monotonic();
        let round: Vec<Event> = std::iter::from_fn(|| queue.take())
            .take(ROUND_EVENTS_MAX)
            .collect();
        if !round.is_empty() {
            driver.handle(round, &mut random).await?;
            ProcessMetric::ControlRounds.add(1);
            ProcessMetric::ControlRoundMicros.add((clock::monotonic() - started_at).as_micros());
        } else if queue.is_stopped() {
            return Ok(());
        }
        if driver.next_tick() <= clock::monotonic() {
            driver.tick().await?;
        }
        let status = driver.status();
        queue.record_round();
        queue.set_leader(status.epoch_state.leader);
        if status.is_voter {
            queue.note_voter();
        }
        metrics.update(&status, started_at);
    }
}

/// Rejects all requests until shutdown, because a log cannot be trusted after a failure. Other threads still
/// serve reads.
async fn reject_all(queue: &ControlQueue) {
    while !queue.is_stopped() {
        queue.ready().await;
        while let Some(event) = queue.take() {
            event.reject();
        }
    }
}
