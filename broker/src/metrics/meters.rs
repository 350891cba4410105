//! A shard's request counters, and the slow request log. Shell.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use foldhash::HashMap;
use host::logging::line_limit::LineLimit;
use host::process_metrics::ProcessMetric;
use metadata::image::PartitionImage;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use security::audit::one_line;

use crate::maintenance::compaction::CleanerStatus;
use crate::metrics::timing::{RequestInfo, RequestTimes, TOTAL, Timing};
use crate::net::connection::Connection;

/// Limits the number of tracked clients, because clients choose their own names.
pub(super) const CLIENTS_MAX: usize = 500;
const NAME_BYTES_MAX: usize = 128;

static SLOW_LINES: LineLimit = LineLimit::new(2);

/// The per-topic counters. Each variant is an index into a topic's array.
#[derive(Debug, Clone, Copy)]
pub(crate) enum TopicCounter {
    MessagesIn,
    BytesIn,
    BytesOut,
    Produces,
    FailedProduces,
    Fetches,
    FailedFetches,
}

/// Indexed by `TopicCounter`.
pub(super) type TopicCounts = [u64; 7];

/// The quota types. Each tracks a client's usage and throttle time.
#[derive(Debug, Clone, Copy)]
pub(crate) enum QuotaType {
    Produce,
    Fetch,
    Request,
}

#[derive(Debug, Default)]
pub(crate) struct Meters {
    /// Keyed by API and by whether a follower sent the request.
    pub(super) requests: HashMap<(ApiKey, bool), Box<RequestTimes>>,
    pub(super) topics: HashMap<Uuid, TopicCounts>,
    /// Totals over all topics, including deleted ones.
    pub(super) all_topics: TopicCounts,
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    /// Requests of a version below the supported range.
    pub(crate) outdated_requests: HashMap<ApiKey, u64>,
    /// Connections opened and closed, per listener.
    pub(super) connections: HashMap<usize, ConnectionCounters>,
    /// By user and client id.
    pub(super) clients: HashMap<[String; 2], Rc<Usage>>,
    /// Number of fetches sent as a follower. `replica_lags` has each replica's lag in records after
    /// its last fetch.
    pub(crate) replica_fetches: u64,
    pub(crate) cleaner: CleanerStatus,
    pub(crate) replica_lags: HashMap<PartitionId, i64>,
    pub(crate) received_from_leaders: ReplicatedBytes,
    pub(crate) sent_to_followers: ReplicatedBytes,
}

/// The bytes of record batches that replica fetches have carried in one direction.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ReplicatedBytes {
    pub(super) total: u64,
    /// The part of `total` for replicas that a reassignment is adding.
    pub(super) reassignment: u64,
}

impl ReplicatedBytes {
    /// Counts `bytes` of a partition for the replica on the broker `follower`.
    pub(crate) fn count(
        &mut self,
        assignment: Option<&PartitionImage>,
        follower: i32,
        bytes: usize,
    ) {
        self.total += bytes as u64;
        if assignment.is_some_and(|assignment| assignment.adding_replicas.contains(&follower)) {
            self.reassignment += bytes as u64;
        }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.total += other.total;
        self.reassignment += other.reassignment;
    }
}

/// The numbers of connections that a listener has opened and closed, and of its authentications.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct ConnectionCounters {
    pub(crate) opened: u64,
    pub(crate) closed: u64,
    pub(crate) authentications: u64,
    pub(crate) failed_authentications: u64,
}

/// What a client has used of one quota.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct QuotaUsage {
    pub(super) requests: f64,
    pub(super) amount: f64,
    pub(super) throttle_ms: f64,
}

impl QuotaUsage {
    pub(super) fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        self.amount += other.amount;
        self.throttle_ms += other.throttle_ms;
    }
}

/// Indexed by `QuotaType`.
pub(super) type UsageByQuota = [QuotaUsage; 3];

/// A client's usage of its quotas, shared by its connections on this shard.
#[derive(Debug, Default)]
pub(crate) struct Usage(pub(super) RefCell<UsageByQuota>);

impl Usage {
    pub(crate) fn add(&self, kind: QuotaType, amount: f64, throttle: Duration) {
        self.0.borrow_mut()[kind as usize].add(&QuotaUsage {
            requests: 1.0,
            amount,
            throttle_ms: throttle.as_secs_f64() * 1e3,
        });
    }
}

/// Adds up the counts of consecutive partitions of a topic, which is then looked up once. They are recorded when the topic
/// changes, or when this is dropped.
pub(crate) struct TopicSums<'a, const N: usize> {
    meters: &'a RefCell<Meters>,
    topic: Option<Uuid>,
    sums: [(TopicCounter, u64); N],
}

impl<'a, const N: usize> TopicSums<'a, N> {
    pub(crate) fn new(meters: &'a RefCell<Meters>, counters: [TopicCounter; N]) -> Self {
        Self {
            meters,
            topic: None,
            sums: counters.map(|counter| (counter, 0)),
        }
    }

    #[inline]
    pub(crate) fn add(&mut self, topic: Uuid, amounts: [u64; N]) {
        if self.topic != Some(topic) {
            self.record();
            self.topic = Some(topic);
        }
        for ((_, sum), amount) in self.sums.iter_mut().zip(amounts) {
            *sum += amount;
        }
    }

    fn record(&mut self) {
        if let Some(topic) = self.topic {
            self.meters.borrow_mut().count(topic, &self.sums);
            self.sums = self.sums.map(|(counter, _)| (counter, 0));
        }
    }
}

impl<const N: usize> Drop for TopicSums<'_, N> {
    fn drop(&mut self) {
        self.record();
    }
}

pub(crate) fn truncate_name(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
}

impl Meters {
    #[inline(always)]
    pub(crate) fn count(&mut self, topic: Uuid, amounts: &[(TopicCounter, u64)]) {
        let numbers = self.topics.entry(topic).or_default();
        for (counter, amount) in amounts {
            numbers[*counter as usize] += amount;
            self.all_topics[*counter as usize] += amount;
        }
    }

    pub(crate) fn count_error(&mut self, key: ApiKey, code: i16) {
        *self.errors.entry((key, code)).or_default() += 1;
    }

    /// Counts a partition error in a `Produce` or `Fetch` response.
    pub(crate) fn failed(&mut self, key: ApiKey, topic: Option<Uuid>, error: ErrorCode) {
        self.count_error(key, error.code());
        let counter = if key == ApiKey::Produce {
            TopicCounter::FailedProduces
        } else {
            TopicCounter::FailedFetches
        };
        if let Some(topic) = topic {
            self.count(topic, &[(counter, 1)]);
        }
    }

    pub(crate) fn connections_of(&mut self, listener: usize) -> &mut ConnectionCounters {
        self.connections.entry(listener).or_default()
    }

    pub(crate) fn forget_topic(&mut self, topic: Uuid) {
        self.topics.remove(&topic);
    }

    /// Returns the quota usage counters of a client. Beyond `CLIENTS_MAX` the counters are not
    /// exported.
    pub(crate) fn usage_of(&mut self, user: &str, client_id: &str) -> Rc<Usage> {
        if self.clients.len() >= CLIENTS_MAX {
            return Rc::default();
        }
        Rc::clone(
            self.clients
                .entry([user, client_id].map(|name| truncate_name(name).to_owned()))
                .or_default(),
        )
    }
}

/// Records the timing of a request whose response has been sent, and logs it if it was slow.
pub(crate) fn record_response(connection: &Connection, timing: &Timing, sending: &Range<u64>) {
    let shard = &connection.shard;
    let phases = timing.phases(sending);
    let RequestInfo {
        key,
        is_from_follower,
        in_flight,
        correlation_id,
        ..
    } = timing.request;
    if key == ApiKey::Produce {
        connection.traffic.add_produce(phases[TOTAL], in_flight);
    }
    shard
        .meters
        .borrow_mut()
        .requests
        .entry((key, is_from_follower))
        .or_default()
        .record(&phases);
    if timing.excluding_requested_wait(&phases) < shard.settings.monitoring.slow_request {
        return;
    }
    ProcessMetric::SlowRequests.add(1);
    if SLOW_LINES.try_acquire_line(Duration::from_nanos(sending.end).as_secs()) {
        let [
            queue_ms,
            local_ms,
            remote_ms,
            response_queue_ms,
            send_ms,
            total_ms,
        ] = phases.map(|nanos| Duration::from_nanos(nanos).as_millis());
        let (peer, user) = (connection.peer, one_line(&connection.caller().principal));
        let client_id = connection.client_id.borrow();
        tracing::info!(
            target: "millrace::slow", total_ms, queue_ms, local_ms, remote_ms, response_queue_ms, send_ms,
            %peer, ?user, ?client_id, correlation_id, shard = shard.index,
            suppressed_lines = SLOW_LINES.take_suppressed(), "slow {}", key.name()
        );
    }
}
