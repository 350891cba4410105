//! Tests the observer against valid and hostile leader responses.

use std::assert_matches;
use std::sync::Arc;

use bytes::Bytes;
use controller::fixtures::cluster;
use metadata::records::MetadataRecord;
use proptest::prelude::*;
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_response::{
    EpochEndOffset, LeaderIdAndEpoch, NodeEndpoint, PartitionData, SnapshotId,
};
use protocol::messages::metadata::FeatureLevelRecord;
use protocol::messages::{
    FetchResponse, FetchableTopicResponse, fetch_snapshot_response as snapshot,
};
use protocol::types::Uuid;

use super::super::observer::{
    FetchError, LeaderAddress, MetadataObserver, OutboundRequest, ReplicaIdentity, Step,
};
use crate::log::batches::tests::{batch, empty_record};
use crate::log::loader::tests::snapshot_of;

const LEADER: i32 = 7;

fn observer() -> MetadataObserver {
    MetadataObserver::new(ReplicaIdentity {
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

fn response_with(data: PartitionData) -> FetchResponse {
    FetchResponse {
        responses: vec![FetchableTopicResponse {
            partitions: vec![data],
            ..FetchableTopicResponse::default()
        }],
        ..FetchResponse::default()
    }
}

/// The next fetch's offset, last fetched epoch and current leader epoch.
fn fetch_position(observer: &MetadataObserver) -> (i64, i32, i32) {
    let OutboundRequest::Records(request) = observer.next_request() else {
        panic!("{:?}", observer.next_request())
    };
    let partition = &request.topics[0].partitions[0];
    (
        partition.fetch_offset,
        partition.last_fetched_epoch,
        partition.current_leader_epoch,
    )
}

fn level_of(observer: &MetadataObserver) -> i16 {
    observer.loader().image().feature("a")
}

/// At offset 2, with a record of epoch 3 at 1 applied.
fn caught_up_observer() -> MetadataObserver {
    let mut observer = observer();
    let log = [batch(0, 1, &[level(1)]), batch(1, 3, &[level(2)])];
    let step = observer
        .process_fetch_response(response_with(data(2, &log)))
        .unwrap();
    assert_matches!(step, Step::Fetched { updates, has_more: true } if updates.len() == 2);
    observer
}

#[test]
fn a_backlog_becomes_one_image() {
    let mut observer = caught_up_observer();
    let log: Vec<_> = (2..1_000_i16)
        .map(|offset| batch(i64::from(offset), 3, &[level(offset)]))
        .collect();
    let step = observer.process_fetch_response(response_with(data(900, &log)));
    assert_matches!(step, Ok(Step::Fetched { updates, .. }) if updates.len() == 1);
    assert_eq!((level_of(&observer), observer.applied_offset()), (899, 899));
    assert_eq!(fetch_position(&observer), (1_000, 3, 3));
}

#[test]
fn any_controller_names_the_leader() {
    let mut observer = observer();
    assert_eq!(fetch_position(&observer), (0, 0, 0));
    let mut fenced = response_with(PartitionData {
        error_code: ErrorCode::FencedLeaderEpoch.code(),
        ..data(-1, &[])
    });
    fenced.node_endpoints = vec![NodeEndpoint {
        node_id: LEADER,
        host: String::from("h"),
        port: 9093,
        rack: None,
    }];
    let step = observer.process_fetch_response(fenced).unwrap();
    let expected = LeaderAddress {
        id: LEADER,
        address: Some((String::from("h"), 9093)),
    };
    assert_matches!(step, Step::NotLeader(Some(leader)) if leader == expected);
    assert_eq!(fetch_position(&observer), (0, 0, 3));
}

#[test]
fn only_fully_committed_batches_are_applied() {
    let mut observer = observer();
    let log = [batch(0, 3, &[level(1)]), batch(1, 3, &[level(2), level(3)])];
    observer
        .process_fetch_response(response_with(data(-1, &log)))
        .unwrap();
    assert_eq!((fetch_position(&observer).0, level_of(&observer)), (3, 0));
    observer
        .process_fetch_response(response_with(data(2, &[])))
        .unwrap();
    assert_eq!((observer.applied_offset(), level_of(&observer)), (0, 1));
    assert!(!observer.is_caught_up());
    // A lower high watermark is stale.
    for watermark in [1, -1, 3] {
        observer
            .process_fetch_response(response_with(data(watermark, &[])))
            .unwrap();
    }
    assert_eq!((observer.applied_offset(), level_of(&observer)), (2, 3));
    assert!(observer.is_caught_up());
    observer
        .process_fetch_response(response_with(data(9, &[])))
        .unwrap();
    assert!(!observer.is_caught_up());
}

#[test]
fn diverging_records_are_truncated_unless_committed() {
    let mut observer = caught_up_observer();
    let tail = [batch(2, 3, &[level(3)]), batch(3, 3, &[level(4)])];
    observer
        .process_fetch_response(response_with(data(2, &tail)))
        .unwrap();
    assert_eq!(fetch_position(&observer).0, 4);
    let diverging = |epoch, end_offset| {
        let mut data = data(2, &[]);
        data.current_leader.leader_epoch = 4;
        data.diverging_epoch = EpochEndOffset { epoch, end_offset };
        response_with(data)
    };
    observer.process_fetch_response(diverging(3, 3)).unwrap();
    assert_eq!(fetch_position(&observer), (3, 3, 4));
    for (epoch, end) in [(3, 1), (2, 9), (0, 0)] {
        let cause = observer
            .process_fetch_response(diverging(epoch, end))
            .unwrap_err();
        assert_matches!(cause, FetchError::CommittedRecordsMissing { applied: 1 });
        assert_eq!(level_of(&observer), 2);
    }
}

#[test]
fn invalid_responses_change_nothing() {
    let rejected = |code: ErrorCode| PartitionData {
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
    let mut corrupt = batch(2, 3, &[level(9)]).to_vec();
    corrupt[70] ^= 1;
    let old_snapshot = PartitionData {
        snapshot_id: SnapshotId {
            end_offset: 1,
            epoch: 3,
        },
        ..data(9, &[])
    };
    let wrong = [
        rejected(ErrorCode::InvalidRequest),
        rejected(ErrorCode::ClusterAuthorizationFailed),
        led(LEADER, 2),
        led(LEADER + 1, 3),
        data(9, &[corrupt.into()]),
        data(9, &[batch(1, 3, &[level(9)])]),
        data(9, &[batch(3, 3, &[level(9)])]),
        data(9, &[batch(2, 2, &[level(9)])]),
        data(9, &[batch(2, 3, &[level(9), empty_record(99)])]),
        old_snapshot,
    ];
    for data in wrong {
        let mut observer = caught_up_observer();
        let text = format!("{data:?}");
        assert!(
            observer
                .process_fetch_response(response_with(data))
                .is_err(),
            "{text}"
        );
        assert_eq!(
            (fetch_position(&observer), level_of(&observer)),
            ((2, 3, 3), 2),
            "{text}"
        );
    }
    let mut observer = caught_up_observer();
    assert!(
        observer
            .process_fetch_response(FetchResponse::default())
            .is_err()
    );
    // A batch from an epoch later than the leader's is skipped without an error.
    let step = observer.process_fetch_response(response_with(data(9, &[batch(2, 4, &[level(9)])])));
    assert_matches!(
        step,
        Ok(Step::Fetched {
            has_more: false,
            ..
        })
    );
}

/// A chunk of the snapshot whose end offset is 9.
fn chunk(size: usize, position: usize, bytes: Bytes) -> snapshot::FetchSnapshotResponse {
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

fn sent_to_snapshot() -> MetadataObserver {
    let mut observer = caught_up_observer();
    let mut data = data(12, &[]);
    data.snapshot_id = SnapshotId {
        end_offset: 9,
        epoch: 3,
    };
    observer
        .process_fetch_response(response_with(data))
        .unwrap();
    assert_matches!(observer.next_request(), OutboundRequest::Snapshot(_));
    observer
}

#[test]
fn a_snapshot_is_fetched_in_chunks_before_the_log() {
    let expected = cluster(2);
    let bytes = snapshot_of(&expected);
    let mut observer = sent_to_snapshot();
    let half = bytes.len() / 2;
    observer
        .process_snapshot_response(chunk(bytes.len(), 0, bytes.slice(..half)))
        .unwrap();
    let OutboundRequest::Snapshot(partition) = observer.next_request() else {
        panic!("the other half is missing")
    };
    assert_eq!(
        usize::try_from(partition.topics[0].partitions[0].position),
        Ok(half)
    );
    let step = observer.process_snapshot_response(chunk(bytes.len(), half, bytes.slice(half..)));
    assert_matches!(step, Ok(Step::Fetched { updates, .. }) if updates.len() == 1);
    assert_eq!(observer.loader().image().brokers, expected.brokers);
    assert_eq!(fetch_position(&observer), (9, 3, 3));
    assert!(!observer.is_caught_up());
}

#[test]
fn an_unexpected_chunk_aborts_the_download() {
    let bytes = Bytes::from_static(b"records");
    let mut gone = chunk(7, 0, bytes.clone());
    gone.topics[0].partitions[0].error_code = ErrorCode::SnapshotNotFound.code();
    let mut other = chunk(7, 0, bytes.clone());
    other.topics[0].partitions[0].snapshot_id.end_offset = 8;
    let wrong = [
        gone,
        other,
        chunk(7, 1, bytes.clone()),
        chunk(6, 0, bytes.clone()),
        chunk(usize::MAX >> 1, 0, bytes.clone()),
        chunk(7, 0, Bytes::new()),
        chunk(7, 0, bytes), // no batches
    ];
    for response in wrong {
        let mut observer = sent_to_snapshot();
        let text = format!("{response:?}");
        assert!(
            observer.process_snapshot_response(response).is_err(),
            "{text}"
        );
        assert_eq!(
            (fetch_position(&observer), level_of(&observer)),
            ((2, 3, 3), 2),
            "{text}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// For any responses, the applied offset never falls and the next request is valid.
    #[test]
    fn no_sequence_of_responses_lowers_the_applied_offset(
        responses in prop::collection::vec(
            (0_i32..5, -1_i32..9, -1_i64..12, -1_i32..5, -1_i64..12, 0_i64..12, 0_i32..5), 1..12,
        ),
    ) {
        let mut observer = caught_up_observer();
        let mut applied = observer.applied_offset();
        for (epoch, leader, watermark, other_epoch, end, base, batch_epoch) in responses {
            let mut data = data(watermark, &[batch(base, batch_epoch, &[level(1)])]);
            data.current_leader = LeaderIdAndEpoch { leader_id: leader, leader_epoch: epoch };
            match end % 3 {
                0 => data.diverging_epoch = EpochEndOffset { epoch: other_epoch, end_offset: end },
                1 => data.snapshot_id = SnapshotId { epoch: other_epoch, end_offset: end },
                _ => {}
            }
            drop(observer.process_fetch_response(response_with(data)));
            prop_assert!(observer.applied_offset() >= applied);
            applied = observer.applied_offset();
            match observer.next_request() {
                OutboundRequest::Records(_) => {
                    let (offset, last_epoch, epoch) = fetch_position(&observer);
                    prop_assert!(offset > applied && last_epoch <= epoch);
                }
                OutboundRequest::Snapshot(_) => {
                    let nothing = chunk(7, 0, Bytes::from_static(b"records"));
                    prop_assert!(observer.process_snapshot_response(nothing).is_err());
                }
            }
        }
    }
}
