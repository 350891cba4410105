//! Shows what the other brokers know when one cannot be reached. Shell.

use std::collections::BTreeMap;
use std::mem;

use anyhow::{Result, anyhow};

use crate::cluster::Cluster;
use crate::cluster::error::is_refusal;
use crate::commands::report::Failures;

/// Tries every broker, and has later requests leave out those that are unreachable. Returns an error for each of them.
pub(super) fn skip_unreachable_brokers(cluster: &mut Cluster) -> Result<Failures> {
    let mut addresses = BTreeMap::new();
    for id in cluster.brokers()?.into_keys() {
        addresses.insert(id, cluster.address_of(id)?);
    }
    cluster.skipped_brokers.clear();
    let mut failures = Failures::new();
    for (id, outcome) in cluster.probe(addresses)? {
        if let Err(reason) = outcome {
            cluster.skipped_brokers.insert(id);
            failures.push(anyhow!("the result lacks what broker {id} knows: {reason}"));
        }
    }
    Ok(failures)
}

/// Runs `read` once. If that fails, retries it without the unreachable brokers, and adds those to `failures`.
pub(super) fn despite_unreachable_brokers<T>(
    cluster: &mut Cluster,
    failures: &mut Failures,
    read: impl Fn(&mut Cluster) -> Result<T>,
) -> Result<T> {
    let retry_timeout = mem::take(&mut cluster.retry_timeout);
    let first = read(cluster);
    cluster.retry_timeout = retry_timeout;
    if first.as_ref().err().is_none_or(is_refusal) {
        return first;
    }
    let unreachable = skip_unreachable_brokers(cluster)?;
    let result = read(cluster)?;
    failures.extend(unreachable);
    Ok(result)
}
