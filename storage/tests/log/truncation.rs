//! Compares a truncated or restarted follower log with one that never had the extra records. They
//! must be equal immediately, after more appends, and after a clean or unclean shutdown.

use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::poll_once;
use protocol::records::{BatchBuilder, BatchHeader, BatchIter, BatchOptions, ControlRecord};
use runtime::tasks::timeout;
use storage::high_watermarks::Committed;
use storage::log::indexes::aborted::AbortedTransaction;
use storage::log::{AppendError, Log, Origin, TimestampOffset};
use storage::offline::{Journals, Listed, check_partition};
use storage::store::Store;

use crate::harness::{Broker, Setup, append_durably, batch, id, read_all, run, small_segments};

const SEGMENT_BYTES: u64 = 3_000;
const BATCHES: i64 = 60;

/// What a leader has from an offset on: plain batches, sequences, transactions of which some are aborted and some stay
/// open, and a new epoch now and then.
pub(crate) fn leaders_batches(mut offset: i64, count: i64, first_epoch: i32) -> Vec<Vec<u8>> {
    let mut batches = Vec::new();
    for number in 0..count {
        let epoch = first_epoch + i32::try_from(number / 13).unwrap();
        let of_producer = |producer_id, is_transactional| BatchOptions {
            base_offset: offset,
            partition_leader_epoch: epoch,
            producer_id,
            producer_epoch: 0,
            is_transactional,
            ..BatchOptions::default()
        };
        let round = i32::try_from(number / 10).unwrap();
        let options = match number % 10 {
            1 | 4 => BatchOptions {
                base_sequence: 6 * round + i32::from(number % 10 == 4) * 3,
                ..of_producer(5, false)
            },
            2 | 5 => BatchOptions {
                base_sequence: 6 * round + i32::from(number % 10 == 5) * 3,
                ..of_producer(i64::from(6 + round % 3), true)
            },
            8 if round % 3 < 2 => {
                let coordinator_epoch = 0;
                let marker = if round % 3 == 0 {
                    ControlRecord::Commit { coordinator_epoch }
                } else {
                    ControlRecord::Abort { coordinator_epoch }
                };
                let options = of_producer(i64::from(6 + round % 3), true);
                batches.push(marker.to_batch(1_000 + offset, options).to_vec());
                offset += 1;
                continue;
            }
            _ => BatchOptions {
                base_offset: offset,
                partition_leader_epoch: epoch,
                ..BatchOptions::default()
            },
        };
        let mut builder = BatchBuilder::new(options);
        for record in offset..offset + 3 {
            let value = vec![u8::try_from(record % 251).unwrap(); 100];
            builder.append(
                1_000 + record,
                Some(&record.to_be_bytes()),
                Some(&value),
                &[],
            );
        }
        batches.push(builder.build().to_vec());
        offset += 3;
    }
    batches
}

pub(crate) fn header(batch: &[u8]) -> BatchHeader {
    BatchHeader::parse(batch).unwrap()
}

/// Appends as a follower does, and waits until it is durable.
pub(crate) async fn follow<'a>(
    store: &Store,
    log: &Rc<Log>,
    batches: impl IntoIterator<Item = &'a Vec<u8>>,
) {
    for batch in batches {
        while let Err(error) = log.append(Origin::Leader { batch }, 5_000) {
            assert_eq!(error, AppendError::JournalFull);
            store.admit(batch.len()).await.unwrap();
        }
    }
    log.durable().wait_for(log.end_offset()).await.unwrap();
}

/// A producer, as far as an open and an append agree on it: id, epoch, last sequence, epoch of the coordinator, transaction.
type Producer = (i64, i16, i32, i32, Option<i64>);

/// Everything that is known of a log.
#[derive(Debug, PartialEq)]
pub(crate) struct Facts {
    bounds: (i64, i64),
    watermarks: [i64; 4],
    /// Base offset and checksum of each batch.
    batches: Vec<(i64, u32)>,
    producers: Vec<Producer>,
    aborted: Vec<AbortedTransaction>,
    epochs: Vec<Option<(i32, i64)>>,
    timestamps: Vec<Option<TimestampOffset>>,
}

pub(crate) async fn facts(store: &Store, log: &Log) -> Facts {
    let (start, end) = (log.start_offset(), log.end_offset());
    let mut timestamps = vec![log.max_timestamp().await.unwrap()];
    for at in (0..=end).step_by(17) {
        timestamps.push(log.offset_for_timestamp(1_000 + at).await.unwrap());
    }
    let watermarks = [
        log.appended(),
        log.durable(),
        log.high_watermark(),
        log.last_stable(),
    ];
    let producers = log.producers().into_iter();
    Facts {
        bounds: (start, end),
        watermarks: watermarks.map(|watermark| watermark.get()),
        batches: BatchIter::new(&read_all(store, log, start, 4_000).await)
            .map(|(_, header, _)| (header.base_offset, header.crc))
            .collect(),
        producers: producers
            .map(|producer| {
                (
                    producer.producer_id,
                    producer.producer_epoch,
                    producer.last_sequence,
                    producer.coordinator_epoch,
                    producer.txn_first_offset,
                )
            })
            .collect(),
        aborted: log.aborted_transactions(start, end).await.unwrap(),
        epochs: (0..12)
            .map(|epoch| log.end_offset_for_epoch(epoch))
            .collect(),
        timestamps,
    }
}

async fn open(store: &Rc<Store>, partition: i32) -> Rc<Log> {
    let config = small_segments(SEGMENT_BYTES);
    Log::open(store, id(partition), config).await.unwrap()
}

/// The log of partition 0 against the one of partition 1, which never had more.
async fn assert_same(store: &Rc<Store>, log: &Rc<Log>, other: &Rc<Log>) {
    assert_eq!(facts(store, log).await, facts(store, other).await);
}

/// Truncates a log of all batches at an offset and compares it.
fn truncated_at(end_offset: i64, crash_before: bool, close_after: bool) {
    let dir = tempfile::tempdir().unwrap();
    let batches = leaders_batches(0, BATCHES, 0);
    let kept = batches
        .iter()
        .take_while(|batch| header(batch).last_offset() < end_offset);
    let new_end = kept
        .clone()
        .last()
        .map_or(0, |last| header(last).next_offset());
    let more = leaders_batches(new_end, 25, 6);
    if crash_before {
        run(dir.path(), Setup::default(), async |broker| {
            follow(&broker.store, &open(&broker.store, 0).await, &batches).await;
        });
    }
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let (log, other) = (open(store, 0).await, open(store, 1).await);
        follow(store, &log, &batches[if crash_before { 60 } else { 0 }..]).await;
        follow(store, &other, kept).await;
        assert_eq!(log.truncate(end_offset).await.unwrap(), new_end);
        assert_same(store, &log, &other).await;
        if close_after {
            store.close().await.unwrap();
        }
    });
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
        let (log, other) = (open(store, 0).await, open(store, 1).await);
        assert_same(store, &log, &other).await;
        follow(store, &log, &more).await;
        follow(store, &other, &more).await;
        assert_same(store, &log, &other).await;
    });
    let reopened = async |broker: Broker| {
        let store = &broker.store;
        assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
        let (log, other) = (open(store, 0).await, open(store, 1).await);
        assert_eq!(log.end_offset(), header(&more[24]).next_offset());
        assert_same(store, &log, &other).await;
        store.close().await.unwrap();
    };
    run(dir.path(), Setup::default(), reopened);
    run(dir.path(), Setup::default(), reopened);
}

#[test]
fn a_truncated_log_equals_one_without_the_truncated_records() {
    let batches = leaders_batches(0, BATCHES, 0);
    let end = header(&batches[59]).next_offset();
    for (number, end_offset) in (0..end).step_by(11).chain([end - 1]).enumerate() {
        truncated_at(end_offset, number % 3 == 0, number % 2 == 0);
    }
}

#[test]
fn a_log_restarted_at_an_offset_is_empty_and_accepts_appends() {
    let batches = leaders_batches(0, BATCHES, 0);
    let end = header(&batches[59]).next_offset();
    for (start_offset, crash) in [(0, true), (70, false), (end, true), (end + 1_000, false)] {
        let dir = tempfile::tempdir().unwrap();
        let more = leaders_batches(start_offset, 25, 6);
        run(dir.path(), Setup::default(), async |broker| {
            let store = &broker.store;
            let log = open(store, 0).await;
            follow(store, &log, &batches).await;
            log.restart_at(start_offset).await.unwrap();
            let found = facts(store, &log).await;
            assert_eq!(found.bounds, (start_offset, start_offset));
            assert_eq!(found.watermarks, [start_offset; 4]);
            assert_eq!((found.batches, found.producers), (vec![], vec![]));
            assert_eq!(log.latest_epoch(), None);
            if !crash {
                store.close().await.unwrap();
            }
        });
        let before = run(dir.path(), Setup::default(), async |broker| {
            let store = &broker.store;
            assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
            let log = open(store, 0).await;
            assert_eq!(
                (log.start_offset(), log.end_offset()),
                (start_offset, start_offset)
            );
            follow(store, &log, &more).await;
            facts(store, &log).await
        });
        run(dir.path(), Setup::default(), async |broker| {
            let log = open(&broker.store, 0).await;
            assert_eq!(facts(&broker.store, &log).await, before);
        });
    }
}

#[test]
fn a_new_follower_begins_where_its_leader_does() {
    let dir = tempfile::tempdir().unwrap();
    let batches = leaders_batches(5_000, 10, 2);
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), small_segments(SEGMENT_BYTES));
        log.restart_at(5_000).await.unwrap();
        follow(&broker.store, &log, &batches).await;
    });
    run(dir.path(), Setup::default(), async |broker| {
        assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
        let log = open(&broker.store, 0).await;
        assert_eq!(log.start_offset(), 5_000);
        assert_eq!(log.end_offset(), header(&batches[9]).next_offset());
    });
}

#[test]
fn a_truncation_beyond_the_end_only_removes_an_epoch_without_records() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker.store, 0).await;
        follow(&broker.store, &log, &leaders_batches(0, 5, 2)).await;
        let end = log.end_offset();
        log.begin_epoch(7);
        assert_eq!(log.end_offset_for_epoch(7), Some((7, end)));
        assert_eq!(log.end_offset_for_epoch(5), Some((2, end)));
        log.begin_epoch(6);
        assert_eq!(log.latest_epoch(), Some(7), "older epochs change nothing");
        assert_eq!(log.truncate(end + 5).await.unwrap(), end);
        assert_eq!(log.latest_epoch(), Some(2));
    });
}

#[test]
fn appends_are_rejected_during_a_truncation() {
    let dir = tempfile::tempdir().unwrap();
    let batches = leaders_batches(0, BATCHES, 0);
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker.store, 0).await;
        follow(&broker.store, &log, &batches[..50]).await;
        let end = log.end_offset();
        let truncated = timeout(Duration::ZERO, log.truncate(30)).await;
        assert!(truncated.is_err(), "it takes more than a moment");
        let rejected = log.append(
            Origin::Leader {
                batch: &batches[50],
            },
            0,
        );
        assert_eq!(rejected, Err(AppendError::Truncating));
        // it continues although its caller was cancelled
        assert!(log.is_truncating() && log.end_offset() == end);
        log.until_truncated().await;
        assert_eq!(log.end_offset(), header(&batches[9]).next_offset());
        follow(&broker.store, &log, &batches[10..]).await;
    });
}

#[test]
fn verification_finds_no_corruption_in_a_truncated_log() {
    let dir = tempfile::tempdir().unwrap();
    let batches = leaders_batches(0, BATCHES, 0);
    run(dir.path(), Setup::default(), async |broker| {
        follow(&broker.store, &open(&broker.store, 0).await, &batches).await;
    });
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker.store, 0).await;
        log.truncate(40).await.unwrap();
    });
    let listed = Listed::read(dir.path()).unwrap();
    let journals = Journals::read(dir.path()).unwrap();
    let partition = dir.path().join("topic7-0");
    let topic = listed.topic_of(&partition);
    let report = check_partition(&partition, topic, &journals, &mut |_| {}).unwrap();
    assert!(!report.has_corruption(), "{:?}", report.findings);
    assert_eq!(report.end_offset, 40);
}

#[test]
fn gaps_in_the_leaders_log_are_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let mut batches = leaders_batches(0, BATCHES, 0);
    batches.retain(|batch| header(batch).base_offset % 4 != 0);
    let offsets: Vec<i64> = batches
        .iter()
        .map(|batch| header(batch).base_offset)
        .collect();
    let found = async |store: &Store, log: &Log| -> Vec<i64> {
        let bytes = read_all(store, log, 0, 3_000).await;
        let with_records = BatchIter::new(&bytes).filter(|(_, header, _)| header.records_count > 0);
        with_records
            .map(|(_, header, _)| header.base_offset)
            .collect()
    };
    let before = run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker.store, 0).await;
        follow(&broker.store, &log, &batches).await;
        assert_eq!(found(&broker.store, &log).await, offsets);
        facts(&broker.store, &log).await
    });
    run(dir.path(), Setup::default(), async |broker| {
        assert!(broker.report.errors.is_empty(), "{:?}", broker.report);
        let log = open(&broker.store, 0).await;
        assert_eq!(facts(&broker.store, &log).await, before);
        assert_eq!(found(&broker.store, &log).await, offsets);
    });
}

#[test]
fn a_checkpoint_raises_the_high_watermark_only_over_records_that_it_describes() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker.store, 0).await;
        follow(&broker.store, &log, &leaders_batches(0, 30, 0)).await;
        let restored = |checkpoint| {
            log.forget_high_watermark();
            log.restore_high_watermark(checkpoint);
            log.high_watermark().get()
        };
        let checkpoint = log.high_watermark_checkpoint();
        assert_eq!(restored(checkpoint), log.end_offset());
        let of_unknown_epoch = Committed {
            leader_epoch: checkpoint.leader_epoch + 1,
            ..checkpoint
        };
        assert_eq!(restored(of_unknown_epoch), 0);
        let truncated = log.truncate(log.end_offset() - 1).await.unwrap();
        assert_eq!(restored(checkpoint), truncated);
        let of_next_leader = leaders_batches(truncated, 2, 100);
        follow(&broker.store, &log, &of_next_leader).await;
        assert!(log.end_offset() > checkpoint.high_watermark);
        assert_eq!(restored(checkpoint), truncated);
    });
}

#[test]
fn unreplicated_records_are_not_committed() {
    let dir = tempfile::tempdir().unwrap();
    let batches = leaders_batches(0, 30, 0);
    run(dir.path(), Setup::default(), async |broker| {
        follow(&broker.store, &open(&broker.store, 0).await, &batches[..28]).await;
    });
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let log = open(store, 0).await;
        let committed = |log: &Log| (log.high_watermark().get(), log.last_stable().get());
        assert_eq!(log.high_watermark().get(), log.end_offset());
        log.forget_high_watermark();
        follow(store, &log, &batches[28..]).await;
        assert_eq!(committed(&log), (0, 0));
        // producer 6 writes a transaction from 6 on, whose marker is at 24
        for (replicated, expected) in [(5, (5, 5)), (20, (20, 6)), (10, (20, 6)), (25, (25, 25))] {
            log.set_replicated(replicated);
            assert_eq!(committed(&log), expected, "{replicated}");
        }
        log.advance_start_offset(26).await.unwrap_err();
        assert_eq!(log.advance_start_offset(24).await.unwrap(), 24);
        let late = log.offset_for_timestamp(1_026).await.unwrap();
        assert_eq!(late, None, "it is not committed");
        assert_eq!(log.enforce_retention(i64::MAX).await.unwrap(), 1);
        assert_eq!(log.truncate(22).await.unwrap(), 22);
        assert_eq!(committed(&log), (22, 22));
        log.set_replicated(i64::MAX);
        assert_eq!(committed(&log), (22, 22));
    });
}

#[test]
fn a_read_continues_when_a_truncation_reopens_its_sealed_segment() {
    let dir = tempfile::tempdir().unwrap();
    let config = small_segments(SEGMENT_BYTES);
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), config);
        for number in 0..20 {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        broker.store.close().await.unwrap();
    });
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), config).await.unwrap();
        let mut read = pin!(log.read(0, 1 << 20, i64::MAX, true));
        assert!(poll_once(&mut read).await.is_none());
        assert_eq!(log.truncate(2).await.unwrap(), 2);
        assert_eq!(read.await.unwrap().end_offset, 2);
    });
}
