//! Migration between classic and consumer groups, and what both types have in common.

use std::sync::Arc;

use controller::fixtures;
use controller::topics::create_topics;
use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::codec::{Message, Writer};
use protocol::error_code::ErrorCode;
use protocol::messages::data::consumer_protocol_assignment::TopicPartition;
use protocol::messages::data::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, CreateTopicsRequest,
};

use crate::group::classic::{JoinRequest, Protocol, State};
use crate::group::common::client::ClientInfo;
use crate::group::describe::ListFilter;
use crate::group::harness::{GROUP, Harness, joining};
use crate::machine::Machine as _;

/// Topic `t` has four partitions.
fn cluster() -> ClusterImage {
    let request = CreateTopicsRequest {
        topics: vec![fixtures::topic("t", 4, 1)],
        ..Default::default()
    };
    let image = fixtures::cluster(1);
    let mut random = || 77;
    let records = create_topics(&image, &request, &fixtures::settings(), &mut random).0;
    fixtures::apply(&image, &records)
}

fn bytes<M: Message>(message: &M) -> Vec<u8> {
    let mut writer = Writer::new();
    writer.i16(0);
    message.encode(&mut writer, 0);
    writer.freeze().to_vec()
}

pub(super) fn join_subscribed_to_t() -> JoinRequest {
    let subscription = ConsumerProtocolSubscription {
        topics: vec!["t".to_owned()],
        ..Default::default()
    };
    JoinRequest {
        protocols: vec![Protocol {
            name: "range".to_owned(),
            metadata: bytes(&subscription).into(),
        }],
        ..joining()
    }
}

/// A serialized assignment, as the string that the harness takes.
fn assignment(partitions: &[i32]) -> String {
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: vec![TopicPartition {
            topic: "t".to_owned(),
            partitions: partitions.to_vec(),
        }],
        user_data: Some(bytes::Bytes::new()),
    };
    String::from_utf8(bytes(&assignment)).unwrap()
}

/// A stable classic group of two consumers that share the topic; their ids.
pub(super) fn classic_pair(harness: &mut Harness) -> [String; 2] {
    let joins = [
        harness.join(join_subscribed_to_t()),
        harness.join(join_subscribed_to_t()),
    ];
    harness.advance(std::time::Duration::from_secs(7));
    let joined = joins.map(|join| harness.joined(join));
    let ids = [joined[0].member_id.clone(), joined[1].member_id.clone()];
    let parts = [assignment(&[0, 1]), assignment(&[2, 3])];
    let all = [(&*ids[0], &*parts[0]), (&*ids[1], &*parts[1])];
    let syncs = joined.map(|joined| {
        let leads = joined.leader == joined.member_id;
        harness.sync(&joined, if leads { &all } else { &[] })
    });
    for sync in syncs {
        assert_eq!(harness.synced(sync).0, ErrorCode::None);
    }
    ids
}

fn heartbeat(
    harness: &mut Harness,
    member: &str,
    epoch: i32,
    image: &ClusterImage,
) -> Result<ConsumerGroupHeartbeatResponse, ApiError> {
    let mut request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: member.to_owned(),
        member_epoch: epoch,
        ..Default::default()
    };
    if epoch == 0 {
        request.rebalance_timeout_ms = 30_000;
        request.subscribed_topic_names = Some(vec!["t".to_owned()]);
        request.topic_partitions = Some(Vec::new());
    }
    let (sender, now) = (ClientInfo::default(), harness.now);
    let result = harness
        .groups
        .consumer_heartbeat(&request, 1, &sender, (now, image));
    harness.apply(result).map(|result| result.response)
}

fn kind(harness: &Harness) -> (String, String) {
    let listed = harness.groups.list(&ListFilter::default());
    assert_eq!(listed.len(), 1);
    (listed[0].group_type.clone(), listed[0].group_state.clone())
}

fn consumer_of(state: &str) -> (String, String) {
    ("consumer".to_owned(), state.to_owned())
}

#[test]
fn a_member_of_the_consumer_protocol_upgrades_a_classic_group() {
    let (mut harness, image) = (Harness::new(), cluster());
    let [first, second] = classic_pair(&mut harness);
    let joined = heartbeat(&mut harness, "new", 0, &image).unwrap();
    assert_eq!(joined.member_epoch, 2);
    assert_eq!(kind(&harness), consumer_of("Reconciling"));
    // the classic members keep what they have until they join again
    assert_eq!(harness.heartbeat(&first, 1), ErrorCode::RebalanceInProgress);
    assert_eq!(
        harness.heartbeat(&second, 1),
        ErrorCode::RebalanceInProgress
    );
    harness.restart();
    assert_eq!(kind(&harness), consumer_of("Reconciling"));
    assert_eq!(harness.heartbeat(&first, 1), ErrorCode::RebalanceInProgress);
    let again = heartbeat(&mut harness, "new", 2, &image).unwrap();
    assert_eq!(again.member_epoch, 2);
}

#[test]
fn an_upgrade_fails_the_delayed_joins() {
    let (mut harness, image) = (Harness::new(), cluster());
    let waits = harness.join(join_subscribed_to_t());
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    let rejected = harness.joined(waits);
    assert_eq!(rejected.error_code, ErrorCode::RebalanceInProgress.code());
    assert_eq!(harness.waiting(), 0);
}

#[test]
fn the_group_is_downgraded_when_the_last_member_of_the_consumer_protocol_leaves() {
    let (mut harness, image) = (Harness::new(), cluster());
    let [first, _] = classic_pair(&mut harness);
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    heartbeat(&mut harness, "new", -1, &image).unwrap();
    assert_eq!(harness.classic().state(), State::PreparingRebalance);
    harness.classic().check_invariants();
    assert_eq!(harness.heartbeat(&first, 2), ErrorCode::RebalanceInProgress);
    harness.restart();
    assert_eq!(harness.classic().state(), State::Stable);
    assert_eq!(harness.classic().member_count(), 2);
}

#[test]
fn an_oversized_subscription_does_not_upgrade_the_group() {
    let (mut harness, image) = (Harness::new(), cluster());
    let [first, _] = classic_pair(&mut harness);
    let request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: "new".to_owned(),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some((0..20_000).map(|n| format!("topic-{n}")).collect()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let (sender, now) = (ClientInfo::default(), harness.now);
    let result = harness
        .groups
        .consumer_heartbeat(&request, 1, &sender, (now, &image));
    let rejected = harness
        .apply(result)
        .map(|result| result.response)
        .unwrap_err();
    assert_eq!(rejected.code, ErrorCode::UnknownServerError);
    assert_eq!(harness.heartbeat(&first, 1), ErrorCode::None);
}

#[test]
fn a_classic_group_of_another_protocol_type_is_not_upgraded() {
    let (mut harness, image) = (Harness::new(), cluster());
    let mut worker = joining();
    worker.protocol_type = "connect".to_owned();
    let joined = harness.stable(vec![worker]);
    let rejected = heartbeat(&mut harness, "new", 0, &image).unwrap_err();
    assert_eq!(rejected.code, ErrorCode::GroupIdNotFound);
    assert_eq!(harness.heartbeat(&joined[0].member_id, 1), ErrorCode::None);
    let none = heartbeat(&mut harness, "new", 3, &image).unwrap_err();
    assert_eq!(none.code, ErrorCode::GroupIdNotFound);
}

#[test]
fn a_group_without_members_becomes_a_consumer_group_and_keeps_its_offsets() {
    let (mut harness, image) = (Harness::new(), cluster());
    harness.commit("", -1, &[("t", 0, 7)]).unwrap();
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    assert_eq!(kind(&harness), consumer_of("Stable"));
    assert_eq!(harness.offset("t", 0, true), Ok(7));
    harness.restart();
    assert_eq!(kind(&harness), consumer_of("Stable"));
    assert_eq!(harness.offset("t", 0, true), Ok(7));
    // only a member with its current epoch may commit now
    assert_eq!(
        harness.commit("", -1, &[("t", 0, 8)]),
        Err(ErrorCode::UnknownMemberId)
    );
    assert_eq!(
        harness.commit("new", 3, &[("t", 0, 8)]),
        Err(ErrorCode::StaleMemberEpoch)
    );
    assert_eq!(
        harness.commit("new", 2, &[("t", 0, 8)]),
        Ok(vec![ErrorCode::None])
    );
    // the harness's partitions have no topic id, so the member does not hold them
    assert_eq!(
        harness.commit("new", 1, &[("t", 0, 9)]),
        Err(ErrorCode::StaleMemberEpoch)
    );
}

#[test]
fn a_group_can_be_deleted_once_its_last_member_has_timed_out() {
    let (mut harness, image) = (Harness::new(), cluster());
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    let rejected = harness.groups.delete_group(GROUP, 10).0;
    assert_eq!(harness.apply(rejected), ErrorCode::NonEmptyGroup);
    harness.restart();
    harness.advance(std::time::Duration::from_secs(44));
    assert_eq!(kind(&harness), consumer_of("Stable"));
    harness.advance(std::time::Duration::from_secs(2));
    assert_eq!(kind(&harness), consumer_of("Empty"));
    let deleted = harness.groups.delete_group(GROUP, 10).0;
    assert_eq!(harness.apply(deleted), ErrorCode::None);
    assert!(harness.groups.get(GROUP).is_none());
    harness.restart();
    assert!(harness.groups.get(GROUP).is_none());
}

#[test]
fn an_empty_consumer_group_becomes_classic_and_keeps_its_offsets() {
    let (mut harness, image) = (Harness::new(), cluster());
    harness.commit("", -1, &[("t", 0, 7)]).unwrap();
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    heartbeat(&mut harness, "new", -1, &image).unwrap();
    classic_pair(&mut harness);
    harness.restart();
    assert_eq!(harness.classic().member_count(), 2);
    assert_eq!(harness.offset("t", 0, true), Ok(7));
}

#[test]
fn a_group_with_a_custom_assignor_is_not_upgraded() {
    let (mut harness, image) = (Harness::new(), cluster());
    let join = harness.join(join_subscribed_to_t());
    harness.advance(std::time::Duration::from_secs(7));
    let joined = harness.joined(join);
    let custom = ConsumerProtocolAssignment {
        assigned_partitions: Vec::new(),
        user_data: Some("tasks".into()),
    };
    let custom = String::from_utf8(bytes(&custom)).unwrap();
    harness.sync(&joined, &[(&joined.member_id, &custom)]);
    let rejected = heartbeat(&mut harness, "new", 0, &image).unwrap_err();
    assert_eq!(rejected.code, ErrorCode::GroupIdNotFound);
    assert_eq!(harness.heartbeat(&joined.member_id, 1), ErrorCode::None);
}

/// Joins with the consumer protocol and the instance id `i`.
fn join_static(harness: &mut Harness, member: &str, topic: &str) -> Result<(), ErrorCode> {
    let request = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: member.to_owned(),
        instance_id: Some("i".to_owned()),
        rebalance_timeout_ms: 30_000,
        subscribed_topic_names: Some(vec![topic.to_owned()]),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    };
    let at = (harness.now, &*harness.image);
    let result = harness
        .groups
        .consumer_heartbeat(&request, 1, &ClientInfo::default(), at);
    harness.apply(result).map(drop).map_err(|error| error.code)
}

#[test]
fn a_classic_member_that_replaces_the_last_consumer_downgrades_the_group() {
    for (topic_before, state) in [("t", State::Stable), ("u", State::PreparingRebalance)] {
        let mut harness = Harness::new();
        join_static(&mut harness, "new", topic_before).unwrap();
        let join = harness.join(JoinRequest {
            instance_id: Some("i".to_owned()),
            ..join_subscribed_to_t()
        });
        let joined = harness.joined(join);
        assert_eq!(harness.classic().state(), state);
        harness.classic().check_invariants();
        harness.restart();
        assert_eq!(harness.classic().member_count(), 1);
        let alive = harness.heartbeat_as(&joined.member_id, Some("i"), joined.generation_id);
        assert_eq!(alive, ErrorCode::None);
    }
}

#[test]
fn a_downgrade_that_does_not_fit_in_a_batch_leaves_a_working_consumer_group() {
    let mut harness = Harness::new();
    let image = Arc::clone(&harness.image);
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    let request = || JoinRequest {
        instance_id: Some("i".to_owned()),
        ..join_subscribed_to_t()
    };
    let join = harness.join(request());
    let joined = harness.joined(join);
    harness.groups.limit_batch_bytes(500);
    heartbeat(&mut harness, "new", -1, &image).unwrap();
    assert_eq!(kind(&harness), consumer_of("Assigning"));
    let told = harness.heartbeat(&joined.member_id, joined.generation_id);
    assert_eq!(told, ErrorCode::RebalanceInProgress);
    // A classic member that replaces another one does not downgrade the group.
    harness.groups.limit_batch_bytes(100_000);
    harness.join(request());
    assert_eq!(kind(&harness), consumer_of("Stable"));
}

#[test]
fn a_join_that_was_not_written_does_not_expire_later() {
    let mut harness = Harness::new();
    let image = Arc::clone(&harness.image);
    heartbeat(&mut harness, "new", 0, &image).unwrap();
    let unwritten = JoinRequest {
        session_timeout_ms: 1_000,
        ..join_subscribed_to_t()
    };
    drop(harness.groups.join(GROUP, unwritten, (harness.now, &image)));
    let records = harness.log.len();
    harness.advance(std::time::Duration::from_secs(2));
    assert_eq!(harness.log.len(), records);
}

#[test]
fn one_partition_with_a_stale_epoch_fails_the_whole_commit() {
    let mut harness = Harness::new();
    let image = Arc::clone(&harness.image);
    heartbeat(&mut harness, "a", 0, &image).unwrap();
    heartbeat(&mut harness, "b", 0, &image).unwrap();
    heartbeat(&mut harness, "b", -1, &image).unwrap();
    let epoch = heartbeat(&mut harness, "a", 2, &image)
        .unwrap()
        .member_epoch;
    assert_eq!(epoch, 4);
    let mixed = harness.commit("a", 2, &[("t", 0, 7), ("u", 0, 7)]);
    assert_eq!(mixed, Err(ErrorCode::StaleMemberEpoch));
    assert_eq!(harness.offset("t", 0, true), Ok(-1));
    let owned = harness.commit("a", 2, &[("t", 0, 7)]);
    assert_eq!(owned, Ok(vec![ErrorCode::None]));
}

#[test]
fn a_heartbeat_without_a_consumer_group_names_the_cause() {
    let (mut harness, image) = (Harness::new(), cluster());
    let message = |harness: &mut Harness, epoch| {
        let error = heartbeat(harness, "new", epoch, &image).unwrap_err();
        error.message_or_default()
    };
    assert_eq!(message(&mut harness, 1), "Consumer group group not found.");
    assert_eq!(message(&mut harness, -1), "Group group not found.");
    classic_pair(&mut harness);
    for epoch in [1, -1] {
        let message = message(&mut harness, epoch);
        assert_eq!(message, "Group group is not a consumer group.");
    }
}

#[test]
fn a_state_filter_ignores_case_and_surrounding_spaces() {
    let mut harness = Harness::new();
    classic_pair(&mut harness);
    let filter = ListFilter {
        states: vec![" STABLE ".to_owned()],
        types: Vec::new(),
    };
    assert_eq!(harness.groups.list(&filter).len(), 1);
}
