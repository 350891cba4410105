//! Generated from the schemas; do not edit. Every message of the protocol.

#![expect(
    clippy::field_reassign_with_default,
    clippy::too_many_lines,
    reason = "generated: the shape follows the schemas, and one form of code serves all of them"
)]

pub mod add_offsets_to_txn_request;
pub mod add_offsets_to_txn_response;
pub mod add_partitions_to_txn_request;
pub mod add_partitions_to_txn_response;
pub mod add_raft_voter_request;
pub mod add_raft_voter_response;
pub mod allocate_producer_ids_request;
pub mod allocate_producer_ids_response;
pub mod alter_client_quotas_request;
pub mod alter_client_quotas_response;
pub mod alter_configs_request;
pub mod alter_configs_response;
pub mod alter_partition_reassignments_request;
pub mod alter_partition_reassignments_response;
pub mod alter_partition_request;
pub mod alter_partition_response;
pub mod alter_replica_log_dirs_request;
pub mod alter_replica_log_dirs_response;
pub mod alter_share_group_offsets_request;
pub mod alter_share_group_offsets_response;
pub mod alter_user_scram_credentials_request;
pub mod alter_user_scram_credentials_response;
pub mod api_versions_request;
pub mod api_versions_response;
pub mod assign_replicas_to_dirs_request;
pub mod assign_replicas_to_dirs_response;
pub mod begin_quorum_epoch_request;
pub mod begin_quorum_epoch_response;
pub mod broker_heartbeat_request;
pub mod broker_heartbeat_response;
pub mod broker_registration_request;
pub mod broker_registration_response;
pub mod consumer_group_describe_request;
pub mod consumer_group_describe_response;
pub mod consumer_group_heartbeat_request;
pub mod consumer_group_heartbeat_response;
pub mod controller_registration_request;
pub mod controller_registration_response;
pub mod coordinator;
pub mod create_acls_request;
pub mod create_acls_response;
pub mod create_delegation_token_request;
pub mod create_delegation_token_response;
pub mod create_partitions_request;
pub mod create_partitions_response;
pub mod create_topics_request;
pub mod create_topics_response;
pub mod data;
pub mod delete_acls_request;
pub mod delete_acls_response;
pub mod delete_groups_request;
pub mod delete_groups_response;
pub mod delete_records_request;
pub mod delete_records_response;
pub mod delete_share_group_offsets_request;
pub mod delete_share_group_offsets_response;
pub mod delete_share_group_state_request;
pub mod delete_share_group_state_response;
pub mod delete_topics_request;
pub mod delete_topics_response;
pub mod describe_acls_request;
pub mod describe_acls_response;
pub mod describe_client_quotas_request;
pub mod describe_client_quotas_response;
pub mod describe_cluster_request;
pub mod describe_cluster_response;
pub mod describe_configs_request;
pub mod describe_configs_response;
pub mod describe_delegation_token_request;
pub mod describe_delegation_token_response;
pub mod describe_groups_request;
pub mod describe_groups_response;
pub mod describe_log_dirs_request;
pub mod describe_log_dirs_response;
pub mod describe_producers_request;
pub mod describe_producers_response;
pub mod describe_quorum_request;
pub mod describe_quorum_response;
pub mod describe_share_group_offsets_request;
pub mod describe_share_group_offsets_response;
pub mod describe_topic_partitions_request;
pub mod describe_topic_partitions_response;
pub mod describe_transactions_request;
pub mod describe_transactions_response;
pub mod describe_user_scram_credentials_request;
pub mod describe_user_scram_credentials_response;
pub mod elect_leaders_request;
pub mod elect_leaders_response;
pub mod end_quorum_epoch_request;
pub mod end_quorum_epoch_response;
pub mod end_txn_request;
pub mod end_txn_response;
pub mod envelope_request;
pub mod envelope_response;
pub mod expire_delegation_token_request;
pub mod expire_delegation_token_response;
pub mod fetch_request;
pub mod fetch_response;
pub mod fetch_snapshot_request;
pub mod fetch_snapshot_response;
pub mod find_coordinator_request;
pub mod find_coordinator_response;
pub mod get_telemetry_subscriptions_request;
pub mod get_telemetry_subscriptions_response;
pub mod heartbeat_request;
pub mod heartbeat_response;
pub mod incremental_alter_configs_request;
pub mod incremental_alter_configs_response;
pub mod init_producer_id_request;
pub mod init_producer_id_response;
pub mod initialize_share_group_state_request;
pub mod initialize_share_group_state_response;
pub mod join_group_request;
pub mod join_group_response;
pub mod leave_group_request;
pub mod leave_group_response;
pub mod list_config_resources_request;
pub mod list_config_resources_response;
pub mod list_groups_request;
pub mod list_groups_response;
pub mod list_offsets_request;
pub mod list_offsets_response;
pub mod list_partition_reassignments_request;
pub mod list_partition_reassignments_response;
pub mod list_transactions_request;
pub mod list_transactions_response;
pub mod metadata;
pub mod metadata_request;
pub mod metadata_response;
pub mod offset_commit_request;
pub mod offset_commit_response;
pub mod offset_delete_request;
pub mod offset_delete_response;
pub mod offset_fetch_request;
pub mod offset_fetch_response;
pub mod offset_for_leader_epoch_request;
pub mod offset_for_leader_epoch_response;
pub mod produce_request;
pub mod produce_response;
pub mod push_telemetry_request;
pub mod push_telemetry_response;
pub mod read_share_group_state_request;
pub mod read_share_group_state_response;
pub mod read_share_group_state_summary_request;
pub mod read_share_group_state_summary_response;
pub mod remove_raft_voter_request;
pub mod remove_raft_voter_response;
pub mod renew_delegation_token_request;
pub mod renew_delegation_token_response;
pub mod sasl_authenticate_request;
pub mod sasl_authenticate_response;
pub mod sasl_handshake_request;
pub mod sasl_handshake_response;
pub mod share_acknowledge_request;
pub mod share_acknowledge_response;
pub mod share_fetch_request;
pub mod share_fetch_response;
pub mod share_group_describe_request;
pub mod share_group_describe_response;
pub mod share_group_heartbeat_request;
pub mod share_group_heartbeat_response;
pub mod streams_group_describe_request;
pub mod streams_group_describe_response;
pub mod streams_group_heartbeat_request;
pub mod streams_group_heartbeat_response;
pub mod sync_group_request;
pub mod sync_group_response;
pub mod txn_offset_commit_request;
pub mod txn_offset_commit_response;
pub mod unregister_broker_request;
pub mod unregister_broker_response;
pub mod unregister_controller_request;
pub mod unregister_controller_response;
pub mod update_features_request;
pub mod update_features_response;
pub mod update_raft_voter_request;
pub mod update_raft_voter_response;
pub mod vote_request;
pub mod vote_response;
pub mod write_share_group_state_request;
pub mod write_share_group_state_response;
pub mod write_txn_markers_request;
pub mod write_txn_markers_response;

pub use self::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
pub use self::add_offsets_to_txn_response::AddOffsetsToTxnResponse;
pub use self::add_partitions_to_txn_request::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
pub use self::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopicResult,
};
pub use self::add_raft_voter_request::AddRaftVoterRequest;
pub use self::add_raft_voter_response::AddRaftVoterResponse;
pub use self::allocate_producer_ids_request::AllocateProducerIdsRequest;
pub use self::allocate_producer_ids_response::AllocateProducerIdsResponse;
pub use self::alter_client_quotas_request::{AlterClientQuotasRequest, OpData};
pub use self::alter_client_quotas_response::AlterClientQuotasResponse;
pub use self::alter_configs_request::AlterConfigsRequest;
pub use self::alter_configs_response::AlterConfigsResponse;
pub use self::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
pub use self::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
pub use self::alter_partition_request::{AlterPartitionRequest, BrokerState};
pub use self::alter_partition_response::AlterPartitionResponse;
pub use self::alter_replica_log_dirs_request::{
    AlterReplicaLogDir, AlterReplicaLogDirTopic, AlterReplicaLogDirsRequest,
};
pub use self::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse,
};
pub use self::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
pub use self::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponse, AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
};
pub use self::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
pub use self::alter_user_scram_credentials_response::{
    AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
};
pub use self::api_versions_request::ApiVersionsRequest;
pub use self::api_versions_response::{
    ApiVersion, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
pub use self::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
pub use self::assign_replicas_to_dirs_response::AssignReplicasToDirsResponse;
pub use self::begin_quorum_epoch_request::BeginQuorumEpochRequest;
pub use self::begin_quorum_epoch_response::BeginQuorumEpochResponse;
pub use self::broker_heartbeat_request::BrokerHeartbeatRequest;
pub use self::broker_heartbeat_response::BrokerHeartbeatResponse;
pub use self::broker_registration_request::BrokerRegistrationRequest;
pub use self::broker_registration_response::BrokerRegistrationResponse;
pub use self::consumer_group_describe_request::ConsumerGroupDescribeRequest;
pub use self::consumer_group_describe_response::ConsumerGroupDescribeResponse;
pub use self::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
pub use self::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
pub use self::controller_registration_request::ControllerRegistrationRequest;
pub use self::controller_registration_response::ControllerRegistrationResponse;
pub use self::create_acls_request::{AclCreation, CreateAclsRequest};
pub use self::create_acls_response::{AclCreationResult, CreateAclsResponse};
pub use self::create_delegation_token_request::{CreatableRenewers, CreateDelegationTokenRequest};
pub use self::create_delegation_token_response::CreateDelegationTokenResponse;
pub use self::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsRequest, CreatePartitionsTopic,
};
pub use self::create_partitions_response::{CreatePartitionsResponse, CreatePartitionsTopicResult};
pub use self::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
pub use self::create_topics_response::{
    CreatableTopicConfigs, CreatableTopicResult, CreateTopicsResponse,
};
pub use self::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
pub use self::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsResponse,
};
pub use self::delete_groups_request::DeleteGroupsRequest;
pub use self::delete_groups_response::{DeletableGroupResult, DeleteGroupsResponse};
pub use self::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic,
};
pub use self::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
pub use self::delete_share_group_offsets_request::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
pub use self::delete_share_group_offsets_response::{
    DeleteShareGroupOffsetsResponse, DeleteShareGroupOffsetsResponseTopic,
};
pub use self::delete_share_group_state_request::{DeleteShareGroupStateRequest, DeleteStateData};
pub use self::delete_share_group_state_response::{
    DeleteShareGroupStateResponse, DeleteStateResult,
};
pub use self::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
pub use self::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse};
pub use self::describe_acls_request::DescribeAclsRequest;
pub use self::describe_acls_response::{
    AclDescription, DescribeAclsResource, DescribeAclsResponse,
};
pub use self::describe_client_quotas_request::{ComponentData, DescribeClientQuotasRequest};
pub use self::describe_client_quotas_response::{DescribeClientQuotasResponse, ValueData};
pub use self::describe_cluster_request::DescribeClusterRequest;
pub use self::describe_cluster_response::{DescribeClusterBroker, DescribeClusterResponse};
pub use self::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
pub use self::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResponse, DescribeConfigsResult,
    DescribeConfigsSynonym,
};
pub use self::describe_delegation_token_request::{
    DescribeDelegationTokenOwner, DescribeDelegationTokenRequest,
};
pub use self::describe_delegation_token_response::{
    DescribeDelegationTokenResponse, DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
pub use self::describe_groups_request::DescribeGroupsRequest;
pub use self::describe_groups_response::{DescribeGroupsResponse, DescribedGroupMember};
pub use self::describe_log_dirs_request::{DescribableLogDirTopic, DescribeLogDirsRequest};
pub use self::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
pub use self::describe_producers_request::DescribeProducersRequest;
pub use self::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};
pub use self::describe_quorum_request::DescribeQuorumRequest;
pub use self::describe_quorum_response::{DescribeQuorumResponse, Node};
pub use self::describe_share_group_offsets_request::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsRequestTopic,
};
pub use self::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup,
    DescribeShareGroupOffsetsResponsePartition, DescribeShareGroupOffsetsResponseTopic,
};
pub use self::describe_topic_partitions_request::DescribeTopicPartitionsRequest;
pub use self::describe_topic_partitions_response::{
    DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
pub use self::describe_transactions_request::DescribeTransactionsRequest;
pub use self::describe_transactions_response::DescribeTransactionsResponse;
pub use self::describe_user_scram_credentials_request::{
    DescribeUserScramCredentialsRequest, UserName,
};
pub use self::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
};
pub use self::elect_leaders_request::ElectLeadersRequest;
pub use self::elect_leaders_response::{ElectLeadersResponse, ReplicaElectionResult};
pub use self::end_quorum_epoch_request::{EndQuorumEpochRequest, ReplicaInfo};
pub use self::end_quorum_epoch_response::EndQuorumEpochResponse;
pub use self::end_txn_request::EndTxnRequest;
pub use self::end_txn_response::EndTxnResponse;
pub use self::envelope_request::EnvelopeRequest;
pub use self::envelope_response::EnvelopeResponse;
pub use self::expire_delegation_token_request::ExpireDelegationTokenRequest;
pub use self::expire_delegation_token_response::ExpireDelegationTokenResponse;
pub use self::fetch_request::FetchRequest;
pub use self::fetch_response::{AbortedTransaction, FetchResponse, FetchableTopicResponse};
pub use self::fetch_snapshot_request::FetchSnapshotRequest;
pub use self::fetch_snapshot_response::FetchSnapshotResponse;
pub use self::find_coordinator_request::FindCoordinatorRequest;
pub use self::find_coordinator_response::{Coordinator, FindCoordinatorResponse};
pub use self::get_telemetry_subscriptions_request::GetTelemetrySubscriptionsRequest;
pub use self::get_telemetry_subscriptions_response::GetTelemetrySubscriptionsResponse;
pub use self::heartbeat_request::HeartbeatRequest;
pub use self::heartbeat_response::HeartbeatResponse;
pub use self::incremental_alter_configs_request::IncrementalAlterConfigsRequest;
pub use self::incremental_alter_configs_response::IncrementalAlterConfigsResponse;
pub use self::init_producer_id_request::InitProducerIdRequest;
pub use self::init_producer_id_response::InitProducerIdResponse;
pub use self::initialize_share_group_state_request::{
    InitializeShareGroupStateRequest, InitializeStateData,
};
pub use self::initialize_share_group_state_response::{
    InitializeShareGroupStateResponse, InitializeStateResult,
};
pub use self::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
pub use self::join_group_response::{JoinGroupResponse, JoinGroupResponseMember};
pub use self::leave_group_request::{LeaveGroupRequest, MemberIdentity};
pub use self::leave_group_response::{LeaveGroupResponse, MemberResponse};
pub use self::list_config_resources_request::ListConfigResourcesRequest;
pub use self::list_config_resources_response::{ConfigResource, ListConfigResourcesResponse};
pub use self::list_groups_request::ListGroupsRequest;
pub use self::list_groups_response::{ListGroupsResponse, ListedGroup};
pub use self::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
pub use self::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsResponse, ListOffsetsTopicResponse,
};
pub use self::list_partition_reassignments_request::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsTopics,
};
pub use self::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};
pub use self::list_transactions_request::ListTransactionsRequest;
pub use self::list_transactions_response::ListTransactionsResponse;
pub use self::metadata_request::{MetadataRequest, MetadataRequestTopic};
pub use self::metadata_response::{
    MetadataResponse, MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
pub use self::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
pub use self::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
pub use self::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
pub use self::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
pub use self::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
pub use self::offset_fetch_response::{
    OffsetFetchResponse, OffsetFetchResponseGroup, OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions, OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
pub use self::offset_for_leader_epoch_request::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic, Push, Report,
};
pub use self::offset_for_leader_epoch_response::{
    OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult, PushResult,
};
pub use self::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
pub use self::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, ProduceResponse, TopicProduceResponse,
};
pub use self::push_telemetry_request::PushTelemetryRequest;
pub use self::push_telemetry_response::PushTelemetryResponse;
pub use self::read_share_group_state_request::{ReadShareGroupStateRequest, ReadStateData};
pub use self::read_share_group_state_response::{ReadShareGroupStateResponse, ReadStateResult};
pub use self::read_share_group_state_summary_request::{
    ReadShareGroupStateSummaryRequest, ReadStateSummaryData,
};
pub use self::read_share_group_state_summary_response::{
    ReadShareGroupStateSummaryResponse, ReadStateSummaryResult,
};
pub use self::remove_raft_voter_request::RemoveRaftVoterRequest;
pub use self::remove_raft_voter_response::RemoveRaftVoterResponse;
pub use self::renew_delegation_token_request::RenewDelegationTokenRequest;
pub use self::renew_delegation_token_response::RenewDelegationTokenResponse;
pub use self::sasl_authenticate_request::SaslAuthenticateRequest;
pub use self::sasl_authenticate_response::SaslAuthenticateResponse;
pub use self::sasl_handshake_request::SaslHandshakeRequest;
pub use self::sasl_handshake_response::SaslHandshakeResponse;
pub use self::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, ShareAcknowledgeRequest,
};
pub use self::share_acknowledge_response::{
    ShareAcknowledgeResponse, ShareAcknowledgeTopicResponse,
};
pub use self::share_fetch_request::ShareFetchRequest;
pub use self::share_fetch_response::{
    AcquiredRecords, ShareFetchResponse, ShareFetchableTopicResponse,
};
pub use self::share_group_describe_request::ShareGroupDescribeRequest;
pub use self::share_group_describe_response::ShareGroupDescribeResponse;
pub use self::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
pub use self::share_group_heartbeat_response::ShareGroupHeartbeatResponse;
pub use self::streams_group_describe_request::StreamsGroupDescribeRequest;
pub use self::streams_group_describe_response::{
    StreamsGroupDescribeResponse, TopologyDescription, TopologyDescriptionGlobalStore,
    TopologyDescriptionNode, TopologyDescriptionSubtopology,
};
pub use self::streams_group_heartbeat_request::{CopartitionGroup, StreamsGroupHeartbeatRequest};
pub use self::streams_group_heartbeat_response::{
    EndpointToPartitions, Status, StreamsGroupHeartbeatResponse, TopicPartition,
};
pub use self::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment};
pub use self::sync_group_response::SyncGroupResponse;
pub use self::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
pub use self::txn_offset_commit_response::{
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
pub use self::unregister_broker_request::UnregisterBrokerRequest;
pub use self::unregister_broker_response::UnregisterBrokerResponse;
pub use self::unregister_controller_request::UnregisterControllerRequest;
pub use self::unregister_controller_response::UnregisterControllerResponse;
pub use self::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
pub use self::update_features_response::{UpdatableFeatureResult, UpdateFeaturesResponse};
pub use self::update_raft_voter_request::{KRaftVersionFeature, UpdateRaftVoterRequest};
pub use self::update_raft_voter_response::{CurrentLeader, UpdateRaftVoterResponse};
pub use self::vote_request::VoteRequest;
pub use self::vote_response::VoteResponse;
pub use self::write_share_group_state_request::{WriteShareGroupStateRequest, WriteStateData};
pub use self::write_share_group_state_response::{WriteShareGroupStateResponse, WriteStateResult};
pub use self::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
pub use self::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
    WriteTxnMarkersResponse,
};
