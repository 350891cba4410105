//! Logs that a limit on a count is reached, and remembers it for the health check. Shell.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

use quorum::ControlResponse;
use runtime::clock;

use crate::shard::Shard;
use crate::shard::owners::on_owners;

/// A shard logs each limit at most this often.
const WARNING_INTERVAL: Duration = Duration::from_mins(1);
/// The health check shows a limit for this long, which outlasts the retries of a rejected client.
const REPORTED_TIME: Duration = Duration::from_mins(5);
/// The controller enforces these, and names them in its error messages.
const TOPIC_LIMITS: [&str; 3] = [
    "millrace.topics.max",
    "millrace.partitions.max",
    "millrace.partitions.per.topic.max",
];

/// When each setting was last logged.
#[derive(Debug, Default)]
pub(crate) struct ReachedLimits(RefCell<BTreeMap<&'static str, Duration>>);

impl ReachedLimits {
    #[cold]
    pub(crate) fn report(&self, setting: &'static str) {
        let (mut logged, now) = (self.0.borrow_mut(), clock::monotonic());
        if logged
            .get(setting)
            .is_none_or(|at| now >= *at + WARNING_INTERVAL)
        {
            logged.insert(setting, now);
            tracing::warn!("{setting} is reached; raise it, or delete what is unused");
        }
    }

    /// Reports the limit for which the controller has rejected topics or partitions, if any.
    pub(crate) fn report_rejection(&self, response: &ControlResponse) {
        if let Some((_, reason)) = response.policy_violation()
            && let Some(setting) = TOPIC_LIMITS.iter().find(|name| reason.contains(**name))
        {
            self.report(setting);
        }
    }

    fn recent(&self) -> Vec<String> {
        let (mut logged, now) = (self.0.borrow_mut(), clock::monotonic());
        logged.retain(|_, at| now < *at + REPORTED_TIME);
        logged.keys().map(|name| (*name).to_owned()).collect()
    }
}

/// The settings that any shard has reached recently.
pub(super) async fn of_broker(shard: &Rc<Shard>) -> BTreeSet<String> {
    let shards = (0..shard.mailbox.lanes().shards()).map(|index| (index, ()));
    let recent = |owner: Rc<Shard>, ()| ready(owner.reached_limits.recent());
    on_owners(shard, shards, recent).await.into_iter().collect()
}
