//! Append, read, roll and reopen, after clean and unclean shutdowns.

use std::assert_matches;
use std::rc::Rc;
use std::time::Duration;

use runtime::clock::monotonic;
use runtime::tasks::{sleep_until, spawn, timeout};
use storage::journal::space::append_bytes;
use storage::log::{Log, LogConfig, LogPart, ReadError};

use crate::harness::{
    Broker, JOURNAL_BYTES, Setup, append, append_durably, batch, id, numbers, read_all, run, sent,
    settle, small_segments, valid,
};

#[test]
fn appended_records_are_durable_and_read_from_memory() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        let first = append_durably(&broker.store, &log, &batch(0, 10, 100)).await;
        let second = append_durably(&broker.store, &log, &batch(10, 1, 100)).await;
        assert_eq!((first.base_offset, first.last_offset), (0, 9));
        assert_eq!((second.base_offset, second.last_offset), (10, 10));
        assert_eq!(log.durable().get(), 11);
        let slice = log.read(10, 1 << 20, i64::MAX, true).await.unwrap();
        assert_matches!(&slice.parts[..], [LogPart::Segment(range)] if range.in_memory().is_some());
        let bytes = slice
            .to_vec(broker.store.ring(), broker.store.pool())
            .await
            .unwrap();
        assert_eq!(numbers(&bytes), [10]);
        assert_matches!(
            log.read(12, 1, i64::MAX, true).await,
            Err(ReadError::OutOfRange { start: 0, end: 11 })
        );
        assert!(log.read(11, 1, i64::MAX, true).await.unwrap().is_empty());
        assert!(log.read(0, 1, 10, false).await.unwrap().is_empty());
        assert!(log.read(3, 1 << 20, 9, true).await.unwrap().is_empty());
    });
}

#[test]
fn an_empty_partition_touches_no_disk() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let logs: Vec<Rc<Log>> = (0..100)
            .map(|partition| Log::create(&broker.store, id(partition), LogConfig::default()))
            .collect();
        assert_eq!(broker.store.tail_bytes(), 0);
        assert!(logs.iter().all(|log| log.size_bytes() == 0));
        broker.store.close().await.unwrap();
        assert!(!dir.path().join("topic7-0").exists());
    });
}

#[test]
fn appends_that_are_admitted_together_all_succeed() {
    const LOGS: i32 = 40;
    let setup = Setup {
        journal_bytes: 4 << 20,
        ..Setup::default()
    };
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), setup, async |broker| {
        let create = |partition| Log::create(&broker.store, id(partition), LogConfig::default());
        let logs: Vec<Rc<Log>> = (0..LOGS).map(create).collect();
        let batch = batch(0, 1, 20_000);
        for _ in 0..30 {
            let room = logs.len() as u64 * append_bytes(batch.len() as u64);
            broker.store.wait_until_due(broker.store.ticket(room)).await;
            for log in &logs {
                log.append(sent(&batch, &valid(&batch), 0), 5_000).unwrap();
            }
        }
    });
}

/// Each log that has an entry may want a note of the next checkpoint, and that takes room too.
#[test]
fn appends_to_new_logs_succeed_when_the_journal_has_just_enough_room() {
    let setup = Setup {
        journal_bytes: 4 << 20,
        ..Setup::default()
    };
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), setup, async |broker| {
        let create = |partition| Log::create(&broker.store, id(partition), LogConfig::default());
        let logs: Vec<Rc<Log>> = (0..300).map(create).collect();
        let has_room = |bytes| broker.store.is_due(broker.store.ticket(bytes));
        let batch = batch(0, 1, 1_000);
        let one = append_bytes(batch.len() as u64);
        let all = logs.len() as u64 * one;
        let append = |log: &Rc<Log>| {
            log.append(sent(&batch, &valid(&batch), 0), 5_000).unwrap();
        };
        for other in (1_000..).take_while(|_| has_room(all + one)) {
            append(&create(other));
        }
        assert!(has_room(all));
        logs.iter().for_each(append);
    });
}

/// Its records are deleted with it, and no task waits for them.
#[test]
fn a_log_that_is_deleted_while_it_is_written_out_does_not_fail_the_stop() {
    for micros in (0..4_000).step_by(100) {
        let dir = tempfile::tempdir().unwrap();
        run(dir.path(), Setup::default(), async |broker| {
            let log = Log::create(&broker.store, id(0), LogConfig::default());
            append(&broker.store, &log, &batch(0, 1, 20_000)).await;
            let deleting = spawn(async move {
                sleep_until(monotonic() + Duration::from_micros(micros)).await;
                log.delete().await
            });
            let closed = broker.store.close().await;
            assert!(closed.is_ok(), "deleted after {micros} us: {closed:?}");
            deleting.await.unwrap();
        });
    }
}

#[test]
fn a_crash_loses_nothing_that_was_acknowledged() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        for number in 0..50 {
            append_durably(&broker.store, &log, &batch(number, 1, 300)).await;
        }
    });
    run(dir.path(), Setup::default(), async |broker| {
        assert_eq!((broker.report.journals, broker.report.partitions), (1, 1));
        let log = Log::open(&broker.store, id(0), LogConfig::default())
            .await
            .unwrap();
        assert_eq!(log.end_offset(), 50);
        let bytes = read_all(&broker.store, &log, 0, 4_000).await;
        assert_eq!(numbers(&bytes), (0..50).collect::<Vec<_>>());
        append_durably(&broker.store, &log, &batch(50, 1, 300)).await;
    });
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::open(&broker.store, id(0), LogConfig::default())
            .await
            .unwrap();
        let bytes = read_all(&broker.store, &log, 0, 1 << 20).await;
        assert_eq!(numbers(&bytes), (0..51).collect::<Vec<_>>());
    });
}

#[test]
fn a_clean_stop_leaves_an_empty_journal_and_exact_files() {
    let dir = tempfile::tempdir().unwrap();
    let size = run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), LogConfig::default());
        for number in 0..50 {
            append(&broker.store, &log, &batch(number, 1, 300)).await;
        }
        broker.store.close().await.unwrap();
        assert_eq!(log.durable().get(), 50);
        log.size_bytes()
    });
    let file = dir.path().join("topic7-0/00000000000000000000.log");
    assert_eq!(std::fs::metadata(file).unwrap().len(), size);
    run(dir.path(), Setup::default(), async |broker| {
        assert_eq!((broker.report.commits, broker.report.partitions), (0, 0));
        let log = Log::open(&broker.store, id(0), LogConfig::default())
            .await
            .unwrap();
        let bytes = read_all(&broker.store, &log, 0, 1 << 20).await;
        assert_eq!(numbers(&bytes), (0..50).collect::<Vec<_>>());
    });
}

#[test]
fn large_appends_go_to_the_segment_and_survive_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("topic7-0/00000000000000000000.log");
    let file_bytes = || std::fs::metadata(&file).unwrap().len();
    let size = run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), small_segments(1 << 30));
        for number in 0..20 {
            let count = if number % 3 == 0 { 1 } else { 200 };
            append_durably(&broker.store, &log, &batch(number * 1_000, count, 1_000)).await;
        }
        log.size_bytes()
    });
    assert!(file_bytes() > size, "space is reserved ahead");
    run(dir.path(), Setup::default(), async |broker| {
        assert!(
            broker.report.bytes < 1 << 20,
            "only page tails are in the journal"
        );
        let log = Log::open(&broker.store, id(0), small_segments(1 << 30))
            .await
            .unwrap();
        assert_eq!(file_bytes(), size, "the open cuts what was reserved");
        let bytes = read_all(&broker.store, &log, 0, 300_000).await;
        let count = numbers(&bytes).len();
        assert_eq!(i64::try_from(count).unwrap(), log.end_offset());
        assert_eq!(count, 7 + 13 * 200);
    });
}

#[test]
fn segments_roll_and_are_read_when_sealed() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup {
        tail_bytes_max: 256 << 10,
        ..Setup::default()
    };
    let config = small_segments(100_000);
    run(dir.path(), setup, async |broker| {
        let log = Log::create(&broker.store, id(0), config);
        for number in 0..1_000 {
            append(&broker.store, &log, &batch(number, 1, 3_000)).await;
        }
        log.durable().wait_for(1_000).await.unwrap();
        let bytes = read_all(&broker.store, &log, 0, 64 << 10).await;
        assert_eq!(numbers(&bytes), (0..1_000).collect::<Vec<_>>());
        broker.store.close().await.unwrap();
        assert!(
            broker.store.tail_bytes() <= setup.tail_bytes_max,
            "{}",
            broker.store.tail_bytes()
        );
    });
    run(dir.path(), setup, async |broker| {
        let log = Log::open(&broker.store, id(0), config).await.unwrap();
        let slice = log.read(40, 64 << 10, i64::MAX, true).await.unwrap();
        assert_matches!(&slice.parts[..], [LogPart::Segment(range)] if range.in_memory().is_none());
        let bytes = read_all(&broker.store, &log, 0, 64 << 10).await;
        assert_eq!(numbers(&bytes), (0..1_000).collect::<Vec<_>>());
    });
}

/// Timestamps go up and down from segment to segment; segments are deleted and added between the searches.
#[test]
fn a_search_by_time_finds_the_first_record_of_all_segments() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), small_segments(2_000));
        let mut timestamps = Vec::new();
        for round in 0..4_u64 {
            for number in 0..40 {
                // 7 and 41 have no common factor: every remainder comes once
                let number = number * 7 % 41 + round * 5;
                append_durably(&broker.store, &log, &batch(number, 1, 900)).await;
                timestamps.push(1_000 + i64::try_from(number).unwrap());
            }
            settle().await;
            let start = log.advance_start_offset(25 * i64::try_from(round).unwrap());
            let start = usize::try_from(start.await.unwrap()).unwrap();
            log.enforce_retention(1_000).await.unwrap();
            for timestamp in 995..1_070 {
                let first = timestamps
                    .iter()
                    .skip(start)
                    .position(|at| *at >= timestamp);
                let found = log.offset_for_timestamp(timestamp).await.unwrap();
                let found = found.map(|found| usize::try_from(found.offset).unwrap());
                assert_eq!(found, first.map(|first| first + start));
            }
            let latest = timestamps.iter().skip(start).max().copied();
            let found = log.max_timestamp().await.unwrap();
            assert_eq!(found.map(|found| found.timestamp), latest);
        }
    });
}

#[test]
fn timestamps_lead_to_offsets_in_memory_and_in_files() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup {
        tail_bytes_max: 128 << 10,
        ..Setup::default()
    };
    let config = small_segments(50_000);
    let check = async |log: &Log| {
        for offset in [0, 1, 99, 100, 250, 399] {
            let found = log
                .offset_for_timestamp(1_000 + offset)
                .await
                .unwrap()
                .unwrap();
            assert_eq!((found.offset, found.timestamp), (offset, 1_000 + offset));
        }
        assert_eq!(
            log.offset_for_timestamp(0).await.unwrap().unwrap().offset,
            0
        );
        assert_eq!(log.offset_for_timestamp(1_400).await.unwrap(), None);
        assert_eq!(log.max_timestamp().await.unwrap().unwrap().offset, 399);
    };
    run(dir.path(), setup, async |broker| {
        let log = Log::create(&broker.store, id(0), config);
        for number in 0..200 {
            append(&broker.store, &log, &batch(number * 2, 2, 800)).await;
        }
        log.durable().wait_for(400).await.unwrap();
        check(&log).await;
        broker.store.close().await.unwrap();
    });
    run(dir.path(), setup, async |broker| {
        let log = Log::open(&broker.store, id(0), config).await.unwrap();
        check(&log).await;
    });
}

#[test]
fn a_deleted_log_frees_its_name() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let log = Log::create(&broker.store, id(0), small_segments(50_000));
        for number in 0..100 {
            append(&broker.store, &log, &batch(number, 1, 3_000)).await;
        }
        log.durable().wait_for(100).await.unwrap();
        log.delete().await.unwrap();
        let mut other = id(0);
        other.topic_id = protocol::types::Uuid::from_bytes([8; 16]);
        let log = Log::create(&broker.store, other, LogConfig::default());
        append_durably(&broker.store, &log, &batch(0, 1, 100)).await;
        broker.store.close().await.unwrap();
        assert_eq!(log.end_offset(), 1);
    });
}

/// Whatever a deletion comes upon: the first append of a log makes its directory.
#[test]
fn a_deletion_waits_for_users_of_the_directory() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        for micros in (0..4_000).step_by(100) {
            let log = Log::create(&broker.store, id(0), LogConfig::default());
            append(&broker.store, &log, &batch(0, 1, 400_000)).await;
            sleep_until(monotonic() + Duration::from_micros(micros)).await;
            log.delete().await.unwrap();
            sleep_until(monotonic() + Duration::from_millis(5)).await;
            assert!(
                !dir.path().join("topic7-0").exists(),
                "deleted after {micros} us"
            );
        }
        broker.store.close().await.unwrap();
    });
}

#[test]
fn an_unreferenced_log_is_closed_with_its_store() {
    let dir = tempfile::tempdir().unwrap();
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::create(&store, id(0), LogConfig::default());
            append_durably(&store, &log, &batch(0, 10, 500)).await;
            drop(log);
            store.close().await.unwrap();
        },
    );
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let log = Log::open(&store, id(0), LogConfig::default()).await;
            assert_eq!(log.unwrap().end_offset(), 10);
        },
    );
}

#[test]
fn memory_is_used_again_once_the_tails_are_full() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup {
        tail_bytes_max: 2 << 20,
        ..Setup::default()
    };
    run(dir.path(), setup, async |Broker { store, .. }| {
        // The index entries of a checkpoint must fit a page, or a later one takes a larger block.
        let config = LogConfig {
            index_interval_bytes: 1 << 20,
            ..LogConfig::default()
        };
        let log = Log::create(&store, id(0), config);
        let mut memory = [0; 4];
        for (round, memory) in (0..).zip(&mut memory) {
            for number in 0..100 {
                let first = (round * 100 + number) * 10;
                append_durably(&store, &log, &batch(first, 10, 8_000)).await;
            }
            *memory = store.pool().allocated_bytes();
        }
        assert!(memory[0] < 12 << 20, "{memory:?}");
        assert_eq!(memory[1], memory[3], "{memory:?}");
    });
}

/// An append while the store closes, such as that of a coordinator that ends a transaction, is either
/// rejected or kept.
#[test]
fn what_is_acknowledged_while_the_store_closes_is_kept() {
    const LOGS: i32 = 24;
    const APPENDS_MAX: u64 = 200;
    const QUIET: Duration = Duration::from_millis(100);
    let dir = tempfile::tempdir().unwrap();
    let acknowledged = run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            let mut writers = Vec::new();
            for partition in 0..LOGS {
                let opened = Log::open(&store, id(partition), LogConfig::default()).await;
                let log = opened.unwrap();
                append_durably(&store, &log, &batch(0, 1, 100)).await;
                writers.push(spawn(async move {
                    for number in 1..APPENDS_MAX {
                        let batch = batch(number, 1, 100);
                        let Ok(appended) = log.append(sent(&batch, &valid(&batch), 0), 5_000)
                        else {
                            return number;
                        };
                        let durable = log.durable();
                        let durable = durable.wait_for(appended.last_offset + 1);
                        if !matches!(timeout(QUIET, durable).await, Ok(Ok(_))) {
                            return number;
                        }
                    }
                    APPENDS_MAX
                }));
            }
            store.close().await.unwrap();
            let mut acknowledged = Vec::new();
            for writer in writers {
                acknowledged.push(writer.await);
            }
            acknowledged
        },
    );
    run(
        dir.path(),
        Setup::default(),
        async |Broker { store, .. }| {
            for (partition, count) in (0..).zip(&acknowledged) {
                let opened = Log::open(&store, id(partition), LogConfig::default()).await;
                let end_offset = opened.unwrap().end_offset().unsigned_abs();
                assert!(end_offset >= *count, "{partition}: {end_offset} of {count}");
            }
        },
    );
}

/// The journal gets longer for many logs that grow slowly; a crash at any length of it costs nothing.
#[test]
fn a_journal_that_has_grown_for_many_logs_is_replayed() {
    const LOGS: i32 = 40;
    let dir = tempfile::tempdir().unwrap();
    let length = || dir.path().join("journal-0").metadata().unwrap().len();
    let rounds = 60;
    for run_once in 0..3 {
        run(dir.path(), Setup::default(), async |broker| {
            assert_eq!(length(), JOURNAL_BYTES, "as long as asked for");
            let mut logs = Vec::new();
            for partition in 0..LOGS {
                let opened = Log::open(&broker.store, id(partition), LogConfig::default()).await;
                logs.push(opened.unwrap());
            }
            for log in &logs {
                let bytes = read_all(&broker.store, log, 0, 1 << 20).await;
                assert_eq!(numbers(&bytes), (0..run_once * rounds).collect::<Vec<_>>());
            }
            for number in run_once * rounds..(run_once + 1) * rounds {
                for log in &logs {
                    append(&broker.store, log, &batch(number, 1, 3_000)).await;
                }
            }
            for log in &logs {
                log.durable().wait_for(log.end_offset()).await.unwrap();
            }
            assert!(length() > 3 * JOURNAL_BYTES);
        });
    }
}
