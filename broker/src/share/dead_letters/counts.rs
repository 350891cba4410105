//! The dead-letter metrics of one shard, by share group. Pure.

use std::collections::BTreeMap;

use crate::metrics::meters::truncate_name;

/// Further groups are counted together.
const GROUPS_MAX: usize = 500;
const OTHER_GROUPS: &str = "(others)";

#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Counts {
    pub(crate) produces: usize,
    pub(crate) failed_produces: usize,
    pub(crate) written: usize,
    /// Written without the key and value that the group asks for.
    pub(crate) uncopied: usize,
    pub(crate) dropped: usize,
}

#[derive(Debug, Default, Clone)]
pub(crate) struct CountsByGroup(BTreeMap<String, Counts>);

impl CountsByGroup {
    pub(super) fn of(&mut self, group: &str) -> &mut Counts {
        let group = truncate_name(group);
        let has_room = self.0.len() < GROUPS_MAX || self.0.contains_key(group);
        let label = if has_room { group } else { OTHER_GROUPS };
        self.0.entry(label.to_owned()).or_default()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&String, &Counts)> {
        self.0.iter()
    }
}
