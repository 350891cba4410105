//! A partition whose directory is lost or emptied does not silently restart as an empty log. The
//! other partitions are served, and restoring the directory restores its records.

use std::assert_matches;
use std::fs;
use std::path::{Path, PathBuf};

use protocol::partition_id::PartitionId;
use storage::log::{Log, LogConfig, OpenError};

use crate::harness::{Broker, Setup, append_durably, batch, id, numbers, read_all, run};

fn dir_of(data_dir: &Path, partition: i32) -> PathBuf {
    data_dir.join(format!("topic7-{partition}"))
}

async fn open(broker: &Broker, partition: i32) -> Result<std::rc::Rc<Log>, OpenError> {
    Log::open(&broker.store, id(partition), LogConfig::default()).await
}

/// Appends to a partition, and stops cleanly, or crashes.
fn fill(data_dir: &Path, partition: i32, records: std::ops::Range<u64>, cleanly: bool) {
    run(data_dir, Setup::default(), async |broker| {
        let log = open(&broker, partition).await.unwrap();
        for number in records {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        if cleanly {
            broker.store.close().await.unwrap();
        }
    });
}

fn records(data_dir: &Path, partition: i32) -> Result<Vec<u64>, OpenError> {
    run(data_dir, Setup::default(), async |broker| {
        let log = open(&broker, partition).await?;
        Ok(numbers(&read_all(&broker.store, &log, 0, 1 << 20).await))
    })
}

fn is_missing<T>(opened: &Result<T, OpenError>) -> bool {
    matches!(opened, Err(OpenError::Missing { .. }))
}

fn offline_partitions(data_dir: &Path) -> Vec<i32> {
    run(data_dir, Setup::default(), async |broker| {
        broker
            .report
            .offline
            .iter()
            .map(|PartitionId { index: at, .. }| *at)
            .collect()
    })
}

#[test]
fn a_lost_directory_is_reported_until_it_is_restored() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    fill(dir.path(), 1, 0..5, true);
    let (lost, away) = (dir_of(dir.path(), 0), dir.path().join("away"));
    fs::rename(&lost, &away).unwrap();
    for _ in 0..2 {
        assert_eq!(offline_partitions(dir.path()), [0]);
        assert!(is_missing(&records(dir.path(), 0)));
        assert_eq!(records(dir.path(), 1).unwrap(), [0, 1, 2, 3, 4]);
    }
    assert!(!lost.exists());
    fs::rename(&away, &lost).unwrap();
    assert_eq!(offline_partitions(dir.path()), []);
    assert_eq!(records(dir.path(), 0).unwrap(), [0, 1, 2, 3, 4]);
}

#[test]
fn journal_entries_of_a_lost_directory_are_kept() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    fill(dir.path(), 0, 5..9, false);
    let (lost, away) = (dir_of(dir.path(), 0), dir.path().join("away"));
    fs::rename(&lost, &away).unwrap();
    for _ in 0..2 {
        assert_eq!(offline_partitions(dir.path()), [0]);
    }
    fs::rename(&away, &lost).unwrap();
    assert_eq!(records(dir.path(), 0).unwrap(), (0..9).collect::<Vec<_>>());
}

#[test]
fn an_emptied_or_foreign_directory_is_reported_as_lost() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    let lost = dir_of(dir.path(), 0);
    for name in ["partition.metadata", "nothing"] {
        for entry in fs::read_dir(&lost).unwrap() {
            let entry = entry.unwrap();
            if entry.file_name() != name {
                fs::remove_file(entry.path()).unwrap();
            }
        }
        assert!(is_missing(&records(dir.path(), 0)), "{name}");
    }
    let other = "version: 0\ntopic_id: AQEBAQEBAQEBAQEBAQEBAQ";
    fs::write(lost.join("partition.metadata"), other).unwrap();
    assert!(is_missing(&records(dir.path(), 0)));
    assert!(lost.exists());
}

#[test]
fn the_journal_is_not_replayed_into_the_directory_of_another_topic() {
    let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    fill(dir.path(), 0, 0..5, false);
    fill(other.path(), 0, 100..103, true);
    let partition_dir = dir_of(dir.path(), 0);
    if partition_dir.exists() {
        fs::remove_dir_all(&partition_dir).unwrap();
    }
    fs::rename(dir_of(other.path(), 0), &partition_dir).unwrap();
    let metadata = "version: 0\ntopic_id: AQEBAQEBAQEBAQEBAQEBAQ";
    fs::write(partition_dir.join("partition.metadata"), metadata).unwrap();
    let segment = |dir: &Path| fs::read(dir.join("00000000000000000000.log")).unwrap();
    let before = segment(&partition_dir);

    assert_eq!(records(dir.path(), 0).unwrap(), [0, 1, 2, 3, 4]);
    let stray = fs::read_dir(dir.path())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .find(|path| path.to_string_lossy().ends_with("-stray"));
    assert_eq!(segment(&stray.unwrap()), before);
}

#[test]
fn a_directory_lost_while_its_log_is_closed_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker, 1).await.unwrap();
        append_durably(&broker.store, &log, &batch(0, 1, 300_000)).await;
        drop(log);
        broker.store.close().await.unwrap();
        for partition in [0, 1] {
            fs::remove_dir_all(dir_of(dir.path(), partition)).unwrap();
            assert!(is_missing(&open(&broker, partition).await));
        }
        assert_eq!(open(&broker, 2).await.unwrap().end_offset(), 0);
    });
}

#[test]
fn a_missing_or_corrupt_inventory_is_rebuilt_from_the_directories() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    assert_eq!(offline_partitions(dir.path()), []);
    let list = dir.path().join("inventory");
    for corrupt_byte in [None, Some("+ nonsense\n")] {
        match corrupt_byte {
            None => fs::remove_file(&list).unwrap(),
            Some(text) => fs::write(&list, text).unwrap(),
        }
        assert_eq!(offline_partitions(dir.path()), []);
        let (lost, away) = (dir_of(dir.path(), 0), dir.path().join("away"));
        fs::rename(&lost, &away).unwrap();
        assert_eq!(offline_partitions(dir.path()), [0]);
        fs::rename(&away, &lost).unwrap();
    }
}

/// The shards write the lines of one partition as it moves between them, and its directory is gone at the next startup.
#[test]
fn a_directory_is_lost_if_its_latest_line_lists_it_whichever_shard_wrote_that() {
    const SHARDS: usize = 3;
    const LINES: u32 = 3;
    let source = tempfile::tempdir().unwrap();
    fill(source.path(), 0, 0..1, true);
    run(source.path(), Setup::default(), async |broker| {
        open(&broker, 0).await.unwrap().delete().await.unwrap();
    });
    let [listing, removal] = ["inventory", "inventory.0"]
        .map(|name| fs::read_to_string(source.path().join(name)).unwrap());
    for was_listed in [false, true] {
        for writers in 0..SHARDS.pow(LINES) {
            let dir = tempfile::tempdir().unwrap();
            let at_startup = if was_listed { listing.as_str() } else { "" };
            fs::write(dir.path().join("inventory"), at_startup).unwrap();
            let (mut is_listed, mut files) = (was_listed, [const { String::new() }; SHARDS]);
            for line in 0..LINES {
                is_listed = !is_listed;
                let file = &mut files[writers / SHARDS.pow(line) % SHARDS];
                file.push_str(if is_listed { &listing } else { &removal });
            }
            for (shard, file) in files.iter().enumerate() {
                fs::write(dir.path().join(format!("inventory.{shard}")), file).unwrap();
            }
            let expected = Vec::from_iter(is_listed.then_some(0));
            assert_eq!(offline_partitions(dir.path()), expected, "{files:?}");
        }
    }
}

#[test]
fn a_deleted_partition_is_not_reported_as_lost() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    run(dir.path(), Setup::default(), async |broker| {
        let log = open(&broker, 0).await.unwrap();
        log.delete().await.unwrap();
    });
    assert_eq!(offline_partitions(dir.path()), []);
    assert_eq!(records(dir.path(), 0).unwrap(), Vec::<u64>::new());
}

#[test]
fn a_deleted_replica_that_is_reassigned_starts_empty() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path(), 0, 0..5, true);
    run(dir.path(), Setup::default(), async |broker| {
        for numbers in [5..9, 20..22] {
            let log = open(&broker, 0).await.unwrap();
            for number in numbers {
                append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
            }
            log.delete().await.unwrap();
            broker.store.checkpoint().await.unwrap();
        }
        let log = open(&broker, 0).await.unwrap();
        assert_eq!(log.end_offset(), 0);
        append_durably(&broker.store, &log, &batch(30, 1, 500)).await;
    });
    assert_eq!(offline_partitions(dir.path()), []);
    assert_eq!(records(dir.path(), 0).unwrap(), [30]);
}

#[test]
fn a_lost_first_segment_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let config = LogConfig {
        segment_bytes: 4_000,
        ..LogConfig::default()
    };
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), config).await.unwrap();
        for number in 0..30 {
            append_durably(&broker.store, &log, &batch(number, 1, 500)).await;
        }
        broker.store.close().await.unwrap();
    });
    fs::remove_file(dir_of(dir.path(), 0).join(format!("{:020}.log", 0))).unwrap();
    let opened = records(dir.path(), 0);
    assert_matches!(opened, Err(OpenError::Corrupt { .. }));
}
