//! Schedules the active controller's periodic tasks: fencing brokers whose session has expired, moving
//! leadership off brokers in maintenance, preferred leader rebalancing, and unclean leader election where it is enabled.
//! Pure: the time is a parameter.

use std::time::Duration;

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;

use crate::broker_changes::fence_broker;
use crate::elections::{balance_leaders, drain_leaders, elect_unclean_leaders};
use crate::{ControllerContext, ControllerSettings};

/// The maximum number of elections per step, so that requests are handled in between.
const ELECTIONS_MAX: usize = 1_000;
const DRAIN_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeriodicTask {
    /// The broker's session has expired.
    FenceBroker(i32),
    /// Brokers in maintenance lead partitions that others can lead.
    DrainLeaders,
    BalanceLeaders,
    ElectUncleanLeaders,
}

#[derive(Debug)]
pub struct PeriodicTasks {
    balance_interval: Option<Duration>,
    election_interval: Duration,
    check_sessions_at: Duration,
    drain_at: Duration,
    balance_at: Duration,
    elect_at: Duration,
}

impl PeriodicTasks {
    pub fn new(settings: &ControllerSettings, now: Duration) -> Self {
        let value = |name: &str| settings.catalog.static_value(name).map(str::trim);
        let number = |name: &str| value(name).and_then(|text| text.parse::<u64>().ok());
        let is_balanced = value("auto.leader.rebalance.enable")
            .is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let seconds = number("leader.imbalance.check.interval.seconds").unwrap_or(300);
        let balance_interval = is_balanced.then(|| Duration::from_secs(seconds));
        let millis = number("unclean.leader.election.interval.ms").unwrap_or(300_000);
        let election_interval = Duration::from_millis(millis);
        Self {
            balance_interval,
            election_interval,
            check_sessions_at: now,
            drain_at: now,
            balance_at: balance_interval.map_or(Duration::MAX, |interval| now + interval),
            elect_at: now + election_interval,
        }
    }

    /// When the next task is due.
    pub fn next_due(&self) -> Duration {
        let elections = self.drain_at.min(self.balance_at).min(self.elect_at);
        self.check_sessions_at.min(elections)
    }

    /// Runs one due task that changes something. Call it again after proposing the records, until it returns
    /// `None`.
    pub fn run_next(
        &mut self,
        image: &ClusterImage,
        context: &mut ControllerContext<'_>,
    ) -> Option<(PeriodicTask, Vec<MetadataRecord>)> {
        let (now, settings) = (context.now, context.settings);
        if now >= self.check_sessions_at {
            while let Some((id, epoch)) = context.sessions.expired(now) {
                context.sessions.remove(id);
                let records = if image.is_registered(id, epoch) {
                    fence_broker(image, id, settings)
                } else {
                    Vec::new()
                };
                if !records.is_empty() {
                    return Some((PeriodicTask::FenceBroker(id), records));
                }
            }
            self.check_sessions_at = now + context.sessions.check_interval();
        }
        if now >= self.drain_at {
            let records = drain_leaders(image, settings, ELECTIONS_MAX);
            if records.len() < ELECTIONS_MAX {
                self.drain_at = now + DRAIN_INTERVAL;
            }
            if !records.is_empty() {
                return Some((PeriodicTask::DrainLeaders, records));
            }
        }
        if now >= self.balance_at {
            let records = balance_leaders(image, settings, ELECTIONS_MAX);
            if records.len() < ELECTIONS_MAX {
                let interval = self.balance_interval;
                self.balance_at = interval.map_or(Duration::MAX, |interval| now + interval);
            }
            if !records.is_empty() {
                return Some((PeriodicTask::BalanceLeaders, records));
            }
        }
        if now >= self.elect_at {
            let records = elect_unclean_leaders(image, settings, ELECTIONS_MAX);
            if records.len() < ELECTIONS_MAX {
                self.elect_at = now + self.election_interval;
            }
            if !records.is_empty() {
                return Some((PeriodicTask::ElectUncleanLeaders, records));
            }
        }
        None
    }
}
