//! Scenarios of the classic protocol.

use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::JoinGroupResponse;

use super::{JoinRequest, State};
use crate::group::harness::{Harness, joining, protocol, settings};

const SECOND: Duration = Duration::from_secs(1);

fn error_of(joined: &JoinGroupResponse) -> ErrorCode {
    ErrorCode::from_code(joined.error_code).unwrap()
}

fn member(member_id: &str) -> JoinRequest {
    JoinRequest {
        member_id: member_id.into(),
        ..joining()
    }
}

fn static_member(instance_id: &str, fresh_id: &str) -> JoinRequest {
    JoinRequest {
        instance_id: Some(instance_id.into()),
        fresh_id: fresh_id.into(),
        ..joining()
    }
}

#[test]
fn a_first_member_leads_after_the_initial_delay() {
    let mut harness = Harness::new();
    let join = harness.join(joining());
    harness.advance(SECOND * 2);
    assert!(harness.waits(join), "others may come");
    // The new member itself extends the wait once, as in Kafka's first round.
    harness.advance(SECOND * 5);
    let joined = harness.joined(join);
    assert_eq!(error_of(&joined), ErrorCode::None);
    assert_eq!(joined.generation_id, 1);
    assert_eq!(joined.leader, joined.member_id);
    assert_eq!(joined.members.len(), 1);
    assert_eq!(joined.protocol_name.as_deref(), Some("range"));
    let sync = harness.sync(&joined, &[(&joined.member_id, "all")]);
    assert_eq!(harness.synced(sync), (ErrorCode::None, "all".into()));
    assert_eq!(harness.classic().state(), State::Stable);
}

#[test]
fn new_members_extend_the_initial_delay_within_the_rebalance_timeout() {
    let mut harness = Harness::new();
    let short = || JoinRequest {
        rebalance_timeout_ms: 7_000,
        ..joining()
    };
    let first = harness.join(short());
    for _ in 0..3 {
        harness.advance(SECOND * 2);
        harness.join(short());
    }
    assert!(harness.waits(first));
    harness.advance(SECOND * 2);
    assert_eq!(harness.joined(first).members.len(), 4);
}

#[test]
fn a_new_member_must_rejoin_with_its_id() {
    let mut harness = Harness::new();
    let needs_id = JoinRequest {
        needs_known_id: true,
        ..joining()
    };
    let join = harness.join(needs_id);
    let rejected = harness.joined(join);
    assert_eq!(error_of(&rejected), ErrorCode::MemberIdRequired);
    assert!(harness.classic().is_empty(), "an id is no member");
    let join = harness.join(member(&rejected.member_id));
    harness.advance(SECOND * 7);
    let joined = harness.joined(join);
    assert_eq!(joined.member_id, rejected.member_id);
    assert_eq!(joined.generation_id, 1);
}

#[test]
fn a_pending_member_expires_and_so_does_its_group() {
    let mut harness = Harness::new();
    harness.join(JoinRequest {
        needs_known_id: true,
        ..joining()
    });
    harness.advance(SECOND * 11);
    assert!(harness.classic().is_unused());
    harness.advance(SECOND * 600);
    assert!(harness.groups.get("group").is_none());
}

#[test]
fn an_unknown_member_gets_unknown_member_id() {
    let mut harness = Harness::new();
    let join = harness.join(member("stranger"));
    assert_eq!(error_of(&harness.joined(join)), ErrorCode::UnknownMemberId);
    assert_eq!(harness.heartbeat("stranger", 1), ErrorCode::UnknownMemberId);
    harness.stable(vec![joining()]);
    let join = harness.join(member("stranger"));
    assert_eq!(error_of(&harness.joined(join)), ErrorCode::UnknownMemberId);
    assert_eq!(harness.heartbeat("stranger", 1), ErrorCode::UnknownMemberId);
}

#[test]
fn followers_wait_for_the_leaders_assignment() {
    let mut harness = Harness::new();
    let joins = [harness.join(joining()), harness.join(joining())];
    harness.advance(SECOND * 7);
    let [leader, follower] = joins.map(|join| harness.joined(join));
    assert_eq!((leader.members.len(), follower.members.len()), (2, 0));
    let waiting = harness.sync(&follower, &[]);
    assert!(harness.waits(waiting));
    let leading = harness.sync(&leader, &[(&follower.member_id, "theirs")]);
    assert_eq!(harness.synced(waiting), (ErrorCode::None, "theirs".into()));
    assert_eq!(
        harness.synced(leading),
        (ErrorCode::None, String::new()),
        "an omitted member gets an empty assignment"
    );
    let again = harness.sync(&follower, &[]);
    assert_eq!(harness.synced(again), (ErrorCode::None, "theirs".into()));
}

#[test]
fn a_new_member_triggers_a_rebalance() {
    let mut harness = Harness::new();
    let first = harness.stable(vec![joining()]).remove(0);
    let new_member = harness.join(joining());
    assert!(harness.waits(new_member));
    let id = first.member_id.as_str();
    assert_eq!(harness.heartbeat(id, 1), ErrorCode::RebalanceInProgress);
    let rejoin = harness.join(member(id));
    let (old, new) = (harness.joined(rejoin), harness.joined(new_member));
    assert_eq!((old.generation_id, new.generation_id), (2, 2));
    assert_eq!(old.leader, old.member_id);
    assert_eq!(harness.heartbeat(id, 1), ErrorCode::IllegalGeneration);
    assert_eq!(harness.heartbeat(id, 2), ErrorCode::None);
    harness.assign(&[old, new]);
}

#[test]
fn a_member_that_does_not_rejoin_in_time_is_removed() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let new_member = harness.join(joining());
    let rejoin = harness.join(member(&joined[1].member_id));
    for _ in 0..59 {
        harness.heartbeat(&joined[0].member_id, 1);
        harness.advance(SECOND);
    }
    assert!(harness.waits(new_member));
    harness.advance(SECOND * 2);
    let (second, third) = (harness.joined(rejoin), harness.joined(new_member));
    assert_eq!(second.leader, second.member_id, "the leader was lost");
    assert_eq!(third.leader, second.member_id);
    assert_eq!(
        harness.heartbeat(&joined[0].member_id, 1),
        ErrorCode::UnknownMemberId
    );
}

#[test]
fn a_session_timeout_removes_the_member_and_triggers_a_rebalance() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    for _ in 0..12 {
        harness.advance(SECOND);
        let result = harness.heartbeat(&joined[0].member_id, 1);
        if result == ErrorCode::RebalanceInProgress {
            break;
        }
        assert_eq!(result, ErrorCode::None);
    }
    let rejoin = harness.join(member(&joined[0].member_id));
    let rejoined = harness.joined(rejoin);
    assert_eq!((rejoined.generation_id, rejoined.members.len()), (2, 1));
}

#[test]
fn a_group_is_empty_once_all_sessions_have_expired() {
    let mut harness = Harness::new();
    harness.stable(vec![joining(), joining()]);
    harness.advance(SECOND * 120);
    assert!(harness.classic().is_empty());
    assert_eq!(harness.waiting(), 0);
    harness.restart();
    assert!(harness.classic().is_empty());
}

#[test]
fn a_member_that_does_not_sync_in_time_is_removed() {
    let mut harness = Harness::new();
    let joins = [harness.join(joining()), harness.join(joining())];
    harness.advance(SECOND * 7);
    let [leader, follower] = joins.map(|join| harness.joined(join));
    let waiting = harness.sync(&follower, &[]);
    for _ in 0..61 {
        harness.heartbeat(&leader.member_id, 1);
        harness.heartbeat(&follower.member_id, 1);
        harness.advance(SECOND);
    }
    let (error, _) = harness.synced(waiting);
    assert_eq!(error, ErrorCode::RebalanceInProgress);
    assert_eq!(
        harness.heartbeat(&leader.member_id, 1),
        ErrorCode::UnknownMemberId
    );
    let rejoin = harness.join(member(&follower.member_id));
    assert_eq!(harness.joined(rejoin).leader, follower.member_id);
}

#[test]
fn a_member_that_does_not_sync_with_a_stable_group_in_time_is_removed() {
    let mut harness = Harness::new();
    let joins = [harness.join(joining()), harness.join(joining())];
    harness.advance(SECOND * 7);
    let [leader, follower] = joins.map(|join| harness.joined(join));
    let leading = harness.sync(&leader, &[(&leader.member_id, "all")]);
    assert_eq!(harness.synced(leading), (ErrorCode::None, "all".into()));
    for _ in 0..59 {
        assert_eq!(harness.heartbeat(&leader.member_id, 1), ErrorCode::None);
        assert_eq!(harness.heartbeat(&follower.member_id, 1), ErrorCode::None);
        harness.advance(SECOND);
    }
    let result = harness.heartbeat(&leader.member_id, 1);
    assert_eq!(result, ErrorCode::RebalanceInProgress);
    let result = harness.heartbeat(&follower.member_id, 1);
    assert_eq!(result, ErrorCode::UnknownMemberId);
    let rejoin = harness.join(member(&leader.member_id));
    let rejoined = harness.joined(rejoin);
    assert_eq!((rejoined.generation_id, rejoined.members.len()), (2, 1));
}

#[test]
fn a_group_without_any_sync_becomes_empty_in_the_next_generation() {
    let mut harness = Harness::new();
    let join = harness.join(joining());
    harness.advance(SECOND * 7);
    let joined = harness.joined(join);
    for _ in 0..60 {
        harness.heartbeat(&joined.member_id, 1);
        harness.advance(SECOND);
    }
    assert!(harness.classic().is_empty());
    assert_eq!(harness.classic().generation(), 2);
    harness.restart();
    assert!(harness.classic().is_empty());
    assert_eq!(harness.classic().generation(), 2);
}

#[test]
fn a_leader_that_joins_again_begins_a_rebalance_and_a_follower_does_not() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let follower = harness.join(member(&joined[1].member_id));
    assert_eq!(harness.joined(follower).generation_id, 1);
    let leader = harness.join(member(&joined[0].member_id));
    assert!(harness.waits(leader));
    let follower = harness.join(member(&joined[1].member_id));
    assert_eq!(harness.joined(follower).generation_id, 2);
    assert_eq!(harness.joined(leader).members.len(), 2);
}

#[test]
fn a_follower_with_other_metadata_begins_a_rebalance() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let follower = harness.join(JoinRequest {
        protocols: vec![protocol("range", "other")],
        ..member(&joined[1].member_id)
    });
    assert!(harness.waits(follower));
}

#[test]
fn a_lost_join_response_is_sent_again() {
    let mut harness = Harness::new();
    let join = harness.join(joining());
    harness.advance(SECOND * 7);
    let joined = harness.joined(join);
    let again = harness.join(member(&joined.member_id));
    assert_eq!(harness.joined(again), joined);
}

#[test]
fn a_second_join_of_one_member_fails_the_first() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let first = harness.join(member(&joined[0].member_id));
    let second = harness.join(member(&joined[0].member_id));
    assert_eq!(
        error_of(&harness.joined(first)),
        ErrorCode::RebalanceInProgress
    );
    assert!(harness.waits(second));
}

#[test]
fn the_protocol_that_most_members_prefer_is_chosen() {
    let mut harness = Harness::new();
    let supporting = |names: &[&str]| JoinRequest {
        protocols: names.iter().map(|name| protocol(name, name)).collect(),
        ..joining()
    };
    let joined = harness.stable(vec![
        supporting(&["a", "b", "c"]),
        supporting(&["b", "a"]),
        supporting(&["b", "a", "d"]),
    ]);
    assert_eq!(joined[0].protocol_name.as_deref(), Some("b"));
    assert_eq!(&joined[0].members[1].metadata[..], b"b");
    let unknown = harness.join(supporting(&["c", "d"]));
    assert_eq!(
        error_of(&harness.joined(unknown)),
        ErrorCode::InconsistentGroupProtocol
    );
    let other_type = harness.join(JoinRequest {
        protocol_type: "connect".into(),
        ..supporting(&["a"])
    });
    assert_eq!(
        error_of(&harness.joined(other_type)),
        ErrorCode::InconsistentGroupProtocol
    );
}

#[test]
fn a_group_enforces_its_maximum_size() {
    let mut harness = Harness::with(config::groups::GroupSettings {
        members_max: 2,
        ..settings()
    });
    let joined = harness.stable(vec![joining(), joining()]);
    let third = harness.join(joining());
    assert_eq!(
        error_of(&harness.joined(third)),
        ErrorCode::GroupMaxSizeReached
    );
    harness.leave(&[(&joined[0].member_id, None)]);
    let third = harness.join(joining());
    let rejoin = harness.join(member(&joined[1].member_id));
    assert_eq!(harness.joined(rejoin).generation_id, 2);
    assert_eq!(harness.joined(third).generation_id, 2);
}

#[test]
fn a_batched_leave_has_a_result_for_each_member() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining(), joining()]);
    let left = harness.leave(&[
        (&joined[1].member_id, None),
        ("stranger", None),
        (&joined[2].member_id, None),
        ("", Some("nobody")),
    ]);
    let errors: Vec<i16> = left.iter().map(|left| left.error_code).collect();
    let unknown = ErrorCode::UnknownMemberId.code();
    assert_eq!(errors, [0, unknown, 0, unknown]);
    let rejoin = harness.join(member(&joined[0].member_id));
    assert_eq!(harness.joined(rejoin).members.len(), 1);
}

#[test]
fn the_last_member_leaves_an_empty_group_at_once() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]);
    harness.leave(&[(&joined[0].member_id, None)]);
    assert!(harness.classic().is_empty());
    harness.restart();
    assert!(harness.classic().is_empty());
    let join = harness.join(joining());
    harness.advance(SECOND * 7);
    assert_eq!(harness.joined(join).generation_id, 3, "generations go on");
}

#[test]
fn leaving_fails_the_members_delayed_join() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let waiting = harness.join(member(&joined[0].member_id));
    harness.leave(&[(&joined[0].member_id, None)]);
    assert_eq!(
        error_of(&harness.joined(waiting)),
        ErrorCode::UnknownMemberId
    );
}

#[test]
fn a_static_member_rejoins_without_a_rebalance() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![
        static_member("one", "one-a"),
        static_member("two", "two-a"),
    ]);
    let join = harness.join(static_member("two", "two-b"));
    let back = harness.joined(join);
    assert_eq!((back.generation_id, error_of(&back)), (1, ErrorCode::None));
    assert_eq!(back.member_id, "two-b");
    assert!(!back.skip_assignment, "it does not lead");
    let sync = harness.sync(&back, &[]);
    assert_eq!(harness.synced(sync), (ErrorCode::None, "a1".into()));
    assert_eq!(
        harness.heartbeat_as("two-a", Some("two"), 1),
        ErrorCode::FencedInstanceId
    );
    assert_eq!(
        harness.heartbeat_as("two-b", Some("two"), 1),
        ErrorCode::None
    );
    assert_eq!(
        harness.heartbeat_as(&joined[0].member_id, Some("one"), 1),
        ErrorCode::None
    );
}

#[test]
fn a_static_leader_that_rejoins_skips_the_assignment() {
    let mut harness = Harness::new();
    harness.stable(vec![
        static_member("one", "one-a"),
        static_member("two", "two-a"),
    ]);
    let join = harness.join(static_member("one", "one-b"));
    let back = harness.joined(join);
    assert!(back.skip_assignment);
    assert_eq!(back.leader, "one-b");
    assert_eq!(back.members.len(), 2, "it may still watch their topics");
    let old_client = JoinRequest {
        can_skip_assignment: false,
        ..static_member("one", "one-c")
    };
    let join = harness.join(old_client);
    let back = harness.joined(join);
    assert!(!back.skip_assignment);
    assert_eq!(back.leader, "one-b", "the old id keeps it from assigning");
    assert!(back.members.is_empty());
}

#[test]
fn the_replacement_of_a_static_member_survives_a_restart() {
    let mut harness = Harness::new();
    harness.stable(vec![static_member("one", "one-a")]);
    harness.join(static_member("one", "one-b"));
    harness.restart();
    assert_eq!(
        harness.heartbeat_as("one-b", Some("one"), 1),
        ErrorCode::None
    );
    assert_eq!(
        harness.heartbeat_as("one-a", Some("one"), 1),
        ErrorCode::FencedInstanceId
    );
}

#[test]
fn two_clients_with_one_instance_id_fence_each_other() {
    let mut harness = Harness::new();
    let first = harness.join(static_member("one", "one-a"));
    let second = harness.join(static_member("one", "one-b"));
    assert_eq!(
        error_of(&harness.joined(first)),
        ErrorCode::FencedInstanceId
    );
    harness.advance(SECOND * 7);
    assert_eq!(harness.joined(second).member_id, "one-b");
    let old = harness.join(JoinRequest {
        member_id: "one-a".into(),
        ..static_member("one", "")
    });
    assert_eq!(error_of(&harness.joined(old)), ErrorCode::FencedInstanceId);
}

#[test]
fn a_static_member_that_does_not_rejoin_is_kept_until_its_session_ends() {
    let mut harness = Harness::new();
    let long = |instance: &str| JoinRequest {
        session_timeout_ms: 50_000,
        rebalance_timeout_ms: 10_000,
        ..static_member(instance, instance)
    };
    harness.stable(vec![long("one"), long("two")]);
    let new_member = harness.join(JoinRequest {
        rebalance_timeout_ms: 10_000,
        ..joining()
    });
    harness.advance(SECOND * 11);
    let joined = harness.joined(new_member);
    assert_eq!(joined.leader, joined.member_id);
    assert_eq!(
        joined.members.len(),
        3,
        "the absent are assigned to as well"
    );
}

#[test]
fn an_administrator_removes_a_static_member_by_its_instance() {
    let mut harness = Harness::new();
    harness.stable(vec![static_member("one", "one-a"), joining()]);
    let left = harness.leave(&[("", Some("one"))]);
    assert_eq!(left[0].error_code, 0);
    assert_eq!(harness.classic().state(), State::PreparingRebalance);
}

#[test]
fn sessions_resume_after_a_restart() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    harness.restart();
    assert_eq!(harness.classic().state(), State::Stable);
    assert_eq!(harness.heartbeat(&joined[1].member_id, 1), ErrorCode::None);
    let sync = harness.sync(&joined[1], &[]);
    assert_eq!(harness.synced(sync), (ErrorCode::None, "a1".into()));
    harness.advance(SECOND * 9);
    assert_eq!(harness.heartbeat(&joined[1].member_id, 1), ErrorCode::None);
    harness.advance(SECOND * 2);
    assert_eq!(
        harness.heartbeat(&joined[1].member_id, 1),
        ErrorCode::RebalanceInProgress
    );
}

#[test]
fn an_assignment_that_cannot_be_written_is_rejected() {
    let mut harness = Harness::new();
    let join = harness.join(joining());
    harness.advance(SECOND * 7);
    let joined = harness.joined(join);
    let huge = "x".repeat(200_000);
    let sync = harness.sync(&joined, &[(&joined.member_id, &huge)]);
    assert_eq!(harness.synced(sync).0, ErrorCode::UnknownServerError);
    assert!(harness.log.is_empty());
    assert_eq!(
        harness.heartbeat(&joined.member_id, 1),
        ErrorCode::RebalanceInProgress
    );
}

#[test]
fn metadata_that_could_never_be_written_is_rejected() {
    let mut harness = Harness::new();
    let join = harness.join(JoinRequest {
        protocols: vec![protocol("range", &"x".repeat(200_000))],
        ..joining()
    });
    assert_eq!(
        error_of(&harness.joined(join)),
        ErrorCode::UnknownServerError
    );
    assert!(harness.groups.get("group").is_none());
}

#[test]
fn members_that_exceed_the_metadata_limit_are_rejected() {
    let mut harness = Harness::new();
    let with_large_metadata = || JoinRequest {
        protocols: vec![protocol("range", &"x".repeat(90_000))],
        ..joining()
    };
    let joins: Vec<u64> = (0..5)
        .map(|_| harness.join(with_large_metadata()))
        .collect();
    assert!(harness.waits(joins[3]));
    let rejected = harness.joined(joins[4]);
    assert_eq!(error_of(&rejected), ErrorCode::GroupMaxSizeReached);
}

#[test]
fn a_sync_of_another_generation_or_protocol_is_rejected() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining()]).remove(0);
    let mut wrong = joined.clone();
    wrong.generation_id = 7;
    let sync = harness.sync(&wrong, &[]);
    assert_eq!(harness.synced(sync).0, ErrorCode::IllegalGeneration);
    wrong = joined;
    wrong.protocol_name = Some("other".into());
    let sync = harness.sync(&wrong, &[]);
    assert_eq!(harness.synced(sync).0, ErrorCode::InconsistentGroupProtocol);
}

#[test]
fn unloading_fails_all_delayed_requests() {
    let mut harness = Harness::new();
    let join = harness.join(joining());
    let replies = harness.groups.abandon();
    assert_eq!(replies.len(), 1);
    assert_eq!(replies[0].token.number, join);
}

#[test]
fn a_rebalancing_group_is_described_with_its_last_assignments() {
    let mut harness = Harness::new();
    harness.stable(vec![joining()]);
    harness.join(joining());
    let described = harness.classic().describe("group");
    assert_eq!(described.group_state, "PreparingRebalance");
    assert_eq!(described.members[0].member_assignment, "a0");
    assert_eq!(described.members[0].member_metadata, "");
}

#[test]
fn only_the_fields_of_version_0_of_a_subscription_are_read() {
    let version_3_with_topic_t = "\0\x03\0\0\0\x01\0\x01t\0\0\0\0";
    let mut harness = Harness::new();
    harness.stable(vec![JoinRequest {
        protocols: vec![protocol("range", version_3_with_topic_t)],
        ..joining()
    }]);
    assert!(harness.classic().is_subscribed_to("t"));
    assert!(!harness.classic().is_subscribed_to("u"));
}

#[test]
fn a_new_static_member_that_restarts_outlasts_a_long_rebalance() {
    let mut harness = Harness::new();
    let slow = harness.stable(vec![joining()]).remove(0);
    harness.join(static_member("i", "first"));
    let restarted = harness.join(static_member("i", "second"));
    for _ in 0..4 {
        harness.heartbeat(&slow.member_id, 1);
        harness.advance(SECOND * 5);
    }
    assert!(harness.waits(restarted));
    harness.join(member(&slow.member_id));
    assert_eq!(error_of(&harness.joined(restarted)), ErrorCode::None);
}

/// The join with metadata of this size for each of `count` protocols, of which `range` is one.
fn with_metadata(request: JoinRequest, count: usize, bytes: usize) -> JoinRequest {
    let mut protocols = vec![protocol("other", &"m".repeat(bytes)); count];
    protocols[0].name = "range".to_owned();
    JoinRequest {
        protocols,
        ..request
    }
}

#[test]
fn a_static_member_is_not_replaced_if_the_record_would_be_too_large() {
    let mut harness = Harness::new();
    let large = |request| with_metadata(request, 1, settings().record_bytes_max / 2);
    harness.stable(vec![large(joining()), static_member("i", "old")]);
    let rejected = harness.join(large(static_member("i", "new")));
    let error = error_of(&harness.joined(rejected));
    assert_eq!(error, ErrorCode::UnknownServerError);
    assert_eq!(harness.heartbeat_as("old", Some("i"), 1), ErrorCode::None);
}

#[test]
fn a_member_that_is_removed_for_its_metadata_starts_a_rebalance() {
    let mut harness = Harness::new();
    let joined = harness.stable(vec![joining(), joining()]);
    let rejoin = member(&joined[1].member_id);
    let rejected = harness.join(with_metadata(rejoin, 5, settings().record_bytes_max));
    let error = error_of(&harness.joined(rejected));
    assert_eq!(error, ErrorCode::GroupMaxSizeReached);
    let remaining = harness.heartbeat(&joined[0].member_id, 1);
    assert_eq!(remaining, ErrorCode::RebalanceInProgress);
}
