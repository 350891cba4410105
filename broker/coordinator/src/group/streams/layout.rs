//! Derives the tasks of a topology and the partition counts of its internal topics from the
//! existing topics. Pure, but for a log line.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use metadata::image::ClusterImage;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::coordinator::Subtopology;
use protocol::messages::coordinator::streams_group_topology_value::TopicInfo;
use protocol::messages::{CreatableTopic, CreatableTopicConfig, Status};

use super::request::TASKS_MAX;
use super::tasks::Tasks;
use super::{MISSING_INTERNAL_TOPICS, Topology};
use crate::group::common::metadata_hash::hash_topics;

const MISSING_SOURCE_TOPICS: i8 = 1;
const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;

#[derive(Debug, Default)]
pub(super) struct Layout {
    pub(super) metadata_hash: i64,
    /// Why there are no tasks yet.
    pub(super) not_ready: Option<Status>,
    pub(super) to_create: Vec<CreatableTopic>,
    pub(super) subtopologies: BTreeMap<Rc<str>, SubtopologyLayout>,
}

#[derive(Debug)]
pub(super) struct SubtopologyLayout {
    pub(super) tasks: i32,
    pub(super) has_state: bool,
}

/// Why a topology has no tasks.
enum LayoutError {
    Invalid(&'static str),
    /// The topics are missing or incorrectly partitioned: a status code and its detail.
    NotReady(i8, String),
}

/// Partition counts by topic.
type Counts<'t> = BTreeMap<&'t str, i32>;

/// Returns the topics that a subtopology's tasks read.
pub(super) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &str> {
    subtopology
        .source_topics
        .iter()
        .chain(
            subtopology
                .repartition_source_topics
                .iter()
                .map(|topic| &topic.name),
        )
        .map(String::as_str)
}

impl Layout {
    /// Computes the layout of a topology.
    ///
    /// # Errors
    /// The topology is invalid regardless of which topics exist.
    pub(super) fn new(topology: &Topology, image: &ClusterImage) -> Result<Self, ApiError> {
        let all = &topology.subtopologies;
        let changelogs = all
            .iter()
            .flat_map(|subtopology| &subtopology.state_changelog_topics)
            .map(|topic| topic.name.as_str());
        let names: BTreeSet<&str> = all.iter().flat_map(inputs).chain(changelogs).collect();
        let mut layout = Self {
            metadata_hash: hash_topics(names.into_iter(), image),
            ..Self::default()
        };
        match layout.compute(all, image) {
            Ok(()) => {}
            Err(LayoutError::NotReady(status_code, status_detail)) => {
                layout.not_ready = Some(Status {
                    status_code,
                    status_detail,
                })
            }
            Err(LayoutError::Invalid(message)) => {
                return Err(ApiError::new(ErrorCode::StreamsInvalidTopology, message));
            }
        }
        Ok(layout)
    }

    pub(super) fn check_tasks(&self, owned: &Tasks) -> Result<(), ApiError> {
        if self.not_ready.is_some() {
            return Ok(());
        }
        for (_, (id, partition)) in owned.keys() {
            let message = match self.subtopologies.get(id).map(|part| part.tasks) {
                Some(tasks) if (0..tasks).contains(partition) => continue,
                Some(tasks) => format!(
                    "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {tasks}"
                ),
                None => format!("Subtopology {id} does not exist in the topology."),
            };
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        Ok(())
    }

    fn compute(&mut self, all: &[Subtopology], image: &ClusterImage) -> Result<(), LayoutError> {
        let mut counts = source_counts(all, image)?;
        add_repartition_counts(all, &mut counts)?;
        all.iter()
            .try_for_each(|subtopology| copartition(subtopology, image, &mut counts))?;
        let (mut subtopologies, mut internal) = (BTreeMap::new(), BTreeMap::new());
        for subtopology in all {
            let tasks = max_input_partitions(subtopology, &counts)
                .ok_or(LayoutError::Invalid("A subtopology has no source topics."))?;
            subtopologies.insert(
                subtopology.subtopology_id.as_str().into(),
                SubtopologyLayout {
                    tasks,
                    has_state: !subtopology.state_changelog_topics.is_empty(),
                },
            );
            let repartitions = subtopology
                .repartition_source_topics
                .iter()
                .filter_map(|topic| Some((topic, *counts.get(topic.name.as_str())?)));
            let changelogs = subtopology.state_changelog_topics.iter();
            for (topic, count) in repartitions.chain(changelogs.map(|topic| (topic, tasks))) {
                let (_, most) = internal.entry(&topic.name).or_insert((topic, count));
                *most = count.max(*most);
            }
        }
        let task_counts = subtopologies
            .values()
            .map(|part| part.tasks.unsigned_abs() as usize);
        let tasks = task_counts.sum::<usize>();
        if tasks > TASKS_MAX {
            tracing::warn!(
                tasks,
                "rejected a streams topology with more than {TASKS_MAX} tasks"
            );
            return Err(LayoutError::Invalid(
                "The topology has more tasks than a group may have.",
            ));
        }
        let mut missing = Vec::new();
        for (name, (topic, expected)) in internal {
            match image.topic(name).map(|existing| existing.partition_count()) {
                None => missing.push(creatable(topic, expected)),
                Some(found) if found == expected => {}
                Some(found) => {
                    return Err(LayoutError::NotReady(
                        INCORRECTLY_PARTITIONED_TOPICS,
                        format!(
                            "Existing topic {name} has different number of partitions: expected {expected}, found {found}"
                        ),
                    ));
                }
            }
        }
        if missing.is_empty() {
            self.subtopologies = subtopologies;
            return Ok(());
        }
        let names = abbreviate(missing.iter().map(|topic| topic.name.as_str()));
        self.to_create = missing;
        Err(LayoutError::NotReady(
            MISSING_INTERNAL_TOPICS,
            format!("Internal topics are missing: {names}"),
        ))
    }
}

fn source_counts<'t>(
    all: &'t [Subtopology],
    image: &ClusterImage,
) -> Result<Counts<'t>, LayoutError> {
    let sources = || {
        all.iter()
            .flat_map(|subtopology| &subtopology.source_topics)
            .map(String::as_str)
    };
    let missing: BTreeSet<&str> = sources()
        .filter(|name| image.topic(name).is_none())
        .collect();
    if !missing.is_empty() {
        return Err(LayoutError::NotReady(
            MISSING_SOURCE_TOPICS,
            format!(
                "Source topics {} are missing.",
                abbreviate(missing.into_iter())
            ),
        ));
    }
    Ok(sources()
        .filter_map(|name| Some((name, image.topic(name)?.partition_count())))
        .collect())
}

fn max_input_partitions(subtopology: &Subtopology, counts: &Counts<'_>) -> Option<i32> {
    inputs(subtopology)
        .filter_map(|name| counts.get(name).copied())
        .max()
}

/// A repartition topic without an explicit partition count gets the task count of the first
/// subtopology that is found to write it.
fn add_repartition_counts<'t>(
    all: &'t [Subtopology],
    counts: &mut Counts<'t>,
) -> Result<(), LayoutError> {
    let repartitions = || {
        all.iter()
            .flat_map(|subtopology| &subtopology.repartition_source_topics)
    };
    counts.extend(
        repartitions()
            .filter(|topic| topic.partitions != 0)
            .map(|topic| (topic.name.as_str(), topic.partitions)),
    );
    propagate_counts(all, counts);
    let is_known = repartitions().all(|topic| {
        counts
            .get(topic.name.as_str())
            .is_some_and(|count| *count > 0)
    });
    if is_known {
        return Ok(());
    }
    Err(LayoutError::Invalid(
        "A repartition topic has no number of partitions: nothing writes it, or the topology has a loop.",
    ))
}

/// Gives each sink the task count of its first writer. The order is that of repeated passes over the subtopologies, but
/// each subtopology is visited only once: in the first pass that finds one of its inputs with a count.
fn propagate_counts<'t>(all: &'t [Subtopology], counts: &mut Counts<'t>) {
    let mut readers: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    // Pairs of a pass and the index of a subtopology.
    let mut due = BTreeSet::new();
    let mut scheduled = BTreeSet::new();
    for (index, subtopology) in all.iter().enumerate() {
        for input in inputs(subtopology) {
            readers.entry(input).or_default().push(index);
            if counts.contains_key(input) && scheduled.insert(index) {
                due.insert((0, index));
            }
        }
    }
    while let Some((pass, index)) = due.pop_first() {
        let Some(count) = max_input_partitions(&all[index], counts) else {
            continue;
        };
        for sink in &all[index].repartition_sink_topics {
            counts.entry(sink).or_insert(count);
            for reader in readers.remove(sink.as_str()).unwrap_or_default() {
                if scheduled.insert(reader) {
                    due.insert((pass + usize::from(reader < index), reader));
                }
            }
        }
    }
}

/// Enforces co-partitioning: joined topics must have the same partition count, and repartition
/// topics without an explicit count adopt it. If only such topics are joined, those that exist keep
/// their count when their sources get more partitions.
fn copartition<'t>(
    subtopology: &'t Subtopology,
    image: &ClusterImage,
    counts: &mut Counts<'t>,
) -> Result<(), LayoutError> {
    for group in &subtopology.copartition_groups {
        let sources = select(&subtopology.source_topics, &group.source_topics)?
            .into_iter()
            .map(|name| (name.as_str(), true));
        let repartitions = select(
            &subtopology.repartition_source_topics,
            &group.repartition_source_topics,
        )?
        .into_iter()
        .map(|topic| (topic.name.as_str(), topic.partitions != 0));
        let topics: BTreeMap<&str, bool> = sources.chain(repartitions).collect();
        let counted = |is_fixed| -> Counts<'t> {
            topics
                .iter()
                .filter(|(_, has_fixed_count)| **has_fixed_count == is_fixed)
                .filter_map(|(name, _)| Some((*name, *counts.get(name)?)))
                .collect()
        };
        let (fixed, free) = (counted(true), counted(false));
        if fixed.values().min() != fixed.values().max() {
            let each: Vec<_> = fixed
                .iter()
                .map(|(name, count)| format!("{name}={count}"))
                .collect();
            return Err(LayoutError::NotReady(
                INCORRECTLY_PARTITIONED_TOPICS,
                format!(
                    "Following topics do not have the same number of partitions: [{{{}}}]",
                    abbreviate(each.iter().map(String::as_str))
                ),
            ));
        }
        let existing_or_derived = free.iter().map(|(name, derived)| {
            image
                .topic(name)
                .map_or(*derived, |topic| topic.partition_count())
        });
        let count = fixed.values().next().copied();
        if let Some(count) = count.or_else(|| existing_or_derived.max()) {
            counts.extend(free.keys().map(|name| (*name, count)));
        }
    }
    Ok(())
}

fn select<'t, T>(list: &'t [T], indexes: &[i16]) -> Result<Vec<&'t T>, LayoutError> {
    let found: Option<_> = indexes
        .iter()
        .map(|index| list.get(usize::try_from(*index).ok()?))
        .collect();
    found.ok_or(LayoutError::Invalid(
        "A copartition group refers to a topic that its subtopology does not have.",
    ))
}

fn creatable(topic: &TopicInfo, num_partitions: i32) -> CreatableTopic {
    let configs = topic
        .topic_configs
        .iter()
        .map(|config| CreatableTopicConfig {
            name: config.key.clone(),
            value: Some(config.value.clone()),
        });
    CreatableTopic {
        name: topic.name.clone(),
        num_partitions,
        replication_factor: if topic.replication_factor == 0 {
            -1
        } else {
            topic.replication_factor
        },
        configs: configs.collect(),
        assignments: Vec::new(),
    }
}

fn abbreviate<'n>(mut names: impl Iterator<Item = &'n str>) -> String {
    let first = names.by_ref().take(3).collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => first,
        more => format!("{first} and {more} additional topics"),
    }
}
