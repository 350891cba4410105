//! Logs what happens in the cluster, as derived from consecutive metadata images. Shell; `cluster_events` and
//! `summary` have the rules.
//!
//! It runs on the link thread, so it costs the shards nothing and sees the changes of all of them together. It begins
//! with the first published image: what the metadata log had before is not logged again.

mod cluster_events;
mod event;
mod partition_events;
mod summary;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use host::logging::loggers::CLUSTER;
use metadata::delta::ImageChange;
use metadata::image::ClusterImage;
use runtime::{clock, tasks};
use tracing::Level;

use self::event::{Common, Details, Kind, Subject};
use self::summary::{Content, Line, Subjects, Summarizer};

#[derive(Debug)]
pub(super) struct ClusterLog {
    node_id: i32,
    /// This process has seen its broker become unfenced.
    was_unfenced: Cell<bool>,
    summarizer: Rc<RefCell<Summarizer>>,
}

impl ClusterLog {
    pub(super) fn new(node_id: i32) -> Self {
        Self {
            node_id,
            was_unfenced: Cell::new(false),
            summarizer: Rc::default(),
        }
    }

    /// Logs the state from which the events start.
    pub(super) fn log_initial(&self, image: &ClusterImage) {
        let partitions = image.topics.iter().flat_map(|topic| &topic.partitions);
        let replicas = partitions.filter(|partition| partition.replicas.contains(&self.node_id));
        tracing::info!(
            target: CLUSTER,
            cluster_id = %image.cluster_id,
            node = self.node_id,
            broker_epoch = image.brokers.get(&self.node_id).map(|broker| broker.epoch),
            offset = image.applied.offset,
            brokers = image.brokers.len(),
            topics = image.topics.len(),
            local_replicas = replicas.count(),
            "loaded cluster metadata"
        );
    }

    pub(super) fn log_change(
        &self,
        before: &ClusterImage,
        after: &ClusterImage,
        change: &ImageChange,
    ) {
        if self.is_startup_of_only_broker(before, after) {
            return;
        }
        let events = cluster_events::events_between(before, after, change, self.node_id);
        let now = clock::monotonic();
        let mut summarizer = self.summarizer.borrow_mut();
        let due_before = summarizer.next_due();
        log_lines(summarizer.add(events, now), now);
        if let Some(due) = summarizer.next_due().filter(|due| Some(*due) != due_before) {
            tasks::spawn(log_when_due(Rc::clone(&self.summarizer), due)).detach();
        }
    }

    /// A broker is fenced while it starts. If it is the only one, that takes every partition offline and back, which
    /// says no more than the startup itself.
    fn is_startup_of_only_broker(&self, before: &ClusterImage, after: &ClusterImage) -> bool {
        let is_active = after.is_active(self.node_id);
        if self.was_unfenced.get() || before.is_active(self.node_id) == is_active {
            return false;
        }
        self.was_unfenced.set(is_active);
        after.brokers.len() == 1
    }

    /// Logs the events that wait for a summary.
    pub(super) fn flush(&self) {
        log_lines(self.summarizer.borrow_mut().take_all(), clock::monotonic());
    }
}

async fn log_when_due(summarizer: Rc<RefCell<Summarizer>>, due: Duration) {
    tasks::sleep(due.saturating_sub(clock::monotonic())).await;
    let now = clock::monotonic().max(due);
    log_lines(summarizer.borrow_mut().take_due(now), now);
}

fn log_lines(lines: Vec<Line>, now: Duration) {
    for Line { content, since } in lines {
        let delay = now.saturating_sub(since);
        match content {
            Content::Event(event) => {
                let subject = SubjectFields::of_event(event.subject);
                log_line(event.kind, subject, event.common, event.details, delay);
            }
            Content::Summary(kind, common, subjects) => {
                let subject = SubjectFields::of_summary(subjects);
                log_line(kind, subject, *common, Details::default(), delay);
            }
        }
    }
}

/// The fields that say what a line is about.
#[derive(Default)]
struct SubjectFields {
    broker: Option<i32>,
    controller: Option<i32>,
    feature: Option<String>,
    topic: Option<String>,
    resource: Option<String>,
    partition: Option<String>,
    count: Option<usize>,
    topics: Option<String>,
    resources: Option<String>,
    partitions: Option<String>,
}

impl SubjectFields {
    fn of_event(subject: Subject) -> Self {
        let mut fields = Self::default();
        match subject {
            Subject::Broker(id) => fields.broker = Some(id),
            Subject::Controller(id) => fields.controller = Some(id),
            Subject::Feature(name) => fields.feature = Some(name),
            Subject::Topic(name) => fields.topic = Some(name.to_string()),
            Subject::ConfigResource(name) => fields.resource = Some(name),
            Subject::Partition(topic, index) => fields.partition = Some(format!("{topic}-{index}")),
        }
        fields
    }

    fn of_summary(subjects: Subjects) -> Self {
        let mut fields = Self::default();
        let (field, list) = match subjects {
            Subjects::Partitions(list) => (&mut fields.partitions, list),
            Subjects::Topics(list) => (&mut fields.topics, list),
            Subjects::ConfigResources(list) => (&mut fields.resources, list),
        };
        *field = Some(list.text);
        fields.count = Some(list.count);
        fields
    }
}

/// Text that a client can choose freely is quoted.
fn log_line(kind: Kind, subject: SubjectFields, common: Common, details: Details, delay: Duration) {
    let delay_ms = u64::try_from(delay.as_millis())
        .ok()
        .filter(|millis| *millis > 0);
    macro_rules! log_at {
        ($level:expr) => {
            tracing::event!(
                target: CLUSTER,
                $level,
                broker = subject.broker,
                controller = subject.controller,
                feature = subject.feature.map(display),
                topic = subject.topic.map(display),
                resource = subject.resource,
                partition = subject.partition.map(display),
                from = details.from.map(display),
                to = details.to.map(display),
                leader = common.leader,
                previous_leader = common.previous_leader,
                leader_epoch = details.leader_epoch,
                added = common.added.map(display),
                removed = common.removed.map(display),
                set = common.set,
                deleted = common.deleted,
                partition_count = common.partition_count,
                replication_factor = common.replication_factor,
                topic_id = details.topic_id.map(display),
                broker_epoch = details.broker_epoch,
                listeners = details.listeners,
                rack = details.rack,
                delay_ms,
                count = subject.count,
                topics = subject.topics.map(display),
                resources = subject.resources,
                partitions = subject.partitions.map(display),
                "{}",
                kind.message()
            )
        };
    }
    if kind.is_warning() {
        log_at!(Level::WARN);
    } else {
        log_at!(Level::INFO);
    }
}
