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
    task_offset_interval_ms: i32,
    task_offset_interval_ms_min: i32,
    acceptable_recovery_lag: i64,
    required_tags: String,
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
            task_offset_interval_ms: read.i32("group.streams.task.offset.interval.ms"),
            task_offset_interval_ms_min: read.i32("group.streams.min.task.offset.interval.ms"),
            acceptable_recovery_lag: read.long("group.streams.acceptable.recovery.lag"),
            required_tags: read
                .text("group.streams.rack.aware.assignment.tags")
                .to_owned(),
            is_offered: list_elements(read.text("group.coordinator.rebalance.protocols"))
                .any(|protocol| protocol == "streams"),
        }
    }

    /// The number of standby replicas of each stateful task.
    pub fn standbys(&self, group_id: &str, configs: &dyn DynamicConfigs) -> i32 {
        let own = GroupOverrides::new(group_id, configs).number("streams.num.standby.replicas");
        own.map_or(self.standbys, |own| own.min(self.standbys_max))
    }

    /// How often a member reports the changelog offsets of its tasks.
    pub fn task_offset_interval_ms(&self, group_id: &str, configs: &dyn DynamicConfigs) -> i32 {
        let own = GroupOverrides::new(group_id, configs).number("streams.task.offset.interval.ms");
        own.map_or(self.task_offset_interval_ms, |own| {
            own.max(self.task_offset_interval_ms_min)
        })
    }

    /// The lag at which a member considers a warm-up task to have caught up.
    pub fn acceptable_recovery_lag(&self, group_id: &str, configs: &dyn DynamicConfigs) -> i64 {
        let own = GroupOverrides::new(group_id, configs).text("streams.acceptable.recovery.lag");
        own.and_then(|own| own.parse().ok())
            .unwrap_or(self.acceptable_recovery_lag)
    }

    /// The keys of the client tags that every member is expected to have.
    pub fn required_tags<'a>(
        &'a self,
        group_id: &str,
        configs: &'a dyn DynamicConfigs,
    ) -> Vec<&'a str> {
        let own = GroupOverrides::new(group_id, configs).text("streams.rack.aware.assignment.tags");
        list_elements(own.unwrap_or(&self.required_tags)).collect()
    }

    /// How long the first member of an empty group waits for others.
    pub fn initial_delay(&self, group_id: &str, configs: &dyn DynamicConfigs) -> Duration {
        let own =
            GroupOverrides::new(group_id, configs).number("streams.initial.rebalance.delay.ms");
        millis(own.unwrap_or(self.initial_delay_ms))
    }
}
