//! Builds the response to a fetch from memory slices and file ranges; nothing is copied. Shell.

use admin::broker_status::Traffic;
use protocol::addressing::LeaderHint;
use protocol::error_code::ErrorCode;
use protocol::fetch::{FetchOutcome, FetchPiece, FetchRequest, FetchResponse};
use protocol::partition_id::PartitionId;
use storage::log::LogSlice;
use storage::log::indexes::aborted::AbortedTransaction;

use super::TOPIC_IDS_FROM_VERSION;
use super::budget::Budget;
use super::delayed::DelayedFetch;
use super::partitions::{Entry, Report};
use super::read::{FetchParams, ReadResult, Records};
use crate::api::common::leader_hints::{leader_hint, node_endpoints};
use crate::api::{Call, Outcome};
use crate::metrics::meters::{TopicCounter, TopicSums};
use crate::net::response::{Part, Response};
use crate::partition::{Bounds, Isolation};
use crate::replication::leader;

/// The approximate size of a partition in a response, without its records.
const PARTITION_RESPONSE_BYTES: usize = 40;
const LEADER_HINTS_FROM_VERSION: i16 = 16;
/// Earlier clients do not know `KAFKA_STORAGE_ERROR`, and would not retry.
const STORAGE_ERROR_FROM_VERSION: i16 = 6;

/// A response that is being built.
struct Builder<'a> {
    call: &'a Call,
    params: FetchParams,
    response: FetchResponse,
    slices: Vec<LogSlice>,
    sums: TopicSums<'a, 2>,
    hints: Vec<LeaderHint>,
}

/// Responds with what a fetch has found, within its size limits. A full fetch lists the partitions in `all`; an
/// incremental one lists those that have changed.
pub(super) fn respond(
    call: &Call,
    fetch: &mut DelayedFetch<'_>,
    session_id: i32,
    all: Option<Vec<usize>>,
) -> Outcome {
    let mut partitions = fetch.session.partitions.borrow_mut();
    let mut builder = Builder {
        call,
        params: fetch.params,
        response: FetchResponse::new(ErrorCode::None, session_id),
        slices: Vec::with_capacity(all.as_ref().map_or(fetch.found.len(), Vec::len)),
        sums: TopicSums::new(
            &call.connection.shard.meters,
            [TopicCounter::Fetches, TopicCounter::BytesOut],
        ),
        hints: Vec::new(),
    };
    builder.response.reserve(builder.slices.capacity());
    let is_pipelined = fetch.pipelining.is_some();
    builder.response.accepts_pipelining = is_pipelined;
    let is_full = all.is_some();
    let mut all = all.into_iter().flatten();
    let mut budget = Budget::new(fetch.limits.bytes_max);
    fetch.found.for_each(|result| {
        for idle in all.by_ref().take_while(|slot| *slot != result.read.slot) {
            builder.push_idle(partitions.get(idle));
        }
        if !budget.admit(result.bytes(), result.params.bytes_limit()) {
            result.records = Ok(Records::Slice(LogSlice::default()));
        }
        let bytes = result.bytes();
        let end_offset = result.end_offset().filter(|_| is_pipelined);
        let report = Report {
            bounds: result.bounds,
            has_records: bytes > 0,
            has_failed: result.has_failed(),
            idle_offset: result.idle_offset,
        };
        if report.has_failed && result.is_unreadable() {
            // Otherwise it would take the first share of `max_bytes` in every fetch, and never use it.
            partitions.move_to_end(result.read.slot);
        }
        if partitions.record(result.read, report) || is_full {
            builder.push_result(partitions.get(result.read.slot), result);
        }
        if let Some(end_offset) = end_offset {
            partitions.continue_after(result.read.slot, end_offset, bytes);
        }
    });
    for idle in all {
        builder.push_idle(partitions.get(idle));
    }
    partitions.check_invariants();
    // Followers have the addresses in their metadata.
    if !builder.hints.is_empty() && fetch.params.follower.is_none() {
        let image = call.connection.shard.image();
        let listener = call.describe_context().listener;
        builder.response.node_endpoints = node_endpoints(&image, listener, &builder.hints);
    }
    send(call, builder.response, builder.slices)
}

impl Builder<'_> {
    fn push_idle(&mut self, entry: &Entry) {
        self.push_records(
            entry,
            entry.sent,
            &mut Ok(Records::Slice(LogSlice::default())),
        );
    }

    fn push_result(&mut self, entry: &Entry, result: &mut ReadResult) {
        if let (Some(follower), Ok(target)) = (self.params.follower, entry.target)
            && result.reservation.take().is_some()
        {
            let shard = &self.call.connection.shard;
            leader::sent(shard, target.id, follower, result.bytes());
        }
        self.push_records(entry, result.bounds, &mut result.records);
    }

    fn push_records(
        &mut self,
        entry: &Entry,
        bounds: Bounds,
        records: &mut Result<Records, ErrorCode>,
    ) {
        let partition = entry.key.partition;
        let mut outcome = match entry.target {
            Ok(_) => outcome(partition, self.params.isolation, bounds, records),
            Err(error) => rejected_partition(partition, error),
        };
        if outcome.error_code != ErrorCode::None
            && self.call.header.api_version >= LEADER_HINTS_FROM_VERSION
            && let image = self.call.connection.shard.image()
            && let Ok(topic) = image.resolve(&entry.key.topic)
        {
            let id = PartitionId::new(topic.id, partition);
            outcome.current_leader = leader_hint(&image, id, outcome.error_code);
            self.hints.extend(outcome.current_leader);
        }
        outcome.is_continued = outcome.records_bytes > 0 && entry.params.is_continued();
        self.count(entry, &outcome);
        if outcome.error_code == ErrorCode::KafkaStorageError
            && self.call.header.api_version < STORAGE_ERROR_FROM_VERSION
        {
            outcome.error_code = ErrorCode::NotLeaderOrFollower;
        }
        if self
            .response
            .topics()
            .last()
            .is_none_or(|last| last.topic != entry.key.topic)
        {
            self.response.begin_topic(entry.key.topic.clone());
        }
        self.response.push(outcome);
        self.slices.push(match records {
            Ok(Records::Slice(slice) | Records::Committed(slice, _)) => std::mem::take(slice),
            Ok(_) | Err(_) => LogSlice::default(),
        });
    }

    fn count(&mut self, entry: &Entry, outcome: &FetchOutcome) {
        let topic = entry.target.ok().map(|target| target.id.topic_id);
        if let Ok(target) = entry.target {
            let bytes = match self.params.follower {
                Some(_) => 0,
                None => outcome.records_bytes,
            };
            self.sums.add(target.id.topic_id, [1, bytes as u64]);
            if bytes > 0 {
                let connection = &self.call.connection;
                connection.traffic.add(Traffic::of_fetched(bytes));
                connection.shard.load.count_fetched(target.id, bytes);
            } else if let Some(follower) = self.params.follower
                && outcome.records_bytes > 0
            {
                let shard = &self.call.connection.shard;
                let image = shard.image();
                let sent = &mut shard.meters.borrow_mut().sent_to_followers;
                sent.count(
                    image.partition(target.id),
                    follower.id,
                    outcome.records_bytes,
                );
            }
        }
        if outcome.error_code != ErrorCode::None {
            let mut meters = self.call.connection.shard.meters.borrow_mut();
            meters.failed(self.call.key, topic, outcome.error_code);
        }
    }
}

fn outcome(
    partition: i32,
    isolation: Isolation,
    bounds: Bounds,
    records: &Result<Records, ErrorCode>,
) -> FetchOutcome {
    let read_committed = isolation == Isolation::ReadCommitted;
    let mut outcome = FetchOutcome {
        high_watermark: bounds.high_watermark,
        last_stable_offset: bounds.last_stable_offset,
        log_start_offset: bounds.log_start_offset,
        aborted_transactions: read_committed.then(Vec::new),
        ..FetchOutcome::failed(partition, ErrorCode::None)
    };
    match records {
        Ok(Records::Slice(slice)) => outcome.records_bytes = slice.bytes,
        Ok(Records::Committed(slice, aborted)) => {
            outcome.records_bytes = slice.bytes;
            if !slice.is_empty() {
                outcome.aborted_transactions = Some(to_wire_format(aborted));
            }
        }
        Ok(Records::OnDisk(_) | Records::InRemoteTier) => {}
        Ok(Records::Diverging(end)) => outcome.diverging_epoch = Some(*end),
        Ok(Records::PreferredReplica(replica)) => outcome.preferred_read_replica = *replica,
        Err(error) => {
            outcome.error_code = *error;
            outcome.aborted_transactions = None;
        }
    }
    outcome
}

/// A response without partitions.
pub(super) fn empty(call: &Call, error: ErrorCode, session_id: i32) -> Outcome {
    call.count_error(error.code());
    send(call, FetchResponse::new(error, session_id), Vec::new())
}

/// Fails the whole fetch. Old versions have no top-level error, so each partition carries it. Newer versions return
/// only the top-level error.
pub(super) fn fail_all_partitions(
    call: &Call,
    request: &FetchRequest,
    error: ErrorCode,
) -> Outcome {
    if call.header.api_version >= TOPIC_IDS_FROM_VERSION {
        return empty(call, error, 0);
    }
    call.count_error(error.code());
    let mut response = FetchResponse::new(error, 0);
    for span in &request.topics {
        response.begin_topic(span.topic.clone());
        for partition in &request.partitions[span.partitions()] {
            response.push(rejected_partition(partition.partition, error));
        }
    }
    let slices = request.partitions.iter().map(|_| LogSlice::default());
    send(call, response, slices.collect())
}

/// The response for a partition that is rejected without reading its log.
fn rejected_partition(partition: i32, error: ErrorCode) -> FetchOutcome {
    FetchOutcome {
        // Kafka returns an empty list, not null, unless it has looked for the replica.
        aborted_transactions: (error != ErrorCode::NotLeaderOrFollower).then(Vec::new),
        ..FetchOutcome::failed(partition, error)
    }
}

fn to_wire_format(aborted: &[AbortedTransaction]) -> Vec<protocol::fetch::AbortedTransaction> {
    let wire = |aborted: &AbortedTransaction| protocol::fetch::AbortedTransaction {
        producer_id: aborted.producer_id,
        first_offset: aborted.first_offset,
    };
    aborted.iter().map(wire).collect()
}

/// Builds the response by interleaving each partition's records with the encoded fields around them.
fn send(call: &Call, mut response: FetchResponse, mut slices: Vec<LogSlice>) -> Outcome {
    call.count_fetched(|| {
        response.records_bytes() + response.partitions().len() * PARTITION_RESPONSE_BYTES
    });
    response.throttle_time_ms = call.throttle_time_ms();
    let frame = response.to_frame(call.header.correlation_id, call.header.api_version);
    let mut parts = Vec::with_capacity(frame.pieces.len() + slices.len());
    for piece in frame.pieces {
        match piece {
            FetchPiece::Bytes(bytes) => parts.push(Part::Bytes(bytes)),
            FetchPiece::Records(position) => {
                for part in std::mem::take(&mut slices[position].parts) {
                    parts.push(part.into());
                }
            }
        }
    }
    Outcome::Respond(Response {
        head: Vec::new(),
        parts,
    })
}
