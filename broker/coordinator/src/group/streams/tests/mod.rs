//! Streams groups: topologies, assignments, and tasks that move.

mod corner_cases;
mod settings;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::error_code::ErrorCode;
use protocol::messages::streams_group_describe_response::DescribedGroup;
use protocol::messages::streams_group_heartbeat_request::{
    Subtopology, TaskIds, TopicInfo, Topology,
};
use protocol::messages::{
    CopartitionGroup, StreamsGroupHeartbeatRequest as Request,
    StreamsGroupHeartbeatResponse as Response,
};

use super::assignor::{Candidate, assign};
use super::layout::{Layout, SubtopologyLayout};
use super::tasks::{Role, Tasks};
use super::{StreamsGroup, request};
use crate::group::common::client::ClientInfo;
use crate::group::harness::{GROUP, Harness, joining};

fn reading(id: &str, topic: &str) -> Subtopology {
    Subtopology {
        subtopology_id: id.into(),
        source_topics: vec![topic.into()],
        ..Default::default()
    }
}

/// Returns the epoch, and the active tasks if the response has any.
fn send_heartbeat(
    harness: &mut Harness,
    member: &str,
    member_epoch: i32,
    owned: &[i32],
) -> Result<(i32, Vec<i32>), ErrorCode> {
    send(harness, &heartbeat(member, member_epoch, owned))
}

fn heartbeat(member: &str, member_epoch: i32, owned: &[i32]) -> Request {
    Request {
        member_id: member.into(),
        member_epoch,
        process_id: Some(member.into()),
        rebalance_timeout_ms: 10_000,
        topology: (member_epoch == 0).then(|| Topology {
            epoch: 0,
            subtopologies: vec![reading("0", "t")],
        }),
        active_tasks: Some(vec![TaskIds {
            subtopology_id: "0".into(),
            partitions: owned.to_vec(),
        }]),
        standby_tasks: Some(Vec::new()),
        ..Default::default()
    }
}

/// A join with another topology than the usual one.
fn with_topology(member: &str, subtopologies: Vec<Subtopology>) -> Request {
    Request {
        topology: Some(Topology {
            epoch: 0,
            subtopologies,
        }),
        ..heartbeat(member, 0, &[])
    }
}

fn respond(harness: &mut Harness, request: &Request) -> Result<Response, ErrorCode> {
    let (response, _) = harness.run_operation(|group: &mut StreamsGroup, context| {
        group.heartbeat(context, request, &ClientInfo::default())
    })?;
    Ok(response)
}

fn describe(harness: &Harness) -> DescribedGroup {
    let group = harness.groups.find::<StreamsGroup>(GROUP).unwrap();
    group.describe(&harness.image)
}

fn send(harness: &mut Harness, request: &Request) -> Result<(i32, Vec<i32>), ErrorCode> {
    let response = respond(harness, request)?;
    Ok((
        response.member_epoch,
        response
            .active_tasks
            .into_iter()
            .flatten()
            .flat_map(|ids| ids.partitions)
            .collect(),
    ))
}

/// `a` has been told to give two of its four tasks to `b`.
fn moving() -> Harness {
    let mut harness = Harness::new();
    assert_eq!(send_heartbeat(&mut harness, "a", 0, &[]), Ok((1, vec![])));
    harness.advance(Duration::from_secs(3));
    assert_eq!(
        send_heartbeat(&mut harness, "a", 1, &[]),
        Ok((2, vec![0, 1, 2, 3]))
    );
    harness.advance(Duration::from_secs(1));
    assert_eq!(send_heartbeat(&mut harness, "b", 0, &[]), Ok((3, vec![])));
    assert_eq!(
        send_heartbeat(&mut harness, "a", 2, &[0, 1, 2, 3]),
        Ok((2, vec![0, 1]))
    );
    harness.restart();
    harness
}

#[test]
fn a_task_moves_once_revoked_and_its_old_owner_cannot_commit() {
    let mut harness = moving();
    assert_eq!(send_heartbeat(&mut harness, "b", 3, &[]), Ok((3, vec![])));
    assert_eq!(
        send_heartbeat(&mut harness, "a", 2, &[0, 1]),
        Ok((3, vec![]))
    );
    assert_eq!(
        send_heartbeat(&mut harness, "b", 3, &[]),
        Ok((3, vec![2, 3]))
    );
    assert_eq!(
        harness.commit("a", 2, &[("t", 1, 5)]),
        Ok(vec![ErrorCode::None])
    );
    assert_eq!(
        harness.commit("a", 2, &[("t", 2, 5)]),
        Err(ErrorCode::StaleMemberEpoch)
    );
}

#[test]
fn a_member_that_keeps_a_task_too_long_is_fenced() {
    let mut harness = moving();
    harness.advance(Duration::from_secs(11));
    assert_eq!(
        send_heartbeat(&mut harness, "a", 2, &[0, 1]),
        Err(ErrorCode::UnknownMemberId)
    );
    assert_eq!(
        send_heartbeat(&mut harness, "b", 3, &[]),
        Ok((4, vec![0, 1, 2, 3]))
    );
}

/// A heartbeat of the one instance of a static member.
fn send_static(
    harness: &mut Harness,
    member: &str,
    member_epoch: i32,
) -> Result<(i32, Vec<i32>), ErrorCode> {
    let request = Request {
        instance_id: Some("instance".into()),
        process_id: Some("process".into()),
        ..heartbeat(member, member_epoch, &[])
    };
    send(harness, &request)
}

#[test]
fn a_static_member_that_restarts_keeps_its_tasks_without_a_rebalance() {
    let mut harness = Harness::new();
    assert_eq!(send_static(&mut harness, "a", 0), Ok((1, vec![])));
    harness.advance(Duration::from_secs(3));
    assert_eq!(send_static(&mut harness, "a", 1), Ok((2, vec![0, 1, 2, 3])));
    assert_eq!(
        send_static(&mut harness, "b", 0),
        Err(ErrorCode::UnreleasedInstanceId)
    );
    assert_eq!(send_static(&mut harness, "a", -2), Ok((-2, vec![])));
    assert_eq!(
        send_static(&mut harness, "a", 1),
        Err(ErrorCode::FencedMemberEpoch)
    );
    harness.restart();
    assert_eq!(send_static(&mut harness, "b", 0), Ok((2, vec![0, 1, 2, 3])));
    assert_eq!(
        send_static(&mut harness, "a", 2),
        Err(ErrorCode::FencedInstanceId)
    );
    harness.restart();
    assert_eq!(
        harness.commit("b", 2, &[("t", 1, 5)]),
        Ok(vec![ErrorCode::None])
    );
}

#[test]
fn a_static_member_that_does_not_return_is_removed_when_its_session_expires() {
    let mut harness = Harness::new();
    send_static(&mut harness, "a", 0).unwrap();
    send_static(&mut harness, "a", -2).unwrap();
    harness.advance(Duration::from_secs(46));
    let described = describe(&harness);
    assert_eq!(described.group_state, "Empty");
    assert_eq!(described.assignment_epoch, described.group_epoch);
}

#[test]
fn offsets_stay_when_an_application_changes_its_protocol() {
    let mut harness = Harness::new();
    harness.commit("", -1, &[("t", 0, 7)]).unwrap();
    send_heartbeat(&mut harness, "a", 0, &[]).unwrap();
    let rejected = harness.join(joining());
    assert_eq!(
        harness.joined(rejected).error_code,
        ErrorCode::InconsistentGroupProtocol.code()
    );
    send_heartbeat(&mut harness, "a", -1, &[]).unwrap();
    harness.stable(vec![joining()]);
    harness.restart();
    assert_eq!(
        send_heartbeat(&mut harness, "a", 0, &[]),
        Err(ErrorCode::GroupIdNotFound)
    );
    assert_eq!(harness.groups.offset_count(GROUP, 9), 1);
}

#[test]
fn internal_topics_follow_their_sources() {
    let named = |name: &str, partitions| {
        vec![TopicInfo {
            name: name.into(),
            partitions,
            ..Default::default()
        }]
    };
    let layout = |source, partitions, index| {
        let first = Subtopology {
            repartition_sink_topics: vec!["r".into()],
            ..reading("0", source)
        };
        let joined = CopartitionGroup {
            source_topics: vec![index],
            repartition_source_topics: vec![0],
            ..Default::default()
        };
        let second = Subtopology {
            repartition_source_topics: named("r", partitions),
            state_changelog_topics: named("c", 0),
            copartition_groups: vec![joined],
            ..reading("1", "u")
        };
        let sent = Request {
            topology: Some(Topology {
                epoch: 0,
                subtopologies: vec![second, first],
            }),
            ..Default::default()
        };
        let layout = Layout::new(&request::topology(&sent).unwrap(), &Harness::new().image)
            .map_err(|error| error.code)?;
        Ok((
            layout.not_ready.unwrap().status_code,
            layout
                .to_create
                .iter()
                .map(|topic| topic.num_partitions)
                .collect(),
        ))
    };
    assert_eq!(layout("t", 0, 0), Ok((3, vec![4, 4])));
    assert_eq!(layout("t", 5, 0), Ok((2, vec![])));
    assert_eq!(layout("missing", 0, 0), Ok((1, vec![])));
    assert_eq!(layout("t", -1, 0), Err(ErrorCode::StreamsInvalidTopology));
    assert_eq!(layout("t", 0, -1), Err(ErrorCode::StreamsInvalidTopology));
}

#[test]
fn assignments_are_even_and_sticky_and_keep_copies_apart() {
    let active = |tasks: &Tasks| {
        tasks
            .keys()
            .filter(|key| key.0 == Role::Active)
            .cloned()
            .collect::<BTreeSet<_>>()
    };
    for tasks in 1..15 {
        let parts = BTreeMap::from([
            (
                "0".into(),
                SubtopologyLayout {
                    tasks,
                    has_state: true,
                },
            ),
            (
                "1".into(),
                SubtopologyLayout {
                    tasks: 3,
                    has_state: false,
                },
            ),
        ]);
        let (mut assigned, stateful) = (Vec::new(), usize::try_from(tasks).unwrap());
        for members in 1..12 {
            assigned.push(Tasks::new());
            let candidates: Vec<_> = assigned
                .into_iter()
                .zip(["p", "q", "r"].into_iter().cycle())
                .map(|(before, process)| Candidate { process, before })
                .collect();
            assigned = assign(&candidates, &parts, 2);
            let copies = candidates
                .iter()
                .zip(&assigned)
                .flat_map(|(member, tasks)| tasks.keys().map(|key| (member.process, &key.1)));
            assert_eq!(
                copies.collect::<BTreeSet<_>>().len(),
                stateful * members.min(3) + 3
            );
            assert_eq!(assigned.iter().flat_map(active).count(), stateful + 3);
            assert!(
                assigned
                    .iter()
                    .all(|tasks| active(tasks).len() - (stateful + 3) / members <= 1)
            );
            assert!(
                candidates
                    .iter()
                    .zip(&assigned)
                    .take(members - 1)
                    .all(|(member, now)| active(now).is_subset(&active(&member.before)))
            );
        }
    }
}
