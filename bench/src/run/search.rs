//! The search for the highest rate that meets an SLO: bracketing, then bisection. The rule is pure;
//! the shell around it runs the loads.

use std::sync::atomic::{AtomicBool, Ordering};

use super::limit;
use super::live::Live;
use super::options::RunOptions;
use super::outcome::{Ended, Outcome};
use super::runner;
use super::setup::{self, SetupError};
use super::slo::Slo;
use crate::workload::Workload;
use crate::workload::arrivals::Arrivals;

/// The search ends when the bracket is this close.
const CLOSE: f64 = 1.06;
const STEPS_MAX: u32 = 24;
/// The default and the largest factor between two rates.
pub(crate) const FACTOR: f64 = 2.0;
/// A smaller first factor is raised to this power at each step, in case the limit is far away.
const FACTOR_GROWTH: f64 = 1.5;

/// Which rate is tried next.
#[derive(Debug)]
struct Search {
    next: f64,
    factor: f64,
    met: Option<f64>,
    missed: Option<f64>,
    steps: u32,
}

impl Search {
    fn new(from: f64, factor: f64) -> Self {
        Self {
            next: from,
            factor,
            met: None,
            missed: None,
            steps: 0,
        }
    }

    /// The rate to try; `None` when the bracket is closed.
    fn next(&self) -> Option<f64> {
        let closed = match (self.met, self.missed) {
            (Some(met), Some(missed)) => missed / met < CLOSE,
            (None, Some(missed)) => missed < 1.0,
            (_, None) => false,
        };
        (!closed && self.steps < STEPS_MAX).then_some(self.next)
    }

    fn record_result(&mut self, met: bool) {
        self.steps += 1;
        if met {
            self.met = Some(self.met.map_or(self.next, |rate| rate.max(self.next)));
        } else {
            self.missed = Some(self.missed.map_or(self.next, |rate| rate.min(self.next)));
        }
        self.next = match (self.met, self.missed) {
            (Some(met), None) => met * self.factor,
            (None, Some(missed)) => missed / self.factor,
            // The geometric mean.
            (Some(met), Some(missed)) => (met * missed).sqrt(),
            (None, None) => self.next,
        };
        self.factor = self.factor.powf(FACTOR_GROWTH).min(FACTOR);
    }
}

/// One rate of the load-latency curve.
#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) offered: f64,
    pub(crate) outcome: Outcome,
    /// Why the SLO was missed.
    pub(crate) missed: Option<String>,
}

/// All rates that were tried, ascending, and which is the best.
#[derive(Debug)]
pub(crate) struct SearchResult {
    pub(crate) slo: String,
    pub(crate) steps: Vec<Step>,
    pub(crate) best: Option<usize>,
}

impl SearchResult {
    /// The resource that was busiest at the lowest rate above the best.
    pub(crate) fn limit(&self) -> &'static str {
        let missed = self.steps.get(self.best.map_or(0, |best| best + 1));
        missed.map_or("unknown", |step| limit::busiest_resource(&step.outcome))
    }
}

/// The SLO, the first rate, and how long each rate is held.
#[derive(Debug)]
pub(crate) struct SearchPlan<'a> {
    pub(crate) slo: &'a Slo,
    pub(crate) from: f64,
    /// Between the first two rates.
    pub(crate) factor: f64,
    pub(crate) hold_minutes: f64,
    pub(crate) settle_minutes: f64,
}

pub(crate) fn search(
    workload: &Workload,
    options: &RunOptions,
    plan: &SearchPlan<'_>,
    live: &mut Live,
    interrupted: &AtomicBool,
) -> Result<SearchResult, SetupError> {
    let mut search = Search::new(plan.from.max(1.0), plan.factor);
    let mut step_workload = Workload {
        records: None,
        backlog_drain_ratio: None,
        arrivals: match workload.arrivals {
            Arrivals::Closed => Arrivals::Fixed,
            open @ (Arrivals::Fixed | Arrivals::Poisson) => open,
        },
        test_duration_minutes: plan.hold_minutes,
        warmup_duration_minutes: plan.settle_minutes,
        ..workload.clone()
    };
    // All steps use the topics of the first.
    let mut created_topics = None;
    let mut steps: Vec<Step> = Vec::new();
    while let Some(offered) = search.next() {
        step_workload.producer_rate = offered;
        let (setup, target, new) = setup::prepare(&step_workload, options)?;
        if created_topics.is_none() && !new.names.is_empty() {
            step_workload.existing_topics.clone_from(&new.names);
            created_topics = Some(new);
        }
        live.say(&format!("{offered:.0} records/s:"));
        let outcome = runner::run(setup, target, options, live, interrupted)?;
        let missed = plan.slo.missed_by(&outcome, offered);
        let figures = &outcome.series.response;
        let (p50, p99) = (figures.at(0.5) as f64 / 1e3, figures.at(0.99) as f64 / 1e3);
        let summary = missed.clone().unwrap_or_else(|| "good".to_owned());
        live.say(&format!("  p50 {p50:.2} ms, p99 {p99:.2} ms: {summary}"));
        search.record_result(missed.is_none());
        let has_lost_a_worker = outcome.ended == Ended::Incomplete;
        steps.push(Step {
            offered,
            outcome,
            missed,
        });
        if has_lost_a_worker || interrupted.load(Ordering::Relaxed) {
            break;
        }
    }
    steps.sort_by(|one, other| one.offered.total_cmp(&other.offered));
    let best = steps.iter().rposition(|step| step.missed.is_none());
    Ok(SearchResult {
        slo: plan.slo.to_string(),
        steps,
        best,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(from: f64, factor: f64, limit: f64) -> (f64, u32) {
        let mut search = Search::new(from, factor);
        while let Some(rate) = search.next() {
            search.record_result(rate <= limit);
        }
        (search.met.unwrap_or(0.0), search.steps)
    }

    #[test]
    fn the_limit_is_found_from_below_and_from_above() {
        for (from, limit) in [(1000.0, 123_456.0), (1e6, 7_000.0), (500.0, 500.0)] {
            for factor in [FACTOR, 1.1] {
                let (found, steps) = find(from, factor, limit);
                assert!(
                    found <= limit && found * CLOSE > limit,
                    "{from} {limit}: {found}"
                );
                assert!(steps < STEPS_MAX, "{steps}");
            }
        }
    }

    #[test]
    fn a_broker_that_never_meets_it_ends_the_search() {
        for factor in [FACTOR, 1.1] {
            let (found, _) = find(1000.0, factor, 0.0);
            assert_eq!(found, 0.0);
        }
    }
}
