//! Makes the replicas that catch up use what producers leave of the disk. Shell; `catch_up` has the rules.

use protocol::messages::fetch_response::PartitionData;
use protocol::partition_id::PartitionId;
use protocol::records::BatchIter;
use runtime::clock;

use crate::partition::{Partition, ReplicaState};
use crate::replication::catch_up::Received;
use crate::replication::fetcher::Fetcher;
use crate::shard::Shard;

impl Fetcher {
    /// Leaves the replicas that have to wait for their turn out of the next request.
    pub(super) fn pause_background_fetches(&self, shard: &Shard) {
        let (catch_up, mut plan) = (self.catch_up.borrow(), self.plan.borrow_mut());
        if catch_up.is_empty() {
            return;
        }
        let mut ids: Vec<PartitionId> = plan
            .to_send()
            .filter(|id| catch_up.is_background(*id))
            .collect();
        plan.sort_by_last_progress(&mut ids);
        let partition_bytes =
            usize::try_from(shard.settings.replication.fetch_bytes_max).unwrap_or(0);
        let (now, mut bytes) = (clock::monotonic(), 0);
        for id in ids {
            let rate = self
                .followed(id)
                .and_then(|found| found.log().store().pacer().background_rate());
            match rate {
                Some(rate) if catch_up.admits(bytes, rate, now) => bytes += partition_bytes,
                Some(_) => plan.pause(id, catch_up.due),
                None => {}
            }
        }
    }

    /// Accounts for a partition of a response. Returns whether its fetches have to stay small.
    pub(super) fn count_background_fetch(
        &self,
        id: PartitionId,
        partition: &Partition,
        data: &PartitionData,
    ) -> bool {
        let mut catch_up = self.catch_up.borrow_mut();
        let records = data.records.as_deref().unwrap_or_default();
        if partition.state() != ReplicaState::CatchingUp {
            catch_up.forget(id);
            return false;
        }
        let (from, pacer) = (
            partition.log().end_offset(),
            partition.log().store().pacer(),
        );
        let last = BatchIter::new(records).last();
        let end = last.map_or(from, |(_, header, _)| {
            header
                .base_offset
                .saturating_add(i64::from(header.last_offset_delta) + 1)
        });
        let received = Received {
            bytes: records.len(),
            offsets: end.saturating_sub(from),
            lag: data.high_watermark.saturating_sub(end),
        };
        let bytes = catch_up.received(id, received);
        if bytes > 0 {
            catch_up.due = pacer.reserve_background(bytes, clock::monotonic());
        }
        bytes > 0 && pacer.background_rate().is_some()
    }
}
