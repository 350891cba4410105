//! Drives the Raft node: persists its writes and reports their completion, applies and publishes committed
//! records, and sends responses. Shell around `raft::Node`. It owns the committed image and, while this node
//! leads, the active controller. `voters` handles voter changes, and `loss` recovers from lost records.

pub(crate) mod describe_quorum;
pub(crate) mod executor;
pub(crate) mod figures;
mod loss;
pub mod membarrier;
pub mod peers;
pub(crate) mod questions;
pub(crate) mod queue;
pub(crate) mod rpc;
pub mod startup;
pub(crate) mod thread;
pub(crate) mod voter_changes;
mod voters;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use async_channel::Sender;
use controller::first_features::first_records;
use controller::{ControllerSettings, Random};
use metadata::delta::ApplyError;
use metadata::image::LogPosition;
use metadata::records::MetadataRecord;
use metadata::snapshot::image_records;
use protocol::messages::metadata::abort_transaction_record::AbortTransactionRecord;
use protocol::types::Uuid;
use raft::{
    Batch, Input, Node, Output, Position, Quorum, RecoveryError, RoleKind, Snapshot, Standing,
    Voter,
};
use runtime::clock;

use self::voters::{Change, is_about_voters};
use crate::active::request::{ControlRequest, ControlResponse};
use crate::active::{ActiveController, Alone};
use crate::driver::describe_quorum::describe_quorum;
use crate::driver::peers::{Address, Peers};
use crate::driver::questions::{InboundRequests, Routed};
use crate::driver::queue::{ControllerCall, Event};
use crate::driver::rpc::incoming::Leader;
use crate::driver::rpc::outgoing::{self, OutboundRequest};
use crate::link::dead_broker::BrokerIdAndEpoch;
use crate::log::batches::{self, BatchFault};
use crate::log::checkpoint::{CheckpointError, Contents};
use crate::log::loader::{ImageUpdate, LoadFault, Loader};
use crate::log::log_batches;
use crate::log::metadata_log::{DIRECTORY, MetadataLog, MetadataLogError, Room};

/// An observer counts as alive for this long after a fetch. A live one always has a fetch in flight, which
/// waits at most half a second.
const OBSERVER_TIMEOUT: Duration = Duration::from_secs(2);
/// The active controller rejects requests while it has more uncommitted records than this.
const UNCOMMITTED_MAX: i64 = 100_000;

#[derive(Debug, thiserror::Error)]
pub enum DriverError {
    #[error(transparent)]
    Log(#[from] MetadataLogError),
    #[error("a metadata record of this controller: {0}")]
    Apply(#[from] ApplyError),
    #[error(transparent)]
    Load(#[from] LoadFault),
    #[error("metadata log: {0}")]
    Batch(#[from] BatchFault),
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    #[error("the metadata log {DIRECTORY} is inconsistent: {0}")]
    Recovery(#[from] RecoveryError),
}

/// Where the active controller is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ActiveAt {
    Here,
    Address(Address),
}

/// An event or command from the control thread to the observer thread, which communicates with other nodes.
#[derive(Debug)]
pub enum QuorumEvent {
    /// The metadata is applied up to this offset.
    Applied {
        offset: i64,
        news: Option<ImageUpdate>,
        deleted_topics: BTreeSet<Uuid>,
    },
    /// All records that were committed when this process started are applied. Sent once.
    CaughtUp,
    /// This node can no longer apply metadata changes, although the rest of the cluster may continue.
    Failed(String),
    /// The active controller or its epoch has changed. `at` is `None` if none is known.
    Active { at: Option<ActiveAt>, epoch: i32 },
    /// The current voter set and `kraft.version`.
    Quorum(Quorum),
    /// Send a request to another controller. The response comes back through the queue.
    Ask {
        call: u64,
        address: Address,
        question: OutboundRequest,
    },
    /// Find out which `kraft.version` range a prospective voter supports.
    Probe { change: u64, address: Address },
}

/// The recovered state from which a driver starts.
pub struct InitialState {
    pub node: Node,
    pub log: MetadataLog,
    pub(crate) lost_records: usize,
    pub cluster_id: Arc<str>,
    pub own: Voter,
    /// The quorum as of the snapshot.
    pub quorum: Quorum,
    pub snapshot: Option<Snapshot>,
    pub peers: Peers,
    /// The bootstrap records from formatting, which are written to an empty log.
    pub bootstrap: Vec<MetadataRecord>,
}

pub struct RaftDriver {
    node: Node,
    log: MetadataLog,
    /// How many records the log may have lost. Reset once the loss is recovered from.
    lost_records: usize,
    cluster_id: Arc<str>,
    own: Voter,
    listener: String,
    settings: ControllerSettings,
    snapshot_bytes: u64,
    loader: Loader,
    /// The end of the applied records. `quorum` is as of this position.
    applied: Position,
    quorum: Quorum,
    active: Option<ActiveController>,
    inbound: InboundRequests,
    peers: Peers,
    changes: BTreeMap<u64, Change>,
    next_context: u64,
    /// Partly handled requests whose remainder still has to go to the active controller.
    remainders: Vec<ControllerCall>,
    bootstrap: Vec<MetadataRecord>,
    /// The disk has no room for more metadata.
    is_short: bool,
    /// Dropped to signal that this node no longer leads.
    leaving: Option<SyncSender<()>>,
    /// The first high watermark that a leader has sent to this process.
    leader_watermark: Option<i64>,
    is_caught_up: bool,
    notified_active: (Option<ActiveAt>, i32),
    events: Sender<QuorumEvent>,
}

impl std::fmt::Debug for RaftDriver {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("RaftDriver")
            .field("node", &self.node)
            .finish_non_exhaustive()
    }
}

impl RaftDriver {
    /// Creates the driver and loads the snapshot, if any. Controllers connect to each other on `listener`.
    pub fn new(
        beginning: InitialState,
        settings: ControllerSettings,
        snapshot_bytes: u64,
        listener: String,
        events: Sender<QuorumEvent>,
    ) -> Result<Self, DriverError> {
        let InitialState {
            node,
            log,
            lost_records,
            cluster_id,
            own,
            quorum,
            snapshot,
            peers,
            bootstrap,
        } = beginning;
        let mut driver = Self {
            loader: Loader::new(Arc::clone(&cluster_id)),
            inbound: InboundRequests::new(snapshot.clone()),
            node,
            log,
            lost_records,
            cluster_id,
            own,
            listener,
            settings,
            snapshot_bytes,
            applied: Position::default(),
            quorum,
            active: None,
            peers,
            changes: BTreeMap::new(),
            next_context: 0,
            remainders: Vec::new(),
            bootstrap,
            is_short: false,
            leaving: None,
            leader_watermark: None,
            is_caught_up: false,
            notified_active: (None, 0),
            events,
        };
        if let Some(snapshot) = snapshot {
            driver.load(&snapshot)?;
        }
        driver.notify(QuorumEvent::Quorum(driver.quorum.clone()));
        Ok(driver)
    }

    /// Sends an event to the observer thread, which may already have exited.
    fn notify(&self, event: QuorumEvent) {
        drop(self.events.try_send(event));
    }

    pub(crate) fn next_tick(&self) -> Duration {
        let duties = self.active.as_ref().and_then(ActiveController::next_due);
        duties
            .map_or(Duration::MAX, |due| due)
            .min(self.node.next_tick())
    }

    pub fn status(&self) -> raft::Status {
        self.node.status()
    }

    pub async fn tick(&mut self) -> Result<(), DriverError> {
        self.step(vec![Input::Tick]).await?;
        while let Some(active) = &mut self.active {
            let Some(batches) = active.next_duty(&self.settings)? else {
                break;
            };
            self.append(batches).await?;
        }
        self.handle_remainders().await?;
        self.take_snapshot().await
    }

    async fn handle_remainders(&mut self) -> Result<(), DriverError> {
        while let Some(rest) = self.remainders.pop() {
            let input = self.decide(rest, Room::Enough, &mut || 0)?;
            self.step(input.into_iter().collect()).await?;
        }
        Ok(())
    }

    /// Handles a round of events. Each request sees the effects of those before it, and their records are
    /// written together.
    pub async fn handle(
        &mut self,
        events: Vec<Event>,
        random: Random<'_>,
    ) -> Result<(), DriverError> {
        let room = self.log.make_room().await;
        self.note_room(room);
        let mut inputs = Vec::new();
        for event in events {
            match event {
                Event::RaftResponse { call, answered } => {
                    inputs.push(self.handle_response(call, answered));
                }
                Event::Failed { call, is_gone } => inputs.push(Input::Failed { call, is_gone }),
                Event::BrokerGone(heard) => inputs.extend(self.fail_over(heard, room)?),
                Event::Leave(done) => {
                    inputs.push(Input::Resign);
                    self.leaving = Some(done);
                }
                Event::Probed {
                    change,
                    kraft_versions,
                } => {
                    self.step(std::mem::take(&mut inputs)).await?;
                    self.on_probe(change, kraft_versions).await?;
                }
                Event::Asked(envelope) => match self.inbound.take(envelope, &self.cluster_id) {
                    Routed::Refused => {}
                    Routed::ForNode(question) => inputs.push(question),
                    Routed::ForController(envelope) if is_about_voters(&envelope.request) => {
                        self.step(std::mem::take(&mut inputs)).await?;
                        self.on_voters(envelope).await?;
                    }
                    Routed::ForController(envelope) => {
                        inputs.extend(self.decide(envelope, room, random)?);
                    }
                },
            }
        }
        self.step(inputs).await?;
        self.handle_remainders().await?;
        self.take_snapshot().await
    }

    fn handle_response(&mut self, call: u64, answered: outgoing::RaftResponse) -> Input {
        let outgoing::RaftResponse { mut answer, leader } = answered;
        if let raft::Outcome::Records { high_watermark, .. } = &answer.outcome
            && *high_watermark > 0
        {
            self.leader_watermark.get_or_insert(*high_watermark);
        }
        if let Some(id) = answer.leader {
            if let Some(address) = leader {
                self.peers.note(id, address);
            }
            if id != self.own.key.id && self.peers.of(id, &self.quorum.voters).is_none() {
                answer.leader = None; // A leader without an address cannot be followed.
            }
        }
        Input::Answered { call, answer }
    }

    fn note_room(&mut self, room: Room) {
        let is_short = room != Room::Enough;
        match (std::mem::replace(&mut self.is_short, is_short), is_short) {
            (false, true) => tracing::error!(
                "no space left for the metadata log: changes other than deletions are refused until there is"
            ),
            (true, false) => tracing::info!("there is space again for the metadata log"),
            (false, false) | (true, true) => {}
        }
    }

    /// Passes a request to the active controller, or rejects it if this node is not active or cannot take more
    /// records.
    fn decide(
        &mut self,
        envelope: ControllerCall,
        room: Room,
        random: Random<'_>,
    ) -> Result<Option<Input>, DriverError> {
        let alone = self.alone();
        let Some(active) = &mut self.active else {
            (envelope.reply)(ControlResponse::Elsewhere);
            return Ok(None);
        };
        if let ControlRequest::DescribeQuorum(request, _) = &envelope.request {
            let status = self.node.status();
            let image = self.loader.image();
            let response = describe_quorum(request, image, &status, &self.own, clock::now_ms());
            (envelope.reply)(ControlResponse::DescribeQuorum(response));
            return Ok(None);
        }
        let uncommitted = active.end().offset - self.applied.offset;
        if !is_admitted(&envelope.request, room) || uncommitted > UNCOMMITTED_MAX {
            (envelope.reply)(ControlResponse::Unavailable);
            return Ok(None);
        }
        let batches = active.decide(envelope, &self.settings, alone, random)?;
        let context = 0;
        Ok((!batches.is_empty()).then_some(Input::Append { context, batches }))
    }

    fn fail_over(
        &mut self,
        heard: BrokerIdAndEpoch,
        room: Room,
    ) -> Result<Option<Input>, DriverError> {
        let Some(active) = self.active.as_mut().filter(|_| room != Room::None) else {
            return Ok(None);
        };
        let batches = active.fail_over(heard, &self.settings)?;
        let context = 0;
        Ok((!batches.is_empty()).then_some(Input::Append { context, batches }))
    }

    /// `Some` when no other controller could take over.
    fn alone(&self) -> Option<Alone> {
        if !self.quorum.voters.is_only(self.own.key) {
            return None;
        }
        let status = self.node.status();
        let mut following = status.followers.iter().map(|(_, progress)| progress);
        let others_have_read = following.all(|progress| {
            status.now.saturating_sub(progress.fetched_at) >= OBSERVER_TIMEOUT
                || progress.log_end >= status.committed
        });
        Some(Alone { others_have_read })
    }

    async fn append(&mut self, batches: Vec<Batch>) -> Result<(), DriverError> {
        let context = 0;
        self.step(vec![Input::Append { context, batches }]).await
    }

    // Stepping the Raft node

    /// Steps the Raft node until no inputs remain. The writes of each iteration are persisted together.
    async fn step(&mut self, mut inputs: Vec<Input>) -> Result<(), DriverError> {
        while !inputs.is_empty() {
            let (mut writes, mut replies, mut failed) = (Vec::new(), Vec::new(), Vec::new());
            for input in inputs.drain(..) {
                let mut output = self.node.step(clock::monotonic(), input);
                writes.extend(output.persist.take());
                replies.append(&mut output.replies);
                for raft::Call { call, to, request } in output.calls.drain(..) {
                    let voters = &self.node.status().quorum.voters;
                    match self.peers.find(to, voters) {
                        Some(address) => {
                            let endpoints = &self.own.endpoints;
                            let question =
                                outgoing::build_request(request, &self.cluster_id, endpoints);
                            self.notify(QuorumEvent::Ask {
                                call,
                                address,
                                question,
                            });
                        }
                        None => failed.push(call),
                    }
                }
                self.take(output)?;
            }
            if !writes.is_empty() {
                self.log.write(&writes).await?;
                let receipts = writes.into_iter().map(raft::Persist::persisted);
                inputs.extend(receipts.map(Input::Persisted));
            }
            let is_gone = false;
            inputs.extend(
                failed
                    .into_iter()
                    .map(|call| Input::Failed { call, is_gone }),
            );
            let log_start = self.node.status().log_start.offset;
            for reply in replies {
                let listener = self.inbound.listener_of(reply.context);
                let listener = listener.unwrap_or(&self.listener);
                let leader = reply.answer.leader.and_then(|id| self.leader(id, listener));
                let answering = self.inbound.answer(reply, leader, &self.log, log_start);
                answering.await;
            }
        }
        self.activate_controller().await
    }

    /// A leader with its address on `listener`, if that is known. Another listener may have another security protocol.
    fn leader(&self, id: i32, listener: &str) -> Option<Leader> {
        let voters = &self.quorum.voters;
        let address = if id == self.own.key.id {
            peers::address_of(&self.own, listener)
        } else if listener.eq_ignore_ascii_case(&self.listener) {
            self.peers.of(id, voters)
        } else {
            let of_voter = voters
                .get(id)
                .and_then(|voter| peers::address_of(voter, listener));
            of_voter.or_else(|| peers::registered_address(self.loader.image(), id, listener))
        };
        address.map(|address| Leader { id, address })
    }

    /// Processes the output of a step, apart from its writes and messages.
    fn take(&mut self, output: Output) -> Result<(), DriverError> {
        if let Some(fault) = output.fault {
            tracing::error!("rejected invalid Raft message from another controller: {fault}");
        }
        if let Some(standing) = output.standing {
            tracing::debug!(?standing, "metadata quorum");
        }
        if let Some(snapshot) = output.install {
            self.load(&snapshot)?;
            self.quorum = self.node.status().quorum;
            self.notify(QuorumEvent::Quorum(self.quorum.clone()));
            self.inbound.offer(snapshot);
        }
        self.apply(&output.committed)?;
        output
            .changes
            .into_iter()
            .for_each(|changed| self.complete_change(changed));
        let leads = self.node.standing().role == RoleKind::Leader;
        if (!leads || output.refused.is_some())
            && let Some(mut active) = self.active.take()
        {
            tracing::info!("this node is no longer the active controller");
            active.fail_deferred_responses();
        }
        Ok(())
    }

    /// Activates the controller once this node leads and its whole log is committed and applied. Also sends the
    /// responses and events that have become due.
    async fn activate_controller(&mut self) -> Result<(), DriverError> {
        let status = self.node.status();
        assert!(
            self.applied.offset <= status.committed,
            "only committed records are applied"
        );
        if let Some(active) = &mut self.active {
            assert_eq!(
                status.standing.role,
                RoleKind::Leader,
                "only the leader is the active controller"
            );
            active.skip_to(status.log_end);
            active.send_applied_responses(self.applied.offset);
        } else if status.high_watermark.is_some() && self.applied.offset == status.log_end.offset {
            if self.loader.is_within_transaction() {
                let reason = Some(String::from("Controller failover"));
                let abort = MetadataRecord::from(AbortTransactionRecord { reason });
                let record = abort.encode(self.loader.image().metadata_version());
                let batches = log_batches::encode(&[record], status.log_end, clock::now_ms());
                return Box::pin(self.append(batches)).await;
            }
            let epoch = status.standing.epoch;
            if !self.quorum.voters.is_only(self.own.key) {
                tracing::info!("this node is the active controller, epoch {epoch}");
            }
            let image = self.loader.image();
            let mut active = ActiveController::new(&self.settings, image, status.log_end);
            let mut first = match image.features.is_empty() {
                true => first_records(image, &self.settings, std::mem::take(&mut self.bootstrap)),
                false => Vec::new(),
            };
            first.extend(self.records_after_loss());
            let batches = active.propose(&first)?;
            self.active = Some(active);
            if !batches.is_empty() {
                return Box::pin(self.append(batches)).await;
            }
        }
        self.settle_loss().await?;
        self.notify_caught_up();
        self.notify_active(status.standing);
        self.notify_resigned();
        Ok(())
    }

    fn has_reached_leader(&self) -> bool {
        let is_applied = |watermark| self.applied.offset >= watermark;
        self.leader_watermark.is_some_and(is_applied)
    }

    fn notify_caught_up(&mut self) {
        let has_all = self.active.is_some() || self.has_reached_leader();
        if !self.is_caught_up && has_all && !self.loader.image().features.is_empty() {
            self.is_caught_up = true;
            self.notify(QuorumEvent::CaughtUp);
        }
    }

    fn notify_active(&mut self, standing: Standing) {
        let (voters, epoch) = (&self.quorum.voters, standing.epoch);
        let other = standing.leader.filter(|leader| *leader != self.own.key.id);
        let at = match &self.active {
            Some(_) => Some(ActiveAt::Here),
            None => other.and_then(|id| self.peers.of(id, voters).map(ActiveAt::Address)),
        };
        if self.notified_active != (at.clone(), epoch) {
            self.notified_active = (at.clone(), epoch);
            self.notify(QuorumEvent::Active { at, epoch });
        }
    }

    // Applying committed records

    fn apply(&mut self, committed: &[Batch]) -> Result<(), DriverError> {
        for batch in committed {
            let mut news = None;
            for parsed in &batches::split(&batch.bytes)?.0 {
                news = self.loader.apply(parsed)?;
            }
            assert!(
                batch.next_offset >= self.applied.offset,
                "the applied offset never falls"
            );
            self.applied = batch.end();
            if let Some(version) = batch.kraft_version {
                self.quorum.kraft_version = version;
            }
            if let Some(voters) = &batch.voters {
                self.quorum.voters = Arc::clone(voters);
            }
            if batch.kraft_version.is_some() || batch.voters.is_some() {
                self.notify(QuorumEvent::Quorum(self.quorum.clone()));
            }
            self.notify_applied(news);
        }
        Ok(())
    }

    fn notify_applied(&mut self, news: Option<ImageUpdate>) {
        let deleted_topics = self.loader.take_deleted_topics();
        self.notify(QuorumEvent::Applied {
            offset: self.applied.offset - 1,
            news,
            deleted_topics,
        });
    }

    fn load(&mut self, snapshot: &Snapshot) -> Result<(), DriverError> {
        let Snapshot { end, data } = snapshot;
        let position = LogPosition {
            offset: end.offset - 1,
            epoch: end.epoch,
        };
        let news = self.loader.load(position, data, self.own.key.id)?;
        self.applied = *end;
        self.notify_applied(Some(news));
        Ok(())
    }

    /// Takes a snapshot if enough bytes were appended since the last one.
    async fn take_snapshot(&mut self) -> Result<(), DriverError> {
        let is_due = self.log.bytes_since_snapshot() > self.snapshot_bytes;
        let is_new = self.applied.offset > self.node.status().snapshot.offset;
        if !is_due || !is_new || self.loader.is_within_transaction() {
            return Ok(());
        }
        let image = Arc::clone(self.loader.image());
        let contents = Contents {
            records: image_records(&image),
            quorum: self.quorum.clone(),
        };
        let (level, epoch) = (image.metadata_version(), self.applied.epoch);
        let snapshot = Snapshot {
            end: self.applied,
            data: contents.encode(level, clock::now_ms(), epoch),
        };
        self.inbound.offer(snapshot.clone());
        self.step(vec![Input::SnapshotTaken(snapshot)]).await
    }

    // Shutdown and failure

    /// Completes a pending `Event::Leave` once this node no longer leads, or at once if it is the only voter.
    fn notify_resigned(&mut self) {
        let role = self.node.standing().role;
        let leads = matches!(role, RoleKind::Leader | RoleKind::Resigned);
        if !leads || self.quorum.voters.is_only(self.own.key) {
            self.leaving = None;
        }
    }

    /// Fails all pending requests with `Unavailable` and closes the log.
    pub async fn close(mut self) -> Result<(), DriverError> {
        self.refuse_all();
        Ok(self.log.close().await?)
    }

    /// After an error the metadata of this node is frozen. Only a standalone node can serve with that: in a cluster it
    /// would be elected for partitions that it never learns of.
    pub fn fail(&mut self, error: &DriverError) {
        self.refuse_all();
        let mut brokers = self.loader.image().brokers.keys();
        let is_standalone = self.is_caught_up
            && self.quorum.voters.is_only(self.own.key)
            && brokers.all(|id| *id == self.own.key.id);
        if !is_standalone {
            self.notify(QuorumEvent::Failed(error.to_string()));
        }
    }

    fn refuse_all(&mut self) {
        self.inbound.refuse_all();
        if let Some(mut active) = self.active.take() {
            active.fail_deferred_responses();
        }
    }
}

/// Whether a request is admitted with this much disk space left for its records.
fn is_admitted(request: &ControlRequest, room: Room) -> bool {
    if matches!(request, ControlRequest::ListPartitionReassignments(..)) {
        return true;
    }
    let is_needed = matches!(
        request,
        ControlRequest::DeleteTopics(..)
            | ControlRequest::BrokerRegistration(..)
            | ControlRequest::BrokerHeartbeat(..)
            | ControlRequest::AlterPartition(..)
            | ControlRequest::ElectLeaders(..)
    );
    room == Room::Enough || (is_needed && room == Room::Little)
}
