//! Per-group overrides of settings, within the broker's bounds. Pure.

use std::time::Duration;

use super::effective::Reader;
use crate::dynamic::{ConfigMap, DynamicConfigs};

/// The overrides of one group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct GroupOverrides<'a>(Option<&'a ConfigMap>);

impl<'a> GroupOverrides<'a> {
    pub(crate) fn new(group_id: &str, configs: &'a dyn DynamicConfigs) -> Self {
        Self(configs.group_configs(group_id))
    }

    pub(crate) fn text(self, name: &str) -> Option<&'a str> {
        Some(self.0?.get(name)?.trim())
    }

    pub(crate) fn number(self, name: &str) -> Option<i32> {
        self.text(name)?.parse().ok()
    }
}

/// A group's `KIND.NAME`. It defaults to the broker's `group.KIND.NAME`, and an override is clamped
/// between `group.KIND.min.NAME` and `group.KIND.max.NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Bounded {
    default: i32,
    min: i32,
    max: i32,
    group_key: String,
}

impl Bounded {
    pub(crate) fn read(read: &Reader<'_>, kind: &str, name: &str) -> Self {
        let [default, min, max] =
            ["", "min.", "max."].map(|bound| read.i32(&format!("group.{kind}.{bound}{name}")));
        Self {
            default,
            min,
            max,
            group_key: format!("{kind}.{name}"),
        }
    }

    pub(crate) fn of(&self, group: GroupOverrides<'_>) -> i32 {
        self.bound(group.number(&self.group_key))
    }

    fn bound(&self, value: Option<i32>) -> i32 {
        value.map_or(self.default, |value| value.min(self.max).max(self.min))
    }

    /// Like `of`, for a setting whose default is a dynamic per-broker or cluster-wide config.
    fn of_dynamic(
        &self,
        group: GroupOverrides<'_>,
        node_id: i32,
        configs: &dyn DynamicConfigs,
    ) -> i32 {
        let dynamic_default = |values: Option<&ConfigMap>| {
            let text = values?.get(format!("group.{}", self.group_key).as_str())?;
            text.trim().parse().ok()
        };
        let value = group
            .number(&self.group_key)
            .or_else(|| dynamic_default(configs.broker_configs(node_id)))
            .or_else(|| dynamic_default(configs.default_broker_configs()));
        self.bound(value)
    }
}

/// The settings common to the group types with server-side assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MembershipSettings {
    session_timeout: Bounded,
    heartbeat_interval: Bounded,
    assignment_interval: Bounded,
    node_id: i32,
    members_max: usize,
}

/// The effective membership settings of one group.
#[derive(Clone, Copy, Debug)]
pub struct Membership {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
    pub members_max: usize,
}

impl MembershipSettings {
    pub(crate) fn read(read: &Reader<'_>, kind: &str) -> Self {
        Self {
            session_timeout: Bounded::read(read, kind, "session.timeout.ms"),
            heartbeat_interval: Bounded::read(read, kind, "heartbeat.interval.ms"),
            assignment_interval: Bounded::read(read, kind, "assignment.interval.ms"),
            node_id: read.node_id(),
            members_max: count(read, &format!("group.{kind}.max.size")),
        }
    }

    pub fn of(&self, group_id: &str, configs: &dyn DynamicConfigs) -> Membership {
        let group = GroupOverrides::new(group_id, configs);
        Membership {
            session_timeout_ms: self.session_timeout.of(group),
            heartbeat_interval_ms: self.heartbeat_interval.of(group),
            assignment_interval_ms: self.assignment_interval.of_dynamic(
                group,
                self.node_id,
                configs,
            ),
            members_max: self.members_max,
        }
    }
}

pub(crate) fn count(read: &Reader<'_>, name: &str) -> usize {
    usize::try_from(read.long(name)).unwrap_or(usize::MAX)
}

pub fn millis(ms: i32) -> Duration {
    Duration::from_millis(ms.max(0).unsigned_abs().into())
}
