//! A shard's cache of effective topic configs. Shell.

use std::cell::RefCell;
use std::rc::Rc;

use config::dynamic::ConfigMap;
use config::layers::Layers;
use config::topic::TopicConfig;
use foldhash::HashMap;
use metadata::delta::ImageChange;
use metadata::image::{ClusterImage, ConfigResource, ResourceType, TopicImage};
use protocol::types::Uuid;

/// Whether the values that topics inherit may have changed. Some depend on `metadata.version`.
pub(crate) fn changes_defaults(change: &ImageChange) -> bool {
    let mut changed = change.configs_changed.iter();
    change.features_changed || changed.any(|resource| resource.kind == ResourceType::Broker)
}

/// Computes a topic's config at its first use, and keeps it until the metadata changes it.
#[derive(Debug, Default)]
pub(crate) struct TopicConfigs {
    known: RefCell<HashMap<Uuid, Rc<TopicConfig>>>,
    /// The broker-level values, which are the defaults of every topic.
    layers: RefCell<Option<Rc<Layers>>>,
}

impl TopicConfigs {
    /// Returns the config of a topic. `layers` computes the broker-level values if they are not cached.
    pub(crate) fn of(
        &self,
        image: &ClusterImage,
        topic: &TopicImage,
        layers: impl FnOnce() -> Layers,
    ) -> Rc<TopicConfig> {
        if let Some(known) = self.known.borrow().get(&topic.id) {
            return Rc::clone(known);
        }
        let layers = Rc::clone(
            self.layers
                .borrow_mut()
                .get_or_insert_with(|| Rc::new(layers())),
        );
        let nothing = ConfigMap::new();
        let overrides = image.configs.of(&ConfigResource::topic(&topic.name));
        let overrides = overrides.map_or(&nothing, |overrides| overrides);
        let config = Rc::new(TopicConfig::from_layers(overrides, &layers));
        // Nothing would remove the entry of a topic that is already deleted.
        if image.topic_by_id(topic.id).is_some() {
            self.known.borrow_mut().insert(topic.id, Rc::clone(&config));
        }
        config
    }

    /// Invalidates the entries that a new image has made stale.
    pub(crate) fn forget(&self, image: &ClusterImage, change: &ImageChange) {
        let changed = &change.configs_changed;
        if change.initial || changes_defaults(change) {
            self.known.borrow_mut().clear();
            *self.layers.borrow_mut() = None;
            return;
        }
        let mut known = self.known.borrow_mut();
        for topic in &change.topics_deleted {
            known.remove(&topic.id);
        }
        for resource in changed {
            if resource.kind == ResourceType::Topic
                && let Some(topic) = image.topic(&resource.name)
            {
                known.remove(&topic.id);
            }
        }
    }
}
