//! Gives the internal topics that a standalone node has created with one replica their default replication factor, once
//! the cluster has enough brokers. Shell.
//!
//! It uses the throttle and the disk limit of automatic balancing. The next active controller recognizes an unfinished run
//! by its throttles.

use std::collections::BTreeMap;

use admin::broker_status;
use admin::cluster::Cluster;
use admin::text::with_causes;
use anyhow::{Result, bail, ensure};
use config::balancing::BalancingSettings;
use metadata::image::{ClusterImage, ConfigResource};
use planner::{Goal, Obstacle};

use super::{Balancer, log};
use crate::describe::{describe_assignments, describe_sizes};
use crate::health::{agreed_default, default_replication_factors};
use crate::reassign::task::{Task, Topics};
use crate::reassign::throttle_values::{REPLICAS, has_only_sole_sources};
use crate::reassign::{Event, Executor, Outcome, Pace, STALL_TIMEOUT, Steering};

pub(super) const RAISING: &str = "raising the replication factor of an internal topic";
/// A topic of at most this size takes hardly more space than a new one, which is created whatever the disk limit is.
const SMALL_TOPIC_BYTES: u64 = 8 << 20;
/// The lowest disk limit for such a topic, in percent. It still keeps replicas off full disks.
const SMALL_TOPIC_DISK_LIMIT: u8 = 98;

/// For each topic whose replication factor a broker has configured, the epochs of the brokers at that time. The setting
/// can change only with a restart.
pub(super) type Configured = BTreeMap<String, Vec<i64>>;

impl Balancer<'_> {
    pub(super) fn raise_replication_factors(&self, configured: &mut Configured) -> Result<()> {
        let Some(image) = (self.active_image)() else {
            return Ok(());
        };
        let epochs = Vec::from_iter(image.brokers.values().map(|broker| broker.epoch));
        let settings = self.settings_in(&image);
        let mut failures = Vec::new();
        for (topic, factor) in default_replication_factors(self.settings) {
            if !is_due(&image, &topic, factor) || configured.get(&topic) == Some(&epochs) {
                continue;
            }
            if is_excluded(&settings, &topic) {
                continue;
            }
            let cluster = &mut self.connect(&image)?;
            let mut statuses = Vec::new();
            for id in image.brokers.keys() {
                statuses.push(broker_status::describe(cluster, *id)?);
            }
            if agreed_default(&topic, statuses.iter().map(Option::as_ref)) == Some(factor) {
                // A smaller topic may have room where this one has none.
                let added = self.add_replicas(cluster, &settings, &topic, factor);
                failures.extend(added.err().as_ref().map(with_causes));
            } else {
                configured.insert(topic, epochs.clone());
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("; "));
        Ok(())
    }

    /// An operator has chosen the replicas of a partition that has more than one.
    fn add_replicas(
        &self,
        cluster: &mut Cluster,
        settings: &BalancingSettings,
        topic: &str,
        factor: usize,
    ) -> Result<()> {
        let task = Task {
            topics: Topics::Unreplicated(topic.to_owned()),
            disk_limit: Some(disk_limit(cluster, settings, topic)?),
            ..Task::new(Goal::ReplicationFactor(factor))
        };
        let pace = Pace {
            rate: Some(settings.throttle),
            stall_timeout: STALL_TIMEOUT,
        };
        let mut steer = || match (self.active_image)().map(|image| self.settings_in(&image)) {
            Some(current) if current == *settings => Steering::Continue,
            Some(current) if is_excluded(&current, topic) => Steering::Stop,
            Some(_) | None => Steering::Abandon,
        };
        let mut logged_at = None;
        let mut report = |event| {
            if matches!(event, Event::Stopping) {
                tracing::info!(%topic, "the internal topic was excluded; waiting for its reassignments");
            } else {
                log(RAISING, event, &mut logged_at);
            }
        };
        tracing::info!(%topic, replication_factor = factor, throttle = settings.throttle, "{RAISING} to its default");
        match Executor::new(task, pace).run(cluster, &mut steer, &mut report)? {
            Outcome::Complete { .. } | Outcome::Interrupted => Ok(()),
            Outcome::Blocked(blocked)
                if blocked
                    .iter()
                    .any(|one| one.obstacle == Obstacle::DiskLimit) =>
            {
                bail!(
                    "too few brokers have room for {topic}: add disk space, or raise millrace.auto.balance.disk.limit.percent"
                )
            }
            Outcome::Blocked(_) => {
                bail!("fewer than {factor} brokers accept new replicas of {topic}")
            }
        }
    }
}

fn disk_limit(cluster: &mut Cluster, settings: &BalancingSettings, topic: &str) -> Result<u8> {
    let state = describe_assignments(cluster)?;
    let sizes = describe_sizes(cluster, &state)?;
    let partitions = state.partitions.iter().filter(|one| one.topic == topic);
    let bytes: u64 = partitions.map(|one| sizes.of_partition(one)).sum();
    let is_known = state.brokers.keys().all(|id| sizes.has_reported(*id));
    Ok(if is_known && bytes <= SMALL_TOPIC_BYTES {
        settings.disk_limit.max(SMALL_TOPIC_DISK_LIMIT)
    } else {
        settings.disk_limit
    })
}

fn is_excluded(settings: &BalancingSettings, topic: &str) -> bool {
    !Topics::Except(settings.excluded_topics.clone()).includes(topic)
}

/// A broker that is down cannot report whether it has the factor configured.
fn is_due(image: &ClusterImage, topic: &str, factor: usize) -> bool {
    let mut partitions = image.topic(topic).into_iter().flat_map(|of| &of.partitions);
    let [leaders, _] = REPLICAS;
    let throttled = image.configs.value(&ConfigResource::topic(topic), leaders);
    image.brokers.len() >= factor
        && image.brokers.values().all(|broker| broker.is_active())
        && (partitions.any(|partition| partition.replicas.len() == 1)
            || throttled.is_some_and(has_only_sole_sources))
}
