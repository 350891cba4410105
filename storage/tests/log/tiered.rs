//! A log with a part in the remote tier keeps both of its starts, its epochs and its producers through a crash.

use storage::log::indexes::leader_epochs::LeaderEpochs;
use storage::log::producer_state::producer::Producer;
use storage::log::producer_state::producers::Producers;
use storage::log::{Log, Origin, TierEnd};

use crate::harness::{Setup, id, run, small_segments};
use crate::truncation::leaders_batches;

fn with_log(dir: &tempfile::TempDir, work: impl AsyncFnOnce(std::rc::Rc<Log>) + Send) {
    run(dir.path(), Setup::default(), async |broker| {
        work(
            Log::open(&broker.store, id(0), small_segments(3_000))
                .await
                .unwrap(),
        )
        .await
    });
}

#[test]
fn what_leaves_the_disk_stays_in_the_log_until_its_start_moves() {
    let dir = tempfile::tempdir().unwrap();
    with_log(&dir, async |log| {
        for batch in leaders_batches(0, 60, 0) {
            log.append(Origin::Leader { batch: &batch }, 0).unwrap();
        }
        log.store().checkpoint().await.unwrap();
        log.durable().wait_for(log.end_offset()).await.unwrap();
        assert!(log.copyable(0).await.unwrap().is_some());
        assert!(
            log.copyable(log.last_stable().get())
                .await
                .unwrap()
                .is_none()
        );
        assert!(log.delete_copied(log.segment_base(60)).await.unwrap() > 0);
        log.advance_start_offset(7).await.unwrap();
    });
    with_log(&dir, async |log| {
        assert_eq!(
            [6, 7, 60].map(|offset| log.is_remote(offset)),
            [false, true, false]
        );
        assert_eq!(log.epoch_of(7), Some(0));
        assert_eq!(log.truncate(20).await.unwrap(), 7);
    });
}

#[test]
fn a_follower_that_starts_after_the_remote_tier_knows_its_open_transactions() {
    let dir = tempfile::tempdir().unwrap();
    with_log(&dir, async |log| {
        let (mut producers, mut open) = (Producers::default(), Producer::new(0, 0));
        open.txn_first_offset = Some(90);
        producers.restore(5, open);
        let epochs = LeaderEpochs::from_text("0\n2\n0 0\n3 50\n").unwrap();
        log.restart_after_tier(TierEnd {
            earliest_offset: 10,
            end_offset: 100,
            epochs,
            producers,
        })
        .await
        .unwrap();
    });
    // as a crash leaves it right after the offsets are written
    let point = dir.path().join(format!("{}/{:020}.snapshot", id(0), 100));
    std::fs::rename(&point, point.with_extension("staged")).unwrap();
    with_log(&dir, async |log| {
        assert_eq!(
            (log.earliest_offset(), log.start_offset(), log.end_offset()),
            (10, 100, 100)
        );
        assert_eq!(log.end_offset_for_epoch(0), Some((0, 50)));
        assert_eq!(log.producer(5).unwrap().txn_first_offset, Some(90));
    });
}
