//! `millrace cluster balance` and `cluster replication-factor`: show a plan, and execute it on request. Shell.

use admin::cluster::{ANY, Cluster};
use anyhow::{Result, bail, ensure};
use controller::configs::MIN_ISR;
use host::escape::escaped;
use operations::describe::{check_topics_visible, describe_assignments, describe_sizes};
use operations::health::{UnsafeRemoval, check_removal};
use operations::reassign::min_isr::{min_isrs, refused_writes};
use operations::reassign::plan::{plan, removal_by_starting};
use operations::reassign::requests::due_elections;
use operations::reassign::task::{Task, Topics, matches_pattern};
use operations::reassign::{Executor, Outcome, explain};
use operations::sizes::Sizes;
use operations::state::ClusterState;
use planner::Goal;

use super::reassign::arguments::{BalanceArguments, PlanArguments, ReplicationFactorArguments};
use super::reassign::preview::Preview;
use super::reassign::printer::{INTERRUPTED, Printer};
use super::reassign::run_until_signal;
use crate::cli::row::Row;

pub(super) fn balance(cluster: &mut Cluster, arguments: &BalanceArguments) -> Result<()> {
    let task = Task {
        topics: Topics::Except(arguments.exclude_topics.clone()),
        disk_limit: Some(arguments.plan.disk_limit),
        ..Task::new(Goal::Balance)
    };
    let mut printer = Printer::new(arguments.plan.json);
    if arguments.cancel {
        let executor = Executor::new(task, arguments.plan.pace.pace());
        let count = executor.cancel(cluster, &mut |event| printer.event(event))?;
        printer.cancelled(count);
        return Ok(());
    }
    let state = describe_assignments(cluster)?;
    let sizes = describe_sizes(cluster, &state)?;
    check_topics_visible(cluster, &state, &sizes)?;
    for pattern in &arguments.exclude_topics {
        if !state.topics().any(|topic| matches_pattern(pattern, topic)) {
            printer.warning(&format!(
                "--exclude-topics: no topic matches {}",
                escaped(pattern)
            ));
        }
    }
    show(cluster, &printer, &state, &sizes, &task, &arguments.plan)?;
    execute(cluster, &mut printer, task, &arguments.plan)
}

pub(super) fn change_replication_factor(
    cluster: &mut Cluster,
    arguments: &ReplicationFactorArguments,
) -> Result<()> {
    let factor = usize::from(arguments.factor);
    let task = Task {
        topics: Topics::Only(arguments.topics.clone()),
        disk_limit: Some(arguments.plan.disk_limit),
        ..Task::new(Goal::ReplicationFactor(factor))
    };
    let mut printer = Printer::new(arguments.plan.json);
    let state = describe_assignments(cluster)?;
    for topic in &arguments.topics {
        let name = escaped(topic);
        ensure!(
            state.topics().any(|known| known == topic),
            "topic {name} does not exist, or this user may not describe it"
        );
        let min_isr = min_isrs(cluster, &[topic])?.remove(topic);
        if let Some(min_isr) = min_isr.filter(|min_isr| *min_isr > factor) {
            printer.warning(&format!(
                "topic {name} has {MIN_ISR}={min_isr}, which a replication factor of {factor} cannot provide"
            ));
        }
    }
    let sizes = describe_sizes(cluster, &state)?;
    show(cluster, &printer, &state, &sizes, &task, &arguments.plan)?;
    execute(cluster, &mut printer, task, &arguments.plan)
}

/// Prints the plan. A dry run also says what the plan does not achieve, or else that nothing is to do.
fn show(
    cluster: &mut Cluster,
    printer: &Printer,
    state: &ClusterState,
    sizes: &Sizes,
    task: &Task,
    arguments: &PlanArguments,
) -> Result<()> {
    let plan = plan(state, sizes, task);
    if let Some(obstacle) = explain::blocked(&plan.blocked) {
        bail!(obstacle);
    }
    let elections = due_elections(cluster, task, state).len();
    Preview::new(state, sizes, &plan).print(printer, arguments.pace.pace().rate, elections);
    if arguments.execute {
        return Ok(());
    }
    if let Some(warning) = refused_writes(cluster, &plan.pending)? {
        printer.warning(&warning);
    }
    if let Some(removal) = removal_by_starting(&plan.pending) {
        match check_removal(cluster, &removal) {
            Err(error) if !error.is::<UnsafeRemoval>() => {
                printer.warning(&format!("the safety check did not complete; it needs the advertised address of each broker: {error}"));
            }
            checked => checked?,
        }
    }
    let mut notes = Vec::from_iter(task.reason_to_wait(state, sizes));
    notes.extend(explain::unmet(state, &plan.unmet));
    if plan.partition_count() + plan.unrelated.len() + elections > 0 {
        notes.push(String::from(
            "this was a dry run: add --execute to carry out the plan",
        ));
    } else if notes.is_empty() {
        notes.push(if let Goal::ReplicationFactor(factor) = task.goal {
            format!("nothing to do: every partition has {factor} replicas")
        } else {
            String::from("nothing to do: the replicas and preferred leaders of each topic, and of all together, are at most one apart")
        });
    }
    for note in notes {
        printer.line(&Row::new("note").with("text", note.as_str()), &note);
    }
    Ok(())
}

/// Does nothing in a dry run.
fn execute(
    cluster: &mut Cluster,
    printer: &mut Printer,
    task: Task,
    arguments: &PlanArguments,
) -> Result<()> {
    if !arguments.execute {
        return Ok(());
    }
    // Any broker will do if the bootstrap server fails meanwhile.
    cluster.prefer_other_brokers(ANY)?;
    let executor = Executor::new(task, arguments.pace.pace());
    match run_until_signal(executor, cluster, &mut |event| printer.event(event))? {
        Outcome::Complete { lacks_space } => {
            ensure!(
                !lacks_space,
                "the disk limit keeps the cluster from being balanced: add disk space, or raise --disk-limit"
            );
            let text = "the plan is complete, and its throttles are removed";
            printer.line(&Row::new("complete"), text);
            Ok(())
        }
        Outcome::Interrupted => bail!(INTERRUPTED),
        Outcome::Blocked(blocked) => bail!(explain::blocked(&blocked).unwrap_or_default()),
    }
}
