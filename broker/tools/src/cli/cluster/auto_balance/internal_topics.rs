//! Gives the internal topics that a standalone node has created with one replica their default replication factor, once
//! the cluster has enough brokers. Shell.
//!
//! The topics are usually small, so all reassignments start at once and without a throttle. The controller completes them, and
//! nothing is left for its successor to clean up.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use metadata::image::ClusterImage;
use planner::Goal;

use super::Balancer;
use crate::broker_status;
use crate::cli::cluster::describe::{describe_assignments, describe_sizes};
use crate::cli::cluster::reassign::plan::plan;
use crate::cli::cluster::reassign::requests::alter_reassignments;
use crate::cli::cluster::reassign::task::{Task, Topics};
use crate::cluster::Cluster;
use crate::health::{agreed_default, default_replication_factors};

/// For each topic whose replication factor a broker has configured, the epochs of the brokers at that time. The setting
/// can change only with a restart.
pub(super) type Configured = BTreeMap<String, Vec<i64>>;

impl Balancer<'_> {
    pub(super) fn raise_replication_factors(&self, configured: &mut Configured) -> Result<()> {
        let Some(image) = (self.active_image)() else {
            return Ok(());
        };
        let epochs = Vec::from_iter(image.brokers.values().map(|broker| broker.epoch));
        for (topic, factor) in default_replication_factors(self.settings) {
            if !is_due(&image, &topic, factor) || configured.get(&topic) == Some(&epochs) {
                continue;
            }
            if !Topics::Except(self.settings_in(&image).excluded_topics).includes(&topic) {
                continue;
            }
            let cluster = &mut self.connect(&image)?;
            let mut statuses = Vec::new();
            for id in image.brokers.keys() {
                statuses.push(broker_status::describe(cluster, *id)?);
            }
            if agreed_default(&topic, statuses.iter().map(Option::as_ref)) == Some(factor) {
                add_replicas(cluster, &topic, factor)?;
            } else {
                configured.insert(topic, epochs.clone());
            }
        }
        Ok(())
    }
}

/// A broker that is down cannot report whether it has the factor configured.
fn is_due(image: &ClusterImage, topic: &str, factor: usize) -> bool {
    let mut partitions = image.topic(topic).into_iter().flat_map(|of| &of.partitions);
    image.brokers.len() >= factor
        && image.brokers.values().all(|broker| broker.is_active())
        && partitions.any(|partition| partition.replicas.len() == 1)
}

fn add_replicas(cluster: &mut Cluster, topic: &str, factor: usize) -> Result<()> {
    let task = Task {
        topics: Topics::Only(vec![topic.to_owned()]),
        ..Task::new(Goal::ReplicationFactor(factor))
    };
    let state = describe_assignments(cluster)?;
    let mut plan = plan(&state, &describe_sizes(cluster, &state)?, &task);
    ensure!(
        plan.blocked.is_empty(),
        "fewer than {factor} brokers accept new replicas of {topic}"
    );
    // An operator has chosen the replicas of any other partition.
    plan.pending
        .retain(|planned| planned.partition.replicas.len() == 1);
    let partitions = plan.pending.len();
    let targets = plan.pending.into_iter();
    let targets = targets.map(|planned| (planned.partition, Some(planned.replicas)));
    alter_reassignments(cluster, targets, true)?;
    if partitions > 0 {
        tracing::info!(%topic, partitions, replication_factor = factor, "raising the replication factor of an internal topic to its default");
    }
    Ok(())
}
