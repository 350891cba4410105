//! Compact lists of partitions, names and node ids for log lines, as in `orders[0-5,9],payments[3]`. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::sync::Arc;

/// A longer list continues on another line. Container runtimes split lines at 16 KiB.
const LIST_BYTES_MAX: usize = 12_000;
/// A topic with more ranges is listed repeatedly, so that each part fits in a line.
const RANGES_MAX: usize = 500;

/// The part of a list that fits in one line.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct List {
    /// The number of partitions or names in it.
    pub count: usize,
    pub text: String,
}

#[derive(Debug, Default)]
pub struct PartitionSet {
    by_topic: BTreeMap<Arc<str>, BTreeSet<i32>>,
}

impl PartitionSet {
    pub fn insert(&mut self, topic: Arc<str>, index: i32) {
        self.by_topic.entry(topic).or_default().insert(index);
    }

    /// One list for each line.
    pub fn lists(&self) -> Vec<List> {
        let mut lists = Vec::new();
        for (topic, indexes) in &self.by_topic {
            for part in ranges(indexes).chunks(RANGES_MAX) {
                let count = part.iter().map(|range| range.len()).sum();
                let part = comma_separated(part.iter().map(|range| match range[..] {
                    [first, .., last] => format!("{first}-{last}"),
                    _ => comma_separated(range),
                }));
                append(&mut lists, &format!("{topic}[{part}]"), count);
            }
        }
        lists
    }
}

/// One list for each line.
pub fn name_lists<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<List> {
    let mut lists = Vec::new();
    for name in names {
        append(&mut lists, name, 1);
    }
    lists
}

pub fn comma_separated(items: impl IntoIterator<Item = impl Display>) -> String {
    let texts: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    texts.join(",")
}

/// Groups consecutive indexes.
fn ranges(indexes: &BTreeSet<i32>) -> Vec<Vec<i32>> {
    let indexes: Vec<i32> = indexes.iter().copied().collect();
    let runs = indexes.chunk_by(|left, right| left + 1 == *right);
    runs.map(<[i32]>::to_vec).collect()
}

fn append(lists: &mut Vec<List>, item: &str, count: usize) {
    match lists.last_mut() {
        Some(list) if list.text.len() + item.len() < LIST_BYTES_MAX => {
            list.count += count;
            list.text.push(',');
            list.text.push_str(item);
        }
        _ => lists.push(List {
            count,
            text: item.to_owned(),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_listed_by_topic_in_ranges() {
        let mut set = PartitionSet::default();
        set.insert("payments".into(), 3);
        for index in [9, 0, 1, 2, 2, 4, 5] {
            set.insert("orders".into(), index);
        }
        let text = "orders[0-2,4-5,9],payments[3]".to_owned();
        assert_eq!(set.lists(), [List { count: 7, text }]);
    }

    #[test]
    fn a_long_list_is_split_and_omits_nothing() {
        let mut set = PartitionSet::default();
        for index in 0..10_000 {
            set.insert("t".into(), 2 * index);
        }
        let lists = set.lists();
        assert!(lists.iter().all(|list| list.text.len() <= LIST_BYTES_MAX));
        assert_eq!(lists.iter().map(|list| list.count).sum::<usize>(), 10_000);
        assert!(lists.last().unwrap().text.ends_with(",19998]"));
    }
}
