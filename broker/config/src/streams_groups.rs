//! Streams group settings: the broker's defaults and per-group overrides. Pure.

use std::time::Duration;

use super::effective::Reader;
use super::group_overrides::{GroupOverrides, MembershipSettings, millis};
use super::setting::list_elements;
use crate::dynamic::DynamicConfigs;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupSettings {
    pub membership: MembershipSettings,
    standbys: i32,
    standbys_max: i32,
    initial_delay_ms: i32,
    /// Whether the broker offers the protocol at all.
    pub is_offered: bool,
}

impl StreamsGroupSettings {
    pub fn read(read: &Reader<'_>) -> Self {
        Self {
            membership: MembershipSettings::read(read, "streams"),
            standbys: read.i32("group.streams.num.standby.replicas"),
            standbys_max: read.i32("group.streams.max.standby.replicas"),
            initial_delay_ms: read.i32("group.streams.initial.rebalance.delay.ms"),
            is_offered: list_elements(read.text("group.coordinator.rebalance.protocols"))
                .any(|protocol| protocol == "streams"),
        }
    }

    /// The number of standby replicas of each stateful task.
    pub fn standbys(&self, group_id: &str, configs: &dyn DynamicConfigs) -> i32 {
        let own = GroupOverrides::new(group_id, configs).number("streams.num.standby.replicas");
        own.map_or(self.standbys, |own| own.min(self.standbys_max))
    }

    /// How long the first member of an empty group waits for others.
    pub fn initial_delay(&self, group_id: &str, configs: &dyn DynamicConfigs) -> Duration {
        let own =
            GroupOverrides::new(group_id, configs).number("streams.initial.rebalance.delay.ms");
        millis(own.unwrap_or(self.initial_delay_ms))
    }
}
