//! `Fetch` (1), versions 4-18: returns batches from the requested offsets to consumers and followers. Shell.
//!
//! This is the third step of the fetch path. One hop to each owning shard reads the available data. If that is less
//! than `min_bytes`, the fetch waits until a high watermark advances or `max_wait_ms` passes, and reads again. The
//! result consists of memory slices and file ranges; nothing is copied here.

mod read;

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use metadata::acls::Operation;
use metadata::image::TopicImage;
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::fetch::{FetchOutcome, FetchPiece, FetchRequest, FetchResponse};
use protocol::partition_id::PartitionId;
use runtime::clock;
use storage::log::aborted::AbortedTransaction;
use storage::log::{LogPart, LogSlice};

use self::read::{FetchParams, PartitionRead, ReadResult, Records, read_here};
use crate::api::{Call, CloseReason, HandlerResult, Outcome};
use crate::metrics::meters::TopicCounter;
use crate::metrics::timing::RequestInfo;
use crate::net::connection::Connection;
use crate::net::response::{Part, Response};
use crate::partition::watches::{self, Awaited};
use crate::partition::{Bounds, Isolation};
use crate::replication::leader::{self, Follower};
use crate::shard::Shard;
use crate::shard::fetch_sessions::{
    PartitionFetch, PartitionKey, ReportedState, SessionFetch, SessionRequest,
};
use crate::shard::owners::{by_owner, on_owners};

const TOPIC_IDS_FROM_VERSION: i16 = 13;
/// From this version on a consumer may fetch from a follower (KIP-392).
const FOLLOWERS_FROM_VERSION: i16 = 11;
/// The approximate size of a partition in a response, without its records.
const PARTITION_RESPONSE_BYTES: usize = 40;
/// The memory that a waiting fetch holds for each partition.
const PARTITION_BYTES: usize = 192;
/// A fetch of more partitions waits at most `WAIT_FOR_MANY_MAX`, whatever its `max_wait_ms`. This bounds the memory
/// of waiting fetches.
const PARTITIONS_MANY: usize = 4096;
const WAIT_FOR_MANY_MAX: Duration = Duration::from_millis(500);

/// A fetch in progress.
struct Fetch {
    params: FetchParams,
    bytes_min: usize,
    bytes_max: usize,
    deadline: Duration,
    session: SessionFetch,
    /// The readable partitions, grouped by owning shard. The others are in `unreadable`.
    reads: Vec<(usize, Arc<[PartitionRead]>)>,
    unreadable: Vec<(usize, ErrorCode)>,
}

/// Starts the fetch. The response completes when `min_bytes` are available or `max_wait_ms` has passed.
pub(crate) async fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let version = call.header.api_version;
    let request = FetchRequest::parse(call.body.clone(), version);
    let request = request.map_err(|error| call.malformed(error))?;
    let shard = Rc::clone(&call.connection.shard);
    let is_follower = request.replica_id >= 0
        && call
            .authorizer()
            .authorize_cluster(Operation::ClusterAction)
            .is_ok();
    if is_follower {
        call.exempt();
    } else {
        call.connection.classifier.note_client();
    }
    call.connection
        .current_request
        .update(|request_info| RequestInfo {
            is_from_follower: is_follower,
            wait_ms: request.max_wait_ms.unsigned_abs(),
            ..request_info
        });
    let allowance = call.fetch_allowance();
    if allowance.is_none() && request.session_epoch <= 0 {
        return Ok(HandlerResult::Ready(error_response(&call, ErrorCode::None))); // the client creates its session after the throttle
    }
    let begun = shard.fetches.sessions.borrow_mut().begin(
        session_request(&call, &request, is_follower),
        clock::monotonic(),
    );
    let session = match begun {
        Ok(session) => session,
        Err(error) => return Ok(HandlerResult::Ready(error_response(&call, error))),
    };
    let Some(allowance) = allowance else {
        let empty = FetchResponse::new(ErrorCode::None, session.session_id);
        return Ok(HandlerResult::Ready(send(&call, empty, Vec::new())));
    };
    let (params, isolation_error) = fetch_params(&shard, &request, version);
    let mut fetch = Fetch::new(&call, &request, params, session, is_follower);
    fetch.bytes_max = fetch.bytes_max.min(allowance);
    fetch.bytes_min = fetch.bytes_min.min(allowance);
    if let Some(error) = isolation_error
        && !fetch.reads.is_empty()
    {
        return Ok(HandlerResult::Ready(fail_all_partitions(
            &call, &request, error,
        )));
    }
    let partitions = fetch.session.partitions.len();
    if partitions > PARTITIONS_MANY {
        fetch.deadline = fetch.deadline.min(clock::monotonic() + WAIT_FOR_MANY_MAX);
    }
    drop(request);
    call.release_body();
    let outcome = async move {
        let found = fetch.read_enough(&shard, &call.connection).await;
        fetch.respond(&shard, &call, found)
    };
    Ok(HandlerResult::Pending {
        outcome: Box::pin(outcome),
        held_bytes: partitions * PARTITION_BYTES,
    })
}

/// Classifies the fetch as a consumer's or a follower's. Also returns an error for an unknown isolation level.
fn fetch_params(
    shard: &Shard,
    request: &FetchRequest,
    version: i16,
) -> (FetchParams, Option<ErrorCode>) {
    let follower = (request.replica_id >= 0).then_some(Follower {
        id: request.replica_id,
        epoch: request.replica_epoch,
    });
    let isolation = match follower {
        Some(_) => Ok(Isolation::LogEnd),
        None => Isolation::from_level(request.isolation_level),
    };
    let params = FetchParams {
        isolation: isolation.unwrap_or(Isolation::ReadUncommitted),
        follower,
        may_fetch_from_follower: follower.is_none() && version >= FOLLOWERS_FROM_VERSION,
        broker_in_client_rack: broker_in_rack(shard, &request.rack_id),
        is_first_read: true,
    };
    (params, isolation.err())
}

/// Returns a broker in the consumer's rack, if rack-aware replica selection is enabled.
fn broker_in_rack(shard: &Shard, rack: &str) -> Option<i32> {
    if rack.is_empty() || !shard.settings.replication.has_rack_aware_selector {
        return None;
    }
    let image = shard.image();
    let mut brokers = image.brokers.values();
    let in_rack = brokers.find(|broker| broker.rack.as_deref() == Some(rack));
    in_rack.map(|broker| broker.id)
}

fn error_response(call: &Call, error: ErrorCode) -> Outcome {
    send(call, FetchResponse::new(error, 0), Vec::new())
}

/// Fails the whole fetch. Old versions have no top-level error, so each partition carries it. Newer versions return
/// only the top-level error.
fn fail_all_partitions(call: &Call, request: &FetchRequest, error: ErrorCode) -> Outcome {
    if call.header.api_version >= TOPIC_IDS_FROM_VERSION {
        return error_response(call, error);
    }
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
        // Kafka returns an empty list, not null, in this case.
        aborted_transactions: Some(Vec::new()),
        ..FetchOutcome::failed(partition, error)
    }
}

fn session_request(call: &Call, request: &FetchRequest, is_follower: bool) -> SessionRequest {
    let partition_fetch = request.partitions.iter().map(|partition| {
        let topic = request.topic_of(partition).clone();
        let key = PartitionKey {
            topic,
            partition: partition.partition,
        };
        let partition_fetch = PartitionFetch {
            fetch_offset: partition.fetch_offset,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
            log_start_offset: partition.log_start_offset,
            bytes_max: partition.partition_max_bytes,
        };
        (key, partition_fetch)
    });
    let forgotten = request.forgotten_topics.iter().flat_map(|span| {
        let partitions = &request.forgotten_partitions[span.partitions()];
        partitions.iter().map(|&partition| PartitionKey {
            topic: span.topic.clone(),
            partition,
        })
    });
    SessionRequest {
        session_id: request.session_id,
        session_epoch: request.session_epoch,
        user: Arc::clone(call.caller.principal.text()),
        is_follower,
        uses_topic_ids: call.header.api_version >= TOPIC_IDS_FROM_VERSION,
        params: partition_fetch.collect(),
        forgotten: forgotten.collect(),
    }
}

impl Fetch {
    /// `is_follower`: the request has a replica id and is authorized for `ClusterAction`. ACLs are checked on every
    /// fetch, because a session may last for days.
    fn new(
        call: &Call,
        request: &FetchRequest,
        params: FetchParams,
        session: SessionFetch,
        is_follower: bool,
    ) -> Self {
        let shard = &call.connection.shard;
        let bytes = |bytes: i32| usize::try_from(bytes).unwrap_or(0);
        let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
        let mut fetch = Self {
            params,
            bytes_min: bytes(request.min_bytes),
            bytes_max: bytes(request.max_bytes).min(shard.settings.limits.fetch_bytes_max as usize),
            deadline: clock::monotonic() + wait,
            session,
            reads: Vec::new(),
            unreadable: Vec::new(),
        };
        let image = shard.image();
        let partitions = &fetch.session.partitions;
        let mut reads = Vec::with_capacity(partitions.len());
        let mut positions = 0..;
        for of_topic in partitions.chunk_by(|one, next| one.key.topic == next.key.topic) {
            let named = &of_topic[0].key.topic;
            let topic = match params.follower {
                Some(_) if is_follower => image.resolve(named).map(Arc::as_ref),
                Some(_) => Err(ErrorCode::TopicAuthorizationFailed),
                None => call.authorizer().resolve_topic(
                    &call.connection.authorized_topics,
                    &image,
                    named,
                    Operation::Read,
                ),
            };
            for (requested, position) in of_topic.iter().zip(&mut positions) {
                match topic.and_then(|topic| id_in(topic, requested.key.partition)) {
                    Ok(id) => reads.push(PartitionRead {
                        position,
                        id,
                        partition_fetch: requested.params,
                        last_sent: requested.sent,
                    }),
                    Err(error) => fetch.unreadable.push((position, error)),
                }
            }
        }
        let reads = by_owner(shard, reads, |read| read.id).into_iter();
        fetch.reads = reads.map(|(owner, reads)| (owner, reads.into())).collect();
        fetch
    }

    /// Reads until there is enough data, a partition fails, the deadline passes, or the connection or the broker
    /// stops.
    async fn read_enough(&self, shard: &Rc<Shard>, connection: &Connection) -> Vec<ReadResult> {
        let mut params = self.params;
        loop {
            let found = self.apply_size_limits(self.read_all(shard, params).await);
            params.is_first_read = false;
            let now = clock::monotonic();
            let is_closing = connection.has_ended() || shard.stop.is_requested();
            if is_closing || self.is_enough(&found) || now >= self.deadline {
                return found;
            }
            let time = self.deadline.saturating_sub(now);
            watches::wait_for_any(
                shard,
                self.watched_offsets(&found),
                time,
                connection.ended(),
            )
            .await;
        }
    }

    /// Reads every partition on its owning shard. A partition that the client has read to its end is omitted unless
    /// it has changed. For a consumer that keeps up, that is most of them.
    async fn read_all(&self, shard: &Rc<Shard>, params: FetchParams) -> Vec<ReadResult> {
        let bytes_max = self.bytes_max;
        let read_here = move |owner, reads| read_here(owner, reads, bytes_max, params);
        on_owners(shard, self.reads.iter().cloned(), read_here).await
    }

    /// The offsets to watch for new data, grouped by owning shard.
    fn watched_offsets(&self, found: &[ReadResult]) -> Vec<(usize, Vec<Awaited>)> {
        let watched_offsets = |read: &PartitionRead| {
            let position = found.binary_search_by_key(&read.position, |found| found.read.position);
            Awaited {
                id: read.id,
                offset: match position {
                    Ok(position)
                        if matches!(found[position].result, Ok(Records::RemotePending)) =>
                    {
                        read.partition_fetch.fetch_offset
                    }
                    Ok(position) => found[position].bounds.readable_end(self.params.isolation),
                    Err(_) => read.partition_fetch.fetch_offset, // the client is already at the end
                },
                isolation: self.params.isolation,
            }
        };
        let reads = self.reads.iter();
        reads
            .map(|(owner, reads)| (*owner, reads.iter().map(watched_offsets).collect()))
            .collect()
    }

    /// Whether to respond now. An error or a diverging epoch is returned immediately, as in Kafka.
    fn is_enough(&self, found: &[ReadResult]) -> bool {
        let mut bytes = 0;
        for found in found {
            match &found.result {
                Ok(Records::Slice(slice) | Records::Committed(slice, _)) => bytes += slice.bytes,
                Ok(Records::RemotePending) => {}
                Ok(Records::Diverging(_) | Records::PreferredReplica(_)) | Err(_) => return true,
            }
        }
        bytes >= self.bytes_min || !self.unreadable.is_empty() || self.reads.is_empty()
    }

    /// Applies `max_bytes` across the partitions in order. The first records are returned even if they exceed it
    /// (KIP-74).
    fn apply_size_limits(&self, mut all: Vec<ReadResult>) -> Vec<ReadResult> {
        all.sort_unstable_by_key(|found| found.read.position);
        let mut total_bytes = 0;
        for found in &mut all {
            let Ok(Records::Slice(slice) | Records::Committed(slice, _)) = &mut found.result else {
                continue;
            };
            let partition_max = usize::try_from(found.read.partition_fetch.bytes_max).unwrap_or(0);
            let room = self
                .bytes_max
                .saturating_sub(total_bytes)
                .min(partition_max);
            if total_bytes > 0 && slice.bytes > room {
                *slice = LogSlice::default();
            }
            total_bytes += slice.bytes;
        }
        all
    }

    fn respond(&self, shard: &Shard, call: &Call, found: Vec<ReadResult>) -> Outcome {
        let mut outcomes: Vec<(usize, FetchOutcome, LogSlice)> = Vec::new();
        // Filter again: the size limits may have removed the only change of a partition.
        for mut found in found.into_iter().filter(ReadResult::has_changed) {
            let position = found.read.position;
            self.record_sent(shard, position, found.reported_state());
            if let Some(follower) = self.params.follower
                && found.reservation.take().is_some()
            {
                leader::sent(shard, found.read.id, follower, found.bytes());
            }
            let (topic, mut meters) = (found.read.id.topic_id, shard.meters.borrow_mut());
            let bytes = if self.params.follower.is_none() {
                found.bytes() as u64
            } else {
                0
            };
            meters.count(
                topic,
                &[(TopicCounter::Fetches, 1), (TopicCounter::BytesOut, bytes)],
            );
            if let Err(error) = found.result {
                meters.failed(call.key, Some(topic), error);
            }
            let (outcome, slice) = self.outcome(position, found.bounds, found.result);
            outcomes.push((position, outcome, slice));
        }
        for &(position, error) in &self.unreadable {
            self.record_sent(shard, position, ReportedState::FAILED);
            shard.meters.borrow_mut().failed(call.key, None, error);
            let partition = self.session.partitions[position].key.partition;
            let outcome = rejected_partition(partition, error);
            outcomes.push((position, outcome, LogSlice::default()));
        }
        outcomes.sort_unstable_by_key(|(position, ..)| *position);
        let mut response = FetchResponse::new(ErrorCode::None, self.session.session_id);
        let mut slices = Vec::with_capacity(outcomes.len());
        let mut topic: Option<&TopicRef> = None;
        for (position, outcome, slice) in outcomes {
            let key = &self.session.partitions[position].key;
            if topic != Some(&key.topic) {
                response.begin_topic(key.topic.clone());
                topic = Some(&key.topic);
            }
            response.push(outcome);
            slices.push(slice);
        }
        send(call, response, slices)
    }

    fn record_sent(&self, shard: &Shard, position: usize, reported_state: ReportedState) {
        let (id, key) = (
            self.session.session_id,
            &self.session.partitions[position].key,
        );
        shard
            .fetches
            .sessions
            .borrow_mut()
            .record_sent(id, key, reported_state);
    }

    fn outcome(
        &self,
        position: usize,
        bounds: Bounds,
        result: Result<Records, ErrorCode>,
    ) -> (FetchOutcome, LogSlice) {
        let partition = self.session.partitions[position].key.partition;
        let read_committed = self.params.isolation == Isolation::ReadCommitted;
        let mut outcome = FetchOutcome {
            high_watermark: bounds.high_watermark,
            last_stable_offset: bounds.last_stable_offset,
            log_start_offset: bounds.log_start_offset,
            aborted_transactions: read_committed.then(Vec::new),
            ..FetchOutcome::failed(partition, ErrorCode::None)
        };
        match result {
            Ok(Records::Slice(slice)) => {
                outcome.records_bytes = slice.bytes;
                (outcome, slice)
            }
            Ok(Records::Committed(slice, aborted)) => {
                outcome.records_bytes = slice.bytes;
                if !slice.is_empty() {
                    outcome.aborted_transactions = Some(to_wire_format(&aborted));
                }
                (outcome, slice)
            }
            Ok(Records::RemotePending) => (outcome, LogSlice::default()),
            Ok(Records::Diverging(end)) => {
                outcome.diverging_epoch = Some(end);
                (outcome, LogSlice::default())
            }
            Ok(Records::PreferredReplica(replica)) => {
                outcome.preferred_read_replica = replica;
                (outcome, LogSlice::default())
            }
            Err(error) => {
                outcome.error_code = error;
                outcome.aborted_transactions = None;
                (outcome, LogSlice::default())
            }
        }
    }
}

/// Returns the id of the partition, or an error if it does not exist or has no leader.
fn id_in(topic: &TopicImage, partition: i32) -> Result<PartitionId, ErrorCode> {
    let partition_state = topic
        .partition(partition)
        .ok_or(ErrorCode::UnknownTopicOrPartition)?;
    if partition_state.leader < 0 {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    Ok(PartitionId::new(topic.id, partition))
}

fn to_wire_format(aborted: &[AbortedTransaction]) -> Vec<protocol::fetch::AbortedTransaction> {
    let wire = |aborted: &AbortedTransaction| protocol::fetch::AbortedTransaction {
        producer_id: aborted.producer_id,
        first_offset: aborted.first_offset,
    };
    aborted.iter().map(wire).collect()
}

/// Builds the response by interleaving each partition's records with the encoded fields around them.
fn send(call: &Call, mut response: FetchResponse, slices: Vec<LogSlice>) -> Outcome {
    call.count_fetched(|| {
        response.records_bytes() + response.partitions().len() * PARTITION_RESPONSE_BYTES
    });
    response.throttle_time_ms = call.throttle_time_ms();
    let frame = response.to_frame(call.header.correlation_id, call.header.api_version);
    let mut slices: Vec<_> = slices.into_iter().map(Some).collect();
    let mut parts = Vec::with_capacity(frame.pieces.len() + slices.len());
    for piece in frame.pieces {
        match piece {
            FetchPiece::Bytes(bytes) => parts.push(Part::Bytes(bytes)),
            FetchPiece::Records(position) => {
                let slice = slices[position].take().unwrap_or_default();
                parts.extend(slice.parts.into_iter().map(|part| match part {
                    LogPart::Memory(memory) => Part::Memory(memory),
                    LogPart::Remote(bytes) => Part::Bytes(bytes),
                    LogPart::File(range) => Part::File(range),
                }));
            }
        }
    }
    Outcome::Respond(Response { parts })
}
