//! Tests the change between two images.

use std::sync::Arc;

use metadata::delta::ImageChange;
use metadata::difference::change_between;
use metadata::image::TopicImage;
use metadata::records::MetadataRecord;
use protocol::messages::metadata::{
    PartitionChangeRecord, PartitionRecord, RemoveTopicRecord, TopicRecord,
};
use protocol::types::Uuid;

use crate::fixtures::{apply, cluster};

fn topic(name: &str, id: u128, partitions: i32) -> Vec<MetadataRecord> {
    let topic_id = Uuid::from_u128(id);
    let topic = TopicRecord {
        name: name.to_owned(),
        topic_id,
    };
    let partition = |partition_id| {
        PartitionRecord {
            partition_id,
            topic_id,
            replicas: vec![1],
            isr: vec![1],
            leader: 1,
            ..PartitionRecord::default()
        }
        .into()
    };
    std::iter::once(topic.into())
        .chain((0..partitions).map(partition))
        .collect()
}

#[test]
fn a_recreated_topic_counts_as_deleted_and_a_changed_one_does_not() {
    let before = [
        topic("kept", 1, 2),
        topic("anew", 2, 1),
        topic("gone", 3, 1),
    ]
    .concat();
    let before = apply(&cluster(1), &before);
    let led_again = PartitionChangeRecord {
        partition_id: 1,
        topic_id: Uuid::from_u128(1),
        leader: 1,
        ..PartitionChangeRecord::default()
    };
    let removed = |id| {
        let topic_id = Uuid::from_u128(id);
        MetadataRecord::from(RemoveTopicRecord { topic_id })
    };
    let after = apply(&before, &[led_again.into(), removed(2), removed(3)]);
    let after = apply(&after, &topic("anew", 4, 1));
    let change = change_between(&before, &after);
    let names = |topics: &[Arc<TopicImage>]| -> Vec<_> {
        topics.iter().map(|topic| topic.name.to_string()).collect()
    };
    assert_eq!(names(&change.topics_deleted), ["anew", "gone"]);
    assert_eq!(names(&change.topics_created), ["anew"]);
    let [(kept, partition)] = change.partitions_changed.as_slice() else {
        panic!("{change:?}")
    };
    assert_eq!((&*kept.name, *partition), ("kept", 1));
    assert!(!change.initial && change.partitions_added.is_empty());
    assert_eq!(change_between(&after, &after), ImageChange::default());
}

fn removal(id: u128) -> MetadataRecord {
    let topic_id = Uuid::from_u128(id);
    RemoveTopicRecord { topic_id }.into()
}

fn change_of_first_partition(replicas: Option<Vec<i32>>) -> MetadataRecord {
    PartitionChangeRecord {
        partition_id: 0,
        topic_id: Uuid::from_u128(1),
        leader: 1,
        replicas,
        ..PartitionChangeRecord::default()
    }
    .into()
}

#[test]
fn a_change_of_one_partition_shares_the_others() {
    let before = apply(&cluster(1), &topic("t", 1, 2));
    let after = apply(&before, &[change_of_first_partition(None)]);
    let [old, new] = [&before, &after].map(|image| &image.topic("t").unwrap().partitions);
    assert_eq!(new[0].leader_epoch, old[0].leader_epoch + 1);
    assert!(std::ptr::eq(old.get(1).unwrap(), new.get(1).unwrap()));
}

#[test]
fn an_assignment_is_newer_only_after_a_change_of_its_own_topic() {
    let image = apply(
        &cluster(2),
        &[topic("t", 1, 1), topic("other", 2, 1)].concat(),
    );
    let is_newer = |name: &str, records: &[MetadataRecord]| {
        apply(&image, records).is_assignment_newer(name, image.applied.offset)
    };
    assert!(!is_newer(
        "t",
        &[change_of_first_partition(None), removal(2)]
    ));
    assert!(!is_newer("t", &topic("new", 3, 1)));
    assert!(is_newer("new", &topic("new", 3, 1)));
    assert!(is_newer("t", &topic("t", 1, 2)[2..]));
    assert!(is_newer(
        "t",
        &[change_of_first_partition(Some(vec![1, 2]))]
    ));
    assert!(is_newer("t", &[removal(1)]));
}

#[test]
fn a_name_collides_until_the_last_similar_topic_is_deleted() {
    let names = ["a_b_c", "a.b.c", "a.b_c"];
    let mut image = cluster(1);
    for (id, name) in (1..).zip(names) {
        image = apply(&image, &topic(name, id, 1));
    }
    for (id, name) in (1..).zip(names) {
        assert_eq!(image.topics.colliding_with("a_b.c"), Some(name));
        image = apply(&image, &[removal(id)]);
    }
    assert_eq!(image.topics, cluster(1).topics);
}
