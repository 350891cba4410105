//! Resource use of a shard: few file descriptors suffice for many logs, and deleted logs free their
//! memory.

use std::fs::File;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::{Rc, Weak};

use futures_lite::future::or;
use storage::log::Log;

use crate::child;
use crate::harness::{
    Broker, Setup, append, append_durably, batch, id, numbers, read_all, run, settle,
    small_segments,
};

/// The ring, the journal and the tests' own take some of them.
const DESCRIPTORS: usize = 48;
const LOGS: i32 = 80;
/// One segment and a part of the next.
const BATCHES: u64 = 3;

async fn open_all(broker: &Broker) -> Vec<Rc<Log>> {
    let mut logs = Vec::new();
    for partition in 0..LOGS {
        let opened = Log::open(&broker.store, id(partition), small_segments(10_000)).await;
        logs.push(opened.unwrap());
    }
    logs
}

#[test]
fn few_descriptors_are_enough_for_many_logs() {
    let Some(dir) = &child::directory() else {
        let test = "limits::few_descriptors_are_enough_for_many_logs";
        return child::assert_passes_with_descriptors(DESCRIPTORS, test);
    };
    run(dir, Setup::default(), async |broker| {
        let logs = open_all(&broker).await;
        for number in 0..BATCHES {
            let batch = batch(number, 1, 4_000);
            for log in &logs {
                append(&broker.store, log, &batch).await;
            }
        }
        for log in &logs {
            let read = read_all(&broker.store, log, 0, 1 << 20).await;
            assert_eq!(numbers(&read), (0..BATCHES).collect::<Vec<_>>());
        }
        broker.store.close().await.unwrap();
    });
    run(dir, Setup::default(), async |broker| {
        assert_eq!(
            broker.report.entries, 0,
            "a clean stop leaves nothing to replay"
        );
        for log in open_all(&broker).await {
            let read = read_all(&broker.store, &log, 0, 1 << 20).await;
            assert_eq!(numbers(&read), (0..BATCHES).collect::<Vec<_>>());
        }
    });
}

#[test]
fn a_deletion_waits_for_a_descriptor() {
    let Some(dir) = &child::directory() else {
        let test = "limits::a_deletion_waits_for_a_descriptor";
        return child::assert_passes_with_descriptors(DESCRIPTORS, test);
    };
    run(dir, Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), small_segments(10_000));
        append_durably(&broker.store, &log, &batch(0, 1, 100)).await;
        log.complete_files().await.unwrap();
        assert!(Log::exists(&broker.store, &id(0)));
        // Takes every descriptor, also those that the store frees meanwhile.
        let mut taken = Vec::new();
        let mut deletion = pin!(log.delete());
        let starved = poll_fn(|context| {
            while broker.store.ring().list_dir(dir).is_ok() {
                taken.push(File::open(dir).unwrap());
            }
            deletion.as_mut().poll(context).map(Some)
        });
        let pause = async {
            settle().await;
            None
        };
        let early = or(starved, pause).await;
        assert!(early.is_none(), "{early:?}");
        drop(taken);
        deletion.await.unwrap();
        assert!(!Log::exists(&broker.store, &id(0)));
    });
}

#[test]
fn deleted_logs_leave_the_memory() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let mut deleted: Vec<Weak<Log>> = Vec::new();
        for partition in 0..200 {
            let log = Log::create(&broker.store, id(partition), small_segments(10_000));
            append_durably(&broker.store, &log, &batch(0, 1, 100)).await;
            deleted.push(Rc::downgrade(&log));
            log.delete().await.unwrap();
        }
        settle().await;
        let kept = deleted.iter().filter(|log| log.strong_count() > 0).count();
        assert!(kept <= 1, "{kept} of 200 deleted logs are kept");
    });
}
