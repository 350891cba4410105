//! Lost responses, repeated revocations, invalid requests, and state that Kafka wrote.

use std::time::Duration;

use controller::fixtures;
use controller::topics::create_topics;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::streams_group_current_member_assignment_value::TaskIds;
use protocol::messages::streams_group_heartbeat_request::{
    KeyValue, Subtopology, TaskOffset, TopicInfo,
};
use protocol::messages::{
    CopartitionGroup, CreateTopicsRequest, StreamsGroupHeartbeatRequest as Request,
};

use super::{describe, heartbeat, moving, reading, send, send_heartbeat, with_topology};
use crate::group::common::client::ClientInfo;
use crate::group::harness::Harness;
use crate::group::record::GroupRecord;
use crate::group::streams::layout::Layout;
use crate::group::streams::{StreamsGroup, StreamsRecord, request};

#[test]
fn an_assignment_is_repeated_only_if_its_response_may_be_lost() {
    let mut harness = moving();
    let mut beat = |id, epoch, owned: &[i32]| send_heartbeat(&mut harness, id, epoch, owned);
    assert_eq!(beat("a", 2, &[0, 1, 2, 3]), Ok((2, vec![0, 1])));
    assert_eq!(beat("a", 2, &[0, 1]), Ok((3, vec![])));
    assert_eq!(beat("a", 2, &[]), Ok((3, vec![0, 1])), "the old epoch");
    assert_eq!(beat("a", 3, &[]), Ok((3, vec![])), "it is still starting");
    for _ in 0..2 {
        assert_eq!(beat("b", 3, &[]), Ok((3, vec![2, 3])), "within an epoch");
    }
}

#[test]
fn a_greater_epoch_is_fenced_with_the_message_of_kafka() {
    let (request, sender) = (heartbeat("b", 999, &[]), ClientInfo::default());
    let error = moving().run_operation(|group: &mut StreamsGroup, context| {
        Ok(group.heartbeat(context, &request, &sender).unwrap_err())
    });
    let error = error.unwrap();
    assert_eq!(error.code, ErrorCode::FencedMemberEpoch);
    assert_eq!(
        error.custom_message().unwrap(),
        "The streams group member has a greater member epoch (999) than the one known by the group \
         coordinator (3). The member must abandon all its partitions and rejoin."
    );
}

#[test]
fn a_second_revocation_has_its_own_epoch() {
    let mut harness = moving();
    send_heartbeat(&mut harness, "c", 0, &[]).unwrap();
    harness.advance(Duration::from_secs(1));
    assert_eq!(send_heartbeat(&mut harness, "d", 0, &[]), Ok((5, vec![])));
    let mut beat = |epoch, owned: &[i32]| send_heartbeat(&mut harness, "a", epoch, owned);
    assert_eq!(beat(2, &[0, 1]), Ok((3, vec![0])));
    assert_eq!(beat(3, &[0]), Ok((5, vec![])));
}

#[test]
fn another_order_of_the_client_tags_starts_no_rebalance() {
    let mut harness = Harness::new();
    let epochs = [["zone", "rack"], ["rack", "zone"], ["rack", "row"]].map(|keys| {
        let tags = keys.map(|key| KeyValue {
            key: key.into(),
            value: "1".into(),
        });
        let request = Request {
            client_tags: Some(tags.into()),
            ..heartbeat("a", 0, &[])
        };
        send(&mut harness, &request).unwrap();
        describe(&harness).group_epoch
    });
    assert_eq!(epochs, [2, 2, 3]);
}

#[test]
fn tasks_without_an_assignment_epoch_date_from_the_member_epoch() {
    let mut harness = moving();
    for (record, _) in &mut harness.log {
        if let GroupRecord::Streams(_, StreamsRecord::Current(_, Some(current))) = record {
            let forget = |ids: &mut TaskIds| ids.assignment_epochs = None;
            current.active_tasks.iter_mut().for_each(forget);
        }
    }
    harness.restart();
    let revoked = send_heartbeat(&mut harness, "a", 2, &[0, 1]);
    assert_eq!(revoked, Ok((3, vec![])));
    let commits = [1, 2].map(|epoch| harness.commit("a", epoch, &[("t", 0, 5)]));
    assert_eq!(
        commits,
        [Err(ErrorCode::StaleMemberEpoch), Ok(vec![ErrorCode::None])]
    );
}

#[test]
fn two_offsets_for_a_task_are_rejected() {
    let offsets = |partitions: [i32; 2]| {
        let offsets = partitions.map(|partition| TaskOffset {
            subtopology_id: "0".into(),
            partition,
            offset: 7,
        });
        Some(offsets.to_vec())
    };
    for (starts, ends, error) in [
        ([0, 1], [0, 1], None),
        ([1, 1], [0, 1], Some(ErrorCode::InvalidRequest)),
        ([0, 1], [1, 1], Some(ErrorCode::InvalidRequest)),
    ] {
        let request = Request {
            task_offsets: offsets(starts),
            task_end_offsets: offsets(ends),
            ..heartbeat("a", 0, &[])
        };
        assert_eq!(send(&mut Harness::new(), &request).err(), error);
    }
}

#[test]
fn invalid_requests_get_the_messages_of_kafka() {
    let valid = Request {
        group_id: "group".into(),
        active_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        ..heartbeat("a", 0, &[])
    };
    let message = |change: fn(&mut Request)| {
        let mut request = valid.clone();
        change(&mut request);
        let result = request::validate_topics(&request).and_then(|()| request::validate(&request));
        result.err().and_then(|error| error.custom_message())
    };
    assert_eq!(message(|_| ()), None);
    for (found, expected) in [
        (
            message(|request| request.member_epoch = -3),
            "MemberEpoch is -3, but must be greater than or equal to -2.",
        ),
        (
            message(|request| request.member_epoch = 1),
            "Topology can only be provided when (re-)joining.",
        ),
        (
            message(|request| request.topology = None),
            "Topology must be non-null when (re-)joining.",
        ),
        (
            message(|request| request.standby_tasks = None),
            "StandbyTasks must be empty when (re-)joining.",
        ),
        (
            message(|request| *request = with_topology("a", vec![reading("0", "a b")])),
            "Topic names a b are not valid topic names.",
        ),
    ] {
        assert_eq!(found.as_deref(), Some(expected));
    }
}

#[test]
fn joined_repartition_topics_keep_their_partition_count_when_the_source_has_more() {
    let image = Harness::new().image;
    let creation = CreateTopicsRequest {
        topics: vec![fixtures::topic("wide", 6, 1)],
        ..Default::default()
    };
    let (records, _) = create_topics(&image, &creation, &fixtures::settings(), &mut || 9);
    let image = fixtures::apply(&image, &records);
    let named = |name: &str| TopicInfo {
        name: name.into(),
        ..Default::default()
    };
    let writer = Subtopology {
        repartition_sink_topics: vec!["t".into(), "u".into()],
        ..reading("0", "wide")
    };
    let join = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: vec![named("t"), named("u")],
        copartition_groups: vec![CopartitionGroup {
            repartition_source_topics: vec![0, 1],
            ..Default::default()
        }],
        ..Default::default()
    };
    let topology = request::topology(&with_topology("a", vec![writer, join])).unwrap();
    let layout = Layout::new(&topology, &image).unwrap();
    let tasks = layout.subtopologies.values().map(|part| part.tasks);
    assert_eq!(tasks.collect::<Vec<_>>(), [6, 4]);
}

#[test]
fn a_topology_is_described_in_sorted_order() {
    let mut harness = Harness::new();
    let both = Subtopology {
        source_topics: vec!["u".into(), "t".into()],
        ..reading("0", "")
    };
    send(
        &mut harness,
        &with_topology("a", vec![reading("1", "t"), both]),
    )
    .unwrap();
    let described = describe(&harness).topology.unwrap().subtopologies.unwrap();
    assert_eq!(described[0].source_topics, ["t", "u"]);
}
