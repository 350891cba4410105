//! Decides which clusters a scaling run starts, and whether they can run its workload. Pure.

use anyhow::{Result, bail};

use crate::arguments::BROKERS_MAX;
use crate::local::layout::{self, Layout};
use crate::workload::Workload;
use crate::workload::arrivals::Arrivals;

/// Makes a workload without a rate a closed loop, and returns the number of brokers.
pub(super) fn adapt(workload: &mut Workload, brokers: Option<usize>) -> Result<usize> {
    let name = &workload.name;
    if let Some(protocol) = &workload.security_protocol {
        bail!(
            "{name} needs {protocol}, but `scale` starts brokers without TLS or SASL: choose \
             another preset, or use `run --command-config FILE` with a secured cluster"
        );
    }
    if !workload.existing_topics.is_empty() || workload.producers() == 0 {
        bail!("`scale` starts empty brokers: it needs producers, and takes no --topic");
    }
    let replicas = workload.replication_factor.unwrap_or(1);
    let replicas = usize::try_from(replicas).unwrap_or(1).max(1);
    let brokers = brokers.unwrap_or_else(|| replicas.min(BROKERS_MAX));
    if brokers < replicas {
        bail!(
            "{name} has {replicas} replicas, more than the brokers: add --replication-factor \
             {brokers}"
        );
    }
    if workload.producer_rate == 0.0 {
        workload.arrivals = Arrivals::Closed;
    }
    Ok(brokers)
}

/// One layout for each shard count, in ascending order.
pub(super) fn layouts(
    workload: &Workload,
    chosen: &[usize],
    brokers: usize,
    threads: Option<usize>,
    cores: usize,
) -> Vec<Layout> {
    let mut counts = chosen.to_vec();
    if counts.is_empty() {
        counts = layout::shard_counts(cores, brokers);
    }
    counts.sort_unstable();
    counts.dedup();
    let layout = |shards| {
        let mut layout = Layout::new(brokers, shards, threads, cores);
        if threads.is_none() {
            // Threads without a producer would make a saturated generator look idle.
            let producers = workload.producers() as usize;
            layout.generator_threads = layout.generator_threads.min(producers);
        }
        layout
    };
    counts.into_iter().map(layout).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::presets;

    #[test]
    fn there_are_as_many_brokers_as_replicas() {
        let mut workload = presets::find("production-throughput", false).unwrap();
        assert_eq!(adapt(&mut workload, None).unwrap(), 3);
        assert_eq!(adapt(&mut workload, Some(5)).unwrap(), 5);
        let error = adapt(&mut workload, Some(1)).unwrap_err().to_string();
        assert!(error.contains("--replication-factor 1"), "{error}");
        let mut without_rate = Workload::default();
        assert_eq!(adapt(&mut without_rate, None).unwrap(), 1);
        assert!(without_rate.is_closed());
    }

    #[test]
    fn workloads_that_need_another_cluster_are_rejected() {
        let mut secured = presets::find("production-tls", false).unwrap();
        assert!(
            adapt(&mut secured, None)
                .unwrap_err()
                .to_string()
                .contains("SASL_SSL")
        );
        let mut existing = Workload::parse("existingTopics: [orders]").unwrap();
        assert!(
            adapt(&mut existing, None)
                .unwrap_err()
                .to_string()
                .contains("--topic")
        );
    }

    #[test]
    fn shard_counts_are_sorted_and_every_thread_has_a_producer() {
        let workload = Workload::parse("producersPerTopic: 4").unwrap();
        let layouts = layouts(&workload, &[8, 1, 8], 1, None, 64);
        let counts = layouts
            .iter()
            .map(|each| (each.shards, each.generator_threads));
        assert!(counts.eq([(1, 2), (8, 4)]));
    }
}
