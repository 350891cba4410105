//! Tests a coordinator on its own shard, with a journal that the test can fill.

use std::assert_matches;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use controller::fixtures;
use coordinator::group::Groups;
use coordinator::group::offset_commit::{Committer, OffsetToCommit};
use coordinator::machine::Transaction;
use coordinator::txn::init::{InitOutcome, InitRequest};
use coordinator::txn::transactions::Transactions;
use metadata::delta::ImageChange;
use metadata::image::PartitionImage;
use metadata::records::MetadataRecord;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::PartitionChangeRecord;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use runtime::{clock, tasks};
use storage::log::producer_state::transactions::{Marker, TransactionEnd};
use storage::log::{Log, LogId};

use super::Coordinated;
use super::running::Running;
use crate::api::offset_commit::commit_in_parts;
use crate::partition::Partition;
use crate::partition::config::log_config;
use crate::shard::fixtures::{cluster_with, with_shard};
use crate::shard::placement::Placement;
use crate::shard::{Shard, append_order};
use crate::txn::markers;

/// Longer than any operation here takes unless it is blocked.
const SHORT_WAIT: Duration = Duration::from_millis(50);
const LONG_WAIT: Duration = Duration::from_mins(1);
const COMMIT: Marker = Marker {
    producer_id: 7,
    producer_epoch: 0,
    end: TransactionEnd {
        committed: true,
        coordinator_epoch: 0,
    },
    bumps_epoch: false,
};

/// Runs `body` with a single shard and the coordinator of one partition.
fn with_coordinator<M: Coordinated, Fut: Future<Output = ()>>(
    body: impl FnOnce(Rc<Shard>, Rc<Running<M>>) -> Fut,
) {
    with_shard(async |shard, store| {
        let id = LogId {
            topic_id: Uuid::from_bytes([7; 16]),
            topic: M::TOPIC.into(),
            partition: 0,
        };
        let topic = &shard.settings.topics.defaults;
        let config = log_config(
            topic,
            &shard.settings,
            PartitionId::new(id.topic_id, id.partition),
            true,
            false,
        );
        let log = Log::open(&store, id, config).await.unwrap();
        let partition = Rc::new(Partition::new(log, 0));
        let machine = M::new(&shard.settings, &shard.image().shared());
        let running = Running::start(&shard, 0, partition, machine);
        body(Rc::clone(&shard), Rc::clone(&running)).await;
        running.end(&shard);
    });
}

#[test]
fn a_read_waits_for_writes_that_wait_for_journal_space() {
    with_coordinator::<Transactions, _>(async |shard, running| {
        let full = append_order::hold(&shard, 0).await;
        let request = InitRequest {
            transactional_id: "id".to_owned(),
            timeout_ms: 1000,
            expected: None,
        };
        let (at, coordinator) = (Rc::clone(&shard), Rc::clone(&running));
        let written = tasks::spawn(async move {
            let init =
                |transactions: &mut Transactions, now| transactions.init(&request, Some(7), now);
            coordinator.write(&at, init).await
        });
        let (at, coordinator) = (Rc::clone(&shard), Rc::clone(&running));
        let seen = tasks::spawn(async move {
            let query = |transactions: &Transactions| transactions.describe("id").error_code;
            coordinator.read(&at, query).await
        });
        tasks::sleep(SHORT_WAIT).await;
        assert!(!written.is_finished(), "the journal is full");
        assert!(
            !seen.is_finished(),
            "it read a record that is not in the log"
        );
        drop(full);
        assert_matches!(written.await, Ok(InitOutcome::Ready(_)));
        assert_eq!(seen.await, Ok(0));
    });
}

#[test]
fn records_that_another_leader_may_have_replaced_are_not_acknowledged() {
    with_coordinator::<Transactions, _>(async |_, running| {
        let partition = Rc::clone(&running.partition);
        let led_by = |leader, leader_epoch| {
            let replicas = vec![1, 2];
            let partition_image = PartitionImage {
                isr: replicas.clone(),
                replicas,
                leader,
                leader_epoch,
                ..Default::default()
            };
            partition.become_leader_or_follower(&partition_image, 1, SHORT_WAIT);
        };
        let epoch = partition.leader_epoch();
        let waiting = Rc::clone(&partition);
        let waits = tasks::spawn(async move { waiting.committed(1, epoch, LONG_WAIT).await });
        tasks::sleep(SHORT_WAIT).await;
        assert!(!waits.is_finished(), "nothing was appended");
        led_by(2, epoch + 1);
        let not_leader = Err(ErrorCode::NotLeaderOrFollower);
        assert_eq!(waits.await, not_leader);
        led_by(1, epoch + 2);
        assert_eq!(partition.committed(0, epoch, LONG_WAIT).await, not_leader);
    });
}

#[test]
fn a_load_that_waits_for_other_replicas_ends_with_its_epoch() {
    with_coordinator::<Transactions, _>(async |shard, running| {
        let partition = Rc::clone(&running.partition);
        let mut partition_image = PartitionImage {
            replicas: vec![1, 2],
            isr: vec![1, 2],
            leader: 1,
            leader_epoch: running.epoch,
            ..Default::default()
        };
        partition.become_leader_or_follower(&partition_image, 1, LONG_WAIT);
        partition.log().set_replicated(0);
        let request = InitRequest {
            transactional_id: "id".to_owned(),
            timeout_ms: 1000,
            expected: None,
        };
        let written = running.write(&shard, |all, now| all.init(&request, Some(7), now));
        tasks::timeout(SHORT_WAIT, written).await.unwrap_err();
        let loading =
            tasks::spawn(
                async move { super::load::load::<Transactions>(&shard, &partition).await },
            );
        tasks::sleep(SHORT_WAIT).await;
        assert!(!loading.is_finished(), "the follower has nothing");
        (partition_image.leader, partition_image.leader_epoch) = (2, 2);
        running
            .partition
            .become_leader_or_follower(&partition_image, 1, LONG_WAIT);
        assert!(matches!(
            tasks::timeout(LONG_WAIT, loading).await,
            Ok(Err(_))
        ));
    });
}

#[test]
fn a_request_with_many_offsets_yields_to_other_tasks() {
    let image = cluster_with("t", 5_000, 1);
    let topic = Arc::clone(image.topic("t").unwrap());
    let offsets = (0..5_000).map(move |partition| OffsetToCommit {
        topic: Arc::clone(&topic.name),
        topic_id: topic.id,
        partition,
        offset: 5,
        leader_epoch: -1,
        metadata: None,
    });
    let committer = committer();
    with_coordinator::<Groups, _>(async |shard, running| {
        let committing = tasks::spawn(async move {
            let commit = |groups: &mut Groups, now, offsets| {
                groups.commit(&committer, -1, offsets, (now, &image))
            };
            commit_in_parts((&running, &shard), offsets.collect(), &commit, None).await
        });
        let mut turns = 0;
        while !committing.is_finished() {
            tasks::turn_end().await;
            turns += 1;
        }
        assert!(turns >= 5, "it took {turns} turns");
        assert_eq!(committing.await, Ok(vec![ErrorCode::None; 5_000]));
    });
}

#[test]
fn a_coordinator_is_reloaded_after_a_failed_write_without_a_request() {
    let image = cluster_with(Transactions::TOPIC, 1, 1);
    with_coordinator::<Transactions, _>(async |shard, running| {
        shard.apply_image(image, Placement::new(1), &ImageChange::default());
        let other_leader = PartitionImage {
            leader: 2,
            ..Default::default()
        };
        running
            .partition
            .become_leader_or_follower(&other_leader, 1, SHORT_WAIT);
        let request = InitRequest {
            transactional_id: "id".to_owned(),
            timeout_ms: 1000,
            expected: None,
        };
        let written = running.write(&shard, |all, now| all.init(&request, Some(1), now));
        assert_eq!(written.await, Err(ErrorCode::NotCoordinator));
        let coordinators = Transactions::coordinators(&shard);
        let loaded = async {
            while coordinators.all_active().is_empty() {
                tasks::sleep(SHORT_WAIT).await;
            }
        };
        assert!(tasks::timeout(LONG_WAIT / 4, loaded).await.is_ok());
        coordinators.end_all(&shard);
    });
}

#[test]
fn a_coordinator_is_loaded_again_only_when_another_broker_may_have_led() {
    let image = cluster_with(Transactions::TOPIC, 1, 1);
    with_coordinator::<Transactions, _>(async |shard, _| {
        shard.apply_image(
            Arc::clone(&image),
            Placement::new(1),
            &ImageChange::default(),
        );
        let first = loaded::<Transactions>(&shard).await;
        let elected = MetadataRecord::PartitionChange(PartitionChangeRecord {
            topic_id: image.topic(Transactions::TOPIC).unwrap().id,
            partition_id: 0,
            leader: 1,
            ..Default::default()
        });
        let elect = |times| {
            let records = vec![elected.clone(); times];
            let image = Arc::new(fixtures::apply(&shard.image(), &records));
            let topic = Arc::clone(image.topic(Transactions::TOPIC).unwrap());
            let change = ImageChange {
                partitions_changed: vec![(topic, 0)],
                ..Default::default()
            };
            shard.apply_image(image, Placement::new(1), &change);
        };
        elect(1);
        elect(1);
        assert!(first.is_loaded());
        // With two elections in one image, another broker may have written in between.
        elect(2);
        assert!(!first.is_loaded());
        assert_eq!(loaded::<Transactions>(&shard).await.epoch, first.epoch + 4);
        Transactions::coordinators(&shard).end_all(&shard);
    });
}

async fn loaded<M: Coordinated>(shard: &Rc<Shard>) -> Rc<Running<M>> {
    loop {
        match super::active::<M>(shard, 0).await {
            Err(ErrorCode::CoordinatorLoadInProgress) => {}
            loaded => return loaded.unwrap(),
        }
    }
}

#[test]
fn a_marker_is_acknowledged_once_it_is_replicated() {
    let image = cluster_with("t", 2, 2);
    with_coordinator::<Transactions, _>(async |shard, _| {
        let topic = image.topic("t").unwrap();
        let led_here = (0..2).find(|index| topic.partition(*index).unwrap().leader == 1);
        let id = PartitionId::new(topic.id, led_here.unwrap());
        shard.apply_image(image, Placement::new(1), &ImageChange::default());
        let partition = shard.partition(id).await.unwrap();

        let written =
            tasks::spawn(async move { markers::write(&shard, vec![(id, COMMIT)], None).await });
        partition.log().durable().wait_for(1).await.unwrap();
        tasks::sleep(SHORT_WAIT).await;
        assert!(!written.is_finished(), "the follower has nothing");
        partition.log().set_replicated(1);
        assert_eq!(written.await, [Ok(())]);
    });
}

#[test]
fn a_marker_that_has_missed_its_deadline_is_not_appended_later() {
    let image = cluster_with("t", 1, 1);
    with_coordinator::<Transactions, _>(async |shard, _| {
        let id = PartitionId::new(image.topic("t").unwrap().id, 0);
        shard.apply_image(image, Placement::new(1), &ImageChange::default());
        let partition = shard.partition(id).await.unwrap();
        let full = append_order::hold(&shard, 0).await;
        let deadline = Some(clock::monotonic() + SHORT_WAIT);
        let written = markers::write(&shard, vec![(id, COMMIT)], deadline).await;
        assert_eq!(written, [Err(ErrorCode::RequestTimedOut)]);
        drop(full);
        tasks::sleep(SHORT_WAIT).await;
        assert_eq!(partition.log().end_offset(), 0);
    });
}

fn committer() -> Committer {
    Committer {
        group_id: "group".to_owned(),
        member_id: String::new(),
        group_instance_id: None,
        generation_or_epoch: -1,
        version: 9,
    }
}

#[test]
fn a_marker_does_not_commit_offsets_that_follow_it_in_the_log() {
    for is_journal_full in [false, true] {
        let image = cluster_with(Groups::TOPIC, 1, 1);
        with_coordinator::<Transactions, _>(async move |shard, _| {
            let topic = image.topic(Groups::TOPIC).unwrap();
            let id = PartitionId::new(topic.id, 0);
            shard.apply_image(
                Arc::clone(&image),
                Placement::new(1),
                &ImageChange::default(),
            );
            let running = loaded::<Groups>(&shard).await;
            running.partition.log().set_replicated(0);
            let full = is_journal_full.then_some(append_order::hold(&shard, 0).await);
            let late = markers::write(&shard, vec![(id, COMMIT)], None);
            let offset = OffsetToCommit {
                topic: Arc::clone(&topic.name),
                topic_id: topic.id,
                partition: 0,
                offset: 5,
                leader_epoch: -1,
                metadata: None,
            };
            let next = Transaction {
                producer_id: 7,
                producer_epoch: 0,
            };
            let mut late = pin!(late);
            tasks::timeout(SHORT_WAIT, &mut late).await.unwrap_err();
            let mut offsets =
                pin!(
                    running.write(&shard, |groups, now| groups.commit_in_transaction(
                        &committer(),
                        next,
                        vec![offset],
                        (now, &image)
                    ))
                );
            tasks::timeout(SHORT_WAIT, &mut offsets).await.unwrap_err();
            drop(full);
            running.partition.log().set_replicated(i64::MAX);
            assert_eq!(offsets.await, Ok(Ok(vec![ErrorCode::None])));
            let late = late.await;
            let is_pending = |groups: &Groups| groups.get("group").unwrap().offsets.has_pending();
            assert!(running.peek(is_pending));
            assert_eq!(late[0].is_err(), is_journal_full);
            assert_eq!(
                markers::write(&shard, vec![(id, COMMIT)], None).await,
                [Ok(())]
            );
            assert!(!running.peek(is_pending));
            Groups::coordinators(&shard).end_all(&shard);
        });
    }
}
