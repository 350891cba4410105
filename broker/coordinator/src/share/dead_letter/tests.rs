//! The choice of a dead-letter topic, the records written to it, and the steps after a failure.

use protocol::error_code::ErrorCode;
use protocol::records::{BATCH_HEADER_BYTES, KeyAndValue, RecordIter};

use super::batch::{BATCH_BYTES, Contents, DeadLetterBatch, Source};
use super::retries::{BatchLimits, NextStep, is_creation_retriable};
use super::*;

const SOURCE: Source<'static> = Source {
    group: "workers",
    topic: "jobs",
    partition: 3,
};
const LETTER: DeadLetter = DeadLetter {
    offset: 17,
    delivery_count: 2,
    cause: Cause::Rejected,
};

fn original(value_bytes: usize) -> KeyAndValue {
    KeyAndValue {
        key: Some(b"key".to_vec()),
        value: Some(vec![7; value_bytes]),
    }
}

/// Returns the size and contents of a batch that is filled with records of one size.
fn fill(bytes_max: usize, value_bytes: usize) -> (usize, Contents) {
    let mut batch = DeadLetterBatch::new(SOURCE, 1, bytes_max);
    let original = original(value_bytes);
    while batch.push(&LETTER, Some(&original)) {}
    let (bytes, contents) = batch.build();
    (bytes.len(), contents)
}

#[test]
fn a_topic_needs_the_prefix_and_the_topic_setting() {
    use TopicState::{Disabled, Enabled, Missing};
    for (prefix, auto_create, name, state, is_allowed) in [
        ("dlq.", false, "dlq.jobs", Enabled, true),
        ("dlq.", true, "dlq.jobs", Disabled, false),
        ("dlq.", false, "dlq.jobs", Missing, false),
        ("dlq.", true, "dlq.jobs", Missing, true),
        ("dlq.", true, "jobs", Missing, false),
        ("dlq.", false, "jobs", Enabled, false),
        ("", false, "jobs", Enabled, true),
        ("", true, "__jobs", Enabled, false),
    ] {
        let settings = DeadLetterSettings {
            auto_create,
            name_prefix: prefix.to_owned(),
        };
        let result = check_topic(&settings, name, state);
        assert_eq!(result.is_ok(), is_allowed, "{settings:?} {name} {state:?}");
    }
}

#[test]
fn a_dead_letter_has_kafkas_headers_in_kafkas_order() {
    let mut batch = DeadLetterBatch::new(SOURCE, 1, 1000);
    assert!(batch.push(&LETTER, Some(&original(2))));
    let (bytes, _) = batch.build();
    let mut records = RecordIter::new(&bytes[BATCH_HEADER_BYTES..]);
    let record = records.next().unwrap().unwrap();
    assert_eq!(record.key, Some(&b"key"[..]));
    assert_eq!(record.value, Some(&[7, 7][..]));
    let text = |bytes| str::from_utf8(bytes).unwrap();
    let headers = record.headers.into_iter();
    let headers: Vec<_> = headers
        .map(|header| (text(header.key), text(header.value.unwrap())))
        .collect();
    assert_eq!(
        headers,
        [
            ("__dlq.errors.topic", "jobs"),
            ("__dlq.errors.partition", "3"),
            ("__dlq.errors.offset", "17"),
            ("__dlq.errors.group", "workers"),
            ("__dlq.errors.delivery.count", "2"),
            ("__dlq.errors.message", "Offset rejected by client."),
        ]
    );
}

#[test]
fn a_batch_stays_within_the_limit_of_its_topic() {
    for value_bytes in 0..1200 {
        let (bytes, contents) = fill(1000, value_bytes);
        assert!(bytes <= 1000 && contents.records > 0, "{value_bytes}");
    }
    let (bytes, contents) = fill(usize::MAX, 1000);
    assert!(bytes <= BATCH_BYTES && contents.records > 800);
}

#[test]
fn an_original_is_copied_if_it_fits_exactly() {
    let alone = Contents {
        records: 1,
        copies: 1,
    };
    let (bytes, contents) = fill(usize::MAX, 2 * BATCH_BYTES);
    assert_eq!(contents, alone);
    assert_eq!(fill(bytes, 2 * BATCH_BYTES), (bytes, alone));
    assert_eq!(
        fill(bytes - 1, 2 * BATCH_BYTES).1,
        Contents { copies: 0, ..alone }
    );
}

#[test]
fn a_refused_batch_is_split_and_then_stripped_before_a_record_is_dropped() {
    let mut limits = BatchLimits::default();
    let mut tried = Vec::new();
    loop {
        let records = limits.records_max.min(5);
        let copies = if limits.may_copy { records } else { 0 };
        tried.push((records, copies));
        match limits.failed(ErrorCode::MessageTooLarge, Contents { records, copies }) {
            NextStep::Shrink => {}
            step @ (NextStep::Retry | NextStep::Drop) => break assert_eq!(step, NextStep::Drop),
        }
    }
    assert_eq!(tried, [(5, 5), (2, 2), (1, 1), (1, 0)]);
    assert!(limits.may_copy, "the next record gets its copy");
    (0..10).for_each(|_| limits.succeeded());
    assert_eq!(limits, BatchLimits::default());
}

#[test]
fn an_outage_drops_nothing() {
    let batch = Contents {
        records: 1,
        copies: 0,
    };
    let mut limits = BatchLimits::default();
    for error in [
        ErrorCode::NotLeaderOrFollower,
        ErrorCode::NotEnoughReplicas,
        ErrorCode::RequestTimedOut,
        ErrorCode::KafkaStorageError,
        ErrorCode::UnknownTopicId,
        ErrorCode::UnknownServerError,
    ] {
        assert_eq!(limits.failed(error, batch), NextStep::Retry, "{error}");
    }
    let forbidden = limits.failed(ErrorCode::TopicAuthorizationFailed, batch);
    assert_eq!(forbidden, NextStep::Drop);
    assert!(is_creation_retriable(ErrorCode::TopicAlreadyExists));
    assert!(is_creation_retriable(ErrorCode::RequestTimedOut));
    assert!(!is_creation_retriable(ErrorCode::InvalidTopicException));
}
