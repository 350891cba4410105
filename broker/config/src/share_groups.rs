//! Share group settings: the broker's defaults and per-group overrides. Pure.

use std::time::Duration;

use super::effective::Reader;
use super::of_group::{Bounded, MembershipSettings, OfGroup, count, millis};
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
    /// Time after which an unfinished change of share group state is abandoned.
    pub initialize_retry: Duration,
    pub updates_per_snapshot: usize,
    pub prune_interval: Duration,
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
}

/// The initial offset of a group in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reset {
    Earliest,
    Latest,
    /// This many milliseconds before the group's first fetch.
    Back(i64),
}

impl Reset {
    /// `earliest`, `latest`, or `by_duration:PnDTnHnMn.nS`.
    pub fn parse(text: &str) -> Option<Self> {
        match text.trim() {
            "earliest" => Some(Self::Earliest),
            "latest" => Some(Self::Latest),
            other => duration_ms(&other.strip_prefix("by_duration:")?.to_ascii_uppercase())
                .map(Self::Back),
        }
    }
}

fn duration_ms(text: &str) -> Option<i64> {
    let text = text
        .strip_prefix('P')
        .filter(|rest| !rest.is_empty() && !rest.ends_with('T'))?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let mut seconds = 0.0;
    for (mut rest, units) in [
        (days, &[('D', 86_400.0)][..]),
        (time, &[('H', 3600.0), ('M', 60.0), ('S', 1.0)]),
    ] {
        for (letter, length) in units {
            if let Some((number, behind)) = rest.split_once(*letter) {
                seconds += number.parse::<f64>().ok()? * length;
                rest = behind;
            }
        }
        if !rest.is_empty() {
            return None;
        }
    }
    Duration::try_from_secs_f64(seconds)
        .ok()?
        .as_millis()
        .try_into()
        .ok()
}

impl ShareGroupSettings {
    pub fn read(read: &Reader<'_>) -> Self {
        Self {
            membership: MembershipSettings::read(read, "share"),
            lock_time: Bounded::read(read, "share", "record.lock.duration.ms"),
            deliveries: Bounded::read(read, "share", "delivery.count.limit"),
            locks: Bounded::read(read, "share", "partition.max.record.locks"),
            sessions_max: count(read, "group.share.max.share.sessions"),
            initialize_retry: read.duration("group.share.initialize.retry.interval.ms"),
            updates_per_snapshot: count(
                read,
                "share.coordinator.snapshot.update.records.per.snapshot",
            ),
            prune_interval: read.duration("share.coordinator.state.topic.prune.interval.ms"),
        }
    }

    pub fn delivery(&self, group_id: &str, configs: &dyn DynamicConfigs) -> DeliveryRules {
        let group = OfGroup::new(group_id, configs);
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
            Some(Reset::Back(93_784_500))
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
