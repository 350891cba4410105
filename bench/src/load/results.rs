//! The final results of a part of the load: a thread, a process, or all of them together. Pure.

use serde::{Deserialize, Serialize};

use super::ledger::{Consumed, Produced};
use crate::measure::failures::Failures;
use crate::measure::interval::{Counts, Series};
use crate::measure::process::Cost;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Results {
    pub(crate) series: Series,
    pub(crate) counts: Counts,
    pub(crate) failures: Failures,
    #[serde(with = "as_pairs")]
    pub(crate) produced: Produced,
    #[serde(with = "by_subscription")]
    pub(crate) consumed: Consumed,
    pub(crate) corrupt: u64,
    /// The records of each prepared batch, or 0 without those.
    pub(crate) prepared_records: u64,
    pub(crate) consumers_failed: bool,
    /// When the last record was acknowledged or read, in nanoseconds of the monotonic clock.
    pub(crate) last: u64,
    /// What the generator's processes used during the measurement.
    pub(crate) cost: Cost,
}

impl Results {
    pub(crate) fn add(&mut self, other: Self) {
        self.series.merge(&other.series);
        self.counts.add(&other.counts);
        self.failures.merge(&other.failures);
        self.produced.extend(other.produced);
        for (subscription, by_route) in other.consumed {
            let merged = self.consumed.entry(subscription).or_default();
            for (route, records) in by_route {
                merged.entry(route).or_default().merge(&records);
            }
        }
        self.corrupt += other.corrupt;
        self.consumers_failed |= other.consumers_failed;
        self.prepared_records = self.prepared_records.max(other.prepared_records);
        self.last = self.last.max(other.last);
        self.cost = self.cost + other.cost;
    }
}

/// Serializes a map as a list of pairs, because the keys of a JSON object cannot be routes.
mod as_pairs {
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::load::ledger::Produced;

    pub(super) fn serialize<S: Serializer>(map: &Produced, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(map)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Produced, D::Error> {
        Ok(Vec::deserialize(from)?.into_iter().collect())
    }
}

/// Like [`as_pairs`], for the routes of each subscription.
mod by_subscription {
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::load::ledger::{Consumed, ConsumedRecords, Route};

    pub(super) fn serialize<S: Serializer>(map: &Consumed, to: S) -> Result<S::Ok, S::Error> {
        let subscriptions = map.iter();
        to.collect_seq(subscriptions.map(|(number, routes)| (number, Vec::from_iter(routes))))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Consumed, D::Error> {
        let pairs = Vec::<(u32, Vec<(Route, ConsumedRecords)>)>::deserialize(from)?.into_iter();
        Ok(pairs
            .map(|(number, routes)| (number, routes.into_iter().collect()))
            .collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::ledger::DeliveryCheck;

    fn through_json(results: &Results) -> Results {
        serde_json::from_slice(&serde_json::to_vec(results).unwrap()).unwrap()
    }

    #[test]
    fn a_record_that_one_worker_produced_and_another_missed_is_lost() {
        let (mut producing, mut consuming) = (Results::default(), Results::default());
        let route = (7, 3);
        let produced = producing.produced.entry(route).or_default();
        produced.acked.extend(0, 5);
        let subscription = consuming.consumed.entry(0).or_default();
        for number in [0, 1, 1, 3, 4] {
            subscription.entry(route).or_default().register(number);
        }
        let mut total = through_json(&producing);
        total.add(through_json(&consuming));
        let delivery = DeliveryCheck::new(&total.produced, &total.consumed, true);
        assert_eq!(
            (delivery.acked, delivery.lost, delivery.duplicated),
            (5, 1, 1)
        );
    }
}
