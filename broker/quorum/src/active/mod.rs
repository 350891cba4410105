//! The state of the active controller: the image including uncommitted records, the broker sessions, and the
//! responses that wait for their records to commit. Pure, but for the clock, its log lines and a metric.
//!
//! Each request is handled against the state that earlier requests produced, so it does not wait for their
//! commit.

mod batching;
pub(crate) mod call;
mod client_requests;
mod decision_log;
pub(crate) mod request;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use config::access::AccessSettings;
use controller::broker_changes::{fail_over, shut_down_local_broker};
use controller::periodic_tasks::PeriodicTasks;
use controller::sessions::Sessions;
use controller::{ControllerContext, ControllerSettings, Random};
use metadata::delta::{ApplyError, MetadataDelta};
use metadata::image::{ClusterImage, LogPosition};
use metadata::records::MetadataRecord;
use protocol::messages::BrokerHeartbeatResponse;
use raft::{Batch, Position};
use runtime::clock;

use crate::active::call::{ControllerCall, Reply};
use crate::active::client_requests::ClientRequests;
use crate::active::request::{ControlRequest, ControlResponse};
use crate::log::codec;

/// A broker id and the broker epoch of its heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokerIdAndEpoch {
    pub id: i32,
    pub epoch: i64,
}

/// A response that is deferred until its records are applied.
struct DeferredResponse {
    /// The offset after its last record, or 0 if it wrote none.
    end: i64,
    reply: Reply,
    response: ControlResponse,
}

pub(crate) struct ActiveController {
    /// The committed image with all proposed records applied.
    proposed: Arc<ClusterImage>,
    /// The offset of the next record, and this controller's epoch.
    end: Position,
    sessions: Sessions,
    periodic_tasks: PeriodicTasks,
    clients: ClientRequests,
    deferred: VecDeque<DeferredResponse>,
}

impl ActiveController {
    /// `image` must include the whole log. Every unfenced broker gets a new session.
    pub(crate) fn new(
        settings: &ControllerSettings,
        image: &Arc<ClusterImage>,
        end: Position,
    ) -> Self {
        let now = clock::monotonic();
        let mut sessions = Sessions::new(settings.session_timeout(), settings.node_id);
        sessions.begin(image, now);
        Self {
            proposed: Arc::clone(image),
            end,
            sessions,
            periodic_tasks: PeriodicTasks::new(settings, now),
            clients: ClientRequests::new(AccessSettings::read(
                &settings.catalog.layers(image, settings.node_id),
            )),
            deferred: VecDeque::new(),
        }
    }

    /// The image including uncommitted records.
    pub(crate) fn proposed(&self) -> &ClusterImage {
        &self.proposed
    }

    pub(crate) fn next_due(&self) -> Option<Duration> {
        let periodic_tasks =
            (self.proposed.brokers.len() > 1).then(|| self.periodic_tasks.next_due());
        periodic_tasks
            .into_iter()
            .chain(self.clients.next_due())
            .min()
    }

    /// Handles a request and returns the batches to append. The response is deferred until they are applied.
    pub(crate) fn decide(
        &mut self,
        call: ControllerCall,
        settings: &ControllerSettings,
        sole_voter: Option<SoleVoter>,
        random: Random<'_>,
    ) -> Result<Vec<Batch>, ApplyError> {
        let ControllerCall {
            request,
            listener,
            requester,
            reply,
        } = call;
        let forwarded = listener.is_some();
        let is_local_shutdown = matches!(&request, ControlRequest::BrokerHeartbeat(heartbeat, _)
            if !forwarded && heartbeat.want_shut_down);
        let (mut records, mut response) = match sole_voter {
            Some(sole_voter) if is_local_shutdown => {
                self.shut_down_local_broker(settings, sole_voter)
            }
            _ => {
                let mut context = ControllerContext {
                    settings,
                    sessions: &mut self.sessions,
                    now: clock::monotonic(),
                    next_offset: self.end.offset,
                    forwarded,
                    is_sole_controller: sole_voter.is_some(),
                };
                match &requester {
                    Some(client) => {
                        self.clients
                            .decide(&request, client, &self.proposed, &mut context, random)
                    }
                    None => request.decide(&self.proposed, &mut context, random),
                }
            }
        };
        // The handlers of admin requests bound their records. This is for the registrations of nodes, which retry anyway.
        if let Some(bytes) = batching::oversized_record(&records, self.proposed.metadata_version())
        {
            tracing::warn!(
                bytes,
                "rejected a request whose metadata record exceeds 8 MiB"
            );
            records.clear();
            response = ControlResponse::Unavailable;
        }
        decision_log::log_request(&request, requester.as_deref(), records.len());
        decision_log::log_exceeded_limit(&response);
        let batches = self.propose(&records)?;
        let end = if records.is_empty() {
            0
        } else {
            self.end.offset
        };
        self.deferred.push_back(DeferredResponse {
            end,
            reply,
            response,
        });
        Ok(batches)
    }

    /// Handles the controlled shutdown of the sole controller's own broker. The broker may stop once the other
    /// brokers have fetched the leader changes.
    fn shut_down_local_broker(
        &self,
        settings: &ControllerSettings,
        SoleVoter {
            observers_caught_up,
        }: SoleVoter,
    ) -> (Vec<MetadataRecord>, ControlResponse) {
        let records = shut_down_local_broker(&self.proposed, settings);
        let response = BrokerHeartbeatResponse {
            is_caught_up: true,
            should_shut_down: records.is_empty() && observers_caught_up,
            ..Default::default()
        };
        (records, ControlResponse::BrokerHeartbeat(response))
    }

    /// Fails over a broker whose process appears to be dead. Returns the batches to append.
    pub(crate) fn fail_over(
        &mut self,
        BrokerIdAndEpoch { id, epoch }: BrokerIdAndEpoch,
        settings: &ControllerSettings,
    ) -> Result<Vec<Batch>, ApplyError> {
        if !self.proposed.is_registered(id, epoch) {
            return Ok(Vec::new());
        }
        let records = fail_over(&self.proposed, id, settings);
        // A broker that has shut down cleanly refuses connections too.
        if self.proposed.is_active(id) {
            decision_log::log_dead_broker(id);
        }
        let batches = self.propose(&records)?;
        if self
            .proposed
            .brokers
            .get(&id)
            .is_some_and(|broker| broker.fenced)
        {
            self.sessions.remove(id);
        }
        Ok(batches)
    }

    /// Runs the next periodic task that is due, if any. Returns the batches to append.
    pub(crate) fn run_next_task(
        &mut self,
        settings: &ControllerSettings,
    ) -> Result<Option<Vec<Batch>>, ApplyError> {
        let mut context = ControllerContext {
            settings,
            sessions: &mut self.sessions,
            now: clock::monotonic(),
            next_offset: self.end.offset,
            forwarded: false,
            is_sole_controller: false,
        };
        if let Some(records) = self.clients.expire_tokens(&self.proposed, context.now) {
            return self.propose(&records).map(Some);
        }
        let next = self.periodic_tasks.run_next(&self.proposed, &mut context);
        let Some((duty, records)) = next else {
            return Ok(None);
        };
        decision_log::log_task(duty, records.len());
        self.propose(&records).map(Some)
    }

    /// Applies records before they are committed, and encodes them as batches.
    pub(crate) fn propose(&mut self, records: &[MetadataRecord]) -> Result<Vec<Batch>, ApplyError> {
        if records.is_empty() {
            return Ok(Vec::new());
        }
        let mut delta = MetadataDelta::new(&self.proposed);
        let Position { epoch, offset } = self.end;
        for (offset, record) in (offset..).zip(records) {
            delta.apply(record, LogPosition { offset, epoch })?;
        }
        self.proposed = Arc::new(delta.finish().0);
        decision_log::count_unclean_elections(records);
        let version = self.proposed.metadata_version();
        let mut batches = Vec::new();
        let mut rest = records;
        while !rest.is_empty() {
            let encoded = batching::next_batch(rest, version);
            rest = &rest[encoded.len()..];
            batches.extend(codec::encode(&encoded, self.end, clock::now_ms()));
            self.end = batches.last().map_or(self.end, Batch::end);
        }
        assert_eq!(
            self.proposed.applied.offset + 1,
            self.end.offset,
            "the proposed image ends where the log will"
        );
        Ok(batches)
    }

    /// Skips over the control records that the Raft layer appended.
    pub(crate) fn skip_to(&mut self, end: Position) {
        self.end = end;
    }

    /// Continues from the committed image if it has all proposed records, so that the metadata is in memory only once.
    pub(crate) fn share_committed(&mut self, committed: &Arc<ClusterImage>) {
        if committed.applied.offset >= self.proposed.applied.offset {
            self.proposed = Arc::clone(committed);
        }
    }

    pub(crate) fn end(&self) -> Position {
        self.end
    }

    /// Sends responses in request order, each once its records are applied.
    pub(crate) fn send_applied_responses(&mut self, applied: i64) {
        while let Some(deferred) = self
            .deferred
            .pop_front_if(|deferred| deferred.end <= applied)
        {
            (deferred.reply)(deferred.response);
        }
    }

    /// Fails all deferred responses. Whether their records commit is up to the next active controller, if there
    /// is one.
    pub(crate) fn fail_deferred_responses(&mut self) {
        for deferred in self.deferred.drain(..) {
            (deferred.reply)(ControlResponse::Unavailable);
        }
    }
}

/// Marks this controller as the only voter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SoleVoter {
    /// All observers have fetched up to the high watermark.
    pub(crate) observers_caught_up: bool,
}
