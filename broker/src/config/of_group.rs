//! Per-group overrides of settings, within the broker's bounds. Pure.

use std::time::Duration;

use super::effective::Reader;
use crate::metadata::image::{ClusterImage, ConfigMap, ConfigResource, ResourceType};

/// The overrides of one group.
#[derive(Clone, Copy, Debug)]
pub(super) struct OfGroup<'a>(Option<&'a ConfigMap>);

impl<'a> OfGroup<'a> {
    pub(super) fn new(group_id: &str, image: &'a ClusterImage) -> Self {
        let group = ConfigResource {
            kind: ResourceType::Group,
            name: group_id.to_owned(),
        };
        Self(image.configs.of(&group).map(|own| &**own))
    }

    pub(super) fn text(self, name: &str) -> Option<&'a str> {
        Some(self.0?.get(name)?.trim())
    }

    pub(super) fn number(self, name: &str) -> Option<i32> {
        self.text(name)?.parse().ok()
    }
}

/// A group's `KIND.NAME`. It defaults to the broker's `group.KIND.NAME`, and an override is clamped
/// between `group.KIND.min.NAME` and `group.KIND.max.NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Bounded {
    default: i32,
    least: i32,
    most: i32,
    group_key: String,
}

impl Bounded {
    pub(super) fn read(read: &Reader<'_>, kind: &str, name: &str) -> Self {
        let [default, least, most] =
            ["", "min.", "max."].map(|bound| read.i32(&format!("group.{kind}.{bound}{name}")));
        Self {
            default,
            least,
            most,
            group_key: format!("{kind}.{name}"),
        }
    }

    pub(super) fn of(&self, group: OfGroup<'_>) -> i32 {
        self.bound(group.number(&self.group_key))
    }

    fn bound(&self, value: Option<i32>) -> i32 {
        value.map_or(self.default, |value| value.min(self.most).max(self.least))
    }

    /// Like `of`, for a setting whose default is a dynamic per-broker or cluster-wide config.
    fn of_dynamic(&self, group: OfGroup<'_>, node_id: i32, image: &ClusterImage) -> i32 {
        let dynamic_default = |resource: ConfigResource| {
            let values = image.configs.of(&resource)?;
            let text = values.get(format!("group.{}", self.group_key).as_str())?;
            text.trim().parse().ok()
        };
        let value = group
            .number(&self.group_key)
            .or_else(|| dynamic_default(ConfigResource::broker(node_id)))
            .or_else(|| dynamic_default(ConfigResource::default_broker()));
        self.bound(value)
    }
}

/// The settings common to the group types with server-side assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MembershipSettings {
    session_timeout: Bounded,
    heartbeat_interval: Bounded,
    assignment_interval: Bounded,
    node_id: i32,
    members_max: usize,
}

/// The effective membership settings of one group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Membership {
    pub(crate) session_timeout_ms: i32,
    pub(crate) heartbeat_interval_ms: i32,
    pub(crate) assignment_interval_ms: i32,
    pub(crate) members_max: usize,
}

impl MembershipSettings {
    pub(super) fn read(read: &Reader<'_>, kind: &str) -> Self {
        Self {
            session_timeout: Bounded::read(read, kind, "session.timeout.ms"),
            heartbeat_interval: Bounded::read(read, kind, "heartbeat.interval.ms"),
            assignment_interval: Bounded::read(read, kind, "assignment.interval.ms"),
            node_id: read.node_id(),
            members_max: count(read, &format!("group.{kind}.max.size")),
        }
    }

    pub(crate) fn of(&self, group_id: &str, image: &ClusterImage) -> Membership {
        let group = OfGroup::new(group_id, image);
        Membership {
            session_timeout_ms: self.session_timeout.of(group),
            heartbeat_interval_ms: self.heartbeat_interval.of(group),
            assignment_interval_ms: self
                .assignment_interval
                .of_dynamic(group, self.node_id, image),
            members_max: self.members_max,
        }
    }
}

pub(super) fn count(read: &Reader<'_>, name: &str) -> usize {
    usize::try_from(read.long(name)).unwrap_or(usize::MAX)
}

pub(crate) fn millis(ms: i32) -> Duration {
    Duration::from_millis(ms.max(0).unsigned_abs().into())
}
