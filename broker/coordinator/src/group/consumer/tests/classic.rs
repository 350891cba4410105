//! Members of the classic protocol in a consumer group.

use protocol::codec::{Message, Reader, Writer};
use protocol::messages::JoinGroupResponse;
use protocol::messages::data::consumer_protocol_subscription::TopicPartition;
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};

use super::*;
use crate::group::classic::delayed::Token;
use crate::group::classic::{JoinRequest, LeavingMember, Protocol, SyncRequest};
use crate::group::consumer::classic_member;

const TOKEN: Token = Token {
    shard: 0,
    number: 0,
};

fn join_request(member: &str, topics: &[&str], owned: &[(&str, &[i32])]) -> JoinRequest {
    let owned = owned.iter().map(|(topic, partitions)| TopicPartition {
        topic: (*topic).to_owned(),
        partitions: partitions.to_vec(),
    });
    let subscription = ConsumerProtocolSubscription {
        topics: topics.iter().map(|name| (*name).to_owned()).collect(),
        owned_partitions: owned.collect(),
        ..Default::default()
    };
    let mut writer = Writer::new();
    writer.i16(3);
    subscription.encode(&mut writer, 3);
    JoinRequest {
        token: TOKEN,
        reason: None,
        member_id: member.to_owned(),
        fresh_id: "fresh".to_owned(),
        instance_id: None,
        client_id: "client".to_owned(),
        client_host: "/127.0.0.1".to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 60_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![Protocol {
            name: "cooperative-sticky".to_owned(),
            metadata: writer.freeze(),
        }],
        needs_known_id: true,
        can_skip_assignment: true,
    }
}

fn join(harness: &mut Harness, request: &JoinRequest) -> Result<JoinGroupResponse, ApiError> {
    harness.step(|group, context| classic_member::join(group, request, context))
}

fn sync(
    harness: &mut Harness,
    member: &str,
    generation: i32,
) -> Result<Vec<(String, Vec<i32>)>, ErrorCode> {
    let request = SyncRequest {
        token: TOKEN,
        member_id: member.to_owned(),
        instance_id: None,
        generation,
        protocol_type: Some("consumer".to_owned()),
        protocol: Some("cooperative-sticky".to_owned()),
        assignments: Vec::new(),
    };
    let response = harness
        .step(|group, context| classic_member::sync(group, GROUP, &request, context))
        .map_err(|error| error.code)?;
    if response.error_code != 0 {
        return Err(ErrorCode::from_code(response.error_code).unwrap());
    }
    let mut reader = Reader::new(response.assignment);
    let version = reader.i16().unwrap();
    let assignment = ConsumerProtocolAssignment::decode(&mut reader, version).unwrap();
    let topics = assignment.assigned_partitions.into_iter();
    Ok(topics
        .map(|topic| (topic.topic, topic.partitions))
        .collect())
}

fn send_heartbeat(harness: &mut Harness, member: &str, generation: i32) -> ErrorCode {
    let result = harness.step(|group, context| {
        classic_member::heartbeat(group, GROUP, (member, None), generation, context)
    });
    result.unwrap_or_else(|error| error.code)
}

#[test]
fn a_classic_member_shares_a_topic_with_one_of_the_new_protocol() {
    let mut harness = Harness::new(&[("t", 4)]);
    let topic = harness.topic("t");
    harness.send(&joining("a", &["t"])).unwrap();
    let rejected = join(&mut harness, &join_request("", &["t"], &[])).unwrap();
    assert_eq!(rejected.error_code, ErrorCode::MemberIdRequired.code());
    let classic = rejected.member_id;
    let joined = join(&mut harness, &join_request(&classic, &["t"], &[])).unwrap();
    assert_eq!((joined.generation_id, joined.leader.as_str()), (3, ""));
    assert_eq!(joined.protocol_name.as_deref(), Some("cooperative-sticky"));
    assert_eq!(sync(&mut harness, &classic, 3), Ok(vec![]));
    assert_eq!(
        send_heartbeat(&mut harness, &classic, 3),
        ErrorCode::None,
        "a still has all"
    );
    harness.send(&idle("a", 2)).unwrap();
    harness.send(&alive("a", 2, &[(topic, &[0, 1])])).unwrap();
    assert_eq!(
        send_heartbeat(&mut harness, &classic, 3),
        ErrorCode::RebalanceInProgress,
        "its partitions are free now"
    );
    let again = join(&mut harness, &join_request(&classic, &["t"], &[])).unwrap();
    assert_eq!(again.generation_id, 3);
    assert_eq!(
        sync(&mut harness, &classic, 3),
        Ok(vec![("t".to_owned(), vec![2, 3])])
    );
    assert_eq!(send_heartbeat(&mut harness, &classic, 3), ErrorCode::None);

    // a third member comes: the classic one must give up a partition by joining without it
    harness.send(&joining("c", &["t"])).unwrap();
    assert_eq!(
        send_heartbeat(&mut harness, &classic, 3),
        ErrorCode::RebalanceInProgress
    );
    let response = join(
        &mut harness,
        &join_request(&classic, &["t"], &[("t", &[2, 3])]),
    )
    .unwrap();
    assert_eq!(response.generation_id, 3);
    let kept = sync(&mut harness, &classic, 3).unwrap();
    assert_eq!(kept, vec![("t".to_owned(), vec![2])]);
    assert_eq!(
        send_heartbeat(&mut harness, &classic, 3),
        ErrorCode::RebalanceInProgress
    );
    let done = join(
        &mut harness,
        &join_request(&classic, &["t"], &[("t", &[2])]),
    )
    .unwrap();
    assert_eq!(done.generation_id, 4);
    assert_eq!(
        sync(&mut harness, &classic, 4),
        Ok(vec![("t".to_owned(), vec![2])])
    );
    harness.check_replay();
}

#[test]
fn a_classic_member_that_does_not_join_again_is_fenced() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.send(&joining("a", &["t"])).unwrap();
    let joined = join(&mut harness, &join_request("b", &["t"], &[])).unwrap();
    sync(&mut harness, "b", joined.generation_id).unwrap();
    harness.send(&joining("c", &["t"])).unwrap();
    assert_eq!(
        sync(&mut harness, "b", 3),
        Err(ErrorCode::RebalanceInProgress)
    );
    for _ in 0..6 {
        harness.advance(9_000);
        assert_eq!(
            send_heartbeat(&mut harness, "b", 3),
            ErrorCode::RebalanceInProgress
        );
    }
    harness.advance(6_000);
    harness.expire();
    assert!(harness.group.member("b").is_none());
    assert_eq!(
        send_heartbeat(&mut harness, "b", 3),
        ErrorCode::UnknownMemberId
    );
}

#[test]
fn wrong_generations_members_and_protocols_get_distinct_errors() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.send(&joining("a", &["t"])).unwrap();
    join(&mut harness, &join_request("b", &["t"], &[])).unwrap();
    assert_eq!(
        send_heartbeat(&mut harness, "b", 2),
        ErrorCode::IllegalGeneration
    );
    assert_eq!(
        send_heartbeat(&mut harness, "a", 2),
        ErrorCode::UnknownMemberId,
        "not a classic member"
    );
    assert_eq!(
        sync(&mut harness, "nobody", 3),
        Err(ErrorCode::UnknownMemberId)
    );
    let mut other = join_request("c", &["t"], &[]);
    other.protocols[0].name = "custom".to_owned();
    assert_eq!(
        join(&mut harness, &other).unwrap_err().code,
        ErrorCode::InconsistentGroupProtocol
    );
    other.protocols.clear();
    assert_eq!(
        join(&mut harness, &other).unwrap_err().code,
        ErrorCode::InconsistentGroupProtocol
    );
    let mut connect = join_request("c", &["t"], &[]);
    connect.protocol_type = "connect".to_owned();
    assert_eq!(
        join(&mut harness, &connect).unwrap_err().code,
        ErrorCode::InconsistentGroupProtocol
    );
    let mut garbage = join_request("c", &["t"], &[]);
    garbage.protocols[0].metadata = Bytes::from_static(&[0, 3, 127, 255, 255, 255]);
    assert_eq!(
        join(&mut harness, &garbage).unwrap_err().code,
        ErrorCode::InconsistentGroupProtocol
    );
}

#[test]
fn an_empty_rack_id_of_a_classic_member_counts_as_none() {
    for (rack, expected) in [("", None), ("east", Some("east"))] {
        let mut harness = Harness::new(&[("t", 4)]);
        let subscription = ConsumerProtocolSubscription {
            rack_id: Some(rack.to_owned()),
            ..Default::default()
        };
        let mut request = join_request("b", &[], &[]);
        request.protocols[0].metadata = protocol::embedded::encode(&subscription, 3);
        join(&mut harness, &request).unwrap();
        let member = harness.group.member("b").unwrap();
        assert_eq!(member.rack_id.as_deref(), expected);
    }
}

#[test]
fn members_leave_in_one_request() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.send(&joining("a", &["t"])).unwrap();
    join(&mut harness, &join_request("b", &["t"], &[])).unwrap();
    let identity = |member: &str| LeavingMember {
        member_id: member.to_owned(),
        instance_id: None,
    };
    let identities = ["a", "b", "nobody"].map(identity);
    let (gone, responses) = classic_member::leaving(&harness.group, GROUP, &identities);
    assert_eq!(gone, BTreeSet::from(["a".to_owned(), "b".to_owned()]));
    let codes: Vec<i16> = responses
        .iter()
        .map(|response| response.error_code)
        .collect();
    let unknown = ErrorCode::UnknownMemberId.code();
    assert_eq!(codes, [0, 0, unknown]);
}

#[test]
fn a_classic_member_rejoins_only_after_the_assignment_interval() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.settings.assignment_interval_ms = 1_000;
    harness.send(&joining("a", &["t"])).unwrap();
    let joined = join(&mut harness, &join_request("b", &["t"], &[])).unwrap();
    assert_eq!((joined.generation_id, harness.group.epoch()), (2, 3));
    assert_eq!(sync(&mut harness, "b", 2), Ok(vec![]));
    harness.advance(999);
    assert_eq!(send_heartbeat(&mut harness, "b", 2), ErrorCode::None);
    harness.advance(1);
    assert_eq!(
        send_heartbeat(&mut harness, "b", 2),
        ErrorCode::RebalanceInProgress
    );
    let again = join(&mut harness, &join_request("b", &["t"], &[])).unwrap();
    assert_eq!(again.generation_id, 3);
}
