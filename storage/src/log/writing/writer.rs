//! The in-memory part of an append: builds the final header, rolls the segment and copies the batch
//! into the tail. Does no I/O; the commit gathers the bytes later.

use protocol::records::{
    BATCH_HEADER_BYTES, BatchHeader, NO_TIMESTAMP, TimestampRewrite, TimestampType, ValidBatch,
};

use crate::log::config::LogConfig;
use crate::log::indexes::index::BatchLocation;
use crate::log::producer_state::snapshot::RecoveryPoint;
use crate::log::segment::{Segment, Stage};
use crate::log::state::State;
use crate::log::writing::roll::{Arrival, SegmentAge, must_roll};
use runtime::extent::ExtentPool;

/// Builds the header that a batch is stored with.
pub(crate) fn assign_offsets(
    batch: &[u8],
    header: &BatchHeader,
    state: &State,
    leader_epoch: i32,
    rewrite: Option<TimestampRewrite>,
) -> BatchHeader {
    let mut stored_header = BatchHeader {
        base_offset: state.end_offset,
        partition_leader_epoch: leader_epoch,
        ..*header
    };
    if let Some(rewrite) = rewrite {
        let payload = &batch[BATCH_HEADER_BYTES..];
        stored_header.set_max_timestamp(rewrite.timestamp_type, rewrite.max_timestamp, payload);
    }
    stored_header
}

/// The header of a batch that the broker made itself.
pub(crate) fn header_of(batch: &[u8]) -> BatchHeader {
    let Ok(header) = BatchHeader::parse(batch) else {
        panic!("a batch of our own has a header");
    };
    header
}

/// The broker's time, when the records are to carry it.
pub(crate) fn log_append_time(config: &LogConfig, now_ms: i64) -> Option<i64> {
    (config.timestamp_type == TimestampType::LogAppendTime).then_some(now_ms)
}

/// How to rewrite the batch's timestamps: to the broker's time for `LogAppendTime`, otherwise as
/// validation determined.
pub(crate) fn rewrite_of(
    batch: &ValidBatch,
    config: &LogConfig,
    now_ms: i64,
) -> Option<TimestampRewrite> {
    match log_append_time(config, now_ms) {
        Some(max_timestamp) => Some(TimestampRewrite {
            timestamp_type: TimestampType::LogAppendTime,
            max_timestamp,
        }),
        None => batch.rewrite,
    }
}

/// The broker's time that the stored batch carries; -1 when it keeps the producer's.
pub(crate) fn log_append_time_of(rewrite: Option<TimestampRewrite>) -> i64 {
    rewrite
        .filter(|rewrite| rewrite.timestamp_type == TimestampType::LogAppendTime)
        .map_or(-1, |rewrite| rewrite.max_timestamp)
}

/// Rolls a new segment if the batch must not go into the active one. Returns whether it did.
pub(crate) fn roll_if_due(
    state: &mut State,
    stored_header: &BatchHeader,
    config: &LogConfig,
    now_ms: i64,
) -> bool {
    let arrival = Arrival {
        bytes: stored_header.size_bytes() as u64,
        last_offset: stored_header.last_offset(),
        max_timestamp: stored_header.max_timestamp,
        now_ms,
    };
    let active = state.active();
    let age = SegmentAge {
        base_offset: active.base_offset,
        bytes: active.appended,
        index_bytes: active.index.bytes(),
        first_timestamp: active.first_timestamp,
        created_ms: active.created_ms,
    };
    if !must_roll(&age, &arrival, config) {
        return false;
    }
    roll(state, stored_header.base_offset, now_ms);
    true
}

/// Completes the active segment and begins a new one.
#[cold]
pub(crate) fn roll(state: &mut State, base_offset: i64, now_ms: i64) {
    let snapshot = state
        .encode_snapshot(&RecoveryPoint::at_roll(base_offset))
        .into();
    let active = state.active();
    let writer = active.writer().cloned();
    active.stage = Stage::Closing { writer, snapshot };
    state.segments.push_back(Segment::new(base_offset, now_ms));
}

/// Copies the batch into the active segment and moves the end; returns the memory taken.
pub(crate) fn write(
    state: &mut State,
    pool: &ExtentPool,
    stored_header: &BatchHeader,
    batch: &[u8],
    config: &LogConfig,
) -> usize {
    let segment = state.active();
    if segment.appended == 0 {
        let timestamp = stored_header.max_timestamp;
        segment.first_timestamp = (timestamp != NO_TIMESTAMP).then_some(timestamp);
    }
    let offset_delta = (stored_header.base_offset - segment.base_offset).unsigned_abs();
    let location = BatchLocation {
        offset_delta,
        position: segment.appended,
        bytes: batch.len() as u64,
        max_timestamp: stored_header.max_timestamp,
    };
    let (header, records) = (stored_header.to_bytes(), &batch[BATCH_HEADER_BYTES..]);
    let taken = segment
        .tail
        .append_batch(pool, segment.appended, &header, records);
    segment.appended += batch.len() as u64;
    segment.index.note(location, config.index_interval_bytes);
    state.end_offset = stored_header.next_offset();
    if state.epochs.assign(
        stored_header.partition_leader_epoch,
        stored_header.base_offset,
    ) {
        state.epochs_saved = false;
    }
    taken
}

#[cfg(test)]
mod tests {
    use protocol::records::{BatchBuilder, BatchOptions, check_crc};

    use super::*;

    /// One batch as it is stored, its checksum checked.
    fn stored(config: &LogConfig, rewrite: Option<TimestampRewrite>) -> BatchHeader {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        builder.append(1_000, None, Some(b"value"), &[]);
        let batch = builder.build();
        let header = BatchHeader::parse(&batch).unwrap();
        let mut state = State::new(Segment::new(40, 0));
        state.end_offset = 42;
        let rewrite = rewrite_of(&ValidBatch { header, rewrite }, config, 7_777);
        let stored_header = assign_offsets(&batch, &header, &state, 3, rewrite);
        let bytes = [&stored_header.to_bytes()[..], &batch[BATCH_HEADER_BYTES..]].concat();
        check_crc(&bytes, &BatchHeader::parse(&bytes).unwrap()).unwrap();
        assert_eq!(
            (
                stored_header.base_offset,
                stored_header.partition_leader_epoch
            ),
            (42, 3)
        );
        stored_header
    }

    #[test]
    fn log_append_time_is_stored_with_a_valid_checksum() {
        let config = LogConfig {
            timestamp_type: TimestampType::LogAppendTime,
            ..LogConfig::default()
        };
        let stored_header = stored(&config, None);
        assert_eq!(
            (stored_header.max_timestamp, stored_header.timestamp_type()),
            (7_777, TimestampType::LogAppendTime)
        );
    }

    #[test]
    fn a_corrected_max_timestamp_is_stored_with_a_valid_checksum() {
        let corrected = TimestampRewrite {
            timestamp_type: TimestampType::CreateTime,
            max_timestamp: 1_234,
        };
        let stored_header = stored(&LogConfig::default(), Some(corrected));
        assert_eq!(
            (stored_header.max_timestamp, stored_header.timestamp_type()),
            (1_234, TimestampType::CreateTime)
        );
        assert_eq!(log_append_time_of(Some(corrected)), -1);
    }
}
