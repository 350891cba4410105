//! Turns this node's metadata image into the evidence for the rules of health. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::Settings;
use controller::configs::MIN_ISR;
use metadata::image::{BrokerImage, ClusterImage, ConfigResource, PartitionImage, TopicImage};
use operations::health::{Broker, BrokerState, Evidence, Quorum, Topic};

/// `settings` includes the dynamic broker configs.
pub(in crate::metrics) fn min_isr_of(
    image: &ClusterImage,
    settings: &Settings,
    topic: &TopicImage,
) -> usize {
    let given = image
        .configs
        .value(&ConfigResource::topic(&topic.name), MIN_ISR);
    let given = given.and_then(|value| value.trim().parse().ok());
    given.unwrap_or(settings.topics.defaults.min_insync_replicas as usize)
}

/// `responding` has the brokers that responded before the quorum was checked; the image is from after that.
pub(in crate::metrics) fn evidence_of(
    image: &ClusterImage,
    settings: &Settings,
    responding: &BTreeSet<i32>,
    quorum: Option<Quorum>,
) -> Evidence {
    let broker = |broker: &BrokerImage| Broker {
        address: None,
        rack: broker.rack.clone(),
        state: if broker.fenced {
            BrokerState::Fenced
        } else if broker.in_controlled_shutdown {
            BrokerState::Stopping
        } else if responding.contains(&broker.id) {
            BrokerState::Serving
        } else {
            BrokerState::Unreachable
        },
        error: None,
    };
    let topics = image.topics.sorted().into_iter().map(|topic| Topic {
        image: Arc::clone(topic),
        min_isr: Some(min_isr_of(image, settings, topic)),
        are_configs_denied: false,
        offline_replicas: offline_replicas(image, topic),
        // The metadata does not show whether the disk of a corrupt replica accepts writes, so none counts.
        corrupt_replicas: BTreeSet::new(),
    });
    let mut evidence = Evidence {
        brokers: (image.brokers.iter())
            .map(|(id, image)| (*id, broker(image)))
            .collect(),
        is_current: (quorum.as_ref()).is_some_and(|quorum| quorum.is_caught_up(settings.node_id)),
        quorum,
        topics: topics.collect(),
        ..Evidence::default()
    };
    evidence.mark_stale_brokers();
    evidence
}

fn offline_replicas(image: &ClusterImage, topic: &TopicImage) -> Vec<Vec<i32>> {
    let of_partition = |partition: &PartitionImage| {
        let replicas = partition.replicas.iter().copied();
        replicas
            .filter(|id| !image.is_replica_online(partition, *id))
            .collect()
    };
    topic.partitions.iter().map(of_partition).collect()
}
