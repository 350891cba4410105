//! The table of the client APIs and their handlers. Shell.

use protocol::api_key::ApiKey;
use protocol::messages::{
    AddRaftVoterRequest, AlterClientQuotasRequest, AlterPartitionReassignmentsRequest,
    AlterUserScramCredentialsRequest, DescribeQuorumRequest, ElectLeadersRequest,
    ListPartitionReassignmentsRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest,
    UnregisterControllerRequest, UpdateFeaturesRequest,
};

use super::{
    acls, add_offsets_to_txn, add_partitions_to_txn, alter_configs, api_versions,
    consumer_group_describe, consumer_group_heartbeat, delegation_tokens, delete_groups,
    delete_records, describe, describe_groups, describe_producers, describe_share_group_offsets,
    describe_transactions, end_txn, find_coordinator, heartbeat, incremental_alter_configs,
    init_producer_id, join_group, leave_group, list_config_resources, list_groups, list_offsets,
    list_transactions, log_dirs, metadata, offset_commit, offset_delete, offset_fetch,
    offset_for_leader_epoch, sasl, share_fetch, share_group, share_group_offsets,
    share_group_state, streams_group, sync_group, telemetry, topics, txn_offset_commit,
    write_txn_markers,
};
use crate::api::common::forwarding::forward;
use crate::api::{Call, CloseReason, HandlerResult};

/// How a handler is called. `immediate`: it is synchronous. `sequential`: it completes before the connection's next
/// request is processed. `overlapping`: its response may complete while later requests are read.
macro_rules! call_handler {
    (immediate, $call:ident, $handler:expr) => {
        $handler(&$call).map(HandlerResult::Ready)
    };
    (sequential, $call:ident, $handler:expr) => {
        // Boxed, so that no other request pays for the size of the largest handler's future.
        Box::pin($handler($call)).await.map(HandlerResult::Ready)
    };
    (overlapping, $call:ident, $handler:expr) => {
        $handler($call).await
    };
}

/// `api::handle` itself calls the handlers of the APIs in brackets.
macro_rules! apis {
    ($([$direct:ident])* $($key:ident => $how:ident $handler:expr;)*) => {
        /// The supported APIs in key order, as `ApiVersions` advertises them.
        pub(crate) const SERVED: &[ApiKey] = &[$(ApiKey::$direct,)* $(ApiKey::$key),*];

        pub(super) async fn handle(call: Call) -> Result<HandlerResult, CloseReason> {
            if let Some(denial) = $crate::api::common::request_acls::authorize_request(&call)? {
                return Ok(HandlerResult::Ready(denial));
            }
            match call.key {
                $(ApiKey::$key => call_handler!($how, call, $handler),)*
                _ => {
                    let (key, version) = (call.header.api_key, call.header.api_version);
                    Err(CloseReason::NotServed { key, version })
                }
            }
        }
    };
}

pub(super) use {apis, call_handler};

apis! {
    [Produce]
    [Fetch]
    ListOffsets => sequential list_offsets::handle;
    Metadata => sequential metadata::handle;
    OffsetCommit => overlapping offset_commit::handle;
    OffsetFetch => sequential offset_fetch::handle;
    FindCoordinator => sequential find_coordinator::handle;
    JoinGroup => overlapping join_group::handle;
    Heartbeat => sequential heartbeat::handle;
    LeaveGroup => sequential leave_group::handle;
    SyncGroup => overlapping sync_group::handle;
    DescribeGroups => sequential describe_groups::handle;
    ListGroups => sequential list_groups::handle;
    SaslHandshake => immediate sasl::handshake;
    ApiVersions => immediate api_versions::handle;
    CreateTopics => sequential topics::create;
    DeleteTopics => sequential topics::delete;
    DeleteRecords => sequential delete_records::handle;
    InitProducerId => sequential init_producer_id::handle;
    OffsetForLeaderEpoch => sequential offset_for_leader_epoch::handle;
    AddPartitionsToTxn => sequential add_partitions_to_txn::handle;
    AddOffsetsToTxn => sequential add_offsets_to_txn::handle;
    EndTxn => sequential end_txn::handle;
    WriteTxnMarkers => sequential write_txn_markers::handle;
    TxnOffsetCommit => sequential txn_offset_commit::handle;
    DescribeAcls => sequential acls::describe;
    CreateAcls => sequential acls::create;
    DeleteAcls => sequential acls::delete;
    DescribeConfigs => sequential describe::configs;
    AlterConfigs => sequential alter_configs::handle;
    AlterReplicaLogDirs => sequential log_dirs::alter;
    DescribeLogDirs => sequential log_dirs::describe;
    SaslAuthenticate => immediate sasl::authenticate;
    CreatePartitions => sequential topics::create_partitions;
    CreateDelegationToken => sequential delegation_tokens::create;
    RenewDelegationToken => sequential delegation_tokens::renew;
    ExpireDelegationToken => sequential delegation_tokens::expire;
    DescribeDelegationToken => immediate delegation_tokens::describe;
    DeleteGroups => sequential delete_groups::handle;
    ElectLeaders => sequential forward::<ElectLeadersRequest>;
    IncrementalAlterConfigs => sequential incremental_alter_configs::handle;
    AlterPartitionReassignments => sequential forward::<AlterPartitionReassignmentsRequest>;
    ListPartitionReassignments => sequential forward::<ListPartitionReassignmentsRequest>;
    OffsetDelete => sequential offset_delete::handle;
    DescribeClientQuotas => sequential describe::client_quotas;
    AlterClientQuotas => sequential forward::<AlterClientQuotasRequest>;
    DescribeUserScramCredentials => immediate describe::user_scram_credentials;
    AlterUserScramCredentials => sequential forward::<AlterUserScramCredentialsRequest>;
    DescribeQuorum => sequential forward::<DescribeQuorumRequest>;
    UpdateFeatures => sequential forward::<UpdateFeaturesRequest>;
    DescribeCluster => immediate describe::cluster;
    DescribeProducers => sequential describe_producers::handle;
    UnregisterBroker => sequential forward::<UnregisterBrokerRequest>;
    DescribeTransactions => sequential describe_transactions::handle;
    ListTransactions => sequential list_transactions::handle;
    ConsumerGroupHeartbeat => sequential consumer_group_heartbeat::handle;
    ConsumerGroupDescribe => sequential consumer_group_describe::handle;
    GetTelemetrySubscriptions => immediate telemetry::subscriptions;
    PushTelemetry => immediate telemetry::push;
    ListConfigResources => immediate list_config_resources::handle;
    DescribeTopicPartitions => immediate describe::topic_partitions;
    ShareGroupHeartbeat => sequential share_group::heartbeat;
    ShareGroupDescribe => sequential share_group::describe;
    ShareFetch => overlapping share_fetch::fetch;
    ShareAcknowledge => overlapping share_fetch::acknowledge;
    AddRaftVoter => sequential forward::<AddRaftVoterRequest>;
    RemoveRaftVoter => sequential forward::<RemoveRaftVoterRequest>;
    InitializeShareGroupState => sequential share_group_state::initialize;
    ReadShareGroupState => sequential share_group_state::read;
    WriteShareGroupState => sequential share_group_state::write;
    DeleteShareGroupState => sequential share_group_state::delete;
    ReadShareGroupStateSummary => sequential share_group_state::summarize;
    StreamsGroupHeartbeat => sequential streams_group::heartbeat;
    StreamsGroupDescribe => sequential streams_group::describe;
    DescribeShareGroupOffsets => sequential describe_share_group_offsets::handle;
    AlterShareGroupOffsets => sequential share_group_offsets::alter;
    DeleteShareGroupOffsets => sequential share_group_offsets::delete;
    UnregisterController => sequential forward::<UnregisterControllerRequest>;
}
