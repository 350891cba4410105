//! Evens out preferred leaders where no single move does. Pure.
//!
//! Only a replica can lead, so the broker with the most may share no partition with the one that has the fewest. In a
//! chain, each broker in between gives up one partition and takes over another. This is an augmenting path in a flow
//! network, found by breadth-first search.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};

use crate::layout::{Layout, Role, Scope};

/// A broker that has one leader too many, after the steps that lead to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Surplus {
    broker: usize,
    /// The topic of which it must give up a partition to keep that topic even. `None` if it may choose.
    topic: Option<usize>,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    previous: Surplus,
    /// The partition that the previous broker hands over. `None` if it only chose a topic, or left it.
    partition: Option<usize>,
    /// The leaders of the current topic on the broker at which the chain entered that topic.
    entry_count: usize,
}

/// Applies one chain that lowers a broker's count and raises that of one with at least two fewer. Returns whether there
/// was one.
pub(crate) fn shift_one(layout: &mut Layout, scope: Scope) -> bool {
    let Some(counts) = layout.uneven_counts(Role::Leader, scope) else {
        return false;
    };
    let mut sources: Vec<usize> = layout.sources().collect();
    sources.sort_by_key(|broker| Reverse(counts[*broker]));
    let mut search = Search::new(layout, scope, counts);
    // What a source with more leaders has reached in vain is of no use to a later one, so they share their visits.
    let Some(mut end) = sources.into_iter().find_map(|source| search.run(source)) else {
        return false;
    };
    let steps = search.steps;
    while let Some(step) = steps[&end] {
        if let Some(partition) = step.partition {
            layout.transfer(Role::Leader, partition, step.previous.broker, end.broker);
        }
        end = step.previous;
    }
    true
}

struct Search<'a> {
    layout: &'a Layout,
    scope: Scope,
    counts: Vec<usize>,
    available_brokers: usize,
    /// The partitions that each broker leads and may give up, in the order of their topics.
    led: Vec<Vec<usize>>,
    /// How each visited node was reached; `None` for a source.
    steps: BTreeMap<Surplus, Option<Step>>,
}

impl<'a> Search<'a> {
    fn new(layout: &'a Layout, scope: Scope, counts: Vec<usize>) -> Self {
        let mut led = vec![Vec::new(); layout.brokers.len()];
        for partition in layout.partitions_in(scope) {
            let planned = &layout.partitions[partition];
            if !planned.is_fixed && planned.replicas.len() > 1 {
                led[planned.replicas[0]].push(partition);
            }
        }
        Self {
            layout,
            scope,
            counts,
            available_brokers: layout.sources().count(),
            led,
            steps: BTreeMap::new(),
        }
    }

    /// Returns the end of a chain from `source`.
    fn run(&mut self, source: usize) -> Option<Surplus> {
        let topic = match self.scope {
            Scope::Topic(topic) => Some(topic),
            Scope::Cluster => None,
        };
        let start = Surplus {
            broker: source,
            topic,
        };
        if self.steps.contains_key(&start) {
            return None;
        }
        self.steps.insert(start, None);
        // A broker may have thousands of topics to choose from, so the next one chooses only when these lead nowhere.
        let mut within_topics = VecDeque::new();
        let mut choosing = VecDeque::from([start]);
        while let Some(node) = within_topics.pop_front().or_else(|| choosing.pop_front()) {
            for (next, step) in self.successors(node) {
                if self.steps.contains_key(&next) {
                    continue;
                }
                self.steps.insert(next, Some(step));
                if next.topic == topic && self.counts[next.broker] + 2 <= self.counts[source] {
                    return Some(next);
                }
                match next.topic {
                    Some(_) => within_topics.push_back(next),
                    None => choosing.push_back(next),
                }
            }
        }
        None
    }

    fn successors(&self, node: Surplus) -> Vec<(Surplus, Step)> {
        let Some(topic) = node.topic else {
            return self.topic_choices(node);
        };
        let entry_count = self.steps[&node].map_or(0, |step| step.entry_count);
        let step = |partition| Step {
            previous: node,
            partition,
            entry_count,
        };
        let mut successors = Vec::new();
        if self.scope == Scope::Cluster && self.leaders(topic, node.broker) < entry_count {
            let may_choose = Surplus {
                topic: None,
                ..node
            };
            successors.push((may_choose, step(None)));
        }
        let led = &self.led[node.broker];
        let range = &self.layout.topics[topic].partitions;
        let first = led.partition_point(|partition| *partition < range.start);
        let end = led.partition_point(|partition| *partition < range.end);
        for &partition in &led[first..end] {
            for &broker in &self.layout.partitions[partition].replicas[1..] {
                if self.layout.is_available(broker) {
                    successors.push((Surplus { broker, ..node }, step(Some(partition))));
                }
            }
        }
        successors
    }

    /// The topics of which the broker leads more than the mean, rounded down.
    fn topic_choices(&self, node: Surplus) -> Vec<(Surplus, Step)> {
        let topic_of = |partition: &usize| self.layout.partitions[*partition].topic;
        let by_topic =
            self.led[node.broker].chunk_by(|one, other| topic_of(one) == topic_of(other));
        let choice = |partitions: &[usize]| {
            let topic = topic_of(&partitions[0]);
            let entry_count = self.leaders(topic, node.broker);
            let mean = self.layout.topics[topic].partitions.len() / self.available_brokers;
            let chosen = Surplus {
                topic: Some(topic),
                ..node
            };
            let step = Step {
                previous: node,
                partition: None,
                entry_count,
            };
            (entry_count > mean).then_some((chosen, step))
        };
        by_topic.filter_map(choice).collect()
    }

    fn leaders(&self, topic: usize, broker: usize) -> usize {
        self.layout.count(Role::Leader, Scope::Topic(topic), broker)
    }
}
