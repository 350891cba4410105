//! Error responses for requests that are denied as a whole, with the error code where Kafka puts it. Pure.

use std::collections::BTreeSet;

use controller::acls::{create_acls_error, delete_acls_error};
use protocol::api_error::ApiError;
use protocol::codec::Request;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_client_quotas_response::{EntityData, EntryData};
use protocol::messages::elect_leaders_response::PartitionResult;
use protocol::messages::{
    AlterClientQuotasRequest, AlterPartitionReassignmentsRequest,
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResult, CreateAclsRequest,
    DeleteAclsRequest, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResult, ElectLeadersRequest, InitProducerIdRequest,
    JoinGroupRequest, ListPartitionReassignmentsRequest, OffsetCommitRequest,
    OffsetCommitResponsePartition, OffsetCommitResponseTopic, OngoingPartitionReassignment,
    OngoingTopicReassignment, ReassignablePartitionResponse, ReassignableTopicResponse,
    ReplicaElectionResult, TxnOffsetCommitRequest, TxnOffsetCommitResponsePartition,
    TxnOffsetCommitResponseTopic, WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
    WritableTxnMarkerTopicResult, WriteTxnMarkersRequest,
};

use crate::api::common::error_codes::ErrorCodes;

pub(crate) trait ErrorResponse: Request<Response: ErrorCodes> {
    fn error_response(self, error: ErrorCode) -> Self::Response;
}

/// Implements `ErrorResponse` for responses with a top-level error code. `with` names the field for the error message.
macro_rules! top_level_error {
    ($($request:ident $(with $message:ident)?,)*) => {$(
        impl ErrorResponse for protocol::messages::$request {
            fn error_response(self, error: ErrorCode) -> Self::Response {
                Self::Response {
                    error_code: error.code(),
                    $($message: message_of(error),)?
                    ..Default::default()
                }
            }
        }
    )*};
}

top_level_error! {
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    AddRaftVoterRequest with error_message,
    AllocateProducerIdsRequest,
    AlterPartitionRequest,
    AssignReplicasToDirsRequest,
    BeginQuorumEpochRequest,
    BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
    ConsumerGroupHeartbeatRequest,
    ControllerRegistrationRequest with error_message,
    CreateDelegationTokenRequest,
    DescribeAclsRequest with error_message,
    DescribeClusterRequest with error_message,
    DescribeLogDirsRequest,
    DescribeQuorumRequest with error_message,
    EndQuorumEpochRequest,
    EndTxnRequest,
    EnvelopeRequest,
    ExpireDelegationTokenRequest,
    FetchRequest,
    FetchSnapshotRequest,
    HeartbeatRequest,
    LeaveGroupRequest,
    ListConfigResourcesRequest,
    OffsetDeleteRequest,
    RemoveRaftVoterRequest with error_message,
    RenewDelegationTokenRequest,
    ShareAcknowledgeRequest,
    ShareFetchRequest,
    SyncGroupRequest,
    UnregisterBrokerRequest with error_message,
    UnregisterControllerRequest with error_message,
    UpdateFeaturesRequest with error_message,
    UpdateRaftVoterRequest,
    VoteRequest,
}

fn message_of(error: ErrorCode) -> Option<String> {
    Some(error.message().to_owned())
}

fn map_all<T, U>(requested: impl IntoIterator<Item = T>, result_of: impl FnMut(T) -> U) -> Vec<U> {
    requested.into_iter().map(result_of).collect()
}

impl ErrorResponse for JoinGroupRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            protocol_name: None,
            ..Default::default()
        }
    }
}

impl ErrorResponse for InitProducerIdRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            producer_epoch: -1,
            ..Default::default()
        }
    }
}

impl ErrorResponse for DescribeClientQuotasRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        Self::Response {
            error_code: error.code(),
            error_message: None,
            entries: None,
            ..Default::default()
        }
    }
}

impl ErrorResponse for CreateAclsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        create_acls_error(&self, ApiError::new(error, error.message()))
    }
}

impl ErrorResponse for DeleteAclsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        delete_acls_error(&self, ApiError::new(error, error.message()))
    }
}

impl ErrorResponse for OffsetCommitRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let topics = map_all(self.topics, |topic| OffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: map_all(topic.partitions, |partition| {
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

impl ErrorResponse for TxnOffsetCommitRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let topics = map_all(self.topics, |topic| TxnOffsetCommitResponseTopic {
            name: topic.name,
            topic_id: topic.topic_id,
            partitions: map_all(topic.partitions, |partition| {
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

impl ErrorResponse for WriteTxnMarkersRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let partition = |partition_index| WritableTxnMarkerPartitionResult {
            partition_index,
            error_code: error.code(),
        };
        let markers = map_all(self.markers, |marker| WritableTxnMarkerResult {
            producer_id: marker.producer_id,
            topics: map_all(marker.topics, |topic| WritableTxnMarkerTopicResult {
                name: topic.name,
                partitions: map_all(topic.partition_indexes, partition),
            }),
        });
        Self::Response { markers }
    }
}

impl ErrorResponse for AlterReplicaLogDirsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let topics = self.dirs.into_iter().flat_map(|dir| dir.topics);
        let results = map_all(topics, |topic| AlterReplicaLogDirTopicResult {
            topic_name: topic.name,
            partitions: map_all(topic.partitions, |partition_index| {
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

impl ErrorResponse for ElectLeadersRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let topics = self.topic_partitions.unwrap_or_default();
        let replica_election_results = map_all(topics, |topic| ReplicaElectionResult {
            topic: topic.topic,
            partition_result: map_all(topic.partitions, |partition_id| PartitionResult {
                partition_id,
                error_code: error.code(),
                error_message: message_of(error),
            }),
        });
        Self::Response {
            error_code: error.code(),
            replica_election_results,
            ..Default::default()
        }
    }
}

impl ErrorResponse for AlterPartitionReassignmentsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let responses = map_all(self.topics, |topic| ReassignableTopicResponse {
            name: topic.name,
            partitions: map_all(topic.partitions, |partition| {
                ReassignablePartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: error.code(),
                    error_message: message_of(error),
                }
            }),
        });
        Self::Response {
            error_code: error.code(),
            error_message: message_of(error),
            responses,
            ..Default::default()
        }
    }
}

impl ErrorResponse for ListPartitionReassignmentsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let topics = map_all(self.topics.unwrap_or_default(), |topic| {
            OngoingTopicReassignment {
                name: topic.name,
                partitions: map_all(topic.partition_indexes, |partition_index| {
                    OngoingPartitionReassignment {
                        partition_index,
                        ..Default::default()
                    }
                }),
            }
        });
        Self::Response {
            error_code: error.code(),
            error_message: message_of(error),
            topics,
            ..Default::default()
        }
    }
}

impl ErrorResponse for AlterClientQuotasRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let entries = map_all(self.entries, |entry| EntryData {
            error_code: error.code(),
            error_message: message_of(error),
            entity: map_all(entry.entity, |component| EntityData {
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

impl ErrorResponse for DescribeUserScramCredentialsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let results = map_all(self.users.unwrap_or_default(), |_| {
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

impl ErrorResponse for AlterUserScramCredentialsRequest {
    fn error_response(self, error: ErrorCode) -> Self::Response {
        let deleted = self.deletions.into_iter().map(|deletion| deletion.name);
        let users: BTreeSet<_> = deleted
            .chain(self.upsertions.into_iter().map(|upsertion| upsertion.name))
            .collect();
        let results = map_all(users, |user| AlterUserScramCredentialsResult {
            user,
            error_code: error.code(),
            error_message: message_of(error),
        });
        Self::Response {
            results,
            ..Default::default()
        }
    }
}
