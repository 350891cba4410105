//! Unknown members, too many members and invalid group requests: each gets Kafka's error code at a
//! bounded cost, and other groups are unaffected.

use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest,
    JoinGroupRequestProtocol, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest,
    OffsetCommitRequestPartition, OffsetCommitRequestTopic, SyncGroupRequest,
    SyncGroupRequestAssignment,
};
use protocol::types::Uuid;

use crate::broker::{Broker, CANARY_TOPIC, eventually};
use crate::client::Client;
use crate::memory::assert_bounded_memory;

/// The newest versions.
const JOIN: i16 = 9;
const SYNC: i16 = 5;
const HEARTBEAT: i16 = 4;
const COMMIT: i16 = 10;
const CONSUMER_HEARTBEAT: i16 = 1;
/// The last version that admits a new member without `MEMBER_ID_REQUIRED`.
const JOIN_WITHOUT_MEMBER_ID: i16 = 3;
/// The number of requests sent before their responses are read.
const IN_FLIGHT_MAX: usize = 50;

/// Starts a broker with one group coordinator and waits until it has loaded.
pub(crate) fn broker_with(settings: &[&str]) -> Broker {
    let own = [
        "offsets.topic.num.partitions=1",
        "group.initial.rebalance.delay.ms=0",
        "group.min.session.timeout.ms=100",
    ];
    let broker = Broker::start_with(&[&own, settings].concat());
    let find = FindCoordinatorRequest {
        coordinator_keys: vec!["any".to_owned()],
        ..Default::default()
    };
    eventually("the coordinator is available", || {
        let found = broker.client().call(4, &find);
        let response = broker.client().call(HEARTBEAT, &heartbeat("any", "no", 1));
        let is_loaded = response.error_code == ErrorCode::UnknownMemberId.code();
        found.coordinators[0].error_code == 0 && is_loaded
    });
    broker
}

fn join_request(group_id: &str, member_id: &str) -> JoinGroupRequest {
    JoinGroupRequest {
        group_id: group_id.to_owned(),
        session_timeout_ms: 60_000,
        rebalance_timeout_ms: 60_000,
        member_id: member_id.to_owned(),
        protocol_type: "consumer".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            metadata: Bytes::from_static(b"m"),
        }],
        ..Default::default()
    }
}

fn sync_request(group_id: &str, member_id: &str, generation_id: i32) -> SyncGroupRequest {
    SyncGroupRequest {
        group_id: group_id.to_owned(),
        generation_id,
        member_id: member_id.to_owned(),
        protocol_type: Some("consumer".to_owned()),
        protocol_name: Some("range".to_owned()),
        assignments: vec![SyncGroupRequestAssignment {
            member_id: member_id.to_owned(),
            assignment: Bytes::from_static(b"all"),
        }],
        ..Default::default()
    }
}

fn heartbeat(group_id: &str, member_id: &str, generation_id: i32) -> HeartbeatRequest {
    HeartbeatRequest {
        group_id: group_id.to_owned(),
        generation_id,
        member_id: member_id.to_owned(),
        ..Default::default()
    }
}

fn commit(group_id: &str, member_id: &str, generation: i32) -> OffsetCommitRequest {
    OffsetCommitRequest {
        group_id: group_id.to_owned(),
        generation_id_or_member_epoch: generation,
        member_id: member_id.to_owned(),
        topics: vec![OffsetCommitRequestTopic {
            name: CANARY_TOPIC.to_owned(),
            partitions: vec![OffsetCommitRequestPartition::default()],
            ..Default::default()
        }],
        ..Default::default()
    }
}

fn consumer_heartbeat(group_id: &str, member_id: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group_id.to_owned(),
        member_id: member_id.to_owned(),
        rebalance_timeout_ms: 60_000,
        subscribed_topic_names: Some(vec![CANARY_TOPIC.to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

/// Joins as the only member of a new group, stable at generation 1; returns the member id.
pub(crate) fn join_as_only_member(client: &mut Client, group_id: &str) -> String {
    let joined = client.call(JOIN_WITHOUT_MEMBER_ID, &join_request(group_id, ""));
    assert_eq!((joined.error_code, joined.generation_id), (0, 1));
    let synced = client.call(SYNC, &sync_request(group_id, &joined.member_id, 1));
    assert_eq!(synced.error_code, 0, "{synced:?}");
    joined.member_id
}

fn assert_error(code: i16, error: ErrorCode) {
    assert_eq!(ErrorCode::from_code(code), Some(error));
}

#[test]
fn an_unknown_member_or_wrong_generation_is_rejected() {
    let broker = broker_with(&[]);
    let mut client = broker.client();
    let member = join_as_only_member(&mut client, "group");
    for (member, generation, error) in [
        (member.as_str(), 0, ErrorCode::IllegalGeneration),
        (&member, i32::MAX, ErrorCode::IllegalGeneration),
        (&member, i32::MIN, ErrorCode::IllegalGeneration),
        ("nobody", 1, ErrorCode::UnknownMemberId),
        ("", 1, ErrorCode::UnknownMemberId),
    ] {
        let response = client.call(HEARTBEAT, &heartbeat("group", member, generation));
        assert_error(response.error_code, error);
        let synced = client.call(SYNC, &sync_request("group", member, generation));
        assert_error(synced.error_code, error);
        let committed = client.call(9, &commit("group", member, generation));
        assert_error(committed.topics[0].partitions[0].error_code, error);
    }
    let joined = client.call(JOIN, &join_request("group", "nobody"));
    assert_error(joined.error_code, ErrorCode::UnknownMemberId);
    let response = client.call(HEARTBEAT, &heartbeat("group", &member, 1));
    assert_error(response.error_code, ErrorCode::None);
    broker.assert_healthy();
}

#[test]
fn an_instance_that_was_replaced_is_fenced() {
    let broker = broker_with(&[]);
    let mut client = broker.client();
    let instance = Some("instance".to_owned());
    let join_request = JoinGroupRequest {
        group_instance_id: instance.clone(),
        ..join_request("group", "")
    };
    let first = client.call(JOIN, &join_request);
    assert_error(first.error_code, ErrorCode::None);
    let sync_request = SyncGroupRequest {
        group_instance_id: instance.clone(),
        ..sync_request("group", &first.member_id, 1)
    };
    assert_error(client.call(SYNC, &sync_request).error_code, ErrorCode::None);
    let second = client.call(JOIN, &join_request);
    assert_error(second.error_code, ErrorCode::None);
    for (member, error) in [
        (&first.member_id, ErrorCode::FencedInstanceId),
        (&second.member_id, ErrorCode::None),
    ] {
        let mut request = heartbeat("group", member, 1);
        request.group_instance_id.clone_from(&instance);
        assert_error(client.call(HEARTBEAT, &request).error_code, error);
    }
    broker.assert_healthy();
}

#[test]
fn a_group_without_a_name_is_rejected() {
    let broker = broker_with(&[]);
    let mut client = broker.client();
    let joined = client.call(JOIN, &join_request("", ""));
    assert_error(joined.error_code, ErrorCode::InvalidGroupId);
    let synced = client.call(SYNC, &sync_request("", "member", 1));
    assert_error(synced.error_code, ErrorCode::InvalidGroupId);
    let response = client.call(HEARTBEAT, &heartbeat("", "member", 1));
    assert_error(response.error_code, ErrorCode::InvalidGroupId);
    let left = client.call(5, &LeaveGroupRequest::default());
    assert_error(left.error_code, ErrorCode::InvalidGroupId);
    let response = client.call(CONSUMER_HEARTBEAT, &consumer_heartbeat("", "member"));
    assert_error(response.error_code, ErrorCode::InvalidRequest);
    broker.assert_healthy();
}

#[test]
fn invalid_offset_commits_get_partition_errors() {
    let broker = broker_with(&[]);
    let mut client = broker.client();
    let mut oversized = commit("group", "", -1);
    let metadata = Some("m".repeat(30_000));
    oversized.topics[0].partitions[0].committed_metadata = metadata;
    let committed = client.call(9, &oversized);
    let code = committed.topics[0].partitions[0].error_code;
    assert_error(code, ErrorCode::OffsetMetadataTooLarge);
    let mut unknown = commit("group", "", -1);
    unknown.topics[0].topic_id = Uuid::from_bytes([7; 16]);
    let committed = client.call(COMMIT, &unknown);
    let code = committed.topics[0].partitions[0].error_code;
    assert_error(code, ErrorCode::UnknownTopicId);
    let mut beyond = commit("group", "", -1);
    beyond.topics[0].partitions[0].partition_index = i32::MAX;
    let committed = client.call(9, &beyond);
    let code = committed.topics[0].partitions[0].error_code;
    assert_error(code, ErrorCode::UnknownTopicOrPartition);
    broker.assert_healthy();
}

#[test]
fn invalid_or_oversized_regexes_are_rejected() {
    let broker = broker_with(&[]);
    let mut client = broker.client();
    assert_bounded_memory(&broker, || {
        for pattern in ["((a{1000}){1000}){1000}", "(", "[", "(?=a)", "\\1"] {
            let mut request = consumer_heartbeat("patterns", "member");
            request.subscribed_topic_regex = Some(pattern.to_owned());
            let response = client.call(CONSUMER_HEARTBEAT, &request);
            let error = ErrorCode::from_code(response.error_code);
            assert_eq!(
                error,
                Some(ErrorCode::InvalidRegularExpression),
                "{pattern}"
            );
        }
        // slow in a backtracking regex engine
        let mut request = consumer_heartbeat("patterns", "member");
        request.subscribed_topic_regex = Some("(h*)*(o*)*(n|n?)*z".to_owned());
        let response = client.call(CONSUMER_HEARTBEAT, &request);
        assert_error(response.error_code, ErrorCode::None);
    });
    broker.assert_healthy();
}

#[test]
fn an_unresponsive_member_is_removed_after_the_rebalance_timeout() {
    let broker = broker_with(&[]);
    let mut good_client = broker.client();
    let member = join_as_only_member(&mut good_client, "other");
    let silent = JoinGroupRequest {
        rebalance_timeout_ms: 1_000,
        ..join_request("group", "")
    };
    let lost = broker.client().call(JOIN_WITHOUT_MEMBER_ID, &silent);
    assert_error(lost.error_code, ErrorCode::None);
    // the first member must rejoin or sync, and does neither
    let joined = good_client.call(JOIN_WITHOUT_MEMBER_ID, &silent);
    assert_error(joined.error_code, ErrorCode::None);
    assert_eq!(joined.leader, joined.member_id);
    assert_eq!(joined.members.len(), 1);
    let generation = joined.generation_id;
    let synced = good_client.call(SYNC, &sync_request("group", &joined.member_id, generation));
    assert_error(synced.error_code, ErrorCode::None);
    let response = good_client.call(HEARTBEAT, &heartbeat("group", &lost.member_id, generation));
    assert_error(response.error_code, ErrorCode::UnknownMemberId);
    let response = good_client.call(HEARTBEAT, &heartbeat("other", &member, 1));
    assert_error(response.error_code, ErrorCode::None);
    broker.assert_healthy();
}

/// Sends `count` joins of new members; returns their error codes in order.
fn join_all(client: &mut Client, count: usize, group_id: impl Fn(usize) -> String) -> Vec<i16> {
    let mut codes = Vec::with_capacity(count);
    while codes.len() < count {
        let in_flight = IN_FLIGHT_MAX.min(count - codes.len());
        for number in codes.len()..codes.len() + in_flight {
            client.send_request(JOIN, &join_request(&group_id(number), ""));
        }
        for _ in 0..in_flight {
            let joined: JoinGroupResponse = client.response::<JoinGroupRequest>(JOIN);
            codes.push(joined.error_code);
        }
    }
    codes
}

#[test]
fn thousands_of_groups_are_bounded() {
    let broker = broker_with(&["millrace.groups.per.coordinator.max=3000"]);
    let mut good_client = broker.client();
    let member = join_as_only_member(&mut good_client, "honest");
    assert_bounded_memory(&broker, || {
        let codes = join_all(&mut broker.client(), 3_500, |number| {
            format!("{number:0>200}")
        });
        let accepted = codes.iter().filter(|code| {
            let error = ErrorCode::from_code(**code);
            error == Some(ErrorCode::MemberIdRequired)
        });
        assert_eq!(accepted.count(), 2_999);
        assert_error(codes[3_499], ErrorCode::GroupMaxSizeReached);
        let committed = broker.client().call(9, &commit("one-more", "", -1));
        let code = committed.topics[0].partitions[0].error_code;
        assert_error(code, ErrorCode::GroupMaxSizeReached);
    });
    let committed = good_client.call(9, &commit("honest", &member, 1));
    assert_error(
        committed.topics[0].partitions[0].error_code,
        ErrorCode::None,
    );
    broker.assert_healthy();
}

#[test]
fn many_pending_members_take_little_memory() {
    let broker = broker_with(&[]);
    let mut good_client = broker.client();
    let member = join_as_only_member(&mut good_client, "honest");
    assert_bounded_memory(&broker, || {
        let codes = join_all(&mut broker.client(), 10_001, |_| "group".to_owned());
        assert_error(codes[10_000], ErrorCode::MemberIdRequired);
    });
    let response = good_client.call(HEARTBEAT, &heartbeat("honest", &member, 1));
    assert_error(response.error_code, ErrorCode::None);
    broker.assert_healthy();
}

#[test]
fn members_beyond_the_max_group_size_are_rejected() {
    let broker = broker_with(&["group.consumer.max.size=20", "group.max.size=1"]);
    let mut client = broker.client();
    for number in 0..20 {
        let request = consumer_heartbeat("modern", &format!("member-{number}"));
        let response = client.call(CONSUMER_HEARTBEAT, &request);
        assert_error(response.error_code, ErrorCode::None);
    }
    let response = client.call(CONSUMER_HEARTBEAT, &consumer_heartbeat("modern", "late"));
    assert_error(response.error_code, ErrorCode::GroupMaxSizeReached);
    join_as_only_member(&mut client, "classic");
    let joined = client.call(JOIN_WITHOUT_MEMBER_ID, &join_request("classic", ""));
    assert_error(joined.error_code, ErrorCode::GroupMaxSizeReached);
    broker.assert_healthy();
}
