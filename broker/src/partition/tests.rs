//! Tests a partition on its own shard.

use std::assert_matches;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use futures_lite::future::{poll_once, zip};
use protocol::error_code::ErrorCode;
use protocol::records::{BatchBuilder, BatchHeader, BatchOptions, ValidBatch};
use protocol::types::Uuid;
use runtime::tasks;
use storage::log::cleanup::retention::Retention;
use storage::log::producer_state::transactions::{Marker, TransactionEnd};
use storage::log::{Log, LogConfig, LogId, Origin};
use storage::store::Store;

use super::Partition;
use crate::shard::fixtures::with_shard;

const POLL_INTERVAL: Duration = Duration::from_millis(5);
const BLOCKED_AFTER: Duration = Duration::from_millis(100);
const ABORT: Marker = Marker {
    producer_id: 7,
    producer_epoch: 0,
    end: TransactionEnd {
        committed: false,
        coordinator_epoch: 0,
    },
    bumps_epoch: false,
};

/// A log with two segments that are not in memory. Each has one aborted record and its marker.
async fn log_with_aborted_records(store: &Rc<Store>, partition: i32) -> Rc<Log> {
    let id = LogId {
        topic_id: Uuid::from_bytes([7; 16]),
        topic: "t".into(),
        partition,
    };
    let config = LogConfig {
        segment_bytes: 4_096,
        ..LogConfig::default()
    };
    let log = Log::create(store, id.clone(), config);
    for base_sequence in 0..2 {
        let mut builder = BatchBuilder::new(BatchOptions {
            producer_id: ABORT.producer_id,
            producer_epoch: ABORT.producer_epoch,
            base_sequence,
            is_transactional: true,
            ..BatchOptions::default()
        });
        builder.append(0, None, Some(&[0; 3_000]), &[]);
        let batch = builder.build();
        let valid = ValidBatch {
            header: BatchHeader::parse(&batch).unwrap(),
            rewrite: None,
        };
        let records = Origin::Client {
            batch: &batch,
            valid: &valid,
            leader_epoch: 0,
        };
        let marker = Origin::Coordinator {
            marker: &ABORT,
            leader_epoch: 0,
        };
        log.append(records, 0).unwrap();
        log.append(marker, 0).unwrap();
    }
    log.complete_files().await.unwrap();
    log.shut_down().await;
    Log::open(store, id, config).await.unwrap()
}

#[test]
fn records_that_expire_during_a_read_are_not_returned_without_their_aborted_transactions() {
    with_shard(async |_, store| {
        for polls in 1.. {
            let log = log_with_aborted_records(&store, polls).await;
            let partition = Partition::new(Rc::clone(&log), 0);
            let mut read = pin!(partition.read_committed(0, 1, true));
            for _ in 0..polls {
                if let Some(undisturbed) = poll_once(&mut read).await {
                    assert!(polls > 1, "the read never waited");
                    assert_eq!(undisturbed.unwrap().1.len(), 1);
                    return;
                }
                tasks::sleep(POLL_INTERVAL).await;
            }

            log.advance_start_offset(2).await.unwrap();
            let mut retention = pin!(log.apply_retention(Retention::default(), 0));
            // Retention may wait for a file that the read is opening.
            let read = match tasks::timeout(BLOCKED_AFTER, &mut retention).await {
                Ok(_) => read.await,
                Err(_) => zip(read, retention).await.0,
            };

            let aborted = read.map(|(_, aborted)| aborted.len());
            assert_matches!(
                aborted,
                Ok(1) | Err(ErrorCode::OffsetOutOfRange),
                "after {polls} polls"
            );
        }
    });
}
