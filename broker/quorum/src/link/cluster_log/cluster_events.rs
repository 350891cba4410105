//! Derives the events between two metadata images. Pure; `partition_events` has those of one partition.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::once;
use std::sync::Arc;

use config::dynamic::ConfigMap;
use host::logging::lists::comma_separated;
use metadata::delta::ImageChange;
use metadata::image::{BrokerImage, ClusterImage, ConfigResource, ResourceType, TopicImage};

use super::event::{Event, Kind, Subject};
use super::partition_events::{non_empty_list, partition_events, role_event};

/// The events as node `node_id` sees them, causes before their effects. Those of topics and partitions come last,
/// and are built one at a time.
pub(super) fn events_between(
    before: &ClusterImage,
    after: &ClusterImage,
    change: &ImageChange,
    node_id: i32,
) -> impl Iterator<Item = Event> {
    let mut events = Vec::new();
    if change.brokers_changed {
        events.extend(broker_events(before, after));
    }
    events.extend(controller_events(before, after));
    events.extend(feature_events(before, after));
    let deleted =
        (change.topics_deleted.iter()).map(|topic| topic_event(Kind::TopicDeleted, topic));
    let created = change.topics_created.iter().flat_map(move |topic| {
        once(topic_event(Kind::TopicCreated, topic)).chain(new_roles(topic, 0, node_id))
    });
    let added = (change.partitions_added.iter()).flat_map(move |(topic, first)| {
        let added = Event::new(
            Kind::PartitionsAdded,
            Subject::Topic(Arc::clone(&topic.name)),
        );
        let added = added.with_change(first.to_string(), topic.partition_count().to_string());
        once(added).chain(new_roles(topic, *first, node_id))
    });
    let configs = (change.configs_changed.iter())
        .filter_map(|resource| config_event(before, after, resource));
    let changed = (change.partitions_changed.iter()).filter_map(move |(topic, index)| {
        let old = before.topic_by_id(topic.id)?.partition(*index)?;
        let new = topic.partition(*index)?;
        let subject = Subject::Partition(Arc::clone(&topic.name), *index);
        let role = role_event(&subject, Some(old), new, node_id);
        Some(partition_events(&subject, old, new).chain(role))
    });
    let of_topics = deleted.chain(created).chain(added).chain(configs);
    events.into_iter().chain(of_topics).chain(changed.flatten())
}

fn broker_events(before: &ClusterImage, after: &ClusterImage) -> Vec<Event> {
    let mut events = Vec::new();
    for broker in before.brokers.values() {
        if !after.brokers.contains_key(&broker.id) {
            events.push(broker_event(Kind::BrokerUnregistered, broker));
        }
    }
    for broker in after.brokers.values() {
        let old = before.brokers.get(&broker.id);
        let old = old.filter(|old| old.epoch == broker.epoch);
        if old.is_none() {
            let mut registered = broker_event(Kind::BrokerRegistered, broker);
            let endpoints = broker.endpoints.iter();
            let listeners = endpoints.map(|endpoint| {
                format!(
                    "{}://{}:{}",
                    endpoint.listener, endpoint.host, endpoint.port
                )
            });
            registered.details.listeners = Some(comma_separated(listeners));
            registered.details.rack.clone_from(&broker.rack);
            events.push(registered);
        }
        if broker.in_controlled_shutdown && !old.is_some_and(|old| old.in_controlled_shutdown) {
            events.push(broker_event(Kind::BrokerShuttingDown, broker));
        }
        // A broker registers as fenced.
        match (old.is_none_or(|old| old.fenced), broker.fenced) {
            (true, false) => events.push(broker_event(Kind::BrokerUnfenced, broker)),
            (false, true) => events.push(broker_event(Kind::BrokerFenced, broker)),
            (true, true) | (false, false) => {}
        }
    }
    events
}

fn broker_event(kind: Kind, broker: &BrokerImage) -> Event {
    let mut event = Event::new(kind, Subject::Broker(broker.id));
    event.details.broker_epoch = Some(broker.epoch);
    event
}

fn controller_events(before: &ClusterImage, after: &ClusterImage) -> Vec<Event> {
    let mut events = Vec::new();
    for id in before.controllers.keys() {
        if !after.controllers.contains_key(id) {
            events.push(Event::new(
                Kind::ControllerUnregistered,
                Subject::Controller(*id),
            ));
        }
    }
    for (id, controller) in after.controllers.iter() {
        let old = before.controllers.get(id);
        if old.is_none_or(|old| old.incarnation_id != controller.incarnation_id) {
            let mut registered = Event::new(Kind::ControllerRegistered, Subject::Controller(*id));
            let endpoints = controller.end_points.iter();
            let listeners = endpoints
                .map(|endpoint| format!("{}://{}:{}", endpoint.name, endpoint.host, endpoint.port));
            registered.details.listeners = Some(comma_separated(listeners));
            events.push(registered);
        }
    }
    events
}

fn feature_events(before: &ClusterImage, after: &ClusterImage) -> Vec<Event> {
    let features = before
        .finalized_features()
        .chain(after.finalized_features());
    let names: BTreeSet<&str> = features.map(|(name, _)| name).collect();
    let changed = names
        .into_iter()
        .filter(|name| before.feature(name) != after.feature(name));
    let event = |name: &str| {
        let event = Event::new(Kind::FeatureLevelChanged, Subject::Feature(name.to_owned()));
        event.with_change(
            before.feature(name).to_string(),
            after.feature(name).to_string(),
        )
    };
    changed.map(event).collect()
}

fn topic_event(kind: Kind, topic: &TopicImage) -> Event {
    let mut event = Event::new(kind, Subject::Topic(Arc::clone(&topic.name)));
    event.common.partition_count = Some(topic.partitions.len());
    event.common.replication_factor = topic
        .partitions
        .first()
        .map(|partition| partition.replicas.len());
    event.details.topic_id = Some(topic.id.to_string());
    event
}

/// This node's roles for the new partitions of a topic, from index `first` on.
fn new_roles(topic: &TopicImage, first: i32, node_id: i32) -> impl Iterator<Item = Event> {
    let partitions = (0..).zip(&topic.partitions);
    let new = partitions.filter(move |(index, _)| *index >= first);
    new.filter_map(move |(index, partition)| {
        let subject = Subject::Partition(Arc::clone(&topic.name), index);
        role_event(&subject, None, partition, node_id)
    })
}

fn config_event(
    before: &ClusterImage,
    after: &ClusterImage,
    resource: &ConfigResource,
) -> Option<Event> {
    let name = &resource.name;
    let subject = match resource.kind {
        ResourceType::Topic if after.topic(name).is_none() => return None, // deleted with its topic
        ResourceType::Topic => format!("topic:{name}"),
        ResourceType::Broker if name.is_empty() => "broker:default".to_owned(),
        ResourceType::Broker => format!("broker:{name}"),
        ResourceType::BrokerLogger => format!("broker-logger:{name}"),
        ResourceType::ClientMetrics => format!("client-metrics:{name}"),
        ResourceType::Group => format!("group:{name}"),
    };
    let none: ConfigMap = BTreeMap::new();
    let old = before.configs.of(resource).map_or(&none, Arc::as_ref);
    let new = after.configs.of(resource).map_or(&none, Arc::as_ref);
    let mut event = Event::new(Kind::ConfigChanged, Subject::ConfigResource(subject));
    event.common.set = non_empty_list(new.keys().filter(|key| old.get(*key) != new.get(*key)));
    event.common.deleted = non_empty_list(old.keys().filter(|key| !new.contains_key(*key)));
    (old != new).then_some(event)
}

#[cfg(test)]
mod tests {
    use controller::fixtures::cluster;
    use metadata::delta::after;
    use metadata::difference::change_between;
    use protocol::messages::metadata::ConfigRecord;

    use super::*;

    fn events(before: &ClusterImage, after: &ClusterImage) -> Vec<Event> {
        events_between(before, after, &change_between(before, after), 1).collect()
    }

    #[test]
    fn each_state_of_a_broker_is_one_event() {
        let running = cluster(3);
        let stopping = running.with_broker(2, |broker| broker.in_controlled_shutdown = true);
        let stopped = stopping.with_broker(2, |broker| broker.fenced = true);
        let back = running.with_broker(2, |broker| broker.epoch += 100);
        let kinds = |before, after| -> Vec<Kind> {
            events(before, after)
                .iter()
                .map(|event| event.kind)
                .collect()
        };
        assert_eq!(kinds(&running, &running), []);
        assert_eq!(kinds(&running, &stopping), [Kind::BrokerShuttingDown]);
        assert_eq!(kinds(&stopping, &stopped), [Kind::BrokerFenced]);
        assert_eq!(
            kinds(&stopped, &back),
            [Kind::BrokerRegistered, Kind::BrokerUnfenced]
        );
    }

    #[test]
    fn a_config_event_has_names_and_no_values() {
        let record = ConfigRecord {
            resource_type: ResourceType::Broker.code(),
            resource_name: "1".to_owned(),
            name: "ssl.key.password".to_owned(),
            value: Some("hunter2".to_owned()),
        };
        let without = cluster(1);
        let with = after(&without, &[record.into()]).unwrap();
        let (set, deleted) = (events(&without, &with), events(&with, &without));
        assert_eq!(set[0].common.set.as_deref(), Some("ssl.key.password"));
        assert_eq!(
            deleted[0].common.deleted.as_deref(),
            Some("ssl.key.password")
        );
        assert!(!format!("{set:?}{deleted:?}").contains("hunter2"));
    }
}
