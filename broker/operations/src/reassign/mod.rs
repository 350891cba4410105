//! Executes the reassignments of a task, for every command that moves partitions and for automatic balancing. Shell.
//!
//! Every poll describes the cluster and plans anew, so topics that are created meanwhile are included, and a command can
//! be killed and repeated. A task with targets only has its remaining moves checked. It uses only Kafka's admin requests.

pub mod explain;
pub mod min_isr;
pub mod plan;
pub mod progress;
pub mod requests;
mod schedule;
pub mod task;
mod throttle;
pub mod throttle_values;
pub mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::cluster::error::{BrokerError, is_denial, is_refusal};
use admin::cluster::{Cluster, TopicPartition};
use admin::text::{join, some_of, with_causes};
use anyhow::{Result, bail, ensure};
use planner::Goal;
use protocol::error_code::ErrorCode;
use runtime::clock;

use self::min_isr::refused_writes;
use self::plan::{
    Blocked, Move, Plan, plan, removal_by_cancelling, removal_by_starting, running_moves,
};
use self::progress::{Progress, Tracker};
use self::requests::{alter_reassignments, due_elections, elect_preferred_leaders};
use self::schedule::Schedule;
use self::task::{Task, Topics};
use self::throttle::Throttle;
use super::describe::{check_topics_visible, describe_assignments, describe_sizes};
use super::sizes::Sizes;
use super::state::ClusterState;
use crate::health::{UnsafeRemoval, check_removal};

/// The default time after which a reassignment that does not advance is reported.
pub const STALL_TIMEOUT: Duration = Duration::from_mins(1);
/// The pause after a poll is as long as the poll took, within these limits, to spare a large cluster.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// How long polls may fail, to outlast a restart or a controller failover.
const RETRY_TIMEOUT: Duration = Duration::from_mins(2);
/// Polls to wait for a target broker, which may still be starting.
const BLOCKED_POLLS_MAX: u32 = 3;

#[derive(Clone, Copy, Debug)]
pub struct MoveLimits {
    /// Bytes per second for each broker and direction; `None` for no limit.
    pub rate: Option<u64>,
    pub stall_timeout: Duration,
}

/// What the caller wants of the next poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Steering {
    Continue,
    /// Start nothing for now.
    Pause,
    /// Start nothing, and end when the running reassignments are complete.
    Stop,
    /// End at once, and leave the running reassignments and their throttles to a later run.
    Abandon,
}

#[derive(Debug)]
pub enum Event {
    /// The result of a poll.
    Progress(Progress),
    /// Something that delays the reassignments or that they do not achieve, with its remedy.
    Warning(String),
    /// The first poll after [`Steering::Stop`] begins.
    Stopping,
}

/// How a run ended. Unless it was abandoned, none of its reassignments is running, and its throttles are removed.
#[derive(Debug)]
pub enum Outcome {
    Complete {
        /// Whether the disk limit has kept a cluster from being balanced.
        lacks_space: bool,
    },
    /// Stopped or abandoned.
    Interrupted,
    Blocked(Vec<Blocked>),
}

#[derive(Debug)]
pub struct Executor {
    task: Task,
    throttle: Throttle,
    /// If not, a principal that may not change throttles moves partitions without them.
    pub needs_throttle: bool,
    stall_timeout: Duration,
    schedule: Schedule,
    tracker: Tracker,
    steering: Steering,
    /// The target replicas of the reassignments that this run has started, or has found throttled by another run.
    own: BTreeMap<TopicPartition, Vec<i32>>,
    blocked_polls: u32,
    has_checked_min_isr: bool,
    /// When a reason to wait was last reported.
    waiting_reported_at: Option<Duration>,
    /// Whether the controller is asked to refuse a change of the replication factor. Before Kafka 4.1 it cannot.
    guards_factor: bool,
}

impl Executor {
    pub fn new(task: Task, pace: MoveLimits) -> Self {
        Self {
            guards_factor: !task.may_change_replication_factor(),
            schedule: Schedule::new(task.targets.is_some()),
            task,
            throttle: Throttle::new(pace.rate),
            needs_throttle: true,
            stall_timeout: pace.stall_timeout,
            tracker: Tracker::default(),
            steering: Steering::Continue,
            own: BTreeMap::new(),
            blocked_polls: 0,
            has_checked_min_isr: false,
            waiting_reported_at: None,
        }
    }

    pub fn goal(&self) -> &Goal {
        &self.task.goal
    }

    pub fn run(
        mut self,
        cluster: &mut Cluster,
        steer: &mut dyn FnMut() -> Steering,
        report: &mut dyn FnMut(Event),
    ) -> Result<Outcome> {
        let mut failing_since = None;
        loop {
            let steering = steer();
            if steering == Steering::Abandon {
                return Ok(Outcome::Interrupted);
            }
            if steering == Steering::Stop && self.steering != Steering::Stop {
                report(Event::Stopping);
            }
            self.steering = steering;
            let began = clock::monotonic();
            match self.poll(cluster, report) {
                Ok(Some(outcome)) => return self.check_rates_removed(report).map(|()| outcome),
                Ok(None) => failing_since = None,
                Err(error) if is_refusal(&error) || error.is::<UnsafeRemoval>() => {
                    // The refusal is the error to report, also if it prevents this.
                    drop(self.throttle_only_running(cluster, report));
                    return Err(error);
                }
                Err(error) => match failing_since {
                    Some(since) if began - since > RETRY_TIMEOUT => {
                        return Err(error.context("gave up; run this command again to continue"));
                    }
                    Some(_) => {}
                    None => {
                        failing_since = Some(began);
                        report(Event::Warning(format!("{}; retrying", with_causes(&error))));
                    }
                },
            }
            cluster.pause((clock::monotonic() - began).clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }

    /// Cancels the own reassignments that lead to the goal, and removes their throttles. Returns their number.
    pub fn cancel(mut self, cluster: &mut Cluster, report: &mut dyn FnMut(Event)) -> Result<usize> {
        let state = describe_assignments(cluster)?;
        self.recognize_own(cluster, &state, report)?;
        let leads_to_goal = |running: &Move<'_>| {
            self.is_own(running) && running.replicas.iter().all(|id| self.task.goal.allows(*id))
        };
        let (cancelled, others): (Vec<_>, Vec<_>) =
            running_moves(&state).into_iter().partition(leads_to_goal);
        ensure!(
            !self.is_migration() || !cancelled.is_empty() || others.is_empty(),
            "the reassignments in progress lead to other brokers: name the same target as the command that started them"
        );
        let (kept, cancelled): (Vec<_>, Vec<_>) =
            cancelled.into_iter().partition(Move::is_unsafe_to_cancel);
        if let Some(removal) = removal_by_cancelling(&cancelled) {
            check_removal(cluster, &removal)?;
        }
        let cancellations = cancelled.iter().map(|running| (running.partition, None));
        alter_reassignments(cluster, cancellations, true)?;
        if !kept.is_empty() {
            self.throttle.retain(cluster, &kept)?;
            bail!(
                "cancelled {} reassignments, but not that of {}, which depends on its new replicas: repeat this command when its old replicas are in sync, or when it is complete",
                cancelled.len(),
                some_of(kept.iter().map(|running| running.partition.name()))
            );
        }
        self.apply_throttle(cluster, &state, &[], report)?;
        self.check_rates_removed(report)?;
        if !others.is_empty() {
            report(Event::Warning(format!(
                "the reassignment of {} continues, since it is unthrottled or another tool's: see kafka-reassign-partitions --cancel",
                some_of(others.iter().map(|other| other.partition.name()))
            )));
        }
        Ok(cancelled.len())
    }

    fn poll(
        &mut self,
        cluster: &mut Cluster,
        report: &mut dyn FnMut(Event),
    ) -> Result<Option<Outcome>> {
        let state = describe_assignments(cluster)?;
        let sizes = describe_sizes(cluster, &state)?;
        self.recognize_own(cluster, &state, report)?;
        let now = clock::monotonic();
        let mut plan = plan(&state, &sizes, &self.task);
        let own = plan.unrelated.extract_if(.., |other| self.is_own(other));
        plan.running.extend(own);
        if !self.has_checked_min_isr && !plan.pending.is_empty() {
            if let Some(warning) = refused_writes(cluster, &plan.pending)? {
                report(Event::Warning(warning));
            }
            self.has_checked_min_isr = true;
        }

        let must_wait = self.must_wait(now, &state, &sizes, report);
        let is_blocked = !must_wait && !plan.blocked.is_empty();
        self.blocked_polls = if is_blocked {
            self.blocked_polls + 1
        } else {
            0
        };
        let may_start = !must_wait && !is_blocked && self.steering == Steering::Continue;
        let mut starting = self.schedule.next(&state, &sizes, &plan);
        starting.retain(|_| may_start);
        if !starting.is_empty()
            && let Some(removal) = removal_by_starting(&plan.pending)
        {
            check_removal(cluster, &removal)?;
        }
        for planned in &starting {
            self.own
                .insert(planned.partition.id(), planned.replicas.clone());
        }

        let active = [plan.running.as_slice(), &starting].concat();
        self.apply_throttle(cluster, &state, &active, report)?;
        self.start(cluster, &starting)?;
        if may_start && self.task.targets.is_some() && plan.partition_count() > 0 {
            self.elect_early(cluster, &state, &plan)?;
        }

        report(Event::Progress(
            self.tracker.update(now, &plan, &active, &sizes),
        ));
        for stall in self
            .tracker
            .stalls(now, self.stall_timeout, &state, &active)
        {
            report(Event::Warning(stall));
        }
        // Whether a cluster is balanced cannot be told while a part of it is missing.
        let is_certain =
            !self.schedule.is_stale() && (may_start || self.task.goal != Goal::Balance);
        Ok(if plan.partition_count() == 0 && is_certain {
            let is_complete = self.finish(cluster, &state, &sizes, &plan, report)?;
            let lacks_space = plan.unmet.iter().any(explain::lacks_space);
            is_complete.then_some(Outcome::Complete { lacks_space })
        } else if !active.is_empty() {
            None
        } else if self.steering == Steering::Stop {
            Some(Outcome::Interrupted)
        } else {
            (self.blocked_polls > BLOCKED_POLLS_MAX).then_some(Outcome::Blocked(plan.blocked))
        })
    }

    /// Elects the preferred leaders that are final, so that a busy broker is relieved while the copies run.
    fn elect_early(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        plan: &Plan<'_>,
    ) -> Result<()> {
        let pending = BTreeSet::from_iter(plan.pending.iter().map(|it| it.partition.id()));
        let mut due = due_elections(cluster, &self.task, state);
        due.retain(|partition| !pending.contains(&partition.id()));
        let elections = self.schedule.next_elections(&due);
        if elections.is_empty() {
            return Ok(());
        }
        elect_preferred_leaders(cluster, &elections)
    }

    /// Elects the preferred leaders, some in each call, and then reports what was not achieved. Returns whether it is done.
    fn finish(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        sizes: &Sizes,
        plan: &Plan<'_>,
        report: &mut dyn FnMut(Event),
    ) -> Result<bool> {
        let due = due_elections(cluster, &self.task, state);
        let elections = self.schedule.next_elections(&due);
        if !elections.is_empty() {
            return elect_preferred_leaders(cluster, &elections).map(|()| false);
        }
        if matches!(self.task.topics, Topics::Except(_)) {
            check_topics_visible(cluster, state, sizes)?;
        }
        let mut warnings = explain::unmet(state, &plan.unmet);
        if !due.is_empty() {
            warnings.push(format!(
                "the preferred leader of {} was not elected: see kafka-leader-election",
                some_of(due.iter().map(|partition| partition.name()))
            ));
        }
        if self.task.goal == Goal::Balance && !plan.unrelated.is_empty() {
            warnings.push(format!(
                "left the reassignment of {} alone, which another tool has started",
                some_of(plan.unrelated.iter().map(|other| other.partition.name()))
            ));
        }
        for warning in warnings {
            report(Event::Warning(warning));
        }
        Ok(true)
    }

    /// The throttle of a reassignment is the only record that an earlier run has started it.
    fn recognize_own(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let read = self.throttle.read(cluster, state);
        self.tolerate_denial(cluster, read, report)?;
        for running in running_moves(state) {
            if self.throttle.covers(&running) {
                self.own.insert(running.partition.id(), running.replicas);
            }
        }
        Ok(())
    }

    /// A migration takes over every reassignment of a partition that it has to move.
    fn is_own(&self, planned: &Move<'_>) -> bool {
        self.own.get(&planned.partition.id()) == Some(&planned.replicas)
            || (self.is_migration() && self.task.waits_for(planned.partition))
    }

    fn is_migration(&self) -> bool {
        matches!(self.task.goal, Goal::MoveTo { .. })
    }

    fn start(&mut self, cluster: &mut Cluster, moves: &[Move<'_>]) -> Result<()> {
        let targets = moves
            .iter()
            .map(|planned| (planned.partition, Some(planned.replicas.clone())));
        let started = alter_reassignments(cluster, targets, !self.guards_factor);
        let code = started.as_ref().err().and_then(BrokerError::code_of);
        if self.guards_factor && code == Some(ErrorCode::UnsupportedVersion) {
            self.guards_factor = false;
            return self.start(cluster, moves);
        }
        started
    }

    /// Returns whether the task has a reason to wait, and reports it.
    fn must_wait(
        &mut self,
        now: Duration,
        state: &ClusterState,
        sizes: &Sizes,
        report: &mut dyn FnMut(Event),
    ) -> bool {
        let Some(reason) = self.task.reason_to_wait(state, sizes) else {
            self.waiting_reported_at = None;
            return false;
        };
        let is_due = self
            .waiting_reported_at
            .is_none_or(|time| now - time >= self.stall_timeout);
        // A caller that pauses has its own reason.
        if is_due && self.steering != Steering::Pause {
            self.waiting_reported_at = Some(now);
            report(Event::Warning(reason));
        }
        true
    }

    fn apply_throttle(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        active: &[Move<'_>],
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let mut throttled = active.to_vec();
        throttled.retain(|planned| planned.copies() && self.is_own(planned));
        let applied = self.throttle.apply(cluster, state, &throttled, report);
        self.tolerate_denial(cluster, applied, report)
    }

    fn tolerate_denial(
        &mut self,
        cluster: &mut Cluster,
        throttled: Result<()>,
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        if self.needs_throttle || !throttled.as_ref().is_err_and(is_denial) {
            return throttled;
        }
        self.throttle.give_up(cluster, report);
        report(Event::Warning(format!(
            "the reassignments are not throttled, because {} lacks DescribeConfigs or AlterConfigs on the cluster or on a topic",
            cluster.client_principal()
        )));
        Ok(())
    }

    fn throttle_only_running(
        &mut self,
        cluster: &mut Cluster,
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let state = describe_assignments(cluster)?;
        self.recognize_own(cluster, &state, report)?;
        self.apply_throttle(cluster, &state, &running_moves(&state), report)
    }

    fn check_rates_removed(&self, report: &mut dyn FnMut(Event)) -> Result<()> {
        let stays = |id: &i32| self.is_migration() || self.task.goal.allows(*id);
        for broker in self.throttle.unexamined_brokers().filter(stays) {
            let remedy = if self.is_migration() {
                "repeat this command with --cancel"
            } else {
                "run millrace cluster balance --cancel"
            };
            report(Event::Warning(format!(
                "broker {broker} is not available and may have the throttle rate of an earlier run: if it returns, {remedy}"
            )));
        }
        let brokers = self.throttle.brokers_with_rate();
        ensure!(
            brokers.is_empty(),
            "broker {} is not available and still has the throttle rate: run this command again when it is back",
            join(&brokers, ", ")
        );
        Ok(())
    }
}
