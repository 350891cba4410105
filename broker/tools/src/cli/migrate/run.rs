//! `millrace migrate run`: moves all partitions to the target brokers, and prints the progress. Shell.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::Cluster;
use admin::text::join;
use anyhow::{Result, bail, ensure};
use operations::reassign::plan::{Traffic, plan, traffic};
use operations::reassign::task::Task;
use operations::reassign::{Executor, Outcome};
use operations::sizes::Sizes;
use operations::state::ClusterState;
use planner::Goal;

use super::arguments::RunArguments;
use super::{inspect, readiness, targets};
use crate::cli::cluster::reassign::printer::{INTERRUPTED, Printer};
use crate::cli::cluster::reassign::run_until_signal;
use crate::cli::row::Row;

pub(super) fn run(cluster: &mut Cluster, arguments: &RunArguments) -> Result<()> {
    ensure!(
        readiness::is_kraft(&cluster.features()?),
        readiness::NOT_KRAFT
    );
    let (state, sizes) = inspect::all_partitions(cluster)?;
    let millrace = inspect::millrace_brokers(cluster, &state)?;
    let mut brokers = targets::select(&arguments.target, &state, &millrace);
    let mut printer = Printer::new(arguments.json);
    if arguments.cancel {
        // The loss of a target is a reason to cancel.
        let destinations = state
            .partitions
            .iter()
            .flat_map(|partition| &partition.adding);
        brokers.extend(destinations.filter(|id| !state.is_available(**id)));
        let count =
            executor(arguments, &brokers).cancel(cluster, &mut |event| printer.event(event))?;
        printer.cancelled(count);
        return Ok(());
    }

    targets::check_available(&arguments.target, &state, &brokers)?;
    let plan = plan(&state, &sizes, &task(arguments, &brokers));
    if let Some(obstacle) = targets::explain(&plan.blocked, &brokers) {
        bail!(obstacle);
    }
    let traffic = traffic(plan.running.iter().chain(&plan.pending), &sizes);
    targets::check_space(&traffic, &sizes)?;
    printer.table(&target_rows(&state, &sizes, &brokers, &traffic));
    if arguments.dry_run {
        return printer.finish_dry_run();
    }

    let executor = executor(arguments, &brokers);
    match run_until_signal(executor, cluster, &mut |event| printer.event(event))? {
        Outcome::Complete { .. } => {
            let brokers = join(&brokers, ",");
            let text = format!("all partitions are on brokers {brokers}");
            printer.line(&Row::new("complete").with("brokers", brokers), &text);
            Ok(())
        }
        Outcome::Interrupted => bail!(INTERRUPTED),
        Outcome::Blocked(blocked) => {
            bail!(targets::explain(&blocked, &brokers).unwrap_or_default())
        }
    }
}

fn task(arguments: &RunArguments, brokers: &BTreeSet<i32>) -> Task {
    Task::new(Goal::MoveTo {
        brokers: brokers.clone(),
        may_lose_racks: arguments.target.allow_fewer_racks,
    })
}

fn executor(arguments: &RunArguments, brokers: &BTreeSet<i32>) -> Executor {
    Executor::new(task(arguments, brokers), arguments.pace.pace())
}

fn target_rows(
    state: &ClusterState,
    sizes: &Sizes,
    brokers: &BTreeSet<i32>,
    traffic: &BTreeMap<i32, Traffic>,
) -> Vec<Row> {
    let row = |id: &i32| {
        let traffic = traffic.get(id).copied().unwrap_or_default();
        Row::new("target")
            .with("id", *id)
            .with("rack", state.rack_of(*id))
            .with("new_replicas", traffic.new_replicas)
            .with("new_bytes", traffic.received)
            .with("free_bytes", sizes.usable(*id))
    };
    brokers.iter().map(row).collect()
}
