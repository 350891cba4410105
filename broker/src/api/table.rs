//! The table of the APIs for clients: what is served, and the function that answers it. Shell.

use protocol::api_key::ApiKey;
use protocol::messages::add_raft_voter_request::AddRaftVoterRequest;
use protocol::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use protocol::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use protocol::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use protocol::messages::describe_quorum_request::DescribeQuorumRequest;
use protocol::messages::elect_leaders_request::ElectLeadersRequest;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::messages::unregister_broker_request::UnregisterBrokerRequest;
use protocol::messages::update_features_request::UpdateFeaturesRequest;

use super::{
    acls, add_offsets_to_txn, add_partitions_to_txn, alter_configs, api_versions,
    consumer_group_describe, consumer_group_heartbeat, delegation_tokens, delete_groups,
    delete_records, describe, describe_groups, describe_producers, describe_transactions, end_txn,
    fetch, find_coordinator, heartbeat, incremental_alter_configs, init_producer_id, join_group,
    leave_group, list_config_resources, list_groups, list_offsets, list_transactions, log_dirs,
    metadata, offset_commit, offset_delete, offset_fetch, offset_for_leader_epoch, produce, sasl,
    share_fetch, share_group, share_group_lag, share_group_offsets, share_group_state,
    streams_group, sync_group, telemetry, topics, txn_offset_commit, write_txn_markers,
};
use crate::api::admin::forward;
use crate::api::{Answer, Call, CloseReason};

/// How a function answers: `at_once`, without waiting for anything; `answered`, before the connection's next request is
/// taken up; `overlapping`, with an answer that may still come while later requests are read.
macro_rules! answer_with {
    (at_once, $call:ident, $answer:expr) => {
        $answer(&$call).map(Answer::Ready)
    };
    (answered, $call:ident, $answer:expr) => {
        // in a box: produce and fetch do not pay for the size of the largest
        Box::pin($answer($call)).await.map(Answer::Ready)
    };
    (overlapping, $call:ident, $answer:expr) => {
        $answer($call).await
    };
}

macro_rules! apis {
    ($($key:ident => $how:ident $answer:expr;)*) => {
        /// Every API served here, in key order: what `ApiVersions` says.
        pub(crate) const SERVED: &[ApiKey] = &[$(ApiKey::$key),*];

        pub(super) async fn answer(call: Call) -> Result<Answer, CloseReason> {
            if let Some(denial) = $crate::api::gate::denial(&call)? {
                return Ok(Answer::Ready(denial));
            }
            match call.key {
                $(ApiKey::$key => answer_with!($how, call, $answer),)*
                _ => {
                    let (key, version) = (call.header.api_key, call.header.api_version);
                    Err(CloseReason::NotServed { key, version })
                }
            }
        }
    };
}

pub(super) use {answer_with, apis};

apis! {
    Produce => overlapping produce::answer;
    Fetch => overlapping fetch::answer;
    ListOffsets => answered list_offsets::answer;
    Metadata => answered metadata::answer;
    OffsetCommit => answered offset_commit::answer;
    OffsetFetch => answered offset_fetch::answer;
    FindCoordinator => answered find_coordinator::answer;
    JoinGroup => overlapping join_group::answer;
    Heartbeat => answered heartbeat::answer;
    LeaveGroup => answered leave_group::answer;
    SyncGroup => overlapping sync_group::answer;
    DescribeGroups => answered describe_groups::answer;
    ListGroups => answered list_groups::answer;
    SaslHandshake => at_once sasl::handshake;
    ApiVersions => at_once api_versions::answer;
    CreateTopics => answered topics::create;
    DeleteTopics => answered topics::delete;
    DeleteRecords => answered delete_records::answer;
    InitProducerId => answered init_producer_id::answer;
    OffsetForLeaderEpoch => answered offset_for_leader_epoch::answer;
    AddPartitionsToTxn => answered add_partitions_to_txn::answer;
    AddOffsetsToTxn => answered add_offsets_to_txn::answer;
    EndTxn => answered end_txn::answer;
    WriteTxnMarkers => answered write_txn_markers::answer;
    TxnOffsetCommit => answered txn_offset_commit::answer;
    DescribeAcls => answered acls::describe;
    CreateAcls => answered acls::create;
    DeleteAcls => answered acls::delete;
    DescribeConfigs => answered describe::configs;
    AlterConfigs => answered alter_configs::answer;
    AlterReplicaLogDirs => answered log_dirs::alter;
    DescribeLogDirs => answered log_dirs::describe;
    SaslAuthenticate => at_once sasl::authenticate;
    CreatePartitions => answered topics::grow;
    CreateDelegationToken => answered delegation_tokens::create;
    RenewDelegationToken => answered delegation_tokens::renew;
    ExpireDelegationToken => answered delegation_tokens::expire;
    DescribeDelegationToken => at_once delegation_tokens::describe;
    DeleteGroups => answered delete_groups::answer;
    ElectLeaders => answered forward::<ElectLeadersRequest>;
    IncrementalAlterConfigs => answered incremental_alter_configs::answer;
    AlterPartitionReassignments => answered forward::<AlterPartitionReassignmentsRequest>;
    ListPartitionReassignments => answered forward::<ListPartitionReassignmentsRequest>;
    OffsetDelete => answered offset_delete::answer;
    DescribeClientQuotas => answered describe::client_quotas;
    AlterClientQuotas => answered forward::<AlterClientQuotasRequest>;
    DescribeUserScramCredentials => at_once describe::user_scram_credentials;
    AlterUserScramCredentials => answered forward::<AlterUserScramCredentialsRequest>;
    DescribeQuorum => answered forward::<DescribeQuorumRequest>;
    UpdateFeatures => answered forward::<UpdateFeaturesRequest>;
    DescribeCluster => at_once describe::cluster;
    DescribeProducers => answered describe_producers::answer;
    UnregisterBroker => answered forward::<UnregisterBrokerRequest>;
    DescribeTransactions => answered describe_transactions::answer;
    ListTransactions => answered list_transactions::answer;
    ConsumerGroupHeartbeat => answered consumer_group_heartbeat::answer;
    ConsumerGroupDescribe => answered consumer_group_describe::answer;
    GetTelemetrySubscriptions => at_once telemetry::subscriptions;
    PushTelemetry => at_once telemetry::push;
    ListConfigResources => at_once list_config_resources::answer;
    DescribeTopicPartitions => at_once describe::topic_partitions;
    ShareGroupHeartbeat => answered share_group::heartbeat;
    ShareGroupDescribe => answered share_group::describe;
    ShareFetch => overlapping share_fetch::fetch;
    ShareAcknowledge => overlapping share_fetch::acknowledge;
    AddRaftVoter => answered forward::<AddRaftVoterRequest>;
    RemoveRaftVoter => answered forward::<RemoveRaftVoterRequest>;
    InitializeShareGroupState => answered share_group_state::initialize;
    ReadShareGroupState => answered share_group_state::read;
    WriteShareGroupState => answered share_group_state::write;
    DeleteShareGroupState => answered share_group_state::delete;
    ReadShareGroupStateSummary => answered share_group_state::summarize;
    StreamsGroupHeartbeat => answered streams_group::heartbeat;
    StreamsGroupDescribe => answered streams_group::describe;
    DescribeShareGroupOffsets => answered share_group_lag::answer;
    AlterShareGroupOffsets => answered share_group_offsets::alter;
    DeleteShareGroupOffsets => answered share_group_offsets::delete;
}
