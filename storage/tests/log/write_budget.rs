//! What a store counts as write operations, and what does not wait for an exhausted write budget.

use std::num::NonZeroU32;
use std::time::Duration;

use runtime::tasks::{timeout, yield_now};
use storage::log::{Log, LogConfig};

use crate::harness::{JOURNAL_BYTES, Setup, append, append_durably, batch, id, run};

/// Far below what the writes of these tests would take at one a second.
const HANG: Duration = Duration::from_secs(30);

fn with_budget(writes_per_second: u32) -> Setup {
    Setup {
        writes_per_second: NonZeroU32::new(writes_per_second),
        ..Setup::default()
    }
}

#[test]
fn without_a_budget_writes_are_counted_and_nothing_waits() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let log = Log::create(store, id(0), LogConfig::default());
        append_durably(store, &log, &batch(0, 1, 100_000)).await; // makes the file
        let before = store.write_counts();
        append_durably(store, &log, &batch(1, 1, 100)).await;
        append_durably(store, &log, &batch(2, 1, 900_000)).await;
        let after = store.write_counts();
        assert_eq!(after.commits() - before.commits(), 2);
        assert_eq!(after.operations - before.operations, 2 + 4);
        assert_eq!(after.budget_wait, Duration::ZERO);
    });
}

#[test]
fn appends_that_arrive_while_a_commit_waits_join_it() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), with_budget(1), async |broker| {
        let store = &broker.store;
        let log = Log::create(store, id(0), LogConfig::default());
        // Zeros for the journal have taken the slots of the next seconds.
        for number in 0..20 {
            append(store, &log, &batch(number, 1, 100)).await;
            runtime::tasks::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(log.durable().get(), 0);
        store.lift_write_budget();
        log.durable().wait_for(20).await.unwrap();
        assert_eq!(store.write_counts().commits(), 1);
        assert!(store.write_counts().budget_wait > Duration::ZERO);
    });
}

#[test]
fn a_full_journal_a_requested_checkpoint_and_a_shutdown_do_not_wait() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), with_budget(1), async |broker| {
        let store = &broker.store;
        let create = |partition| Log::create(store, id(partition), LogConfig::default());
        let logs: Vec<_> = (0..40).map(create).collect();
        let fill = async |round, bytes| {
            for log in &logs {
                append(store, log, &batch(round, 1, bytes)).await;
                yield_now().await;
            }
        };
        let bytes = usize::try_from(JOURNAL_BYTES).unwrap() / 20;
        timeout(HANG, fill(0, bytes)).await.unwrap();
        timeout(HANG, store.checkpoint()).await.unwrap().unwrap();
        fill(1, 100).await;
        timeout(HANG, store.close()).await.unwrap().unwrap();
        assert!(logs.iter().all(|log| log.durable().get() == 2));
    });
}
