//! Starts the timers of all groups after a load, and routes each expired timer to its group. Pure.

use std::rc::Rc;

use metadata::image::ClusterImage;

use crate::group::classic::ClassicGroup;
use crate::group::share::ShareGroup;
use crate::group::streams::StreamsGroup;
use crate::group::timer_queue::TimerKind;
use crate::group::{GroupDecision, Groups};
use crate::machine::Now;

impl Groups {
    /// Starts the timers of all groups after a load.
    pub(crate) fn loaded(&mut self, now: Now, image: &ClusterImage) {
        self.retention_at = now.monotonic + self.settings.offsets_retention_check;
        self.outdated_offsets.loaded();
        // This coordinator was not notified of the topics deleted since broker startup.
        self.deleted_topics_scan.begin();
        let ids: Vec<_> = self.groups.keys().map(Rc::clone).collect();
        for group_id in ids {
            // A rebalance that starts here writes no record until it completes.
            drop(self.classic(&group_id, now, ClassicGroup::loaded));
            self.consumer_loaded(&group_id, (now, image));
            self.start_timers::<ShareGroup>(&group_id, (now, image));
            self.start_timers::<StreamsGroup>(&group_id, (now, image));
        }
    }

    /// Processes all expired timer entries.
    pub(super) fn process_expired_timers(
        &mut self,
        (now, image): (Now, &ClusterImage),
        decision: &mut GroupDecision<()>,
    ) {
        while let Some(entry) = self.timers.pop(now.monotonic) {
            let group_id = &entry.group_id;
            let expired = match entry.kind {
                TimerKind::ShareOrStreams => {
                    let mut records = self.fence_expired::<ShareGroup>(group_id, (now, image));
                    records.extend(self.fence_expired::<StreamsGroup>(group_id, (now, image)));
                    Some(GroupDecision::with(records, ()))
                }
                TimerKind::Consumer => Some(self.fence_expired_consumers(group_id, (now, image))),
                TimerKind::Session { .. } | TimerKind::Rebalance => {
                    self.classic(group_id, now, |group, context| {
                        group.on_timer(&entry.kind, entry.at, context);
                    })
                }
            };
            if let Some(expired) = expired {
                decision.records.extend(expired.records);
                decision.effects.extend(expired.effects);
            }
        }
    }
}
