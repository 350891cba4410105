//! `millrace cluster balance` and `cluster replication-factor`: show a plan, and execute it on request. Shell.

use std::time::Duration;

use admin::cluster::{ANY, Cluster};
use admin::text::some_of;
use anyhow::{Result, bail, ensure};
use controller::configs::MIN_ISR;
use host::escape::escaped;
use operations::describe::{check_topics_visible, describe_assignments, describe_sizes};
use operations::health::{UnsafeRemoval, check_removal};
use operations::reassign::min_isr::{min_isrs, refused_writes};
use operations::reassign::plan::{plan, removal_by_starting};
use operations::reassign::requests::due_elections;
use operations::reassign::task::{Task, Topics, matches_pattern};
use operations::reassign::traffic::{self, Balance};
use operations::reassign::{Executor, Outcome, explain};
use operations::sizes::Sizes;
use operations::state::ClusterState;
use planner::Goal;

use super::reassign::arguments::{BalanceArguments, PlanArguments, ReplicationFactorArguments};
use super::reassign::preview::{Preview, load_rows};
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
    if arguments.by_traffic {
        traffic::check_measurable(cluster, &task, &state, &sizes)?;
        return balance_by_traffic(cluster, &mut printer, task, arguments);
    }
    let done = "nothing to do: the replicas and preferred leaders of each topic, and of all together, are at most one apart";
    let notes = show(cluster, &printer, &state, &sizes, &task, &arguments.plan)?;
    print_notes(&printer, notes, done);
    execute(cluster, &mut printer, task, &arguments.plan, false)
}

fn balance_by_traffic(
    cluster: &mut Cluster,
    printer: &mut Printer,
    mut task: Task,
    arguments: &BalanceArguments,
) -> Result<()> {
    let seconds = arguments.measure;
    let measurement = traffic::measure(cluster, Duration::from_secs(seconds), || {
        let row = Row::new("measuring").with("seconds", seconds);
        printer.line(&row, &format!("measuring the traffic for {seconds} s"));
    })?;
    let state = &measurement.state;
    let sizes = describe_sizes(cluster, state)?;
    traffic::check_measurable(cluster, &task, state, &sizes)?;
    let Balance {
        targets,
        brokers,
        warnings,
        lacks_space,
        nothing_to_do,
    } = traffic::balance(&measurement, &sizes, &task, arguments.tolerance);
    let is_empty = targets.is_empty();
    task.targets = Some(targets);
    printer.table(&load_rows(&brokers, printer.json));
    let notes = show(cluster, printer, state, &sizes, &task, &arguments.plan)?;
    if arguments.plan.execute {
        for warning in &warnings {
            printer.warning(warning);
        }
        if warnings.is_empty() && is_empty {
            print_notes(printer, Some(Vec::new()), &nothing_to_do);
        }
    } else {
        let notes = notes.map(|notes| [warnings, notes].concat());
        print_notes(printer, notes, &nothing_to_do);
    }
    execute(cluster, printer, task, &arguments.plan, lacks_space)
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
    let notes = show(cluster, &printer, &state, &sizes, &task, &arguments.plan)?;
    let done = format!("nothing to do: every partition has {factor} replicas");
    print_notes(&printer, notes, &done);
    execute(cluster, &mut printer, task, &arguments.plan, false)
}

/// Prints the plan. For a dry run it returns the notes to end with: what the plan does not achieve, and how to execute it.
fn show(
    cluster: &mut Cluster,
    printer: &Printer,
    state: &ClusterState,
    sizes: &Sizes,
    task: &Task,
    arguments: &PlanArguments,
) -> Result<Option<Vec<String>>> {
    let plan = plan(state, sizes, task);
    if let Some(obstacle) = explain::blocked(&plan.blocked) {
        bail!(obstacle);
    }
    let elections = due_elections(cluster, task, state).len();
    Preview::new(state, sizes, &plan).print(printer, arguments.pace.pace().rate, elections);
    if arguments.execute {
        return Ok(None);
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
    }
    Ok(Some(notes))
}

/// A dry run without any note has found nothing to do.
fn print_notes(printer: &Printer, notes: Option<Vec<String>>, nothing_to_do: &str) {
    let Some(mut notes) = notes else {
        return;
    };
    if notes.is_empty() {
        notes.push(nothing_to_do.to_owned());
    }
    for note in notes {
        printer.line(&Row::new("note").with("text", note.as_str()), &note);
    }
}

/// Does nothing in a dry run. `is_plan_short_of_space` is for a task with targets, whose executor cannot know that.
fn execute(
    cluster: &mut Cluster,
    printer: &mut Printer,
    task: Task,
    arguments: &PlanArguments,
    is_plan_short_of_space: bool,
) -> Result<()> {
    if !arguments.execute {
        return printer.finish_dry_run();
    }
    // Any broker will do if the bootstrap server fails meanwhile.
    cluster.prefer_other_brokers(ANY)?;
    let has_targets = task.targets.is_some();
    let executor = Executor::new(task, arguments.pace.pace());
    match run_until_signal(executor, cluster, &mut |event| printer.event(event))? {
        Outcome::Complete { lacks_space } => {
            ensure!(
                !lacks_space && !is_plan_short_of_space,
                "the disk limit keeps the cluster from being balanced: add disk space, or raise --disk-limit"
            );
            let text = "the plan is complete, and its throttles are removed";
            printer.line(&Row::new("complete"), text);
            Ok(())
        }
        Outcome::Interrupted => bail!(INTERRUPTED),
        Outcome::Blocked(blocked) if has_targets => bail!(
            "the broker that was chosen for {} is now cordoned, gone, or would exceed the disk limit: run this command again for a new plan",
            some_of(blocked.iter().map(|blocked| &blocked.partition))
        ),
        Outcome::Blocked(blocked) => bail!(explain::blocked(&blocked).unwrap_or_default()),
    }
}
