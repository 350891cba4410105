//! The results of a run. Pure.

use std::collections::BTreeMap;

use super::timeline::Point;
use crate::load::ledger::{DeliveryCheck, Produced};
use crate::measure::failures::Failures;
use crate::measure::interval::{Counts, Series};
use crate::measure::machine::Utilization;
use crate::measure::process::Cost;
use crate::workload::Workload;

/// A resource that is busier than this may have been the limit.
pub(super) const BUSY_SHARE: f64 = 0.8;
/// Consumers that read less than this share of the records in the measured time have fallen behind.
const CONSUMED_SHARE_MIN: f64 = 0.9;

/// Below this fraction of the offered rate a run did not keep up.
const KEPT_UP: f64 = 0.97;

/// Why a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(test, derive(Default))]
pub(crate) enum Ended {
    /// The run completed.
    #[cfg_attr(test, default)]
    Completed,
    /// The user stopped it.
    Interrupted,
    /// No producer or no consumer was left.
    Failed,
    /// Consumers did not come to the end of what was acknowledged.
    NotDrained,
    /// A worker was lost, and its results with it.
    Incomplete,
}

/// The cluster that was measured.
#[derive(Debug, Clone, Default)]
pub(crate) struct Target {
    pub(crate) bootstrap: String,
    /// The security protocol and mechanism of the connections.
    pub(crate) security: String,
    pub(crate) cluster_id: Option<String>,
    pub(crate) brokers: usize,
    pub(crate) replication_factor: usize,
    /// The shards of each Millrace broker whose cost is measured.
    pub(crate) shards: Vec<usize>,
    /// The finalized feature levels, if reported. `metadata.version` identifies the release.
    pub(crate) features: BTreeMap<String, i16>,
    pub(crate) broker_config: BTreeMap<String, String>,
    pub(crate) topic_config: BTreeMap<String, String>,
    /// The command line of the broker, when it runs here.
    pub(crate) command: Option<String>,
}

/// One worker's part of a run.
#[derive(Debug, Clone)]
pub(crate) struct WorkerPart {
    pub(crate) address: String,
    pub(crate) threads: usize,
    /// Why the worker was lost; its figures are then empty.
    pub(crate) lost: Option<String>,
    /// The largest possible error of its clock against the coordinator's, in nanoseconds.
    pub(crate) clock_error: u64,
    pub(crate) counts: Counts,
    pub(crate) series: Series,
    pub(crate) cost: Cost,
}

#[derive(Debug, Clone)]
#[cfg_attr(test, derive(Default))]
pub(crate) struct Outcome {
    pub(crate) workload: Workload,
    pub(crate) target: Target,
    /// The threads of all generators together.
    pub(crate) threads: usize,
    pub(crate) workers: Vec<WorkerPart>,
    pub(crate) began_ms: i64,
    pub(crate) ended: Ended,
    /// The length of the measurement window.
    pub(crate) seconds: f64,
    pub(crate) counts: Counts,
    pub(crate) series: Series,
    pub(crate) failures: Failures,
    /// The acknowledged and aborted records, for verifying a later read.
    pub(crate) produced: Produced,
    pub(crate) delivery: DeliveryCheck,
    /// Whether consumers were expected to read everything, so that losses are detected.
    pub(crate) is_accounted: bool,
    /// Some values were too short to carry a stamp.
    pub(crate) has_unstamped: bool,
    /// The records of each prepared batch, or 0 without those.
    pub(crate) prepared_records: u64,
    pub(crate) timeline: Vec<Point>,
    /// The sum over the measured brokers.
    pub(crate) broker: Option<Cost>,
    pub(crate) generator: Cost,
    pub(crate) utilization: Utilization,
    /// How the values compress with zstd, as a part of their size.
    pub(crate) compressibility: f64,
    pub(crate) mean_value_bytes: f64,
    /// What happened, and at which second.
    pub(crate) events: Vec<(f64, String)>,
    /// Limits of the figures, which do not fail the run.
    pub(crate) warnings: Vec<String>,
}

impl Outcome {
    pub(crate) fn records_rate(&self) -> f64 {
        self.per_second(self.counts.acked as f64)
    }

    /// Whether the offered rate was acknowledged, to within one prepared batch.
    pub(super) fn kept_up_with(&self, offered: f64) -> bool {
        self.per_second((self.counts.acked + self.prepared_records) as f64) >= offered * KEPT_UP
    }

    pub(crate) fn bytes_rate(&self) -> f64 {
        self.per_second(self.counts.acked_bytes as f64)
    }

    pub(crate) fn received_rate(&self) -> f64 {
        self.per_second(self.counts.received as f64)
    }

    pub(crate) fn received_bytes_rate(&self) -> f64 {
        self.per_second(self.counts.received_bytes as f64)
    }

    pub(crate) fn per_second(&self, amount: f64) -> f64 {
        if self.seconds > 0.0 {
            amount / self.seconds
        } else {
            0.0
        }
    }

    /// Records of the load: produced, or read where nothing was produced.
    pub(crate) fn records(&self) -> u64 {
        if self.counts.acked > 0 {
            self.counts.acked
        } else {
            self.counts.received
        }
    }

    pub(crate) fn bytes(&self) -> u64 {
        if self.counts.acked > 0 {
            self.counts.acked_bytes
        } else {
            self.counts.received_bytes
        }
    }

    /// Bytes that a broker wrote to the disk per byte that it was sent in batches.
    pub(crate) fn write_amplification(&self, broker: &Cost) -> f64 {
        match self.counts.batch_bytes {
            0 => 0.0,
            sent => broker.written_bytes as f64 / sent as f64,
        }
    }

    /// The fraction of its threads' time that the generator was busy.
    pub(crate) fn generator_share(&self) -> f64 {
        self.share_of(&self.generator, self.threads)
    }

    pub(crate) fn share_of(&self, cost: &Cost, threads: usize) -> f64 {
        self.per_second(cost.cpu_seconds()) / threads.max(1) as f64
    }

    pub(super) fn busiest_generator_share(&self) -> f64 {
        let workers = self.workers.iter();
        let shares = workers.map(|part| self.share_of(&part.cost, part.threads));
        shares.fold(self.generator_share(), f64::max)
    }

    pub(crate) fn is_generator_busy(&self) -> bool {
        self.busiest_generator_share() > BUSY_SHARE
    }

    /// Describes each worker that was lost.
    pub(crate) fn lost_workers(&self) -> impl Iterator<Item = String> {
        self.workers.iter().filter_map(|part| {
            let (address, why) = (&part.address, part.lost.as_ref()?);
            Some(format!(
                "the run is incomplete: worker {address} was lost: {why}"
            ))
        })
    }

    /// Why the run has no valid result, whatever its rate and latency.
    pub(crate) fn failure(&self) -> Option<String> {
        if self.ended != Ended::Completed {
            return Some("the run did not come to its end".to_owned());
        }
        self.violations().into_iter().next()
    }

    /// Describes each violated delivery guarantee.
    pub(crate) fn violations(&self) -> Vec<String> {
        let delivery = &self.delivery;
        let duplicated = if self.may_duplicate() {
            0
        } else {
            delivery.duplicated
        };
        let all = [
            (delivery.lost, "records were acknowledged and lost"),
            (delivery.out_of_order, "records came out of order"),
            (delivery.corrupt, "records were changed on the way"),
            (
                delivery.aborted_seen,
                "records of aborted transactions were read",
            ),
            (duplicated, "records came more than once"),
        ];
        let broken = all.into_iter().filter(|(count, _)| *count > 0);
        broken
            .map(|(count, what)| format!("{count} {what}"))
            .collect()
    }

    /// The reasons why the run failed; empty if it passed.
    pub(crate) fn complaints(&self) -> Vec<String> {
        let mut complaints = self.violations();
        if self.counts.failed > 0 {
            let failed = self.counts.failed;
            complaints.push(format!("{failed} records were not acknowledged"));
        }
        match self.ended {
            Ended::Failed => complaints.push("the run could not go on to its end".to_owned()),
            Ended::NotDrained => {
                complaints.push("consumers did not come to the end of what was written".to_owned());
            }
            Ended::Incomplete => complaints.extend(self.lost_workers()),
            Ended::Completed | Ended::Interrupted => {}
        }
        if self.failures.total > 0 && complaints.is_empty() {
            complaints.push(format!("{} errors", self.failures.total));
        }
        complaints
    }

    /// Members of a group read again what was not committed.
    fn may_duplicate(&self) -> bool {
        self.workload.groups || self.may_store_twice()
    }

    /// Without idempotence a repeated batch may be stored twice.
    pub(crate) fn may_store_twice(&self) -> bool {
        let is_idempotent =
            crate::workload::client_config::ProducerConfig::new(&self.workload.producer_config)
                .is_ok_and(|config| config.idempotent);
        self.counts.retries > 0 && !is_idempotent
    }
}

/// Describes consumers that fell behind the producers. The brokers then did less work in the
/// measured time than the producers' rate suggests.
pub(crate) fn consumer_lag(workload: &Workload, counts: &Counts) -> Option<String> {
    let expected = counts.acked * u64::from(workload.subscriptions_per_topic);
    // A backlog is intended, and a load of a few records ends before any can be read.
    let is_steady = workload.consumer_backlog_size_gb == 0.0 && workload.records.is_none();
    let share = counts.received as f64 / expected as f64;
    (is_steady && expected > 0 && share < CONSUMED_SHARE_MIN).then(|| {
        let percent = share * 100.0;
        format!("consumers fell behind, and read at {percent:.0} % of the producers' rate")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consumers_lag_if_the_subscriptions_read_less_than_was_acknowledged() {
        let lag = |yaml: &str, received| {
            let counts = Counts {
                acked: 100,
                received,
                ..Counts::default()
            };
            consumer_lag(&Workload::parse(yaml).unwrap(), &counts)
        };
        let two = "subscriptionsPerTopic: 2";
        assert!(lag(two, 140).unwrap().contains("at 70 %"));
        assert_eq!(lag(two, 190), None);
        assert_eq!(lag(&format!("{two}\nconsumerBacklogSizeGB: 1"), 0), None);
        assert_eq!(lag("subscriptionsPerTopic: 0", 0), None);
    }
}
