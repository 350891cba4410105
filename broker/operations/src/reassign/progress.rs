//! Measures the progress of reassignments in bytes, and finds those that do not advance. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::time::Duration;

use admin::cluster::TopicPartition;
use admin::text::{join, some_of};

use super::plan::{Move, Plan};
use crate::sizes::Sizes;
use crate::state::ClusterState;

/// The estimate uses the rate of this much recent time.
const ESTIMATE_WINDOW: Duration = Duration::from_mins(1);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub partitions_left: usize,
    pub partitions_moving: usize,
    /// The size of the new replicas that this process has watched.
    pub bytes_copied: u64,
    pub bytes_left: u64,
    /// `None` while the bytes left do not decrease.
    pub seconds_left: Option<u64>,
}

/// The bytes of a reassignment, summed over its new replicas.
#[derive(Clone, Copy, Debug)]
struct Bytes {
    copied: u64,
    left: u64,
}

impl Bytes {
    fn of(planned: &Move<'_>, sizes: &Sizes) -> Self {
        let whole = sizes.of_partition(planned.partition);
        let mut bytes = Self { copied: 0, left: 0 };
        for broker in planned.destinations() {
            let copied = sizes.of_replica(planned.partition, broker).min(whole);
            bytes.copied = bytes.copied.saturating_add(copied);
            bytes.left = bytes.left.saturating_add(whole - copied);
        }
        bytes
    }
}

/// The bytes that the running and pending reassignments have yet to copy.
fn bytes_left(plan: &Plan<'_>, sizes: &Sizes) -> u64 {
    let moves = plan.running.iter().chain(&plan.pending);
    moves
        .map(|planned| Bytes::of(planned, sizes).left)
        .fold(0, u64::saturating_add)
}

#[derive(Debug)]
struct Watched {
    latest: Bytes,
    /// When the reassignment last advanced or was reported as stalled, and its bytes then.
    since: Duration,
    then: Bytes,
}

#[derive(Debug, Default)]
pub(super) struct Tracker {
    watched: BTreeMap<TopicPartition, Watched>,
    completed_bytes: u64,
    /// Times, each with the bytes left.
    samples: VecDeque<(Duration, u64)>,
}

impl Tracker {
    /// `active` are the reassignments that run or are just starting.
    pub(super) fn update(
        &mut self,
        now: Duration,
        plan: &Plan<'_>,
        active: &[Move<'_>],
        sizes: &Sizes,
    ) -> Progress {
        let mut ended = mem::take(&mut self.watched);
        for running in active {
            let id = running.partition.id();
            let latest = Bytes::of(running, sizes);
            let watched = match ended.remove(&id) {
                Some(before) if latest.left >= before.then.left => Watched { latest, ..before },
                Some(_) | None => Watched {
                    latest,
                    since: now,
                    then: latest,
                },
            };
            self.watched.insert(id, watched);
        }
        // One that is pending again was cancelled or did not start.
        for planned in &plan.pending {
            ended.remove(&planned.partition.id());
        }
        let completed = ended
            .values()
            .flat_map(|watched| [watched.latest.copied, watched.latest.left]);
        self.completed_bytes = completed.fold(self.completed_bytes, u64::saturating_add);
        let copied = self.watched.values().map(|watched| watched.latest.copied);
        let bytes_copied = copied.fold(self.completed_bytes, u64::saturating_add);
        let bytes_left = bytes_left(plan, sizes);
        Progress {
            partitions_left: plan.partition_count(),
            partitions_moving: active.len(),
            bytes_copied,
            bytes_left,
            seconds_left: self.estimate(now, bytes_left),
        }
    }

    fn estimate(&mut self, now: Duration, left: u64) -> Option<u64> {
        self.samples
            .retain(|(time, _)| now - *time <= ESTIMATE_WINDOW);
        self.samples.push_back((now, left));
        let (then, left_then) = self.samples.front()?;
        let gained = u128::from(left_then.checked_sub(left)?);
        let millis = (u128::from(left) * (now - *then).as_millis()).checked_div(gained)?;
        u64::try_from(millis / 1000).ok()
    }

    /// Describes the reassignments that have not advanced for `timeout`, one line for each cause. Each is reported again
    /// after another `timeout`.
    pub(super) fn stalls(
        &mut self,
        now: Duration,
        timeout: Duration,
        state: &ClusterState,
        active: &[Move<'_>],
    ) -> Vec<String> {
        let mut causes: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for running in active {
            if let Some(watched) = self.watched.get_mut(&running.partition.id())
                && now - watched.since >= timeout
            {
                let has_copied = watched.latest.copied > watched.then.copied;
                let names = causes.entry(cause(state, running, has_copied)).or_default();
                names.push(running.partition.name());
                watched.since = now;
                watched.then = watched.latest;
            }
        }
        let seconds = timeout.as_secs();
        let line = |(cause, names): (String, Vec<String>)| {
            format!(
                "no progress for {seconds} s in the reassignment of {}: {cause}",
                some_of(names)
            )
        };
        causes.into_iter().map(line).collect()
    }
}

fn cause(state: &ClusterState, running: &Move<'_>, has_copied: bool) -> String {
    let partition = running.partition;
    let mut behind = running.replicas.clone();
    behind.retain(|id| !partition.isr.contains(id));
    behind.sort_unstable();
    if partition.leader.is_none() {
        String::from("the partition has no leader; start a broker that has a replica")
    } else if let Some(broker) = behind.iter().find(|id| !state.is_available(**id)) {
        format!("broker {broker} is not available; start it, or cancel the reassignment")
    } else if behind.is_empty() {
        String::from("all new replicas are in the ISR; see the log of the active controller")
    } else if has_copied {
        String::from("records arrive faster than they are copied; raise the throttle")
    } else {
        format!(
            "nothing is copied; raise the throttle, or see the log of broker {}",
            join(behind, ", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use planner::Goal;

    use super::super::plan::plan;
    use super::super::task::Task;
    use super::*;

    const GOAL: Goal = Goal::Drain {
        broker: 1,
        may_shrink: false,
    };
    const TIMEOUT: Duration = Duration::from_mins(1);

    /// Partition 0 moves from broker 1 to broker 2, and partition 1 is pending.
    fn moving() -> ClusterState {
        let mut state = ClusterState::example(&[None; 2], &[&[1], &[1]]);
        state.partitions[0].replicas = vec![2, 1];
        state.partitions[0].adding = vec![2];
        state.partitions[0].removing = vec![1];
        state
    }

    fn poll(
        tracker: &mut Tracker,
        state: &ClusterState,
        second: u64,
        whole: u64,
        copied: u64,
    ) -> (Progress, String) {
        let now = Duration::from_secs(second);
        let sizes = Sizes::example(&[(0, 1, whole), (0, 2, copied), (1, 1, 500)], &[]);
        let plan = plan(state, &sizes, &Task::new(GOAL));
        let progress = tracker.update(now, &plan, &plan.running, &sizes);
        (
            progress,
            tracker.stalls(now, TIMEOUT, state, &plan.running).concat(),
        )
    }

    #[test]
    fn progress_counts_running_pending_and_completed_bytes() {
        let mut tracker = Tracker::default();
        assert_eq!(
            poll(&mut tracker, &moving(), 0, 1000, 0).0.seconds_left,
            None
        );
        let expected = Progress {
            partitions_left: 2,
            partitions_moving: 1,
            bytes_copied: 300,
            bytes_left: 1200,
            seconds_left: Some(40),
        };
        assert_eq!(poll(&mut tracker, &moving(), 10, 1000, 300).0, expected);
        let completed = ClusterState::example(&[None; 2], &[&[2], &[1]]);
        let (progress, _) = poll(&mut tracker, &completed, 20, 0, 1000);
        assert_eq!((progress.bytes_copied, progress.bytes_left), (1000, 500));
    }

    #[test]
    fn a_stall_is_reported_with_its_cause_once_for_each_timeout() {
        let mut tracker = Tracker::default();
        let mut state = moving();
        assert_eq!(poll(&mut tracker, &state, 0, 1000, 0).1, "");
        assert_eq!(poll(&mut tracker, &state, 60, 1000, 100).1, "");
        assert!(
            poll(&mut tracker, &state, 120, 1000, 100)
                .1
                .ends_with("log of broker 2")
        );
        assert_eq!(poll(&mut tracker, &state, 121, 1000, 100).1, "");
        assert!(
            poll(&mut tracker, &state, 180, 3000, 200)
                .1
                .contains("t-0: records arrive faster")
        );
        state.brokers.remove(&2);
        assert!(
            poll(&mut tracker, &state, 240, 3000, 200)
                .1
                .contains("broker 2 is not available")
        );
    }
}
