//! `Fetch` (1), versions 4-18: returns batches from the requested offsets to consumers and followers. Shell.
//!
//! This is the third step of the fetch path. A fetch belongs to a `session`, which knows which of its `partitions` have
//! changed. Only those are `read`, in one hop to each of their owners. Every read leaves one of the owner's `watches`,
//! which lasts beyond the fetch. A fetch that has less than `min_bytes` is `delayed` until owners `push` changes to the
//! session's `inbox`, or `max_wait_ms` passes. The `remote` tier and the disk are read last, within the `budget` of the
//! `response`. A follower that pipelines its fetches also gets records beyond those that are still `unwritten`.

mod budget;
pub(crate) mod changed_topics;
mod delayed;
mod found;
mod inbox;
mod partitions;
pub(crate) mod push;
mod read;
mod records;
mod remote;
mod response;
pub(crate) mod session;
mod unwritten;
pub(crate) mod watches;

use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_lite::future;
use host::logging::line_limit::LineLimit;
use host::memory::{self, Pressure};
use metadata::acls::Operation;
use protocol::error_code::ErrorCode;
use protocol::fetch::{DEBUGGING_REPLICA_ID, FetchRequest, LOG_END_REPLICA_ID};
use runtime::clock;
use runtime::tasks::{self, Elapsed};

use self::delayed::{DelayedFetch, Limits, Pipelining};
use self::found::Found;
use self::partitions::PartitionKey;
use self::read::FetchParams;
use self::session::Session;
use crate::api::{Call, CloseReason, HandlerResult, Outcome};
use crate::metrics::timing::RequestInfo;
use crate::net::broker_memory::Decoded;
use crate::net::memory_limits::FETCH_ENTRY_BYTES;
use crate::partition::{Access, Isolation};
use crate::replication::FETCHES_IN_FLIGHT_MAX;
use crate::replication::leader::Follower;
use crate::shard::Shard;
use crate::shard::fetch_sessions::{PartitionFetch, SessionRequest, is_incremental};
use crate::shard::request_memory::Charge;

const TOPIC_IDS_FROM_VERSION: i16 = 13;
/// From this version on a consumer may fetch from a follower (KIP-392).
const FOLLOWERS_FROM_VERSION: i16 = 11;
/// The memory that a queued fetch holds for each partition that it lists.
const PARTITION_BYTES: usize = 192;
/// A fetch of more partitions stays charged to the request memory while it waits for the memory to read them.
const PARTITIONS_MANY: usize = 4096;
/// The longest delay of an empty response to a fetch that cannot watch its partitions.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a fetch may go on reading after its connection has ended. A client that has only stopped sending still
/// expects the response.
const END_TIMEOUT: Duration = Duration::from_secs(2);
/// The length of a frame has 31 bits, and the other fields need some of it.
const RECORDS_BYTES_MAX: usize = 7 << 28;
/// The limit of a consumer's response while the broker is short of memory.
const RECORDS_BYTES_UNDER_PRESSURE: usize = 1 << 20;

static UNCACHED_FETCHES: LineLimit = LineLimit::per_period(1, 60);

/// A fetch request that has its session.
struct Fetch {
    session: Rc<Session>,
    /// `0` if the client does not know of the session.
    session_id: i32,
    is_incremental: bool,
    listed: Vec<(PartitionKey, PartitionFetch)>,
    forgotten: Vec<PartitionKey>,
    params: FetchParams,
    is_follower: bool,
    /// `None` while the client is over its quota.
    limits: Option<Limits>,
    pipelining: Option<Pipelining>,
    /// The response if any partition can be read.
    failure: Option<(ErrorCode, Box<FetchRequest>)>,
}

/// Starts the fetch. The response completes when `min_bytes` are available or `max_wait_ms` has passed.
pub(crate) fn handle(mut call: Call) -> Result<HandlerResult, CloseReason> {
    let version = call.header.api_version;
    let body = std::mem::take(&mut call.body);
    let request = FetchRequest::read(call.reader(body, FETCH_ENTRY_BYTES), version);
    let request = request.map_err(|error| call.malformed(error))?;
    let shard = Rc::clone(&call.connection.shard);
    let is_follower = request.replica_id >= 0
        && call
            .authorizer()
            .authorize_cluster(Operation::ClusterAction)
            .is_ok();
    if is_follower {
        call.exempt();
        let now = clock::latest();
        shard.condition.note_fetch(request.replica_id, now);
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
        // The client creates its session after the throttle.
        let empty = response::empty(&call, ErrorCode::None, 0);
        return Ok(HandlerResult::Ready(empty));
    }
    let pipelining = is_follower.then(|| pipelining(&call, &request)).flatten();
    let listed = listed_partitions(&request);
    let (session_id, session) = match find_session(&call, &request, is_follower, &listed) {
        Ok(found) => found,
        Err(error) => return Ok(HandlerResult::Ready(response::empty(&call, error, 0))),
    };
    let (params, isolation_error) = fetch_params(&shard, &request, version);
    let fetch = Fetch {
        session,
        session_id,
        is_incremental: is_incremental(request.session_epoch),
        listed,
        forgotten: forgotten_partitions(&request),
        params,
        is_follower,
        limits: allowance.map(|allowance| limits(&shard, &request, allowance)),
        pipelining: pipelining.filter(|_| session_id != 0),
        failure: isolation_error.map(|error| (error, Box::new(request))),
    };
    Ok(fetch.start(call))
}

/// Abandons a fetch that still reads after its connection has ended.
async fn abandon(call: &Call) -> Outcome {
    call.connection.ended().await;
    tasks::sleep(END_TIMEOUT).await;
    Outcome::Close(CloseReason::FetchAbandoned)
}

impl Fetch {
    fn start(self, mut call: Call) -> HandlerResult {
        let held_bytes = (self.listed.len() + self.forgotten.len()) * PARTITION_BYTES;
        let connection = &call.connection;
        let sessions = &connection.shard.fetches.sessions;
        let may_wait = self.session_id != 0
            || self.is_follower
            || sessions
                .borrow()
                .has_connection((connection.listener, connection.peer));
        // Behind other requests it would hold the charge for as long as its client likes.
        let stays_charged =
            !may_wait && self.listed.len() > PARTITIONS_MANY && !connection.is_pipelined.get();
        let charge = call.memory.take().filter(|_| stays_charged);
        call.release_body();
        let outcome = async move {
            if !may_wait {
                return future::or(Box::pin(self.poll(&call, charge)), abandon(&call)).await;
            }
            let abandoned = async { (abandon(&call).await, false) };
            future::or(pin!(self.run(&call)), abandoned).await.0
        };
        HandlerResult::Pending {
            outcome: Box::pin(outcome),
            held_bytes,
        }
    }

    /// Serves a fetch whose session the cache has no room for. It reads once and frees the session; if it has found
    /// nothing, only its response waits.
    async fn poll(mut self, call: &Call, charge: Option<Charge>) -> Outcome {
        let shard = &call.connection.shard;
        let now = clock::monotonic();
        if UNCACHED_FETCHES.try_acquire_line(now.as_secs()) {
            tracing::warn!(
                suppressed_lines = UNCACHED_FETCHES.take_suppressed(),
                partitions = self.listed.len(),
                "no memory for a fetch session: the consumer polls, and gets new records later; raise millrace.request.memory.bytes"
            );
        }
        let mut respond_at = now;
        if let Some(limits) = self.limits.as_mut().filter(|limits| limits.bytes_min > 0) {
            respond_at = limits.deadline.min(now + POLL_INTERVAL);
            limits.bytes_min = 0;
        }
        let bytes = self.listed.len() * FETCH_ENTRY_BYTES;
        let memory = Decoded::acquire(shard, &shard.fetches.uncached, bytes).await;
        drop(charge);
        let (outcome, is_empty) = self.run(call).await;
        drop(memory);
        if is_empty {
            let (Ok(()) | Err(Elapsed)) = tasks::until(respond_at, call.connection.ended()).await;
        }
        outcome
    }

    /// Also returns whether its partitions had neither records nor errors.
    async fn run(self, call: &Call) -> (Outcome, bool) {
        let (shard, session) = (&call.connection.shard, &*self.session);
        let _lock = session.lock().await;
        session.inbox.receive_announced().await;
        let (all, count, held_bytes) = {
            let mut partitions = session.partitions.borrow_mut();
            let all = if self.is_incremental {
                partitions.update(self.listed, &self.forgotten);
                None
            } else {
                Some(partitions.replace(self.listed))
            };
            session.remove_unneeded_watches(shard, &mut partitions);
            partitions.check_invariants();
            (all, partitions.len(), partitions.held_bytes())
        };
        let mut session_id = self.session_id;
        if self.is_incremental {
            let mut sessions = shard.fetches.sessions.borrow_mut();
            session_id = match sessions.resize(session_id, held_bytes) {
                Ok(session_id) => session_id,
                Err(error) => return (response::empty(call, error, 0), false),
            };
        }
        let Some(mut limits) = self.limits else {
            return (response::empty(call, ErrorCode::None, session_id), false);
        };
        let due = session.begin_fetch(call, self.params, self.is_follower);
        if let Some((error, request)) = self.failure {
            let partitions = session.partitions.borrow();
            let is_readable = |slot| partitions.get(slot).target.is_ok();
            if partitions.all_slots().into_iter().any(is_readable) {
                return (response::fail_all_partitions(call, &request, error), false);
            }
        }
        if count == 0 {
            limits.bytes_min = 0;
        }
        let mut fetch = DelayedFetch {
            connection: &call.connection,
            session,
            params: self.params,
            limits,
            pipelining: self.pipelining,
            found: Found::default(),
        };
        fetch.collect(due).await;
        let is_empty = count > 0 && fetch.is_empty();
        (
            response::respond(call, &mut fetch, session_id, all),
            is_empty,
        )
    }
}

/// Creates, continues or closes the request's session. Returns its id, or 0 with the session of the connection.
fn find_session(
    call: &Call,
    request: &FetchRequest,
    is_follower: bool,
    listed: &[(PartitionKey, PartitionFetch)],
) -> Result<(i32, Rc<Session>), ErrorCode> {
    let connection = &call.connection;
    let request = SessionRequest {
        session_id: request.session_id,
        session_epoch: request.session_epoch,
        user: Arc::clone(call.caller.principal.text()),
        connection: (connection.listener, connection.peer),
        is_follower,
        uses_topic_ids: call.header.api_version >= TOPIC_IDS_FROM_VERSION,
        held_bytes: listed.iter().map(|(key, _)| key.held_bytes()).sum(),
    };
    let create = || Session::new(&connection.shard);
    let mut sessions = connection.shard.fetches.sessions.borrow_mut();
    if let Some(other) = sessions.other_shard_to_close(&request) {
        let (id, user) = (request.session_id, Arc::clone(&request.user));
        push::post(&connection.shard, other, move |shard| {
            shard.fetches.sessions.borrow_mut().close_for(id, &user);
        });
    }
    sessions.begin(request, clock::latest(), create)
}

/// Returns `None` unless the follower wants to pipeline its fetches, and the connection may have that many in flight.
fn pipelining(call: &Call, request: &FetchRequest) -> Option<Pipelining> {
    let connection = &call.connection;
    let requests_max = connection.shard.settings.limits.connection_requests_max as usize;
    let unwritten_bytes_max = usize::try_from(request.unwritten_bytes_max).ok()?;
    (unwritten_bytes_max > 0 && requests_max >= FETCHES_IN_FLIGHT_MAX).then(|| Pipelining {
        request_number: connection.number_follower_requests(),
        unwritten_bytes_max,
    })
}

/// `allowance` is the most that the client's quota permits.
fn limits(shard: &Shard, request: &FetchRequest, allowance: usize) -> Limits {
    let bytes = |bytes: i32| usize::try_from(bytes).unwrap_or(0).min(allowance);
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let broker_max = (shard.settings.limits.fetch_bytes_max as usize).min(RECORDS_BYTES_MAX);
    let mut bytes_max = bytes(request.max_bytes).min(broker_max);
    if request.replica_id < 0 && memory::pressure() >= Pressure::High {
        bytes_max = bytes_max.min(RECORDS_BYTES_UNDER_PRESSURE);
    }
    Limits {
        // A fetch with `max_bytes` of zero still waits for its one batch.
        bytes_min: bytes(request.min_bytes).min(bytes_max.max(1)),
        bytes_max,
        deadline: clock::monotonic() + wait,
    }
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
        None if request.replica_id == LOG_END_REPLICA_ID => Ok(Isolation::LogEnd),
        None => Isolation::from_level(request.isolation_level),
    };
    let access = match request.replica_id {
        DEBUGGING_REPLICA_ID | LOG_END_REPLICA_ID => Access::Inspect,
        ..0 if version >= FOLLOWERS_FROM_VERSION => Access::Consume,
        _ => Access::Read,
    };
    let params = FetchParams {
        isolation: isolation.unwrap_or(Isolation::ReadUncommitted),
        follower,
        access,
        broker_in_client_rack: broker_in_rack(shard, &request.rack_id),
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

fn listed_partitions(request: &FetchRequest) -> Vec<(PartitionKey, PartitionFetch)> {
    let listed = request.partitions.iter().map(|partition| {
        let topic = request.topic_of(partition).clone();
        let key = PartitionKey {
            topic,
            partition: partition.partition,
        };
        let partition_fetch = PartitionFetch {
            fetch_offset: partition.fetch_offset,
            reported_offset: partition.fetch_offset,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
            log_start_offset: partition.log_start_offset,
            bytes_max: partition.partition_max_bytes,
            is_reset: partition.is_reset,
            waits_for_write: partition.waits_for_write,
        };
        (key, partition_fetch)
    });
    listed.collect()
}

fn forgotten_partitions(request: &FetchRequest) -> Vec<PartitionKey> {
    let forgotten = request.forgotten_topics.iter().flat_map(|span| {
        let partitions = &request.forgotten_partitions[span.partitions()];
        partitions.iter().map(|&partition| PartitionKey {
            topic: span.topic.clone(),
            partition,
        })
    });
    forgotten.collect()
}
