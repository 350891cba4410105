//! Finds where a follower continues when its log end offset is outside the leader's local log. Queries the leader with
//! `ListOffsets` and `OffsetForLeaderEpoch`. Shell.

use client::{Connection, ConnectionError};
use protocol::error_code::ErrorCode;
use protocol::list_offsets::{EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED};
use protocol::messages::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic, OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use storage::log::LogId;

use crate::replication::plan::Position;
use crate::replication::update::Change;
use crate::tiering::replica::LeaderOffsets;

/// Kafka 3.9. An older leader takes that timestamp for a time.
const LATEST_TIERED_FROM_VERSION: i16 = 9;

/// The offset lookups for one replica. They return `None` if the leader does not provide the offsets, or the offsets do
/// not explain the error.
pub(super) struct OffsetLookup<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) replica_id: i32,
    pub(super) log: &'a LogId,
    pub(super) position: Position,
}

impl OffsetLookup<'_> {
    /// After `OFFSET_OUT_OF_RANGE`: the replica is beyond the leader's log end offset, or before its log start offset.
    pub(super) async fn out_of_range(mut self) -> Result<Option<Change>, ConnectionError> {
        let Some((leader_end, _)) = self.offset(LATEST).await? else {
            return Ok(None);
        };
        if leader_end < self.position.end_offset {
            return Ok(Some(Change::Truncate(leader_end)));
        }
        let Some((leader_start, _)) = self.offset(EARLIEST).await? else {
            return Ok(None);
        };
        let is_behind = leader_start > self.position.end_offset;
        Ok(is_behind.then_some(Change::Restart(leader_start)))
    }

    /// The leader epoch that the leader counts the first of these fetched messages to. It is at least the replica's
    /// last, and 0.
    pub(super) async fn epoch_of(
        mut self,
        messages: &[u8],
    ) -> Result<Option<i32>, ConnectionError> {
        let last = self.position.last_epoch.max(0);
        // Compaction may have left a gap before it.
        let first_offset = messages
            .first_chunk()
            .copied()
            .map_or(0, i64::from_be_bytes);
        let next_offset = first_offset.max(self.position.end_offset);
        let Some((_, end_offset)) = self.end_of_epoch(last).await? else {
            return Ok(None);
        };
        if end_offset < 0 || end_offset > next_offset {
            return Ok(Some(last));
        }
        let mut epoch = self.position.leader_epoch;
        while epoch > last {
            match self.end_of_epoch(epoch - 1).await? {
                None => return Ok(None),
                Some((previous, end_offset)) if end_offset > next_offset => {
                    epoch = previous.min(epoch - 1);
                }
                Some(_) => break,
            }
        }
        Ok(Some(epoch.max(last)))
    }

    /// After `OFFSET_MOVED_TO_TIERED_STORAGE`.
    pub(super) async fn tiered(mut self) -> Result<Option<Change>, ConnectionError> {
        let Some((earliest, _)) = self.offset(EARLIEST).await? else {
            return Ok(None);
        };
        let Some((earliest_local, local_epoch)) = self.offset(EARLIEST_LOCAL).await? else {
            return Ok(None);
        };
        let latest_tiered = if self.connection.outlet.version::<ListOffsetsRequest>()?
            >= LATEST_TIERED_FROM_VERSION
        {
            self.offset(LATEST_TIERED).await?
        } else {
            self.offset_before(earliest_local, local_epoch).await?
        };
        let Some(latest_tiered) = latest_tiered else {
            return Ok(None);
        };
        Ok(Some(Change::RestartFromTier(LeaderOffsets {
            leader_epoch: self.position.leader_epoch,
            earliest,
            earliest_local,
            latest_tiered,
        })))
    }

    /// Returns the offset before `offset`, which has `epoch`, with its own leader epoch.
    async fn offset_before(
        &mut self,
        offset: i64,
        epoch: i32,
    ) -> Result<Option<(i64, i32)>, ConnectionError> {
        if epoch == 0 {
            return Ok(Some((offset - 1, epoch)));
        }
        let previous = self.end_of_epoch(epoch - 1).await?;
        Ok(previous.map(|(previous, end_offset)| {
            let starts_epoch = end_offset >= offset;
            (offset - 1, if starts_epoch { previous } else { epoch })
        }))
    }

    /// Returns the leader's largest epoch up to `epoch`, with its end offset. Both are -1 if it has none.
    async fn end_of_epoch(&mut self, epoch: i32) -> Result<Option<(i32, i64)>, ConnectionError> {
        let request = OffsetForLeaderEpochRequest {
            replica_id: self.replica_id,
            topics: vec![OffsetForLeaderTopic {
                topic: self.log.topic.to_string(),
                partitions: vec![OffsetForLeaderPartition {
                    partition: self.log.partition,
                    current_leader_epoch: self.position.leader_epoch,
                    leader_epoch: epoch,
                }],
            }],
            ..Default::default()
        };
        let response = self.connection.call(&request).await?;
        let topic = response.topics.first();
        let found = topic.and_then(|topic| topic.partitions.first());
        let found = found.filter(|found| found.error_code == ErrorCode::None.code());
        Ok(found.map(|found| (found.leader_epoch, found.end_offset)))
    }

    /// Returns the leader's offset for a special timestamp, with its leader epoch.
    async fn offset(&mut self, timestamp: i64) -> Result<Option<(i64, i32)>, ConnectionError> {
        let request = ListOffsetsRequest {
            replica_id: self.replica_id,
            topics: vec![ListOffsetsTopic {
                name: self.log.topic.to_string(),
                partitions: vec![ListOffsetsPartition {
                    partition_index: self.log.partition,
                    current_leader_epoch: self.position.leader_epoch,
                    timestamp,
                    ..Default::default()
                }],
            }],
            ..Default::default()
        };
        let response = self.connection.call(&request).await?;
        let topic = response.topics.first();
        let found = topic.and_then(|topic| topic.partitions.first());
        Ok(found
            .filter(|found| found.error_code == ErrorCode::None.code() && found.offset >= 0)
            .map(|found| (found.offset, found.leader_epoch)))
    }
}
