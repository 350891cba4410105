//! Authorization of a request as a whole, before its handler runs. Shell.
//!
//! Every API is listed here; an authorizer denies any that is not. The ACLs of the individual topics and
//! groups in a request are checked by its handler, which returns an error code for each.

use metadata::acls::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Delete, Describe, DescribeConfigs, Read, Write,
};
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddRaftVoterRequest,
    AllocateProducerIdsRequest, AlterClientQuotasRequest, AlterPartitionReassignmentsRequest,
    AlterPartitionRequest, AlterReplicaLogDirsRequest, AlterUserScramCredentialsRequest,
    AssignReplicasToDirsRequest, BeginQuorumEpochRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, ConsumerGroupHeartbeatRequest, ControllerRegistrationRequest,
    CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, DescribeClientQuotasRequest,
    DescribeClusterRequest, DescribeLogDirsRequest, DescribeQuorumRequest,
    DescribeUserScramCredentialsRequest, ElectLeadersRequest, EndQuorumEpochRequest, EndTxnRequest,
    EnvelopeRequest, FetchRequest, FetchSnapshotRequest, HeartbeatRequest, InitProducerIdRequest,
    JoinGroupRequest, LeaveGroupRequest, ListConfigResourcesRequest,
    ListPartitionReassignmentsRequest, OffsetCommitRequest, OffsetDeleteRequest,
    RemoveRaftVoterRequest, SyncGroupRequest, TxnOffsetCommitRequest, UnregisterBrokerRequest,
    UnregisterControllerRequest, UpdateFeaturesRequest, UpdateRaftVoterRequest, VoteRequest,
    WriteTxnMarkersRequest,
};

use crate::api::add_partitions_to_txn::BATCHED_FROM_VERSION;
use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::error_responses::ErrorResponse;
use crate::api::{Call, CloseReason, Outcome};

/// The error response for an unauthorized request, or `None` if it is authorized.
type DeniedResponse = Result<Option<Outcome>, CloseReason>;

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
pub(crate) fn authorize_request(call: &Call) -> DeniedResponse {
    let authorizer = call.authorizer();
    match call.key {
        _ if !authorizer.is_enforced() => Ok(None),
        ApiKey::OffsetCommit => authorize_with(call, |request: &OffsetCommitRequest| {
            authorizer.authorize_group(Read, &request.group_id)
        }),
        ApiKey::JoinGroup => authorize_with(call, |request: &JoinGroupRequest| {
            authorizer.authorize_group(Read, &request.group_id)
        }),
        ApiKey::Heartbeat => authorize_with(call, |request: &HeartbeatRequest| {
            authorizer.authorize_group(Read, &request.group_id)
        }),
        ApiKey::LeaveGroup => authorize_with(call, |request: &LeaveGroupRequest| {
            authorizer.authorize_group(Read, &request.group_id)
        }),
        ApiKey::SyncGroup => authorize_with(call, |request: &SyncGroupRequest| {
            authorizer.authorize_group(Read, &request.group_id)
        }),
        ApiKey::ConsumerGroupHeartbeat => {
            authorize_with(call, |request: &ConsumerGroupHeartbeatRequest| {
                authorizer.authorize_group(Read, &request.group_id)
            })
        }
        ApiKey::OffsetDelete => authorize_with(call, |request: &OffsetDeleteRequest| {
            authorizer.authorize_group(Delete, &request.group_id)
        }),
        ApiKey::EndTxn => authorize_with(call, |request: &EndTxnRequest| {
            authorizer.authorize_transactional_id(Write, &request.transactional_id)
        }),
        ApiKey::AddOffsetsToTxn => authorize_with(call, |request: &AddOffsetsToTxnRequest| {
            authorize_txn_offsets(authorizer, &request.transactional_id, &request.group_id)
        }),
        ApiKey::TxnOffsetCommit => authorize_with(call, |request: &TxnOffsetCommitRequest| {
            authorize_txn_offsets(authorizer, &request.transactional_id, &request.group_id)
        }),
        ApiKey::InitProducerId => authorize_with(call, |request: &InitProducerIdRequest| {
            authorize_init_producer_id(authorizer, request.transactional_id.as_deref())
        }),

        _ => authorize_cluster_request(call),
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an API that is not listed is denied"
)]
fn authorize_cluster_request(call: &Call) -> DeniedResponse {
    match call.key {
        ApiKey::DescribeAcls => require_on_cluster::<DescribeAclsRequest>(call, Describe),
        ApiKey::DescribeLogDirs => require_on_cluster::<DescribeLogDirsRequest>(call, Describe),
        ApiKey::ListPartitionReassignments => {
            require_on_cluster::<ListPartitionReassignmentsRequest>(call, Describe)
        }
        ApiKey::DescribeUserScramCredentials => {
            require_on_cluster::<DescribeUserScramCredentialsRequest>(call, Describe)
        }
        ApiKey::DescribeQuorum => require_on_cluster::<DescribeQuorumRequest>(call, Describe),
        ApiKey::DescribeClientQuotas => {
            require_on_cluster::<DescribeClientQuotasRequest>(call, DescribeConfigs)
        }
        ApiKey::ListConfigResources => {
            require_on_cluster::<ListConfigResourcesRequest>(call, DescribeConfigs)
        }
        ApiKey::AlterClientQuotas => {
            require_on_cluster::<AlterClientQuotasRequest>(call, AlterConfigs)
        }
        ApiKey::CreateAcls => require_on_cluster::<CreateAclsRequest>(call, Alter),
        ApiKey::DeleteAcls => require_on_cluster::<DeleteAclsRequest>(call, Alter),
        ApiKey::AlterReplicaLogDirs => {
            require_on_cluster::<AlterReplicaLogDirsRequest>(call, Alter)
        }
        ApiKey::ElectLeaders => require_on_cluster::<ElectLeadersRequest>(call, Alter),
        ApiKey::AlterPartitionReassignments => {
            require_on_cluster::<AlterPartitionReassignmentsRequest>(call, Alter)
        }
        ApiKey::AlterUserScramCredentials => {
            require_on_cluster::<AlterUserScramCredentialsRequest>(call, Alter)
        }
        ApiKey::UpdateFeatures => require_on_cluster::<UpdateFeaturesRequest>(call, Alter),
        ApiKey::UnregisterBroker => require_on_cluster::<UnregisterBrokerRequest>(call, Alter),
        ApiKey::UnregisterController => {
            require_on_cluster::<UnregisterControllerRequest>(call, Alter)
        }
        ApiKey::AddRaftVoter => require_on_cluster::<AddRaftVoterRequest>(call, Alter),
        ApiKey::RemoveRaftVoter => require_on_cluster::<RemoveRaftVoterRequest>(call, Alter),
        _ => authorize_node_request(call),
    }
}

/// The APIs that nodes send to each other, and last those that need no ACL for the request as a whole.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "an API that is not listed is denied"
)]
fn authorize_node_request(call: &Call) -> DeniedResponse {
    let is_controller_listener = call.connection.is_controller_listener();
    let version = call.header.api_version;
    match call.key {
        ApiKey::Vote => require_on_cluster::<VoteRequest>(call, ClusterAction),
        ApiKey::BeginQuorumEpoch => {
            require_on_cluster::<BeginQuorumEpochRequest>(call, ClusterAction)
        }
        ApiKey::EndQuorumEpoch => require_on_cluster::<EndQuorumEpochRequest>(call, ClusterAction),
        ApiKey::AlterPartition => require_on_cluster::<AlterPartitionRequest>(call, ClusterAction),
        ApiKey::Envelope => require_on_cluster::<EnvelopeRequest>(call, ClusterAction),
        ApiKey::FetchSnapshot => require_on_cluster::<FetchSnapshotRequest>(call, ClusterAction),
        ApiKey::BrokerRegistration => {
            require_on_cluster::<BrokerRegistrationRequest>(call, ClusterAction)
        }
        ApiKey::BrokerHeartbeat => {
            require_on_cluster::<BrokerHeartbeatRequest>(call, ClusterAction)
        }
        ApiKey::AllocateProducerIds => {
            require_on_cluster::<AllocateProducerIdsRequest>(call, ClusterAction)
        }
        ApiKey::ControllerRegistration => {
            require_on_cluster::<ControllerRegistrationRequest>(call, ClusterAction)
        }
        ApiKey::AssignReplicasToDirs => {
            require_on_cluster::<AssignReplicasToDirsRequest>(call, ClusterAction)
        }
        ApiKey::UpdateRaftVoter => {
            require_on_cluster::<UpdateRaftVoterRequest>(call, ClusterAction)
        }
        ApiKey::Fetch if is_controller_listener => {
            require_on_cluster::<FetchRequest>(call, ClusterAction)
        }
        ApiKey::AddPartitionsToTxn if version >= BATCHED_FROM_VERSION => {
            require_on_cluster::<AddPartitionsToTxnRequest>(call, ClusterAction)
        }
        // Both nodes (`ClusterAction`) and administrators (`Alter`) send these.
        ApiKey::WriteTxnMarkers | ApiKey::DescribeCluster
            if call.authorizer().is_allowed_on_cluster(ClusterAction) =>
        {
            Ok(None)
        }
        ApiKey::WriteTxnMarkers => require_on_cluster::<WriteTxnMarkersRequest>(call, Alter),
        ApiKey::DescribeCluster if is_controller_listener => {
            require_on_cluster::<DescribeClusterRequest>(call, Alter)
        }
        key if AUTHORIZED_BY_HANDLER.contains(&key) || UNRESTRICTED.contains(&key) => Ok(None),
        key => Err(CloseReason::NotServed {
            key: key.code(),
            version,
        }),
    }
}

fn authorize_with<R: ErrorResponse>(
    call: &Call,
    authorize: impl FnOnce(&R) -> Result<(), ErrorCode>,
) -> DeniedResponse {
    let request: R = call.request()?;
    Ok(authorize(&request)
        .err()
        .map(|error| call.respond(&request.error_response(error))))
}

fn require_on_cluster<R: ErrorResponse>(call: &Call, operation: Operation) -> DeniedResponse {
    match call.authorizer().authorize_cluster(operation) {
        Ok(()) => Ok(None),
        denied => authorize_with(call, |_: &R| denied),
    }
}

fn authorize_txn_offsets(
    authorizer: RequestAuthorizer<'_>,
    transactional_id: &str,
    group: &str,
) -> Result<(), ErrorCode> {
    authorizer.authorize_transactional_id(Write, transactional_id)?;
    authorizer.authorize_group(Read, group)
}

fn authorize_init_producer_id(
    authorizer: RequestAuthorizer<'_>,
    transactional_id: Option<&str>,
) -> Result<(), ErrorCode> {
    transactional_id.map_or_else(
        || authorizer.authorize_idempotent_write(),
        |id| authorizer.authorize_transactional_id(Write, id),
    )
}
