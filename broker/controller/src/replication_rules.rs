//! The cluster state and configs that govern partition changes: which brokers may lead, `min.insync.replicas`,
//! and unclean leader election. They are read once per operation, which may change ten thousand partitions.
//! Pure.

use config::layers::Layers;
use config::maintenance::{MAINTENANCE_BROKERS, broker_ids};
use metadata::image::{ClusterImage, ConfigResource, PartitionImage, TopicImage, directories};
use metadata::records::DIRECTORIES;
use protocol::types::Uuid;

use crate::ControllerSettings;
use crate::configs::MIN_ISR;
use crate::features::ELR;
use crate::leadership::{self, Preference};
use crate::partition_change::{Election, PartitionChange};

const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
/// From this `metadata.version` on, an ISR shrink does not bump the leader epoch.
const EPOCH_STAYS_ON_SHRINK: i16 = 12;

#[derive(Debug)]
pub(crate) struct ReplicationRules<'a> {
    pub(crate) image: &'a ClusterImage,
    /// The defaults for topics without an override.
    defaults: Layers,
    in_maintenance: Vec<i32>,
}

/// A topic's effective replication configs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TopicRules {
    pub(crate) min_isr: usize,
    pub(crate) allows_unclean_election: bool,
}

impl<'a> ReplicationRules<'a> {
    pub(crate) fn new(image: &'a ClusterImage, settings: &ControllerSettings) -> Self {
        Self {
            image,
            defaults: settings.catalog.layers(image, settings.node_id),
            in_maintenance: brokers_in_maintenance(image),
        }
    }

    pub(crate) fn topic_rules(&self, topic: &TopicImage) -> TopicRules {
        let resource = ConfigResource::topic(&topic.name);
        let value = |name: &str| {
            let topic_value = self.image.configs.value(&resource, name);
            topic_value
                .or_else(|| self.defaults.value_of(name).map(|value| value.text))
                .map(str::trim)
        };
        TopicRules {
            min_isr: value(MIN_ISR)
                .and_then(|text| text.parse().ok())
                .unwrap_or(1),
            allows_unclean_election: value(UNCLEAN_ELECTION)
                .is_some_and(|text| text.eq_ignore_ascii_case("true")),
        }
    }

    /// Starts a partition change whose election follows the topic's configs.
    pub(crate) fn change<'b>(
        &'b self,
        partition: &'b PartitionImage,
        topic: TopicRules,
    ) -> PartitionChange<'b> {
        let mut change = PartitionChange::new(self, partition, topic.min_isr);
        if topic.allows_unclean_election {
            change.election = Election::Unclean;
        }
        change
    }

    pub(crate) fn has_elr(&self) -> bool {
        self.image.feature(ELR) > 0
    }

    pub(crate) fn has_directories(&self) -> bool {
        self.image.metadata_version() >= DIRECTORIES
    }

    pub(crate) fn bumps_epoch_on_shrink(&self) -> bool {
        self.image.metadata_version() < EPOCH_STAYS_ON_SHRINK
    }

    pub(crate) fn preference(&self, broker: i32, directory: Uuid) -> Option<Preference> {
        leadership::preference(self.image, &self.in_maintenance, broker, directory)
    }

    /// The directory in which a broker will put a new replica, if that is known.
    pub(crate) fn default_directory(&self, broker: i32) -> Uuid {
        let broker = self.image.brokers.get(&broker);
        broker.map_or(directories::UNASSIGNED, |broker| broker.default_directory())
    }
}

/// The brokers that lead a partition only if no other replica can.
pub(crate) fn brokers_in_maintenance(image: &ClusterImage) -> Vec<i32> {
    let resource = ConfigResource::default_broker();
    let list = image.configs.value(&resource, MAINTENANCE_BROKERS);
    list.map(broker_ids).unwrap_or_default()
}
