//! Finds the reassignments during which a partition refuses writes with `acks=all`. Shell.
//!
//! A partition needs no more in-sync replicas than it has replicas, and those being added count. So one with fewer replicas
//! than its `min.insync.replicas` accepts writes until it gains a replica that is not in sync yet.

use std::collections::{BTreeMap, BTreeSet};

use admin::cluster::Cluster;
use admin::cluster::error::is_denial;
use admin::text::some_of;
use anyhow::Result;
use controller::configs::MIN_ISR;

use super::plan::Move;

/// The effective `min.insync.replicas` of each topic.
pub fn min_isrs(cluster: &mut Cluster, topics: &[&str]) -> Result<BTreeMap<String, usize>> {
    let described = cluster.topic_configs(topics, Some(&[MIN_ISR]))?;
    let values = described.into_iter().filter_map(|(topic, configs)| {
        let config = configs.into_iter().find(|config| config.name == MIN_ISR)?;
        Some((topic, config.value?.trim().parse().ok()?))
    });
    Ok(values.collect())
}

/// Returns a warning if there are such reassignments. A principal that may not describe the configs gets none.
pub fn refused_writes(cluster: &mut Cluster, moves: &[Move<'_>]) -> Result<Option<String>> {
    let copying = moves.iter().filter(|planned| planned.copies());
    let topics: BTreeSet<_> = copying
        .clone()
        .map(|planned| planned.partition.topic.as_str())
        .collect();
    let min_isrs = match min_isrs(cluster, &Vec::from_iter(topics)) {
        Err(error) if is_denial(&error) => return Ok(None),
        described => described?,
    };
    let is_affected = |planned: &&Move<'_>| {
        let min_isr = min_isrs.get(&planned.partition.topic);
        min_isr.is_some_and(|min_isr| planned.sources().count() < *min_isr)
    };
    let names: Vec<_> = copying
        .filter(is_affected)
        .map(|planned| planned.partition.name())
        .collect();
    Ok((!names.is_empty()).then(|| {
        format!(
            "writes with acks=all to {} fail while new replicas catch up, because they have fewer replicas than {MIN_ISR}: \
             lower that config of their topics to avoid it",
            some_of(names)
        )
    }))
}
