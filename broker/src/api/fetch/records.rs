//! Finds what one partition returns to a consumer or a follower: in memory, or else in its files. Shell.

use std::rc::Rc;

use protocol::error_code::ErrorCode;
use storage::log::LogSlice;
use storage::log::ReadRequest;

use super::budget::Limit;
use super::read::{FetchParams, PartitionRead, Pass, Records, follower_fetch};
use crate::maintenance::tombstones;
use crate::partition::{Isolation, Partition};
use crate::replication::leader::{self, Follower};
use crate::shard::Shard;

/// The read of a replica that may serve it.
pub(super) struct Reading<'a> {
    pub(super) shard: &'a Rc<Shard>,
    pub(super) partition: &'a Rc<Partition>,
    pub(super) read: &'a PartitionRead,
    pub(super) params: FetchParams,
    /// The interruptions of the log's watchers before the read.
    pub(super) interruptions: u64,
    limit: Limit,
    pass: Pass,
}

impl<'a> Reading<'a> {
    pub(super) fn new(
        shard: &'a Rc<Shard>,
        partition: &'a Rc<Partition>,
        read: &'a PartitionRead,
        params: FetchParams,
        limit: Limit,
        pass: Pass,
    ) -> Self {
        let interruptions = partition.log().watchers().interruptions();
        Self {
            shard,
            partition,
            read,
            params,
            interruptions,
            limit,
            pass,
        }
    }

    /// Returns `None` if the result needs [`Self::load`].
    #[inline]
    pub(super) fn in_memory(&mut self) -> Result<Option<Records>, ErrorCode> {
        if let Some(follower) = self.params.follower {
            return self.in_memory_for(follower);
        }
        if let Some(broker) = self.params.broker_in_client_rack
            && let Some(preferred) =
                leader::replica_in_rack(self.shard, self.partition, broker, self.offset())
        {
            return Ok(Some(Records::PreferredReplica(preferred)));
        }
        self.in_tail()
    }

    fn in_memory_for(&mut self, follower: Follower) -> Result<Option<Records>, ErrorCode> {
        let (shard, id) = (self.shard, self.read.partition);
        leader::check(shard, id, follower, self.read.params.current_leader_epoch)?;
        // A throttled fetch gets no records, but is validated and counts for the ISR. Records on the disk passed the
        // throttle and reserved their quota when they were found.
        let is_throttled = self.pass != Pass::Disk
            && (self.read.grant == Some(Limit::NOTHING)
                || leader::is_throttled(shard, id, follower));
        if is_throttled {
            self.limit = Limit::NOTHING;
        }
        let found = match self.in_tail()? {
            found @ (None | Some(Records::Diverging(_))) => return Ok(found),
            Some(Records::Slice(slice)) if self.may_begin_in_gap(&slice) => return Ok(None),
            Some(Records::OnDisk(_)) if is_throttled => Records::Slice(LogSlice::default()),
            Some(found) => found,
        };
        self.accept_fetch(follower, found).map(Some)
    }

    fn in_tail(&self) -> Result<Option<Records>, ErrorCode> {
        let (log, offset, isolation) = (self.partition.log(), self.offset(), self.params.isolation);
        let fetch = &self.read.params;
        if let Some(end) = self
            .partition
            .divergence(fetch.last_fetched_epoch, fetch.reported_offset)?
        {
            return Ok(Some(Records::Diverging(end)));
        }
        let upto = self.partition.readable_end(isolation).get();
        if offset == upto {
            return Ok(Some(Records::Slice(LogSlice::default())));
        }
        let request = ReadRequest {
            offset,
            bytes_max: self.limit.bytes,
            upto,
            at_least_one: self.limit.min_one_batch,
        };
        let Ok(in_tail) = log.read_tail(&request) else {
            return Ok(None); // the remote tier may have the offset
        };
        self.check_bytes_max()?;
        Ok(match in_tail {
            Some(slice) if isolation != Isolation::ReadCommitted => Some(Records::Slice(slice)),
            Some(slice) if log.may_have_aborted(offset, slice.end_offset) => None,
            Some(slice) => Some(Records::Committed(slice, Vec::new())),
            None if self.pass == Pass::Disk => None,
            None => log.on_disk(offset, upto).map(Records::OnDisk),
        })
    }

    /// Continues a read for which [`Self::in_memory`] had no result.
    pub(super) async fn load(&self) -> Result<Records, ErrorCode> {
        let mut found = self.read_local().await;
        // Checked after the read, because the local segment may have been deleted meanwhile.
        if self.partition.log().is_remote(self.offset()) {
            found = if self.params.isolation == Isolation::LogEnd {
                Err(ErrorCode::OffsetMovedToTieredStorage)
            } else {
                Ok(Records::InRemoteTier)
            };
        }
        let Some(follower) = self.params.follower else {
            return found;
        };
        let fetch = self.read.params;
        if let Ok(Records::Slice(slice)) = &mut found
            && self.may_begin_in_gap(slice)
            && let Some(rest) = leader::gap_remainder(
                self.shard,
                self.partition,
                fetch.fetch_offset,
                fetch.last_fetched_epoch,
            )
            .await
        {
            *slice = rest;
        }
        // The reads may wait for the disk. What was validated before them proves nothing in a later leader or broker epoch.
        self.partition
            .check_leader_epoch(fetch.current_leader_epoch)?;
        leader::check(
            self.shard,
            self.read.partition,
            follower,
            fetch.current_leader_epoch,
        )?;
        // After a failed read, no follower is told to discard its log: it may have the only intact copy.
        self.accept_fetch(follower, found?)
    }

    async fn read_local(&self) -> Result<Records, ErrorCode> {
        let (partition, offset) = (self.partition, self.offset());
        let Limit {
            bytes,
            min_one_batch,
        } = self.limit;
        let records = match self.params.isolation {
            Isolation::ReadUncommitted => {
                Records::Slice(partition.read(offset, bytes, min_one_batch).await?)
            }
            Isolation::LogEnd => {
                Records::Slice(partition.read_to_end(offset, bytes, min_one_batch).await?)
            }
            Isolation::ReadCommitted => {
                let (slice, aborted) = partition
                    .read_committed(offset, bytes, min_one_batch)
                    .await?;
                Records::Committed(slice, aborted)
            }
        };
        Ok(records)
    }

    /// Records the position of a follower, unless it must replicate the partition again.
    fn accept_fetch(&self, follower: Follower, found: Records) -> Result<Records, ErrorCode> {
        let (shard, id, fetch) = (self.shard, self.read.partition, self.read.params);
        if let Some(start) =
            tombstones::check_follower(shard, id, self.partition, follower.id, fetch)?
        {
            return Ok(Records::Diverging(start));
        }
        if self.pass == Pass::First {
            leader::fetched(
                shard,
                id,
                self.partition,
                follower,
                follower_fetch(follower, fetch),
            );
        }
        Ok(found)
    }

    /// Only a follower writes gap batches, so all of them are older than this leader's epoch.
    fn may_begin_in_gap(&self, slice: &LogSlice) -> bool {
        let epoch_start = || {
            self.partition
                .with_followers(|followers, _| followers.epoch_start())
        };
        !slice.is_empty() && !self.read.params.is_continued() && Some(self.offset()) < epoch_start()
    }

    /// Rejects a negative `partition_max_bytes` for a partition that has records, with Kafka's generic error.
    fn check_bytes_max(&self) -> Result<(), ErrorCode> {
        if self.read.params.bytes_max < 0
            && self.offset() < self.partition.readable_end(self.params.isolation).get()
        {
            return Err(ErrorCode::UnknownServerError);
        }
        Ok(())
    }

    fn offset(&self) -> i64 {
        self.read.params.fetch_offset
    }
}
