//! Runs the loads of a search for the highest rate that meets an SLO. Shell.

use std::sync::atomic::{AtomicBool, Ordering};

use super::limit;
use super::live::Live;
use super::options::RunOptions;
use super::outcome::{Ended, Outcome};
use super::runner;
use super::search_rule::Search;
use super::setup::{self, SetupError};
use super::slo::Slo;
use crate::workload::Workload;
use crate::workload::arrivals::Arrivals;

/// One rate of the load-latency curve.
#[derive(Debug, Clone)]
pub(crate) struct Step {
    pub(crate) offered: f64,
    pub(crate) outcome: Outcome,
    /// Why the SLO was missed.
    pub(crate) missed: Option<String>,
    pub(crate) is_confirmation: bool,
}

/// All rates that were tried, ascending, and which is the best.
#[derive(Debug)]
pub(crate) struct SearchResult {
    pub(crate) slo: String,
    pub(crate) steps: Vec<Step>,
    pub(crate) best: Option<usize>,
}

impl SearchResult {
    /// The resource that was busiest at the lowest rate above the best that missed the SLO.
    pub(crate) fn limit(&self) -> &'static str {
        let mut above = self.steps.iter().skip(self.best.unwrap_or(0));
        let missed = above.find(|step| step.missed.is_some());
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
    /// The result must also meet the SLO for this long.
    pub(crate) confirm_minutes: Option<f64>,
}

pub(crate) fn search(
    workload: &Workload,
    options: &RunOptions,
    plan: &SearchPlan<'_>,
    live: &mut Live,
    interrupted: &AtomicBool,
) -> Result<SearchResult, SetupError> {
    let mut search = Search::new(plan.from.max(1.0), plan.factor);
    if plan.confirm_minutes.is_some() {
        search = search.with_retries();
    }
    let mut step_workload = Workload {
        records: None,
        backlog_drain_ratio: None,
        arrivals: match workload.arrivals {
            Arrivals::Closed => Arrivals::Fixed,
            open @ (Arrivals::Fixed | Arrivals::Poisson) => open,
        },
        warmup_duration_minutes: plan.settle_minutes,
        ..workload.clone()
    };
    // All steps use the topics of the first.
    let mut created_topics = None;
    let mut run_step = |offered: f64, confirm_minutes: Option<f64>| {
        step_workload.producer_rate = offered;
        step_workload.test_duration_minutes = confirm_minutes.unwrap_or(plan.hold_minutes);
        let (setup, target, new) = setup::prepare(&step_workload, options)?;
        if created_topics.is_none() && !new.names.is_empty() {
            step_workload.existing_topics.clone_from(&new.names);
            created_topics = Some(new);
        }
        let purpose = confirm_minutes.map_or("", |_| ", to confirm it");
        live.say(&format!("{offered:.0} records/s{purpose}:"));
        let outcome = runner::run(setup, target, options, live, interrupted)?;
        let missed = plan.slo.missed_by(&outcome, offered);
        let figures = &outcome.series.response;
        let (p50, p99) = (figures.at(0.5) as f64 / 1e3, figures.at(0.99) as f64 / 1e3);
        let summary = missed.as_deref().unwrap_or("good");
        live.say(&format!("  p50 {p50:.2} ms, p99 {p99:.2} ms: {summary}"));
        Ok::<_, SetupError>(Step {
            offered,
            outcome,
            missed,
            is_confirmation: confirm_minutes.is_some(),
        })
    };
    let ends_search = |step: &Step| {
        step.outcome.ended == Ended::Incomplete || interrupted.load(Ordering::Relaxed)
    };
    let is_result = |step: &Step| {
        // At a very low rate no batch is full within a step, which then has measured nothing.
        step.outcome.records() > 0
            && step.missed.is_none()
            && step.is_confirmation == plan.confirm_minutes.is_some()
    };
    let mut steps: Vec<Step> = Vec::new();
    let mut run_steps = |search: &mut Search, confirm_minutes| {
        while let Some(offered) = search.next()
            && !steps.iter().any(ends_search)
        {
            let step = run_step(offered, confirm_minutes)?;
            search.record_result(step.missed.is_none());
            steps.push(step);
        }
        Ok::<_, SetupError>(())
    };
    run_steps(&mut search, None)?;
    if plan.confirm_minutes.is_some()
        && let Some(mut confirmation) = search.confirmation()
    {
        run_steps(&mut confirmation, plan.confirm_minutes)?;
    }
    steps.sort_by(|one, other| one.offered.total_cmp(&other.offered));
    let best = steps.iter().rposition(is_result);
    Ok(SearchResult {
        slo: plan.slo.to_string(),
        steps,
        best,
    })
}
