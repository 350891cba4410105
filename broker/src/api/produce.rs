//! `Produce` (0), versions 0-13: append record batches, or the message sets of versions 0-2 after conversion. Shell.
//!
//! This is the third step of the produce path. Batches are validated on the connection's shard and sent to the
//! shards that own their partitions, one hop for each. They are appended there in the order of the connection's
//! requests, and only then is the next request read. With `acks=1` the response is sent when the records are
//! durable on this broker; `acks=all` also waits until the high watermark has passed them. `acks=0` gets no
//! response, and a failure closes the connection.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use admin::broker_status::Traffic;
use bytes::Bytes;
use config::topic::TopicConfig;
use coordinator::txn::transaction::ProducerIdentity;
use metadata::acls::Operation::Write;
use metadata::image::{ClusterImage, TopicImage};
use protocol::addressing::TopicRef;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::produce::{ProduceOutcome, ProduceRequest};
use protocol::records::BatchHeader;
use protocol::records::{BatchError, ProduceRules, ValidBatch};
use runtime::clock;
use smallvec::SmallVec;
use storage::journal::space::append_bytes;
use storage::log::Appended;

use crate::api::common::batch_validation;
use crate::api::common::leader_hints::{leader_hint, node_endpoints};
use crate::api::{Call, CloseReason, HandlerResult, Outcome};
use crate::metrics::meters::TopicCounter;
use crate::net::memory_limits::ENTRY_BYTES;
use crate::net::request_class::RequestClass;
use crate::net::response::Response;
use crate::net::waiting_produces::WaitingProduce;
use crate::partition::config::{produce_rules, trusts_compressed_batches};
use crate::partition::{
    Access, Admission, AppendResult, Partition, PendingAppends, ReplicaState, Until,
};
use crate::replication::leader::has_min_isr;
use crate::shard::long_work::Pieces;
use crate::shard::owners::query_owners;
use crate::shard::{Shard, append_order};
use crate::txn::verification::{self, ClientCapability, TransactionalWrite};

const ACKS_NONE: i16 = 0;
const ACKS_LEADER: i16 = 1;
const ACKS_ALL: i16 = -1;
/// The only client id that may write to internal topics. Kafka's own tools use it.
const ADMIN_CLIENT_ID: &str = "__admin_client";
/// The maximum number of record errors in one response; each batch still has its error message. A batch of a few
/// bytes can claim a thousand invalid records, and a request can hold many batches.
const RECORD_ERRORS_MAX: usize = 2048;

/// No valid partition of a request is smaller.
const PARTITION_BYTES_MIN: usize = 32;
/// The size of a partition in a response without errors.
const PARTITION_RESPONSE_BYTES: usize = 36;

/// The number of batches of one request that are appended without yielding.
const APPENDS_PER_YIELD: usize = 256;

/// The rejections whose response has the log start offset, as in Kafka.
const ERRORS_WITH_LOG_START: [ErrorCode; 6] = [
    ErrorCode::InvalidRecord,
    ErrorCode::InvalidTimestamp,
    ErrorCode::NotEnoughReplicas,
    ErrorCode::OutOfOrderSequenceNumber,
    ErrorCode::InvalidProducerEpoch,
    ErrorCode::InvalidTxnState,
];

/// A validated batch to be appended by the shard that owns its partition.
struct Append {
    /// The index of the partition in the request.
    position: usize,
    id: PartitionId,
    /// Set by [`route`].
    owner: usize,
    records: Bytes,
    batch: ValidBatch,
    admission: Admission,
    /// Set by the owner, which returns the list that it was sent instead of allocating one.
    result: AppendResult,
    /// Where the batch is in the leader's log, even if it was not acknowledged.
    appended: Option<Appended>,
}

/// The outcomes of a request, in the order of its partitions.
type Outcomes = SmallVec<[ProduceOutcome; 1]>;

/// The pending results of the appends on one shard.
type Appends = Pin<Box<dyn Future<Output = Vec<Append>>>>;

/// Appends the batches of the request. The returned future yields the acknowledgement.
pub(crate) async fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let version = call.header.api_version;
    let body = std::mem::take(&mut call.body);
    let body_bytes = body.len();
    let request = ProduceRequest::read(call.reader(body, ENTRY_BYTES), version);
    let mut request = request.map_err(|error| call.malformed(error))?;
    if request.partitions.len() * PARTITION_BYTES_MIN > body_bytes {
        // Its outcomes take many times the memory that it is charged.
        Box::pin(call.reserve(RequestClass::Client, body_bytes)).await;
    }
    if let Err(error) = authorize_transaction(&call, &request) {
        let mut denied = vec![ProduceOutcome::failed(error, None); request.partitions.len()];
        return Ok(HandlerResult::Ready(finish(&call, &request, &mut denied)));
    }
    let shard = Rc::clone(&call.connection.shard);
    let mut pieces = shard.long_work.pieces();
    let (appends, mut outcomes) = validate_all(&call, &request, &mut pieces).await;
    let appends = admit_transactions(&call, &request, appends, &mut outcomes).await;
    let mut appends = VecDeque::from(appends);
    let until = until(&request);
    let mut local: SmallVec<[Appends; 1]> = SmallVec::new();
    let mut remote = Vec::new();
    let mut calls = shard.mailbox.group();
    let mut routed_at = None;
    while !appends.is_empty() {
        // Nothing waits between this check and the call, so no append reaches a shard that its partition has left.
        if routed_at != Some(shard.moves.version()) {
            route(&shard, appends.make_contiguous()).await;
            routed_at = Some(shard.moves.version());
        }
        let (owner, piece) = take_piece(&mut appends);
        let length = piece.len();
        if owner == shard.index {
            local.push(append_all(&shard, piece, until));
        } else {
            let call = move |owner: Rc<Shard>| append_all(&owner, piece, until);
            remote.push(calls.send(owner, call).await);
        }
        pieces.spend(length).await;
    }
    // The logs have the records now. Release the buffer, so that the next request reuses it while it is in the CPU
    // cache.
    request.release_records();
    let entries = request.topics.len() + request.partitions.len();
    let charge = call.memory.take();
    let waiting = charge.map(|charge| WaitingProduce::new(&shard, charge, entries));
    let decoded = call.decoded.take();
    let acknowledged = async move {
        for appends in local {
            set_outcomes(&mut outcomes, appends.await);
        }
        for reply in remote {
            set_outcomes(&mut outcomes, reply.await);
        }
        if outcomes.iter().any(needs_log_start) {
            Box::pin(add_log_start_offsets(&call, &request, &mut outcomes)).await;
        }
        drop(waiting);
        finish(&call, &request, &mut outcomes)
    };
    let acknowledged = Box::pin(acknowledged);
    if decoded.is_some() {
        // In the queue it would hold that memory until the client reads.
        return Ok(HandlerResult::Ready(acknowledged.await));
    }
    Ok(HandlerResult::Appended(acknowledged))
}

/// Sorts the appends by their owners, once none of their partitions is moving.
async fn route(shard: &Shard, appends: &mut [Append]) {
    let is_appended = |moving| appends.iter().any(|append| append.id == moving);
    shard.moves.wait_for(is_appended).await;
    for append in appends.iter_mut() {
        append.owner = shard.owner_of(append.id);
    }
    // The batches of a partition keep their order in the request. A stable sort would allocate.
    appends.sort_unstable_by_key(|append| (append.owner, append.position));
}

/// Takes the leading appends that have one owner, up to `APPENDS_PER_YIELD`. Returns them with their owner.
fn take_piece(appends: &mut VecDeque<Append>) -> (usize, Vec<Append>) {
    let owner = appends[0].owner;
    let of_owner = appends.iter().take_while(|append| append.owner == owner);
    let length = of_owner.take(APPENDS_PER_YIELD).count();
    // The last piece reuses the allocation, unless that is too large to hold until the acknowledgement.
    if length == appends.len() && appends.capacity() <= APPENDS_PER_YIELD {
        return (owner, std::mem::take(appends).into());
    }
    (owner, appends.drain(..length).collect())
}

fn set_outcomes(outcomes: &mut [ProduceOutcome], appends: Vec<Append>) {
    for append in appends {
        outcomes[append.position] = append.outcome();
    }
}

fn needs_log_start(outcome: &ProduceOutcome) -> bool {
    ERRORS_WITH_LOG_START.contains(&outcome.error_code)
}

/// Looks up the log start offsets of the partitions that have rejected a batch, in one hop to each owner.
async fn add_log_start_offsets(
    call: &Call,
    request: &ProduceRequest,
    outcomes: &mut [ProduceOutcome],
) {
    let shard = &call.connection.shard;
    let (mut rejected, mut queries) = (Vec::new(), Vec::new());
    for (partition, outcome) in request.partitions.iter().zip(outcomes) {
        if needs_log_start(outcome)
            && let Ok(topic) = shard.image().resolve(request.topic_of(partition))
        {
            rejected.push(outcome);
            queries.push((PartitionId::new(topic.id, partition.index), ()));
        }
    }
    let log_start = |owner: Rc<Shard>, id, ()| async move {
        let partition = owner.partition(id).await;
        partition.map_or(-1, |partition| partition.log().earliest_offset())
    };
    let offsets = query_owners(shard, queries, log_start).await;
    for (outcome, offset) in rejected.into_iter().zip(offsets) {
        outcome.log_start_offset = offset;
    }
}

/// Authorizes the transactional id. The batch headers, not the request's field, decide whether the produce is
/// transactional (CVE-2018-17196).
fn authorize_transaction(call: &Call, request: &ProduceRequest) -> Result<(), ErrorCode> {
    let mut batches = request
        .partitions
        .iter()
        .filter_map(|partition| request.records_slice(partition));
    let is_transactional =
        |batch| BatchHeader::parse(batch).is_ok_and(|header| header.is_transactional());
    if !call.authorizer().is_enforced() || !batches.any(is_transactional) {
        return Ok(());
    }
    let id = request.transactional_id.as_deref();
    call.authorizer().authorize_transactional_id(
        Write,
        id.ok_or(ErrorCode::TransactionalIdAuthorizationFailed)?,
    )
}

/// Validates the batches and opens their partitions. Returns those to append, and an outcome for every partition of
/// the request: its error, or a placeholder until the owning shard returns the result.
async fn validate_all(
    call: &Call,
    request: &ProduceRequest,
    pieces: &mut Pieces<'_>,
) -> (Vec<Append>, Outcomes) {
    let mut appends = Vec::with_capacity(request.partitions.len());
    let mut outcomes = Outcomes::with_capacity(request.partitions.len());
    let mut record_errors_left = RECORD_ERRORS_MAX;
    for span in &request.topics {
        if span.partitions().is_empty() {
            continue;
        }
        let image = call.connection.shard.image();
        let topic = TopicRules::resolve(call, &image, &span.topic);
        for position in span.partitions() {
            pieces.spend(1).await;
            let validated = match &topic {
                Ok(topic) => validate_partition(call, request, topic, position).await,
                Err(error) => Err(BatchRejection::Code(*error)),
            };
            let mut outcome = match validated {
                Ok(append) => {
                    call.connection.traffic.add(append.traffic());
                    appends.push(append);
                    ProduceOutcome::failed(ErrorCode::UnknownServerError, None)
                }
                Err(rejection) => rejection.outcome(),
            };
            if outcome.record_errors.len() > record_errors_left {
                outcome.record_errors = Vec::new();
            }
            record_errors_left -= outcome.record_errors.len();
            outcomes.push(outcome);
        }
    }
    (appends, outcomes)
}

/// What applies to all batches of a request for one topic.
struct TopicRules<'a> {
    image: &'a TopicImage,
    config: Rc<TopicConfig>,
    batch_rules: ProduceRules,
}

impl<'a> TopicRules<'a> {
    /// Resolves and authorizes a topic of the request.
    fn resolve(call: &Call, image: &'a ClusterImage, named: &TopicRef) -> Result<Self, ErrorCode> {
        let connection = &call.connection;
        let authorized = &connection.authorized_topics;
        let topic = call
            .authorizer()
            .resolve_topic(authorized, image, named, Write)?;
        if topic.internal && call.header.client_id.as_deref() != Some(ADMIN_CLIENT_ID) {
            return Err(ErrorCode::InvalidTopicException);
        }
        let config = connection.shard.topic_config(image, topic);
        let batch_rules = ProduceRules {
            now_ms: clock::now_ms(),
            produce_version: call.header.api_version,
            trusts_compressed_batches: trusts_compressed_batches(topic, &config),
            ..produce_rules(&config, &connection.shard.settings)
        };
        Ok(Self {
            image: topic,
            config,
            batch_rules,
        })
    }
}

/// Validates the batch at `position` in the request, and opens its partition.
async fn validate_partition(
    call: &Call,
    request: &ProduceRequest,
    topic: &TopicRules<'_>,
    position: usize,
) -> Result<Append, BatchRejection> {
    let (shard, config) = (&call.connection.shard, &topic.config);
    let partition = &request.partitions[position];
    let records = request.records(partition).unwrap_or_default();
    let Some(partition_state) = topic.image.partition(partition.index) else {
        return Err(ErrorCode::UnknownTopicOrPartition.into());
    };
    if !matches!(request.acks, ACKS_NONE | ACKS_LEADER | ACKS_ALL) {
        return Err(ErrorCode::InvalidRequiredAcks.into());
    }
    // The owner checks the rest of the replica's state.
    if partition_state.leader != shard.settings.node_id {
        ReplicaState::Follower.check(Access::Produce)?;
    }
    let min_isr = config.min_insync_replicas as usize;
    if request.acks == ACKS_ALL && !has_min_isr(partition_state, min_isr) {
        return Err(ErrorCode::NotEnoughReplicas.into());
    }
    let (records, batch) =
        batch_validation::validate(shard, records, topic.batch_rules.clone(), config).await?;
    if records.len() > config.segment_bytes as usize {
        return Err(ErrorCode::RecordListTooLarge.into());
    }
    let id = PartitionId::new(topic.image.id, partition.index);
    shard.ensure_open(id).await?;
    Ok(Append {
        position,
        id,
        owner: shard.index,
        records,
        batch,
        admission: Admission::Unchecked,
        result: Err(ErrorCode::UnknownServerError),
        appended: None,
    })
}

/// Verifies that transactional batches may be appended to their partitions, and sets the error of those that may
/// not. Non-transactional batches pass unchanged.
async fn admit_transactions(
    call: &Call,
    request: &ProduceRequest,
    appends: Vec<Append>,
    outcomes: &mut [ProduceOutcome],
) -> Vec<Append> {
    let is_transactional = |append: &Append| append.batch.header.is_transactional();
    if !appends.iter().any(is_transactional) {
        return appends; // the common case, which moves nothing
    }
    let (transactional, mut admitted): (Vec<_>, Vec<_>) =
        appends.into_iter().partition(is_transactional);
    let partitions = transactional.iter().map(|append| TransactionalWrite {
        id: append.id,
        topic: topic_name(call, append.id),
        producer: producer_of(append),
    });
    let admissions = match &request.transactional_id {
        Some(id) => {
            let client = ClientCapability::of_produce(call.header.api_version);
            let shard = &call.connection.shard;
            verification::verify_writes(shard, id, partitions.collect(), client).await
        }
        None => vec![Err(ErrorCode::TransactionalIdAuthorizationFailed); transactional.len()],
    };
    for (append, admission) in transactional.into_iter().zip(admissions) {
        match admission {
            Ok(admission) => admitted.push(Append {
                admission,
                ..append
            }),
            Err(error) => outcomes[append.position] = unverified(error),
        }
    }
    admitted
}

/// The outcome of a batch whose transaction could not be verified. The error code alone would mislead.
fn unverified(error: ErrorCode) -> ProduceOutcome {
    let message = if error == ErrorCode::InvalidTxnState {
        Some("Partition was not added to the transaction")
    } else if error == ErrorCode::NotEnoughReplicas {
        Some("Unable to verify the partition has been added to the transaction.")
    } else {
        None
    };
    ProduceOutcome::failed(error, message.map(str::to_owned))
}

fn producer_of(append: &Append) -> ProducerIdentity {
    ProducerIdentity {
        id: append.batch.header.producer_id,
        epoch: append.batch.header.producer_epoch,
    }
}

fn topic_name(call: &Call, PartitionId { topic_id, .. }: PartitionId) -> Rc<str> {
    let image = call.connection.shard.image();
    let topic = image.topic_by_id(topic_id);
    topic.map_or_else(|| "".into(), |topic| topic.name.as_ref().into())
}

/// What the response waits for. Whatever `acks` is, the records must be durable on this broker first.
fn until(request: &ProduceRequest) -> Until {
    match request.acks {
        ACKS_ALL => {
            let timeout = u64::try_from(request.timeout_ms).unwrap_or(0);
            Until::Committed(Duration::from_millis(timeout))
        }
        _ => Until::Durable,
    }
}

/// Runs on the owning shard. Appends in call order, immediately unless the journal is full. The future completes
/// when all appended batches have reached `until`.
fn append_all(shard: &Rc<Shard>, mut appends: Vec<Append>, until: Until) -> Appends {
    let journal_bytes = |append: &Append| append_bytes(append.records.len() as u64);
    append_order::enter(
        shard,
        appends.iter().map(journal_bytes).sum(),
        move |shard| {
            let now_ms = clock::now_ms();
            let mut pending = PendingAppends::with_capacity(appends.len());
            for append in &mut appends {
                append.result = pending.add(append.run(shard, now_ms));
                append.appended = append.result.ok();
            }
            // Only now: dropping a batch is an atomic operation, which would wait for its copy into the tail.
            for append in &mut appends {
                append.records = Bytes::new();
            }
            pending.wait_for_all(appends, |append| &mut append.result, until)
        },
    )
}

impl Append {
    fn traffic(&self) -> Traffic {
        Traffic::of_batch(self.batch.header.records_count, self.records.len())
    }

    fn run(&self, shard: &Shard, now_ms: i64) -> Result<(Rc<Partition>, Appended), ErrorCode> {
        let partition = shard.open_replica_for(self.id, Access::Produce)?;
        let producer = producer_of(self);
        partition.check_admission(producer.id, producer.epoch, self.admission)?;
        let is_added = matches!(self.admission, Admission::Added);
        let is_first = is_added && partition.log().producer(producer.id).is_none();
        if is_first && self.batch.header.base_sequence != 0 {
            // The state of an older client may have expired, but this producer has never written here.
            return Err(ErrorCode::OutOfOrderSequenceNumber);
        }
        let appended = partition.append(&self.records, &self.batch, now_ms)?;
        (shard.load).count_appended(self.id, &partition, self.traffic());
        let records = self.batch.header.records_count.unsigned_abs().into();
        let bytes = self.records.len() as u64;
        shard.meters.borrow_mut().count(
            self.id.topic_id,
            &[
                (TopicCounter::Produces, 1),
                (TopicCounter::MessagesIn, records),
                (TopicCounter::BytesIn, bytes),
            ],
        );
        Ok((partition, appended))
    }

    fn outcome(&self) -> ProduceOutcome {
        let error_code = self.result.err().unwrap_or(ErrorCode::None);
        let Some(at) = self.appended else {
            return ProduceOutcome::failed(error_code, None);
        };
        ProduceOutcome {
            error_code,
            ..ProduceOutcome::appended(at.base_offset, at.log_append_time_ms, at.log_start_offset)
        }
    }
}

/// Why a batch was rejected before it was sent to the owning shard.
#[derive(Debug)]
pub(crate) enum BatchRejection {
    Code(ErrorCode),
    Batch(BatchError),
    /// An empty message set, which Kafka acknowledges without an offset.
    NoMessages,
}

impl From<ErrorCode> for BatchRejection {
    fn from(code: ErrorCode) -> Self {
        Self::Code(code)
    }
}

impl From<BatchError> for BatchRejection {
    fn from(error: BatchError) -> Self {
        Self::Batch(error)
    }
}

impl BatchRejection {
    fn outcome(&self) -> ProduceOutcome {
        match self {
            Self::Code(code) => ProduceOutcome::failed(*code, None),
            Self::Batch(error) => ProduceOutcome::rejected(error),
            Self::NoMessages => ProduceOutcome::appended(-1, -1, -1),
        }
    }
}

fn finish(call: &Call, request: &ProduceRequest, outcomes: &mut [ProduceOutcome]) -> Outcome {
    let shard = &call.connection.shard;
    let listener = call.describe_context().listener;
    let mut hints = Vec::new();
    for (partition, outcome) in request
        .partitions
        .iter()
        .zip(&mut *outcomes)
        .filter(|(_, outcome)| outcome.error_code != ErrorCode::None)
    {
        let topic = shard
            .image()
            .resolve(request.topic_of(partition))
            .map(|topic| topic.id);
        shard
            .meters
            .borrow_mut()
            .failed(call.key, topic.ok(), outcome.error_code);
        if let Ok(topic) = topic {
            let id = PartitionId::new(topic, partition.index);
            outcome.current_leader = leader_hint(&shard.image(), id, outcome.error_code);
            hints.extend(outcome.current_leader);
        }
    }
    if request.acks == ACKS_NONE {
        let failed = outcomes
            .iter()
            .any(|outcome| outcome.error_code != ErrorCode::None);
        return if failed {
            Outcome::Close(CloseReason::AcksZeroProduceFailed)
        } else {
            Outcome::NoResponse
        };
    }
    let version = call.header.api_version;
    let leaders = node_endpoints(&shard.image(), listener, &hints);
    let expected_bytes = outcomes.len() * PARTITION_RESPONSE_BYTES;
    Outcome::Respond(Response::sized(
        call.key,
        &call.header,
        expected_bytes,
        |writer| {
            request.write_response(writer, version, outcomes, &leaders, call.throttle_time_ms());
        },
    ))
}
