//! Changes that a follower makes to its replica for a fetch response: append, truncate, restart. Shell; `response` has the
//! rules.

use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::Traffic;
use anyhow::{Context as _, ensure};
use bytes::Bytes;
use futures_lite::future;
use host::process_metrics::ProcessMetric;
use protocol::partition_id::PartitionId;
use protocol::records::{
    BatchHeader, BatchIter, ReplicaRules, convert_replicated, starts_with_message,
};
use runtime::extent::PAGE_BYTES;
use runtime::{clock, tasks};
use storage::journal::space::append_bytes;
use storage::log::reading::batch_rules;
use storage::log::{AppendError, Origin, gap};

use crate::maintenance::high_watermarks;
use crate::partition::{Partition, ReplicaState};
use crate::replication::plan::Position;
use crate::replication::receive::Source;
use crate::replication::response::deleted_before;
use crate::shard::Shard;
use crate::tiering::replica::{self, LeaderOffsets};

/// After appending this many bytes a follower lets the shard's other tasks run, so the disk starts to write them.
const APPEND_STEP_BYTES: usize = 1 << 20;
/// On a fast disk or a busy core, one more request costs more than it saves, unless a write takes this long.
const WRITE_WAIT_MAX: Duration = Duration::from_millis(5);

/// Whether a fetcher waits until a response is durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteWait {
    /// The leader would send the records again.
    Always,
    /// Until the shard is idle if the disk has a latency, and for at most [`WRITE_WAIT_MAX`].
    Briefly,
    /// The leader probably has more records.
    Never,
}

/// A successful fetch of one partition.
pub(super) struct Fetched {
    /// They are released once they are appended, because they keep the whole response in memory.
    pub(super) records: Bytes,
    pub(super) high_watermark: i64,
    pub(super) log_start_offset: i64,
    /// The leader epoch for messages of format v0 and v1, which have none, unless the log has a higher one.
    pub(super) first_epoch: i32,
    /// The records were dropped for lack of space. The offsets still apply, because the log start offset frees it.
    pub(super) lacks_space: bool,
    pub(super) source: Source,
}

impl Fetched {
    /// Records that do not come from a fetch of the leader, and so change neither the high watermark nor the log start offset.
    pub(super) fn without_offsets(records: Bytes) -> Self {
        Self {
            records,
            high_watermark: -1,
            log_start_offset: -1,
            first_epoch: 0,
            lacks_space: false,
            source: Source::default(),
        }
    }
}

pub(super) enum Change {
    Append(Fetched),
    /// Remove the batches that reach this offset.
    Truncate(i64),
    /// Remove everything and continue at the leader's log start offset.
    Restart(i64),
    /// Remove everything and continue after a segment of the remote tier.
    RestartFromTier(LeaderOffsets),
    /// Changes nothing. Waits for writes and truncations from the replica's time as leader, or under another leader.
    Settle,
}

/// The result of an update.
pub(super) enum Outcome {
    /// The response to `request` is durable.
    Appended {
        request: u64,
        position: Position,
        /// Offsets between that position and the leader's high watermark.
        lag: i64,
    },
    /// The records are appended, and [`Update::complete`] waits for their write.
    Writing(Box<Update>),
    /// Another change is durable.
    Applied,
    /// Another leader epoch began first, so the response was dropped.
    Obsolete,
}

pub(super) type Outcomes = Vec<(PartitionId, anyhow::Result<Outcome>)>;

pub(super) struct Update {
    pub(super) id: PartitionId,
    pub(super) partition: Rc<Partition>,
    /// The replica's position when the response arrived.
    pub(super) before: Position,
    /// The position after the append.
    after: Position,
    /// The size of the fetched records, once they are appended.
    appended_bytes: usize,
    /// The replica was outside the ISR when it began to append.
    is_history: bool,
    pub(super) change: Change,
}

pub(super) fn position(partition: &Partition) -> Position {
    let log = partition.log();
    Position {
        leader_epoch: partition.leader_epoch(),
        end_offset: log.end_offset(),
        last_epoch: log.latest_epoch().unwrap_or(-1),
        start_offset: log.earliest_offset(),
    }
}

/// Whether the log end offset may be reported to a leader, which counts everything before it as replicated.
pub(super) fn is_settled(partition: &Partition) -> bool {
    let log = partition.log();
    let is_writing = written_offset(partition) < log.end_offset() || log.has_unsynced_epochs();
    !is_writing && !log.is_truncating()
}

/// The end of the records that the leader may count as replicated. A relaxed log's memory counts only within the ISR.
fn written_offset(partition: &Partition) -> i64 {
    if partition.state() == ReplicaState::Follower {
        partition.log().durable().get()
    } else {
        partition.log().synced_offset()
    }
}

/// Applies updates of replicas in one log directory. All appends come first, so that they share one commit.
pub(super) async fn apply_all(
    shard: Rc<Shard>,
    mut updates: Vec<Update>,
    wait: WriteWait,
) -> Outcomes {
    let mut appended = Vec::with_capacity(updates.len());
    let mut step_bytes = 0;
    for update in &mut updates {
        // Even a small append may touch a new page of memory.
        step_bytes += PAGE_BYTES;
        update.is_history = !update.is_in_isr();
        appended.push(update.append(&shard, &mut step_bytes).await);
        update.after = position(&update.partition);
        if let Change::Append(fetched) = &mut update.change {
            update.appended_bytes = std::mem::take(&mut fetched.records).len();
        }
        if !update.is_in_isr() {
            update.partition.log().commit_deferred();
        }
    }
    if wait == WriteWait::Briefly {
        wait_briefly(&updates).await;
    }
    let mut outcomes = Vec::with_capacity(updates.len());
    for (update, appended) in updates.into_iter().zip(appended) {
        let id = update.id;
        let outcome = match appended {
            Ok(()) if wait != WriteWait::Always && update.is_writing() => {
                Ok(Outcome::Writing(Box::new(update)))
            }
            Ok(()) => update.complete(&shard).await,
            Err(error) => Err(error),
        };
        outcomes.push((id, outcome));
    }
    outcomes
}

/// Applies a change at the replica's current position, and waits until it is durable.
pub(super) async fn apply_one(
    shard: &Rc<Shard>,
    id: PartitionId,
    partition: &Rc<Partition>,
    change: Change,
) -> anyhow::Result<()> {
    let update = Update::new(id, Rc::clone(partition), position(partition), change);
    let outcomes = apply_all(Rc::clone(shard), vec![update], WriteWait::Always).await;
    outcomes
        .into_iter()
        .try_for_each(|(_, outcome)| outcome.map(drop))
}

/// Waits for the writes of the appended records as [`WriteWait::Briefly`] describes.
async fn wait_briefly(updates: &[Update]) {
    let mut with_records = updates
        .iter()
        .filter(|update| update.after != update.before)
        .peekable();
    let Some(first) = with_records.peek() else {
        return;
    };
    let has_latency = first.partition.log().store().scheduler().has_latency();
    let written = async {
        for update in with_records {
            // A failure is found again when the update completes.
            let (Ok(()) | Err(_)) = update.until_durable().await;
        }
    };
    let idle = async {
        if has_latency {
            tasks::idle().await;
        } else {
            future::pending::<()>().await;
        }
    };
    let (Ok(()) | Err(tasks::Elapsed)) =
        tasks::timeout(WRITE_WAIT_MAX, future::or(written, idle)).await;
}

impl Update {
    pub(super) fn new(
        id: PartitionId,
        partition: Rc<Partition>,
        before: Position,
        change: Change,
    ) -> Self {
        Self {
            id,
            partition,
            before,
            after: before,
            appended_bytes: 0,
            is_history: false,
            change,
        }
    }

    /// The number of the request, if the change is an append.
    pub(super) fn appended_request(&self) -> Option<u64> {
        let Change::Append(fetched) = &self.change else {
            return None;
        };
        Some(fetched.source.request)
    }

    /// The memory that it holds: its whole response until it has appended its records, and then their copy in the log.
    pub(super) fn held_bytes(&self) -> usize {
        let Change::Append(fetched) = &self.change else {
            return 0;
        };
        if fetched.records.is_empty() {
            self.appended_bytes
        } else {
            fetched.source.bytes
        }
    }

    /// Whether [`Self::complete`] would wait for the write of appended records.
    fn is_writing(&self) -> bool {
        let log = self.partition.log();
        let has_backpressure = || !log.store().is_due(log.store().ticket(append_bytes(0)));
        self.appended_request().is_some()
            && (written_offset(&self.partition) < self.after.end_offset
                || log.has_unsynced_epochs()
                || (log.config().is_relaxed && has_backpressure()))
    }

    /// Later responses may have appended more, and a truncation may have removed records.
    async fn until_durable(&self) -> Result<(), AppendError> {
        let log = self.partition.log();
        let end_offset = self.after.end_offset.min(log.end_offset());
        let durable = log.durable().wait_for(end_offset).await;
        durable.map(drop).map_err(|_| AppendError::StorageFailed)
    }

    /// Checked after every wait: the records of a former leader must not enter the log.
    fn is_current(&self) -> bool {
        self.partition.leader_epoch() == self.before.leader_epoch && !self.partition.is_led_here()
    }

    fn is_in_isr(&self) -> bool {
        self.partition.state() == ReplicaState::Follower
    }

    /// `step_bytes` counts the bytes appended since the task last yielded.
    async fn append(&self, shard: &Rc<Shard>, step_bytes: &mut usize) -> anyhow::Result<()> {
        let Change::Append(fetched) = &self.change else {
            return Ok(());
        };
        let mut rest = &fetched.records[..];
        if !rest.is_empty() && !self.is_history {
            self.partition.log().note_produced(rest.len());
        }
        loop {
            let bytes = batch_rules::appendable_bytes(rest, self.before.leader_epoch);
            let bytes = bytes.context("the leader's records are corrupt")?;
            rest = self
                .append_batches(shard, &rest[..bytes], step_bytes)
                .await?;
            if !starts_with_message(rest) || !self.is_current() {
                return Ok(());
            }
            let entries = fetched.records.slice_ref(rest);
            let converted_bytes =
                Box::pin(self.append_messages(shard, entries, fetched.first_epoch, step_bytes))
                    .await?;
            rest = &rest[converted_bytes..];
        }
    }

    /// Converts and appends the first of these entries of message format v0 or v1, and returns their size.
    async fn append_messages(
        &self,
        shard: &Rc<Shard>,
        entries: Bytes,
        first_epoch: i32,
        step_bytes: &mut usize,
    ) -> anyhow::Result<usize> {
        let log = self.partition.log();
        let from_offset = log.end_offset();
        let rules = ReplicaRules {
            from_offset,
            leader_epoch: log.latest_epoch().unwrap_or(0).max(first_epoch),
            batch_bytes_max: shard.settings.limits.decompressed_bytes_max as usize,
        };
        let work = move || convert_replicated(&entries, rules);
        let converted = shard.computing.run(work).await;
        let converted = converted.context("cannot spawn a thread to convert old messages")?;
        let converted = converted.with_context(|| {
            format!(
                "cannot convert the leader's message of format v0 or v1 at offset {from_offset}"
            )
        })?;
        self.append_batches(shard, &converted.batches, step_bytes)
            .await?;
        ProcessMetric::ReplicaConversions.add(converted.records);
        Ok(converted.entry_bytes)
    }

    /// Appends the whole batches at the start of `records`, and returns the bytes after them.
    async fn append_batches<'a>(
        &self,
        shard: &Rc<Shard>,
        records: &'a [u8],
        step_bytes: &mut usize,
    ) -> anyhow::Result<&'a [u8]> {
        let (log, now_ms) = (self.partition.log(), clock::now_ms());
        let mut batches = BatchIter::new(records);
        for (_, header, batch) in &mut batches {
            if *step_bytes >= APPEND_STEP_BYTES {
                *step_bytes = 0;
                tasks::turn_end().await;
            }
            *step_bytes += batch.len();
            if !self.is_current() {
                break;
            }
            let end_offset = log.end_offset();
            if header.base_offset >= end_offset {
                self.append_batch(batch, now_ms).await?;
                let traffic = Traffic::of_batch(header.records_count, batch.len());
                shard.load.count_appended(self.id, &self.partition, traffic);
            } else if header.next_offset() > end_offset {
                Box::pin(self.append_overlapping(shard, &header, batch, now_ms)).await?;
            }
        }
        Ok(&records[batches.position()..])
    }

    /// A batch that begins before the log end offset and ends after it.
    async fn append_overlapping(
        &self,
        shard: &Rc<Shard>,
        header: &BatchHeader,
        batch: &[u8],
        now_ms: i64,
    ) -> anyhow::Result<()> {
        let log = self.partition.log();
        if let Some(remainder) = gap::remainder(batch, log.end_offset(), self.before.last_epoch) {
            return self.append_batch(&remainder, now_ms).await;
        }
        if log.earliest_offset() == log.end_offset() {
            // The leader's log starts inside this batch. The log start offset is restored after the append.
            let _lowered = high_watermarks::lower(shard, log, 0).await;
            if self.is_current() {
                self.partition.restart_at(header.base_offset).await?;
            }
        }
        self.append_batch(batch, now_ms).await
    }

    /// Waits only for the replica's own log directory, and never behind the appends of clients.
    async fn append_batch(&self, batch: &[u8], now_ms: i64) -> anyhow::Result<()> {
        let log = self.partition.log();
        let append = || {
            if self.is_current() {
                let origin = if self.is_history {
                    Origin::History { batch }
                } else {
                    Origin::Leader { batch }
                };
                log.append(origin, now_ms)?;
            }
            Ok::<(), AppendError>(())
        };
        let mut appended = append();
        if let Err(AppendError::JournalFull | AppendError::Truncating) = appended {
            log.until_truncated().await; // the last step of a move between directories
            log.store().admit(batch.len()).await?;
            appended = append();
        }
        appended.context("cannot append the leader's records")
    }

    pub(super) async fn complete(&self, shard: &Rc<Shard>) -> anyhow::Result<Outcome> {
        let log = self.partition.log();
        log.until_truncated().await;
        self.until_durable().await?;
        // Outside the ISR, the replica that this one replaces may be deleted next.
        if !self.is_in_isr() || log.has_unsynced_epochs() {
            let is_synced = log.synced_offset() >= self.after.end_offset && !log.has_failed();
            ensure!(is_synced || log.sync().await, AppendError::StorageFailed);
        } else if log.config().is_relaxed {
            // Nothing else slows the fetcher of a relaxed log down to its disk.
            log.store().admit(0).await?;
        }
        let _lowered = match self.lowest_end() {
            Some(offset) => Some(Box::pin(high_watermarks::lower(shard, log, offset)).await),
            None => None,
        };
        if !self.is_current() {
            return Ok(Outcome::Obsolete);
        }
        match &self.change {
            Change::Append(fetched) => {
                self.follow_offsets(fetched).await?;
                ensure!(
                    !fetched.lacks_space,
                    "the disk is below millrace.disk.reserve.bytes; reduce retention, move partitions or enlarge the disk"
                );
                ensure!(
                    self.appended_bytes == 0 || self.after.end_offset != self.before.end_offset,
                    "the leader's records have no valid batch at offset {}",
                    self.before.end_offset
                );
                return Ok(Outcome::Appended {
                    request: fetched.source.request,
                    position: Position {
                        start_offset: log.earliest_offset(),
                        ..self.after
                    },
                    lag: fetched.high_watermark.saturating_sub(self.after.end_offset),
                });
            }
            Change::Truncate(offset) => Box::pin(self.truncate(*offset)).await?,
            Change::Restart(start_offset) => {
                let (from, high_watermark) = (log.end_offset(), log.high_watermark().get());
                let restarted = Box::pin(self.partition.restart_at(*start_offset)).await;
                restarted.context("cannot restart the log")?;
                self.log_truncation(from, *start_offset, high_watermark);
                tracing::info!(
                    partition = %log.id(),
                    from = self.before.end_offset,
                    to = start_offset,
                    "restarted log at the leader's log start offset"
                );
            }
            Change::RestartFromTier(tier) => {
                let restarted = Box::pin(replica::restart(shard, &self.partition, *tier)).await;
                restarted.context("cannot restart the log from the remote tier")?;
            }
            Change::Settle => {}
        }
        let is_truncated = matches!(self.change, Change::Truncate(_) | Change::Restart(_));
        if is_truncated && log.end_offset() <= log.earliest_offset() {
            high_watermarks::mark_emptied(shard, self.id);
        }
        Ok(Outcome::Applied)
    }

    /// The lowest offset at which the change, or a crash during it, can leave the log, if that may remove committed records.
    fn lowest_end(&self) -> Option<i64> {
        let log = self.partition.log();
        match self.change {
            Change::Append(_) | Change::Settle => None,
            Change::Truncate(offset) if offset >= log.start_offset() => {
                // Batches and compacted segments are removed whole.
                let is_committed = offset < log.high_watermark().get().max(log.compacted_below());
                is_committed.then(|| log.segment_base(offset))
            }
            Change::Truncate(_) | Change::Restart(_) | Change::RestartFromTier(_) => Some(0),
        }
    }

    /// Adopts the leader's high watermark and log start offset.
    async fn follow_offsets(&self, data: &Fetched) -> anyhow::Result<()> {
        let log = self.partition.log();
        if data.high_watermark >= 0 {
            log.set_replicated(data.high_watermark);
        }
        let committed = log.high_watermark().get();
        assert!(
            committed <= log.end_offset(),
            "high watermark above the log end"
        );
        let start_offset = deleted_before(data.log_start_offset, data.high_watermark, committed);
        let Some(start_offset) = start_offset.filter(|offset| *offset > log.earliest_offset())
        else {
            return Ok(());
        };
        // on a full disk this fails until there is space, and must not hold up the records meanwhile
        if let Err(error) = Box::pin(log.advance_start_offset(start_offset)).await {
            ensure!(
                !log.has_failed(),
                "cannot advance the log start offset: {error}"
            );
            tracing::warn!(partition = %log.id(), start_offset, %error, "cannot advance the log start offset to the leader's");
        }
        Ok(())
    }

    async fn truncate(&self, offset: i64) -> anyhow::Result<()> {
        let log = self.partition.log();
        let (from, high_watermark) = (log.end_offset(), log.high_watermark().get());
        let truncated = log.truncate(offset).await;
        let to = truncated.context("cannot truncate the diverging log")?;
        // A former leader may lose only an epoch without records. That is progress too.
        ensure!(
            position(&self.partition) != self.before,
            "the leader reports a divergence at offset {offset}, but there is nothing to truncate"
        );
        self.log_truncation(from, to, high_watermark);
        Ok(())
    }

    fn log_truncation(&self, from: i64, to: i64, high_watermark: i64) {
        let partition = self.partition.log().id();
        let records = self.partition.count_truncated(from, to);
        if to < high_watermark {
            tracing::warn!(
                %partition, records, from, to, high_watermark,
                "truncated committed records at the leader's request; expected after an unclean leader election, or when a compacted partition is replicated again"
            );
        } else if records > 0 {
            tracing::warn!(
                %partition, records, from, to,
                "truncated diverging log; producers may have had these records acknowledged"
            );
        } else if to < from {
            tracing::info!(%partition, from, to, "truncated diverging log; none of these records was acknowledged");
        }
    }
}
