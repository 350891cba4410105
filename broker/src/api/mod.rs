//! Request dispatch: decodes the header of a frame and calls the handler of its API. Shell.
//!
//! This is the second step of the produce and fetch paths. Most APIs have a file of their own; admin requests that
//! only go to the controller share `common::forwarding`. As in Kafka, a malformed header or body closes the connection,
//! but an unsupported `ApiVersions` version gets a response.

pub(crate) mod acls;
pub(crate) mod add_offsets_to_txn;
pub(crate) mod add_partitions_to_txn;
mod alter_configs;
pub(crate) mod api_versions;
pub(crate) mod common;
pub(crate) mod consumer_group_describe;
pub(crate) mod consumer_group_heartbeat;
pub(crate) mod controller;
pub(crate) mod delegation_tokens;
pub(crate) mod delete_groups;
pub(crate) mod delete_records;
pub(crate) mod describe;
pub(crate) mod describe_groups;
pub(crate) mod describe_producers;
pub(crate) mod describe_share_group_offsets;
pub(crate) mod describe_transactions;
pub(crate) mod end_txn;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub(crate) mod heartbeat;
pub(crate) mod incremental_alter_configs;
pub(crate) mod init_producer_id;
pub(crate) mod join_group;
pub(crate) mod leave_group;
pub(crate) mod list_config_resources;
pub(crate) mod list_groups;
pub(crate) mod list_offsets;
pub(crate) mod list_transactions;
pub(crate) mod log_dirs;
pub(crate) mod metadata;
pub(crate) mod offset_commit;
pub(crate) mod offset_delete;
pub(crate) mod offset_fetch;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod produce;
pub(crate) mod sasl;
mod share_fetch;
mod share_group;
mod share_group_offsets;
mod share_group_state;
mod streams_group;
pub(crate) mod sync_group;
mod table;
pub(crate) mod telemetry;
mod topics;
pub(crate) mod txn_offset_commit;
pub(crate) mod write_txn_markers;

use std::borrow::Cow;
use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;

use ::metadata::describe_topics::DescribeContext;
use bytes::Bytes;
use host::logging::names::api_name;
use protocol::api_key::ApiKey;
use protocol::codec::{DecodeError, Reader, Request};
use protocol::frame::RequestHeader;
use security::principal::Caller;

use crate::api::common::authorization::RequestAuthorizer;
use crate::api::common::error_codes::ErrorCodes;
use crate::metrics::meters::truncate_name;
use crate::net::broker_memory::Decoded;
use crate::net::client_limits::Refusal;
use crate::net::client_quotas::Rates;
use crate::net::connection::Connection;
use crate::net::frames::Frame;
use crate::net::identification::{self, Identity};
use crate::net::memory_limits;
use crate::net::request_class::RequestClass;
use crate::net::response::Response;
use crate::shard::request_memory::Charge;
use crate::shard::semaphore::Semaphore;

/// What a request is expected to take when it is decoded and served, as a multiple of its bytes: one of another node, a
/// small one of a client, and a large one, which may consist of partition numbers.
const NODE_DECODED_FACTOR: usize = 4;
const SMALL_DECODED_FACTOR: usize = 16;
const LARGE_DECODED_FACTOR: usize = 64;
const LARGE_REQUEST_BYTES: usize = 32 << 10;
/// A request of this size may have a large response, whatever its API.
const LARGE_RESPONSE_FROM_BYTES: usize = 256 << 10;
/// The admin APIs whose responses are bounded by a `ResponseSize`, which may wait.
const DESCRIBING_APIS: [ApiKey; 10] = [
    ApiKey::ListGroups,
    ApiKey::ListTransactions,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeGroups,
    ApiKey::ConsumerGroupDescribe,
    ApiKey::ShareGroupDescribe,
    ApiKey::StreamsGroupDescribe,
    ApiKey::DescribeShareGroupOffsets,
    ApiKey::DescribeTransactions,
    ApiKey::DescribeProducers,
];
/// The other admin APIs in which a short request can list everything of a kind.
const LISTING_APIS: [ApiKey; 8] = [
    ApiKey::DescribeAcls,
    ApiKey::DescribeLogDirs,
    ApiKey::DescribeDelegationToken,
    ApiKey::ListPartitionReassignments,
    ApiKey::DescribeClientQuotas,
    ApiKey::DescribeUserScramCredentials,
    ApiKey::ListConfigResources,
    ApiKey::DescribeTopicPartitions,
];

/// What a request that waits holds apart from its entries: its header, its tasks and its places in queues.
const WAITING_REQUEST_BYTES: usize = 2 << 10;

/// The approximate encoded size of one entry of a large request.
const ENTRY_BYTES: usize = 32;

/// A request whose handler has been called.
pub(crate) enum Handling {
    Done(HandlerResult),
    /// The connection's next request waits for it.
    Running(Pin<Box<dyn Future<Output = Result<HandlerResult, CloseReason>>>>),
}

/// The result of a handler: either ready, or completed later while the connection reads further requests.
pub(crate) enum HandlerResult {
    Ready(Outcome),
    /// A write: a `Produce` or an `OffsetCommit` that later ones cannot overtake. It becomes durable while they are appended.
    Appended(Pin<Box<dyn Future<Output = Outcome>>>),
    Pending {
        outcome: Pin<Box<dyn Future<Output = Outcome>>>,
        /// The memory that it holds in addition to the request memory that it was charged for.
        held_bytes: usize,
    },
}

impl HandlerResult {
    /// The memory that it holds until it is sent.
    pub(crate) fn held_bytes(&self) -> usize {
        match self {
            Self::Ready(Outcome::Respond(response)) => response.held_bytes(),
            Self::Ready(Outcome::NoResponse | Outcome::Close(_)) | Self::Appended(_) => 0,
            Self::Pending { held_bytes, .. } => *held_bytes,
        }
    }

    /// Charges a request that waits to `pool`, until its response is ready. Returns false if the pool is full. Writes
    /// charge themselves.
    #[inline]
    pub(crate) fn charge_if_pending(&mut self, pool: &Semaphore) -> bool {
        let Self::Pending {
            outcome,
            held_bytes,
        } = self
        else {
            return true;
        };
        let bytes = WAITING_REQUEST_BYTES + size_of_val(&**outcome) + *held_bytes;
        let Some(permit) = pool.try_acquire(bytes) else {
            return false;
        };
        let uncharged = std::mem::replace(outcome, Box::pin(std::future::pending()));
        *outcome = Box::pin(async move {
            let _permit = permit;
            uncharged.await
        });
        true
    }

    /// Whether this is a write that still waits for its acknowledgement.
    pub(crate) fn is_write(&self) -> bool {
        matches!(self, Self::Appended(_))
    }

    /// Returns the outcome if it is ready. Otherwise returns `self`, and wakes the task when it is ready.
    pub(crate) fn poll_outcome(mut self, context: &mut Context<'_>) -> Result<Outcome, Self> {
        if let Self::Appended(outcome) | Self::Pending { outcome, .. } = &mut self
            && let Poll::Ready(outcome) = outcome.as_mut().poll(context)
        {
            return Ok(outcome);
        }
        match self {
            Self::Ready(outcome) => Ok(outcome),
            Self::Appended(_) | Self::Pending { .. } => Err(self),
        }
    }
}

/// What the connection does when a request completes.
pub(crate) enum Outcome {
    Respond(Response),
    /// No response is sent, as for a produce with `acks=0`.
    NoResponse,
    /// The connection is closed. This is also how a failed produce with `acks=0` is reported.
    Close(CloseReason),
}

/// Why the broker closes a connection instead of sending a response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CloseReason {
    #[error("{} v{version} is not served here", api_name(*.key))]
    NotServed { key: i16, version: i16 },
    #[error(
        "{key} v{version} is too old: client_id={client_id:?} needs {key} v{needed} or later; upgrade the client, or raise the Kafka version in its configuration",
        needed = key.versions().min
    )]
    Outdated {
        key: ApiKey,
        version: i16,
        client_id: Box<str>,
    },
    #[error("cannot read the {what}: {error}")]
    Malformed {
        what: &'static str,
        error: DecodeError,
    },
    #[error("{what} has an element of unknown kind")]
    UnknownKind { what: &'static str },
    #[error(
        "the entries of the {key} request take more memory than a request may, {bytes_max} bytes; list fewer in each request, or raise millrace.request.memory.bytes"
    )]
    RequestTooLarge { key: ApiKey, bytes_max: usize },
    #[error(
        "the {key} response takes more memory than a response may, {bytes_max} bytes; list fewer entries in each request, or raise millrace.request.memory.bytes"
    )]
    ResponseTooLarge { key: ApiKey, bytes_max: usize },
    #[error("the controller is not available")]
    NoController,
    #[error("a fetch was still reading")]
    FetchAbandoned,
    #[error("a produce with acks=0 failed")]
    AcksZeroProduceFailed,
    #[error(transparent)]
    ConnectionLimit(#[from] Refusal),
}

/// A request that is being handled, with its connection and principal.
pub(crate) struct Call {
    pub(crate) connection: Rc<Connection>,
    /// The connection's client, or the original client of a request that a broker has forwarded.
    pub(crate) caller: Rc<Caller>,
    /// It came from a broker, in an `Envelope`.
    is_forwarded: bool,
    pub(crate) key: ApiKey,
    pub(crate) header: RequestHeader,
    pub(crate) body: Bytes,
    /// The request memory, released when the response is built.
    memory: Option<Charge>,
    /// The memory reserved for the decoded request, in addition to its encoded bytes.
    decoded: Option<Decoded>,
    rates: Option<Rc<Rates>>,
    /// For how long this request has muted its connection.
    throttle: Cell<Duration>,
}

impl Call {
    /// Builds the call for a request that is embedded in this one (an `Envelope`).
    fn embedded(&self, caller: Caller, key: ApiKey, header: RequestHeader, body: Bytes) -> Self {
        Self {
            connection: Rc::clone(&self.connection),
            key,
            header,
            body,
            memory: None,
            decoded: None,
            caller: Rc::new(caller),
            is_forwarded: true,
            rates: None,
            throttle: Cell::default(),
        }
    }

    /// The APIs enabled on this connection's listener: the broker's or the controller's.
    pub(crate) fn served(&self) -> &'static [ApiKey] {
        served_to(&self.connection)
    }

    pub(crate) fn client_id(&self) -> &str {
        self.header.client_id.as_deref().unwrap_or_default()
    }

    pub(crate) fn authorizer(&self) -> RequestAuthorizer<'_> {
        RequestAuthorizer {
            shard: &self.connection.shard,
            caller: &self.caller,
            key: self.key,
            is_controller_listener: self.connection.is_controller_listener(),
        }
    }

    fn request_bytes_max(&self) -> usize {
        let shard = &self.connection.shard;
        shard.clients.limits.request_max(&shard.image.borrow())
    }

    /// A reader that refuses a request that could never be served, if each entry takes `entry_bytes`.
    fn reader(&self, body: Bytes, entry_bytes: usize) -> Reader {
        Reader::with_memory(body, self.request_bytes_max()).with_entry_bytes(entry_bytes)
    }

    /// Waits for the memory to decode and serve a request of `body_bytes`, and for room for a large response.
    async fn reserve(&mut self, class: RequestClass, body_bytes: usize) {
        let shard = &self.connection.shard;
        let budget = &shard.clients.request_memory(class).decoded;
        if class != RequestClass::Client {
            self.decoded = Some(Decoded::of_shard(budget, body_bytes * NODE_DECODED_FACTOR).await);
            return;
        }
        let is_large = body_bytes >= LARGE_REQUEST_BYTES;
        let factor = if is_large {
            LARGE_DECODED_FACTOR
        } else {
            SMALL_DECODED_FACTOR
        };
        let describes =
            DESCRIBING_APIS.contains(&self.key) || (is_large && self.key == ApiKey::OffsetFetch);
        let may_be_large =
            body_bytes >= LARGE_RESPONSE_FROM_BYTES || LISTING_APIS.contains(&self.key);
        loop {
            let decoded = if describes {
                Decoded::for_description(shard, body_bytes * factor).await
            } else {
                Decoded::acquire(shard, budget, body_bytes * factor).await
            };
            if !may_be_large || !shard.clients.queued_responses.is_full() {
                self.decoded = Some(decoded);
                return;
            }
            drop(decoded);
            shard.clients.queued_responses.room().await;
        }
    }

    /// Decodes the body as a generated message.
    pub(crate) fn request<R: Request>(&self) -> Result<R, CloseReason> {
        let mut reader = self.reader(self.body.clone(), memory_limits::ENTRY_BYTES);
        R::decode(&mut reader, self.header.api_version).map_err(|error| self.malformed(error))
    }

    /// Fails if the body cannot be decoded; for APIs that ignore its content.
    pub(crate) fn check<R: Request>(&self) -> Result<(), CloseReason> {
        self.request::<R>().map(drop)
    }

    /// Drops the body and releases its request memory. Handlers call this before a long wait.
    pub(crate) fn release_body(&mut self) {
        self.body = Bytes::new();
        self.memory = None;
        self.decoded = None;
    }

    /// Releases the body, and estimates the size of the decoded request as `factor` times that of the body.
    fn release_body_and_estimate(&mut self, factor: usize) -> usize {
        let held = self.body.len() * factor;
        self.release_body();
        held
    }

    pub(crate) fn malformed(&self, error: DecodeError) -> CloseReason {
        if error == DecodeError::TooMuchMemory {
            let (key, bytes_max) = (self.key, self.request_bytes_max());
            return CloseReason::RequestTooLarge { key, bytes_max };
        }
        CloseReason::Malformed {
            what: self.key.name(),
            error,
        }
    }

    /// The inputs, other than the metadata image, for describing the cluster, topics and configs.
    pub(crate) fn describe_context(&self) -> DescribeContext<'_> {
        let shard = &self.connection.shard;
        DescribeContext {
            listener: &shard.settings.listeners[self.connection.listener]
                .endpoint
                .name,
            node_id: shard.settings.node_id,
            catalog: &shard.catalog,
        }
    }

    fn count_errors(&self, response: &impl ErrorCodes) {
        response.visit_error_codes(&mut |code| self.count_error(code));
    }

    /// Counts an error code of the response, unless it means no error.
    fn count_error(&self, code: i16) {
        if code != 0 {
            let meters = &self.connection.shard.meters;
            meters.borrow_mut().count_error(self.key, code);
        }
    }

    /// Builds the response from `body`, and sets its throttle time if the client is throttled.
    pub(crate) fn respond<M: ErrorCodes>(&self, body: &M) -> Outcome {
        self.count_errors(body);
        let mut body = Cow::Borrowed(body);
        if let throttle @ 1.. = self.throttle_time_ms()
            && let Some(throttle_field) = body.to_mut().throttle_time_ms()
        {
            *throttle_field = throttle;
        }
        Outcome::Respond(Response::of(self.key, &self.header, &*body))
    }
}

/// Whether a request may start while the records of earlier writes are not durable yet. Other requests
/// must see those records, as on Kafka, which handles the requests of a connection one at a time. A `Fetch` reads
/// only after all earlier requests have completed, because the connection's writer polls the responses in order.
///
/// Produces and offset commits go to different logs, so each overlaps only its own kind.
pub(crate) fn overlaps_writes(connection: &Connection, frame: &Frame) -> bool {
    let key = frame.bytes.first_chunk().copied().map(i16::from_be_bytes);
    let write = if connection.is_committing() {
        ApiKey::OffsetCommit
    } else {
        ApiKey::Produce
    };
    key == Some(write.code()) || key == Some(ApiKey::Fetch.code())
}

/// Handles one request. It is done when the connection's next request may be processed: for `Produce` when the
/// records are appended, for `Fetch`, `OffsetCommit`, `JoinGroup` and `SyncGroup` immediately, and for the others when the response
/// is ready.
///
/// # Errors
/// The connection must be closed.
pub(crate) fn handle(connection: &Rc<Connection>, frame: Frame) -> Result<Handling, CloseReason> {
    if !connection.classifier.is_identified()
        && let Some(identity) = identification::identify(connection, &frame)
    {
        return Ok(report_and_handle(Rc::clone(connection), identity, frame));
    }
    let frame_bytes = frame.bytes.len();
    let mut reader = Reader::new(frame.bytes);
    let header = RequestHeader::decode(&mut reader).map_err(malformed_header)?;
    connection.set_client_id(&header);
    let key = served(&header, connection)?;
    connection.set_current_request(key, &header);
    let body = reader.into_rest();
    let mut call = Call {
        connection: Rc::clone(connection),
        key,
        header,
        body,
        memory: Some(frame.memory),
        decoded: None,
        caller: connection.caller(),
        is_forwarded: false,
        rates: None,
        throttle: Cell::default(),
    };
    if !matches!(key, ApiKey::Produce | ApiKey::Fetch) || connection.is_controller_listener() {
        return Ok(Handling::Running(Box::pin(reserve_and_handle(
            call,
            frame.class,
            frame_bytes,
        ))));
    }
    // These two authorize themselves, and reserve memory in the rare cases that need it.
    call.record_request(frame_bytes);
    if key == ApiKey::Produce {
        produce::handle(call)
    } else {
        fetch::handle(call).map(Handling::Done)
    }
}

/// Handles the request that has identified its connection, once the connection limits allow it.
#[cold]
fn report_and_handle(connection: Rc<Connection>, identity: Identity, frame: Frame) -> Handling {
    Handling::Running(Box::pin(async move {
        let frame = identification::report(&connection, identity, frame).await?;
        match handle(&connection, frame)? {
            Handling::Done(result) => Ok(result),
            Handling::Running(result) => result.await,
        }
    }))
}

async fn reserve_and_handle(
    mut call: Call,
    class: RequestClass,
    frame_bytes: usize,
) -> Result<HandlerResult, CloseReason> {
    if call.key != ApiKey::Fetch {
        call.reserve(class, call.body.len()).await;
        let mut pieces = call.connection.shard.long_work.pieces();
        pieces.spend(call.body.len() / ENTRY_BYTES).await;
    }
    if call.connection.is_controller_listener() {
        return controller::handle(call).await;
    }
    call.record_request(frame_bytes);
    table::handle(call).await
}

fn served_to(connection: &Connection) -> &'static [ApiKey] {
    if connection.is_controller_listener() {
        controller::SERVED
    } else {
        table::SERVED
    }
}

fn malformed_header(error: DecodeError) -> CloseReason {
    CloseReason::Malformed {
        what: "request header",
        error,
    }
}

fn served(header: &RequestHeader, connection: &Connection) -> Result<ApiKey, CloseReason> {
    let not_served = CloseReason::NotServed {
        key: header.api_key,
        version: header.api_version,
    };
    let served = served_to(connection);
    let Some(key) = ApiKey::from_code(header.api_key).filter(|key| served.contains(key)) else {
        return Err(not_served);
    };
    let known = key.versions().contains(header.api_version) || key == ApiKey::ApiVersions;
    if known {
        return Ok(key);
    }
    if !(0..key.versions().min).contains(&header.api_version) {
        return Err(not_served);
    }
    let mut meters = connection.shard.meters.borrow_mut();
    *meters.outdated_requests.entry(key).or_default() += 1;
    let client_id = header.client_id.as_deref().unwrap_or_default();
    Err(CloseReason::Outdated {
        key,
        version: header.api_version,
        client_id: truncate_name(client_id).into(),
    })
}
