//! The scrubber finds corruption in sealed segments, and the corrupt ranges are no longer served.

use std::assert_matches;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use runtime::tasks::{sleep, spawn, turn_end};
use storage::log::{Log, LogConfig, ReadError};
use storage::scrub::{ScrubJob, ScrubResult, scrub};
use storage::store::Store;
use storage::throttle::{SharedRate, Throttle};

use crate::harness::{
    Broker, Setup, append_durably, batch, id, numbers, read_all, run, small_segments,
};

const BATCHES: u64 = 40;

fn config() -> LogConfig {
    small_segments(4_096)
}

/// A log with sealed segments alone on disk: of each batch of ten records.
async fn filled(store: &Rc<Store>) -> Rc<Log> {
    let log = Log::create(store, id(0), config());
    for number in 0..BATCHES {
        append_durably(store, &log, &batch(number * 10, 10, 100)).await;
    }
    while jobs_of(&log).len() < 5 {
        sleep(Duration::from_millis(5)).await;
    }
    log
}

/// Runs a test of such a log.
fn in_filled_log(test: impl AsyncFnOnce(Rc<Store>, Rc<Log>) + Send) {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = filled(&store).await;
            test(store, log).await;
        },
    );
}

fn jobs_of(log: &Log) -> Vec<ScrubJob> {
    let bases = log.sealed_bases().into_iter();
    bases.map(|base| log.scrub_job(base).unwrap()).collect()
}

async fn check_all(store: &Store, log: &Log) -> Vec<ScrubResult> {
    let mut found = Vec::new();
    for job in jobs_of(log) {
        let mut throttle = Throttle::new(SharedRate::new(1e9));
        let result = scrub(store.ring(), store.pool(), &job, &mut throttle).await;
        if let ScrubResult::Corrupt(holes) = &result {
            assert!(log.is_unchanged_since(&job));
            log.mark_corrupt_ranges(&job, holes);
        }
        found.push(result);
    }
    found
}

fn flip(path: &Path, position: u64) {
    let file = fs::OpenOptions::new().read(true).write(true).open(path);
    let file = file.unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, position).unwrap();
    file.write_all_at(&[byte[0] ^ 1], position).unwrap();
    file.sync_all().unwrap();
}

#[test]
fn intact_segments_pass() {
    in_filled_log(async |store, log| {
        let found = check_all(&store, &log).await;
        assert!(
            found
                .iter()
                .all(|found| matches!(found, ScrubResult::Intact)),
            "{found:?}"
        );
        store.close().await.unwrap();
    });
}

#[test]
fn reads_fail_only_for_corrupt_ranges() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            filled(&store).await;
            store.close().await.unwrap();
        },
    );
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::open(&store, id(0), config()).await.unwrap();
            let jobs = jobs_of(&log);
            let size = batch(0, 10, 100).len() as u64;
            // the second batch of the second segment
            flip(&jobs[1].path, size + 200);
            let corrupt = jobs[1].base_offset + 10;
            let found = check_all(&store, &log).await;
            let ScrubResult::Corrupt(holes) = &found[1] else {
                panic!("{found:?}");
            };
            assert_eq!(holes.len(), 1);
            assert_eq!((holes[0].position, holes[0].bytes), (size, size));
            assert_eq!(holes[0].first_offset, corrupt);
            let others = found.iter().enumerate().filter(|(at, _)| *at != 1);
            assert!(
                others
                    .into_iter()
                    .all(|(_, found)| matches!(found, ScrubResult::Intact))
            );
            let before = log.read(jobs[1].base_offset, 1 << 20, i64::MAX, true).await;
            let before = before.unwrap();
            assert_eq!(
                before.end_offset, corrupt,
                "a read ends before the corruption"
            );
            assert_eq!(before.bytes as u64, size);
            for offset in [corrupt, corrupt + 9] {
                let read = log.read(offset, 1 << 20, i64::MAX, true).await;
                assert_matches!(read, Err(ReadError::Corrupt { position, .. }) if position == size);
            }
            let behind = read_all(&store, &log, corrupt + 10, 1 << 20).await;
            let first = corrupt.unsigned_abs() + 10;
            assert_eq!(numbers(&behind), (first..BATCHES * 10).collect::<Vec<_>>());
            store.close().await.unwrap();
        },
    );
}

#[test]
fn a_segment_that_was_truncated_is_corrupt_at_its_end() {
    in_filled_log(async |store, log| {
        let job = jobs_of(&log).remove(0);
        let size = batch(0, 10, 100).len() as u64;
        let file = fs::OpenOptions::new().write(true).open(&job.path).unwrap();
        file.set_len(size).unwrap();
        let found = check_all(&store, &log).await;
        let ScrubResult::Corrupt(holes) = &found[0] else {
            panic!("{found:?}");
        };
        assert_eq!((holes[0].position, holes[0].first_offset), (size, 10));
        assert_eq!(holes[0].bytes, job.bytes - size);
        store.close().await.unwrap();
    });
}

#[test]
fn a_segment_that_was_deleted_meanwhile_is_gone() {
    in_filled_log(async |store, log| {
        let job = jobs_of(&log).remove(0);
        log.delete().await.unwrap();
        let mut throttle = Throttle::new(SharedRate::new(1e9));
        let found = scrub(store.ring(), store.pool(), &job, &mut throttle).await;
        assert_matches!(found, ScrubResult::Gone);
    });
}

#[test]
fn no_result_applies_while_a_truncation_removes_the_files() {
    in_filled_log(async |store, log| {
        let job = jobs_of(&log).remove(1);
        assert!(log.is_unchanged_since(&job));
        let restarting = Rc::clone(&log);
        let restart = spawn(async move { restarting.restart_at(10_000).await });
        while job.path.exists() {
            turn_end().await;
        }
        assert!(!jobs_of(&log).is_empty(), "the log still lists them");
        assert!(!log.is_unchanged_since(&job));
        restart.await.unwrap();
        assert!(!log.is_unchanged_since(&job));
        store.close().await.unwrap();
    });
}

#[test]
fn the_segments_that_a_truncation_keeps_are_still_scrubbed() {
    in_filled_log(async |store, log| {
        let bases = log.sealed_bases();
        log.truncate(bases[3]).await.unwrap();
        assert!(log.is_unchanged_since(&log.scrub_job(bases[1]).unwrap()));
        assert!(log.scrub_job(bases[4]).is_none());
        store.close().await.unwrap();
    });
}

#[test]
fn offsets_of_a_missing_segment_are_not_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let missing = run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = filled(&store).await;
            let jobs = jobs_of(&log);
            store.close().await.unwrap();
            (jobs[1].clone(), jobs[2].base_offset)
        },
    );
    let (job, next) = missing;
    fs::remove_file(&job.path).unwrap();
    fs::remove_file(job.path.with_extension("index")).unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::open(&store, id(0), config()).await.unwrap();
            let read = log.read(job.base_offset, 1 << 20, i64::MAX, true).await;
            assert_matches!(read, Err(ReadError::Corrupt { .. }));
            let behind = numbers(&read_all(&store, &log, next, 1 << 20).await);
            let first = next.unsigned_abs();
            assert_eq!(behind, (first..BATCHES * 10).collect::<Vec<_>>());
            store.close().await.unwrap();
        },
    );
}
