//! A follower's log has the same bytes, producer state and transaction state as its leader's.

use std::assert_matches;
use std::rc::Rc;

use protocol::records::{BatchIter, BatchOptions};
use storage::log::producer_state::transactions::{Marker, TransactionEnd};
use storage::log::{AppendError, Log, LogConfig, Origin};
use storage::store::Store;

use crate::harness::{Setup, append_durably, batch, id, read_all, run, sent, valid};

/// Copies what the leader has from where the follower ends.
async fn follow(store: &Store, leader: &Log, follower: &Rc<Log>) {
    let bytes = read_all(store, leader, follower.end_offset(), 1 << 20).await;
    for (_, _, batch) in BatchIter::new(&bytes) {
        follower.append(Origin::Leader { batch }, 5_000).unwrap();
    }
    let end = follower.end_offset();
    follower.durable().wait_for(end).await.unwrap();
}

fn transactional(producer_id: i64) -> Vec<u8> {
    let options = BatchOptions {
        producer_id,
        producer_epoch: 0,
        base_sequence: 0,
        is_transactional: true,
        ..BatchOptions::default()
    };
    let mut builder = protocol::records::BatchBuilder::new(options);
    builder.append(4_000, None, Some(b"value"), &[]);
    builder.build().to_vec()
}

#[test]
fn a_follower_has_the_leaders_bytes_producers_and_transactions() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let leader = Log::create(store, id(0), LogConfig::default());
        let follower = Log::create(store, id(1), LogConfig::default());
        append_durably(store, &leader, &batch(0, 20, 100)).await;
        for producer in [5, 6] {
            append_durably(store, &leader, &transactional(producer)).await;
        }
        follow(store, &leader, &follower).await;
        assert_eq!(
            follower.last_stable().get(),
            20,
            "both transactions are open"
        );
        let marker = Marker {
            producer_id: 5,
            producer_epoch: 0,
            end: TransactionEnd {
                committed: false,
                coordinator_epoch: 3,
            },
            bumps_epoch: false,
        };
        let origin = Origin::Coordinator {
            marker: &marker,
            leader_epoch: 2,
        };
        let appended = leader.append(origin, 5_000).unwrap();
        leader
            .durable()
            .wait_for(appended.last_offset + 1)
            .await
            .unwrap();
        follow(store, &leader, &follower).await;
        let (ours, theirs) = (
            read_all(store, &follower, 0, 1 << 20).await,
            read_all(store, &leader, 0, 1 << 20).await,
        );
        assert_eq!(ours, theirs);
        assert_eq!(follower.producers(), leader.producers());
        assert_eq!(follower.last_stable().get(), leader.last_stable().get());
        assert_eq!(
            follower.aborted_transactions(0, 100).await.unwrap(),
            leader.aborted_transactions(0, 100).await.unwrap()
        );
    });
}

#[test]
fn an_out_of_order_or_corrupt_batch_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    run(dir.path(), Setup::default(), async |broker| {
        let store = &broker.store;
        let leader = Log::create(store, id(0), LogConfig::default());
        let follower = Log::create(store, id(1), LogConfig::default());
        append_durably(store, &leader, &batch(0, 3, 10)).await;
        let mut first = read_all(store, &leader, 0, 1).await;
        first[..8].copy_from_slice(&i64::MAX.to_be_bytes());
        let rejected = follower.append(Origin::Leader { batch: &first }, 0);
        let far = AppendError::NotNext {
            end: 0,
            got: i64::MAX,
        };
        assert_eq!(rejected, Err(far));
        first[..8].fill(0);
        *first.last_mut().unwrap() ^= 1;
        let rejected = follower.append(Origin::Leader { batch: &first }, 0);
        assert_matches!(rejected, Err(AppendError::Corrupt(_)));
        let short = follower.append(
            Origin::Leader {
                batch: &first[..70],
            },
            0,
        );
        assert_matches!(short, Err(AppendError::Corrupt(_)));
        assert_eq!(follower.end_offset(), 0);
        let own = batch(0, 1, 1);
        let appended = follower.append(sent(&own, &valid(&own), 0), 0);
        assert_eq!(appended.unwrap().base_offset, 0);
        *first.last_mut().unwrap() ^= 1;
        let again = follower.append(Origin::Leader { batch: &first }, 0);
        assert_eq!(again, Err(AppendError::NotNext { end: 1, got: 0 }));
    });
}
