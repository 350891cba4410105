//! Compares two images when the records between them are unavailable: after loading a snapshot, or after a
//! period without publishing. Pure. A topic counts as deleted only if its id is gone, because deletion removes
//! its files.

use std::sync::Arc;

use crate::delta::ImageChange;
use crate::image::{ClusterImage, TopicImage};

pub fn change_between(before: &ClusterImage, after: &ClusterImage) -> ImageChange {
    let mut change = ImageChange {
        brokers_changed: before.brokers != after.brokers,
        features_changed: before.features != after.features,
        ..ImageChange::default()
    };
    let deleted = before.topics.sorted().into_iter();
    let deleted = deleted.filter(|topic| after.topic_by_id(topic.id).is_none());
    change.topics_deleted = deleted.cloned().collect();
    for topic in after.topics.sorted() {
        match before.topic_by_id(topic.id) {
            Some(old) => compare_partitions(&mut change, old, topic),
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

fn compare_partitions(change: &mut ImageChange, old: &TopicImage, new: &Arc<TopicImage>) {
    let both = old.partitions.iter().zip(&new.partitions);
    let changed = (0..).zip(both).filter(|(_, (old, new))| old != new);
    let changed = changed.map(|(index, _)| (Arc::clone(new), index));
    change.partitions_changed.extend(changed);
    if new.partitions.len() > old.partitions.len() {
        let first = old.partition_count();
        change.partitions_added.push((Arc::clone(new), first));
    }
}
