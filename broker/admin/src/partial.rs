//! Shows what the other brokers know when one cannot be reached. Shell.

use std::collections::BTreeMap;
use std::mem;

use anyhow::{Error, Result, anyhow};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::cluster::error::is_refusal;

/// Tries every broker, and has later requests leave out those that are unreachable. Returns an error for each of them.
pub fn skip_unreachable_brokers(cluster: &mut Cluster) -> Result<Vec<Error>> {
    let mut addresses = BTreeMap::new();
    for id in cluster.brokers()?.into_keys() {
        addresses.insert(id, cluster.address_of(id)?);
    }
    cluster.skipped_brokers.clear();
    let mut failures = Vec::new();
    for (id, outcome) in cluster.probe(addresses)? {
        if let Err(reason) = outcome {
            cluster.skipped_brokers.insert(id);
            failures.push(anyhow!("the result lacks what broker {id} knows: {reason}"));
        }
    }
    Ok(failures)
}

/// Runs `read` without the unreachable brokers, and names those in the field `unreachable` of the object that it returns.
/// The brokers are tried first, because one that hangs would use up the client's deadline.
pub fn from_reachable_brokers<T: Into<Value>>(
    cluster: &mut Cluster,
    read: impl FnOnce(&mut Cluster) -> Result<T>,
) -> Result<Value> {
    let failures = if cluster.brokers()?.len() > 1 {
        skip_unreachable_brokers(cluster)?
    } else {
        Vec::new()
    };
    let reasons: Vec<_> = failures.iter().map(Error::to_string).collect();
    let mut value = match read(cluster) {
        Ok(result) => result.into(),
        Err(error) if reasons.is_empty() || is_refusal(&error) => return Err(error),
        Err(error) => return Err(anyhow!("{error:#}; {}", reasons.join("; "))),
    };
    value["unreachable"] = reasons.into();
    Ok(value)
}

/// Runs `read` once. If that fails, retries it without the unreachable brokers, and adds those to `failures`.
pub fn despite_unreachable_brokers<T>(
    cluster: &mut Cluster,
    failures: &mut Vec<Error>,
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
