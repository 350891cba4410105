//! Shows what the other brokers know when one cannot be reached. Shell.

use std::collections::BTreeMap;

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

/// Runs `read`. If that fails while brokers are unreachable, runs it again without them, and adds them to `failures`.
pub(super) fn despite_unreachable_brokers<T>(
    cluster: &mut Cluster,
    failures: &mut Failures,
    read: impl Fn(&mut Cluster) -> Result<T>,
) -> Result<T> {
    let error = match read(cluster) {
        Err(error) if !is_refusal(&error) => error,
        done => return done,
    };
    match skip_unreachable_brokers(cluster) {
        Ok(unreachable) if !unreachable.is_empty() => {
            let result = read(cluster)?;
            failures.extend(unreachable);
            Ok(result)
        }
        Ok(_) | Err(_) => Err(error),
    }
}
