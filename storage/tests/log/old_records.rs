//! Reads of records that have left the tail, or leave it before they are sent, and of indexes that
//! are only in their files.

use std::path::Path;
use std::rc::Rc;

use storage::log::{Log, LogConfig, LogPart, LogSlice, ReadError};
use storage::store::Store;

use crate::harness::{
    Broker, Setup, append, append_durably, batch, id, numbers, read_all, run, small_segments,
};

/// With an index entry for each, and about half of them in the active segment.
const BATCHES: u64 = 20_000;

fn small_tail() -> Setup {
    Setup {
        tail_bytes_max: 256 << 10,
        ..Setup::default()
    }
}

fn config(index_interval_bytes: u64) -> LogConfig {
    LogConfig {
        index_interval_bytes,
        ..small_segments(4 << 20)
    }
}

async fn fill(store: &Store, log: &Rc<Log>, count: u64, value_bytes: usize) {
    let first = log.end_offset().unsigned_abs();
    for number in first..first + count {
        append(store, log, &batch(number, 1, value_bytes)).await;
    }
    log.durable().wait_for(log.end_offset()).await.unwrap();
}

fn write_log(dir: &Path, config: LogConfig) {
    run(dir, small_tail(), async |Broker { store, .. }| {
        let log = Log::create(&store, id(0), config);
        fill(&store, &log, BATCHES, 330).await;
        check_lookups(&store, &log).await;
        store.close().await.unwrap();
    });
}

async fn numbers_of(store: &Store, slice: &LogSlice) -> Vec<u64> {
    numbers(&slice.to_vec(store.ring(), store.pool()).await.unwrap())
}

async fn check_lookups(store: &Store, log: &Log) {
    for offset in (0..log.end_offset()).step_by(397) {
        let slice = log.read(offset, 1, i64::MAX, true).await.unwrap();
        assert_eq!(numbers_of(store, &slice).await, [offset.unsigned_abs()]);
        let found = log.offset_for_timestamp(1_000 + offset).await.unwrap();
        assert_eq!(found.unwrap().offset, offset);
    }
    let all = numbers(&read_all(store, log, 0, 300_000).await);
    assert!(all.into_iter().eq(0..log.end_offset().unsigned_abs()));
}

fn is_evicted(slice: &LogSlice) -> bool {
    let is_evicted =
        |part: &LogPart| matches!(part, LogPart::Segment(range) if range.in_memory().is_none());
    slice.parts.iter().all(is_evicted)
}

#[test]
fn opening_and_lookups_read_a_few_pages_of_an_index() {
    let dir = tempfile::tempdir().unwrap();
    write_log(dir.path(), config(1));
    run(
        dir.path(),
        small_tail(),
        async |Broker { store, .. }| {
            let before = store.ring().counters().read_bytes;
            let log = Log::open(&store, id(0), config(1)).await.unwrap();
            for offset in [5_000, 12_000] {
                let slice = log.read(offset, 1 << 20, i64::MAX, true).await.unwrap();
                assert!(slice.bytes > 1_000_000);
            }
            // Each index has about 200,000 bytes.
            assert!(store.ring().counters().read_bytes - before < 50_000);
            check_lookups(&store, &log).await;
        },
    );
}

#[test]
fn a_read_is_filled_without_index_entries() {
    let dir = tempfile::tempdir().unwrap();
    write_log(dir.path(), config(10 << 20));
    run(
        dir.path(),
        small_tail(),
        async |Broker { store, .. }| {
            let log = Log::open(&store, id(0), config(10 << 20)).await.unwrap();
            for offset in [5_000, 12_000] {
                let slice = log.read(offset, 1_000_000, i64::MAX, true).await.unwrap();
                assert!((900_000..=1_000_000).contains(&slice.bytes));
            }
        },
    );
}

#[test]
fn corrupt_pages_of_sealed_and_active_indexes_are_replaced() {
    let dir = tempfile::tempdir().unwrap();
    write_log(dir.path(), config(1));
    for entry in std::fs::read_dir(dir.path().join("topic7-0")).unwrap() {
        let path = entry.unwrap().path();
        if path
            .extension()
            .is_some_and(|extension| extension == "index")
        {
            let mut stored = std::fs::read(&path).unwrap();
            stored[20_000..120_000].fill(0);
            std::fs::write(&path, stored).unwrap();
        }
    }
    run(
        dir.path(),
        small_tail(),
        async |Broker { store, .. }| {
            let log = Log::open(&store, id(0), config(1)).await.unwrap();
            check_lookups(&store, &log).await;
            fill(&store, &log, 5_000, 330).await;
            check_lookups(&store, &log).await;
        },
    );
}

#[test]
fn a_truncation_ends_earlier_reads_and_leaves_no_stale_pages() {
    let dir = tempfile::tempdir().unwrap();
    write_log(dir.path(), config(1));
    for end_offset in [19_900, 13_000, 4_000] {
        // Each round ends as a crash does.
        run(
            dir.path(),
            small_tail(),
            async |Broker { store, .. }| {
                let log = Log::open(&store, id(0), config(1)).await.unwrap();
                check_lookups(&store, &log).await;
                let earlier = log.read(end_offset, 10_000, i64::MAX, true).await.unwrap();
                log.truncate(end_offset).await.unwrap();
                fill(&store, &log, 6_000, 211).await;
                let error = earlier
                    .to_vec(store.ring(), store.pool())
                    .await
                    .unwrap_err();
                assert!(!ReadError::from(error).is_corruption());
                check_lookups(&store, &log).await;
            },
        );
    }
}

#[test]
fn a_truncation_ends_the_reads_of_former_shards() {
    let dir = tempfile::tempdir().unwrap();
    write_log(dir.path(), config(1));
    run(
        dir.path(),
        small_tail(),
        async |Broker { store, .. }| {
            let mut log = Log::open(&store, id(0), config(1)).await.unwrap();
            let finished = log.read(13_000, 10_000, i64::MAX, true).await.unwrap();
            let stalled = log.read(13_000, 10_000, i64::MAX, true).await.unwrap();
            for _ in 0..2 {
                let (closed, ()) = log.hand_over(|| std::io::Result::Ok(())).await.unwrap();
                log = Log::open(&store, id(0), config(1)).await.unwrap();
                assert!(log.resume(closed));
            }
            assert!(finished.to_vec(store.ring(), store.pool()).await.is_ok());
            log.truncate(13_000).await.unwrap();
            fill(&store, &log, 6_000, 211).await;
            let error = stalled
                .to_vec(store.ring(), store.pool())
                .await
                .unwrap_err();
            assert!(!ReadError::from(error).is_corruption());
        },
    );
}

#[test]
fn a_read_does_not_keep_the_tail_from_being_freed() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        small_tail(),
        async |Broker { store, .. }| {
            let create = |partition| Log::create(&store, id(partition), LogConfig::default());
            let (read, busy) = (create(0), create(1));
            // It ends in a partial page, which is not written to the file with the others.
            append_durably(&store, &read, &batch(0, 1, 100_000)).await;
            let slice = read.read(0, 1, i64::MAX, true).await.unwrap();
            assert!(!is_evicted(&slice));
            let expected = slice.to_vec(store.ring(), store.pool()).await.unwrap();
            for log in [&busy, &read] {
                fill(&store, log, 10_000, 330).await;
                assert!(is_evicted(&slice));
                assert!(slice.to_vec(store.ring(), store.pool()).await.unwrap() == expected);
            }
        },
    );
}
