//! Drives the Raft node: persists its writes and reports their completion, applies and publishes committed
//! records, and sends responses. Shell around `raft::Node`. It owns the committed image and, while this node
//! leads, the active controller. `thread` runs it, `voter_handlers` handles voter changes, and
//! `lost_records` recovers from lost records.

mod describe_quorum;
mod inbound_requests;
mod lost_records;
pub mod membarrier;
mod metrics;
pub(crate) mod peers;
pub(crate) mod queue;
mod quorum_log;
pub mod quorum_recovery;
pub(crate) mod rpc;
pub mod startup;
pub(crate) mod thread;
mod voter_changes;
mod voter_handlers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;

use async_channel::Sender;
use controller::initial_features::bootstrap_records;
use controller::{ControllerSettings, Random};
use metadata::delta::ApplyError;
use metadata::image::LogPosition;
use metadata::records::MetadataRecord;
use metadata::snapshot::image_records;
use protocol::messages::metadata::AbortTransactionRecord;
use protocol::types::Uuid;
use raft::{
    Batch, EpochState, Input, Node, Output, Position, Quorum, RecoveryError, RoleKind, Snapshot,
    Voter, VoterSet,
};
use runtime::clock;

use self::quorum_log::{RoleLog, log_voter_changes};
use self::voter_handlers::{PendingChange, is_voter_change};
use crate::active::call::ControllerCall;
use crate::active::request::{ControlRequest, ControlResponse};
use crate::active::{ActiveController, BrokerIdAndEpoch, SoleVoter};
use crate::driver::describe_quorum::describe_quorum;
use crate::driver::inbound_requests::{InboundRequests, Routed};
use crate::driver::peers::{Address, Peers};
use crate::driver::queue::Event;
use crate::driver::rpc::incoming::Leader;
use crate::driver::rpc::outgoing::{self, OutboundRequest};

use crate::log::batches::{self, MetadataBatchError};
use crate::log::checkpoint::{self, CheckpointError};
use crate::log::codec;
use crate::log::loader::{ImageUpdate, LoadError, Loader, batches_per_image};
use crate::log::metadata_log::{DIRECTORY, MetadataLog, MetadataLogError, ReservedSpace};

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
    Load(#[from] LoadError),
    #[error("metadata log: {0}")]
    Batch(#[from] MetadataBatchError),
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    #[error("the metadata log {DIRECTORY} is inconsistent: {0}")]
    Recovery(#[from] RecoveryError),
}

/// Where the active controller is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ActiveLocation {
    Local,
    Remote(i32, Address),
}

/// An event or command from the control thread to the link thread, which communicates with other nodes.
#[derive(Debug)]
pub(crate) enum QuorumEvent {
    /// The metadata is applied up to this offset.
    Applied {
        offset: i64,
        update: Option<ImageUpdate>,
        deleted_topics: BTreeSet<Uuid>,
    },
    /// All records that were committed when this process started are applied. Sent once.
    CaughtUp,
    /// This node can no longer apply metadata changes, although the rest of the cluster may continue.
    Failed(String),
    /// The active controller or its epoch has changed. `at` is `None` if none is known.
    Active {
        at: Option<ActiveLocation>,
        epoch: i32,
    },
    /// The current voter set and `kraft.version`.
    Quorum(Quorum),
    /// Send a request to another controller. The response comes back through the queue.
    SendRequest {
        call: u64,
        address: Address,
        request: OutboundRequest,
    },
    /// Find out which `kraft.version` range a prospective voter supports.
    Probe {
        change: u64,
        id: i32,
        address: Address,
    },
}

/// The recovered state from which a driver starts.
pub(crate) struct InitialState {
    pub node: Node,
    pub log: MetadataLog,
    pub(crate) lost_records: usize,
    pub cluster_id: Arc<str>,
    pub local: Voter,
    /// The quorum as of the snapshot.
    pub quorum: Quorum,
    pub snapshot: Option<Snapshot>,
    pub peers: Peers,
    /// The bootstrap records from formatting, which are written to an empty log.
    pub bootstrap: Vec<MetadataRecord>,
}

pub(crate) struct RaftDriver {
    node: Node,
    log: MetadataLog,
    /// How many records the log may have lost. Reset once the loss is recovered from.
    lost_records: usize,
    cluster_id: Arc<str>,
    local: Voter,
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
    changes: BTreeMap<u64, PendingChange>,
    next_context: u64,
    /// Partly handled requests whose remainder still has to go to the active controller.
    remainders: Vec<ControllerCall>,
    bootstrap: Vec<MetadataRecord>,
    /// The disk has no room for more metadata.
    is_disk_full: bool,
    /// Dropped to signal that this node no longer leads.
    resigning: Option<SyncSender<()>>,
    /// The first high watermark that a leader has sent to this process.
    leader_watermark: Option<i64>,
    is_caught_up: bool,
    notified_active: (Option<ActiveLocation>, i32),
    role_log: RoleLog,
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
    pub(crate) fn new(
        initial_state: InitialState,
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
            local,
            quorum,
            snapshot,
            peers,
            bootstrap,
        } = initial_state;
        let mut driver = Self {
            loader: Loader::new(Arc::clone(&cluster_id)),
            inbound: InboundRequests::new(snapshot.clone()),
            node,
            log,
            lost_records,
            cluster_id,
            local,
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
            is_disk_full: false,
            resigning: None,
            leader_watermark: None,
            is_caught_up: false,
            notified_active: (None, 0),
            role_log: RoleLog::default(),
            events,
        };
        if let Some(snapshot) = snapshot {
            driver.load(&snapshot)?;
        }
        driver.notify(QuorumEvent::Quorum(driver.quorum.clone()));
        Ok(driver)
    }

    /// Sends an event to the link thread, which may already have exited.
    fn notify(&self, event: QuorumEvent) {
        drop(self.events.try_send(event));
    }

    pub(crate) fn next_tick(&self) -> Duration {
        let task_due = self.active.as_ref().and_then(ActiveController::next_due);
        task_due.unwrap_or(Duration::MAX).min(self.node.next_tick())
    }

    pub(crate) fn status(&self) -> raft::Status {
        self.node.status()
    }

    pub(crate) async fn tick(&mut self) -> Result<(), DriverError> {
        self.step(vec![Input::Tick]).await?;
        while let Some(active) = &mut self.active {
            let Some(batches) = active.run_next_task(&self.settings)? else {
                break;
            };
            self.append(batches).await?;
        }
        self.handle_remainders().await?;
        self.take_snapshot().await
    }

    async fn handle_remainders(&mut self) -> Result<(), DriverError> {
        while let Some(remainder) = self.remainders.pop() {
            let input = self.decide(remainder, ReservedSpace::Enough, &mut || 0)?;
            self.step(input.into_iter().collect()).await?;
        }
        Ok(())
    }

    /// Handles a round of events. Each request sees the effects of those before it, and their records are
    /// written together.
    pub(crate) async fn handle(
        &mut self,
        events: Vec<Event>,
        random: Random<'_>,
    ) -> Result<(), DriverError> {
        let space = self.log.preallocate().await;
        self.log_space_change(space);
        let mut inputs = Vec::new();
        for event in events {
            match event {
                Event::RaftResponse {
                    call,
                    raft_response,
                } => {
                    inputs.push(self.handle_response(call, raft_response));
                }
                Event::Failed { call, is_gone } => inputs.push(Input::Failed { call, is_gone }),
                Event::BrokerDead(broker) => inputs.extend(self.fail_over(broker, space)?),
                Event::Resign(done) => {
                    inputs.push(Input::Resign);
                    self.resigning = Some(done);
                }
                Event::Probed {
                    change,
                    kraft_versions,
                } => {
                    self.step(std::mem::take(&mut inputs)).await?;
                    self.handle_probe_result(change, kraft_versions).await?;
                }
                Event::Request(controller_call) => {
                    match self.inbound.route(controller_call, &self.cluster_id) {
                        Routed::Rejected => {}
                        Routed::ForNode(input) => inputs.push(input),
                        Routed::ForController(controller_call)
                            if is_voter_change(&controller_call.request) =>
                        {
                            self.step(std::mem::take(&mut inputs)).await?;
                            self.handle_voter_change(controller_call).await?;
                        }
                        Routed::ForController(controller_call) => {
                            inputs.extend(self.decide(controller_call, space, random)?);
                        }
                    }
                }
            }
        }
        self.step(inputs).await?;
        self.handle_remainders().await?;
        self.take_snapshot().await
    }

    fn handle_response(&mut self, call: u64, raft_response: outgoing::RaftResponse) -> Input {
        let outgoing::RaftResponse {
            mut response,
            leader,
        } = raft_response;
        if let raft::Outcome::Records { high_watermark, .. } = &response.outcome
            && *high_watermark > 0
        {
            self.leader_watermark.get_or_insert(*high_watermark);
        }
        if let Some(id) = response.leader {
            if let Some(address) = leader {
                self.peers.learn(id, address);
            }
            if id != self.local.key.id && self.peers.address(id, &self.quorum.voters).is_none() {
                response.leader = None; // A leader without an address cannot be followed.
            }
        }
        Input::Response { call, response }
    }

    fn log_space_change(&mut self, space: ReservedSpace) {
        let is_disk_full = space != ReservedSpace::Enough;
        let was_disk_full = std::mem::replace(&mut self.is_disk_full, is_disk_full);
        match (was_disk_full, is_disk_full) {
            (false, true) => tracing::error!(
                "no space left for the metadata log: changes other than deletions and configs are rejected until space is freed"
            ),
            (true, false) => tracing::info!("there is space again for the metadata log"),
            (false, false) | (true, true) => {}
        }
    }

    /// Passes a request to the active controller, or rejects it if this node is not active or cannot take more
    /// records.
    fn decide(
        &mut self,
        controller_call: ControllerCall,
        space: ReservedSpace,
        random: Random<'_>,
    ) -> Result<Option<Input>, DriverError> {
        if let Some(rejection) = self.reject_feature_update(&controller_call.request) {
            (controller_call.reply)(rejection);
            return Ok(None);
        }
        let sole_voter = self.sole_voter();
        let Some(active) = &mut self.active else {
            (controller_call.reply)(ControlResponse::NotController);
            return Ok(None);
        };
        if let ControlRequest::DescribeQuorum(request, _) = &controller_call.request {
            let mut status = self.node.status();
            // An idle node's time is that of its last input, which would make old fetches seem recent.
            status.now = clock::monotonic();
            let image = self.loader.image();
            let response = describe_quorum(request, image, &status, &self.local, clock::now_ms());
            (controller_call.reply)(ControlResponse::DescribeQuorum(response));
            return Ok(None);
        }
        let uncommitted = active.end().offset - self.applied.offset;
        if !is_admitted(&controller_call.request, space) || uncommitted > UNCOMMITTED_MAX {
            (controller_call.reply)(ControlResponse::Unavailable);
            return Ok(None);
        }
        let batches = active.decide(controller_call, &self.settings, sole_voter, random)?;
        Ok((!batches.is_empty()).then(|| append_input(batches)))
    }

    fn fail_over(
        &mut self,
        broker: BrokerIdAndEpoch,
        space: ReservedSpace,
    ) -> Result<Option<Input>, DriverError> {
        let Some(active) = self
            .active
            .as_mut()
            .filter(|_| space != ReservedSpace::Exhausted)
        else {
            return Ok(None);
        };
        let batches = active.fail_over(broker, &self.settings)?;
        Ok((!batches.is_empty()).then(|| append_input(batches)))
    }

    /// `Some` when no other controller could take over.
    fn sole_voter(&self) -> Option<SoleVoter> {
        if !self.quorum.voters.is_only(self.local.key) {
            return None;
        }
        let status = self.node.status();
        let mut followers = status.followers.iter().map(|(_, progress)| progress);
        let observers_caught_up = followers.all(|progress| {
            status.now.saturating_sub(progress.fetched_at) >= OBSERVER_TIMEOUT
                || progress.log_end >= status.committed
        });
        Some(SoleVoter {
            observers_caught_up,
        })
    }

    async fn append(&mut self, batches: Vec<Batch>) -> Result<(), DriverError> {
        self.step(vec![append_input(batches)]).await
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
                            let endpoints = &self.local.endpoints;
                            let request =
                                outgoing::build_request(request, &self.cluster_id, endpoints);
                            self.notify(QuorumEvent::SendRequest {
                                call,
                                address,
                                request,
                            });
                        }
                        None => failed.push(call),
                    }
                }
                self.process_output(output)?;
            }
            if !writes.is_empty() {
                self.log.write(&writes).await?;
                let receipts = writes.into_iter().map(raft::Persist::persisted);
                inputs.extend(receipts.map(Input::Persisted));
            }
            inputs.extend(failed.into_iter().map(|call| Input::Failed {
                call,
                is_gone: false,
            }));
            let log_start = self.node.status().log_start.offset;
            for reply in replies {
                let listener = self.inbound.listener_of(reply.context);
                let listener = listener.unwrap_or(&self.listener);
                let leader = reply
                    .response
                    .leader
                    .and_then(|id| self.leader(id, listener));
                let responding = self.inbound.respond(reply, leader, &self.log, log_start);
                responding.await;
            }
        }
        self.activate_controller().await
    }

    /// A leader with its address on `listener`, if that is known. Another listener may have another security protocol.
    fn leader(&self, id: i32, listener: &str) -> Option<Leader> {
        let voters = &self.quorum.voters;
        let address = if id == self.local.key.id {
            peers::address_of(&self.local, listener)
        } else if listener.eq_ignore_ascii_case(&self.listener) {
            self.peers.address(id, voters)
        } else {
            let voter_address = voters
                .get(id)
                .and_then(|voter| peers::address_of(voter, listener));
            voter_address.or_else(|| peers::registered_address(self.loader.image(), id, listener))
        };
        address.map(|address| Leader { id, address })
    }

    /// Processes the output of a step, apart from its writes and messages.
    fn process_output(&mut self, output: Output) -> Result<(), DriverError> {
        if let Some(fault) = output.protocol_error {
            tracing::error!("rejected invalid Raft message from another controller: {fault}");
        }
        if let Some(epoch_state) = output.epoch_state
            && !self.quorum.voters.is_only(self.local.key)
        {
            self.role_log.log(epoch_state);
        }
        if let Some(snapshot) = output.install {
            self.load(&snapshot)?;
            let quorum = self.node.status().quorum;
            self.set_voters(&quorum.voters);
            self.quorum.kraft_version = quorum.kraft_version;
            self.notify(QuorumEvent::Quorum(self.quorum.clone()));
            self.inbound.set_snapshot(snapshot);
        }
        self.apply(&output.committed)?;
        output
            .changes
            .into_iter()
            .for_each(|changed| self.complete_change(changed));
        let leads = self.node.epoch_state().role == RoleKind::Leader;
        if (!leads || output.rejected_append.is_some())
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
                status.epoch_state.role,
                RoleKind::Leader,
                "only the leader is the active controller"
            );
            active.skip_to(status.log_end);
            active.share_committed(self.loader.image());
            active.send_applied_responses(self.applied.offset);
        } else if status.high_watermark.is_some() && self.applied.offset == status.log_end.offset {
            if self.loader.image().predates_metadata_version() {
                // Bootstrap records would raise the level of a running cluster. The link rejects it instead.
                self.set_caught_up();
                return Ok(());
            }
            if self.loader.is_within_transaction() {
                let reason = Some(String::from("Controller failover"));
                let abort = MetadataRecord::from(AbortTransactionRecord { reason });
                let record = abort.encode(self.loader.image().metadata_version());
                let batches = codec::encode(&[record], status.log_end, clock::now_ms());
                return Box::pin(self.append(batches)).await;
            }
            let epoch = status.epoch_state.epoch;
            if !self.quorum.voters.is_only(self.local.key) {
                tracing::info!(epoch, "this node is the active controller");
            }
            let image = self.loader.image();
            let mut active = ActiveController::new(&self.settings, image, status.log_end);
            let mut initial_records = if image.features.is_empty() {
                bootstrap_records(image, &self.settings, std::mem::take(&mut self.bootstrap))
            } else {
                Vec::new()
            };
            initial_records.extend(self.records_after_loss());
            let batches = active.propose(&initial_records)?;
            self.active = Some(active);
            if !batches.is_empty() {
                return Box::pin(self.append(batches)).await;
            }
        }
        self.clear_loss_if_recovered().await?;
        self.notify_caught_up();
        self.notify_active(status.epoch_state);
        self.notify_resigned();
        Ok(())
    }

    fn has_reached_leader(&self) -> bool {
        let is_applied = |watermark| self.applied.offset >= watermark;
        self.leader_watermark.is_some_and(is_applied)
    }

    fn notify_caught_up(&mut self) {
        let is_up_to_date = self.active.is_some() || self.has_reached_leader();
        let image = self.loader.image();
        if is_up_to_date && (!image.features.is_empty() || image.predates_metadata_version()) {
            self.set_caught_up();
        }
    }

    fn set_caught_up(&mut self) {
        if !self.is_caught_up {
            self.is_caught_up = true;
            self.warn_of_unlisted_voters(&self.quorum.voters);
            self.notify(QuorumEvent::CaughtUp);
        }
    }

    /// After the loss of its disk, a node has only its configuration to find the cluster.
    fn warn_of_unlisted_voters(&self, voters: &VoterSet) {
        let unlisted = self.peers.unlisted(voters).into_iter();
        let unlisted: Vec<_> = unlisted
            .map(|(host, port)| format!("{host}:{port}"))
            .collect();
        if !unlisted.is_empty() {
            tracing::warn!(
                missing = %unlisted.join(","),
                "the configuration does not list all voters, so with an empty disk this node may not find its cluster, or \
                 may create another; list all controllers in controller.quorum.bootstrap.servers"
            );
        }
    }

    fn notify_active(&mut self, epoch_state: EpochState) {
        let (voters, epoch) = (&self.quorum.voters, epoch_state.epoch);
        let other = epoch_state
            .leader
            .filter(|leader| *leader != self.local.key.id);
        let at = match &self.active {
            Some(_) => Some(ActiveLocation::Local),
            None => other
                .and_then(|id| Some(ActiveLocation::Remote(id, self.peers.address(id, voters)?))),
        };
        if self.notified_active != (at.clone(), epoch) {
            self.notified_active = (at.clone(), epoch);
            self.notify(QuorumEvent::Active { at, epoch });
        }
    }

    // Applying committed records

    fn apply(&mut self, committed: &[Batch]) -> Result<(), DriverError> {
        let per_image = if self.is_caught_up {
            batches_per_image(committed.len())
        } else {
            usize::MAX // nothing is published yet
        };
        committed
            .chunks(per_image)
            .try_for_each(|batches| self.apply_as_one_image(batches))
    }

    fn apply_as_one_image(&mut self, committed: &[Batch]) -> Result<(), DriverError> {
        let mut parsed = Vec::with_capacity(committed.len());
        for batch in committed {
            parsed.extend(batches::split(&batch.bytes)?.0);
        }
        let update = self.loader.apply(&parsed)?;
        for batch in committed {
            assert!(
                batch.next_offset >= self.applied.offset,
                "the applied offset never falls"
            );
            self.applied = batch.end();
            if let Some(version) = batch.kraft_version {
                self.quorum.kraft_version = version;
            }
            if let Some(voters) = &batch.voters {
                self.set_voters(voters);
            }
            if batch.kraft_version.is_some() || batch.voters.is_some() {
                self.notify(QuorumEvent::Quorum(self.quorum.clone()));
            }
        }
        self.notify_applied(update);
        Ok(())
    }

    fn set_voters(&mut self, voters: &Arc<VoterSet>) {
        // Earlier changes are replayed from the log.
        if self.is_caught_up {
            log_voter_changes(&self.quorum.voters, voters);
            self.warn_of_unlisted_voters(voters);
        }
        self.quorum.voters = Arc::clone(voters);
    }

    fn notify_applied(&mut self, update: Option<ImageUpdate>) {
        let deleted_topics = self.loader.take_deleted_topics();
        self.notify(QuorumEvent::Applied {
            offset: self.applied.offset - 1,
            update,
            deleted_topics,
        });
    }

    fn load(&mut self, snapshot: &Snapshot) -> Result<(), DriverError> {
        let Snapshot { end, data } = snapshot;
        let position = LogPosition {
            offset: end.offset - 1,
            epoch: end.epoch,
        };
        let update = self.loader.load(position, data, self.local.key.id)?;
        self.applied = *end;
        self.notify_applied(Some(update));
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
        let records = image_records(&image);
        let (level, epoch) = (image.metadata_version(), self.applied.epoch);
        let snapshot = Snapshot {
            end: self.applied,
            data: checkpoint::encode(records, &self.quorum, level, clock::now_ms(), epoch),
        };
        self.inbound.set_snapshot(snapshot.clone());
        self.step(vec![Input::SnapshotTaken(snapshot)]).await
    }

    // Shutdown and failure

    /// Completes a pending `Event::Resign` once this node no longer leads, or at once if it is the only voter.
    fn notify_resigned(&mut self) {
        let role = self.node.epoch_state().role;
        let leads = matches!(role, RoleKind::Leader | RoleKind::Resigned);
        if !leads || self.quorum.voters.is_only(self.local.key) {
            self.resigning = None;
        }
    }

    /// Fails all pending requests with `Unavailable` and closes the log.
    pub(crate) async fn close(mut self) -> Result<(), DriverError> {
        self.reject_all();
        Ok(self.log.close().await?)
    }

    /// After an error the metadata of this node is frozen. Only a standalone node can serve with that: in a cluster it
    /// would be elected for partitions that it never learns of.
    pub(crate) fn fail(&mut self, error: &DriverError) {
        self.reject_all();
        let mut brokers = self.loader.image().brokers.keys();
        let is_standalone = self.is_caught_up
            && self.quorum.voters.is_only(self.local.key)
            && brokers.all(|id| *id == self.local.key.id);
        if !is_standalone {
            self.notify(QuorumEvent::Failed(error.to_string()));
        }
    }

    fn reject_all(&mut self) {
        self.inbound.reject_all();
        if let Some(mut active) = self.active.take() {
            active.fail_deferred_responses();
        }
    }
}

/// No response waits for the result of an append, so it needs no context.
fn append_input(batches: Vec<Batch>) -> Input {
    Input::Append {
        context: 0,
        batches,
    }
}

/// Whether a request is admitted with this much disk space left for its records.
fn is_admitted(request: &ControlRequest, space: ReservedSpace) -> bool {
    if matches!(request, ControlRequest::ListPartitionReassignments(..)) {
        return true;
    }
    let is_essential = matches!(
        request,
        ControlRequest::DeleteTopics(..)
            | ControlRequest::BrokerRegistration(..)
            | ControlRequest::BrokerHeartbeat(..)
            | ControlRequest::AlterPartition(..)
            | ControlRequest::AssignReplicasToDirs(..)
            | ControlRequest::IncrementalAlterConfigs(..)
            | ControlRequest::ElectLeaders(..)
    );
    space == ReservedSpace::Enough || (is_essential && space == ReservedSpace::Low)
}
