//! Sums the shards' counters, and computes rates and quantiles over a time window. Pure.

use std::collections::BTreeMap;
use std::iter;
use std::time::Duration;

use foldhash::HashMap;
use host::process_metrics::ProcessMetric;
use protocol::api_key::ApiKey;

use crate::metrics::meters::{ConnectionCounters, ReplicatedBytes, TopicCounts, UsageByQuota};
use crate::metrics::timing::RequestTimes;

#[derive(Debug, Clone, Default)]
pub(super) struct Totals {
    pub(super) at: Duration,
    /// The time for which each shard has had work.
    pub(super) busy: Vec<Duration>,
    pub(super) tallies: Vec<i64>,
    pub(super) requests: BTreeMap<&'static str, RequestTimes>,
    pub(super) all_topics: TopicCounts,
    pub(super) connections: BTreeMap<usize, ConnectionCounters>,
    pub(super) clients: BTreeMap<[String; 2], UsageByQuota>,
    pub(super) replica_fetches: u64,
    pub(super) received_from_leaders: ReplicatedBytes,
    pub(super) sent_to_followers: ReplicatedBytes,
}

/// A copy of one shard's meters.
#[derive(Debug)]
pub(super) struct ShardCounters {
    pub(super) busy: Duration,
    pub(super) requests: HashMap<(ApiKey, bool), Box<RequestTimes>>,
    pub(super) all_topics: TopicCounts,
    pub(super) connections: HashMap<usize, ConnectionCounters>,
    pub(super) clients: Vec<([String; 2], UsageByQuota)>,
    pub(super) replica_fetches: u64,
    pub(super) received_from_leaders: ReplicatedBytes,
    pub(super) sent_to_followers: ReplicatedBytes,
}

impl Totals {
    pub(super) fn add(&mut self, shard: ShardCounters) {
        self.busy.push(shard.busy);
        self.replica_fetches += shard.replica_fetches;
        self.received_from_leaders.add(shard.received_from_leaders);
        self.sent_to_followers.add(shard.sent_to_followers);
        for (total, count) in self.all_topics.iter_mut().zip(shard.all_topics) {
            *total += count;
        }
        for ((key, is_from_follower), times) in shard.requests {
            // Kafka counts a fetch under `Fetch` and again under `FetchFollower` or
            // `FetchConsumer`.
            let part = (key == ApiKey::Fetch).then_some(if is_from_follower {
                "FetchFollower"
            } else {
                "FetchConsumer"
            });
            for name in iter::once(key.name()).chain(part) {
                self.requests.entry(name).or_default().add(&times);
            }
        }
        for (listener, counts) in shard.connections {
            let total = self.connections.entry(listener).or_default();
            total.opened += counts.opened;
            total.closed += counts.closed;
            total.authentications += counts.authentications;
            total.failed_authentications += counts.failed_authentications;
        }
        for (client, usage) in shard.clients {
            let totals = self.clients.entry(client).or_default();
            for (total, usage) in totals.iter_mut().zip(&usage) {
                total.add(usage);
            }
        }
    }

    pub(super) fn tally(&self, which: ProcessMetric) -> f64 {
        self.tallies
            .get(which as usize)
            .map_or(0.0, |value| *value as f64)
    }
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Window<'a> {
    pub(super) before: &'a Totals,
    pub(super) now: &'a Totals,
}

impl Window<'_> {
    pub(super) fn rate(self, of: impl Fn(&Totals) -> f64) -> f64 {
        self.ratio(of, |totals| totals.at.as_secs_f64())
    }

    /// Returns the increase of `of` divided by the increase of `each` over the window.
    pub(super) fn ratio(self, of: impl Fn(&Totals) -> f64, each: impl Fn(&Totals) -> f64) -> f64 {
        let count = each(self.now) - each(self.before);
        if count > 0.0 {
            (of(self.now) - of(self.before)).max(0.0) / count
        } else {
            0.0
        }
    }

    /// The fraction of the window for which each shard was busy.
    pub(super) fn busy(self) -> impl Iterator<Item = f64> {
        (0..self.now.busy.len()).map(move |shard| {
            self.rate(|totals| totals.busy.get(shard).map_or(0.0, Duration::as_secs_f64))
                .min(1.0)
        })
    }

    pub(super) fn quantiles_ms<const N: usize>(
        self,
        request: &str,
        phase: usize,
        quantiles: [f64; N],
    ) -> [f64; N] {
        let Some(mut times) = self
            .now
            .requests
            .get(request)
            .map(|times| times.phases[phase].clone())
        else {
            return [0.0; N];
        };
        let is_valid = self
            .before
            .requests
            .get(request)
            .is_none_or(|earlier| times.subtract(&earlier.phases[phase]).is_ok());
        quantiles.map(|quantile| {
            if is_valid {
                times.value_at_quantile(quantile) as f64 / 1e3
            } else {
                0.0
            }
        })
    }
}
