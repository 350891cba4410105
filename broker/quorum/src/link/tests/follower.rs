//! Tests the follower against valid and hostile leader responses.

use std::sync::Arc;

use bytes::Bytes;
use controller::fixtures::cluster;
use metadata::records::MetadataRecord;
use proptest::prelude::*;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_response::{
    EpochEndOffset, FetchResponse, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint,
    PartitionData, SnapshotId,
};
use protocol::messages::fetch_snapshot_response as snapshot;
use protocol::messages::metadata::feature_level_record::FeatureLevelRecord;
use protocol::types::Uuid;

use super::super::follower::{Fault, Follower, LeaderAddress, OutboundRequest, Replica, Step};
use crate::log::batches::tests::{bare, batch};
use crate::log::loader::tests::snapshot_of;

const LEADER: i32 = 7;

fn follower() -> Follower {
    Follower::new(Replica {
        cluster_id: Arc::from("c"),
        node_id: 2,
        directory_id: Uuid::from_u128(5),
    })
}

fn level(feature_level: i16) -> Bytes {
    let name = String::from("a");
    MetadataRecord::from(FeatureLevelRecord {
        name,
        feature_level,
    })
    .encode(30)
}

/// A response from the leader of epoch 3.
fn data(high_watermark: i64, records: &[Bytes]) -> PartitionData {
    PartitionData {
        high_watermark,
        current_leader: LeaderIdAndEpoch {
            leader_id: LEADER,
            leader_epoch: 3,
        },
        records: Some(records.concat().into()),
        ..PartitionData::default()
    }
}

fn answer(data: PartitionData) -> FetchResponse {
    FetchResponse {
        responses: vec![FetchableTopicResponse {
            partitions: vec![data],
            ..FetchableTopicResponse::default()
        }],
        ..FetchResponse::default()
    }
}

/// The next fetch's offset, last fetched epoch and current leader epoch.
fn asks_for(follower: &Follower) -> (i64, i32, i32) {
    let OutboundRequest::Records(request) = follower.question() else {
        panic!("{:?}", follower.question())
    };
    let asked = &request.topics[0].partitions[0];
    (
        asked.fetch_offset,
        asked.last_fetched_epoch,
        asked.current_leader_epoch,
    )
}

fn level_of(follower: &Follower) -> i16 {
    follower.loader().image().feature("a")
}

/// At offset 2, with a record of epoch 3 at 1 applied.
fn following() -> Follower {
    let mut follower = follower();
    let log = [batch(0, 1, &[level(1)]), batch(1, 3, &[level(2)])];
    let step = follower
        .process_fetch_response(answer(data(2, &log)))
        .unwrap();
    assert!(matches!(step, Step::Took { news, has_more: true } if news.len() == 2));
    follower
}

#[test]
fn the_leader_is_found_by_asking_anybody() {
    let mut follower = follower();
    assert_eq!(asks_for(&follower), (0, 0, 0));
    let mut fenced = answer(PartitionData {
        error_code: ErrorCode::FencedLeaderEpoch.code(),
        ..data(-1, &[])
    });
    fenced.node_endpoints = vec![NodeEndpoint {
        node_id: LEADER,
        host: String::from("h"),
        port: 9093,
        rack: None,
    }];
    let step = follower.process_fetch_response(fenced).unwrap();
    let expected = LeaderAddress {
        id: LEADER,
        address: Some((String::from("h"), 9093)),
    };
    assert!(matches!(step, Step::Elsewhere(Some(leader)) if leader == expected));
    assert_eq!(asks_for(&follower), (0, 0, 3));
}

#[test]
fn only_what_is_committed_is_applied_and_in_whole_batches() {
    let mut follower = follower();
    let log = [batch(0, 3, &[level(1)]), batch(1, 3, &[level(2), level(3)])];
    follower
        .process_fetch_response(answer(data(-1, &log)))
        .unwrap();
    assert_eq!((asks_for(&follower).0, level_of(&follower)), (3, 0));
    follower
        .process_fetch_response(answer(data(2, &[])))
        .unwrap();
    assert_eq!((follower.applied_offset(), level_of(&follower)), (0, 1));
    assert!(!follower.is_caught_up());
    // A lower high watermark is stale.
    for watermark in [1, -1, 3] {
        follower
            .process_fetch_response(answer(data(watermark, &[])))
            .unwrap();
    }
    assert_eq!((follower.applied_offset(), level_of(&follower)), (2, 3));
    assert!(follower.is_caught_up());
    follower
        .process_fetch_response(answer(data(9, &[])))
        .unwrap();
    assert!(!follower.is_caught_up());
}

#[test]
fn what_a_new_leader_does_not_have_is_taken_back_unless_it_was_committed() {
    let mut follower = following();
    let tail = [batch(2, 3, &[level(3)]), batch(3, 3, &[level(4)])];
    follower
        .process_fetch_response(answer(data(2, &tail)))
        .unwrap();
    assert_eq!(asks_for(&follower).0, 4);
    let diverging = |epoch, end_offset| {
        let mut data = data(2, &[]);
        data.current_leader.leader_epoch = 4;
        data.diverging_epoch = EpochEndOffset { epoch, end_offset };
        answer(data)
    };
    follower.process_fetch_response(diverging(3, 3)).unwrap();
    assert_eq!(asks_for(&follower), (3, 3, 4));
    for (epoch, end) in [(3, 1), (2, 9), (0, 0)] {
        let fault = follower
            .process_fetch_response(diverging(epoch, end))
            .unwrap_err();
        assert!(matches!(fault, Fault::Denied { applied: 1 }), "{fault}");
        assert_eq!(level_of(&follower), 2);
    }
}

#[test]
fn answers_that_break_a_rule_change_nothing() {
    let refused = |code: ErrorCode| PartitionData {
        error_code: code.code(),
        ..data(2, &[])
    };
    let led = |leader_id, leader_epoch| PartitionData {
        current_leader: LeaderIdAndEpoch {
            leader_id,
            leader_epoch,
        },
        ..data(9, &[batch(2, 3, &[level(9)])])
    };
    let mut damaged = batch(2, 3, &[level(9)]).to_vec();
    damaged[70] ^= 1;
    let old_snapshot = PartitionData {
        snapshot_id: SnapshotId {
            end_offset: 1,
            epoch: 3,
        },
        ..data(9, &[])
    };
    let wrong = [
        refused(ErrorCode::InvalidRequest),
        refused(ErrorCode::ClusterAuthorizationFailed),
        led(LEADER, 2),
        led(LEADER + 1, 3),
        data(9, &[damaged.into()]),
        data(9, &[batch(1, 3, &[level(9)])]),
        data(9, &[batch(3, 3, &[level(9)])]),
        data(9, &[batch(2, 2, &[level(9)])]),
        data(9, &[batch(2, 3, &[level(9), bare(99)])]),
        old_snapshot,
    ];
    for data in wrong {
        let mut follower = following();
        let text = format!("{data:?}");
        assert!(
            follower.process_fetch_response(answer(data)).is_err(),
            "{text}"
        );
        assert_eq!(
            (asks_for(&follower), level_of(&follower)),
            ((2, 3, 3), 2),
            "{text}"
        );
    }
    let mut follower = following();
    assert!(
        follower
            .process_fetch_response(FetchResponse::default())
            .is_err()
    );
    // A batch from an epoch later than the leader's is skipped without an error.
    let step = follower.process_fetch_response(answer(data(9, &[batch(2, 4, &[level(9)])])));
    assert!(matches!(
        step,
        Ok(Step::Took {
            has_more: false,
            ..
        })
    ));
}

/// A chunk of the snapshot whose end offset is 9.
fn part(size: usize, position: usize, bytes: Bytes) -> snapshot::FetchSnapshotResponse {
    let partition = snapshot::PartitionSnapshot {
        snapshot_id: snapshot::SnapshotId {
            end_offset: 9,
            epoch: 3,
        },
        current_leader: snapshot::LeaderIdAndEpoch {
            leader_id: LEADER,
            leader_epoch: 3,
        },
        size: i64::try_from(size).unwrap(),
        position: i64::try_from(position).unwrap(),
        unaligned_records: bytes,
        ..snapshot::PartitionSnapshot::default()
    };
    snapshot::FetchSnapshotResponse {
        topics: vec![snapshot::TopicSnapshot {
            partitions: vec![partition],
            ..snapshot::TopicSnapshot::default()
        }],
        ..snapshot::FetchSnapshotResponse::default()
    }
}

fn sent_to_snapshot() -> Follower {
    let mut follower = following();
    let mut data = data(12, &[]);
    data.snapshot_id = SnapshotId {
        end_offset: 9,
        epoch: 3,
    };
    follower.process_fetch_response(answer(data)).unwrap();
    assert!(matches!(follower.question(), OutboundRequest::Snapshot(_)));
    follower
}

#[test]
fn a_snapshot_comes_in_parts_and_then_the_log_behind_it() {
    let expected = cluster(2);
    let bytes = snapshot_of(&expected);
    let mut follower = sent_to_snapshot();
    let half = bytes.len() / 2;
    follower
        .take_snapshot(part(bytes.len(), 0, bytes.slice(..half)))
        .unwrap();
    let OutboundRequest::Snapshot(asked) = follower.question() else {
        panic!("the other half is missing")
    };
    assert_eq!(
        usize::try_from(asked.topics[0].partitions[0].position),
        Ok(half)
    );
    let step = follower.take_snapshot(part(bytes.len(), half, bytes.slice(half..)));
    assert!(matches!(step, Ok(Step::Took { news, .. }) if news.len() == 1));
    assert_eq!(follower.loader().image().brokers, expected.brokers);
    assert_eq!(asks_for(&follower), (9, 3, 3));
    assert!(!follower.is_caught_up());
}

#[test]
fn a_snapshot_that_is_not_what_was_asked_for_is_given_up() {
    let bytes = Bytes::from_static(b"records");
    let mut gone = part(7, 0, bytes.clone());
    gone.topics[0].partitions[0].error_code = ErrorCode::SnapshotNotFound.code();
    let mut other = part(7, 0, bytes.clone());
    other.topics[0].partitions[0].snapshot_id.end_offset = 8;
    let wrong = [
        gone,
        other,
        part(7, 1, bytes.clone()),
        part(6, 0, bytes.clone()),
        part(usize::MAX >> 1, 0, bytes.clone()),
        part(7, 0, Bytes::new()),
        part(7, 0, bytes), // no batches
    ];
    for response in wrong {
        let mut follower = sent_to_snapshot();
        let text = format!("{response:?}");
        assert!(follower.take_snapshot(response).is_err(), "{text}");
        assert_eq!(
            (asks_for(&follower), level_of(&follower)),
            ((2, 3, 3), 2),
            "{text}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// For any responses, the applied offset never falls and the next request is valid.
    #[test]
    fn no_sequence_of_answers_takes_back_what_is_applied(
        answers in prop::collection::vec(
            (0_i32..5, -1_i32..9, -1_i64..12, -1_i32..5, -1_i64..12, 0_i64..12, 0_i32..5), 1..12,
        ),
    ) {
        let mut follower = following();
        let mut applied = follower.applied_offset();
        for (epoch, leader, watermark, other_epoch, end, base, batch_epoch) in answers {
            let mut data = data(watermark, &[batch(base, batch_epoch, &[level(1)])]);
            data.current_leader = LeaderIdAndEpoch { leader_id: leader, leader_epoch: epoch };
            match end % 3 {
                0 => data.diverging_epoch = EpochEndOffset { epoch: other_epoch, end_offset: end },
                1 => data.snapshot_id = SnapshotId { epoch: other_epoch, end_offset: end },
                _ => {}
            }
            drop(follower.process_fetch_response(answer(data)));
            prop_assert!(follower.applied_offset() >= applied);
            applied = follower.applied_offset();
            match follower.question() {
                OutboundRequest::Records(_) => {
                    let (offset, last_epoch, epoch) = asks_for(&follower);
                    prop_assert!(offset > applied && last_epoch <= epoch);
                }
                OutboundRequest::Snapshot(_) => {
                    let nothing = part(7, 0, Bytes::from_static(b"records"));
                    prop_assert!(follower.take_snapshot(nothing).is_err());
                }
            }
        }
    }
}
