//! The controller's requests and responses, with one variant for each API. They come from local shards and from
//! other nodes. Pure values, and the dispatch of a request to its handler.

use controller::acls::{create_acls, delete_acls};
use controller::alter_partition::alter_partition;
use controller::client_quotas::alter_client_quotas;
use controller::configs::incremental_alter_configs;
use controller::create_partitions::create_partitions;
use controller::delete_topics::delete_topics;
use controller::elections::elect_leaders;
use controller::features::update_features;
use controller::heartbeats::broker_heartbeat;
use controller::legacy_configs::alter_configs;
use controller::producer_ids::allocate_producer_ids;
use controller::reassignments::{alter_partition_reassignments, list_partition_reassignments};
use controller::registration::{register_broker, register_controller};
use controller::replica_directories::assign_replicas_to_dirs;
use controller::scram_credentials::alter_user_scram_credentials;
use controller::topics::create_topics;
use controller::unregister_broker::unregister_broker;
use controller::unregister_controller::unregister_controller;
use controller::{ControllerContext, Outcome, Random};
use metadata::image::ClusterImage;
use protocol::api_key::ApiKey;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AddRaftVoterRequest, AllocateProducerIdsRequest, AlterClientQuotasRequest, AlterConfigsRequest,
    AlterPartitionReassignmentsRequest, AlterPartitionRequest, AlterUserScramCredentialsRequest,
    AssignReplicasToDirsRequest, BeginQuorumEpochRequest, BrokerHeartbeatRequest,
    BrokerRegistrationRequest, ControllerRegistrationRequest, CreateAclsRequest,
    CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest,
    DeleteTopicsRequest, DescribeQuorumRequest, ElectLeadersRequest, EndQuorumEpochRequest,
    ExpireDelegationTokenRequest, FetchRequest, FetchSnapshotRequest,
    IncrementalAlterConfigsRequest, ListPartitionReassignmentsRequest, RemoveRaftVoterRequest,
    RenewDelegationTokenRequest, UnregisterBrokerRequest, UnregisterControllerRequest,
    UpdateFeaturesRequest, UpdateRaftVoterRequest, VoteRequest,
};

/// A request of an API that the controller handles.
pub trait ControllerApi: Request {
    /// `version` is the API version of the original request. Some responses depend on it.
    fn into_control(self, version: i16) -> ControlRequest;

    /// Unwraps the response. Returns `None` if the controller was unreachable or could not write.
    fn unwrap_response(response: ControlResponse) -> Option<Self::Response>;
}

/// Invokes `$macro` with the name and request type of every API that the controller handles.
macro_rules! for_each_controller_api {
    ($macro:ident) => {
        $macro! {
            CreateTopics(CreateTopicsRequest),
            DeleteTopics(DeleteTopicsRequest),
            CreatePartitions(CreatePartitionsRequest),
            IncrementalAlterConfigs(IncrementalAlterConfigsRequest),
            AlterConfigs(AlterConfigsRequest),
            AllocateProducerIds(AllocateProducerIdsRequest),
            AlterClientQuotas(AlterClientQuotasRequest),
            AlterUserScramCredentials(AlterUserScramCredentialsRequest),
            CreateAcls(CreateAclsRequest),
            DeleteAcls(DeleteAclsRequest),
            CreateDelegationToken(CreateDelegationTokenRequest),
            RenewDelegationToken(RenewDelegationTokenRequest),
            ExpireDelegationToken(ExpireDelegationTokenRequest),
            DescribeQuorum(DescribeQuorumRequest),
            UpdateFeatures(UpdateFeaturesRequest),
            UnregisterBroker(UnregisterBrokerRequest),
            UnregisterController(UnregisterControllerRequest),
            AddRaftVoter(AddRaftVoterRequest),
            RemoveRaftVoter(RemoveRaftVoterRequest),
            UpdateRaftVoter(UpdateRaftVoterRequest),
            Vote(VoteRequest),
            BeginQuorumEpoch(BeginQuorumEpochRequest),
            EndQuorumEpoch(EndQuorumEpochRequest),
            Fetch(FetchRequest),
            FetchSnapshot(FetchSnapshotRequest),
            BrokerRegistration(BrokerRegistrationRequest),
            BrokerHeartbeat(BrokerHeartbeatRequest),
            ControllerRegistration(ControllerRegistrationRequest),
            AlterPartition(AlterPartitionRequest),
            AssignReplicasToDirs(AssignReplicasToDirsRequest),
            ElectLeaders(ElectLeadersRequest),
            AlterPartitionReassignments(AlterPartitionReassignmentsRequest),
            ListPartitionReassignments(ListPartitionReassignmentsRequest),
        }
    };
}

pub(crate) use for_each_controller_api;

macro_rules! declare {
    ($($api:ident($request:ty),)*) => {
        /// A request and its API version, on which some responses depend.
        #[derive(Clone, Debug, PartialEq)]
        pub enum ControlRequest {
            $($api($request, i16),)*
        }

        #[derive(Clone, Debug, PartialEq)]
        pub enum ControlResponse {
            $($api(<$request as Request>::Response),)*
            /// The outcome is unknown, or nothing was done: the controller is stopping or cannot write.
            Unavailable,
            /// Nothing was done, because this node is not the active controller.
            NotController,
            /// Nothing was done, because the active controller lacks the API, or a field that the request uses.
            UnsupportedVersion,
        }

        impl ControlRequest {
            pub fn version(&self) -> i16 {
                match self {
                    $(Self::$api(_, version) => *version,)*
                }
            }

            pub fn key(&self) -> ApiKey {
                match self {
                    $(Self::$api(..) => <$request>::KEY,)*
                }
            }
        }

        $(impl ControllerApi for $request {
            fn into_control(self, version: i16) -> ControlRequest {
                ControlRequest::$api(self, version)
            }

            fn unwrap_response(response: ControlResponse) -> Option<Self::Response> {
                match response {
                    ControlResponse::$api(response) => Some(response),
                    _ => None,
                }
            }
        })*
    };
}

for_each_controller_api!(declare);

impl ControlRequest {
    /// Dispatches the request to its handler in `controller`.
    #[expect(clippy::too_many_lines, reason = "one arm for each API")]
    pub fn decide(
        &self,
        image: &ClusterImage,
        context: &mut ControllerContext<'_>,
        random: Random<'_>,
    ) -> Outcome<ControlResponse> {
        use ControlResponse as Response;
        let settings = context.settings;
        match self {
            Self::CreateTopics(request, _) => {
                let created = create_topics(image, request, settings, random);
                map(created, Response::CreateTopics)
            }
            Self::DeleteTopics(request, version) => {
                let deleted = delete_topics(image, request, *version, settings);
                map(deleted, Response::DeleteTopics)
            }
            Self::CreatePartitions(request, _) => {
                let created = create_partitions(image, request, &settings.limits, random);
                map(created, Response::CreatePartitions)
            }
            Self::IncrementalAlterConfigs(request, _) => {
                let altered =
                    incremental_alter_configs(image, request, settings, context.forwarded);
                map(altered, Response::IncrementalAlterConfigs)
            }
            Self::AlterConfigs(request, _) => {
                let altered = alter_configs(image, request, settings, context.forwarded);
                map(altered, Response::AlterConfigs)
            }
            Self::AllocateProducerIds(request, _) => {
                let allocated = allocate_producer_ids(image, request);
                map(allocated, Response::AllocateProducerIds)
            }
            Self::AlterClientQuotas(request, _) => {
                let altered = alter_client_quotas(image, request);
                map(altered, Response::AlterClientQuotas)
            }
            Self::AlterUserScramCredentials(request, _) => {
                let altered = alter_user_scram_credentials(image, request);
                map(altered, Response::AlterUserScramCredentials)
            }
            Self::CreateAcls(request, _) => {
                map(create_acls(image, request, random), Response::CreateAcls)
            }
            Self::DeleteAcls(request, _) => map(delete_acls(image, request), Response::DeleteAcls),
            // These need a client principal (see `ClientRequests`). Nodes never send them on their own behalf.
            Self::CreateDelegationToken(..)
            | Self::RenewDelegationToken(..)
            | Self::ExpireDelegationToken(..) => unchanged(Response::Unavailable),
            Self::UpdateFeatures(request, version) => {
                let updated = update_features(image, request, *version, settings);
                map(updated, Response::UpdateFeatures)
            }
            Self::UnregisterBroker(request, _) => {
                let unregistered = unregister_broker(image, request, settings);
                map(unregistered, Response::UnregisterBroker)
            }
            Self::UnregisterController(request, _) => {
                let unregistered = unregister_controller(image, request, settings);
                map(unregistered, Response::UnregisterController)
            }
            Self::BrokerRegistration(request, _) => {
                let registered = register_broker(image, request, context);
                map(registered, Response::BrokerRegistration)
            }
            Self::BrokerHeartbeat(request, _) => {
                let outcome = broker_heartbeat(image, request, context);
                map(outcome, Response::BrokerHeartbeat)
            }
            Self::ControllerRegistration(request, _) => {
                let registered = register_controller(image, request);
                map(registered, Response::ControllerRegistration)
            }
            Self::AlterPartition(request, version) => {
                let altered = alter_partition(image, request, *version, settings);
                map(altered, Response::AlterPartition)
            }
            Self::AssignReplicasToDirs(request, _) => {
                let assigned = assign_replicas_to_dirs(image, request, settings);
                map(assigned, Response::AssignReplicasToDirs)
            }
            Self::ElectLeaders(request, _) => {
                let elected = elect_leaders(image, request, settings);
                map(elected, Response::ElectLeaders)
            }
            Self::AlterPartitionReassignments(request, _) => {
                let altered = alter_partition_reassignments(image, request, settings);
                map(altered, Response::AlterPartitionReassignments)
            }
            Self::ListPartitionReassignments(request, _) => {
                let listed = list_partition_reassignments(image, request);
                unchanged(Response::ListPartitionReassignments(listed))
            }
            // The Raft layer handles these.
            Self::DescribeQuorum(..)
            | Self::AddRaftVoter(..)
            | Self::RemoveRaftVoter(..)
            | Self::UpdateRaftVoter(..)
            | Self::Vote(..)
            | Self::BeginQuorumEpoch(..)
            | Self::EndQuorumEpoch(..)
            | Self::Fetch(..)
            | Self::FetchSnapshot(..) => unchanged(Response::Unavailable),
        }
    }
}

fn unchanged(response: ControlResponse) -> Outcome<ControlResponse> {
    (Vec::new(), response)
}

pub(crate) fn map<R>(
    (records, response): Outcome<R>,
    wrap: impl FnOnce(R) -> ControlResponse,
) -> Outcome<ControlResponse> {
    (records, wrap(response))
}

impl ControlResponse {
    /// The first topic that a limit on topics or partitions has rejected, and the reason.
    pub fn policy_violation(&self) -> Option<(&str, &str)> {
        let code = ErrorCode::PolicyViolation.code();
        if let Self::CreateTopics(response) = self {
            let topic = response
                .topics
                .iter()
                .find(|topic| topic.error_code == code)?;
            Some((&topic.name, topic.error_message.as_ref()?))
        } else if let Self::CreatePartitions(response) = self {
            let topic = response
                .results
                .iter()
                .find(|topic| topic.error_code == code)?;
            Some((&topic.name, topic.error_message.as_ref()?))
        } else {
            None
        }
    }
}
