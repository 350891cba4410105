//! The topics that a group's regular expressions match. Pure.
//!
//! A thousand members may each have a pattern that matches ten thousand topics. Each name is
//! therefore stored once per group, patterns that match the same topics share one list, and each
//! topic has a count of the patterns that match it.

use std::collections::BTreeMap;
use std::rc::Rc;

/// Sorted topic names without duplicates.
pub(crate) type TopicNames = Rc<[Rc<str>]>;

/// What a pattern matched when it was last resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Resolved {
    pub(crate) topics: TopicNames,
    /// The offset in the metadata log of the image that it was resolved with.
    pub(crate) version: i64,
    pub(crate) timestamp_ms: i64,
}

impl Resolved {
    pub(crate) fn matches(&self, topic: &str) -> bool {
        let found = self
            .topics
            .binary_search_by(|name| name.as_ref().cmp(topic));
        found.is_ok()
    }
}

/// The resolved patterns of one group.
#[derive(Debug, Default)]
pub(crate) struct Matched {
    patterns: BTreeMap<String, Resolved>,
    /// The number of patterns that match each topic.
    counts: BTreeMap<Rc<str>, usize>,
}

impl Matched {
    pub(crate) fn get(&self, pattern: &str) -> Option<&Resolved> {
        self.patterns.get(pattern)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &Resolved)> {
        self.patterns.iter()
    }

    /// Whether some pattern matches the topic.
    pub(crate) fn has(&self, topic: &str) -> bool {
        self.counts.contains_key(topic)
    }

    pub(crate) fn topic_count(&self) -> usize {
        self.counts.len()
    }

    /// Returns the sorted topics that are matched by a pattern other than these.
    pub(crate) fn topics_without<'m>(
        &'m self,
        patterns: &[&str],
    ) -> impl Iterator<Item = &'m str> + 'm {
        let mut removed: BTreeMap<&'m str, usize> = BTreeMap::new();
        for resolved in patterns.iter().filter_map(|text| self.get(text)) {
            for name in resolved.topics.iter() {
                *removed.entry(name).or_default() += 1;
            }
        }
        let left = self.counts.iter();
        let left = left.filter(move |(name, count)| removed.get(name.as_ref()) != Some(count));
        left.map(|(name, _)| name.as_ref())
    }

    pub(crate) fn insert(
        &mut self,
        pattern: String,
        topics: Vec<String>,
        (version, timestamp_ms): (i64, i64),
    ) {
        let mut names: Vec<Rc<str>> = Vec::with_capacity(topics.len());
        for topic in topics {
            let known = self.counts.get_key_value(topic.as_str());
            names.push(known.map_or_else(|| topic.as_str().into(), |(name, _)| Rc::clone(name)));
        }
        names.sort_unstable();
        names.dedup();
        for name in &names {
            *self.counts.entry(Rc::clone(name)).or_default() += 1;
        }
        let mut lists = self.patterns.values().map(|resolved| &resolved.topics);
        let same = lists.find(|list| list.len() == names.len() && ***list == *names);
        let resolved = Resolved {
            topics: same.map_or_else(|| names.into(), Rc::clone),
            version,
            timestamp_ms,
        };
        if let Some(before) = self.patterns.insert(pattern, resolved) {
            self.uncount(&before);
        }
    }

    pub(crate) fn remove(&mut self, pattern: &str) {
        if let Some(before) = self.patterns.remove(pattern) {
            self.uncount(&before);
        }
    }

    fn uncount(&mut self, before: &Resolved) {
        for name in before.topics.iter() {
            if let Some(count) = self.counts.get_mut(name) {
                *count -= 1;
                if *count == 0 {
                    self.counts.remove(name);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn insert(matched: &mut Matched, pattern: &str, topics: &[&str]) {
        let topics = topics.iter().map(|name| (*name).to_owned()).collect();
        matched.insert(pattern.to_owned(), topics, (1, 1));
    }

    fn without<'m>(matched: &'m Matched, patterns: &[&str]) -> Vec<&'m str> {
        matched.topics_without(patterns).collect()
    }

    #[test]
    fn patterns_that_match_the_same_topics_share_them() {
        let mut matched = Matched::default();
        insert(&mut matched, "a|b", &["b", "a"]);
        insert(&mut matched, "[ab]", &["a", "b"]);
        let list = |pattern: &str| &matched.get(pattern).unwrap().topics;
        assert!(Rc::ptr_eq(list("a|b"), list("[ab]")));
        assert!(matched.get("[ab]").unwrap().matches("b"));
        assert!(!matched.get("[ab]").unwrap().matches("c"));
    }

    #[test]
    fn a_topic_is_matched_until_the_last_pattern_that_does_is_gone() {
        let mut matched = Matched::default();
        insert(&mut matched, "a|b", &["a", "b"]);
        insert(&mut matched, "a", &["a"]);
        assert_eq!(without(&matched, &[]), ["a", "b"]);
        assert_eq!(without(&matched, &["a|b"]), ["a"]);
        assert_eq!(without(&matched, &["a|b", "a"]), [""; 0]);
        insert(&mut matched, "a|b", &["b"]);
        matched.remove("a");
        assert!(!matched.has("a") && matched.has("b"));
        matched.remove("a|b");
        assert_eq!(matched.topic_count(), 0);
    }
}
