//! Authorization of a request as a whole, before its handler runs. Shell.
//!
//! Every API is listed here; an authorizer denies any that is not. The ACLs of the individual topics and
//! groups in a request are checked by its handler, which returns an error code for each.

use metadata::acls::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Delete, Describe, DescribeConfigs, Read, Write,
};
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::add_offsets_to_txn_request::AddOffsetsToTxnRequest;
use protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnRequest;
use protocol::messages::add_raft_voter_request::AddRaftVoterRequest;
use protocol::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use protocol::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use protocol::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use protocol::messages::alter_partition_request::AlterPartitionRequest;
use protocol::messages::alter_replica_log_dirs_request::AlterReplicaLogDirsRequest;
use protocol::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use protocol::messages::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
use protocol::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use protocol::messages::broker_heartbeat_request::BrokerHeartbeatRequest;
use protocol::messages::broker_registration_request::BrokerRegistrationRequest;
use protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use protocol::messages::controller_registration_request::ControllerRegistrationRequest;
use protocol::messages::create_acls_request::CreateAclsRequest;
use protocol::messages::delete_acls_request::DeleteAclsRequest;
use protocol::messages::describe_acls_request::DescribeAclsRequest;
use protocol::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use protocol::messages::describe_cluster_request::DescribeClusterRequest;
use protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use protocol::messages::describe_quorum_request::DescribeQuorumRequest;
use protocol::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use protocol::messages::elect_leaders_request::ElectLeadersRequest;
use protocol::messages::end_quorum_epoch_request::EndQuorumEpochRequest;
use protocol::messages::end_txn_request::EndTxnRequest;
use protocol::messages::envelope_request::EnvelopeRequest;
use protocol::messages::fetch_request::FetchRequest;
use protocol::messages::fetch_snapshot_request::FetchSnapshotRequest;
use protocol::messages::heartbeat_request::HeartbeatRequest;
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::join_group_request::JoinGroupRequest;
use protocol::messages::leave_group_request::LeaveGroupRequest;
use protocol::messages::list_config_resources_request::ListConfigResourcesRequest;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::offset_commit_request::OffsetCommitRequest;
use protocol::messages::offset_delete_request::OffsetDeleteRequest;
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::messages::sync_group_request::SyncGroupRequest;
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use protocol::messages::unregister_broker_request::UnregisterBrokerRequest;
use protocol::messages::update_features_request::UpdateFeaturesRequest;
use protocol::messages::update_raft_voter_request::UpdateRaftVoterRequest;
use protocol::messages::vote_request::VoteRequest;
use protocol::messages::write_txn_markers_request::WriteTxnMarkersRequest;

use super::add_partitions_to_txn::BATCHED_FROM_VERSION;
use super::denials::Deniable;
use super::rights::Rights;
use super::{Call, CloseReason, Outcome};

/// The error response for an unauthorized request, or `None` if it is authorized.
type Denial = Result<Option<Outcome>, CloseReason>;

/// APIs that need no ACL.
const UNRESTRICTED: [ApiKey; 6] = [
    ApiKey::ApiVersions,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
    ApiKey::DescribeCluster,
    ApiKey::GetTelemetrySubscriptions,
    ApiKey::PushTelemetry,
];

/// APIs that only their handlers authorize.
const AUTHORIZED_BY_HANDLER: &[ApiKey] = &[
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::DescribeGroups,
    ApiKey::ListGroups,
    ApiKey::CreateTopics,
    ApiKey::DeleteTopics,
    ApiKey::DeleteRecords,
    ApiKey::OffsetForLeaderEpoch,
    ApiKey::AddPartitionsToTxn,
    ApiKey::DescribeConfigs,
    ApiKey::AlterConfigs,
    ApiKey::CreatePartitions,
    ApiKey::CreateDelegationToken,
    ApiKey::RenewDelegationToken,
    ApiKey::ExpireDelegationToken,
    ApiKey::DescribeDelegationToken,
    ApiKey::DeleteGroups,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::DescribeProducers,
    ApiKey::DescribeTransactions,
    ApiKey::ListTransactions,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::DescribeTopicPartitions,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareGroupDescribe,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::InitializeShareGroupState,
    ApiKey::ReadShareGroupState,
    ApiKey::WriteShareGroupState,
    ApiKey::DeleteShareGroupState,
    ApiKey::ReadShareGroupStateSummary,
    ApiKey::StreamsGroupHeartbeat,
    ApiKey::StreamsGroupDescribe,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::AlterShareGroupOffsets,
    ApiKey::DeleteShareGroupOffsets,
];

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an API that is not listed is denied"
)]
pub(super) fn denial(call: &Call) -> Denial {
    let rights = call.rights();
    match call.key {
        _ if !rights.is_enforced() => Ok(None),
        ApiKey::OffsetCommit => need(call, |request: &OffsetCommitRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::JoinGroup => need(call, |request: &JoinGroupRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::Heartbeat => need(call, |request: &HeartbeatRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::LeaveGroup => need(call, |request: &LeaveGroupRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::SyncGroup => need(call, |request: &SyncGroupRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::ConsumerGroupHeartbeat => need(call, |request: &ConsumerGroupHeartbeatRequest| {
            rights.group(Read, &request.group_id)
        }),
        ApiKey::OffsetDelete => need(call, |request: &OffsetDeleteRequest| {
            rights.group(Delete, &request.group_id)
        }),
        ApiKey::EndTxn => need(call, |request: &EndTxnRequest| {
            rights.transaction(Write, &request.transactional_id)
        }),
        ApiKey::AddOffsetsToTxn => need(call, |request: &AddOffsetsToTxnRequest| {
            offsets_in_transaction(rights, &request.transactional_id, &request.group_id)
        }),
        ApiKey::TxnOffsetCommit => need(call, |request: &TxnOffsetCommitRequest| {
            offsets_in_transaction(rights, &request.transactional_id, &request.group_id)
        }),
        ApiKey::InitProducerId => need(call, |request: &InitProducerIdRequest| {
            producer_id(rights, request.transactional_id.as_deref())
        }),

        _ => denial_on_cluster(call),
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an API that is not listed is denied"
)]
fn denial_on_cluster(call: &Call) -> Denial {
    let (is_controller_listener, version) = (
        call.connection.is_controller_listener(),
        call.header.api_version,
    );
    match call.key {
        ApiKey::DescribeAcls => cluster::<DescribeAclsRequest>(call, Describe),
        ApiKey::DescribeLogDirs => cluster::<DescribeLogDirsRequest>(call, Describe),
        ApiKey::ListPartitionReassignments => {
            cluster::<ListPartitionReassignmentsRequest>(call, Describe)
        }
        ApiKey::DescribeUserScramCredentials => {
            cluster::<DescribeUserScramCredentialsRequest>(call, Describe)
        }
        ApiKey::DescribeQuorum => cluster::<DescribeQuorumRequest>(call, Describe),
        ApiKey::DescribeClientQuotas => {
            cluster::<DescribeClientQuotasRequest>(call, DescribeConfigs)
        }
        ApiKey::ListConfigResources => cluster::<ListConfigResourcesRequest>(call, DescribeConfigs),
        ApiKey::AlterClientQuotas => cluster::<AlterClientQuotasRequest>(call, AlterConfigs),
        ApiKey::CreateAcls => cluster::<CreateAclsRequest>(call, Alter),
        ApiKey::DeleteAcls => cluster::<DeleteAclsRequest>(call, Alter),
        ApiKey::AlterReplicaLogDirs => cluster::<AlterReplicaLogDirsRequest>(call, Alter),
        ApiKey::ElectLeaders => cluster::<ElectLeadersRequest>(call, Alter),
        ApiKey::AlterPartitionReassignments => {
            cluster::<AlterPartitionReassignmentsRequest>(call, Alter)
        }
        ApiKey::AlterUserScramCredentials => {
            cluster::<AlterUserScramCredentialsRequest>(call, Alter)
        }
        ApiKey::UpdateFeatures => cluster::<UpdateFeaturesRequest>(call, Alter),
        ApiKey::UnregisterBroker => cluster::<UnregisterBrokerRequest>(call, Alter),
        ApiKey::AddRaftVoter => cluster::<AddRaftVoterRequest>(call, Alter),
        ApiKey::RemoveRaftVoter => cluster::<RemoveRaftVoterRequest>(call, Alter),
        ApiKey::Vote => cluster::<VoteRequest>(call, ClusterAction),
        ApiKey::BeginQuorumEpoch => cluster::<BeginQuorumEpochRequest>(call, ClusterAction),
        ApiKey::EndQuorumEpoch => cluster::<EndQuorumEpochRequest>(call, ClusterAction),
        ApiKey::AlterPartition => cluster::<AlterPartitionRequest>(call, ClusterAction),
        ApiKey::Envelope => cluster::<EnvelopeRequest>(call, ClusterAction),
        ApiKey::FetchSnapshot => cluster::<FetchSnapshotRequest>(call, ClusterAction),
        ApiKey::BrokerRegistration => cluster::<BrokerRegistrationRequest>(call, ClusterAction),
        ApiKey::BrokerHeartbeat => cluster::<BrokerHeartbeatRequest>(call, ClusterAction),
        ApiKey::AllocateProducerIds => cluster::<AllocateProducerIdsRequest>(call, ClusterAction),
        ApiKey::ControllerRegistration => {
            cluster::<ControllerRegistrationRequest>(call, ClusterAction)
        }
        ApiKey::AssignReplicasToDirs => cluster::<AssignReplicasToDirsRequest>(call, ClusterAction),
        ApiKey::UpdateRaftVoter => cluster::<UpdateRaftVoterRequest>(call, ClusterAction),
        ApiKey::Fetch if is_controller_listener => cluster::<FetchRequest>(call, ClusterAction),
        ApiKey::AddPartitionsToTxn if version >= BATCHED_FROM_VERSION => {
            cluster::<AddPartitionsToTxnRequest>(call, ClusterAction)
        }
        // Both nodes (`ClusterAction`) and administrators (`Alter`) send these.
        ApiKey::WriteTxnMarkers | ApiKey::DescribeCluster
            if call.rights().has_on_cluster(ClusterAction) =>
        {
            Ok(None)
        }
        ApiKey::WriteTxnMarkers => cluster::<WriteTxnMarkersRequest>(call, Alter),
        ApiKey::DescribeCluster if is_controller_listener => {
            cluster::<DescribeClusterRequest>(call, Alter)
        }
        key if AUTHORIZED_BY_HANDLER.contains(&key) || UNRESTRICTED.contains(&key) => Ok(None),
        key => Err(CloseReason::NotServed {
            key: key.code(),
            version,
        }),
    }
}

fn need<R: Deniable>(call: &Call, right: impl FnOnce(&R) -> Result<(), ErrorCode>) -> Denial {
    let request: R = call.request()?;
    Ok(right(&request)
        .err()
        .map(|error| call.respond(&request.denied(error))))
}

fn cluster<R: Deniable>(call: &Call, operation: Operation) -> Denial {
    match call.rights().cluster(operation) {
        Ok(()) => Ok(None),
        denied => need(call, |_: &R| denied),
    }
}

fn offsets_in_transaction(
    rights: Rights<'_>,
    transactional_id: &str,
    group: &str,
) -> Result<(), ErrorCode> {
    rights.transaction(Write, transactional_id)?;
    rights.group(Read, group)
}

fn producer_id(rights: Rights<'_>, transactional_id: Option<&str>) -> Result<(), ErrorCode> {
    transactional_id.map_or_else(
        || rights.idempotent_write(),
        |id| rights.transaction(Write, id),
    )
}
