//! The problems of a broker's disks, memory and background work. Pure.

use std::collections::BTreeMap;

use admin::broker_status::{BrokerStatus, HealthFacts, Limit, LimitKind, SlowDirectory};
use admin::text::{size, some_of};
use serde::Serialize;

use super::problem::{Problem, ProblemKind, partitions_of};

/// A disk is nearly full if less than this part of it is free above the reserve,
const HEADROOM_ONE_IN: u64 = 10;
/// and less than this, because a small part of a large disk is still much space.
const HEADROOM_BYTES_MAX: u64 = 2 << 30;

/// What a broker reports about itself.
#[derive(Clone, Debug, Default)]
pub struct BrokerDetails {
    /// The online log directories whose sizes are known.
    pub disks: Vec<Disk>,
    /// `None` for Apache Kafka.
    pub status: Option<BrokerStatus>,
    /// Why the status is missing, if its request failed or it is invalid.
    pub status_error: Option<String>,
}

/// A log directory and the space of its file system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Disk {
    pub directory: String,
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl Disk {
    /// The part that the broker cannot use, rounded up. It includes the blocks that the file system reserves.
    pub fn used_percent(&self) -> u64 {
        let free_percent = self.free_bytes.saturating_mul(100) / self.total_bytes.max(1);
        100_u64.saturating_sub(free_percent)
    }

    fn is_full(&self, facts: Option<&HealthFacts>) -> bool {
        self.free_bytes == 0
            || facts.is_some_and(|facts| facts.full_directories.contains(&self.directory))
    }

    fn problem(&self, broker: i32, facts: &HealthFacts) -> Option<Problem> {
        let reserve = facts.disk_reserve_bytes;
        let headroom = (self.total_bytes / HEADROOM_ONE_IN).min(HEADROOM_BYTES_MAX);
        let (kind, text) = if self.is_full(Some(facts)) {
            (ProblemKind::DiskFull, "rejects writes for lack of space")
        } else if self.free_bytes < reserve.saturating_add(headroom) {
            (ProblemKind::DiskFilling, "is running out of space")
        } else {
            return None;
        };
        let reserved = match reserve {
            0 => String::new(),
            _ => format!(", and millrace.disk.reserve.bytes is {}", size(reserve)),
        };
        Some(kind.with(format!(
            "broker {broker} {text}: {} has {} of {} free{reserved}. Reduce retention, move partitions or enlarge the disk",
            self.directory,
            size(self.free_bytes),
            size(self.total_bytes)
        )))
    }
}

impl BrokerDetails {
    /// Directories may share a file system, so their sizes are not added.
    pub(super) fn fullest_disk(&self) -> Option<&Disk> {
        self.disks.iter().max_by_key(|disk| disk.used_percent())
    }

    pub(super) fn has_full_disk(&self) -> bool {
        let facts = self.status.as_ref().map(|status| &status.health);
        self.disks.iter().any(|disk| disk.is_full(facts))
    }

    /// Whether a disk of the broker is at its limit under load, rather than at fault.
    pub(super) fn is_saturated(&self) -> bool {
        self.status.as_ref().is_some_and(|status| {
            let facts = &status.health;
            status.limits.iter().any(is_disk_limit)
                && facts.failed_directories.is_empty()
                && !facts.slow_directories.iter().any(|slow| slow.is_sick)
        })
    }

    pub(super) fn problems(&self, broker: i32) -> Vec<Problem> {
        let unknown = BrokerStatus::default();
        let status = self.status.as_ref().unwrap_or(&unknown);
        let disks = self.disks.iter();
        let mut problems =
            Vec::from_iter(disks.filter_map(|disk| disk.problem(broker, &status.health)));
        problems.extend(slowness_problems(broker, &status.health.slow_directories));
        for directory in &status.health.failed_directories {
            problems.push(ProblemKind::DiskFailed.with(format!(
                "broker {broker} cannot write to {directory}. Repair or replace the disk, and restart the broker"
            )));
        }
        let corrupt = status.health.corrupt_replicas.iter();
        let corrupt: Vec<_> = corrupt
            .map(|(topic, indexes)| (topic.as_str(), indexes.len()))
            .collect();
        if !corrupt.is_empty() {
            problems.push(ProblemKind::CorruptReplicas.with(format!(
                "broker {broker} has corrupt replicas that it cannot copy again yet: {}. Free space on its disks, or reassign them. Its log line `stalled` has the cause",
                partitions_of(&corrupt)
            )));
        }
        problems.extend(background_problems(broker, &status.health));
        if status.health.is_memory_exhausted {
            problems.push(ProblemKind::MemoryExhausted.with(format!(
                "broker {broker} refuses new partitions, groups and transactional ids for lack of memory. Delete unused topics or groups, or give it more memory"
            )));
        }
        for setting in &status.health.reached_limits {
            problems.push(ProblemKind::LimitReached.with(format!(
                "clients of broker {broker} have recently reached {setting}. Raise it, or delete what is unused"
            )));
        }
        problems.extend(self.status_error.iter().map(|error| {
            ProblemKind::UnknownStatus.with(format!(
                "the memory and the disk reserve of broker {broker} were not checked: {error}"
            ))
        }));
        let limits = status.limits.iter();
        problems.extend(limits.filter_map(|limit| limit_problem(broker, limit)));
        problems
    }
}

/// A replica that is this far behind takes longer to catch up than a failover takes.
const FAR_BEHIND_MS: u64 = 10_000;

/// Directories with the same cause share a problem, because a process that pauses delays all of them.
fn slowness_problems(broker: i32, directories: &[SlowDirectory]) -> Vec<Problem> {
    let mut by_cause: BTreeMap<(bool, &str), Vec<String>> = BTreeMap::new();
    for slow in directories {
        let directory = &slow.directory;
        let listed = by_cause.entry((slow.is_sick, &slow.cause)).or_default();
        listed.push(match slow.delay_ms {
            Some(delay_ms) => format!("{directory} (writes wait up to {delay_ms} ms)"),
            None => directory.clone(),
        });
    }
    let problem = |((is_sick, cause), listed): ((bool, &str), Vec<String>)| {
        let affected = format!("This affects the replicas in {}", some_of(listed));
        if is_sick {
            ProblemKind::SickBroker.with(format!(
                "broker {broker} is sick while its peers are well: {cause}. {affected}. The warning ends after a quiet period"
            ))
        } else {
            ProblemKind::SlowBroker.with(format!(
                "broker {broker} is slow, but no peer is known to be faster: {cause}. {affected}"
            ))
        }
    };
    let mut problems = Vec::from_iter(by_cause.into_iter().map(problem));
    let sick = directories.iter().filter(|slow| slow.is_sick);
    if let Some(delay_ms @ FAR_BEHIND_MS..) = sick.filter_map(|slow| slow.delay_ms).max() {
        problems.push(ProblemKind::SickBroker.with(format!(
            "broker {broker} is {} s or more behind its leaders, so the next failure of another broker will stop writes until it has caught up",
            delay_ms / 1000
        )));
    }
    problems
}

fn background_problems(broker: i32, facts: &HealthFacts) -> impl Iterator<Item = Problem> {
    let tier = facts.tier_error.as_ref().map(|error| {
        ProblemKind::TierFailed.with(format!(
            "broker {broker} cannot use the remote tier, so tiered records cannot be read or its disks fill up. Check the object store. The last error was: {error}"
        ))
    });
    let cleaner = facts.cleaner_error.as_ref().map(|error| {
        ProblemKind::UncleanableLogs.with(format!(
            "broker {broker} cannot compact {} of its logs, which keep growing. Free disk space, or remove another cause and restart the broker. One of them is {error}",
            facts.uncleanable_count
        ))
    });
    tier.into_iter().chain(cleaner)
}

fn is_disk_limit(limit: &Limit) -> bool {
    matches!(limit.kind, LimitKind::DiskBandwidth | LimitKind::DiskIops)
}

/// The other limits are matters of throughput, which `millrace top` shows.
fn limit_problem(broker: i32, limit: &Limit) -> Option<Problem> {
    let kind = if limit.kind == LimitKind::Memory {
        ProblemKind::MemoryPressure
    } else if is_disk_limit(limit) {
        ProblemKind::DiskSaturated
    } else {
        return None;
    };
    let (description, advice) = (&limit.description, &limit.advice);
    Some(kind.with(format!("broker {broker}: {description} {advice}")))
}
