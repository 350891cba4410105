//! The topics that a group subscribes to by name or by pattern. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use metadata::image::ClusterImage;
use protocol::types::Uuid;

use crate::group::common::metadata_hash::hash_of;
use crate::group::consumer::group::ConsumerGroup;
use crate::group::consumer::member::Member;

/// A view of a group with a request's pending changes: the `gone` members are removed, and `come`
/// is added or replaces the member with its id.
#[derive(Clone, Copy)]
pub(crate) struct Preview<'a> {
    pub(crate) group: &'a ConsumerGroup,
    pub(crate) gone: &'a BTreeSet<&'a str>,
    pub(crate) come: Option<&'a Member>,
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
