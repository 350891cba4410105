//! Runs a load on a local cluster without filling the disk. Shell.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};
use runtime::clock;

use super::cluster::Cluster;
use super::figures::shortened;
use super::layout::Layout;
use super::site::Site;
use super::time::{since, sleep};
use crate::run::live::Live;
use crate::run::outcome::{Ended, Outcome};
use crate::run::run_once;
use crate::run::setup::SetupError;
use crate::workload::Workload;

/// At 3 GB/s, brokers write 60 MB in this time.
const WATCH_INTERVAL: Duration = Duration::from_millis(20);
const ATTEMPTS: usize = 3;
/// The next attempt gets this share of the load that filled the disk.
const RETRY_SHARE: f64 = 0.6;

/// Runs a workload on a new cluster. If it runs out of disk space, a shorter one is run instead:
/// the outcome has the workload that was measured.
pub(super) fn measure(site: &Site<'_>, layout: Layout, workload: &Workload) -> Result<Outcome> {
    let mut workload = workload.clone();
    for _ in 0..ATTEMPTS {
        let mut cluster = Cluster::start(site, layout)?;
        let began = clock::monotonic();
        let outcome = run(&mut cluster, &workload, None)?;
        if outcome.ended != Ended::Interrupted {
            return Ok(outcome);
        }
        let completed = completed_share(&outcome, since(began));
        workload = shortened(&workload, completed * RETRY_SHARE);
    }
    bail!("too little disk space, even for a shorter load: choose a disk with --data DIR")
}

fn completed_share(outcome: &Outcome, elapsed: Duration) -> f64 {
    let workload = &outcome.workload;
    let share = match workload.records {
        Some(records) => outcome.counts.acked as f64 / records as f64,
        None => {
            let seconds = elapsed.min(workload.warm_up()).as_secs_f64() + outcome.seconds;
            seconds / (workload.warm_up() + workload.duration()).as_secs_f64()
        }
    };
    share.min(1.0)
}

/// Runs a workload, and fails unless every record is accounted for. A load that reaches the
/// deadline or the limit of disk space ends as [`Ended::Interrupted`].
pub(super) fn run(
    cluster: &mut Cluster<'_>,
    workload: &Workload,
    deadline: Option<Duration>,
) -> Result<Outcome> {
    let options = cluster.options();
    let outcome = supervised(cluster, deadline, |stop| {
        run_once(workload, &options, &mut Live::silent(), stop)
    })?;
    check(&outcome)?;
    Ok(outcome)
}

/// Runs `load` with a flag that is set at the deadline or the limit of disk space. Fails if a broker
/// exits or the user interrupts.
pub(super) fn supervised<T>(
    cluster: &mut Cluster<'_>,
    deadline: Option<Duration>,
    load: impl FnOnce(&AtomicBool) -> Result<T, SetupError>,
) -> Result<T> {
    let site = cluster.site;
    let should_stop = || {
        let is_late = deadline.is_some_and(|deadline| clock::monotonic() >= deadline);
        is_late || must_stop(site) || cluster.check_running().is_err()
    };
    let result = watched(should_stop, load);
    cluster.check_running()?;
    site.check_interrupted()?;
    Ok(result?)
}

pub(super) fn must_stop(site: &Site<'_>) -> bool {
    site.is_interrupted() || site.usable_bytes() == 0
}

/// Fails with the outcome's complaints and its first error.
pub(super) fn check(outcome: &Outcome) -> Result<()> {
    let mut complaints = outcome.complaints();
    if complaints.is_empty() {
        return Ok(());
    }
    complaints.extend(outcome.failures.by_message.keys().next().cloned());
    bail!(complaints.join("; "))
}

/// Runs `load` with a flag that another thread sets as soon as `should_stop` returns true.
pub(super) fn watched<T>(
    mut should_stop: impl FnMut() -> bool + Send,
    load: impl FnOnce(&AtomicBool) -> T,
) -> T {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) && !should_stop() {
                sleep(WATCH_INTERVAL);
            }
            stop.store(true, Ordering::Relaxed);
        });
        let result = load(&stop);
        stop.store(true, Ordering::Relaxed);
        result
    })
}
