//! Recovery has the same result on any number of threads, and with any amount of memory.

use std::fs;
use std::path::Path;

use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks::block_on;
use storage::journal::format::{PAGE_BYTES, SUPERBLOCKS_BYTES};
use storage::log::{Log, LogConfig};
use storage::recovery::{self, RecoveryError, RecoveryOptions, RecoveryReport, Topics};

use crate::harness::{Setup, append_durably, batch, id, numbers, read_all, run};

const JOURNALS: u32 = 5;
const PARTITIONS: i32 = 6;
const THREADS: [u32; 3] = [1, 2, 7];

/// Leaves journals that each have one commit for every partition, and empty segments.
fn leave_journals(dir: &Path) {
    let mut journals = Vec::new();
    for shard in 0..JOURNALS {
        let setup = Setup {
            shard,
            ..Setup::default()
        };
        run(dir, setup, async |broker| {
            for partition in 0..PARTITIONS {
                let log = Log::open(&broker.store, id(partition), LogConfig::default());
                let log = log.await.unwrap();
                append_durably(&broker.store, &log, &batch(shard.into(), 1, 500)).await;
            }
        });
        let path = dir.join(format!("journal-{shard}"));
        journals.push((fs::read(&path).unwrap(), path));
    }
    for (bytes, path) in journals {
        fs::write(path, bytes).unwrap();
    }
    for partition in 0..PARTITIONS {
        let segment = format!("topic7-{partition}/00000000000000000000.log");
        fs::write(dir.join(segment), []).unwrap();
    }
}

fn recover(
    options: &RecoveryOptions,
    pool: &ExtentPool,
    dir: &Path,
) -> Result<RecoveryReport, RecoveryError> {
    let ring = Ring::new(&RingOptions::default()).unwrap();
    let topics = Topics {
        name_of: &|_| Some("topic7".to_owned()),
        is_deleted: &|_| false,
    };
    block_on(&ring, recovery::recover(options, &ring, pool, dir, topics))
}

#[test]
fn a_journal_that_is_larger_than_the_memory_is_replayed_in_parts() {
    // Larger batches would bypass the journal on a slow disk.
    const BATCH_BYTES: usize = 8_000;
    const BATCHES: u64 = 2_250;
    let setup = Setup {
        journal_bytes: 64 << 20,
        ..Setup::default()
    };
    for threads in [1, 2] {
        let dir = tempfile::tempdir().unwrap();
        run(dir.path(), setup, async |broker| {
            let log = Log::create(&broker.store, id(0), LogConfig::default());
            for number in 0..BATCHES {
                append_durably(&broker.store, &log, &batch(number, 1, BATCH_BYTES)).await;
            }
        });
        fs::write(dir.path().join("topic7-0/00000000000000000000.log"), []).unwrap();
        let options = RecoveryOptions {
            threads,
            held_bytes_max: 1 << 20,
            ..RecoveryOptions::default()
        };
        // This pool frees nothing, so it ends with the most that one thread has used.
        let idle_bytes_max = 1 << 30;
        let pool = ExtentPool::new(PoolOptions { idle_bytes_max });
        let report = recover(&options, &pool, dir.path()).unwrap();
        assert_eq!(report.commits, BATCHES);
        assert!(pool.allocated_bytes() < 12 << 20, "{pool:?}");
        run(dir.path(), setup, async |broker| {
            let log = Log::open(&broker.store, id(0), LogConfig::default());
            let bytes = read_all(&broker.store, &log.await.unwrap(), 0, 1 << 20).await;
            assert_eq!(numbers(&bytes), Vec::from_iter(0..BATCHES));
        });
    }
}

#[test]
fn a_segment_is_rewritten_only_from_its_first_wrong_entry() {
    const BATCHES: u64 = 20;
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        for number in 0..BATCHES {
            append_durably(&broker.store, &log, &batch(number, 1, 8_000)).await;
        }
    });
    let (journal, segment) = (
        dir.path().join("journal-0"),
        dir.path().join("topic7-0/00000000000000000000.log"),
    );
    let entries = fs::read(&journal).unwrap();
    let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
    let replay = || {
        fs::write(&journal, &entries).unwrap();
        let report = recover(&RecoveryOptions::default(), &pool, dir.path());
        assert_eq!(report.unwrap().commits, BATCHES);
        fs::read(&segment).unwrap()
    };
    let intact = replay();
    let modified = || fs::metadata(&segment).unwrap().modified().unwrap();
    let before = modified();
    assert!(replay() == intact && modified() == before);
    for position in [0, intact.len() / 2, intact.len() - 1] {
        let mut corrupt = intact.clone();
        corrupt[position] ^= 1;
        fs::write(&segment, corrupt).unwrap();
        assert!(replay() == intact, "byte {position}");
    }
}

#[test]
fn partitions_that_are_spread_over_journals_are_replayed_completely() {
    for recovery_threads in THREADS {
        let dir = tempfile::tempdir().unwrap();
        leave_journals(dir.path());
        let setup = Setup {
            recovery_threads,
            ..Setup::default()
        };
        run(dir.path(), setup, async |broker| {
            let report = &broker.report;
            assert_eq!((report.commits, report.partitions), (30, 6));
            assert_eq!(report.bytes, 30 * batch(0, 1, 500).len() as u64);
            for partition in 0..PARTITIONS {
                let log = Log::open(&broker.store, id(partition), LogConfig::default());
                let bytes = read_all(&broker.store, &log.await.unwrap(), 0, 1 << 20).await;
                assert_eq!(numbers(&bytes), [0, 1, 2, 3, 4]);
            }
        });
    }
}

#[test]
fn the_first_corrupt_journal_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    leave_journals(dir.path());
    for name in ["journal-1", "journal-3"] {
        let path = dir.path().join(name);
        let mut bytes = fs::read(&path).unwrap();
        bytes[usize::try_from(SUPERBLOCKS_BYTES + PAGE_BYTES + 300).unwrap()] ^= 0xff;
        fs::write(path, bytes).unwrap();
    }
    let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
    for threads in THREADS {
        let options = RecoveryOptions {
            threads,
            ..RecoveryOptions::default()
        };
        match recover(&options, &pool, dir.path()) {
            Err(RecoveryError::CorruptJournal { path, sequence, .. }) => {
                assert_eq!((path, sequence), (dir.path().join("journal-1"), 2));
            }
            other => panic!("{other:?}"),
        }
    }
}
