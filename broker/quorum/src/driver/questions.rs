//! Tracks inbound Raft requests until they are answered, and holds the latest snapshot for `FetchSnapshot`.
//! Shell: it sends the responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::begin_quorum_epoch_response::BeginQuorumEpochResponse;
use protocol::messages::end_quorum_epoch_response::EndQuorumEpochResponse;
use protocol::messages::fetch_response::FetchResponse;
use protocol::messages::fetch_snapshot_response::FetchSnapshotResponse;
use protocol::messages::vote_response::VoteResponse;
use raft::{Input, Outcome, Snapshot};

use crate::active::request::{ControlRequest, ControlResponse};
use crate::driver::queue::{ControllerCall, Reply};
use crate::driver::rpc::incoming::{self, Leader};
use crate::log::metadata_log::MetadataLog;

/// The API of a pending request, with the parameters needed to build its response.
enum Kind {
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
    Refused,
}

struct Open {
    kind: Kind,
    listener: Option<Arc<str>>,
    reply: Reply,
}

pub(crate) struct InboundRequests {
    next: u64,
    open: BTreeMap<u64, Open>,
    snapshot: Option<Snapshot>,
}

impl InboundRequests {
    pub(crate) fn new(snapshot: Option<Snapshot>) -> Self {
        Self {
            next: 0,
            open: BTreeMap::new(),
            snapshot,
        }
    }

    /// Replaces the snapshot that is served to other nodes.
    pub(crate) fn offer(&mut self, snapshot: Snapshot) {
        self.snapshot = Some(snapshot);
    }

    /// Converts a Raft request to an input for the Raft node. Any other request is routed to the controller.
    pub(crate) fn take(&mut self, envelope: ControllerCall, cluster_id: &str) -> Routed {
        let (asked, kind) = if let ControlRequest::Vote(request, _) = &envelope.request {
            (incoming::vote(request, cluster_id), Kind::Vote)
        } else if let ControlRequest::BeginQuorumEpoch(request, _) = &envelope.request {
            let asked = incoming::begin_epoch(request, cluster_id);
            (asked, Kind::BeginEpoch)
        } else if let ControlRequest::EndQuorumEpoch(request, _) = &envelope.request {
            (incoming::end_epoch(request, cluster_id), Kind::EndEpoch)
        } else if let ControlRequest::Fetch(request, version) = &envelope.request {
            let bytes_max = incoming::bytes_max(request.max_bytes);
            let asked = incoming::fetch(request, *version, cluster_id);
            (asked, Kind::Fetch { bytes_max })
        } else if let ControlRequest::FetchSnapshot(request, _) = &envelope.request {
            let bytes_max = incoming::bytes_max(request.max_bytes);
            let asked = incoming::fetch_snapshot(request, cluster_id);
            (asked, Kind::FetchSnapshot { bytes_max })
        } else {
            return Routed::ForController(envelope);
        };
        match asked {
            Ok(request) => {
                self.next += 1;
                let context = self.next;
                let open = Open {
                    kind,
                    listener: envelope.listener,
                    reply: envelope.reply,
                };
                self.open.insert(context, open);
                Routed::ForNode(Input::Asked { context, request })
            }
            Err(code) => {
                let (api, name) = (envelope.request.key(), code.name());
                tracing::warn!("rejected {api} request for the metadata log: {name}");
                (envelope.reply)(refusal(&kind, code));
                Routed::Refused
            }
        }
    }

    /// The controller listener on which a pending request arrived.
    pub(crate) fn listener_of(&self, context: u64) -> Option<&str> {
        self.open.get(&context)?.listener.as_deref()
    }

    /// Sends the Raft node's response, adding the requested log or snapshot data.
    pub(crate) async fn answer(
        &mut self,
        reply: raft::Reply,
        leader: Option<Leader>,
        log: &MetadataLog,
        log_start: i64,
    ) {
        let leader = leader.as_ref();
        let raft::Reply { context, answer } = reply;
        let Some(Open { kind, reply, .. }) = self.open.remove(&context) else {
            return;
        };
        reply(match kind {
            Kind::Vote => ControlResponse::Vote(incoming::build_vote_response(&answer, leader)),
            Kind::BeginEpoch => ControlResponse::BeginQuorumEpoch(
                incoming::build_begin_epoch_response(&answer, leader),
            ),
            Kind::EndEpoch => {
                ControlResponse::EndQuorumEpoch(incoming::build_end_epoch_response(&answer, leader))
            }
            Kind::Fetch { bytes_max } => {
                let records = match &answer.outcome {
                    Outcome::Records { from, .. } => log.read(*from, bytes_max).await,
                    Outcome::Refused(_)
                    | Outcome::Vote { .. }
                    | Outcome::Heard
                    | Outcome::Diverging(_)
                    | Outcome::Snapshot(_)
                    | Outcome::SnapshotPart { .. } => Ok(Bytes::new()),
                };
                match records {
                    Ok(records) => {
                        let response =
                            incoming::build_fetch_response(&answer, leader, log_start, records);
                        ControlResponse::Fetch(response)
                    }
                    Err(error) => {
                        tracing::error!(%error, "cannot read the metadata log for another node");
                        ControlResponse::Unavailable
                    }
                }
            }
            Kind::FetchSnapshot { bytes_max } => {
                let newest = self.snapshot.as_ref().filter(|newest| {
                    matches!(&answer.outcome, Outcome::SnapshotPart { snapshot, .. } if *snapshot == newest.end)
                });
                let data = newest.map(|snapshot| &snapshot.data);
                let response =
                    incoming::build_fetch_snapshot_response(&answer, leader, data, bytes_max);
                ControlResponse::FetchSnapshot(response)
            }
        });
    }

    /// Fails all pending requests, which closes their connections. This node no longer serves the quorum.
    pub(crate) fn refuse_all(&mut self) {
        for Open { reply, .. } in std::mem::take(&mut self.open).into_values() {
            reply(ControlResponse::Unavailable);
        }
    }
}

/// Builds a response with a top-level error.
fn refusal(kind: &Kind, code: ErrorCode) -> ControlResponse {
    let error_code = code.code();
    match kind {
        Kind::Vote => ControlResponse::Vote(VoteResponse {
            error_code,
            ..Default::default()
        }),
        Kind::BeginEpoch => ControlResponse::BeginQuorumEpoch(BeginQuorumEpochResponse {
            error_code,
            ..Default::default()
        }),
        Kind::EndEpoch => ControlResponse::EndQuorumEpoch(EndQuorumEpochResponse {
            error_code,
            ..Default::default()
        }),
        Kind::Fetch { .. } => ControlResponse::Fetch(FetchResponse {
            error_code,
            ..Default::default()
        }),
        Kind::FetchSnapshot { .. } => ControlResponse::FetchSnapshot(FetchSnapshotResponse {
            error_code,
            ..Default::default()
        }),
    }
}
