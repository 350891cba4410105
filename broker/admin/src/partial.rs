//! Shows the rest of a cluster when a broker cannot be reached, or a topic is deleted meanwhile. Shell.

use std::collections::BTreeMap;
use std::mem;

use anyhow::{Error, Result, anyhow};
use serde_json::Value;

use crate::cluster::Cluster;
use crate::cluster::error::{UnknownTopic, is_refusal};
use crate::cluster::probe::PROBE_TIMEOUT;

const LISTINGS_MAX: usize = 20;

/// Tries every broker, and has later requests leave out those that are unreachable. Returns an error for each of them.
pub fn skip_unreachable_brokers(cluster: &mut Cluster) -> Result<Vec<Error>> {
    skip_unreachable_among(cluster, |_| true)
}

/// Like [`skip_unreachable_brokers`], but tries only the brokers that are needed.
pub fn skip_unreachable_among(
    cluster: &mut Cluster,
    is_needed: impl Fn(&i32) -> bool,
) -> Result<Vec<Error>> {
    let mut addresses = BTreeMap::new();
    for id in cluster.brokers()?.into_keys().filter(is_needed) {
        addresses.insert(id, cluster.address_of(id)?);
    }
    cluster.skipped_brokers.clear();
    let mut failures = Vec::new();
    for (id, outcome) in cluster.probe(addresses)? {
        if let Err(reason) = outcome {
            cluster.skipped_brokers.insert(id, reason.to_string());
            failures.push(anyhow!("the result lacks what broker {id} knows: {reason}"));
        }
    }
    // A broker that has been fenced is no longer listed, but the cache may still name it as a leader.
    cluster.forget_leaders_and_coordinators();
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

/// Runs `read` once. If that fails or takes as long as a probe may, retries it without the unreachable brokers, and adds those to `failures`.
pub fn despite_unreachable_brokers<T>(
    cluster: &mut Cluster,
    failures: &mut Vec<Error>,
    read: impl Fn(&mut Cluster) -> Result<T>,
) -> Result<T> {
    let retry_timeout = mem::take(&mut cluster.retry_timeout);
    let first = cluster.within(PROBE_TIMEOUT, &read);
    cluster.retry_timeout = retry_timeout;
    if first.as_ref().err().is_none_or(is_refusal) {
        return first;
    }
    let unreachable = skip_unreachable_brokers(cluster)?;
    let result = read(cluster)?;
    failures.extend(unreachable);
    Ok(result)
}

/// Runs `list_and_read` again if a topic was deleted between its two steps.
pub fn despite_deleted_topics<T>(
    cluster: &mut Cluster,
    list_and_read: impl Fn(&mut Cluster) -> Result<T>,
) -> Result<T> {
    for _ in 1..LISTINGS_MAX {
        match list_and_read(cluster) {
            Err(error) if error.is::<UnknownTopic>() => {}
            result => return result,
        }
    }
    list_and_read(cluster)
}
