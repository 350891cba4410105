//! Gives the internal topics that a standalone node has created with one replica their default replication factor, at the
//! end of an automatic balance, with its throttle and its disk limit. Shell.

use std::cell::Cell;
use std::time::Duration;

use admin::broker_status;
use admin::cluster::Cluster;
use anyhow::Result;
use config::balancing::BalancingSettings;
use planner::Goal;
use runtime::clock;

use super::{Balancer, Duty, log};
use crate::describe::{describe_assignments, describe_sizes};
use crate::health::{agreed_default, default_replication_factors};
use crate::reassign::task::{Task, Topics};
use crate::reassign::{Event, Executor, MoveLimits, Outcome, STALL_TIMEOUT, Steering};

const RAISING: &str = "raising the replication factor of an internal topic";
/// A topic of at most this size takes hardly more space than a new one, which is created whatever the disk limit is.
const SMALL_TOPIC_BYTES: u64 = 8 << 20;
/// The lowest disk limit for such a topic, in percent. It still keeps replicas off full disks.
const SMALL_TOPIC_DISK_LIMIT: u8 = 98;
/// A raise that copies nothing for this long is cancelled, because its topic may refuse writes meanwhile.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);

impl Balancer<'_> {
    /// Returns false if it was interrupted. A topic that cannot be raised is left to the operator.
    pub(super) fn raise_replication_factors(
        &self,
        cluster: &mut Cluster,
        duty: &Duty,
    ) -> Result<bool> {
        let Some(image) = (self.active_image)() else {
            return Ok(false);
        };
        for (topic, factor) in default_replication_factors(self.settings) {
            let mut partitions = image
                .topic(&topic)
                .into_iter()
                .flat_map(|of| &of.partitions);
            let is_due = image.brokers.len() >= factor
                && partitions.any(|partition| partition.replicas.len() == 1);
            if !is_due || is_excluded(&duty.settings, &topic) {
                continue;
            }
            let mut statuses = Vec::new();
            for id in image.brokers.keys() {
                statuses.push(broker_status::describe(cluster, *id)?);
            }
            if agreed_default(&topic, statuses.iter().map(Option::as_ref)) != Some(factor) {
                continue;
            }
            match self.add_replicas(cluster, duty, &topic, factor)? {
                Outcome::Complete { .. } => {}
                Outcome::Interrupted => return Ok(false),
                Outcome::Blocked(_) => tracing::warn!(
                    "fewer than {factor} brokers accept and copy replicas of {topic}, or are below millrace.auto.balance.disk.limit.percent; add them with `millrace cluster replication-factor`"
                ),
            }
        }
        Ok(true)
    }

    /// An operator has chosen the replicas of a partition that has more than one.
    fn add_replicas(
        &self,
        cluster: &mut Cluster,
        duty: &Duty,
        topic: &str,
        factor: usize,
    ) -> Result<Outcome> {
        let settings = &duty.settings;
        let task = Task {
            topics: Topics::Unreplicated(topic.to_owned()),
            disk_limit: Some(disk_limit(cluster, settings, topic)?),
            ..Task::new(Goal::ReplicationFactor(factor))
        };
        let pace = MoveLimits {
            rate: Some(settings.throttle),
            stall_timeout: STALL_TIMEOUT,
        };
        let last_progress = Cell::new(((0, 0), clock::monotonic()));
        let is_stalled = || clock::monotonic() > last_progress.get().1 + PROGRESS_TIMEOUT;
        let mut steer = || {
            self.interruption(duty).unwrap_or_else(|| {
                if is_stalled() {
                    Steering::Abandon
                } else {
                    Steering::Continue
                }
            })
        };
        let mut logged_at = None;
        let mut report = |event| {
            if let Event::Progress(progress) = &event {
                let position = (progress.bytes_copied, progress.partitions_left);
                if position != last_progress.get().0 {
                    last_progress.set((position, clock::monotonic()));
                }
            }
            log(RAISING, event, &mut logged_at);
        };
        tracing::info!(%topic, replication_factor = factor, throttle = settings.throttle, "{RAISING} to its default");
        let outcome = Executor::new(task.clone(), pace).run(cluster, &mut steer, &mut report)?;
        if matches!(outcome, Outcome::Interrupted)
            && self.interruption(duty).is_none()
            && is_stalled()
        {
            Executor::new(task, pace).cancel(cluster, &mut report)?;
            return Ok(Outcome::Blocked(Vec::new()));
        }
        Ok(outcome)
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
