//! Executes the reassignments that reach a goal, for `cluster decommission` and `migrate run`. Shell.
//!
//! Every poll describes the cluster and plans anew, so topics that are created meanwhile are included, and a command can
//! be killed and repeated. It uses only Kafka's admin requests.

pub(crate) mod plan;
pub(crate) mod progress;
mod schedule;
pub(crate) mod throttle;
pub(crate) mod throttle_values;

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use protocol::error_code::ErrorCode;
use protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use runtime::clock;

use self::plan::{Blocked, Goal, Move, plan};
use self::progress::{Progress, Tracker};
use self::schedule::Schedule;
use self::throttle::Throttle;
use super::describe::{check_topics_visible, describe_assignments, describe_sizes};
use super::state::{ClusterState, Partition};
use crate::cluster::error::{BrokerError, check_with_message, is_refusal};
use crate::cluster::{Cluster, TIMEOUT_MS, by_topic};
use crate::text::join;

/// The default time after which a reassignment that does not advance is reported.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause after a poll is as long as the poll took, within these limits, to spare a large cluster.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// How long polls may fail, to outlast a restart or a controller failover.
const RETRY_TIMEOUT: Duration = Duration::from_secs(120);
/// Polls to wait for a target broker, which may still be starting.
const BLOCKED_POLLS_MAX: u32 = 3;

#[derive(Debug)]
pub(crate) enum Event {
    /// The result of a poll.
    Progress(Progress),
    /// Something that delays the reassignments, with its remedy.
    Warning(String),
}

/// How a run ended. In each case none of its reassignments is running, and its throttles are removed.
#[derive(Debug)]
pub(crate) enum Outcome {
    Complete,
    Interrupted,
    Blocked(Vec<Blocked>),
}

#[derive(Debug)]
pub(crate) struct Executor {
    goal: Goal,
    /// Without one, no config is read or changed.
    throttle: Option<Throttle>,
    stall_timeout: Duration,
    schedule: Schedule,
    tracker: Tracker,
    blocked_polls: u32,
    /// When a missing target broker was last reported.
    missing_reported_at: Option<Duration>,
    is_stopping: bool,
    /// Whether the controller is asked to refuse a change of the replication factor. Before Kafka 4.1 it cannot.
    guards_factor: bool,
}

impl Executor {
    pub(crate) fn new(goal: Goal, throttle: Option<Throttle>, stall_timeout: Duration) -> Self {
        Self {
            guards_factor: !matches!(
                goal,
                Goal::Drain {
                    may_shrink: true,
                    ..
                }
            ),
            goal,
            throttle,
            stall_timeout,
            schedule: Schedule::default(),
            tracker: Tracker::default(),
            blocked_polls: 0,
            missing_reported_at: None,
            is_stopping: false,
        }
    }

    /// Once `is_interrupted` holds, it starts no more reassignments and waits for the running ones.
    pub(crate) fn run(
        mut self,
        cluster: &mut Cluster,
        is_interrupted: &dyn Fn() -> bool,
        report: &mut dyn FnMut(Event),
    ) -> Result<Outcome> {
        let mut failing_since = None;
        loop {
            if is_interrupted() && !self.is_stopping {
                self.is_stopping = true;
                report(Event::Warning(String::from(
                    "interrupted: waiting for the running reassignments; a second signal exits at once and leaves them running",
                )));
            }
            let began = clock::monotonic();
            match self.poll(cluster, report) {
                Ok(Some(outcome)) => return self.check_rates_removed(report).map(|()| outcome),
                Ok(None) => failing_since = None,
                Err(error) if is_refusal(&error) => {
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
                        report(Event::Warning(format!("{error:#}; retrying")));
                    }
                },
            }
            cluster.pause((clock::monotonic() - began).clamp(PAUSE_MIN, PAUSE_MAX));
        }
    }

    /// Cancels the running reassignments that lead to the goal, and removes their throttles. Returns their number.
    pub(crate) fn cancel(
        mut self,
        cluster: &mut Cluster,
        report: &mut dyn FnMut(Event),
    ) -> Result<usize> {
        let state = describe_assignments(cluster)?;
        let mut running = plan(&state, &self.goal).running;
        running.retain(|running| running.replicas.iter().all(|id| self.goal.allows(*id)));
        ensure!(
            !running.is_empty() || !state.partitions.iter().any(Partition::is_reassigning),
            "the reassignments in progress lead to other brokers: name the same target as the command that started them"
        );
        let cancellations = running.iter().map(|running| (running.partition, None));
        alter_reassignments(cluster, cancellations, true)?;
        self.apply_throttle(cluster, &state, &[], report)?;
        self.check_rates_removed(report)?;
        Ok(running.len())
    }

    fn poll(
        &mut self,
        cluster: &mut Cluster,
        report: &mut dyn FnMut(Event),
    ) -> Result<Option<Outcome>> {
        let state = describe_assignments(cluster)?;
        let sizes = describe_sizes(cluster, &state)?;
        let now = clock::monotonic();
        let plan = plan(&state, &self.goal);

        let has_targets = self.check_targets(now, &state, report);
        let is_blocked = has_targets && !plan.blocked.is_empty();
        self.blocked_polls = if is_blocked {
            self.blocked_polls + 1
        } else {
            0
        };
        let may_start = has_targets && !is_blocked && !self.is_stopping;
        let mut starting = self.schedule.next(&plan);
        starting.retain(|_| may_start);

        let active = [plan.running.as_slice(), &starting].concat();
        self.apply_throttle(cluster, &state, &active, report)?;
        self.start(cluster, &starting)?;

        report(Event::Progress(
            self.tracker.update(now, &plan, &active, &sizes),
        ));
        for stall in self
            .tracker
            .stalls(now, self.stall_timeout, &state, &active)
        {
            report(Event::Warning(stall));
        }
        Ok(if plan.partition_count() == 0 {
            check_topics_visible(cluster, &state, &sizes)?;
            Some(Outcome::Complete)
        } else if !active.is_empty() {
            None
        } else if self.is_stopping {
            Some(Outcome::Interrupted)
        } else {
            (self.blocked_polls > BLOCKED_POLLS_MAX).then_some(Outcome::Blocked(plan.blocked))
        })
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

    /// Returns whether all target brokers are available, and reports those that are not.
    fn check_targets(
        &mut self,
        now: Duration,
        state: &ClusterState,
        report: &mut dyn FnMut(Event),
    ) -> bool {
        let missing = self.goal.missing_brokers(state);
        if missing.is_empty() {
            self.missing_reported_at = None;
        } else if self
            .missing_reported_at
            .is_none_or(|time| now - time >= self.stall_timeout)
        {
            self.missing_reported_at = Some(now);
            report(Event::Warning(format!(
                "broker {} is not available; no reassignment starts until it is back",
                join(&missing, ", ")
            )));
        }
        missing.is_empty()
    }

    fn apply_throttle(
        &mut self,
        cluster: &mut Cluster,
        state: &ClusterState,
        moves: &[Move<'_>],
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let throttle = self.throttle.as_mut();
        throttle.map_or(Ok(()), |throttle| {
            throttle.apply(cluster, state, moves, report)
        })
    }

    fn throttle_only_running(
        &mut self,
        cluster: &mut Cluster,
        report: &mut dyn FnMut(Event),
    ) -> Result<()> {
        let state = describe_assignments(cluster)?;
        let running = plan(&state, &self.goal).running;
        self.apply_throttle(cluster, &state, &running, report)
    }

    fn check_rates_removed(&self, report: &mut dyn FnMut(Event)) -> Result<()> {
        for broker in self.throttle.iter().flat_map(Throttle::unexamined_brokers) {
            report(Event::Warning(format!(
                "broker {broker} is not available and may have the throttle rate of an earlier run: if it returns, repeat this command with --cancel"
            )));
        }
        let brokers = self
            .throttle
            .as_ref()
            .map(Throttle::brokers_with_rate)
            .unwrap_or_default();
        ensure!(
            brokers.is_empty(),
            "broker {} is not available and still has the throttle rate: run this command again when it is back",
            join(&brokers, ", ")
        );
        Ok(())
    }
}

/// Starts a reassignment of each partition to its replicas, or cancels it if they are `None`.
fn alter_reassignments<'a>(
    cluster: &mut Cluster,
    changes: impl Iterator<Item = (&'a Partition, Option<Vec<i32>>)>,
    allow_replication_factor_change: bool,
) -> Result<()> {
    let entries = changes.map(|(partition, replicas)| {
        (
            &partition.topic,
            ReassignablePartition {
                partition_index: partition.index,
                replicas,
            },
        )
    });
    let topics = by_topic(entries, |name, partitions| ReassignableTopic {
        name,
        partitions,
    });
    if topics.is_empty() {
        return Ok(());
    }
    let request = AlterPartitionReassignmentsRequest {
        timeout_ms: TIMEOUT_MS,
        allow_replication_factor_change,
        topics,
    };
    let response = cluster.call_with_failover(&request)?;
    check_with_message(response.error_code, response.error_message)
        .context("cannot reassign partitions")?;
    // The topic was deleted, or the reassignment completed, since the cluster was described.
    let outdated = [
        ErrorCode::UnknownTopicOrPartition,
        ErrorCode::NoReassignmentInProgress,
    ]
    .map(ErrorCode::code);
    for topic in response.responses {
        for partition in topic.partitions {
            if !outdated.contains(&partition.error_code) {
                check_with_message(partition.error_code, partition.error_message).with_context(
                    || {
                        format!(
                            "cannot reassign {}-{}",
                            topic.name, partition.partition_index
                        )
                    },
                )?;
            }
        }
    }
    Ok(())
}
