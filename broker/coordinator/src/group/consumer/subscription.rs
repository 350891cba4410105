//! The topics that a group subscribes to by name or by pattern. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use metadata::image::ClusterImage;
use protocol::types::Uuid;

use crate::group::common::metadata_hash::hash_topics;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;

/// A view of a group with a request's pending changes: the `removed` members are left out, and
/// `updated` is added or replaces the member with its id.
#[derive(Clone, Copy)]
pub(crate) struct Preview<'a> {
    pub(crate) group: &'a ConsumerGroup,
    pub(crate) removed: &'a BTreeSet<&'a str>,
    pub(crate) updated: Option<&'a Member>,
}

impl<'a> Preview<'a> {
    pub(crate) fn members(self) -> impl Iterator<Item = &'a Member> {
        let updated = self.updated;
        let stays = move |member: &&Member| {
            !self.removed.contains(member.id.as_str())
                && updated.is_none_or(|updated| updated.id != member.id)
        };
        self.group.members().filter(stays).chain(updated)
    }

    /// Returns the current members that are being removed or replaced.
    fn leaving(self) -> impl Iterator<Item = &'a Member> {
        let replaced = self.updated.map(|updated| updated.id.as_str());
        let ids = self.removed.iter().copied().chain(replaced);
        ids.filter_map(move |id| self.group.member(id))
    }

    /// Every name that some member subscribes to, directly or by a pattern that is resolved.
    pub(crate) fn topic_names(self) -> BTreeSet<&'a str> {
        let mut names = self.group.topic_counts();
        for member in self.leaving() {
            member
                .topic_names
                .iter()
                .for_each(|name| decrement(&mut names, name));
        }
        let updated = self
            .updated
            .into_iter()
            .flat_map(|updated| &updated.topic_names);
        let by_name = names.into_keys().chain(updated.map(String::as_str));
        let patterns = self.patterns();
        let known = self
            .group
            .resolved_patterns()
            .map(|(text, _)| text.as_str());
        let removed: Vec<&str> = known.filter(|text| !patterns.contains(text)).collect();
        let by_pattern = self.group.matched().topics_without(&removed);
        by_name.chain(by_pattern).collect()
    }

    /// Every pattern that some member subscribes to.
    pub(crate) fn patterns(self) -> BTreeSet<&'a str> {
        let mut patterns = self.group.pattern_counts();
        for text in self.leaving().filter_map(Member::pattern) {
            decrement(&mut patterns, text);
        }
        let updated = self.updated.and_then(Member::pattern);
        patterns.into_keys().chain(updated).collect()
    }

    /// The hash over all topics that the group subscribes to and that exist.
    pub(crate) fn metadata_hash(self, image: &ClusterImage) -> i64 {
        hash_topics(self.topic_names().into_iter(), image)
    }
}

fn decrement(counts: &mut BTreeMap<&str, usize>, key: &str) {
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
