//! Turns a leader's fetch response into updates of the replicas. Shell; `response` has the rules.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use client::{Connection, ConnectionError};
use host::logging::names::error_name;
use protocol::error_code::ErrorCode;
use protocol::messages::FetchResponse;
use protocol::messages::fetch_response::PartitionData;
use protocol::partition_id::PartitionId;
use protocol::records::starts_with_message;
use runtime::clock;
use storage::log::Log;

use crate::partition::Partition;
use crate::replication::fetch_size::{FetchSize, Grant, Round};
use crate::replication::fetcher::Fetcher;
use crate::replication::out_of_range::OffsetLookup;
use crate::replication::progress::Retry;
use crate::replication::requests::Sent;
use crate::replication::response::{
    FetchAction, classify, commits_despite_error, has_only_markers, has_unverified_end,
    keeps_only_deleted, needs_lookup, skips_offsets, truncation_offset,
};
use crate::replication::throttle::{self, Traffic};
use crate::replication::update::{Change, Fetched, Update, WriteWait, position};
use crate::shard::Shard;

/// The response that records have come from.
#[derive(Clone, Default)]
pub(super) struct Source {
    /// The number of its request.
    pub(super) request: u64,
    /// The size of all its records.
    pub(super) bytes: usize,
    _round: Option<Rc<OpenRound>>,
}

/// A large response whose records are being written. The round ends when the last of its updates drops this.
struct OpenRound {
    size: Rc<RefCell<FetchSize>>,
    round: Round,
    sent_at: Duration,
    _grant: Option<Rc<Grant>>,
}

impl Drop for OpenRound {
    fn drop(&mut self) {
        let now = clock::monotonic();
        self.round.time = now.saturating_sub(self.sent_at);
        self.size.borrow_mut().end_round(self.round, now);
    }
}

impl Fetcher {
    /// Applies a response, behind which `in_flight` further requests were sent. When this returns, each replica has
    /// appended its records or is left out of the next request.
    pub(super) async fn process_response(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        connection: &mut Connection,
        response: FetchResponse,
        sent: &Sent,
        in_flight: usize,
    ) -> Result<(), ConnectionError> {
        shard.meters.borrow_mut().replica_fetches += 1;
        let partitions = || {
            response
                .responses
                .iter()
                .flat_map(|topic| &topic.partitions)
        };
        let bytes = partitions().map(records_bytes).sum();
        let source = Source {
            request: sent.number,
            bytes,
            _round: self.measure(shard, &response, bytes, sent, in_flight),
        };
        let mut updates =
            Vec::with_capacity(partitions().count().min(self.followed.borrow().len()));
        for topic in response.responses {
            for data in topic.partitions {
                let id = PartitionId::new(topic.topic_id, data.partition_index);
                let Some(partition) = self.applies_to(id, &data, sent, in_flight) else {
                    continue;
                };
                let update = self.update_for(shard, connection, (id, partition), data, &source);
                updates.extend(update.await?);
            }
        }
        drop(source);
        let wait = if !self.plan.borrow().is_pipelined() {
            WriteWait::Always
        } else if self.size.borrow().shows_backlog(bytes) {
            WriteWait::Never
        } else {
            WriteWait::Briefly
        };
        self.apply(shard, updates, wait).await;
        let mut plan = self.plan.borrow_mut();
        plan.response_processed(response.session_id, response.accepts_pipelining);
        Ok(())
    }

    /// Counts the `bytes` of a response's records for the metrics, the throttle and the fetch size. Returns its round if
    /// it is large.
    fn measure(
        &self,
        shard: &Shard,
        response: &FetchResponse,
        bytes: usize,
        sent: &Sent,
        in_flight: usize,
    ) -> Option<Rc<OpenRound>> {
        let throttle = throttle::of(shard, Traffic::Follower);
        let image = shard.image();
        let mut size = self.size.borrow_mut();
        let may_grow = size.grows_after(bytes);
        let mut round = Round {
            bytes,
            response_time: clock::latest().saturating_sub(sent.at),
            time: Duration::ZERO,
            slow_disk_bytes: 0,
            is_throttled: false,
        };
        for topic in &response.responses {
            for data in &topic.partitions {
                let id = PartitionId::new(topic.topic_id, data.partition_index);
                let received = records_bytes(data);
                if received > 0 {
                    let counter = &mut shard.meters.borrow_mut().received_from_leaders;
                    counter.count(image.partition(id), shard.settings.node_id, received);
                }
                if let Some(throttle) = &throttle
                    && received > 0
                    && throttle::covers(shard, Traffic::Follower, id)
                {
                    throttle.record(
                        received,
                        throttle::is_exempt(shard, id, shard.settings.node_id),
                    );
                }
                let is_throttled = may_grow && throttle::may_delay(shard, id, self.leader);
                round.is_throttled |= is_throttled;
                size.received(id, received, is_throttled, sent.at);
            }
        }
        if !may_grow {
            size.end_round(round, clock::latest());
            return None;
        }
        round.bytes *= 1 + in_flight;
        round.slow_disk_bytes = slow_disk_bytes(shard)
            .filter(|_| !round.is_throttled)
            .unwrap_or(0);
        Some(Rc::new(OpenRound {
            size: Rc::clone(&self.size),
            round,
            sent_at: sent.at,
            _grant: size.grant(),
        }))
    }

    /// Returns the partition if its part of a response can be applied now. Otherwise it is fetched again.
    fn applies_to(
        &self,
        id: PartitionId,
        data: &PartitionData,
        sent: &Sent,
        in_flight: usize,
    ) -> Option<Rc<Partition>> {
        let partition = self.followed(id)?;
        let mut plan = self.plan.borrow_mut();
        plan.reset_in_new_epoch(id, partition.leader_epoch());
        if !plan.accepts(id, sent.number) {
            if !plan.is_pipelined() && data.error_code == ErrorCode::None.code() {
                self.needs_full_fetch.set(true);
            }
            return None;
        }
        if skips_offsets(data, partition.log().end_offset()) {
            plan.reset_at_gap(id);
            return None;
        }
        if in_flight > 0 && needs_lookup(data) {
            plan.reset(id);
            self.want_drain();
            return None;
        }
        Some(partition)
    }

    /// Turns the response for one partition into an update. Returns `None` if the partition is to be fetched again
    /// after a backoff.
    async fn update_for(
        &self,
        shard: &Shard,
        connection: &mut Connection,
        (id, partition): (PartitionId, Rc<Partition>),
        data: PartitionData,
        source: &Source,
    ) -> Result<Option<Update>, ConnectionError> {
        let (log, before) = (partition.log(), position(&partition));
        let lookup = OffsetLookup {
            connection,
            replica_id: shard.settings.node_id,
            log: log.id(),
            position: before,
        };
        let high_watermark = log.high_watermark().get();
        let action = if commits_despite_error(before, high_watermark, &data) {
            FetchAction::Append
        } else {
            classify(&data)
        };
        let change = match action {
            FetchAction::Append if has_unverified_end(before, high_watermark, &data) => {
                Ok(Change::Restart(data.log_start_offset))
            }
            FetchAction::Append => {
                let mut records = data.records.unwrap_or_default();
                let lacks_space = discard_without_space(log, &mut records);
                // With a lower epoch than the leader's own for these offsets, every fetch would diverge.
                let first_epoch = if starts_with_message(&records) {
                    Box::pin(lookup.epoch_of(&records)).await?
                } else {
                    Some(0)
                };
                first_epoch.ok_or(Retry::Soon).map(|first_epoch| {
                    Change::Append(Fetched {
                        records,
                        high_watermark: data.high_watermark,
                        log_start_offset: data.log_start_offset,
                        first_epoch,
                        lacks_space,
                        source: source.clone(),
                    })
                })
            }
            FetchAction::Truncate { epoch, end_offset } => {
                let own_epoch_end = log.end_offset_for_epoch(epoch);
                let offset = truncation_offset(own_epoch_end, epoch, end_offset, before.end_offset);
                if keeps_only_deleted(offset, before.start_offset, &data) {
                    Ok(Change::Restart(data.log_start_offset))
                } else {
                    Ok(Change::Truncate(offset))
                }
            }
            FetchAction::OutOfRange => Box::pin(lookup.out_of_range()).await?.ok_or(Retry::Soon),
            FetchAction::Tiered => Box::pin(lookup.tiered()).await?.ok_or(Retry::AfterBackoff),
            FetchAction::RetrySoon => Err(Retry::Soon),
            FetchAction::BackOff => Err(Retry::AfterBackoff),
        };
        match change {
            Ok(change) => {
                if !matches!(change, Change::Append(_)) {
                    self.plan.borrow_mut().reset(id);
                }
                Ok(Some(Update::new(id, partition, before, change)))
            }
            Err(retry) => {
                let (error, offset) = (error_name(data.error_code), before.end_offset);
                let cause = format!("the leader responds {error} to a fetch at offset {offset}");
                self.retry(shard, id, retry, &cause);
                Ok(None)
            }
        }
    }
}

fn slow_disk_bytes(shard: &Shard) -> Option<usize> {
    let stores = shard.disks.stores();
    let bytes = stores
        .filter_map(|store| store.scheduler().bytes_for_high_latency())
        .max()?;
    usize::try_from(bytes).ok()
}

/// Takes the disk space for fetched records, or else discards them. Returns whether it has discarded them.
fn discard_without_space(log: &Log, records: &mut bytes::Bytes) -> bool {
    if records.is_empty() || log.take_space(records.len()) || has_only_markers(records) {
        return false;
    }
    records.clear();
    true
}

pub(super) fn denies_leadership(response: &FetchResponse) -> bool {
    let mut partitions = response
        .responses
        .iter()
        .flat_map(|topic| &topic.partitions)
        .peekable();
    partitions.peek().is_some()
        && partitions.all(|data| matches!(classify(data), FetchAction::RetrySoon))
}

fn records_bytes(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, bytes::Bytes::len)
}
