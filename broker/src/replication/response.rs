//! What a leader's fetch response for one partition requires of the follower. Pure.

use protocol::error_code::ErrorCode;
use protocol::messages::fetch_response::PartitionData;
use protocol::records::{BatchIter, starts_with_message};

use super::plan::Position;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FetchAction {
    /// Append the records, if there are any.
    Append,
    /// The logs diverge: the leader's `epoch` ended at `end_offset`.
    Truncate {
        epoch: i32,
        end_offset: i64,
    },
    /// The fetch offset is outside the leader's log.
    OutOfRange,
    /// The leader has the next records in the remote tier only.
    Tiered,
    /// One of the two brokers has not seen the latest metadata yet.
    RetrySoon,
    BackOff,
}

pub(super) fn classify(data: &PartitionData) -> FetchAction {
    match ErrorCode::from_code(data.error_code) {
        Some(ErrorCode::None) if data.diverging_epoch.end_offset >= 0 => FetchAction::Truncate {
            epoch: data.diverging_epoch.epoch,
            end_offset: data.diverging_epoch.end_offset,
        },
        Some(ErrorCode::None) => FetchAction::Append,
        Some(ErrorCode::OffsetOutOfRange) => FetchAction::OutOfRange,
        Some(ErrorCode::OffsetMovedToTieredStorage) => FetchAction::Tiered,
        Some(
            ErrorCode::NotLeaderOrFollower
            | ErrorCode::FencedLeaderEpoch
            | ErrorCode::UnknownLeaderEpoch
            | ErrorCode::UnknownTopicId
            | ErrorCode::UnknownTopicOrPartition,
        ) => FetchAction::RetrySoon,
        Some(_) | None => FetchAction::BackOff,
    }
}

/// Whether the follower must send the leader other requests before it can apply the response.
pub(super) fn needs_lookup(data: &PartitionData) -> bool {
    matches!(
        classify(data),
        FetchAction::OutOfRange | FetchAction::Tiered
    ) || data.records.as_deref().is_some_and(starts_with_message)
}

/// Whether records that are to continue an earlier response do not begin at the log end offset. Only a read from the fetch
/// offset proves that the leader has no records in between.
pub(super) fn skips_offsets(data: &PartitionData, end_offset: i64) -> bool {
    let base_offset = data.records.as_deref().and_then(<[u8]>::first_chunk);
    data.is_continued && base_offset != Some(&end_offset.to_be_bytes())
}

/// Where a follower truncates its log when the leader's `epoch` ended at `end_offset`. `own` is the follower's largest epoch
/// that is not above it, and where that ended.
pub(super) fn truncation_offset(
    own: Option<(i32, i64)>,
    epoch: i32,
    end_offset: i64,
    log_end: i64,
) -> i64 {
    let common_end = match own {
        // the next fetch checks that epoch: it may have ended earlier on the leader
        Some((own_epoch, own_end)) if own_epoch != epoch => own_end,
        Some((_, own_end)) => own_end.min(end_offset),
        None => end_offset,
    };
    common_end.min(log_end)
}

/// Whether a follower that truncates to `offset` would keep only records that the leader has deleted. The leader has dropped
/// their epochs too, so it cannot tell where the logs diverge: the follower restarts at the leader's log start offset instead.
pub(super) fn keeps_only_deleted(offset: i64, own_start: i64, leader: &PartitionData) -> bool {
    let leader_start = leader.log_start_offset;
    offset <= leader_start && own_start < leader_start && leader_start <= leader.high_watermark
}

/// Whether a follower's uncommitted records of an earlier epoch end at the leader's log start offset. The leader reports no
/// divergence for them, as it has dropped their epochs, so the follower must not let its high watermark pass them.
pub(super) fn has_unverified_end(
    own: Position,
    own_high_watermark: i64,
    leader: &PartitionData,
) -> bool {
    own_high_watermark < own.end_offset
        && own.last_epoch < own.leader_epoch
        && keeps_only_deleted(own.end_offset, own.start_offset, leader)
}

/// Transaction markers may use the disk's reserve, as they do on the leader.
pub(super) fn has_only_markers(records: &[u8]) -> bool {
    let mut batches = BatchIter::new(records);
    batches.all(|(_, header, _)| header.is_control()) && batches.position() == records.len()
}

/// Whether a leader may have sent its offsets with this error code, because it has failed only to read the records.
pub(crate) fn is_failed_read(error_code: i16) -> bool {
    matches!(
        ErrorCode::from_code(error_code),
        Some(ErrorCode::CorruptMessage | ErrorCode::KafkaStorageError)
    )
}

/// Whether a leader that cannot read its log has still shown that more of the follower's records are committed. It checks
/// for divergence before it reads, and can repair its segment only from records that the follower knows to be committed.
pub(super) fn commits_despite_error(
    own: Position,
    own_high_watermark: i64,
    leader: &PartitionData,
) -> bool {
    is_failed_read(leader.error_code)
        && own_high_watermark < own.end_offset.min(leader.high_watermark)
}

/// The offset before which a follower deletes its records because the leader has. A leader deletes only committed records, so
/// a log start offset above its own high watermark is wrong, and nothing is deleted for it.
pub(super) fn deleted_before(
    leader_start: i64,
    leader_high_watermark: i64,
    own_high_watermark: i64,
) -> Option<i64> {
    (leader_start <= leader_high_watermark).then_some(leader_start.min(own_high_watermark))
}

#[cfg(test)]
mod tests {
    use protocol::messages::fetch_response::EpochEndOffset;

    use super::*;

    #[test]
    fn a_response_is_classified_by_its_error_and_diverging_epoch() {
        let data = |error: ErrorCode, end_offset| PartitionData {
            error_code: error.code(),
            diverging_epoch: EpochEndOffset {
                epoch: 4,
                end_offset,
            },
            ..Default::default()
        };
        assert_eq!(classify(&data(ErrorCode::None, -1)), FetchAction::Append);
        let truncate = FetchAction::Truncate {
            epoch: 4,
            end_offset: 0,
        };
        assert_eq!(classify(&data(ErrorCode::None, 0)), truncate);
        for (error, action) in [
            (ErrorCode::OffsetOutOfRange, FetchAction::OutOfRange),
            (ErrorCode::FencedLeaderEpoch, FetchAction::RetrySoon),
            (ErrorCode::UnknownLeaderEpoch, FetchAction::RetrySoon),
            (ErrorCode::NotLeaderOrFollower, FetchAction::RetrySoon),
            (ErrorCode::KafkaStorageError, FetchAction::BackOff),
        ] {
            assert_eq!(classify(&data(error, -1)), action);
        }
    }

    #[test]
    fn a_log_is_truncated_where_both_still_agree() {
        // the leader's epoch 4 ended at 20, ours at 25 or at 15
        assert_eq!(truncation_offset(Some((4, 25)), 4, 20, 30), 20);
        assert_eq!(truncation_offset(Some((4, 15)), 4, 20, 30), 15);
        // no epoch 4 here: back to the end of the one before
        assert_eq!(truncation_offset(Some((2, 12)), 4, 20, 30), 12);
        assert_eq!(truncation_offset(None, 4, 20, 30), 20);
        assert_eq!(truncation_offset(None, 4, 20, 10), 10);
    }

    #[test]
    fn a_diverging_log_keeps_nothing_that_the_leader_cannot_verify() {
        let leader = |log_start_offset, high_watermark| PartitionData {
            log_start_offset,
            high_watermark,
            ..Default::default()
        };
        assert!(keeps_only_deleted(52, 41, &leader(52, 60)));
        assert!(!keeps_only_deleted(53, 41, &leader(52, 60)));
        assert!(!keeps_only_deleted(52, 52, &leader(52, 60)));
        assert!(!keeps_only_deleted(52, 41, &leader(52, 51)));
        assert!(!keeps_only_deleted(0, 0, &leader(-1, -1)));
    }

    #[test]
    fn uncommitted_records_that_the_leader_cannot_compare_are_unverified() {
        let leader = |log_start_offset| PartitionData {
            log_start_offset,
            high_watermark: 40,
            ..PartitionData::default()
        };
        let own = |last_epoch| Position {
            leader_epoch: 4,
            end_offset: 35,
            last_epoch,
            start_offset: 28,
        };
        assert!(has_unverified_end(own(0), 32, &leader(35)));
        assert!(!has_unverified_end(own(0), 35, &leader(35)));
        assert!(!has_unverified_end(own(0), 32, &leader(34)));
        assert!(!has_unverified_end(own(4), 32, &leader(35)));
    }

    #[test]
    fn a_failed_read_commits_only_with_the_leaders_high_watermark() {
        let own = Position {
            leader_epoch: 4,
            end_offset: 35,
            last_epoch: 4,
            start_offset: 0,
        };
        let commits = |error: ErrorCode, high_watermark| {
            let leader = PartitionData {
                error_code: error.code(),
                high_watermark,
                ..PartitionData::default()
            };
            commits_despite_error(own, 20, &leader)
        };
        for error in [ErrorCode::CorruptMessage, ErrorCode::KafkaStorageError] {
            assert!(commits(error, 30) && commits(error, 40));
            assert!(!commits(error, 20) && !commits(error, -1));
        }
        assert!(!commits(ErrorCode::FencedLeaderEpoch, 30));
    }

    #[test]
    fn only_records_that_are_committed_on_both_sides_are_deleted() {
        assert_eq!(deleted_before(17, 100, 100), Some(17));
        assert_eq!(deleted_before(100, 100, 60), Some(60));
        assert_eq!(deleted_before(101, 100, 100), None);
        assert_eq!(deleted_before(17, -1, 100), None);
    }
}
