//! A shard's request counters, and the slow request log. Shell.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use foldhash::HashMap;
use host::logging::line_limit::LineLimit;
use host::tally::Tally;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;
use security::audit::one_line;

use crate::metrics::timing::{RequestTimes, Taken, Timing};
use crate::net::connection::Connection;

/// Limits the number of tracked clients, because clients choose their own names.
pub(super) const CLIENTS_MAX: usize = 500;
const NAME_BYTES_MAX: usize = 128;

static SLOW_LINES: LineLimit = LineLimit::new(2);

/// The per-topic counters. Each variant is an index into a topic's array.
#[derive(Debug, Clone, Copy)]
pub(crate) enum OfTopic {
    MessagesIn,
    BytesIn,
    BytesOut,
    Produces,
    FailedProduces,
    Fetches,
    FailedFetches,
}

/// The quota types. Each tracks a client's usage and throttle time.
#[derive(Debug, Clone, Copy)]
pub(crate) enum OfClient {
    Produce,
    Fetch,
    Request,
}

#[derive(Debug, Default)]
pub(crate) struct Meters {
    /// Keyed by API and by whether a follower sent the request.
    pub(super) requests: HashMap<(ApiKey, bool), Box<RequestTimes>>,
    pub(super) topics: HashMap<Uuid, [u64; 7]>,
    /// Totals over all topics, including deleted ones.
    pub(super) all_topics: [u64; 7],
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    /// Connections opened and closed, per listener.
    pub(crate) connections: HashMap<usize, [u64; 2]>,
    /// By user and client id.
    pub(super) clients: HashMap<[String; 2], Rc<Usage>>,
    /// Number of fetches sent as a follower. `replica_lags` has each replica's lag in records after
    /// its last fetch.
    pub(crate) replica_fetches: u64,
    pub(crate) replica_lags: HashMap<PartitionId, i64>,
}

/// For each quota type: request count, amount used, and throttle time in milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Usage(pub(super) RefCell<[[f64; 3]; 3]>);

impl Usage {
    pub(crate) fn add(&self, kind: OfClient, amount: f64, throttle: Duration) {
        for (sum, more) in self.0.borrow_mut()[kind as usize].iter_mut().zip([
            1.0,
            amount,
            throttle.as_secs_f64() * 1e3,
        ]) {
            *sum += more;
        }
    }
}

pub(crate) fn short(name: &str) -> &str {
    &name[..name.floor_char_boundary(NAME_BYTES_MAX)]
}

impl Meters {
    pub(crate) fn count(&mut self, topic: Uuid, amounts: &[(OfTopic, u64)]) {
        let numbers = self.topics.entry(topic).or_default();
        for (what, amount) in amounts {
            numbers[*what as usize] += amount;
            self.all_topics[*what as usize] += amount;
        }
    }

    /// Counts a partition error in a `Produce` or `Fetch` response.
    pub(crate) fn failed(&mut self, key: ApiKey, topic: Option<Uuid>, error: ErrorCode) {
        *self.errors.entry((key, error.code())).or_default() += 1;
        let what = if key == ApiKey::Produce {
            OfTopic::FailedProduces
        } else {
            OfTopic::FailedFetches
        };
        if let Some(topic) = topic {
            self.count(topic, &[(what, 1)]);
        }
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
                .entry([user, client_id].map(|name| short(name).to_owned()))
                .or_default(),
        )
    }
}

/// Records the timing of a request whose response has been sent, and logs it if it was slow.
pub(crate) fn answered(connection: &Connection, timing: &Timing, sending: &Range<Duration>) {
    let (
        shard,
        phases,
        Taken {
            key,
            is_of_follower,
            correlation_id,
            ..
        },
    ) = (&connection.shard, timing.phases(sending), timing.taken);
    shard
        .meters
        .borrow_mut()
        .requests
        .entry((key, is_of_follower))
        .or_default()
        .record(&phases);
    if timing.unwanted(&phases) < shard.settings.monitoring.slow_request {
        return;
    }
    Tally::SlowRequests.add(1);
    if SLOW_LINES.try_acquire_line(sending.end.as_secs()) {
        let [
            queue_ms,
            local_ms,
            remote_ms,
            response_queue_ms,
            send_ms,
            total_ms,
        ] = phases.map(|phase| phase.as_millis());
        let (peer, user) = (connection.peer, one_line(&connection.caller().principal));
        let client_id = connection.client_id.borrow();
        tracing::info!(
            target: "millrace::slow", total_ms, queue_ms, local_ms, remote_ms, response_queue_ms, send_ms,
            %peer, ?user, ?client_id, correlation_id, shard = shard.index, "slow {}", key.name()
        );
    }
}
