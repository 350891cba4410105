//! Ties a reader's offsets to the topics in which they are valid. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use protocol::types::Uuid;

use crate::cluster::Cluster;
use crate::cluster::error::UnknownTopic;

/// The id that each topic had when it was first looked up. It is zero in a cluster without topic ids.
#[derive(Debug, Default)]
pub struct TopicIds(BTreeMap<String, Uuid>);

impl TopicIds {
    /// Looks up these topics, and fails for one that has been deleted, also if it was created again. Returns whether all
    /// have ids.
    pub(crate) fn check<'a>(
        &mut self,
        cluster: &mut Cluster,
        names: impl Iterator<Item = &'a String>,
    ) -> Result<bool> {
        let mut have_ids = true;
        for name in names {
            let id = cluster.topic(name)?.topic_id;
            if *self.0.entry(name.clone()).or_insert(id) != id {
                let cause = format!("topic {name:?} was deleted and created again");
                return Err(UnknownTopic(name.clone())).context(cause);
            }
            have_ids &= !id.is_zero();
        }
        Ok(have_ids)
    }

    /// Zero for a topic that has not been looked up.
    pub(crate) fn id_of(&self, name: &str) -> Uuid {
        self.0.get(name).copied().unwrap_or(Uuid::ZERO)
    }

    pub(crate) fn names_by_id(&self) -> BTreeMap<Uuid, &String> {
        self.0.iter().map(|(name, id)| (*id, name)).collect()
    }

    pub(crate) fn forget(&mut self, name: &str) {
        self.0.remove(name);
    }
}
