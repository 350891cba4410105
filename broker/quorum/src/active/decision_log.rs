//! Logs why the active controller changes the metadata. Every node logs the changes themselves once they are
//! committed. It also counts the unclean elections. Shell.

use controller::periodic_tasks::PeriodicTask;
use host::process_metrics::ProcessMetric;
use metadata::records::MetadataRecord;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use security::audit::one_line;
use security::principal::Requester;

use crate::active::request::{ControlRequest, ControlResponse};

/// The requests with which nodes do their routine work.
const NODE_APIS: [ApiKey; 6] = [
    ApiKey::BrokerRegistration,
    ApiKey::BrokerHeartbeat,
    ApiKey::ControllerRegistration,
    ApiKey::AlterPartition,
    ApiKey::AllocateProducerIds,
    ApiKey::AssignReplicasToDirs,
];

/// The records are counted, because an image can contain both an election and the end of its leader's recovery.
pub(super) fn count_unclean_elections(records: &[MetadataRecord]) {
    let elections = records.iter().filter(
        |record| matches!(record, MetadataRecord::PartitionChange(change) if change.leader_recovery_state > 0),
    );
    ProcessMetric::UncleanElections.add(elections.count());
}

/// Logs a request that has resulted in metadata records, unless it is routine.
pub(super) fn log_request(request: &ControlRequest, requester: Option<&Requester>, records: usize) {
    if records == 0 {
        return;
    }
    // A broker that leads nothing is fenced at once, which the metadata does not tell from a failure.
    if let ControlRequest::BrokerHeartbeat(heartbeat, _) = request
        && heartbeat.want_shut_down
    {
        let broker = heartbeat.broker_id;
        // The controller's node sends this heartbeat for a process that was replaced, and gives no offset.
        if heartbeat.current_metadata_offset < 0 {
            tracing::info!(broker, "broker has restarted; fencing its previous process");
        } else {
            tracing::info!(broker, "broker asks to shut down");
        }
    }
    let api = request.key();
    if let Some(requester) = requester.filter(|_| !NODE_APIS.contains(&api)) {
        tracing::info!(
            %api,
            principal = one_line(&requester.caller.principal),
            peer = %requester.caller.address,
            client_id = requester.client_id.as_ref().map(|id| one_line(id)),
            records,
            "accepted admin request"
        );
    }
}

/// Logs the first topic of a request that a limit on topics or partitions has rejected.
pub(super) fn log_exceeded_limit(response: &ControlResponse) {
    if let Some((topic, reason)) = response.policy_violation() {
        tracing::warn!(
            topic = one_line(&topic),
            reason,
            "rejected new partitions; request fewer, delete topics, or raise the limit if every node has the memory"
        );
    } else if let ControlResponse::CreateDelegationToken(response) = response
        && response.error_code == ErrorCode::InvalidRequest.code()
    {
        tracing::warn!(
            "rejected a delegation token whose principals are too long; name fewer renewers"
        );
    } else if let ControlResponse::AlterUserScramCredentials(response) = response
        && (response.results.iter())
            .any(|result| result.error_code == ErrorCode::RecordListTooLarge.code())
    {
        tracing::warn!("rejected a SCRAM credential whose salt is too large for a metadata record");
    } else if let ControlResponse::DeleteAcls(response) = response
        && let Some(failed) = response
            .filter_results
            .iter()
            .find(|result| result.error_code != 0)
    {
        tracing::warn!(
            reason = failed.error_message,
            "rejected the deletion of ACLs"
        );
    }
}

pub(super) fn log_dead_broker(id: i32) {
    tracing::warn!("broker {id} is dead: its listeners refuse connections");
}

pub(super) fn log_task(task: PeriodicTask, records: usize) {
    match task {
        PeriodicTask::FenceBroker(id) => {
            tracing::warn!(records, "fenced broker {id} after heartbeat timeout");
        }
        PeriodicTask::DrainLeaders => {
            tracing::info!(
                count = records,
                "moving leadership off the brokers in millrace.maintenance.brokers"
            );
        }
        PeriodicTask::BalanceLeaders => {
            tracing::info!(
                count = records,
                "electing preferred leaders, as auto.leader.rebalance.enable is set"
            );
        }
        PeriodicTask::ElectUncleanLeaders => {
            tracing::info!(
                count = records,
                "electing leaders for offline partitions, as unclean.leader.election.enable is set"
            );
        }
    }
}
