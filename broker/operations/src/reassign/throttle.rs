//! Keeps the replication throttles in step with the running reassignments. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use admin::cluster::Cluster;
use admin::cluster::configs::{Change, Kind};
use admin::cluster::error::{BrokerError, is_refusal};
use anyhow::{Context as _, Result};
use config::layers::Source;
use host::escape::escaped;
use protocol::error_code::ErrorCode;

use super::Event;
use super::plan::Move;
use super::throttle_values::{
    self, Entries, RATES, REPLICAS, is_own, own_entries, rate_value, with_entries,
};
use crate::state::ClusterState;

/// The rates are read again after this many calls, because another command may have removed them as its own.
const CALLS_PER_CHECK: u32 = 10;

#[derive(Debug)]
pub(super) struct Throttle {
    /// Bytes per second for each broker and direction. With `None`, throttles are only removed.
    rate: Option<u64>,
    /// The own entries that each topic has.
    topics: BTreeMap<String, Entries>,
    has_read_all_topics: bool,
    calls: u32,
    /// The rate that was applied to each broker. A broker that is not listed may have one from an earlier run.
    brokers: BTreeMap<i32, Option<u64>>,
    /// The brokers whose own rates have been reported.
    reported: BTreeSet<i32>,
    /// The brokers that were not available at some time.
    missed: BTreeSet<i32>,
    /// After [`Self::give_up`], no config is read or changed.
    has_given_up: bool,
}

impl Throttle {
    pub(super) fn new(rate: Option<u64>) -> Self {
        Self {
            rate,
            topics: BTreeMap::new(),
            has_read_all_topics: false,
            calls: 0,
            brokers: BTreeMap::new(),
            reported: BTreeSet::new(),
            missed: BTreeSet::new(),
            has_given_up: false,
        }
    }

    /// Reads the own entries: at first of all topics, and then of those with running reassignments. Call it before
    /// [`Self::covers`] and [`Self::apply`].
    pub(super) fn read(&mut self, cluster: &mut Cluster, state: &ClusterState) -> Result<()> {
        if self.has_given_up {
            return Ok(());
        }
        let partitions = state.partitions.iter();
        let mut names: Vec<&str> = partitions
            .filter(|partition| !self.has_read_all_topics || partition.is_reassigning())
            .map(|partition| partition.topic.as_str())
            .collect();
        names.dedup();
        for (topic, lists) in cluster.topic_overrides(&names, Some(&REPLICAS))? {
            let own = REPLICAS.map(|name| own_entries(lists.get(name).map_or("", String::as_str)));
            if own != Entries::default() || self.topics.contains_key(&topic) {
                self.topics.insert(topic, own);
            }
        }
        self.has_read_all_topics = true;
        Ok(())
    }

    /// Whether this or another run has throttled a running reassignment.
    pub(super) fn covers(&self, running: &Move<'_>) -> bool {
        let own = self.topics.get(&running.partition.topic);
        own.is_some_and(|own| throttle_values::throttles(own, running))
    }

    /// Throttles exactly these reassignments. Without any, it removes all that this or an earlier run has set.
    pub(super) fn apply(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        moves: &[Move<'_>],
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        if self.has_given_up {
            return Ok(());
        }
        let rate = self.rate.filter(|_| !moves.is_empty());
        let wanted = rate
            .map(|_| throttle_values::entries(moves))
            .unwrap_or_default();
        self.missed.extend(state.unavailable_brokers());
        self.missed
            .extend(state.brokers.keys().filter(|id| !state.is_available(**id)));
        self.apply_to_topics(cluster, &wanted)?;
        self.calls += 1;
        let is_check_due = rate.is_some() && self.calls.is_multiple_of(CALLS_PER_CHECK);
        for broker in state.available_brokers() {
            if is_check_due || self.brokers.get(&broker) != Some(&rate) {
                self.apply_to_broker(cluster, broker, rate, report)
                    .with_context(|| format!("cannot change the throttle of broker {broker}"))?;
            }
        }
        Ok(())
    }

    /// Removes the throttles of all other reassignments, and leaves the brokers' rates as they are.
    pub(super) fn retain(&mut self, cluster: &mut Cluster, moves: &[Move<'_>]) -> Result<()> {
        let mut throttled = moves.to_vec();
        throttled.retain(|running| self.covers(running));
        self.apply_to_topics(cluster, &throttle_values::entries(&throttled))
    }

    /// For a principal that may not describe or alter some of the configs: removes what it can, and throttles no more.
    pub(super) fn give_up(&mut self, cluster: &mut Cluster, report: &mut dyn FnMut(Event)) {
        // One at a time, so that a denied topic does not keep the others throttled.
        for topic in mem::take(&mut self.topics) {
            self.topics = BTreeMap::from([topic]);
            drop(self.apply_to_topics(cluster, &BTreeMap::new()));
        }
        for broker in self.brokers_with_rate() {
            drop(self.apply_to_broker(cluster, broker, None, report));
        }
        self.topics.clear();
        self.missed.clear();
        self.has_given_up = true;
    }

    /// The brokers that still have a rate, because they were not available when it was to be removed.
    pub(super) fn brokers_with_rate(&self) -> Vec<i32> {
        self.brokers
            .iter()
            .filter_map(|(broker, rate)| rate.map(|_| *broker))
            .collect()
    }

    /// The brokers that were never available, so that a rate from an earlier run could not be removed.
    pub(super) fn unexamined_brokers(&self) -> impl Iterator<Item = i32> {
        self.missed
            .iter()
            .copied()
            .filter(|id| !self.brokers.contains_key(id))
    }

    fn apply_to_topics(
        &mut self,
        cluster: &mut Cluster,
        wanted: &BTreeMap<String, Entries>,
    ) -> Result<()> {
        let applied = &mut self.topics;
        let mut changed: BTreeSet<String> = applied.keys().chain(wanted.keys()).cloned().collect();
        changed.retain(|topic| applied.get(topic) != wanted.get(topic));
        let names: Vec<&str> = changed.iter().map(String::as_str).collect();
        for (topic, lists) in cluster.topic_overrides(&names, Some(&REPLICAS))? {
            // A request that times out may still take effect. Empty entries differ from all that can be wanted.
            let before = applied.insert(topic.clone(), Entries::default());
            let own = wanted.get(&topic).cloned().unwrap_or_default();
            let changes = REPLICAS.iter().zip(&own).map(|(name, own)| {
                let list = lists.get(*name).map_or("", String::as_str);
                ((*name).to_owned(), with_entries(list, own))
            });
            let altered = cluster.alter_configs(Kind::Topic, &topic, changes);
            if before.is_none() && altered.as_ref().is_err_and(is_refusal) {
                // It has nothing to remove, and another refusal would stop the removal from the other topics.
                applied.remove(&topic);
            }
            match altered {
                Err(error)
                    if BrokerError::code_of(&error) == Some(ErrorCode::UnknownTopicOrPartition) => {
                }
                altered => altered.with_context(|| {
                    format!("cannot change the throttle of topic {}", escaped(&topic))
                })?,
            }
            applied.insert(topic, own);
        }
        applied.retain(|topic, _| wanted.contains_key(topic));
        Ok(())
    }

    /// A rate that the operator has set, for this broker or for all, is left as it is.
    fn apply_to_broker(
        &mut self,
        cluster: &mut Cluster,
        broker: i32,
        rate: Option<u64>,
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let resource = broker.to_string();
        let configs = cluster.configs(Kind::Broker, &resource)?;
        let had_rate = self.brokers.get(&broker).is_some_and(Option::is_some);
        let was_applied = self.brokers.get(&broker) == Some(&rate);
        let mut changes: Vec<Change> = Vec::new();
        let mut kept = Vec::new();
        for name in RATES {
            // Only a synonym has the value as it was written.
            let synonyms = configs.iter().filter(|config| config.name == name);
            let mut synonyms = synonyms.flat_map(|config| &config.synonyms);
            let configured = synonyms.find(|synonym| synonym.source != Source::Default.wire_code());
            match configured.and_then(|synonym| synonym.value.as_deref()) {
                Some(value) if !is_own(value) => kept.push(format!("{name}={}", escaped(value))),
                Some(_) if was_applied => {}
                None if rate.is_none() && !had_rate => {}
                Some(_) | None => changes.push((name.to_owned(), rate.map(rate_value))),
            }
        }
        if rate.is_some() && !kept.is_empty() && self.reported.insert(broker) {
            let kept = kept.join(" and ");
            report(Event::Warning(format!(
                "broker {broker} keeps its {kept}, which applies instead of --throttle"
            )));
        }
        if !changes.is_empty() {
            let altered = cluster.alter_configs(Kind::Broker, &resource, changes);
            if altered.as_ref().is_err_and(|error| !is_refusal(error)) {
                // It may still take effect, so the broker's state is unknown.
                self.brokers.remove(&broker);
            }
            altered?;
        }
        self.brokers.insert(broker, rate);
        Ok(())
    }
}
