//! Expires offsets, and deletes a group when its last offset has expired. Pure.
//!
//! Kafka's rule (KIP-211) decides when the retention period starts. In an empty group it starts
//! when the last member left. In a stable group it starts at the commit, but only for topics that
//! the group no longer subscribes to. In a group that never had members it starts at each commit.

use std::time::Duration;

use metadata::image::ClusterImage;

use crate::group::offsets::CommittedOffset;
use crate::group::record::GroupRecord;
use crate::group::scan::RECORDS_MAX;
use crate::group::{Group, GroupDecision, Groups, Kind};
use crate::machine::Now;

impl Groups {
    /// Returns when [`Groups::expire`] must be called next.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let is_busy = self.outdated_offsets.has_any()
            || self.deleted_topics_scan.is_in_progress()
            || self.expiration_scan.is_in_progress();
        if is_busy {
            return Some(Duration::ZERO);
        }
        let members = self.timers.next();
        Some(members.map_or(self.retention_at, |next| next.min(self.retention_at)))
    }

    /// Runs the work that is due: session timeouts, rebalance timeouts, and one part of the offset
    /// cleanup.
    pub(crate) fn expire(&mut self, now: Now, image: &ClusterImage) -> GroupDecision<()> {
        let mut decision = GroupDecision::only(());
        decision.is_divisible = true;
        self.process_expired_timers((now, image), &mut decision);
        let records = &mut decision.records;
        if self.outdated_offsets.has_any() {
            self.rewrite_outdated_offsets(records, RECORDS_MAX);
        } else if self.deleted_topics_scan.is_in_progress() {
            let is_deleted = |id| image.topic_by_id(id).is_none();
            self.deleted_topics_scan
                .step(&self.groups, records, |group, records| {
                    let room = RECORDS_MAX.saturating_sub(records.len());
                    let deleted = group.offsets.partitions(is_deleted).take(room);
                    let deleted =
                        deleted.map(|(topic, index)| group.offset_tombstone(topic, index));
                    records.extend(deleted);
                });
        } else {
            self.expire_offsets(now, records);
        }
        decision
    }

    fn expire_offsets(&mut self, now: Now, records: &mut Vec<GroupRecord>) {
        if now.monotonic >= self.retention_at {
            self.retention_at = now.monotonic + self.settings.offsets_retention_check;
            self.expiration_scan.begin();
        } else if !self.expiration_scan.is_in_progress() {
            return;
        }
        let retention = self.settings.offsets_retention.as_millis();
        let retention_ms = i64::try_from(retention).unwrap_or(i64::MAX);
        self.expiration_scan
            .step(&self.groups, records, |group, records| {
                group.expired(now.wall_ms, retention_ms, records);
            });
        if !self.expiration_scan.is_in_progress() {
            self.topic_names
                .retain(|name| std::rc::Rc::strong_count(name) > 1);
        }
    }
}

impl Group {
    /// Adds tombstones for as many expired offsets as fit, and for the group if nothing remains.
    fn expired(&self, wall_ms: i64, retention_ms: i64, records: &mut Vec<GroupRecord>) {
        let mut has_offsets_left = self.offsets.has_pending();
        for (topic, of_topic) in self.offsets.iter() {
            for (partition, committed) in &of_topic.partitions {
                if records.len() >= RECORDS_MAX {
                    return;
                }
                let since = self.retention_start(topic, committed);
                let is_expired = match (since, committed.expire_ms()) {
                    (None, _) => false,
                    (Some(_), Some(expire_ms)) => wall_ms >= expire_ms,
                    (Some(since), None) => wall_ms.saturating_sub(since) >= retention_ms,
                };
                if is_expired && !self.offsets.is_pending(topic, *partition) {
                    records.push(self.offset_tombstone(topic, *partition));
                } else {
                    has_offsets_left = true;
                }
            }
        }
        let is_unused = match &self.kind {
            Kind::Classic(classic) => classic.is_unused(),
            Kind::Consumer(consumer) => consumer.is_empty(),
            Kind::Streams(group) => group.stored.is_empty(),
            Kind::Share(_) => false, // stays until it is deleted
        };
        if !has_offsets_left && is_unused {
            records.extend(self.tombstones());
        }
    }

    /// Returns the start of an offset's retention period, or `None` if it cannot expire now.
    fn retention_start(&self, topic: &str, committed: &CommittedOffset) -> Option<i64> {
        match &self.kind {
            Kind::Classic(classic) => classic.offset_retention_start(topic, committed.commit_ms),
            Kind::Streams(group) => (!group.subscribes_to(topic)).then_some(committed.commit_ms),
            Kind::Share(_) => None,
            Kind::Consumer(consumer) => {
                (!consumer.subscribes_to(topic)).then_some(committed.commit_ms)
            }
        }
    }
}
