//! The metadata hash of a group's subscribed topics. Pure.
//!
//! The group's records hold a hash of all its topics. If it differs from the hash for the current
//! image, topics were created, deleted or expanded, and the group needs a new assignment. The hash
//! is the same as Kafka's, so that a group can move between Kafka and this broker without a
//! rebalance.

use metadata::image::{ClusterImage, TopicImage};
use twox_hash::XxHash3_64;

/// The first hashed byte. It must change if the hash ever covers other data.
const HASH_VERSION: u8 = 0;

/// Hashes the existing topics. The names must be sorted.
pub(crate) fn hash_topics<'a>(names: impl Iterator<Item = &'a str>, image: &ClusterImage) -> i64 {
    let mut hashes = Vec::new();
    for topic in names.filter_map(|name| image.topic(name)) {
        hashes.extend_from_slice(&hash_topic(topic, image).to_le_bytes());
    }
    if hashes.is_empty() {
        return 0;
    }
    XxHash3_64::oneshot(&hashes).cast_signed()
}

fn hash_topic(topic: &TopicImage, image: &ClusterImage) -> u64 {
    let id = topic.id.to_u128();
    let mut bytes = vec![HASH_VERSION];
    // The id is hashed as two numbers, the upper half first.
    bytes.extend_from_slice(&upper_half(id).to_le_bytes());
    bytes.extend_from_slice(&lower_half(id).to_le_bytes());
    put_java_string(&mut bytes, &topic.name);
    bytes.extend_from_slice(&topic.partition_count().to_le_bytes());
    for (index, partition) in (0_i32..).zip(&topic.partitions) {
        bytes.extend_from_slice(&index.to_le_bytes());
        let brokers = partition
            .replicas
            .iter()
            .filter_map(|id| image.brokers.get(id));
        let mut racks: Vec<&str> = brokers
            .filter_map(|broker| broker.rack.as_deref())
            .collect();
        racks.sort_unstable();
        for rack in racks {
            bytes.extend_from_slice(&utf16_len(rack).to_le_bytes());
            put_java_string(&mut bytes, rack);
        }
    }
    XxHash3_64::oneshot(&bytes)
}

fn upper_half(id: u128) -> u64 {
    u64::try_from(id >> 64).unwrap_or_default()
}

fn lower_half(id: u128) -> u64 {
    u64::try_from(id & u128::from(u64::MAX)).unwrap_or_default()
}

/// Appends a string as Java hashes it: its UTF-16 code units, then their count.
fn put_java_string(bytes: &mut Vec<u8>, text: &str) {
    for unit in text.encode_utf16() {
        bytes.extend_from_slice(&unit.to_le_bytes());
    }
    bytes.extend_from_slice(&utf16_len(text).to_le_bytes());
}

fn utf16_len(text: &str) -> i32 {
    i32::try_from(text.encode_utf16().count()).unwrap_or(i32::MAX)
}
