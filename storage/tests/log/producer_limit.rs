//! The limit of the producer state: who is evicted, and who is refused. The clock is simulated.

use std::rc::Rc;
use std::time::Duration;

use protocol::records::{BatchBuilder, BatchOptions};
use protocol::types::Uuid;
use runtime::clock;
use storage::log::producer_state::transactions::{Marker, TransactionEnd};
use storage::log::{AppendError, Appended, Log, LogConfig, LogId, Origin};
use storage::store::Store;

use crate::harness::{Setup, ended, id, run, sent, valid};

/// The lowest limit that a store can have.
const LIMIT: i64 = 16;
const REFUSED: Result<Appended, AppendError> = Err(AppendError::TooManyProducers);

/// Runs `work` with two partitions of one topic, and one of another.
fn with_logs(work: impl FnOnce(&Store, [Rc<Log>; 3]) + Send) {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        clock::simulate(Duration::ZERO);
        broker.store.limit_producer_bytes(0);
        let other = LogId {
            topic_id: Uuid::from_bytes([8; 16]),
            topic: "topic8".into(),
            partition: 0,
        };
        let create = |id| Log::create(&broker.store, id, LogConfig::default());
        work(&broker.store, [id(0), id(1), other].map(create));
    });
}

fn batch_of(producer_id: i64, base_sequence: i32, base_offset: i64) -> Vec<u8> {
    let mut builder = BatchBuilder::new(BatchOptions {
        producer_id,
        producer_epoch: 0,
        base_sequence,
        ..Default::default()
    });
    builder.append(4_000, None, Some(b"value"), &[]);
    let mut batch = builder.build().to_vec();
    batch[..8].copy_from_slice(&base_offset.to_be_bytes());
    batch
}

fn send(log: &Rc<Log>, producer_id: i64, sequence: i32) -> Result<Appended, AppendError> {
    let batch = batch_of(producer_id, sequence, 0);
    log.append(sent(&batch, &valid(&batch), 0), clock::now_ms())
}

fn copy(log: &Rc<Log>, producer_id: i64) {
    let batch = batch_of(producer_id, 0, log.end_offset());
    let origin = Origin::Leader { batch: &batch };
    log.append(origin, clock::now_ms()).unwrap();
}

fn fill(log: &Rc<Log>) {
    for producer_id in 0..LIMIT {
        send(log, producer_id, 0).unwrap();
    }
}

fn abort(log: &Rc<Log>, producer_id: i64) {
    let marker = Marker {
        producer_id,
        producer_epoch: 0,
        end: TransactionEnd {
            committed: false,
            coordinator_epoch: 0,
        },
        bumps_epoch: false,
    };
    log.append(ended(&marker), clock::now_ms()).unwrap();
}

#[test]
fn a_producer_stays_for_five_minutes_whatever_the_wall_clock_does() {
    with_logs(|store, [log, sibling, other]| {
        fill(&log);
        clock::simulate_clocks(Duration::from_mins(5), 3_600_000);
        assert_eq!(send(&log, 100, 0), REFUSED);
        assert_eq!(send(&sibling, 100, 0), REFUSED);
        send(&other, 100, 0).unwrap();
        assert!(send(&log, 0, 0).unwrap().duplicate);
        send(&log, 0, 1).unwrap();
        assert_eq!(store.evicted_producers(), 0);
        clock::simulate(Duration::from_secs(310));
        send(&log, 100, 0).unwrap();
        assert!(log.producer(0).is_some() && log.producer(1).is_none());
    });
}

#[test]
fn a_batch_does_not_overtake_a_refused_one() {
    with_logs(|_, [log, ..]| {
        fill(&log);
        clock::simulate(Duration::from_mins(5));
        assert_eq!(send(&log, 100, 7), REFUSED);
        clock::simulate(Duration::from_secs(310));
        assert_eq!(send(&log, 100, 8), REFUSED);
        send(&log, 100, 7).unwrap();
        send(&log, 100, 8).unwrap();
    });
}

#[test]
fn a_follower_exceeds_the_limit_and_evicts_only_copies_of_the_largest_topic() {
    with_logs(|_, [led, followed, other]| {
        send(&led, 0, 0).unwrap();
        copy(&other, 0);
        for producer_id in 0..1_000 {
            copy(&followed, producer_id);
            let count = i64::try_from(followed.producers_count()).unwrap();
            assert!(count <= 2 * LIMIT + 1, "{count}");
        }
        assert!((1_000 - LIMIT..1_000).all(|id| followed.producer(id).is_some()));
        assert!(send(&led, 0, 0).unwrap().duplicate);
        assert!(send(&other, 0, 0).unwrap().duplicate);
        send(&other, 1, 0).unwrap();
    });
}

#[test]
fn coordinators_are_never_refused_and_their_markers_admit_nobody() {
    with_logs(|_, [log, ..]| {
        fill(&log);
        send(&log, 99, -1).unwrap();
        for producer_id in 100..1_000 {
            abort(&log, producer_id);
            assert_eq!(send(&log, producer_id, 0), REFUSED);
        }
        assert!(i64::try_from(log.producers_count()).unwrap() <= 2 * LIMIT + 2);
        assert!((0..LIMIT).all(|id| log.producer(id).is_some()));
    });
}
