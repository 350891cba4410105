//! Recovery has the same result on any number of threads.

use std::fs;
use std::path::Path;

use runtime::extent::{ExtentPool, PoolOptions};
use runtime::ring::{Ring, RingOptions};
use runtime::tasks::block_on;
use storage::journal::format::{PAGE_BYTES, SUPERBLOCKS_BYTES};
use storage::log::{Log, LogConfig};
use storage::recovery::{RecoveryError, RecoveryThreads, Topics, recover_on};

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
    let ring = Ring::new(&RingOptions::default()).unwrap();
    let pool = ExtentPool::new(PoolOptions { idle_bytes_max: 0 });
    let topics = Topics {
        name_of: &|_| Some("topic7".to_owned()),
        is_deleted: &|_| false,
    };
    for count in THREADS {
        let threads = RecoveryThreads {
            count,
            ..RecoveryThreads::default()
        };
        let recovering = recover_on(&threads, &ring, &pool, dir.path(), topics);
        match block_on(&ring, recovering) {
            Err(RecoveryError::CorruptJournal { path, sequence, .. }) => {
                assert_eq!((path, sequence), (dir.path().join("journal-1"), 2));
            }
            other => panic!("{other:?}"),
        }
    }
}
