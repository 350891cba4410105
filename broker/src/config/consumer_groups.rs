//! Consumer group settings: the broker's defaults, and per-group overrides within the broker's
//! bounds. Pure.

use super::effective::Reader;
use super::of_group::{MembershipSettings, count};
use crate::group::consumer::assignor::Assignor;
use crate::group::consumer::step::{MigrationPolicy, Settings};
use crate::metadata::image::ClusterImage;

/// The broker's settings for consumer groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConsumerGroupSettings {
    membership: MembershipSettings,
    classic_members_max: usize,
    assignors: Vec<Assignor>,
    pattern_refresh_ms: i64,
    migration: MigrationPolicy,
    /// Whether the broker offers the protocol at all.
    pub(crate) is_offered: bool,
}

impl ConsumerGroupSettings {
    pub(super) fn read(read: &Reader<'_>) -> Self {
        let assignors = read.text("group.consumer.assignors").split(',');
        let protocols = read
            .text("group.coordinator.rebalance.protocols")
            .split(',');
        let policy = read
            .text("group.consumer.migration.policy")
            .to_ascii_lowercase();
        Self {
            membership: MembershipSettings::read(read, "consumer"),
            classic_members_max: count(read, "group.max.size"),
            assignors: assignors
                .filter_map(|name| Assignor::from_name(name.trim()))
                .collect(),
            pattern_refresh_ms: read.long("group.consumer.regex.refresh.interval.ms"),
            migration: MigrationPolicy {
                upgrade: matches!(policy.as_str(), "upgrade" | "bidirectional"),
                downgrade: matches!(policy.as_str(), "downgrade" | "bidirectional"),
            },
            is_offered: protocols.into_iter().any(|name| name.trim() == "consumer"),
        }
    }

    /// The settings of a group.
    pub(crate) fn of(&self, group_id: &str, image: &ClusterImage) -> Settings {
        let own = self.membership.of(group_id, image);
        Settings {
            session_timeout_ms: own.session_timeout_ms,
            heartbeat_interval_ms: own.heartbeat_interval_ms,
            assignment_interval_ms: own.assignment_interval_ms,
            members_max: own.members_max,
            classic_members_max: self.classic_members_max,
            assignors: self.assignors.clone(),
            pattern_refresh_ms: self.pattern_refresh_ms,
            migration: self.migration,
        }
    }

    /// The assignor that is used when no member requests one.
    pub(crate) fn default_assignor(&self) -> Assignor {
        self.assignors.first().copied().unwrap_or(Assignor::Uniform)
    }
}

#[cfg(test)]
impl Default for ConsumerGroupSettings {
    /// The defaults, with lower bounds that let tests use short timeouts.
    fn default() -> Self {
        let own = [
            ("group.consumer.min.session.timeout.ms", "0"),
            ("group.consumer.min.heartbeat.interval.ms", "0"),
            ("group.consumer.assignment.interval.ms", "0"),
            ("group.consumer.max.size", "1000"),
        ];
        let layers = &super::layers::Layers::of(own.into_iter());
        Self {
            membership: MembershipSettings::read(&Reader { layers }, "consumer"),
            classic_members_max: 1_000,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            pattern_refresh_ms: 600_000,
            migration: MigrationPolicy {
                upgrade: true,
                downgrade: true,
            },
            is_offered: true,
        }
    }
}
