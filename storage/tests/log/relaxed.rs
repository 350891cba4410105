//! A relaxed log acknowledges from memory. A clean shutdown keeps everything, and a crash keeps a prefix. In the unsynced
//! journal of an earlier version, records after a hole never reappear.

use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::time::Duration;

use runtime::tasks::{sleep, timeout};
use storage::journal::format::Superblock;
use storage::log::{Log, LogConfig};
use storage::store::Purpose;

use crate::faults::{commits, corrupt_byte, journal};
use crate::harness::{
    Broker, Setup, append, append_durably, batch, id, numbers, read_all, run, sent, valid,
};

const HANG: Duration = Duration::from_secs(30);

fn relaxed() -> LogConfig {
    LogConfig {
        is_relaxed: true,
        ..LogConfig::default()
    }
}

/// Appends batches of one record, each in a commit of its own.
fn commit_each(dir: &Path, records: std::ops::Range<u64>) {
    run(dir, Setup::default(), async |Broker { store, .. }| {
        let log = Log::open(&store, id(0), LogConfig::default()).await;
        let log = log.unwrap();
        for number in records {
            append_durably(&store, &log, &batch(number, 1, 500)).await;
        }
    });
}

fn superblock(dir: &Path) -> Superblock {
    Superblock::newest(&std::fs::read(journal(dir)).unwrap()[..8192]).unwrap()
}

/// Leaves record 0 in its segment, and 1 to 9 in a journal that is marked as unsynced and has lost one commit.
fn unsynced_journal(dir: &Path, lost_commit: usize) {
    run(dir, Setup::default(), async |Broker { store, .. }| {
        let log = Log::create(&store, id(0), LogConfig::default());
        append(&store, &log, &batch(0, 1, 500)).await;
        sleep(Duration::from_millis(300)).await;
        store.close().await.unwrap();
    });
    assert!(superblock(dir).prewritten, "zeros would hide old commits");
    commit_each(dir, 1..10);
    let unsynced = Superblock {
        relaxed: true,
        ..superblock(dir)
    };
    let file = std::fs::File::options()
        .write(true)
        .open(journal(dir))
        .unwrap();
    file.write_all_at(&unsynced.encode(), unsynced.file_position())
        .unwrap();
    let written = commits(&journal(dir));
    assert!(written.len() == 9, "{written:?}");
    corrupt_byte(&journal(dir), written[lost_commit].0 + 300);
}

fn records(dir: &Path) -> Vec<u64> {
    run(dir, Setup::default(), async |Broker { store, report }| {
        assert!(report.errors.is_empty(), "{:?}", report.errors);
        let log = Log::open(&store, id(0), LogConfig::default()).await;
        numbers(&read_all(&store, &log.unwrap(), 0, 1 << 20).await)
    })
}

#[test]
fn records_of_an_earlier_leader_epoch_are_committed_only_from_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), relaxed());
            let append_in = |epoch, number| {
                let bytes = batch(number, 1, 100);
                log.append(sent(&bytes, &valid(&bytes), epoch), 0).unwrap();
            };
            let offsets = || (log.high_watermark().get(), log.synced_offset());
            log.set_replicated(0);
            append_in(0, 0);
            log.set_leader_epoch(2);
            log.set_replicated(i64::MAX);
            assert_eq!(offsets(), (0, 0));
            log.high_watermark().wait_for(1).await.unwrap();
            append_in(1, 1);
            assert_eq!(offsets(), (1, 1));
            log.high_watermark().wait_for(2).await.unwrap();
            append_in(2, 2);
            assert_eq!(offsets(), (3, 2));
        },
    );
}

#[test]
fn a_clean_stop_keeps_everything_and_few_bytes_go_through_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), relaxed());
            for number in 0..2_000 {
                append(&store, &log, &batch(number, 1, 2_000)).await;
                assert_eq!(log.durable().get(), log.end_offset());
                runtime::tasks::turn_end().await;
            }
            append(&store, &log, &batch(2_000, 100, 2_000)).await;
            store.close().await.unwrap();
            assert!(store.write_counts().of(Purpose::Journal).bytes < log.size_bytes() / 20);
        },
    );
    assert_eq!(records(dir.path()), (0..2_100).collect::<Vec<_>>());
}

#[test]
fn a_crash_keeps_what_was_written_after_the_delay() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), relaxed());
            append(&store, &log, &batch(0, 1, 500)).await;
            let written = async {
                while log.synced_offset() == 0 {
                    sleep(Duration::from_millis(20)).await;
                }
            };
            timeout(HANG, written).await.unwrap();
            append(&store, &log, &batch(1, 1, 500)).await;
            assert_eq!(log.high_watermark().get(), 2);
            assert_eq!(log.high_watermark_checkpoint().high_watermark, 1);
        },
    );
    assert_eq!(records(dir.path()), [0]);
}

#[test]
fn a_relaxed_append_does_not_acknowledge_an_earlier_durable_one() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), relaxed());
            for (number, config) in (0..).zip([relaxed(), LogConfig::default(), relaxed()]) {
                log.set_config(config);
                append(&store, &log, &batch(number, 1, 500)).await;
                assert_eq!(log.durable().get(), 1);
            }
            log.durable().wait_for(3).await.unwrap();
            assert!(log.synced_offset() >= 2);
        },
    );
}

#[test]
fn what_follows_a_lost_commit_never_returns() {
    let dir = tempfile::tempdir().unwrap();
    unsynced_journal(dir.path(), 3);
    // Takes the place of the lost one, in the log and in the journal.
    commit_each(dir.path(), 100..101);
    assert!(!superblock(dir.path()).relaxed);
    assert_eq!(records(dir.path()), [0, 1, 2, 3, 100]);
    commit_each(dir.path(), 101..103);
    assert_eq!(records(dir.path()), [0, 1, 2, 3, 100, 101, 102]);
}

#[test]
fn a_lost_first_commit_leaves_the_others_behind() {
    let dir = tempfile::tempdir().unwrap();
    unsynced_journal(dir.path(), 0);
    commit_each(dir.path(), 100..101);
    assert_eq!(records(dir.path()), [0, 100]);
}

#[test]
fn the_log_start_offset_moves_only_over_records_that_are_on_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), relaxed());
            append_durably(&store, &log, &batch(0, 10, 100)).await;
            assert_eq!(log.synced_offset(), 0, "the batch is only in memory");
            assert_eq!(log.advance_start_offset(5).await.unwrap(), 5);
            assert_eq!(log.synced_offset(), 10);
        },
    );
}
