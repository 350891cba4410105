//! What the other nodes of the cluster ask of the controller, on the listeners of `controller.listener.names`: the table.
//! Shell. Brokers follow the metadata log here, register, tell that they live, and hand on what clients ask of them.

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
use protocol::messages::update_features_request::UpdateFeaturesRequest;
use protocol::messages::update_raft_voter_request::UpdateRaftVoterRequest;
use protocol::messages::vote_request::VoteRequest;

pub(crate) use self::heartbeat::look_for;

use super::{
    acls, alter_configs, api_versions, delegation_tokens, describe, incremental_alter_configs,
    sasl, topics,
};
use crate::api::admin::forward;
use crate::api::table::{answer_with, apis};
use crate::api::{Answer, Call, CloseReason};

apis! {
    Fetch => answered forward::<FetchRequest>;
    SaslHandshake => at_once sasl::handshake;
    ApiVersions => at_once api_versions::answer;
    CreateTopics => answered topics::create;
    DeleteTopics => answered topics::delete;
    DescribeAcls => answered acls::describe;
    CreateAcls => answered acls::create;
    DeleteAcls => answered acls::delete;
    DescribeConfigs => answered describe::configs;
    AlterConfigs => answered alter_configs::answer;
    SaslAuthenticate => at_once sasl::authenticate;
    CreatePartitions => answered topics::grow;
    CreateDelegationToken => answered delegation_tokens::create;
    RenewDelegationToken => answered delegation_tokens::renew;
    ExpireDelegationToken => answered delegation_tokens::expire;
    DescribeDelegationToken => at_once delegation_tokens::describe;
    ElectLeaders => answered forward::<ElectLeadersRequest>;
    IncrementalAlterConfigs => answered incremental_alter_configs::answer;
    AlterPartitionReassignments => answered forward::<AlterPartitionReassignmentsRequest>;
    ListPartitionReassignments => answered forward::<ListPartitionReassignmentsRequest>;
    AlterClientQuotas => answered forward::<AlterClientQuotasRequest>;
    DescribeUserScramCredentials => at_once describe::user_scram_credentials;
    AlterUserScramCredentials => answered forward::<AlterUserScramCredentialsRequest>;
    Vote => answered forward::<VoteRequest>;
    BeginQuorumEpoch => answered forward::<BeginQuorumEpochRequest>;
    EndQuorumEpoch => answered forward::<EndQuorumEpochRequest>;
    DescribeQuorum => answered forward::<DescribeQuorumRequest>;
    AlterPartition => answered forward::<AlterPartitionRequest>;
    UpdateFeatures => answered forward::<UpdateFeaturesRequest>;
    Envelope => answered envelope::answer;
    FetchSnapshot => answered forward::<FetchSnapshotRequest>;
    DescribeCluster => at_once describe::controllers;
    BrokerRegistration => answered registration::answer;
    BrokerHeartbeat => answered heartbeat::answer;
    UnregisterBroker => answered forward::<UnregisterBrokerRequest>;
    AllocateProducerIds => answered forward::<AllocateProducerIdsRequest>;
    ControllerRegistration => answered forward::<ControllerRegistrationRequest>;
    AssignReplicasToDirs => answered forward::<AssignReplicasToDirsRequest>;
    AddRaftVoter => answered forward::<AddRaftVoterRequest>;
    RemoveRaftVoter => answered forward::<RemoveRaftVoterRequest>;
    UpdateRaftVoter => answered forward::<UpdateRaftVoterRequest>;
}
