//! Logs the changes of this node's Raft role and of the voter set, and rejected Raft requests. Shell.

use host::logging::line_limit::LineLimit;
use host::logging::lists::comma_separated;
use host::logging::loggers::CLUSTER;
use protocol::error_code::ErrorCode;
use raft::{EpochState, RoleKind, Voter, VoterSet};
use runtime::clock;

use crate::active::call::ControllerCall;
use crate::active::request::ControlRequest;
use crate::log::voters::uuid_of;

/// A node without a majority alternates between two roles of one epoch until the others return.
static REPEATED_ROLES: LineLimit = LineLimit::per_period(4, 60);

#[derive(Debug, Default)]
pub(super) struct RoleLog {
    /// The states that this node has had in the current epoch.
    seen: Vec<EpochState>,
}

impl RoleLog {
    pub(super) fn log(&mut self, state: EpochState) {
        self.seen.retain(|seen| seen.epoch == state.epoch);
        if !self.seen.contains(&state) {
            self.seen.push(state);
        } else if !REPEATED_ROLES.try_acquire_line(clock::monotonic().as_secs()) {
            return;
        }
        let role = match state.role {
            RoleKind::Unattached => "unattached",
            RoleKind::Prospective => "prospective",
            RoleKind::Candidate => "candidate",
            RoleKind::Follower => "follower",
            RoleKind::Leader => "leader",
            RoleKind::Resigned => "resigned",
        };
        tracing::info!(
            target: CLUSTER,
            %role,
            epoch = state.epoch,
            leader = state.leader,
            suppressed_lines = REPEATED_ROLES.take_suppressed(),
            "Raft role changed"
        );
    }
}

pub(super) fn log_voter_changes(before: &VoterSet, after: &VoterSet) {
    let log = |voter: &Voter, event: &str| {
        tracing::info!(
            target: CLUSTER,
            controller = voter.key.id,
            directory_id = %uuid_of(voter.key),
            voters = %comma_separated(after.ids()),
            "{event}"
        );
    };
    for voter in before
        .iter()
        .filter(|voter| after.get(voter.key.id).is_none())
    {
        log(voter, "voter removed");
    }
    for voter in after
        .iter()
        .filter(|voter| before.get(voter.key.id).is_none())
    {
        log(voter, "voter added");
    }
}

/// The line has no port, so that it is the same for every retry, and the rate limit recognizes it.
pub(super) fn log_rejected_request(call: &ControllerCall, error: ErrorCode, cluster_id: &str) {
    let api = call.request.key();
    let requester = call.requester.as_deref();
    let peer = requester.map(|requester| tracing::field::display(requester.caller.address));
    let client_id = requester.and_then(|requester| requester.client_id.as_deref());
    let client_id = client_id.map(|id| security::audit::one_line(&id));
    if error != ErrorCode::InconsistentClusterId {
        return tracing::warn!(%api, %error, peer, client_id, "rejected an invalid request for the metadata log");
    }
    let (node, peer_cluster_id) = sender_of(&call.request);
    tracing::warn!(
        %api,
        %error,
        peer,
        node,
        client_id,
        peer_cluster_id = peer_cluster_id.map(|id| security::audit::one_line(&id)),
        cluster_id,
        "rejected a node of another cluster; correct its cluster.id or the addresses of its controllers"
    );
}

/// The node id and the cluster id that a Raft request gives for its sender.
fn sender_of(request: &ControlRequest) -> (Option<i32>, Option<&str>) {
    macro_rules! of_partition {
        ($request:expr, $node_id:ident) => {{
            let partition = $request
                .topics
                .first()
                .and_then(|topic| topic.partitions.first());
            (
                partition.map(|partition| partition.$node_id),
                $request.cluster_id.as_deref(),
            )
        }};
    }
    if let ControlRequest::Vote(request, _) = request {
        of_partition!(request, replica_id)
    } else if let ControlRequest::BeginQuorumEpoch(request, _) = request {
        of_partition!(request, leader_id)
    } else if let ControlRequest::EndQuorumEpoch(request, _) = request {
        of_partition!(request, leader_id)
    } else if let ControlRequest::Fetch(request, _) = request {
        // A version has only one of the two fields, and the other is -1.
        let node_id = request.replica_id.max(request.replica_state.replica_id);
        (Some(node_id), request.cluster_id.as_deref())
    } else if let ControlRequest::FetchSnapshot(request, _) = request {
        (Some(request.replica_id), request.cluster_id.as_deref())
    } else {
        (None, None)
    }
}
