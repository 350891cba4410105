//! Error responses for requests that are denied as a whole, with the error code where Kafka puts it. Pure.

use std::collections::BTreeSet;

use controller::acls::{creations_refused, deletions_refused};
use protocol::api_error::ApiError;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_client_quotas_request::AlterClientQuotasRequest;
use protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use protocol::messages::alter_partition_reassignments_request::AlterPartitionReassignmentsRequest;
use protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use protocol::messages::alter_replica_log_dirs_request::AlterReplicaLogDirsRequest;
use protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use protocol::messages::alter_user_scram_credentials_request::AlterUserScramCredentialsRequest;
use protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use protocol::messages::create_acls_request::CreateAclsRequest;
use protocol::messages::delete_acls_request::DeleteAclsRequest;
use protocol::messages::describe_client_quotas_request::DescribeClientQuotasRequest;
use protocol::messages::describe_user_scram_credentials_request::DescribeUserScramCredentialsRequest;
use protocol::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use protocol::messages::elect_leaders_request::ElectLeadersRequest;
use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use protocol::messages::init_producer_id_request::InitProducerIdRequest;
use protocol::messages::join_group_request::JoinGroupRequest;
use protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use protocol::messages::offset_commit_request::OffsetCommitRequest;
use protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use protocol::messages::write_txn_markers_request::WriteTxnMarkersRequest;
use protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};

pub(super) trait Deniable: Request {
    fn denied(self, error: ErrorCode) -> Self::Response;
}

/// Implements `Deniable` for responses with a top-level error code. `with` names the field for the error message.
macro_rules! top_level_error {
    ($($module:ident::$request:ident $(with $message:ident)?,)*) => {$(
        impl Deniable for protocol::messages::$module::$request {
            fn denied(self, error: ErrorCode) -> Self::Response {
                Self::Response {
                    error_code: error.code(),
                    $($message: text(error),)?
                    ..Default::default()
                }
            }
        }
    )*};
}

top_level_error! {
    add_offsets_to_txn_request::AddOffsetsToTxnRequest,
    add_partitions_to_txn_request::AddPartitionsToTxnRequest,
    add_raft_voter_request::AddRaftVoterRequest with error_message,
    allocate_producer_ids_request::AllocateProducerIdsRequest,
    alter_partition_request::AlterPartitionRequest,
    assign_replicas_to_dirs_request::AssignReplicasToDirsRequest,
    begin_quorum_epoch_request::BeginQuorumEpochRequest,
    broker_heartbeat_request::BrokerHeartbeatRequest,
    broker_registration_request::BrokerRegistrationRequest,
    consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest,
    controller_registration_request::ControllerRegistrationRequest with error_message,
    describe_acls_request::DescribeAclsRequest with error_message,
    describe_cluster_request::DescribeClusterRequest with error_message,
    describe_log_dirs_request::DescribeLogDirsRequest,
    describe_quorum_request::DescribeQuorumRequest with error_message,
    end_quorum_epoch_request::EndQuorumEpochRequest,
    end_txn_request::EndTxnRequest,
    envelope_request::EnvelopeRequest,
    fetch_request::FetchRequest,
    fetch_snapshot_request::FetchSnapshotRequest,
    heartbeat_request::HeartbeatRequest,
    leave_group_request::LeaveGroupRequest,
    list_config_resources_request::ListConfigResourcesRequest,
    offset_delete_request::OffsetDeleteRequest,
    remove_raft_voter_request::RemoveRaftVoterRequest with error_message,
    share_acknowledge_request::ShareAcknowledgeRequest,
    share_fetch_request::ShareFetchRequest,
    sync_group_request::SyncGroupRequest,
    unregister_broker_request::UnregisterBrokerRequest with error_message,
    update_features_request::UpdateFeaturesRequest with error_message,
    update_raft_voter_request::UpdateRaftVoterRequest,
    vote_request::VoteRequest,
}

fn text(error: ErrorCode) -> Option<String> {
    Some(error.message().to_owned())
}

fn each<T, U>(requested: impl IntoIterator<Item = T>, answer: impl FnMut(T) -> U) -> Vec<U> {
    requested.into_iter().map(answer).collect()
}

impl Deniable for JoinGroupRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            protocol_name: None,
            ..Default::default()
        }
    }
}

impl Deniable for InitProducerIdRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            producer_epoch: -1,
            ..Default::default()
        }
    }
}

impl Deniable for DescribeClientQuotasRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            error_message: None,
            entries: None,
            ..Default::default()
        }
    }
}

impl Deniable for CreateAclsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        creations_refused(&self, ApiError::new(error, error.message()))
    }
}

impl Deniable for DeleteAclsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        deletions_refused(&self, ApiError::new(error, error.message()))
    }
}

impl Deniable for OffsetCommitRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let topics = each(self.topics, |topic| OffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: each(topic.partitions, |partition| {
                OffsetCommitResponsePartition {
                    partition_index: partition.partition_index,
                    error_code: error.code(),
                }
            }),
        });
        Self::Response {
            topics,
            ..Default::default()
        }
    }
}

impl Deniable for TxnOffsetCommitRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let topics = each(self.topics, |topic| TxnOffsetCommitResponseTopic {
            name: topic.name,
            partitions: each(topic.partitions, |partition| {
                TxnOffsetCommitResponsePartition {
                    partition_index: partition.partition_index,
                    error_code: error.code(),
                }
            }),
        });
        Self::Response {
            topics,
            ..Default::default()
        }
    }
}

impl Deniable for WriteTxnMarkersRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let partition = |partition_index| WritableTxnMarkerPartitionResult {
            partition_index,
            error_code: error.code(),
        };
        let markers = each(self.markers, |marker| WritableTxnMarkerResult {
            producer_id: marker.producer_id,
            topics: each(marker.topics, |topic| WritableTxnMarkerTopicResult {
                name: topic.name,
                partitions: each(topic.partition_indexes, partition),
            }),
        });
        Self::Response { markers }
    }
}

impl Deniable for AlterReplicaLogDirsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let topics = self.dirs.into_iter().flat_map(|dir| dir.topics);
        let results = each(topics, |topic| AlterReplicaLogDirTopicResult {
            topic_name: topic.name,
            partitions: each(topic.partitions, |partition_index| {
                AlterReplicaLogDirPartitionResult {
                    partition_index,
                    error_code: error.code(),
                }
            }),
        });
        Self::Response {
            results,
            ..Default::default()
        }
    }
}

impl Deniable for ElectLeadersRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let topics = self.topic_partitions.unwrap_or_default();
        let replica_election_results = each(topics, |topic| ReplicaElectionResult {
            topic: topic.topic,
            partition_result: each(topic.partitions, |partition_id| PartitionResult {
                partition_id,
                error_code: error.code(),
                error_message: text(error),
            }),
        });
        Self::Response {
            error_code: error.code(),
            replica_election_results,
            ..Default::default()
        }
    }
}

impl Deniable for AlterPartitionReassignmentsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let responses = each(self.topics, |topic| ReassignableTopicResponse {
            name: topic.name,
            partitions: each(topic.partitions, |partition| {
                ReassignablePartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: error.code(),
                    error_message: text(error),
                }
            }),
        });
        Self::Response {
            error_code: error.code(),
            error_message: text(error),
            responses,
            ..Default::default()
        }
    }
}

impl Deniable for ListPartitionReassignmentsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let topics = each(self.topics.unwrap_or_default(), |topic| {
            OngoingTopicReassignment {
                name: topic.name,
                partitions: each(topic.partition_indexes, |partition_index| {
                    OngoingPartitionReassignment {
                        partition_index,
                        ..Default::default()
                    }
                }),
            }
        });
        Self::Response {
            error_code: error.code(),
            error_message: text(error),
            topics,
            ..Default::default()
        }
    }
}

impl Deniable for AlterClientQuotasRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let entries = each(self.entries, |entry| EntryData {
            error_code: error.code(),
            error_message: text(error),
            entity: each(entry.entity, |component| EntityData {
                entity_type: component.entity_type,
                entity_name: component.entity_name,
            }),
        });
        Self::Response {
            entries,
            ..Default::default()
        }
    }
}

impl Deniable for DescribeUserScramCredentialsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let results = each(self.users.unwrap_or_default(), |_| {
            DescribeUserScramCredentialsResult {
                error_code: error.code(),
                error_message: None,
                ..Default::default()
            }
        });
        Self::Response {
            error_code: error.code(),
            error_message: None,
            results,
            ..Default::default()
        }
    }
}

impl Deniable for AlterUserScramCredentialsRequest {
    fn denied(self, error: ErrorCode) -> Self::Response {
        let deleted = self.deletions.into_iter().map(|deletion| deletion.name);
        let users: BTreeSet<_> = deleted
            .chain(self.upsertions.into_iter().map(|upsertion| upsertion.name))
            .collect();
        let results = each(users, |user| AlterUserScramCredentialsResult {
            user,
            error_code: error.code(),
            error_message: text(error),
        });
        Self::Response {
            results,
            ..Default::default()
        }
    }
}
