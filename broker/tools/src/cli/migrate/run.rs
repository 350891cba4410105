//! `millrace migrate run`: moves all partitions to the target brokers, and prints the progress. Shell.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use runtime::clock;

use super::arguments::RunArguments;
use super::targets::{self, Incoming};
use super::{inspect, readiness};
use crate::cli::cluster::reassign::plan::{Goal, plan};
use crate::cli::cluster::reassign::progress::Progress;
use crate::cli::cluster::reassign::throttle::Throttle;
use crate::cli::cluster::reassign::{Event, Executor, Outcome};
use crate::cli::cluster::sizes::Sizes;
use crate::cli::cluster::state::ClusterState;
use crate::cli::row::{Row, table};
use crate::cli::{print, print_error};
use crate::cluster::Cluster;
use crate::output::interruption;
use crate::text::{join, size};

/// The time between two lines of progress in text output. JSON output has one for each poll.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

pub(super) fn run(cluster: &mut Cluster, arguments: &RunArguments) -> Result<()> {
    ensure!(
        readiness::is_kraft(&inspect::features(cluster)?),
        readiness::NOT_KRAFT
    );
    let (state, sizes) = inspect::all_partitions(cluster)?;
    let millrace = inspect::millrace_brokers(cluster, &state)?;
    let mut brokers = targets::select(&arguments.target, &state, &millrace);
    let mut printer = Printer {
        json: arguments.json,
        printed_at: None,
    };
    if arguments.cancel {
        // The loss of a target is a reason to cancel.
        let destinations = state
            .partitions
            .iter()
            .flat_map(|partition| &partition.adding);
        brokers.extend(destinations.filter(|id| !state.is_available(**id)));
        let count =
            executor(arguments, &brokers).cancel(cluster, &mut |event| printer.event(event))?;
        let text = format!("cancelled {count} reassignments and removed the throttles");
        printer.line(&Row::new("cancelled").with("reassignments", count), &text);
        return Ok(());
    }

    targets::check_available(&arguments.target, &state, &brokers)?;
    let plan = plan(&state, &goal(arguments, &brokers));
    if let Some(obstacle) = targets::explain(&plan.blocked, &brokers) {
        bail!(obstacle);
    }
    let incoming = targets::incoming(&plan, &sizes);
    targets::check_space(&incoming, &sizes)?;
    printer.targets(&state, &sizes, &brokers, &incoming);
    if arguments.dry_run {
        return Ok(());
    }

    let is_interrupted = interruption()?;
    match executor(arguments, &brokers)
        .run(cluster, &is_interrupted, &mut |event| printer.event(event))?
    {
        Outcome::Complete => {
            let brokers = join(&brokers, ",");
            let text = format!("all partitions are on brokers {brokers}");
            printer.line(&Row::new("complete").with("brokers", brokers), &text);
            Ok(())
        }
        Outcome::Interrupted => {
            bail!("stopped, and removed the throttles: run this command again to continue")
        }
        Outcome::Blocked(blocked) => {
            bail!(targets::explain(&blocked, &brokers).unwrap_or_default())
        }
    }
}

fn goal(arguments: &RunArguments, brokers: &BTreeSet<i32>) -> Goal {
    Goal::MoveTo {
        brokers: brokers.clone(),
        may_lose_racks: arguments.target.allow_fewer_racks,
    }
}

fn executor(arguments: &RunArguments, brokers: &BTreeSet<i32>) -> Executor {
    let throttle = Throttle::new(arguments.throttle.0);
    Executor::new(
        goal(arguments, brokers),
        Some(throttle),
        Duration::from_secs(arguments.stall_timeout),
    )
}

/// A failure to write does not stop the reassignments.
struct Printer {
    json: bool,
    printed_at: Option<Duration>,
}

impl Printer {
    fn line(&self, row: &Row, text: &str) {
        print(&if self.json {
            row.render(true)
        } else {
            format!("{text}\n")
        });
    }

    fn targets(
        &self,
        state: &ClusterState,
        sizes: &Sizes,
        brokers: &BTreeSet<i32>,
        incoming: &BTreeMap<i32, Incoming>,
    ) {
        let row = |id: &i32| {
            let incoming = incoming.get(id).copied().unwrap_or_default();
            Row::new("target")
                .with("id", *id)
                .with("rack", state.rack_of(*id))
                .with("new_replicas", incoming.replicas)
                .with("new_bytes", incoming.bytes)
                .with("free_bytes", sizes.usable(*id))
        };
        let rows: Vec<Row> = brokers.iter().map(row).collect();
        print(&if self.json {
            rows.iter().map(|row| row.render(true)).collect()
        } else {
            table(&rows)
        });
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Progress(progress) => self.progress(&progress),
            Event::Warning(text) if self.json => {
                self.line(&Row::new("warning").with("text", text), "")
            }
            Event::Warning(text) => print_error(&text),
        }
    }

    fn progress(&mut self, progress: &Progress) {
        let now = clock::monotonic();
        let is_due = self
            .printed_at
            .is_none_or(|time| now - time >= PROGRESS_INTERVAL);
        if !is_due && !self.json && progress.partitions_left > 0 {
            return;
        }
        self.printed_at = Some(now);
        let row = Row::new("progress")
            .with("partitions_left", progress.partitions_left)
            .with("partitions_moving", progress.partitions_moving)
            .with("bytes_copied", progress.bytes_copied)
            .with("bytes_left", progress.bytes_left)
            .with("seconds_left", progress.seconds_left);
        let estimate = match progress.seconds_left {
            None | Some(0) => String::new(),
            Some(seconds @ ..120) => format!(", about {seconds} s"),
            Some(seconds) => format!(", about {} min", seconds / 60),
        };
        let text = format!(
            "copied {}; {} left in {} partitions ({} moving){estimate}",
            size(progress.bytes_copied),
            size(progress.bytes_left),
            progress.partitions_left,
            progress.partitions_moving
        );
        self.line(&row, &text);
    }
}
