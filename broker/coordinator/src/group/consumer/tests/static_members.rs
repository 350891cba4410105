//! Members with an instance id.

use protocol::error_code::ErrorCode;

use super::*;
use crate::group::offset_commit::OffsetToCommit;

fn with_instance(mut request: Request, instance: &str) -> Request {
    request.instance_id = Some(instance.to_owned());
    request
}

/// Static members `i` and `j` with two partitions each.
fn two_static_members() -> (Harness, Uuid) {
    let mut harness = Harness::new(&[("t", 4)]);
    let topic = harness.topic("t");
    harness
        .send(&with_instance(joining("a", &["t"]), "i"))
        .unwrap();
    harness
        .send(&with_instance(joining("b", &["t"]), "j"))
        .unwrap();
    harness.send(&with_instance(idle("a", 2), "i")).unwrap();
    harness
        .send(&with_instance(alive("a", 2, &[(topic, &[0, 1])]), "i"))
        .unwrap();
    let last = harness.send(&with_instance(idle("b", 3), "j")).unwrap();
    assert_eq!(assigned(&last, topic), Some(vec![2, 3]));
    (harness, topic)
}

#[test]
fn a_static_member_rejoins_with_a_new_id_without_a_rebalance() {
    let (mut harness, topic) = two_static_members();
    let left = harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    assert_eq!(left.member_epoch, -2);
    assert_eq!(harness.group.member("a").unwrap().epoch, -2);
    let back = harness
        .send(&with_instance(joining("a2", &["t"]), "i"))
        .unwrap();
    assert_eq!(
        (back.member_epoch, assigned(&back, topic)),
        (3, Some(vec![0, 1]))
    );
    assert_eq!(
        (harness.group.epoch(), harness.group.member_count()),
        (3, 2)
    );
    let other = harness.send(&with_instance(idle("b", 3), "j")).unwrap();
    assert_eq!(other.assignment, None);
    harness.check_replay();
}

#[test]
fn an_instance_that_has_not_left_is_not_taken_over() {
    let (mut harness, _) = two_static_members();
    let second = with_instance(joining("a2", &["t"]), "i");
    assert_eq!(harness.rejected(&second), ErrorCode::UnreleasedInstanceId);
    let fenced = with_instance(idle("a2", 3), "i");
    assert_eq!(harness.rejected(&fenced), ErrorCode::FencedInstanceId);
    assert_eq!(
        harness.rejected(&with_instance(idle("a2", -1), "i")),
        ErrorCode::FencedInstanceId
    );
    let unknown = with_instance(idle("a", 3), "nobody");
    assert_eq!(harness.rejected(&unknown), ErrorCode::UnknownMemberId);
}

#[test]
fn a_static_member_that_stays_away_loses_its_partitions() {
    let (mut harness, topic) = two_static_members();
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    harness.advance(44_000);
    harness.send(&with_instance(idle("b", 3), "j")).unwrap();
    harness.advance(1_000);
    assert_eq!(harness.expire(), 1);
    let assigned_now = harness.send(&with_instance(idle("b", 3), "j")).unwrap();
    assert_eq!(assigned(&assigned_now, topic), Some(vec![0, 1, 2, 3]));
}

#[test]
fn a_static_member_that_rejoins_with_other_topics_bumps_the_epoch() {
    let (mut harness, topic) = two_static_members();
    harness.create_topic("u", 1);
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    let back = harness
        .send(&with_instance(joining("a2", &["u"]), "i"))
        .unwrap();
    assert_eq!(back.member_epoch, 4);
    assert_eq!(assigned(&back, topic), Some(vec![]));
    assert_eq!(assigned(&back, harness.topic("u")), Some(vec![0]));
    harness.check_replay();
}

#[test]
fn a_static_member_returns_to_a_full_group() {
    let (mut harness, _) = two_static_members();
    harness.settings.members_max = 2;
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    harness
        .send(&with_instance(joining("a2", &["t"]), "i"))
        .unwrap();
    let another = harness.rejected(&with_instance(joining("c", &["t"]), "k"));
    assert_eq!(another, ErrorCode::GroupMaxSizeReached);
}

#[test]
fn a_static_member_that_rejoins_with_the_same_id_has_a_session() {
    let mut harness = Harness::new(&[("t", 4)]);
    let join = with_instance(joining("a", &["t"]), "i");
    harness.send(&join).unwrap();
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    harness.advance(10_000);
    harness.send(&join).unwrap();
    harness.check_replay();
    harness.advance(44_999);
    assert_eq!(harness.expire(), 0);
    harness.advance(1);
    assert_eq!(harness.expire(), 1);
}

#[test]
fn a_static_member_that_leaves_during_a_revocation_keeps_its_whole_session() {
    let mut harness = Harness::new(&[("t", 4)]);
    harness
        .send(&with_instance(joining("a", &["t"]), "i"))
        .unwrap();
    harness.send(&joining("b", &["t"])).unwrap();
    harness.send(&with_instance(idle("a", 2), "i")).unwrap();
    let revoking = &harness.group.member("a").unwrap().pending_revocation;
    assert!(!revoking.is_empty());
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    harness.advance(44_999);
    assert_eq!(harness.expire(), 0);
}

#[test]
fn a_returning_static_member_owns_its_partitions_from_epoch_0() {
    let (mut harness, topic_id) = two_static_members();
    harness.send(&with_instance(idle("a", -2), "i")).unwrap();
    harness
        .send(&with_instance(joining("a2", &["t"]), "i"))
        .unwrap();
    let commit = |partition| {
        let offset = OffsetToCommit {
            topic: "t".into(),
            topic_id,
            partition,
            offset: 1,
            leader_epoch: -1,
            metadata: None,
        };
        let committer = crate::group::harness::committer("a2", 0);
        harness.group.check_committer(&committer, &[offset], false)
    };
    assert_eq!(commit(0), Ok(()));
    assert_eq!(commit(2), Err(ErrorCode::StaleMemberEpoch));
}
