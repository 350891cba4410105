//! Settings that single groups may have for themselves, within the bounds that the broker sets. Pure.

use std::time::Duration;

use super::effective::Reader;
use crate::metadata::image::{ClusterImage, ConfigMap, ConfigResource, ResourceType};

/// What is set for one group.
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

/// `KIND.NAME` of a group, `group.KIND.NAME` of the broker, between its `group.KIND.min.NAME` and `group.KIND.max.NAME`.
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
        group
            .number(&self.group_key)
            .map_or(self.default, |own| own.min(self.most).max(self.least))
    }
}

/// What all groups have whose coordinator assigns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MembershipSettings {
    session_timeout: Bounded,
    heartbeat_interval: Bounded,
    assignment_interval: Bounded,
    members_max: usize,
}

/// The same for one group.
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
            members_max: count(read, &format!("group.{kind}.max.size")),
        }
    }

    pub(crate) fn of(&self, group_id: &str, image: &ClusterImage) -> Membership {
        let group = OfGroup::new(group_id, image);
        Membership {
            session_timeout_ms: self.session_timeout.of(group),
            heartbeat_interval_ms: self.heartbeat_interval.of(group),
            assignment_interval_ms: self.assignment_interval.of(group),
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
