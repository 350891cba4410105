//! Formats the records of `__remote_log_metadata` like the `toString` of Kafka's classes. Pure.

use admin::text::join;

use super::value::Value;

/// By the state id in a record.
const STATES: [&str; 4] = [
    "COPY_SEGMENT_STARTED",
    "COPY_SEGMENT_FINISHED",
    "DELETE_SEGMENT_STARTED",
    "DELETE_SEGMENT_FINISHED",
];

pub(super) fn segment(record: &Value) -> String {
    let epochs = if let Value::Array(entries) = record.field("segment_leader_epochs") {
        &entries[..]
    } else {
        &[]
    };
    let epochs = epochs
        .iter()
        .map(|entry| format!("{}={}", entry.field("leader_epoch"), entry.field("offset")));
    format!(
        "RemoteLogSegmentMetadata{{remoteLogSegmentId={}, startOffset={}, endOffset={}, brokerId={}, \
         maxTimestampMs={}, eventTimestampMs={}, segmentLeaderEpochs={{{}}}, segmentSizeInBytes={}, \
         customMetadata={}, state={}, txnIdxEmpty={}}}",
        segment_id(record),
        record.field("start_offset"),
        record.field("end_offset"),
        record.field("broker_id"),
        record.field("max_timestamp_ms"),
        record.field("event_timestamp_ms"),
        join(epochs, ", "),
        record.field("segment_size_in_bytes"),
        custom_metadata(record),
        state(record),
        *record.field("txn_index_empty") == Value::Bool(true),
    )
}

pub(super) fn update(record: &Value) -> String {
    format!(
        "RemoteLogSegmentMetadataUpdate{{remoteLogSegmentId={}, customMetadata={}, state={}, \
         eventTimestampMs={}, brokerId={}}}",
        segment_id(record),
        custom_metadata(record),
        state(record),
        record.field("event_timestamp_ms"),
        record.field("broker_id"),
    )
}

fn segment_id(record: &Value) -> String {
    let segment = record.field("remote_log_segment_id");
    let partition = segment.field("topic_id_partition");
    format!(
        "RemoteLogSegmentId{{topicIdPartition={}:{}-{}, id={}}}",
        partition.field("id").text().unwrap_or_default(),
        partition.field("name").text().unwrap_or_default(),
        partition.field("partition"),
        segment.field("id").text().unwrap_or_default(),
    )
}

fn custom_metadata(record: &Value) -> String {
    if let Value::Bytes(bytes) = record.field("custom_metadata") {
        format!("Optional[CustomMetadata{{{} bytes}}]", bytes.len())
    } else {
        "Optional.empty".to_owned()
    }
}

fn state(record: &Value) -> &'static str {
    let id = record.field("remote_log_segment_state").integer();
    let name = id.and_then(|id| STATES.get(usize::try_from(id).ok()?));
    name.copied().unwrap_or("null")
}
