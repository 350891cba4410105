//! Automatic balancing: while its node is the active controller, a thread gives new brokers their share of the replicas.
//! Shell. It runs the executor of `cluster balance` as a client of the brokers' inter-broker listener, because only
//! brokers know the sizes of their replicas and disks. A balance ends by adding the missing replicas of internal topics.

mod internal_topics;
mod trigger;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use admin::cluster::configs::Kind;
use admin::cluster::{Cluster, ConnectOptions};
use admin::text::{join, with_causes};
use anyhow::{Result, anyhow, ensure};
use config::Settings;
use config::balancing::{BALANCED_BROKERS, BalancingSettings};
use config::dynamic::DynamicConfigs as _;
use metadata::image::ClusterImage;
use planner::Goal;
use runtime::clock;
use security::SharedSecurity;

use self::trigger::{Stability, Step, next_step};
use super::reassign::task::{Task, Topics};
use super::reassign::{Event, Executor, MoveLimits, Outcome, STALL_TIMEOUT, Steering};
use crate::describe::describe_assignments;
use crate::reassign::min_isr::min_isrs;

pub const BALANCER_CLIENT_ID: &str = "millrace-balancer";
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a failure doubles up to this.
const BACKOFF_MAX: Duration = Duration::from_mins(5);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// Never returns. `active_image` gives the latest metadata while this node is the active controller.
#[expect(
    clippy::disallowed_methods,
    reason = "this thread has nothing else to do"
)]
pub fn balance_automatically(
    settings: &Settings,
    security: &SharedSecurity,
    active_image: &dyn Fn() -> Option<Arc<ClusterImage>>,
) -> ! {
    let balancer = Balancer {
        settings,
        security,
        active_image,
    };
    let mut pause = CHECK_INTERVAL;
    loop {
        thread::sleep(pause);
        let Err(error) = balancer.check() else {
            pause = CHECK_INTERVAL;
            continue;
        };
        pause = (2 * pause).min(BACKOFF_MAX);
        tracing::warn!(
            error = with_causes(&error),
            retry_seconds = pause.as_secs(),
            "automatic balancing failed"
        );
    }
}

struct Balancer<'a> {
    settings: &'a Settings,
    security: &'a SharedSecurity,
    active_image: &'a dyn Fn() -> Option<Arc<ClusterImage>>,
}

/// What is to be done. A run ends when this changes, and the next one, if any, takes over its reassignments.
#[derive(Debug, PartialEq, Eq)]
struct Duty {
    step: Step,
    settings: BalancingSettings,
}

impl Balancer<'_> {
    fn duty(&self) -> Option<(Duty, Arc<ClusterImage>)> {
        let image = (self.active_image)()?;
        Some((self.duty_in(&image)?, image))
    }

    fn settings_in(&self, image: &ClusterImage) -> BalancingSettings {
        BalancingSettings::read(
            self.settings.layers(),
            image.default_broker_configs(),
            image.broker_configs(self.settings.node_id),
        )
    }

    fn duty_in(&self, image: &ClusterImage) -> Option<Duty> {
        let settings = self.settings_in(image);
        let step = next_step(image, settings.is_enabled)?;
        Some(Duty { step, settings })
    }

    fn check(&self) -> Result<()> {
        let Some((duty, image)) = self.duty() else {
            return Ok(());
        };
        if image.usable_brokers().next().is_none() {
            return Ok(());
        }
        let cluster = &mut self.connect(&image)?;
        match &duty.step {
            Step::Record(balanced) => record(cluster, balanced),
            Step::Balance { new, all } => {
                let brokers = join(new, ",");
                tracing::info!(
                    %brokers,
                    delay_ms = duty.settings.delay.as_millis(),
                    throttle = duty.settings.throttle,
                    "automatic balancing found new brokers; it moves replicas to them once no broker has started or stopped for the delay"
                );
                if !matches!(self.execute(cluster, &duty, new)?, Outcome::Complete { .. })
                    || !self.raise_replication_factors(cluster, &duty)?
                {
                    tracing::info!(%brokers, "automatic balancing interrupted by a change of the brokers, its settings or the active controller");
                    return Ok(());
                }
                record(cluster, all)?;
                tracing::info!(%brokers, "automatic balancing completed");
                Ok(())
            }
            Step::Stop => {
                self.execute(cluster, &duty, &BTreeSet::new())?;
                if self.duty().is_some_and(|(current, _)| current == duty) {
                    record(cluster, &BTreeSet::new())?;
                    tracing::info!("automatic balancing stopped, and removed its throttles");
                }
                Ok(())
            }
        }
    }

    /// Only the new brokers receive replicas, so that the decommissioning of another broker is never undone.
    fn execute(&self, cluster: &mut Cluster, duty: &Duty, new: &BTreeSet<i32>) -> Result<Outcome> {
        let settings = &duty.settings;
        let mut excluded = settings.excluded_topics.clone();
        excluded.extend(topics_with_too_few_replicas(cluster)?);
        let task = Task {
            goal: Goal::Balance,
            topics: Topics::Except(excluded),
            disk_limit: Some(settings.disk_limit),
            receivers: Some(new.clone()),
            targets: None,
        };
        let pace = MoveLimits {
            rate: Some(settings.throttle),
            stall_timeout: STALL_TIMEOUT,
        };
        let mut stability = Stability::default();
        let mut previous = Steering::Pause;
        let mut steer = || {
            let steering = self.steering(duty, &mut stability);
            if previous == Steering::Pause && steering == Steering::Continue {
                tracing::info!(brokers = %join(new, ","), "automatic balancing started");
            } else if previous == Steering::Continue && steering == Steering::Pause {
                tracing::info!(
                    "automatic balancing paused, because a broker has started or stopped"
                );
            }
            previous = steering;
            steering
        };
        let mut logged_at = None;
        let mut report = |event| log("automatic balancing", event, &mut logged_at);
        Executor::new(task, pace).run(cluster, &mut steer, &mut report)
    }

    fn steering(&self, duty: &Duty, stability: &mut Stability) -> Steering {
        let is_stable = |image: Arc<ClusterImage>| {
            stability.update(&image, clock::monotonic()) >= duty.settings.delay
        };
        self.interruption(duty).unwrap_or_else(|| {
            if (self.active_image)().is_some_and(is_stable) {
                Steering::Continue
            } else {
                Steering::Pause
            }
        })
    }

    /// How a run ends if its duty has changed.
    fn interruption(&self, duty: &Duty) -> Option<Steering> {
        let Some(image) = (self.active_image)() else {
            return Some(Steering::Abandon);
        };
        // Without a next run, as when the new broker was unregistered, this one has to remove its throttles.
        let next_run = self
            .duty_in(&image)
            .filter(|next| !matches!(next.step, Step::Record(_)));
        if next_run.as_ref().is_some_and(|next| next != duty) {
            return Some(Steering::Abandon);
        }
        (next_run.is_none() || duty.step == Step::Stop).then_some(Steering::Stop)
    }

    fn connect(&self, image: &ClusterImage) -> Result<Cluster> {
        let listener = &self.settings.replication.listener;
        let endpoints = image
            .usable_brokers()
            .filter_map(|broker| broker.endpoint(listener));
        let servers = Vec::from_iter(endpoints.map(|found| (found.host.clone(), found.port)));
        ensure!(
            !servers.is_empty(),
            "no broker has the listener {listener}: set inter.broker.listener.name on this node"
        );
        let security = self.security.load().to_brokers.clone();
        let route = ConnectOptions {
            servers,
            security: security.map_err(|reason| anyhow!(reason))?,
            client_id: String::from(BALANCER_CLIENT_ID),
            local_addresses: Vec::new(),
        };
        let mut cluster = Cluster::new(route, Duration::ZERO)?;
        cluster.learn_cluster_id(&image.cluster_id);
        Ok(cluster)
    }
}

/// The topics with fewer replicas than their minimum ISR. They refuse writes until a new replica has caught up, which may be never.
fn topics_with_too_few_replicas(cluster: &mut Cluster) -> Result<Vec<String>> {
    let state = describe_assignments(cluster)?;
    let names = BTreeSet::from_iter(state.partitions.iter().map(|one| one.topic.as_str()));
    let minimums = min_isrs(cluster, &Vec::from_iter(names))?;
    let affected = state
        .partitions
        .iter()
        .filter(|one| minimums.get(&one.topic) > Some(&one.replicas.len()));
    let topics = BTreeSet::from_iter(affected.map(|one| one.topic.clone()));
    if !topics.is_empty() {
        tracing::info!(
            count = topics.len(),
            example = topics.first(),
            "automatic balancing does not move topics with fewer replicas than min.insync.replicas"
        );
    }
    Ok(Vec::from_iter(topics))
}

fn record(cluster: &mut Cluster, balanced: &BTreeSet<i32>) -> Result<()> {
    let list = (!balanced.is_empty()).then(|| join(balanced, ","));
    cluster.alter_configs(Kind::Broker, "", [(BALANCED_BROKERS.to_owned(), list)])
}

fn log(activity: &str, event: Event, progress_logged_at: &mut Option<Duration>) {
    match event {
        Event::Progress(progress) => {
            let now = clock::monotonic();
            let is_due = progress_logged_at.is_none_or(|time| now - time >= PROGRESS_INTERVAL);
            if is_due && progress.partitions_moving > 0 {
                *progress_logged_at = Some(now);
                tracing::info!(
                    partitions_moving = progress.partitions_moving,
                    partitions_left = progress.partitions_left,
                    bytes_copied = progress.bytes_copied,
                    bytes_left = progress.bytes_left,
                    seconds_left = progress.seconds_left,
                    "{activity} in progress"
                );
            }
        }
        Event::Warning(text) => tracing::warn!("{activity}: {text}"),
        Event::Stopping => {
            tracing::info!(
                "automatic balancing was disabled, or its new brokers have left; waiting for its reassignments"
            );
        }
    }
}
