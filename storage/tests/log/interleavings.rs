//! Pairs of operations on one log. The first is suspended at each of its waits in turn, and the second runs meanwhile.

#![expect(
    clippy::large_futures,
    reason = "each test has one, with both operations"
)]

use std::assert_matches;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures_lite::future::{poll_once, zip};
use protocol::records::{BatchBuilder, BatchOptions};
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::compaction::clean::{CleanError, CleanJob, CleanLimits, CleanedGroup, clean};
use storage::log::cleanup::retention::Retention;
use storage::log::{Log, LogId};
use storage::store::Store;

use crate::compaction::{LAGS, LIMITS};
use crate::harness::{
    Broker, Setup, append_durably, batch, id, numbers, read_all, run, small_segments,
};

/// After this time the second operation is taken to be waiting for the first.
const BLOCKED_AFTER: Duration = Duration::from_millis(60);
/// One record fills a segment.
const VALUE_BYTES: usize = 3_000;
const SEGMENT_BYTES: u64 = 4_096;
const ONE_SECOND: Retention = Retention {
    ms: Some(1_000),
    bytes: None,
};

/// Returns whether the future has completed within that many polls.
async fn completes_within(mut polls: usize, mut future: Pin<&mut impl Future>) -> bool {
    poll_fn(|context| {
        polls -= 1;
        match future.as_mut().poll(context) {
            Poll::Pending if polls > 0 => Poll::Pending,
            Poll::Pending => Poll::Ready(false),
            Poll::Ready(_) => Poll::Ready(true),
        }
    })
    .await
}

/// Starts `second` after that many polls of `first`, and completes both. Returns whether they overlapped.
async fn interleave(polls: usize, first: impl Future, second: impl Future) -> bool {
    let (mut first, mut second) = (pin!(first), pin!(second));
    if completes_within(polls, first.as_mut()).await {
        second.await;
        return false;
    }
    if tasks::timeout(BLOCKED_AFTER, &mut second).await.is_ok() {
        first.await;
    } else {
        zip(first, second).await;
    }
    true
}

/// Runs `case` with a new partition and one more poll each time, until its operations no longer overlap.
fn at_every_wait(case: impl AsyncFn(&Rc<Store>, LogId, usize) -> bool + Sync) {
    let dir = tempfile::tempdir().unwrap();
    let all_cases = async |Broker { store, .. }| {
        let mut polls = 1;
        while case(&store, id(polls.try_into().unwrap()), polls).await {
            polls += 1;
        }
        assert!(polls > 1, "the first operation never waited");
    };
    run(dir.path(), Setup::default(), all_cases);
}

async fn open(store: &Rc<Store>, id: LogId) -> Rc<Log> {
    let opened = Log::open(store, id, small_segments(SEGMENT_BYTES)).await;
    opened.unwrap()
}

async fn close(log: &Rc<Log>) {
    log.complete_files().await.unwrap();
    log.shut_down().await;
}

async fn reopen(log: &Rc<Log>, store: &Rc<Store>) -> Rc<Log> {
    close(log).await;
    open(store, log.id().clone()).await
}

/// Appends a record whose key and number are its offset.
async fn append_at(store: &Store, log: &Rc<Log>, timestamp: i64, value_bytes: usize) {
    append_with_key(store, log, log.end_offset(), timestamp, value_bytes).await;
}

/// Appends a record whose number is its offset.
async fn append_with_key(
    store: &Store,
    log: &Rc<Log>,
    key: i64,
    timestamp: i64,
    value_bytes: usize,
) {
    let mut value = log.end_offset().to_be_bytes().to_vec();
    value.resize(value_bytes, 0);
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(timestamp, Some(&key.to_be_bytes()), Some(&value), &[]);
    append_durably(store, log, &builder.build()).await;
}

/// A log with a segment for each timestamp, whose indexes have not been read yet.
async fn log_with(store: &Rc<Store>, id: LogId, timestamps: &[i64]) -> Rc<Log> {
    let log = open(store, id).await;
    for timestamp in timestamps {
        append_at(store, &log, *timestamp, VALUE_BYTES).await;
    }
    reopen(&log, store).await
}

async fn merging_job(log: &Log) -> Result<CleanJob, CleanError> {
    let limits = CleanLimits {
        segment_bytes: 1 << 20,
        ..LIMITS
    };
    let cleanable = log.cleanable(&LAGS, 0).await?;
    let cleanable = cleanable.ok_or(CleanError::Superseded)?;
    log.clean_job(&cleanable, limits, 0, 0).await
}

/// Compacts the sealed segments into one, and stops before the swap.
async fn merge_segments(store: &Store, log: &Log) -> Result<CleanedGroup, CleanError> {
    let job = merging_job(log).await?;
    let mut merged = None;
    let keep = async |group| {
        assert!(merged.replace(group).is_none());
        Ok(())
    };
    clean(store.ring(), store.pool(), &job, keep).await?;
    Ok(merged.unwrap())
}

async fn swap(log: &Log, group: CleanedGroup) {
    let swapped = log.swap(group).await;
    assert_matches!(swapped, Ok(()) | Err(CleanError::Superseded));
}

/// Merges the sealed segments, unless retention deletes one of them first.
async fn compact(store: &Store, log: &Log) {
    match merge_segments(store, log).await {
        Ok(merged) => swap(log, merged).await,
        Err(error) => assert!(log.start_offset() > 0, "{error}"),
    }
}

async fn numbers_from(store: &Store, log: &Log, offset: i64) -> Vec<u64> {
    numbers(&read_all(store, log, offset, 1 << 20).await)
}

#[test]
fn a_read_during_a_swap_returns_either_the_old_or_the_compacted_segment() {
    at_every_wait(async |store, id, polls| {
        // Compaction removes the first record, so a larger batch moves to its position.
        let log = log_with(store, id, &[1]).await;
        append_with_key(store, &log, 0, 1, VALUE_BYTES + 500).await;
        append_at(store, &log, 1, VALUE_BYTES).await;
        let log = reopen(&log, store).await;
        let merged = merge_segments(store, &log).await.unwrap();
        let read = async {
            let slice = log.read(0, 1 << 20, i64::MAX, true).await.unwrap();
            let bytes = slice.to_vec(store.ring(), store.pool()).await.unwrap();
            assert_matches!(numbers(&bytes)[..], [0 | 1]);
        };

        let overlapped = interleave(polls, read, swap(&log, merged)).await;

        assert_eq!(numbers_from(store, &log, 1).await, [1, 2]);
        overlapped
    });
}

#[test]
fn retention_during_a_swap_keeps_the_later_segments() {
    at_every_wait(async |store, id, polls| {
        let log = log_with(store, id, &[1; 4]).await;
        let merged = merge_segments(store, &log).await.unwrap();
        log.advance_start_offset(2).await.unwrap();
        let retention = async { log.apply_retention(Retention::default(), 0).await.unwrap() };

        let overlapped = interleave(polls, swap(&log, merged), retention).await;

        assert_eq!(numbers_from(store, &log, 2).await, [2, 3]);
        let log = reopen(&log, store).await;
        assert_eq!(numbers_from(store, &log, 2).await, [2, 3]);
        overlapped
    });
}

#[test]
fn a_segment_that_is_merged_during_a_retention_check_does_not_expire() {
    // A day ahead, so that the modification times of the files are expired.
    let now = clock::now_ms() + 86_400_000;
    at_every_wait(async |store, id, polls| {
        let log = log_with(store, id, &[1, now, now, now]).await;
        let retention = async { log.apply_retention(ONE_SECOND, now).await.unwrap() };

        let overlapped = interleave(polls, retention, compact(store, &log)).await;

        assert_eq!(numbers_from(store, &log, 1).await, [1, 2, 3]);
        overlapped
    });
}

#[test]
fn the_retention_check_after_a_swap_deletes_the_expired_segments() {
    let now = 10_000;
    at_every_wait(async |store, id, polls| {
        let log = log_with(store, id, &[1, 1, now]).await;
        let retention = async { log.apply_retention(ONE_SECOND, now).await.unwrap() };

        let overlapped = interleave(polls, retention, compact(store, &log)).await;
        log.apply_retention(ONE_SECOND, now).await.unwrap();

        assert_eq!(log.start_offset(), 2);
        overlapped
    });
}

#[test]
fn retention_does_not_wait_for_a_truncation() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = log_with(&broker.store, id(0), &[1; 3]).await;
        log.advance_start_offset(1).await.unwrap();
        let retention = async || log.apply_retention(Retention::default(), 0).await.unwrap();
        let mut truncation = pin!(log.truncate(2));
        assert!(poll_once(&mut truncation).await.is_none());

        assert_eq!(poll_once(retention()).await, Some(0));

        assert_eq!(truncation.await.unwrap(), 2);
    });
}

fn successor_of(old: &Log) -> LogId {
    LogId {
        topic_id: Uuid::from_bytes([8; 16]),
        ..old.id().clone()
    }
}

/// Deletes the topic of `old` during its `operation`, and checks that a new topic of the same name is intact.
async fn recreate_during(
    store: &Rc<Store>,
    old: &Log,
    polls: usize,
    operation: impl Future,
) -> bool {
    let new_id = successor_of(old);
    let recreate = async {
        old.begin_deletion();
        store.note_deleted_topic(old.id().topic_id);
        let new = open(store, new_id.clone()).await;
        append_durably(store, &new, &batch(100, 2, 10)).await;
        close(&new).await;
    };

    let overlapped = interleave(polls, operation, recreate).await;

    let new = open(store, new_id).await;
    assert_eq!(numbers_from(store, &new, 0).await, [100, 101]);
    overlapped
}

#[test]
fn a_checkpoint_of_a_deleted_topic_leaves_its_successor_intact() {
    at_every_wait(async |store, id, polls| {
        let old = open(store, id).await;
        append_durably(store, &old, &batch(0, 5, 10)).await;
        recreate_during(store, &old, polls, old.complete_files()).await
    });
}

#[test]
fn sealing_a_segment_of_a_deleted_topic_leaves_its_successor_intact() {
    let nothing = Retention {
        ms: None,
        bytes: Some(0),
    };
    at_every_wait(async |store, id, polls| {
        let old = open(store, id).await;
        append_durably(store, &old, &batch(0, 5, 10)).await;
        recreate_during(store, &old, polls, old.apply_retention(nothing, 0)).await
    });
}

#[test]
fn a_swap_of_a_deleted_topic_leaves_its_successor_intact() {
    at_every_wait(async |store, id, polls| {
        let old = log_with(store, id, &[1; 3]).await;
        let merged = merge_segments(store, &old).await.unwrap();
        recreate_during(store, &old, polls, old.swap(merged)).await
    });
}

#[test]
fn a_round_of_a_deleted_topic_leaves_the_compacted_segment_of_its_successor_intact() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let old = log_with(store, id(0), &[1; 2]).await;
        let old_job = merging_job(&old).await.unwrap();
        Rc::clone(&old).delete().await.unwrap();
        let new = log_with(store, successor_of(&old), &[1; 4]).await;
        let merged = merge_segments(store, &new).await.unwrap();

        let swap_old = async |group| old.swap(group).await;
        let old_round = clean(store.ring(), store.pool(), &old_job, swap_old).await;
        old_round.unwrap_err();
        new.swap(merged).await.unwrap();

        assert_eq!(numbers_from(store, &new, 0).await, [0, 1, 2, 3]);
    });
}

#[test]
fn opening_the_log_of_a_deleted_topic_leaves_its_successor_intact() {
    at_every_wait(async |store, id, polls| {
        let old = open(store, id.clone()).await;
        append_durably(store, &old, &batch(0, 1, 10)).await;
        // The file ends with padding, which the open truncates.
        store.checkpoint().await.unwrap();
        old.shut_down().await;
        let opening = Log::open(store, id, small_segments(SEGMENT_BYTES));
        recreate_during(store, &old, polls, opening).await
    });
}

#[test]
fn a_timestamp_is_found_in_a_segment_that_was_truncated_during_two_lookups() {
    at_every_wait(async |store, id, polls| {
        let log = open(store, id).await;
        for value_bytes in [10, VALUE_BYTES, VALUE_BYTES] {
            append_at(store, &log, 1, value_bytes).await;
        }
        let log = reopen(&log, store).await;
        let lookup = async || log.offset_for_timestamp(2).await.unwrap();
        let truncation = async {
            log.truncate(1).await.unwrap();
            lookup().await
        };

        let overlapped = interleave(polls, lookup(), truncation).await;

        append_at(store, &log, 2, 10).await;
        assert_eq!(lookup().await.map(|found| found.offset), Some(1));
        overlapped
    });
}
