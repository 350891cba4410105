//! Tests the change between two images.

use std::sync::Arc;

use metadata::delta::ImageChange;
use metadata::difference::change_between;
use metadata::image::TopicImage;
use metadata::records::MetadataRecord;
use protocol::messages::metadata::partition_change_record::PartitionChangeRecord;
use protocol::messages::metadata::partition_record::PartitionRecord;
use protocol::messages::metadata::remove_topic_record::RemoveTopicRecord;
use protocol::messages::metadata::topic_record::TopicRecord;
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
