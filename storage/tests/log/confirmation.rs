//! The commit by which an idle store confirms its last writes. The clock is simulated.

use std::assert_matches;
use std::path::Path;
use std::time::Duration;

use runtime::{clock, tasks};
use storage::log::{Log, LogConfig, OpenError};
use storage::recovery::RecoveryError;
use storage::store::{Purpose, Store};

use crate::faults::{commits, corrupt_byte, journal, records, recover_only};
use crate::harness::{Broker, Setup, append_durably, batch, id, run};

/// Goes straight to the segment.
const LARGE_BYTES: usize = 200_000;

fn run_simulated(dir: &Path, work: impl AsyncFnOnce(Broker) + Send) {
    run(dir, Setup::default(), async |broker| {
        clock::simulate(clock::monotonic());
        work(broker).await;
    });
}

/// Lets the timers fire.
async fn pass_seconds(seconds: u64) {
    for _ in 0..seconds {
        clock::simulate(clock::monotonic() + Duration::from_secs(1));
        tasks::idle().await;
    }
}

fn commits_count(store: &Store) -> u64 {
    store.write_counts().of(Purpose::Journal).writes
}

/// Waits for the write that confirms the earlier ones.
async fn become_idle(store: &Store) {
    let before = commits_count(store);
    pass_seconds(3).await;
    while commits_count(store) == before {
        tasks::idle().await;
    }
}

fn assert_corrupt_segment_is_reported(dir: &Path) {
    corrupt_byte(&dir.join("topic7-0/00000000000000000000.log"), 1_300);
    let rejected = run(dir, Setup::default(), async |broker| {
        let opened = Log::open(&broker.store, id(0), LogConfig::default()).await;
        opened.unwrap_err()
    });
    assert_matches!(rejected, OpenError::Corrupt { .. });
}

/// Writes a record every second, becomes idle for a minute, and crashes.
fn crash_when_idle(dir: &Path, count: u64) {
    run_simulated(dir, async |Broker { store, .. }| {
        let log = Log::create(&store, id(0), LogConfig::default());
        for number in 0..count {
            pass_seconds(1).await;
            append_durably(&store, &log, &batch(number, 1, 500)).await;
        }
        assert_eq!(commits_count(&store), count);
        become_idle(&store).await;
        pass_seconds(60).await;
    });
    assert_eq!(commits(&journal(dir)).len() as u64, count + 1);
}

#[test]
fn a_corrupt_last_commit_of_an_idle_store_fails_startup() {
    let dir = tempfile::tempdir().unwrap();
    crash_when_idle(dir.path(), 10);
    let (last, _) = commits(&journal(dir.path()))[9];
    corrupt_byte(&journal(dir.path()), last + 300);
    let recovered = recover_only(dir.path());
    assert_matches!(recovered, Err(RecoveryError::CorruptJournal { .. }));
}

#[test]
fn a_torn_confirmation_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    crash_when_idle(dir.path(), 3);
    let (confirmation, _) = commits(&journal(dir.path()))[3];
    corrupt_byte(&journal(dir.path()), confirmation + 5);
    assert_eq!(records(dir.path()), [0, 1, 2]);
}

#[test]
fn a_corrupt_last_direct_write_of_an_idle_store_is_not_truncated() {
    let dir = tempfile::tempdir().unwrap();
    run_simulated(dir.path(), async |Broker { store, .. }| {
        let log = Log::create(&store, id(0), LogConfig::default());
        append_durably(&store, &log, &batch(0, 1, LARGE_BYTES)).await;
        assert!(store.write_counts().of(Purpose::Direct).bytes > 0);
        become_idle(&store).await;
    });
    assert_corrupt_segment_is_reported(dir.path());
}

#[test]
fn a_busy_store_confirms_the_direct_write_of_an_idle_log_without_a_further_commit() {
    let dir = tempfile::tempdir().unwrap();
    run_simulated(dir.path(), async |Broker { store, .. }| {
        let [idle, busy] = [0, 1].map(|index| Log::create(&store, id(index), LogConfig::default()));
        append_durably(&store, &idle, &batch(0, 1, LARGE_BYTES)).await;
        for number in 0..5 {
            pass_seconds(1).await;
            append_durably(&store, &busy, &batch(number, 1, 500)).await;
        }
        assert_eq!(commits_count(&store), 6);
    });
    assert_corrupt_segment_is_reported(dir.path());
}
