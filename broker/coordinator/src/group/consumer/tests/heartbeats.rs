//! Members of the consumer protocol, one exchange at a time.

use protocol::error_code::ErrorCode;

use super::*;
use crate::group::consumer::group::GroupState;

/// Two reconciled members of a topic with four partitions.
fn two_members() -> (Harness, Uuid) {
    let mut harness = Harness::new(&[("t", 4)]);
    let topic = harness.topic("t");
    let first = harness.send(&joining("a", &["t"])).unwrap();
    assert_eq!(first.member_epoch, 2);
    assert_eq!(assigned(&first, topic), Some(vec![0, 1, 2, 3]));
    let second = harness.send(&joining("b", &["t"])).unwrap();
    assert_eq!(
        (second.member_epoch, assigned(&second, topic)),
        (3, Some(vec![]))
    );
    // a must revoke two partitions and keeps its epoch until it has done so
    let response = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(
        (response.member_epoch, assigned(&response, topic)),
        (2, Some(vec![0, 1]))
    );
    assert_eq!(harness.group.state(), GroupState::Reconciling);
    let waits = harness.send(&idle("b", 3)).unwrap();
    assert_eq!(waits.assignment, None, "nothing is free yet");
    let done = harness.send(&alive("a", 2, &[(topic, &[0, 1])])).unwrap();
    assert_eq!((done.member_epoch, done.assignment), (3, None));
    let assigned_now = harness.send(&idle("b", 3)).unwrap();
    assert_eq!(
        (assigned_now.member_epoch, assigned(&assigned_now, topic)),
        (3, Some(vec![2, 3]))
    );
    assert_eq!(harness.group.state(), GroupState::Stable);
    (harness, topic)
}

#[test]
fn a_partition_moves_once_its_owner_has_revoked_it() {
    two_members().0.check_replay();
}

#[test]
fn a_member_that_leaves_releases_its_partitions() {
    let (mut harness, topic) = two_members();
    let left = harness.send(&idle("a", -1)).unwrap();
    assert_eq!(left.member_epoch, -1);
    assert_eq!(harness.group.state(), GroupState::Assigning);
    let assigned_now = harness.send(&idle("b", 3)).unwrap();
    assert_eq!(
        (assigned_now.member_epoch, assigned(&assigned_now, topic)),
        (4, Some(vec![0, 1, 2, 3]))
    );
    harness.send(&idle("b", -1)).unwrap();
    assert_eq!(harness.group.state(), GroupState::Empty);
    harness.check_replay();
}

#[test]
fn a_member_is_fenced_after_its_session_timeout() {
    let (mut harness, _) = two_members();
    harness.advance(44_999);
    harness.send(&idle("b", 3)).unwrap();
    assert_eq!(harness.expire(), 0);
    harness.advance(1);
    assert_eq!(harness.expire(), 1);
    assert_eq!(harness.rejected(&idle("a", 3)), ErrorCode::UnknownMemberId);
    assert_eq!(harness.group.member_count(), 1);
}

#[test]
fn a_member_that_does_not_revoke_partitions_in_time_is_fenced() {
    let (mut harness, topic) = two_members();
    harness.send(&joining("c", &["t"])).unwrap();
    let response = harness.send(&idle("b", 3)).unwrap();
    assert_eq!(
        (response.member_epoch, assigned(&response, topic)),
        (3, Some(vec![2]))
    );
    harness.advance(29_999);
    harness.send(&idle("b", 3)).unwrap();
    assert_eq!(harness.expire(), 0, "heartbeats go on, and the time runs");
    harness.advance(1);
    assert_eq!(harness.expire(), 1);
    assert_eq!(harness.rejected(&idle("b", 3)), ErrorCode::UnknownMemberId);
}

#[test]
fn a_member_that_missed_a_response_may_use_its_previous_epoch() {
    let (mut harness, topic) = two_members();
    harness.send(&idle("b", -1)).unwrap();
    // the response with epoch 4 and all partitions never reaches a
    harness.send(&idle("a", 3)).unwrap();
    assert_eq!(
        harness.rejected(&idle("a", 3)),
        ErrorCode::FencedMemberEpoch
    );
    let foreign = alive("a", 3, &[(Uuid::from_u128(9), &[0])]);
    assert_eq!(harness.rejected(&foreign), ErrorCode::FencedMemberEpoch);
    let mut full = joining("a", &["t"]);
    full.member_epoch = 3;
    full.topic_partitions = alive("a", 3, &[(topic, &[0, 1])]).topic_partitions;
    let again = harness.send(&full).unwrap();
    assert_eq!(
        (again.member_epoch, assigned(&again, topic)),
        (4, Some(vec![0, 1, 2, 3]))
    );
    assert_eq!(
        harness.rejected(&idle("a", 2)),
        ErrorCode::FencedMemberEpoch
    );
    assert_eq!(
        harness.rejected(&idle("a", 5)),
        ErrorCode::FencedMemberEpoch
    );
}

#[test]
fn a_fenced_member_joins_again_with_its_id() {
    let (mut harness, topic) = two_members();
    let again = harness.send(&joining("a", &["t"])).unwrap();
    assert_eq!(
        (again.member_epoch, assigned(&again, topic)),
        (3, Some(vec![0, 1]))
    );
    assert_eq!(
        harness.rejected(&idle("nobody", 3)),
        ErrorCode::UnknownMemberId
    );
}

#[test]
fn a_member_of_version_0_is_given_an_id() {
    let mut harness = Harness::new(&[("t", 1)]);
    let mut request = joining("", &["t"]);
    assert_eq!(
        harness.rejected(&request),
        ErrorCode::InvalidRequest,
        "version 1 brings its own"
    );
    validate(&request, 0, &harness.settings).unwrap();
    let joined = harness
        .step(|group, context| heartbeat(group, &request, context))
        .unwrap();
    assert_eq!(joined.member_id.as_deref(), Some("new-1"));
    request.member_epoch = 2;
    assert!(validate(&request, 0, &harness.settings).is_err());
}

#[test]
fn a_created_or_expanded_topic_bumps_the_epoch() {
    let mut harness = Harness::new(&[("t", 1)]);
    let joined = harness.send(&joining("a", &["t", "later"])).unwrap();
    assert_eq!(joined.member_epoch, 2);
    harness.create_topic("other", 1);
    assert_eq!(harness.send(&idle("a", 2)).unwrap().member_epoch, 2);
    harness.create_topic("later", 2);
    let response = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(response.member_epoch, 3);
    assert_eq!(
        assigned(&response, harness.topic("later")),
        Some(vec![0, 1])
    );
    assert_eq!(harness.send(&idle("a", 3)).unwrap().member_epoch, 3);
}

#[test]
fn an_unsubscribed_topic_is_revoked_immediately() {
    let mut harness = Harness::new(&[("t", 2), ("u", 1)]);
    harness.settings.assignment_interval_ms = 1_000;
    let (t, u) = (harness.topic("t"), harness.topic("u"));
    let joined = harness.send(&joining("a", &["t", "u"])).unwrap();
    assert_eq!(assigned(&joined, u), Some(vec![0]));
    let mut less = alive("a", 2, &[(t, &[0, 1]), (u, &[0])]);
    less.subscribed_topic_names = Some(vec!["t".to_owned()]);
    let response = harness.send(&less).unwrap();
    assert_eq!(
        (response.member_epoch, assigned(&response, u)),
        (2, Some(vec![]))
    );
    // the target of the new epoch follows when the interval is over
    harness.advance(1_000);
    let done = harness.send(&alive("a", 2, &[(t, &[0, 1])])).unwrap();
    assert_eq!(done.member_epoch, 3);
    harness.check_replay();
}

#[test]
fn members_that_join_together_cause_one_assignment() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.settings.assignment_interval_ms = 1_000;
    harness.send(&joining("a", &["t"])).unwrap();
    for member in ["b", "c", "d"] {
        let joined = harness.send(&joining(member, &["t"])).unwrap();
        assert_eq!(joined.member_epoch, 2);
    }
    assert_eq!(
        (harness.group.epoch(), harness.group.target_epoch()),
        (5, 2)
    );
    harness.advance(1_000);
    let topic = harness.topic("t");
    let response = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(assigned(&response, topic).unwrap().len(), 1);
    assert_eq!(harness.group.target_epoch(), 5);
}

#[test]
fn a_wall_clock_that_goes_back_does_not_delay_the_assignment() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.settings.assignment_interval_ms = 1_000;
    harness.send(&joining("a", &["t"])).unwrap();
    harness.wall_start_ms -= 60_000;
    harness.send(&joining("b", &["t"])).unwrap();
    assert_eq!(harness.group.target_epoch(), harness.group.epoch());
}

#[test]
fn the_assignor_that_most_members_request_is_used() {
    let mut harness = Harness::new(&[("t", 4), ("u", 4)]);
    let mut request = joining("a", &["t", "u"]);
    request.server_assignor = Some("range".to_owned());
    harness.send(&request).unwrap();
    request.member_id = "b".to_owned();
    harness.send(&request).unwrap();
    let response = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(assigned(&response, harness.topic("t")), Some(vec![0, 1]));
    assert_eq!(assigned(&response, harness.topic("u")), Some(vec![0, 1]));
    request.server_assignor = Some("sticky".to_owned());
    assert_eq!(harness.rejected(&request), ErrorCode::UnsupportedAssignor);
}

#[test]
fn a_full_group_takes_no_more_members() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness.settings.members_max = 1;
    harness.send(&joining("a", &["t"])).unwrap();
    assert_eq!(
        harness.rejected(&joining("b", &["t"])),
        ErrorCode::GroupMaxSizeReached
    );
    harness.send(&joining("a", &["t"])).unwrap();
}

#[test]
fn invalid_requests_are_rejected_before_they_reach_the_group() {
    let mut harness = Harness::new(&[("t", 1)]);
    let good = joining("a", &["t"]);
    let with = |change: &dyn Fn(&mut Request)| {
        let mut request = good.clone();
        change(&mut request);
        request
    };
    let bad = [
        with(&|request| request.group_id = String::new()),
        with(&|request| request.group_id = "  ".to_owned()),
        with(&|request| request.member_id = String::new()),
        with(&|request| request.instance_id = Some(String::new())),
        with(&|request| request.rack_id = Some(String::new())),
        with(&|request| request.rebalance_timeout_ms = -1),
        with(&|request| request.topic_partitions = None),
        with(&|request| {
            request.topic_partitions = alive("a", 0, &[(Uuid::ZERO, &[0])]).topic_partitions
        }),
        with(&|request| request.subscribed_topic_names = None),
        with(&|request| request.member_epoch = -2),
        with(&|request| request.member_epoch = -3),
        with(&|request| request.member_epoch = i32::MIN),
    ];
    for request in bad {
        assert_eq!(
            harness.rejected(&request),
            ErrorCode::InvalidRequest,
            "{request:?}"
        );
    }
    assert_eq!(
        harness.rejected(&idle("a", i32::MAX)),
        ErrorCode::UnknownMemberId
    );
    assert!(harness.log.is_empty());
}

#[test]
fn the_hash_over_topics_is_kafkas() {
    use protocol::messages::metadata::{PartitionRecord, TopicRecord};

    use crate::group::common::metadata_hash::hash_topics;

    // what Apache Kafka computes for topic "foo" of two partitions without racks and id 1:2
    let id = Uuid::from_u128((1 << 64) | 2);
    let topic = TopicRecord {
        name: "foo".to_owned(),
        topic_id: id,
    };
    let partition = |partition_id| PartitionRecord {
        partition_id,
        topic_id: id,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        directories: vec![Uuid::from_u128(9_001)],
        ..Default::default()
    };
    let records = [topic.into(), partition(0).into(), partition(1).into()];
    let image = fixtures::apply(&ClusterImage::empty("cluster".into()), &records);
    assert_eq!(
        hash_topics(["foo"].into_iter(), &image),
        7_735_322_124_282_634_187
    );
    assert_eq!(hash_topics(["bar"].into_iter(), &image), 0);
}
