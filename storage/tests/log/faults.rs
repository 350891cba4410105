//! Journals and segments that are corrupted while the store is down. Recovery repairs what a crash
//! can cause, and rejects anything else.

use std::assert_matches;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::pin::pin;

use futures_lite::future::poll_once;
use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks::block_on;
use storage::journal::format::{
    COMMIT_HEADER_BYTES, CommitHeader, PAGE_BYTES, SUPERBLOCKS_BYTES, Superblock,
};
use storage::log::{Log, LogConfig, OpenError, ReadError};
use storage::offline::JournalFile;
use storage::recovery::{RecoveryError, RecoveryOptions, Topics, recover};

use crate::harness::{Setup, append_durably, batch, id, numbers, read_all, run, settle};

/// Appends batches one by one, so that each has a commit of its own, and crashes.
fn crash_after(dir: &Path, batches: u64) {
    run(dir, Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), LogConfig::default())
            .await
            .unwrap();
        let first = log.end_offset().unsigned_abs();
        for number in first..first + batches {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
    });
}

pub(crate) fn journal(dir: &Path) -> PathBuf {
    dir.join("journal-0")
}

/// Bytes of the journal's file at which commits begin, and their sequences.
pub(crate) fn commits(path: &Path) -> Vec<(u64, u64)> {
    let bytes = std::fs::read(path).unwrap();
    let superblock = Superblock::newest(&bytes[..8192]).unwrap();
    let mut found = Vec::new();
    let pages = bytes.len() as u64 / PAGE_BYTES;
    for at in (SUPERBLOCKS_BYTES / PAGE_BYTES..pages).map(|page| page * PAGE_BYTES) {
        let page = &bytes[usize::try_from(at).unwrap()..];
        if let Some(header) = CommitHeader::parse(page, superblock.incarnation) {
            found.push((at, header.sequence));
        }
    }
    found.sort_by_key(|(_, sequence)| *sequence);
    found
}

pub(crate) fn corrupt_byte(path: &Path, at: u64) {
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(path)
        .unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[byte[0] ^ 0xff], at).unwrap();
    file.sync_all().unwrap();
}

pub(crate) fn recover_only(dir: &Path) -> Result<(), RecoveryError> {
    let ring = Ring::new(&RingOptions {
        entries: 32,
        small_buffers: 1,
        ..Default::default()
    });
    let ring = ring.unwrap();
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: 1 << 20,
    });
    block_on(&ring.clone(), async {
        let topics = Topics {
            name_of: &|_| Some("topic7".to_owned()),
            is_deleted: &|_| false,
        };
        let options = RecoveryOptions::default();
        recover(&options, &ring, &pool, dir, topics).await.map(drop)
    })
}

pub(crate) fn records(dir: &Path) -> Vec<u64> {
    run(dir, Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), LogConfig::default())
            .await
            .unwrap();
        numbers(&read_all(&broker.store, &log, 0, 1 << 20).await)
    })
}

#[test]
fn a_torn_last_commit_is_truncated() {
    let dir = tempfile::tempdir().unwrap();
    crash_after(dir.path(), 10);
    let (last, _) = *commits(&journal(dir.path())).last().unwrap();
    corrupt_byte(&journal(dir.path()), last + 300);
    assert_eq!(records(dir.path()), (0..9).collect::<Vec<_>>());
    // What follows takes its place.
    crash_after(dir.path(), 3);
    assert_eq!(records(dir.path()), (0..12).collect::<Vec<_>>());
}

#[test]
fn a_corrupt_commit_in_the_middle_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    crash_after(dir.path(), 10);
    let (middle, corrupt) = commits(&journal(dir.path()))[4];
    corrupt_byte(&journal(dir.path()), middle + 300);
    for _ in 0..2 {
        match recover_only(dir.path()) {
            Err(RecoveryError::CorruptJournal { sequence, .. }) => assert_eq!(sequence, corrupt),
            other => panic!("{other:?}"),
        }
    }
}

/// Tears the seventh of ten commits, and rewrites the last three as if so many earlier ones had been in flight.
fn crash_with_commits_in_flight(dir: &Path, earlier_in_flight: [u32; 3]) {
    crash_after(dir, 10);
    let path = journal(dir);
    let file = OpenOptions::new().write(true).open(&path).unwrap();
    let bytes = std::fs::read(&path).unwrap();
    let commits = JournalFile::read(&path).unwrap().unwrap().commits;
    for (commit, earlier_in_flight) in commits[7..].iter().zip(earlier_in_flight) {
        let whole =
            &bytes[usize::try_from(commit.position).unwrap()..][..commit.header.bytes as usize];
        let header = CommitHeader {
            earlier_in_flight,
            ..commit.header
        };
        let encoded = header.encode(std::iter::once(&whole[COMMIT_HEADER_BYTES..]));
        file.write_all_at(&encoded, commit.position).unwrap();
    }
    corrupt_byte(&path, commits[6].position + 300);
}

#[test]
fn commits_that_were_in_flight_with_a_torn_one_are_never_replayed() {
    let dir = tempfile::tempdir().unwrap();
    crash_with_commits_in_flight(dir.path(), [1, 2, 3]);
    let offline = JournalFile::read(&journal(dir.path())).unwrap().unwrap();
    assert_eq!((offline.commits.len(), offline.corruption.len()), (6, 0));
    // This commit takes the place and the sequence of the torn one, so the next three would follow it.
    crash_after(dir.path(), 1);
    assert_eq!(records(dir.path()), (0..7).collect::<Vec<_>>());
}

#[test]
fn a_corrupt_commit_that_any_later_one_confirms_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    crash_with_commits_in_flight(dir.path(), [1, 2, 2]);
    let offline = JournalFile::read(&journal(dir.path())).unwrap().unwrap();
    assert_eq!((offline.commits.len(), offline.corruption.len()), (9, 1));
    let recovered = recover_only(dir.path());
    assert_matches!(recovered, Err(RecoveryError::CorruptJournal { .. }));
}

/// A log whose records are in its segment, while only a note in the journal records that they are durable.
fn leave_a_note(dir: &Path) {
    run(dir, Setup::default(), async |broker| {
        let open = |partition| Log::open(&broker.store, id(partition), LogConfig::default());
        let (quiet, busy) = (open(0).await.unwrap(), open(1).await.unwrap());
        for number in 0..3 {
            append_durably(&broker.store, &quiet, &batch(number, 1, 500)).await;
        }
        // More than half of the journal: one checkpoint, after which it has no record of the quiet log.
        for number in 0..40 {
            append_durably(&broker.store, &busy, &batch(number, 1, 15_000)).await;
        }
        settle().await;
    });
    let names = std::fs::read_dir(dir.join("topic7-0")).unwrap();
    let mut names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert!(names.all(|name| !name.ends_with(".snapshot")));
}

#[test]
fn records_that_only_a_note_marks_durable_are_not_truncated() {
    for starts_between in 0..3 {
        let dir = tempfile::tempdir().unwrap();
        leave_a_note(dir.path());
        for _ in 0..starts_between {
            run(dir.path(), Setup::default(), async |_| {}); // without opening the log
        }
        corrupt_byte(&dir.path().join("topic7-0/00000000000000000000.log"), 1_300);
        for _ in 0..2 {
            let rejected = run(dir.path(), Setup::default(), async |broker| {
                let opened = Log::open(&broker.store, id(0), LogConfig::default()).await;
                opened.unwrap_err()
            });
            assert_matches!(rejected, OpenError::Corrupt { .. });
        }
    }
}

#[test]
fn a_store_that_fails_during_a_checkpoint_keeps_its_journal() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        append_durably(&broker.store, &log, &batch(0, 3, 500)).await;
        let mut checkpoint = pin!(broker.store.checkpoint());
        assert!(poll_once(&mut checkpoint).await.is_none());
        settle().await; // the segment is synced, and its note is not written yet
        broker.store.abandon();
        checkpoint.await.unwrap_err();
    });
    assert_eq!(records(dir.path()), [0, 1, 2]);
}

#[test]
fn recovery_uses_the_older_superblock_if_the_newer_is_torn() {
    let dir = tempfile::tempdir().unwrap();
    crash_after(dir.path(), 10);
    assert_eq!(records(dir.path()).len(), 10);
    let bytes = std::fs::read(journal(dir.path())).unwrap();
    let newest = Superblock::newest(&bytes[..8192]).unwrap();
    corrupt_byte(&journal(dir.path()), newest.file_position() + 40);
    assert_eq!(records(dir.path()), (0..10).collect::<Vec<_>>());
}

#[test]
fn a_partition_with_corrupt_acknowledged_records_fails_to_open() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        for number in 0..10 {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        broker.store.close().await.unwrap();
    });
    crash_after(dir.path(), 5);
    // Below what the journal has, so that replaying it does not repair it.
    std::fs::remove_file(dir.path().join("topic7-0/00000000000000000000.index")).unwrap();
    corrupt_byte(&dir.path().join("topic7-0/00000000000000000000.log"), 2_000);
    for _ in 0..3 {
        let rejected = run(dir.path(), Setup::default(), async |broker| {
            let opened = Log::open(&broker.store, id(0), LogConfig::default()).await;
            opened.map(|_| "opened")
        });
        assert_matches!(rejected, Err(OpenError::Corrupt { .. }));
    }
    let length = std::fs::metadata(dir.path().join("topic7-0/00000000000000000000.log"));
    assert!(length.unwrap().len() > 5_000, "nothing was cut");
}

/// The scan at startup begins at the last batch that the index knows; what precedes it in the last
/// page is taken into memory as it is.
#[test]
fn a_read_reports_a_batch_in_the_last_page_that_extends_past_the_end() {
    const LAST_OFFSET_DELTA: u64 = 23;
    let dir = tempfile::tempdir().unwrap();
    let config = LogConfig {
        index_interval_bytes: 1,
        ..Default::default()
    };
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), config);
        for number in 0..2 {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        broker.store.close().await.unwrap();
    });
    let segment = dir.path().join("topic7-0/00000000000000000000.log");
    corrupt_byte(&segment, LAST_OFFSET_DELTA + 2);
    let read = run(dir.path(), Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), config).await.unwrap();
        log.read(0, 1 << 20, log.end_offset(), true).await
    });
    assert_matches!(read, Err(ReadError::Corrupt { .. }));
}

/// A power failure can undo the removal after the log has passed that offset. An open descriptor
/// shows what the file would then contain.
#[test]
fn a_segment_beyond_the_end_is_emptied_before_it_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    crash_after(dir.path(), 3);
    assert_eq!(records(dir.path()), [0, 1, 2]);
    let segment = dir.path().join("topic7-0/00000000000000000008.log");
    std::fs::write(&segment, batch(8, 1, 500)).unwrap();
    let file = std::fs::File::open(&segment).unwrap();
    assert_eq!(records(dir.path()), [0, 1, 2]);
    assert!(!segment.exists());
    assert_eq!(file.metadata().unwrap().len(), 0);
}

#[test]
fn a_lost_snapshot_and_index_are_rebuilt_from_the_log() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        for number in 0..100 {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        broker.store.close().await.unwrap();
    });
    for entry in std::fs::read_dir(dir.path().join("topic7-0")).unwrap() {
        let path = entry.unwrap().path();
        if path
            .extension()
            .is_some_and(|extension| extension == "index" || extension == "snapshot")
        {
            std::fs::write(path, b"garbage").unwrap();
        }
    }
    assert_eq!(records(dir.path()), (0..100).collect::<Vec<_>>());
    assert_eq!(records(dir.path()), (0..100).collect::<Vec<_>>());
}

#[test]
fn entries_of_a_deleted_topic_are_skipped() {
    let dir = tempfile::tempdir().unwrap();
    crash_after(dir.path(), 5);
    let ring = Ring::new(&RingOptions {
        entries: 32,
        small_buffers: 1,
        ..Default::default()
    });
    let ring = ring.unwrap();
    let pool = ExtentPool::new(PoolOptions {
        idle_bytes_max: 1 << 20,
    });
    let report = block_on(&ring.clone(), async {
        let topics = Topics {
            name_of: &|_| None,
            is_deleted: &|_| true,
        };
        let options = RecoveryOptions::default();
        recover(&options, &ring, &pool, dir.path(), topics)
            .await
            .unwrap()
    });
    assert_eq!((report.skipped_entries, report.partitions), (5, 0));
}
