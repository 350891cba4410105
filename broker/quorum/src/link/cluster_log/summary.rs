//! Decides when events are logged, and which of them share a line. Pure.
//!
//! Events are logged at once until a period has had `EVENTS_MAX` of them. Further ones wait for its end, and the next
//! period is twice as long. So a stream of small metadata changes costs as few lines as one large change.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use host::logging::lists::{List, PartitionSet, name_lists};

use super::event::{Common, Event, Kind, Subject};

/// The events of a period before further ones wait, and the most that are logged together without a summary.
const EVENTS_MAX: usize = 20;
/// Events of one kind with more different fields than this share one summary, without those fields.
const SUMMARIES_OF_A_KIND_MAX: usize = 8;
/// Among summaries that are logged together, this many of a subject's last changes are in order.
const ROUNDS: usize = 4;
/// This many events are summarized without waiting for more. An event takes more memory than its partition.
const WAITING_MAX: usize = 16_384;
const PERIOD_MIN: Duration = Duration::from_secs(1);
const PERIOD_MAX: Duration = Duration::from_secs(8);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Subjects {
    Partitions(List),
    Topics(List),
    ConfigResources(List),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Content {
    Event(Box<Event>),
    Summary(Kind, Box<Common>, Subjects),
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) content: Content,
    /// When its first event happened.
    pub(super) since: Duration,
}

/// An event, and when it happened.
type Timed = (Event, Duration);

#[derive(Debug, Default)]
pub(super) struct Summarizer {
    waiting: Vec<Timed>,
    period: Duration,
    period_end: Duration,
    events_in_period: usize,
}

impl Summarizer {
    /// Returns the lines to log now. Events whose subjects are numerous must come last.
    pub(super) fn add(
        &mut self,
        events: impl IntoIterator<Item = Event>,
        now: Duration,
    ) -> Vec<Line> {
        let mut lines = self.take_due(now);
        if now >= self.period_end {
            self.begin_period(PERIOD_MIN, now);
        }
        let mut events = events.into_iter().peekable();
        // A broker's event does not wait, and stays in order with the events of partitions that it causes.
        let is_urgent = events
            .peek()
            .is_some_and(|event| !event.subject.is_numerous());
        if is_urgent {
            lines.extend(self.take_all());
        }
        let is_due = is_urgent || self.events_in_period < EVENTS_MAX;
        for event in events {
            self.waiting.push((event, now));
            if self.waiting.len() == WAITING_MAX {
                lines.extend(self.take_all());
            }
        }
        if is_due {
            lines.extend(self.take_all());
        }
        lines
    }

    /// When the waiting events are to be logged, if there are any.
    pub(super) fn next_due(&self) -> Option<Duration> {
        (!self.waiting.is_empty()).then_some(self.period_end)
    }

    pub(super) fn take_due(&mut self, now: Duration) -> Vec<Line> {
        if self.next_due().is_none_or(|due| now < due) {
            return Vec::new();
        }
        self.begin_period((self.period * 2).min(PERIOD_MAX), now);
        self.take_all()
    }

    pub(super) fn take_all(&mut self) -> Vec<Line> {
        let events = std::mem::take(&mut self.waiting);
        self.events_in_period += events.len();
        if events.len() <= EVENTS_MAX {
            return events.into_iter().map(single_line).collect();
        }
        let groups = rounds(events).into_iter().flat_map(groups);
        groups.flat_map(group_lines).collect()
    }

    fn begin_period(&mut self, period: Duration, now: Duration) {
        self.period = period;
        self.period_end = now + period;
        self.events_in_period = 0;
    }
}

fn single_line((event, since): Timed) -> Line {
    let content = Content::Event(Box::new(event));
    Line { content, since }
}

/// Separates the successive changes of each subject, with its last change in the last round. Otherwise a summary
/// could take a later event ahead of an earlier one, and the log would end with a state that is no longer true.
fn rounds(events: Vec<Timed>) -> [Vec<Timed>; ROUNDS] {
    let mut rounds: [Vec<Timed>; ROUNDS] = Default::default();
    let mut next_changes: HashMap<Subject, (Duration, usize)> = HashMap::new();
    for (event, at) in events.into_iter().rev() {
        let next_change = next_changes.entry(event.subject.clone());
        let (next_at, round) = next_change.or_insert((at, ROUNDS - 1));
        if at < *next_at {
            (*next_at, *round) = (at, round.saturating_sub(1));
        }
        rounds[*round].push((event, at));
    }
    for round in &mut rounds {
        round.reverse();
    }
    rounds
}

/// Events that share a summary, with the fields that they have in common.
struct Group {
    common: Common,
    events: Vec<Timed>,
}

/// Groups events by kind and common fields, in the order of each group's first event.
fn groups(events: Vec<Timed>) -> Vec<Group> {
    let mut variants: HashMap<Kind, Vec<Common>> = HashMap::new();
    for (event, _) in &events {
        let of_kind = variants.entry(event.kind).or_default();
        if of_kind.len() <= SUMMARIES_OF_A_KIND_MAX && !of_kind.contains(&event.common) {
            of_kind.push(event.common.clone());
        }
    }
    let mut groups: Vec<Group> = Vec::new();
    let mut positions: HashMap<(Kind, Common), usize> = HashMap::new();
    for (event, at) in events {
        let common = if variants[&event.kind].len() <= SUMMARIES_OF_A_KIND_MAX {
            event.common.clone()
        } else {
            Common::default()
        };
        let position = if event.subject.is_numerous() {
            *positions
                .entry((event.kind, common.clone()))
                .or_insert(groups.len())
        } else {
            groups.len()
        };
        match groups.get_mut(position) {
            Some(group) => group.events.push((event, at)),
            None => groups.push(Group {
                common,
                events: vec![(event, at)],
            }),
        }
    }
    groups
}

fn group_lines(Group { common, events }: Group) -> Vec<Line> {
    let [(first, since), _, ..] = &events[..] else {
        return events.into_iter().map(single_line).collect();
    };
    let mut partitions = PartitionSet::default();
    let mut topics: BTreeSet<&str> = BTreeSet::new();
    let mut resources: BTreeSet<&str> = BTreeSet::new();
    for (event, _) in &events {
        match &event.subject {
            Subject::Partition(topic, index) => partitions.insert(Arc::clone(topic), *index),
            Subject::Topic(name) => topics.extend([&**name]),
            Subject::ConfigResource(name) => resources.extend([name.as_str()]),
            Subject::Broker(_) | Subject::Controller(_) | Subject::Feature(_) => {
                unreachable!("only numerous subjects are grouped")
            }
        }
    }
    let partitions = partitions.lists().into_iter().map(Subjects::Partitions);
    let topics = name_lists(topics).into_iter().map(Subjects::Topics);
    let resources = name_lists(resources)
        .into_iter()
        .map(Subjects::ConfigResources);
    let line = |subjects| Line {
        content: Content::Summary(first.kind, Box::new(common.clone()), subjects),
        since: *since,
    };
    partitions
        .chain(topics)
        .chain(resources)
        .map(line)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn elected(index: i32, leader: i32) -> Event {
        let mut event = Event::new(Kind::LeaderElected, Subject::Partition("t".into(), index));
        event.common.leader = Some(leader);
        event
    }

    fn partition_count(line: &Line) -> usize {
        match &line.content {
            Content::Summary(_, _, Subjects::Partitions(list)) => list.count,
            Content::Summary(..) => 0,
            Content::Event(_) => 1,
        }
    }

    #[test]
    fn few_events_are_logged_singly_and_at_once() {
        let mut summarizer = Summarizer::default();
        let lines = summarizer.add(vec![elected(0, 1), elected(1, 1)], Duration::ZERO);
        assert_eq!(lines[1].content, Content::Event(Box::new(elected(1, 1))));
        assert_eq!(summarizer.next_due(), None);
    }

    #[test]
    fn a_minute_of_small_changes_has_few_lines_that_omit_no_partition() {
        let mut summarizer = Summarizer::default();
        let mut lines = Vec::new();
        for index in 0..10_000 {
            let now = Duration::from_millis(6) * u32::try_from(index).unwrap();
            lines.extend(summarizer.add(vec![elected(index, index % 2)], now));
        }
        lines.extend(summarizer.take_due(summarizer.next_due().unwrap()));
        assert!(lines.len() < 50, "{}", lines.len());
        assert_eq!(lines.iter().map(partition_count).sum::<usize>(), 10_000);
    }

    #[test]
    fn a_broker_event_follows_the_waiting_events_at_once() {
        let mut summarizer = Summarizer::default();
        let many = || (0..100).map(|index| elected(index, 1));
        assert_eq!(summarizer.add(many(), Duration::ZERO).len(), 1);
        assert!(summarizer.add(many(), Duration::ZERO).is_empty());
        let fenced = Event::new(Kind::BrokerFenced, Subject::Broker(1));
        let lines = summarizer.add(vec![fenced.clone()], Duration::ZERO);
        assert_eq!(partition_count(&lines[0]), 100);
        assert_eq!(lines[1].content, Content::Event(Box::new(fenced)));
    }

    #[test]
    fn the_last_line_about_a_partition_has_its_last_change() {
        let mut summarizer = Summarizer::default();
        let many = || (1..100).map(|index| elected(index, 1));
        summarizer.add(many(), Duration::ZERO);
        summarizer.add(many(), Duration::ZERO);
        for (millis, leader) in (1..=100).zip([2, 1].into_iter().cycle()) {
            summarizer.add(vec![elected(0, leader)], Duration::from_millis(millis));
        }
        let lines = summarizer.take_all();
        assert!(lines.len() <= 2 * ROUNDS, "{lines:?}");
        let last = &lines.last().unwrap().content;
        let Content::Summary(_, common, Subjects::Partitions(list)) = last else {
            panic!("{last:?}");
        };
        assert_eq!((common.leader, list.text.as_str()), (Some(1), "t[0-99]"));
    }

    #[test]
    fn many_brokers_do_not_multiply_the_lines() {
        let events = (0..1000).map(|index| elected(index, index % 100));
        let lines = Summarizer::default().add(events, Duration::ZERO);
        assert_eq!(
            lines.iter().map(partition_count).collect::<Vec<_>>(),
            [1000]
        );
    }

    #[test]
    fn the_waiting_events_are_bounded_and_none_is_omitted() {
        let mut summarizer = Summarizer::default();
        let mut lines = Vec::new();
        for _ in 0..2 {
            let events = (0..40_000).map(|index| elected(index, 1));
            lines.extend(summarizer.add(events, Duration::ZERO));
            assert!(summarizer.waiting.capacity() <= WAITING_MAX);
        }
        lines.extend(summarizer.take_all());
        assert_eq!(lines.iter().map(partition_count).sum::<usize>(), 80_000);
    }
}
