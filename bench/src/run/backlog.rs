//! The phases of a backlog with a `backlogDrainRatio`, which are those of the OpenMessaging Benchmark. Pure.
//!
//! Consumers pause after the warm-up until the lags of all subscriptions add up to the backlog. The duration begins when
//! they have caught up again.

use crate::workload::Workload;

/// That benchmark's gigabyte.
const GIBIBYTE: f64 = (1 << 30) as f64;
/// Consumers have caught up within this many records, since some are always in flight.
const LAG_MIN: f64 = 1000.0;
/// At a high rate more are in flight: those of about this time.
const LAG_SECONDS_MIN: f64 = 0.1;
/// Consumers whose lag has grown by this factor will not catch up, and the run would fill the disks.
const GROWTH_MAX: f64 = 2.0;
/// A lag below this time's records is no sign of that, because consumers take a moment to resume.
const RESUME_SECONDS: f64 = 5.0;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Backlog {
    WarmingUp,
    Building,
    /// The limits are in records.
    Draining {
        lag_goal: f64,
        lag_max: f64,
    },
    Drained,
    Growing,
}

/// The state of a run that is being measured.
#[derive(Debug, Clone, Copy)]
pub(super) struct Lag {
    /// The sum over all subscriptions.
    pub(super) records: f64,
    pub(super) record_bytes: f64,
    /// What all subscriptions together must read to keep up.
    pub(super) records_per_second: f64,
}

impl Backlog {
    pub(super) fn of(workload: &Workload) -> Option<Self> {
        let is_wanted =
            workload.consumer_backlog_size_gb > 0.0 && workload.backlog_drain_ratio.is_some();
        let has_clients = workload.producers() > 0 && workload.subscriptions_per_topic > 0;
        (is_wanted && has_clients && workload.records.is_none()).then_some(Self::WarmingUp)
    }

    /// Returns the next phase if it begins now, with the note for the report.
    pub(super) fn next(self, workload: &Workload, lag: Lag) -> Option<(Self, &'static str)> {
        let is_built =
            lag.records * lag.record_bytes >= workload.consumer_backlog_size_gb * GIBIBYTE;
        match self {
            Self::WarmingUp => Some((Self::Building, "consumers pause")),
            Self::Building if is_built => {
                let unread = lag.records * (1.0 - workload.backlog_drain_ratio?);
                let lag_goal = unread
                    .max(LAG_MIN)
                    .max(lag.records_per_second * LAG_SECONDS_MIN);
                let lag_max =
                    (lag.records * GROWTH_MAX).max(lag.records_per_second * RESUME_SECONDS);
                Some((Self::Draining { lag_goal, lag_max }, "consumers begin"))
            }
            Self::Draining { lag_goal, .. } if lag.records <= lag_goal => {
                Some((Self::Drained, "the backlog is read; the duration begins"))
            }
            Self::Draining { lag_max, .. } if lag.records > lag_max => Some((
                Self::Growing,
                "the backlog has doubled; consumers cannot catch up",
            )),
            Self::Building | Self::Draining { .. } | Self::Drained | Self::Growing => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn phase_after(lags: &[f64]) -> Backlog {
        let text = "{consumerBacklogSizeGB: 1, backlogDrainRatio: 0.9, subscriptionsPerTopic: 1}";
        let workload = Workload::parse(text).unwrap();
        lags.iter()
            .fold(Backlog::of(&workload).unwrap(), |phase, &records| {
                let lag = Lag {
                    records,
                    record_bytes: 1024.0,
                    records_per_second: 1e4,
                };
                phase.next(&workload, lag).map_or(phase, |(next, _)| next)
            })
    }

    #[test]
    fn a_backlog_is_built_and_then_is_read_or_grows() {
        assert_eq!(phase_after(&[0.0, 1e6]), Backlog::Building);
        assert_matches!(phase_after(&[0.0, 1.1e6, 2e5]), Backlog::Draining { .. });
        assert_eq!(phase_after(&[0.0, 1.1e6, 1e5, 3e6]), Backlog::Drained);
        assert_eq!(phase_after(&[0.0, 1.1e6, 3e6]), Backlog::Growing);
    }
}
