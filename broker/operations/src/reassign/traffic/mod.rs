//! Balancing by traffic: measures the `rates` of the partitions, and makes one `plan` from them. Shell.

mod explain;
mod plan;
mod rates;

use std::collections::BTreeMap;
use std::time::Duration;

use admin::broker_status::byte_counts;
use admin::cluster::{ANY, Cluster};
use admin::text::join;
use anyhow::{Context as _, Result, bail, ensure};

pub use self::plan::{Balance, Targets, balance};
pub use self::rates::Measurement;
use self::rates::Reading;
use crate::describe::describe_assignments;
use crate::reassign::task::Task;
use crate::sizes::Sizes;
use crate::state::ClusterState;

/// Fails unless the traffic flows where it usually does. Otherwise the plan would be for a cluster that does not last.
pub fn check_measurable(
    cluster: &mut Cluster,
    task: &Task,
    state: &ClusterState,
    sizes: &Sizes,
) -> Result<()> {
    if let Some(reason) = task.reason_to_wait(state, sizes) {
        bail!("cannot balance by traffic now: {reason}");
    }
    let mut in_maintenance = cluster.brokers_in_maintenance(ANY)?.unwrap_or_default();
    in_maintenance.retain(|id| state.brokers.contains_key(id));
    ensure!(
        in_maintenance.is_empty(),
        "cannot balance by traffic now: broker {} is in maintenance, and leads nothing until that ends",
        join(in_maintenance, ", ")
    );
    Ok(())
}

/// Reads the brokers' counters before and after `time`. `on_start` is called once all have proved to have them.
pub fn measure(
    cluster: &mut Cluster,
    time: Duration,
    on_start: impl FnOnce(),
) -> Result<Measurement> {
    let first = read(cluster)?;
    on_start();
    cluster.pause(time);
    let second = read(cluster)?;
    Measurement::between(&first, second)
}

fn read(cluster: &mut Cluster) -> Result<Reading> {
    let state = describe_assignments(cluster)?;
    let mut counts = BTreeMap::new();
    let mut without_counts = Vec::new();
    for broker in state.available_brokers() {
        let read = byte_counts(cluster, broker);
        match read.with_context(|| format!("cannot read the traffic of broker {broker}"))? {
            Some(of_broker) => drop(counts.insert(broker, of_broker)),
            None => without_counts.push(broker),
        }
    }
    ensure!(
        without_counts.is_empty(),
        "broker {} does not report the traffic of its partitions, as Apache Kafka does not: balance without --by-traffic",
        join(without_counts, ", ")
    );
    Ok(Reading { state, counts })
}
