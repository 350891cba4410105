//! Consumer group settings: the broker's defaults, and per-group overrides within the broker's
//! bounds. Pure.

use super::effective::Reader;
use super::group_overrides::{MembershipSettings, count};
use crate::dynamic::DynamicConfigs;

const UNIFORM_CLASS: &str = "org.apache.kafka.coordinator.group.assignor.UniformAssignor";
const RANGE_CLASS: &str = "org.apache.kafka.coordinator.group.assignor.RangeAssignor";
/// What `group.consumer.assignors` may list.
pub(crate) const ASSIGNORS: &[&str] = &["uniform", "range", UNIFORM_CLASS, RANGE_CLASS];

/// An assignor that members may request by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Spreads all partitions evenly and moves as few as it can.
    Uniform,
    /// Gives each member the same range of every topic, so that co-partitioned topics stay
    /// together.
    Range,
}

impl Assignor {
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "uniform" => Some(Self::Uniform),
            "range" => Some(Self::Range),
            _ => None,
        }
    }

    /// Like `from_name`, but also accepts the name of Kafka's class.
    fn from_setting(text: &str) -> Option<Self> {
        match text {
            UNIFORM_CLASS => Some(Self::Uniform),
            RANGE_CLASS => Some(Self::Range),
            name => Self::from_name(name),
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
        }
    }
}

/// Whether a non-empty group may migrate between the protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MigrationPolicy {
    pub upgrade: bool,
    pub downgrade: bool,
}

/// The settings of one group: the broker's defaults, or group configs within the broker's bounds.
#[derive(Clone, Debug)]
pub struct Settings {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    /// The minimum time between two target assignments.
    pub assignment_interval_ms: i32,
    pub members_max: usize,
    /// The maximum size of a classic group, which also limits downgrades.
    pub classic_members_max: usize,
    /// The first one is the default for groups whose members request none.
    pub assignors: Vec<Assignor>,
    pub pattern_refresh_ms: i64,
    pub migration: MigrationPolicy,
}

/// The broker's settings for consumer groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupSettings {
    membership: MembershipSettings,
    classic_members_max: usize,
    assignors: Vec<Assignor>,
    pattern_refresh_ms: i64,
    migration: MigrationPolicy,
    /// Whether the broker offers the protocol at all.
    pub is_offered: bool,
}

impl ConsumerGroupSettings {
    pub fn read(read: &Reader<'_>) -> Self {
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
                .filter_map(|name| Assignor::from_setting(name.trim()))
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
    pub fn of(&self, group_id: &str, configs: &dyn DynamicConfigs) -> Settings {
        let own = self.membership.of(group_id, configs);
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
    pub fn default_assignor(&self) -> Assignor {
        self.assignors.first().copied().unwrap_or(Assignor::Uniform)
    }
}
