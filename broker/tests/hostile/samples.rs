//! A valid request of every supported API, in its oldest and newest version, for tests to corrupt.

use protocol::api_key::ApiKey;
use protocol::codec::Request;
use protocol::messages as m;

use crate::broker::CANARY_TOPIC;
use crate::requests;

/// The API key, the version and the encoded frame.
pub(crate) type Sample = (ApiKey, i16, Vec<u8>);

pub(crate) fn all() -> Vec<Sample> {
    [
        data(),
        lookups(),
        admin(),
        descriptions(),
        cluster_admin(),
        nodes_and_features(),
        quotas_and_credentials(),
        security(),
        members(),
        committed_offsets(),
        groups(),
        transactions(),
        producer_descriptions(),
        crate::share_samples::members(),
        crate::share_samples::records(),
        crate::share_samples::states(),
    ]
    .concat()
}

pub(crate) fn sample<R: Request>(request: &R) -> Vec<Sample> {
    let versions = [R::KEY.versions().min, R::KEY.versions().max];
    let of_version = |version| {
        let frame = requests::request(R::KEY, version, |body| request.encode(body, version));
        (R::KEY, version, frame)
    };
    versions.map(of_version).to_vec()
}

fn data() -> Vec<Sample> {
    let batch = requests::batch(&[(None, None)]);
    let partition = m::ListOffsetsTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
    };
    let epoch = m::OffsetForLeaderTopic {
        topic: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
    };
    [
        sample(&requests::produce(CANARY_TOPIC, -1, vec![(0, Some(batch))])),
        sample(&requests::fetch(CANARY_TOPIC, 0)),
        sample(&m::ListOffsetsRequest {
            topics: vec![partition],
            ..Default::default()
        }),
        sample(&m::OffsetForLeaderEpochRequest {
            topics: vec![epoch],
            ..Default::default()
        }),
        sample(&m::InitProducerIdRequest::default()),
    ]
    .concat()
}

fn lookups() -> Vec<Sample> {
    let topic = m::MetadataRequestTopic {
        name: Some(CANARY_TOPIC.to_owned()),
        ..Default::default()
    };
    [
        sample(&m::MetadataRequest {
            topics: Some(vec![topic]),
            ..Default::default()
        }),
        sample(&m::FindCoordinatorRequest {
            key: "group".to_owned(),
            coordinator_keys: vec!["group".to_owned()],
            ..Default::default()
        }),
        sample(&m::ApiVersionsRequest {
            client_software_name: "a".to_owned(),
            client_software_version: "1".to_owned(),
            ..Default::default()
        }),
    ]
    .concat()
}

fn admin() -> Vec<Sample> {
    let absent = "absent".to_owned();
    let topic = m::DeleteTopicState {
        name: Some(absent.clone()),
        ..Default::default()
    };
    let partitions = m::CreatePartitionsTopic {
        name: absent.clone(),
        count: 2,
        assignments: Some(vec![Default::default()]),
    };
    let increment = m::incremental_alter_configs_request::AlterConfigsResource {
        resource_type: 2,
        resource_name: absent.clone(),
        configs: vec![Default::default()],
    };
    let alteration = m::alter_configs_request::AlterConfigsResource {
        resource_type: 2,
        resource_name: absent.clone(),
        configs: vec![Default::default()],
    };
    [
        sample(&requests::create_topic(
            "sample",
            1,
            &[("retention.ms", "1")],
        )),
        sample(&m::DeleteTopicsRequest {
            topics: vec![topic],
            topic_names: vec![absent],
            ..Default::default()
        }),
        sample(&m::CreatePartitionsRequest {
            topics: vec![partitions],
            ..Default::default()
        }),
        sample(&m::IncrementalAlterConfigsRequest {
            resources: vec![increment],
            ..Default::default()
        }),
        sample(&m::AlterConfigsRequest {
            resources: vec![alteration],
            ..Default::default()
        }),
    ]
    .concat()
}

fn descriptions() -> Vec<Sample> {
    let resource = m::DescribeConfigsResource {
        resource_type: 2,
        resource_name: CANARY_TOPIC.to_owned(),
        configuration_keys: Some(vec!["retention.ms".to_owned()]),
    };
    let topic = m::describe_topic_partitions_request::TopicRequest {
        name: CANARY_TOPIC.to_owned(),
    };
    [
        sample(&m::DescribeConfigsRequest {
            resources: vec![resource],
            ..Default::default()
        }),
        sample(&m::DescribeClusterRequest::default()),
        sample(&m::ConsumerGroupHeartbeatRequest {
            group_id: "group".to_owned(),
            member_id: "member".to_owned(),
            rebalance_timeout_ms: 1_000,
            subscribed_topic_names: Some(vec![CANARY_TOPIC.to_owned()]),
            topic_partitions: Some(Vec::new()),
            ..Default::default()
        }),
        sample(&m::ConsumerGroupDescribeRequest {
            group_ids: vec!["group".to_owned()],
            ..Default::default()
        }),
        sample(&m::DescribeTopicPartitionsRequest {
            topics: vec![topic],
            cursor: Some(Default::default()),
            ..Default::default()
        }),
    ]
    .concat()
}

fn cluster_admin() -> Vec<Sample> {
    let election = m::elect_leaders_request::TopicPartitions {
        topic: CANARY_TOPIC.to_owned(),
        partitions: vec![0],
    };
    let reassigned = m::ReassignableTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
    };
    let listed = m::ListPartitionReassignmentsTopics {
        name: CANARY_TOPIC.to_owned(),
        partition_indexes: vec![0],
    };
    let deleted = m::DeleteRecordsTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
    };
    let described = m::DescribableLogDirTopic {
        topic: CANARY_TOPIC.to_owned(),
        partitions: vec![0],
    };
    let moved = m::AlterReplicaLogDir {
        path: "/".to_owned(),
        topics: vec![Default::default()],
    };
    [
        sample(&m::DeleteRecordsRequest {
            topics: vec![deleted],
            ..Default::default()
        }),
        sample(&m::DescribeLogDirsRequest {
            topics: Some(vec![described]),
        }),
        sample(&m::AlterReplicaLogDirsRequest { dirs: vec![moved] }),
        sample(&m::ElectLeadersRequest {
            topic_partitions: Some(vec![election]),
            ..Default::default()
        }),
        sample(&m::AlterPartitionReassignmentsRequest {
            topics: vec![reassigned],
            ..Default::default()
        }),
        sample(&m::ListPartitionReassignmentsRequest {
            topics: Some(vec![listed]),
            ..Default::default()
        }),
    ]
    .concat()
}

fn nodes_and_features() -> Vec<Sample> {
    let quorum = m::describe_quorum_request::TopicData {
        topic_name: "__cluster_metadata".to_owned(),
        partitions: vec![Default::default()],
    };
    [
        sample(&m::DescribeQuorumRequest {
            topics: vec![quorum],
        }),
        sample(&m::UnregisterBrokerRequest { broker_id: 77 }),
        sample(&m::UnregisterControllerRequest { controller_id: 77 }),
        sample(&m::AddRaftVoterRequest {
            listeners: vec![Default::default()],
            ..Default::default()
        }),
        sample(&m::RemoveRaftVoterRequest::default()),
        sample(&m::UpdateFeaturesRequest {
            feature_updates: vec![Default::default()],
            ..Default::default()
        }),
    ]
    .concat()
}

fn quotas_and_credentials() -> Vec<Sample> {
    let quota = m::alter_client_quotas_request::EntryData {
        entity: vec![Default::default()],
        ops: vec![Default::default()],
    };
    [
        sample(&m::DescribeClientQuotasRequest {
            components: vec![Default::default()],
            ..Default::default()
        }),
        sample(&m::AlterClientQuotasRequest {
            entries: vec![quota],
            ..Default::default()
        }),
        sample(&m::DescribeUserScramCredentialsRequest {
            users: Some(vec![Default::default()]),
        }),
        sample(&m::AlterUserScramCredentialsRequest {
            deletions: vec![Default::default()],
            upsertions: vec![Default::default()],
        }),
        sample(&m::GetTelemetrySubscriptionsRequest::default()),
        sample(&m::PushTelemetryRequest::default()),
        sample(&m::ListConfigResourcesRequest {
            resource_types: vec![2],
        }),
    ]
    .concat()
}

fn security() -> Vec<Sample> {
    let acl = m::AclCreation {
        resource_type: 2,
        resource_pattern_type: 3,
        operation: 3,
        permission_type: 3,
        ..Default::default()
    };
    let filter = m::DeleteAclsFilter {
        resource_type_filter: 2,
        pattern_type_filter: 3,
        operation: 3,
        permission_type: 3,
        ..Default::default()
    };
    [
        sample(&m::DescribeAclsRequest {
            resource_type_filter: 2,
            pattern_type_filter: 3,
            operation: 3,
            permission_type: 3,
            ..Default::default()
        }),
        sample(&m::CreateAclsRequest {
            creations: vec![acl],
        }),
        sample(&m::DeleteAclsRequest {
            filters: vec![filter],
        }),
        sample(&m::SaslHandshakeRequest::default()),
        sample(&m::SaslAuthenticateRequest::default()),
        sample(&m::CreateDelegationTokenRequest {
            renewers: vec![Default::default()],
            ..Default::default()
        }),
        sample(&m::RenewDelegationTokenRequest::default()),
        sample(&m::ExpireDelegationTokenRequest::default()),
        sample(&m::DescribeDelegationTokenRequest {
            owners: Some(vec![Default::default()]),
        }),
    ]
    .concat()
}

/// Uses an unknown member id, so that no response waits for a rebalance.
fn members() -> Vec<Sample> {
    let protocol = m::JoinGroupRequestProtocol {
        name: "range".to_owned(),
        ..Default::default()
    };
    let assignment = m::SyncGroupRequestAssignment {
        member_id: "member".to_owned(),
        ..Default::default()
    };
    let identity = m::MemberIdentity {
        member_id: "member".to_owned(),
        ..Default::default()
    };
    [
        sample(&m::JoinGroupRequest {
            group_id: "group".to_owned(),
            session_timeout_ms: 10_000,
            rebalance_timeout_ms: 1_000,
            member_id: "member".to_owned(),
            protocol_type: "consumer".to_owned(),
            protocols: vec![protocol],
            ..Default::default()
        }),
        sample(&m::SyncGroupRequest {
            group_id: "group".to_owned(),
            generation_id: 1,
            member_id: "member".to_owned(),
            assignments: vec![assignment],
            ..Default::default()
        }),
        sample(&m::HeartbeatRequest {
            group_id: "group".to_owned(),
            generation_id: 1,
            member_id: "member".to_owned(),
            ..Default::default()
        }),
        sample(&m::LeaveGroupRequest {
            group_id: "group".to_owned(),
            member_id: "member".to_owned(),
            members: vec![identity],
        }),
    ]
    .concat()
}

fn committed_offsets() -> Vec<Sample> {
    let commit = m::OffsetCommitRequestTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
        ..Default::default()
    };
    let topic = m::OffsetFetchRequestTopic {
        name: CANARY_TOPIC.to_owned(),
        partition_indexes: vec![0],
    };
    let group = m::OffsetFetchRequestGroup {
        group_id: "group".to_owned(),
        ..Default::default()
    };
    let delete = m::OffsetDeleteRequestTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
    };
    [
        sample(&m::OffsetCommitRequest {
            group_id: "group".to_owned(),
            generation_id_or_member_epoch: 1,
            member_id: "member".to_owned(),
            topics: vec![commit],
            ..Default::default()
        }),
        sample(&m::OffsetFetchRequest {
            group_id: "group".to_owned(),
            topics: Some(vec![topic]),
            groups: vec![group],
            ..Default::default()
        }),
        sample(&m::OffsetDeleteRequest {
            group_id: "group".to_owned(),
            topics: vec![delete],
        }),
    ]
    .concat()
}

fn groups() -> Vec<Sample> {
    [
        sample(&m::DescribeGroupsRequest {
            groups: vec!["group".to_owned()],
            ..Default::default()
        }),
        sample(&m::ListGroupsRequest {
            states_filter: Vec::new(),
            types_filter: Vec::new(),
        }),
        sample(&m::DeleteGroupsRequest {
            groups_names: vec!["group".to_owned()],
        }),
    ]
    .concat()
}

fn transactions() -> Vec<Sample> {
    let topic = m::AddPartitionsToTxnTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![0],
    };
    let transaction = m::AddPartitionsToTxnTransaction {
        transactional_id: "transaction".to_owned(),
        topics: vec![topic.clone()],
        ..Default::default()
    };
    let commit = m::TxnOffsetCommitRequestTopic {
        name: CANARY_TOPIC.to_owned(),
        partitions: vec![Default::default()],
        ..Default::default()
    };
    let marker = m::WritableTxnMarker {
        topics: vec![m::WritableTxnMarkerTopic {
            name: "missing".to_owned(),
            partition_indexes: vec![0],
        }],
        ..Default::default()
    };
    [
        sample(&m::AddPartitionsToTxnRequest {
            transactions: vec![transaction],
            v3_and_below_transactional_id: "transaction".to_owned(),
            v3_and_below_topics: vec![topic],
            ..Default::default()
        }),
        sample(&m::AddOffsetsToTxnRequest {
            transactional_id: "transaction".to_owned(),
            group_id: "group".to_owned(),
            ..Default::default()
        }),
        sample(&m::EndTxnRequest {
            transactional_id: "transaction".to_owned(),
            ..Default::default()
        }),
        sample(&m::WriteTxnMarkersRequest {
            markers: vec![marker],
            ..Default::default()
        }),
        sample(&m::TxnOffsetCommitRequest {
            transactional_id: "transaction".to_owned(),
            group_id: "group".to_owned(),
            topics: vec![commit],
            ..Default::default()
        }),
    ]
    .concat()
}

fn producer_descriptions() -> Vec<Sample> {
    let topic = m::describe_producers_request::TopicRequest {
        name: CANARY_TOPIC.to_owned(),
        partition_indexes: vec![0],
    };
    [
        sample(&m::DescribeProducersRequest {
            topics: vec![topic],
        }),
        sample(&m::DescribeTransactionsRequest {
            transactional_ids: vec!["transaction".to_owned()],
        }),
        sample(&m::ListTransactionsRequest {
            transactional_id_pattern: Some("t.*".to_owned()),
            ..Default::default()
        }),
    ]
    .concat()
}
