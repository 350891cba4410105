//! The table of the APIs on the listeners of `controller.listener.names`. Shell. Brokers use them to fetch the
//! metadata log, register, send heartbeats and forward client requests.

mod envelope;
mod heartbeat;
mod registration;

use protocol::api_key::ApiKey;
use protocol::messages::add_raft_voter_request::AddRaftVoterRequest;
use protocol::messages::allocate_producer_ids_request::AllocateProducerIdsRequest;
use protocol::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use protocol::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use protocol::messages::alter_partition_request::AlterPartitionRequest;
use protocol::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use protocol::messages::assign_replicas_to_dirs_request::AssignReplicasToDirsRequest;
use protocol::messages::begin_quorum_epoch_request::BeginQuorumEpochRequest;
use protocol::messages::controller_registration_request::ControllerRegistrationRequest;
use protocol::messages::describe_quorum_request::DescribeQuorumRequest;
use protocol::messages::elect_leaders_request::ElectLeadersRequest;
use protocol::messages::end_quorum_epoch_request::EndQuorumEpochRequest;
use protocol::messages::fetch_request::FetchRequest;
use protocol::messages::fetch_snapshot_request::FetchSnapshotRequest;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::remove_raft_voter_request::RemoveRaftVoterRequest;
use protocol::messages::unregister_broker_request::UnregisterBrokerRequest;
use protocol::messages::unregister_controller_request::UnregisterControllerRequest;
use protocol::messages::update_features_request::UpdateFeaturesRequest;
use protocol::messages::update_raft_voter_request::UpdateRaftVoterRequest;
use protocol::messages::vote_request::VoteRequest;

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
