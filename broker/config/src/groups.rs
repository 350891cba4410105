//! The settings of the group coordinator. Pure.

use std::time::Duration;

use super::consumer_groups::ConsumerGroupSettings;
use super::effective::Reader;
use super::share_groups::ShareGroupSettings;
use super::streams_groups::StreamsGroupSettings;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupSettings {
    pub offset_metadata_length_max: usize,
    pub offsets_retention: Duration,
    pub offsets_retention_check: Duration,
    pub session_timeout_ms_min: i32,
    pub session_timeout_ms_max: i32,
    pub initial_rebalance_delay: Duration,
    /// Maximum number of groups per partition of the offsets topic.
    pub groups_max: usize,
    pub consumer: ConsumerGroupSettings,
    pub share: ShareGroupSettings,
    pub streams: StreamsGroupSettings,
    /// Maximum number of members in a classic group.
    pub members_max: usize,
    /// The `max.message.bytes` of the offsets topic.
    pub record_bytes_max: usize,
}

impl GroupSettings {
    pub(crate) fn read(read: &Reader<'_>) -> Self {
        let minutes = read.u64("offsets.retention.minutes");
        Self {
            consumer: ConsumerGroupSettings::read(read),
            share: ShareGroupSettings::read(read),
            streams: StreamsGroupSettings::read(read),
            offset_metadata_length_max: usize::try_from(read.long("offset.metadata.max.bytes"))
                .unwrap_or(0),
            offsets_retention: Duration::from_secs(minutes.saturating_mul(60)),
            offsets_retention_check: read.duration("offsets.retention.check.interval.ms"),
            session_timeout_ms_min: read.i32("group.min.session.timeout.ms"),
            session_timeout_ms_max: read.i32("group.max.session.timeout.ms"),
            initial_rebalance_delay: read.duration("group.initial.rebalance.delay.ms"),
            groups_max: usize::try_from(read.long("millrace.groups.per.coordinator.max"))
                .unwrap_or(usize::MAX),
            members_max: usize::try_from(read.long("group.max.size")).unwrap_or(usize::MAX),
            record_bytes_max: usize::try_from(read.long("message.max.bytes")).unwrap_or(usize::MAX),
        }
    }
}
