//! Sums the shards' counters, and computes rates and quantiles over a time window. Pure.

use std::collections::BTreeMap;
use std::iter;
use std::ops::AddAssign;
use std::time::Duration;

use foldhash::HashMap;
use host::tally::Tally;
use protocol::api_key::ApiKey;

use crate::metrics::timing::RequestTimes;

#[derive(Debug, Clone, Default)]
pub(super) struct Totals {
    pub(super) at: Duration,
    /// The CPU time of each shard.
    pub(super) busy: Vec<Duration>,
    pub(super) tallies: Vec<i64>,
    pub(super) requests: BTreeMap<&'static str, RequestTimes>,
    pub(super) all_topics: [u64; 7],
    pub(super) connections: BTreeMap<usize, [u64; 2]>,
    pub(super) clients: BTreeMap<[String; 2], [[f64; 3]; 3]>,
    pub(super) replica_fetches: u64,
}

/// A copy of one shard's meters.
#[derive(Debug)]
pub(super) struct Counted {
    pub(super) busy: Duration,
    pub(super) requests: HashMap<(ApiKey, bool), Box<RequestTimes>>,
    pub(super) all_topics: [u64; 7],
    pub(super) connections: HashMap<usize, [u64; 2]>,
    pub(super) clients: Vec<([String; 2], [[f64; 3]; 3])>,
    pub(super) replica_fetches: u64,
}

pub(super) fn add_each<T: AddAssign + Copy>(sums: &mut [T], more: &[T]) {
    sums.iter_mut()
        .zip(more)
        .for_each(|(sum, more)| *sum += *more);
}

impl Totals {
    pub(super) fn add(&mut self, shard: Counted) {
        self.busy.push(shard.busy);
        self.replica_fetches += shard.replica_fetches;
        add_each(&mut self.all_topics, &shard.all_topics);
        for ((key, is_of_follower), times) in shard.requests {
            // Kafka counts a fetch under `Fetch` and again under `FetchFollower` or
            // `FetchConsumer`.
            let part = (key == ApiKey::Fetch).then_some(if is_of_follower {
                "FetchFollower"
            } else {
                "FetchConsumer"
            });
            for name in iter::once(key.name()).chain(part) {
                self.requests.entry(name).or_default().add(&times);
            }
        }
        for (listener, counts) in shard.connections {
            add_each(self.connections.entry(listener).or_default(), &counts);
        }
        for (client, usage) in shard.clients {
            add_each(
                self.clients.entry(client).or_default().as_flattened_mut(),
                usage.as_flattened(),
            );
        }
    }

    pub(super) fn tally(&self, which: Tally) -> f64 {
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
        let is_sound = self
            .before
            .requests
            .get(request)
            .is_none_or(|earlier| times.subtract(&earlier.phases[phase]).is_ok());
        quantiles.map(|quantile| {
            if is_sound {
                times.value_at_quantile(quantile) as f64 / 1e3
            } else {
                0.0
            }
        })
    }
}
