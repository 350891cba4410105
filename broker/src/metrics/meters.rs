//! What one shard counts while it serves, and the log of slow requests. Shell.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use foldhash::HashMap;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::types::Uuid;

use crate::logging::line_limit::LineLimit;
use crate::metrics::tally::Tally;
use crate::metrics::timing::{RequestTimes, Taken, Timing};
use crate::net::connection::Connection;
use crate::partition::table::PartitionId;
use crate::security::audit::one_line;

/// Clients choose their names.
pub(super) const CLIENTS_MAX: usize = 500;
const NAME_BYTES_MAX: usize = 128;

static SLOW_LINES: LineLimit = LineLimit::new(2);

/// What is counted of a topic; the index into its numbers.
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

/// The kinds of quotas; for each a client has what it took, and the milliseconds that it was made to rest.
#[derive(Debug, Clone, Copy)]
pub(crate) enum OfClient {
    Produce,
    Fetch,
    Request,
}

#[derive(Debug, Default)]
pub(crate) struct Meters {
    /// By API, and whether a follower asks.
    pub(super) requests: HashMap<(ApiKey, bool), Box<RequestTimes>>,
    pub(super) topics: HashMap<Uuid, [u64; 7]>,
    /// Of all topics, those that are gone too.
    pub(super) all_topics: [u64; 7],
    pub(super) errors: HashMap<(ApiKey, i16), u64>,
    /// By listener: opened and closed.
    pub(crate) connections: HashMap<usize, [u64; 2]>,
    /// By user and client id.
    pub(super) clients: HashMap<[String; 2], Rc<Usage>>,
    /// Of this broker as follower: its fetches, and by how many records each replica was behind after the last one.
    pub(crate) replica_fetches: u64,
    pub(crate) replica_lags: HashMap<PartitionId, i64>,
}

/// For each kind of quota: requests, amount, and milliseconds of rest.
#[derive(Debug, Default)]
pub(crate) struct Usage(pub(super) RefCell<[[f64; 3]; 3]>);

impl Usage {
    pub(crate) fn add(&self, kind: OfClient, amount: f64, rest: Duration) {
        for (sum, more) in self.0.borrow_mut()[kind as usize].iter_mut().zip([
            1.0,
            amount,
            rest.as_secs_f64() * 1e3,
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

    /// A partition of a `Produce` or a `Fetch` has failed.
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

    /// Where a client's use of its quotas is counted; nowhere that is looked at, beyond the bound.
    pub(crate) fn usage_of(&mut self, user: &str, client_id: &str) -> Rc<Usage> {
        if self.clients.len() >= CLIENTS_MAX {
            return Rc::default();
        }
        Rc::clone(
            self.clients
                .entry([user, client_id].map(|it| short(it).to_owned()))
                .or_default(),
        )
    }
}

/// An answer has left.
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
    if SLOW_LINES.takes_line(sending.end.as_secs()) {
        let [
            queue_ms,
            local_ms,
            remote_ms,
            response_queue_ms,
            send_ms,
            total_ms,
        ] = phases.map(|it| it.as_millis());
        let (peer, user) = (connection.peer, one_line(&connection.caller().principal));
        let client_id = connection.client_id.borrow();
        tracing::info!(
            target: "millrace::slow", total_ms, queue_ms, local_ms, remote_ms, response_queue_ms, send_ms,
            %peer, ?user, ?client_id, correlation_id, shard = shard.index, "slow {}", key.name()
        );
    }
}
