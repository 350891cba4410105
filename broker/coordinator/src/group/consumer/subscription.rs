//! The topics that a group subscribes to by name or by pattern, and their metadata hash. Pure.
//!
//! The group's records hold a hash of all its topics. If it differs from the hash for the current
//! image, topics were created, deleted or expanded, and the group needs a new assignment. The hash
//! is the same as Kafka's, so that a group can move between Kafka and this broker without a
//! rebalance.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use metadata::image::{ClusterImage, TopicImage};
use protocol::types::Uuid;
use twox_hash::XxHash3_64;

use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;

/// The first hashed byte. It must change if the hash ever covers other data.
const HASH_VERSION: u8 = 0;

/// A view of a group with a request's pending changes: the `gone` members are removed, and `come`
/// is added or replaces the member with its id.
#[derive(Clone, Copy)]
pub(crate) struct Preview<'a> {
    pub group: &'a ConsumerGroup,
    pub gone: &'a BTreeSet<&'a str>,
    pub come: Option<&'a Member>,
}

impl<'a> Preview<'a> {
    pub(crate) fn members(self) -> impl Iterator<Item = &'a Member> {
        let come = self.come;
        let stays = move |member: &&Member| {
            !self.gone.contains(member.id.as_str()) && come.is_none_or(|come| come.id != member.id)
        };
        self.group.members().filter(stays).chain(come)
    }

    /// Returns the current members that are being removed or replaced.
    fn leaving(self) -> impl Iterator<Item = &'a Member> {
        let replaced = self.come.map(|come| come.id.as_str());
        let ids = self.gone.iter().copied().chain(replaced);
        ids.filter_map(move |id| self.group.member(id))
    }

    /// Every name that some member subscribes to, directly or by a pattern that is resolved.
    pub(crate) fn topic_names(self) -> BTreeSet<&'a str> {
        let mut names = self.group.topic_counts();
        for member in self.leaving() {
            member
                .topic_names
                .iter()
                .for_each(|name| drop_one(&mut names, name));
        }
        let come = self.come.into_iter().flat_map(|come| &come.topic_names);
        let by_name = names.into_keys().chain(come.map(String::as_str));
        let patterns = self.patterns();
        let known = self
            .group
            .resolved_patterns()
            .map(|(text, _)| text.as_str());
        let gone: Vec<&str> = known.filter(|text| !patterns.contains(text)).collect();
        let by_pattern = self.group.matched().topics_without(&gone);
        by_name.chain(by_pattern).collect()
    }

    /// Every pattern that some member subscribes to.
    pub(crate) fn patterns(self) -> BTreeSet<&'a str> {
        let mut patterns = self.group.pattern_counts();
        for text in self.leaving().filter_map(Member::pattern) {
            drop_one(&mut patterns, text);
        }
        let come = self.come.and_then(Member::pattern);
        patterns.into_keys().chain(come).collect()
    }

    /// The hash over all topics that the group subscribes to and that exist.
    pub(crate) fn metadata_hash(self, image: &ClusterImage) -> i64 {
        hash_of(self.topic_names().into_iter(), image)
    }
}

fn drop_one(counts: &mut BTreeMap<&str, usize>, key: &str) {
    if let Some(count) = counts.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

/// Whether a member subscribes to a topic and the topic exists.
pub(crate) fn is_subscribed(
    member: &Member,
    topic: Uuid,
    group: &ConsumerGroup,
    image: &ClusterImage,
) -> bool {
    image.topic_by_id(topic).is_some_and(|topic| {
        let resolved = member.pattern().and_then(|pattern| group.resolved(pattern));
        member.topic_names.contains(topic.name.as_ref())
            || resolved.is_some_and(|resolved| resolved.matches(&topic.name))
    })
}

/// Caches the ids of the members' existing topics. Members with the same subscription share one
/// set.
#[derive(Default)]
pub(crate) struct TopicIds<'a> {
    known: BTreeMap<Subscription<'a>, Rc<BTreeSet<Uuid>>>,
}

/// The subscribed names, and the address of the pattern's topic list, which equal patterns share.
type Subscription<'a> = (&'a BTreeSet<String>, Option<*const Rc<str>>);

impl<'a> TopicIds<'a> {
    pub(crate) fn of(
        &mut self,
        member: &'a Member,
        group: &ConsumerGroup,
        image: &ClusterImage,
    ) -> Rc<BTreeSet<Uuid>> {
        let resolved = member.pattern().and_then(|pattern| group.resolved(pattern));
        let matched = resolved.map(|resolved| &resolved.topics);
        let subscription = (&member.topic_names, matched.map(|topics| topics.as_ptr()));
        let ids = self.known.entry(subscription).or_insert_with(|| {
            let matched = matched.into_iter().flat_map(|topics| topics.iter());
            let names = member.topic_names.iter().map(String::as_str);
            let names = names.chain(matched.map(Rc::as_ref));
            let topics = names.filter_map(|name| image.topic(name));
            Rc::new(topics.map(|topic| topic.id).collect())
        });
        Rc::clone(ids)
    }
}

/// Hashes the existing topics. The names must be sorted.
pub(crate) fn hash_of<'a>(names: impl Iterator<Item = &'a str>, image: &ClusterImage) -> i64 {
    let mut hashes = Vec::new();
    for topic in names.filter_map(|name| image.topic(name)) {
        hashes.extend_from_slice(&hash_of_topic(topic, image).to_le_bytes());
    }
    if hashes.is_empty() {
        return 0;
    }
    XxHash3_64::oneshot(&hashes).cast_signed()
}

fn hash_of_topic(topic: &TopicImage, image: &ClusterImage) -> u64 {
    let id = topic.id.to_u128();
    let mut bytes = vec![HASH_VERSION];
    // The id is hashed as two numbers, the upper half first.
    bytes.extend_from_slice(&upper_half(id).to_le_bytes());
    bytes.extend_from_slice(&lower_half(id).to_le_bytes());
    put_text(&mut bytes, &topic.name);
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
            put_text(&mut bytes, rack);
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
fn put_text(bytes: &mut Vec<u8>, text: &str) {
    for unit in text.encode_utf16() {
        bytes.extend_from_slice(&unit.to_le_bytes());
    }
    bytes.extend_from_slice(&utf16_len(text).to_le_bytes());
}

fn utf16_len(text: &str) -> i32 {
    i32::try_from(text.encode_utf16().count()).unwrap_or(i32::MAX)
}
