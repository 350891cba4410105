//! Logs why the active controller changes the metadata. Every node logs the changes themselves once they are
//! committed. Shell.

use controller::periodic_tasks::PeriodicTask;
use protocol::api_key::ApiKey;
use security::audit::one_line;
use security::principal::Requester;

/// The requests with which nodes do their routine work.
const NODE_APIS: [ApiKey; 6] = [
    ApiKey::BrokerRegistration,
    ApiKey::BrokerHeartbeat,
    ApiKey::ControllerRegistration,
    ApiKey::AlterPartition,
    ApiKey::AllocateProducerIds,
    ApiKey::AssignReplicasToDirs,
];

/// Logs who sent an admin request, if it resulted in metadata records.
pub(super) fn log_request(api: ApiKey, requester: &Requester, records: usize) {
    if records > 0 && !NODE_APIS.contains(&api) {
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

pub(super) fn log_dead_broker(id: i32) {
    tracing::warn!("broker {id} is dead: its listeners refuse connections");
}

pub(super) fn log_task(task: PeriodicTask, records: usize) {
    match task {
        PeriodicTask::FenceBroker(id) => {
            tracing::warn!(records, "fenced broker {id} after heartbeat timeout");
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
