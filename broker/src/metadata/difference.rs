//! Compares two images when the records between them are unavailable: after loading a snapshot, or after a
//! period without publishing. Pure. A topic counts as deleted only if its id is gone, because deletion removes
//! its files.

use std::sync::Arc;

use crate::metadata::delta::ImageChange;
use crate::metadata::image::{ClusterImage, TopicImage};

pub(crate) fn change_between(before: &ClusterImage, after: &ClusterImage) -> ImageChange {
    let mut change = ImageChange {
        brokers_changed: before.brokers != after.brokers,
        features_changed: before.features != after.features,
        ..ImageChange::default()
    };
    let gone = before.topics.sorted().into_iter();
    let gone = gone.filter(|topic| after.topic_by_id(topic.id).is_none());
    change.topics_deleted = gone.cloned().collect();
    for topic in after.topics.sorted() {
        match before.topic_by_id(topic.id) {
            Some(old) => note_partitions(&mut change, old, topic),
            None => change.topics_created.push(Arc::clone(topic)),
        }
    }
    let resources = before.configs.iter().chain(after.configs.iter());
    let changed = resources.map(|(resource, _)| resource);
    let changed =
        changed.filter(|resource| before.configs.of(resource) != after.configs.of(resource));
    change.configs_changed = changed.cloned().collect();
    change
}

fn note_partitions(change: &mut ImageChange, old: &TopicImage, new: &Arc<TopicImage>) {
    let both = old.partitions.iter().zip(&new.partitions);
    let changed = (0..).zip(both).filter(|(_, (old, new))| old != new);
    let changed = changed.map(|(index, _)| (Arc::clone(new), index));
    change.partitions_changed.extend(changed);
    if new.partitions.len() > old.partitions.len() {
        let first = old.partition_count();
        change.partitions_added.push((Arc::clone(new), first));
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::metadata::partition_change_record::PartitionChangeRecord;
    use protocol::messages::metadata::partition_record::PartitionRecord;
    use protocol::messages::metadata::remove_topic_record::RemoveTopicRecord;
    use protocol::messages::metadata::topic_record::TopicRecord;
    use protocol::types::Uuid;

    use super::*;
    use crate::controller::tests::{apply, cluster};
    use crate::metadata::records::MetadataRecord;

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
    fn a_topic_whose_leader_changed_is_not_deleted_and_one_made_anew_is() {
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
}
