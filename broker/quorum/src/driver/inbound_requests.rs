//! Tracks inbound Raft requests until they get a response, and holds the latest snapshot for `FetchSnapshot`.
//! Shell: it sends the responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    BeginQuorumEpochResponse, EndQuorumEpochResponse, FetchResponse, FetchSnapshotResponse,
    VoteResponse,
};
use raft::{Input, Outcome, Snapshot};

use crate::active::call::{ControllerCall, Reply};
use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::quorum_log::log_rejected_request;
use crate::driver::rpc::incoming::{self, Leader};
use crate::log::metadata_log::MetadataLog;

/// The API of a pending request, with the parameters needed to build its response.
enum RequestKind {
    Vote,
    BeginEpoch,
    EndEpoch,
    Fetch { bytes_max: usize },
    FetchSnapshot { bytes_max: usize },
}

/// Where a request is routed.
pub(crate) enum Routed {
    ForNode(Input),
    ForController(ControllerCall),
    /// The request was invalid, and an error response has been sent.
    Rejected,
}

struct PendingRequest {
    kind: RequestKind,
    listener: Option<Arc<str>>,
    reply: Reply,
}

pub(crate) struct InboundRequests {
    next: u64,
    pending: BTreeMap<u64, PendingRequest>,
    snapshot: Option<Snapshot>,
}

impl InboundRequests {
    pub(crate) fn new(snapshot: Option<Snapshot>) -> Self {
        Self {
            next: 0,
            pending: BTreeMap::new(),
            snapshot,
        }
    }

    /// Replaces the snapshot that is served to other nodes.
    pub(crate) fn set_snapshot(&mut self, snapshot: Snapshot) {
        self.snapshot = Some(snapshot);
    }

    /// Converts a Raft request to an input for the Raft node. Any other request is routed to the controller.
    pub(crate) fn route(&mut self, call: ControllerCall, cluster_id: &str) -> Routed {
        let (parsed, kind) = if let ControlRequest::Vote(request, _) = &call.request {
            (incoming::vote(request, cluster_id), RequestKind::Vote)
        } else if let ControlRequest::BeginQuorumEpoch(request, _) = &call.request {
            let parsed = incoming::begin_epoch(request, cluster_id);
            (parsed, RequestKind::BeginEpoch)
        } else if let ControlRequest::EndQuorumEpoch(request, _) = &call.request {
            (
                incoming::end_epoch(request, cluster_id),
                RequestKind::EndEpoch,
            )
        } else if let ControlRequest::Fetch(request, version) = &call.request {
            let bytes_max = incoming::bytes_max(request.max_bytes);
            let parsed = incoming::fetch(request, *version, cluster_id);
            (parsed, RequestKind::Fetch { bytes_max })
        } else if let ControlRequest::FetchSnapshot(request, _) = &call.request {
            let bytes_max = incoming::bytes_max(request.max_bytes);
            let parsed = incoming::fetch_snapshot(request, cluster_id);
            (parsed, RequestKind::FetchSnapshot { bytes_max })
        } else {
            return Routed::ForController(call);
        };
        match parsed {
            Ok(request) => {
                self.next += 1;
                let context = self.next;
                let pending = PendingRequest {
                    kind,
                    listener: call.listener,
                    reply: call.reply,
                };
                self.pending.insert(context, pending);
                Routed::ForNode(Input::Request { context, request })
            }
            Err(code) => {
                log_rejected_request(&call, code, cluster_id);
                (call.reply)(error_response(&kind, code));
                Routed::Rejected
            }
        }
    }

    /// The controller listener on which a pending request arrived.
    pub(crate) fn listener_of(&self, context: u64) -> Option<&str> {
        self.pending.get(&context)?.listener.as_deref()
    }

    /// Sends the Raft node's response, adding the requested log or snapshot data.
    pub(crate) async fn respond(
        &mut self,
        reply: raft::Reply,
        leader: Option<Leader>,
        log: &MetadataLog,
        log_start: i64,
    ) {
        let leader = leader.as_ref();
        let raft::Reply { context, response } = reply;
        let Some(PendingRequest { kind, reply, .. }) = self.pending.remove(&context) else {
            return;
        };
        reply(match kind {
            RequestKind::Vote => {
                ControlResponse::Vote(incoming::build_vote_response(&response, leader))
            }
            RequestKind::BeginEpoch => ControlResponse::BeginQuorumEpoch(
                incoming::build_begin_epoch_response(&response, leader),
            ),
            RequestKind::EndEpoch => ControlResponse::EndQuorumEpoch(
                incoming::build_end_epoch_response(&response, leader),
            ),
            RequestKind::Fetch { bytes_max } => {
                let records = match &response.outcome {
                    Outcome::Records { from, .. } => log.read(*from, bytes_max).await,
                    Outcome::Rejected(_)
                    | Outcome::Vote { .. }
                    | Outcome::Acknowledged
                    | Outcome::Diverging(_)
                    | Outcome::Snapshot(_)
                    | Outcome::SnapshotPart { .. } => Ok(Bytes::new()),
                };
                match records {
                    Ok(records) => {
                        let response =
                            incoming::build_fetch_response(&response, leader, log_start, records);
                        ControlResponse::Fetch(response)
                    }
                    Err(error) => {
                        tracing::error!(%error, "cannot read the metadata log for another node");
                        ControlResponse::Unavailable
                    }
                }
            }
            RequestKind::FetchSnapshot { bytes_max } => {
                let newest = self.snapshot.as_ref().filter(|newest| {
                    matches!(&response.outcome, Outcome::SnapshotPart { snapshot, .. } if *snapshot == newest.end)
                });
                let data = newest.map(|snapshot| &snapshot.data);
                let response =
                    incoming::build_fetch_snapshot_response(&response, leader, data, bytes_max);
                ControlResponse::FetchSnapshot(response)
            }
        });
    }

    /// Fails all pending requests, which closes their connections. This node no longer serves the quorum.
    pub(crate) fn reject_all(&mut self) {
        for PendingRequest { reply, .. } in std::mem::take(&mut self.pending).into_values() {
            reply(ControlResponse::Unavailable);
        }
    }
}

/// Builds a response with a top-level error.
fn error_response(kind: &RequestKind, code: ErrorCode) -> ControlResponse {
    let error_code = code.code();
    match kind {
        RequestKind::Vote => ControlResponse::Vote(VoteResponse {
            error_code,
            ..Default::default()
        }),
        RequestKind::BeginEpoch => ControlResponse::BeginQuorumEpoch(BeginQuorumEpochResponse {
            error_code,
            ..Default::default()
        }),
        RequestKind::EndEpoch => ControlResponse::EndQuorumEpoch(EndQuorumEpochResponse {
            error_code,
            ..Default::default()
        }),
        RequestKind::Fetch { .. } => ControlResponse::Fetch(FetchResponse {
            error_code,
            ..Default::default()
        }),
        RequestKind::FetchSnapshot { .. } => {
            ControlResponse::FetchSnapshot(FetchSnapshotResponse {
                error_code,
                ..Default::default()
            })
        }
    }
}
