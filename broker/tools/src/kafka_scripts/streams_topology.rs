//! The topics of a Kafka Streams application, and its topology as text. Pure.

use std::collections::BTreeSet;

use admin::cluster::TopicPartition;
use admin::cluster::assignment::Assignment;
use admin::text::join;
use anyhow::Result;
use host::escape::escaped;
use protocol::messages::streams_group_describe_response::{DescribedGroup, Subtopology};
use protocol::messages::{TopologyDescription, TopologyDescriptionNode};

const SOURCE: i8 = 1;
const SINK: i8 = 3;

fn subtopologies(group: &DescribedGroup) -> impl Iterator<Item = &Subtopology> {
    let topology = group.topology.iter();
    topology.flat_map(|topology| topology.subtopologies.iter().flatten())
}

/// The topics that the application reads and does not own.
pub(super) fn input_topics(group: &DescribedGroup) -> BTreeSet<&String> {
    let subtopologies = subtopologies(group);
    subtopologies.flat_map(|part| &part.source_topics).collect()
}

/// The repartition and changelog topics, without those that are also input topics.
pub(super) fn internal_topics(group: &DescribedGroup) -> BTreeSet<&String> {
    let topics = subtopologies(group).flat_map(|part| {
        (part.repartition_source_topics.iter()).chain(&part.state_changelog_topics)
    });
    &topics.map(|topic| &topic.name).collect::<BTreeSet<_>>() - &input_topics(group)
}

/// The partitions that the members' active tasks read.
pub(super) fn active_partitions(group: &DescribedGroup) -> Result<BTreeSet<TopicPartition>> {
    let mut partitions = BTreeSet::new();
    for member in &group.members {
        partitions.extend(Assignment::of_active_tasks(group, member).partitions()?);
    }
    Ok(partitions)
}

/// Whether Kafka Streams would give this name to an internal topic of the application.
pub(super) fn is_internal_topic_name(topic: &str, application_id: &str) -> bool {
    const SUFFIXES: [&str; 4] = [
        "-changelog",
        "-repartition",
        "-subscription-registration-topic",
        "-subscription-response-topic",
    ];
    const NUMBERED: [&str; 2] = [
        "-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION",
        "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE",
    ];
    let numbered = topic.strip_suffix("-topic");
    let numbered = numbered.and_then(|name| name.rsplit_once('-'));
    let is_numbered = numbered.is_some_and(|(name, number)| {
        number.parse::<u64>().is_ok() && NUMBERED.iter().any(|suffix| name.ends_with(suffix))
    });
    topic.starts_with(&format!("{application_id}-"))
        && (is_numbered || SUFFIXES.iter().any(|suffix| topic.ends_with(suffix)))
}

/// Whether an internal topic's name also fits `group`, whose id extends the application's: `app-v2-counts-changelog`
/// is the store `v2-counts` of `app`, or the store `counts` of `app-v2`.
pub(super) fn fits_longer_id(topic: &str, application_id: &str, group: &str) -> bool {
    let store_and_suffix = topic.strip_prefix(&format!("{group}-"));
    group.starts_with(&format!("{application_id}-"))
        && store_and_suffix.is_some_and(|rest| rest.contains('-'))
}

/// In the form of `Topology.describe()`.
pub(super) fn format(topology: &TopologyDescription) -> String {
    let section = |title: String, nodes: &[&TopologyDescriptionNode]| {
        let lines = nodes.iter().map(|node| format_node(node, nodes));
        format!("   Sub-topology: {title}\n{}\n", join(lines, ""))
    };
    let mut text = String::from("Topologies:\n");
    for part in &topology.subtopologies {
        text += &section(escaped(&part.subtopology_id), &Vec::from_iter(&part.nodes));
    }
    for (id, store) in (topology.subtopologies.len()..).zip(&topology.global_stores) {
        let title = format!("{id} for global store (will not generate tasks)");
        text += &section(title, &[&store.source, &store.processor]);
    }
    text
}

fn format_node(node: &TopologyDescriptionNode, all: &[&TopologyDescriptionNode]) -> String {
    let sorted = |names: Vec<&String>| escaped(&join(BTreeSet::from_iter(names), ", "));
    let or_none = |names: Vec<&String>| {
        if names.is_empty() {
            "none".to_owned()
        } else {
            sorted(names)
        }
    };
    let name = escaped(&node.name);
    let successors = or_none(node.successors.iter().collect());
    let before = all
        .iter()
        .filter(|other| other.successors.contains(&node.name));
    let predecessors = or_none(before.map(|other| &other.name).collect());
    match node.node_type {
        SOURCE => {
            let topics = sorted(node.source_topics.iter().collect());
            format!("    Source: {name} (topics: [{topics}])\n      --> {successors}\n")
        }
        SINK => {
            let topic = escaped(node.sink_topic.as_deref().unwrap_or("null"));
            format!("    Sink: {name} (topic: {topic})\n      <-- {predecessors}\n")
        }
        _ => {
            let stores = sorted(node.stores.iter().collect());
            format!(
                "    Processor: {name} (stores: [{stores}])\n      --> {successors}\n      <-- {predecessors}\n"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::TopologyDescriptionSubtopology;

    use super::*;

    #[test]
    fn only_names_of_the_application_with_a_known_suffix_are_internal() {
        for topic in [
            "app-counts-changelog",
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000014-topic",
        ] {
            assert!(is_internal_topic_name(topic, "app"), "{topic}");
        }
        for topic in ["app-output", "app2-counts-changelog", "app-x-14-topic"] {
            assert!(!is_internal_topic_name(topic, "app"), "{topic}");
        }
    }

    #[test]
    fn a_longer_id_fits_if_a_store_name_follows_it() {
        let fits = |group| fits_longer_id("app-v2-counts-changelog", "app", group);
        assert!(fits("app-v2"));
        for group in ["app", "app-v", "app-v2-counts", "other"] {
            assert!(!fits(group), "{group}");
        }
    }

    #[test]
    fn predecessors_follow_from_successors() {
        let source = TopologyDescriptionNode {
            name: "in".into(),
            node_type: SOURCE,
            source_topics: vec!["b".into(), "a".into()],
            successors: vec!["out".into()],
            ..Default::default()
        };
        let sink = TopologyDescriptionNode {
            name: "out".into(),
            node_type: SINK,
            sink_topic: Some("c".into()),
            ..Default::default()
        };
        let topology = TopologyDescription {
            subtopologies: vec![TopologyDescriptionSubtopology {
                subtopology_id: "0".into(),
                nodes: vec![source, sink],
            }],
            global_stores: Vec::new(),
        };
        assert_eq!(
            format(&topology),
            "Topologies:\n   Sub-topology: 0\n    Source: in (topics: [a, b])\n      --> out\n    \
             Sink: out (topic: c)\n      <-- in\n\n"
        );
    }
}
