//! Where each response has its error codes, for the metric of errors per API. Pure.

use protocol::codec::Message;

pub(crate) trait ErrorCodes: Message {
    /// Calls `visit` with every error code of the response, including those that mean no error.
    fn visit_error_codes(&self, visit: &mut dyn FnMut(i16));
}

impl ErrorCodes for tools::broker_status::StatusResponse {
    fn visit_error_codes(&self, visit: &mut dyn FnMut(i16)) {
        visit(self.error_code);
    }
}

/// Follows a path of fields, in which all but the last are lists.
macro_rules! visit_path {
    ($visit:ident, $value:ident, $code:ident) => {
        $visit($value.$code)
    };
    ($visit:ident, $value:ident, $list:ident.$($rest:ident).+) => {
        for entry in &$value.$list {
            visit_path!($visit, entry, $($rest).+);
        }
    };
}

macro_rules! error_codes {
    ($($module:ident::$response:ident [$($($field:ident).+),+])*) => {$(
        impl ErrorCodes for protocol::messages::$module::$response {
            fn visit_error_codes(&self, visit: &mut dyn FnMut(i16)) {
                let response = self;
                $(visit_path!(visit, response, $($field).+);)+
            }
        }
    )*};
}

error_codes! {
    add_offsets_to_txn_response::AddOffsetsToTxnResponse [error_code]
    add_partitions_to_txn_response::AddPartitionsToTxnResponse [
        error_code,
        results_by_transaction.topic_results.results_by_partition.partition_error_code,
        results_by_topic_v3_and_below.results_by_partition.partition_error_code
    ]
    add_raft_voter_response::AddRaftVoterResponse [error_code]
    allocate_producer_ids_response::AllocateProducerIdsResponse [error_code]
    alter_client_quotas_response::AlterClientQuotasResponse [entries.error_code]
    alter_configs_response::AlterConfigsResponse [responses.error_code]
    alter_partition_reassignments_response::AlterPartitionReassignmentsResponse [error_code, responses.partitions.error_code]
    alter_partition_response::AlterPartitionResponse [error_code, topics.partitions.error_code]
    alter_replica_log_dirs_response::AlterReplicaLogDirsResponse [results.partitions.error_code]
    alter_share_group_offsets_response::AlterShareGroupOffsetsResponse [error_code, responses.partitions.error_code]
    alter_user_scram_credentials_response::AlterUserScramCredentialsResponse [results.error_code]
    api_versions_response::ApiVersionsResponse [error_code]
    assign_replicas_to_dirs_response::AssignReplicasToDirsResponse [error_code, directories.topics.partitions.error_code]
    begin_quorum_epoch_response::BeginQuorumEpochResponse [error_code, topics.partitions.error_code]
    broker_heartbeat_response::BrokerHeartbeatResponse [error_code]
    broker_registration_response::BrokerRegistrationResponse [error_code]
    consumer_group_describe_response::ConsumerGroupDescribeResponse [groups.error_code]
    consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse [error_code]
    controller_registration_response::ControllerRegistrationResponse [error_code]
    create_acls_response::CreateAclsResponse [results.error_code]
    create_delegation_token_response::CreateDelegationTokenResponse [error_code]
    create_partitions_response::CreatePartitionsResponse [results.error_code]
    create_topics_response::CreateTopicsResponse [topics.error_code]
    delete_acls_response::DeleteAclsResponse [filter_results.error_code, filter_results.matching_acls.error_code]
    delete_groups_response::DeleteGroupsResponse [results.error_code]
    delete_records_response::DeleteRecordsResponse [topics.partitions.error_code]
    delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse [error_code, responses.error_code]
    delete_share_group_state_response::DeleteShareGroupStateResponse [results.partitions.error_code]
    delete_topics_response::DeleteTopicsResponse [responses.error_code]
    describe_acls_response::DescribeAclsResponse [error_code]
    describe_client_quotas_response::DescribeClientQuotasResponse [error_code]
    describe_cluster_response::DescribeClusterResponse [error_code]
    describe_configs_response::DescribeConfigsResponse [results.error_code]
    describe_delegation_token_response::DescribeDelegationTokenResponse [error_code]
    describe_groups_response::DescribeGroupsResponse [groups.error_code]
    describe_log_dirs_response::DescribeLogDirsResponse [error_code, results.error_code]
    describe_producers_response::DescribeProducersResponse [topics.partitions.error_code]
    describe_quorum_response::DescribeQuorumResponse [error_code, topics.partitions.error_code]
    describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse [groups.topics.partitions.error_code, groups.error_code]
    describe_topic_partitions_response::DescribeTopicPartitionsResponse [topics.error_code, topics.partitions.error_code]
    describe_transactions_response::DescribeTransactionsResponse [transaction_states.error_code]
    describe_user_scram_credentials_response::DescribeUserScramCredentialsResponse [error_code, results.error_code]
    elect_leaders_response::ElectLeadersResponse [error_code, replica_election_results.partition_result.error_code]
    end_quorum_epoch_response::EndQuorumEpochResponse [error_code, topics.partitions.error_code]
    end_txn_response::EndTxnResponse [error_code]
    envelope_response::EnvelopeResponse [error_code]
    expire_delegation_token_response::ExpireDelegationTokenResponse [error_code]
    fetch_response::FetchResponse [error_code, responses.partitions.error_code]
    fetch_snapshot_response::FetchSnapshotResponse [error_code, topics.partitions.error_code]
    find_coordinator_response::FindCoordinatorResponse [error_code, coordinators.error_code]
    get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse [error_code]
    heartbeat_response::HeartbeatResponse [error_code]
    incremental_alter_configs_response::IncrementalAlterConfigsResponse [responses.error_code]
    init_producer_id_response::InitProducerIdResponse [error_code]
    initialize_share_group_state_response::InitializeShareGroupStateResponse [results.partitions.error_code]
    join_group_response::JoinGroupResponse [error_code]
    leave_group_response::LeaveGroupResponse [error_code, members.error_code]
    list_config_resources_response::ListConfigResourcesResponse [error_code]
    list_groups_response::ListGroupsResponse [error_code]
    list_offsets_response::ListOffsetsResponse [topics.partitions.error_code]
    list_partition_reassignments_response::ListPartitionReassignmentsResponse [error_code]
    list_transactions_response::ListTransactionsResponse [error_code]
    metadata_response::MetadataResponse [topics.error_code, topics.partitions.error_code, error_code]
    offset_commit_response::OffsetCommitResponse [topics.partitions.error_code]
    offset_delete_response::OffsetDeleteResponse [error_code, topics.partitions.error_code]
    offset_fetch_response::OffsetFetchResponse [
        topics.partitions.error_code,
        error_code,
        groups.topics.partitions.error_code,
        groups.error_code
    ]
    offset_for_leader_epoch_response::OffsetForLeaderEpochResponse [topics.partitions.error_code]
    push_telemetry_response::PushTelemetryResponse [error_code]
    read_share_group_state_response::ReadShareGroupStateResponse [results.partitions.error_code]
    read_share_group_state_summary_response::ReadShareGroupStateSummaryResponse [results.partitions.error_code]
    remove_raft_voter_response::RemoveRaftVoterResponse [error_code]
    renew_delegation_token_response::RenewDelegationTokenResponse [error_code]
    sasl_authenticate_response::SaslAuthenticateResponse [error_code]
    sasl_handshake_response::SaslHandshakeResponse [error_code]
    share_acknowledge_response::ShareAcknowledgeResponse [error_code, responses.partitions.error_code]
    share_fetch_response::ShareFetchResponse [error_code, responses.partitions.error_code, responses.partitions.acknowledge_error_code]
    share_group_describe_response::ShareGroupDescribeResponse [groups.error_code]
    share_group_heartbeat_response::ShareGroupHeartbeatResponse [error_code]
    streams_group_describe_response::StreamsGroupDescribeResponse [groups.error_code]
    streams_group_heartbeat_response::StreamsGroupHeartbeatResponse [error_code]
    sync_group_response::SyncGroupResponse [error_code]
    txn_offset_commit_response::TxnOffsetCommitResponse [topics.partitions.error_code]
    unregister_broker_response::UnregisterBrokerResponse [error_code]
    unregister_controller_response::UnregisterControllerResponse [error_code]
    update_features_response::UpdateFeaturesResponse [error_code, results.error_code]
    update_raft_voter_response::UpdateRaftVoterResponse [error_code]
    vote_response::VoteResponse [error_code, topics.partitions.error_code]
    write_share_group_state_response::WriteShareGroupStateResponse [results.partitions.error_code]
    write_txn_markers_response::WriteTxnMarkersResponse [markers.topics.partitions.error_code]
}

#[cfg(test)]
mod tests {
    use protocol::messages::leave_group_response::{LeaveGroupResponse, MemberResponse};

    use super::*;

    #[test]
    fn codes_are_found_at_every_level() {
        let member = |error_code| MemberResponse {
            error_code,
            ..Default::default()
        };
        let response = LeaveGroupResponse {
            error_code: 16,
            members: vec![member(25), member(0)],
            ..Default::default()
        };
        let mut codes = Vec::new();
        response.visit_error_codes(&mut |code| codes.push(code));
        assert_eq!(codes, [16, 25, 0]);
    }
}
