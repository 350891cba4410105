//! The table of the APIs on the listeners of `controller.listener.names`. Shell. Brokers use them to fetch the
//! metadata log, register, send heartbeats and forward client requests.

mod envelope;
mod heartbeat;
mod registration;

use protocol::api_key::ApiKey;
use protocol::messages::{
    AddRaftVoterRequest, AllocateProducerIdsRequest, AlterClientQuotasRequest,
    AlterPartitionReassignmentsRequest, AlterPartitionRequest, AlterUserScramCredentialsRequest,
    AssignReplicasToDirsRequest, BeginQuorumEpochRequest, ControllerRegistrationRequest,
    DescribeQuorumRequest, ElectLeadersRequest, EndQuorumEpochRequest, FetchRequest,
    FetchSnapshotRequest, ListPartitionReassignmentsRequest, RemoveRaftVoterRequest,
    UnregisterBrokerRequest, UnregisterControllerRequest, UpdateFeaturesRequest,
    UpdateRaftVoterRequest, VoteRequest,
};

pub(crate) use self::heartbeat::check_if_dead;
use super::{
    acls, alter_configs, api_versions, delegation_tokens, describe, incremental_alter_configs,
    sasl, topics,
};
use crate::api::common::forwarding::forward;
use crate::api::table::{apis, call_handler};
use crate::api::{Call, CloseReason, HandlerResult};

apis! {
    Fetch => sequential forward::<FetchRequest>;
    SaslHandshake => immediate sasl::handshake;
    ApiVersions => immediate api_versions::handle;
    CreateTopics => sequential topics::create;
    DeleteTopics => sequential topics::delete;
    DescribeAcls => sequential acls::describe;
    CreateAcls => sequential acls::create;
    DeleteAcls => sequential acls::delete;
    DescribeConfigs => sequential describe::configs;
    AlterConfigs => sequential alter_configs::handle;
    SaslAuthenticate => immediate sasl::authenticate;
    CreatePartitions => sequential topics::create_partitions;
    CreateDelegationToken => sequential delegation_tokens::create;
    RenewDelegationToken => sequential delegation_tokens::renew;
    ExpireDelegationToken => sequential delegation_tokens::expire;
    DescribeDelegationToken => immediate delegation_tokens::describe;
    ElectLeaders => sequential forward::<ElectLeadersRequest>;
    IncrementalAlterConfigs => sequential incremental_alter_configs::handle;
    AlterPartitionReassignments => sequential forward::<AlterPartitionReassignmentsRequest>;
    ListPartitionReassignments => sequential forward::<ListPartitionReassignmentsRequest>;
    AlterClientQuotas => sequential forward::<AlterClientQuotasRequest>;
    DescribeUserScramCredentials => immediate describe::user_scram_credentials;
    AlterUserScramCredentials => sequential forward::<AlterUserScramCredentialsRequest>;
    Vote => sequential forward::<VoteRequest>;
    BeginQuorumEpoch => sequential forward::<BeginQuorumEpochRequest>;
    EndQuorumEpoch => sequential forward::<EndQuorumEpochRequest>;
    DescribeQuorum => sequential forward::<DescribeQuorumRequest>;
    AlterPartition => sequential forward::<AlterPartitionRequest>;
    UpdateFeatures => sequential forward::<UpdateFeaturesRequest>;
    Envelope => sequential envelope::handle;
    FetchSnapshot => sequential forward::<FetchSnapshotRequest>;
    DescribeCluster => immediate describe::controllers;
    BrokerRegistration => sequential registration::handle;
    BrokerHeartbeat => sequential heartbeat::handle;
    UnregisterBroker => sequential forward::<UnregisterBrokerRequest>;
    AllocateProducerIds => sequential forward::<AllocateProducerIdsRequest>;
    ControllerRegistration => sequential forward::<ControllerRegistrationRequest>;
    AssignReplicasToDirs => sequential forward::<AssignReplicasToDirsRequest>;
    AddRaftVoter => sequential forward::<AddRaftVoterRequest>;
    RemoveRaftVoter => sequential forward::<RemoveRaftVoterRequest>;
    UpdateRaftVoter => sequential forward::<UpdateRaftVoterRequest>;
    UnregisterController => sequential forward::<UnregisterControllerRequest>;
}
