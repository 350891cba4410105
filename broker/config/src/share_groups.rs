//! Share group settings: the broker's defaults and per-group overrides. Pure.

use std::time::Duration;

use super::effective::Reader;
use super::group_overrides::{Bounded, GroupOverrides, MembershipSettings, count, millis};
use crate::dead_letters::{self, DeadLetterSettings};
use crate::duration;
use crate::dynamic::DynamicConfigs;

pub const RESET: &str = "share.auto.offset.reset";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupSettings {
    pub membership: MembershipSettings,
    lock_time: Bounded,
    deliveries: Bounded,
    locks: Bounded,
    /// Maximum number of share sessions on the broker.
    pub sessions_max: usize,
    /// Time after which an unfinished change of share group state is abandoned. As in Kafka, it
    /// is at least the timeout of a write, so that a retry does not reset a state that is in use.
    pub initialize_retry: Duration,
    pub updates_per_snapshot: usize,
    pub prune_interval: Duration,
    pub dead_letters: DeadLetterSettings,
}

/// How records are delivered to one group.
#[derive(Clone, Copy, Debug)]
pub struct DeliveryRules {
    pub lock_time: Duration,
    pub deliveries_max: i16,
    /// Maximum in-flight offsets per partition, counted from the first unfinished one.
    pub locks_max: i64,
    pub may_renew: bool,
    pub reads_committed: bool,
    pub reset: Reset,
    /// Whether records that are rejected or reach the delivery limit go to a dead-letter topic.
    pub has_dead_letter_topic: bool,
}

/// The initial offset of a group in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reset {
    Earliest,
    Latest,
    /// This many milliseconds before the group's first fetch.
    ByDuration(i64),
}

impl Reset {
    /// `earliest`, `latest`, or `by_duration:PnDTnHnMn.nS`.
    pub fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            other => {
                let period = other.strip_prefix("by_duration:")?.to_ascii_uppercase();
                // Java requires a component after `P`, and after `T`.
                if period.ends_with(['P', 'T']) {
                    return None;
                }
                duration::parse_ms(&period).map(Self::ByDuration)
            }
        }
    }
}

impl ShareGroupSettings {
    pub fn read(read: &Reader<'_>) -> Self {
        Self {
            membership: MembershipSettings::read(read, "share"),
            lock_time: Bounded::read(read, "share", "record.lock.duration.ms"),
            deliveries: Bounded::read(read, "share", "delivery.count.limit"),
            locks: Bounded::read(read, "share", "partition.max.record.locks"),
            sessions_max: count(read, "group.share.max.share.sessions"),
            initialize_retry: read
                .duration("group.share.initialize.retry.interval.ms")
                .max(read.duration("offsets.commit.timeout.ms")),
            updates_per_snapshot: count(
                read,
                "share.coordinator.snapshot.update.records.per.snapshot",
            ),
            prune_interval: read.duration("share.coordinator.state.topic.prune.interval.ms"),
            dead_letters: DeadLetterSettings::read(read),
        }
    }

    pub fn delivery(
        &self,
        group_id: &str,
        configs: &dyn DynamicConfigs,
        share_version: i16,
    ) -> DeliveryRules {
        let group = GroupOverrides::new(group_id, configs);
        DeliveryRules {
            lock_time: millis(self.lock_time.of(group)),
            deliveries_max: i16::try_from(self.deliveries.of(group)).unwrap_or(0),
            locks_max: self.locks.of(group).into(),
            may_renew: group
                .text("share.renew.acknowledge.enable")
                .is_none_or(|value| value.eq_ignore_ascii_case("true")),
            reads_committed: group.text("share.isolation.level") == Some("read_committed"),
            reset: group
                .text(RESET)
                .and_then(Reset::parse)
                .unwrap_or(Reset::Latest),
            has_dead_letter_topic: share_version >= dead_letters::SHARE_VERSION_MIN
                && dead_letters::topic_of(group_id, configs).is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duration_is_read_as_java_writes_it() {
        assert_eq!(
            Reset::parse("by_duration:P1DT2H3M4.5S"),
            Some(Reset::ByDuration(93_784_500))
        );
        for wrong in ["", "P", "PT", "P1H", "PT1S1H", "PT-1H", "PT1", "P9e99D"] {
            assert_eq!(
                Reset::parse(&format!("by_duration:{wrong}")),
                None,
                "{wrong}"
            );
        }
    }
}
