//! Measures for how long some of a shard's busy partitions wait for each replica. Shell.
//!
//! It looks at intervals, so that a request costs nothing. A wait begins when a replica lacks records, and ends when it
//! has those. The time for which this shard cannot run is charged to no replica.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::{clock, tasks};

use super::{FollowerId, is_measured};
use crate::shard::Shard;

const INTERVAL: Duration = Duration::from_millis(50);
const ROUND: Duration = Duration::from_secs(1);
/// A round takes this long if the shard can run only once in 100 ms, which is the usual period of a CPU quota.
const STARVED_ROUND: Duration = Duration::from_millis(1_800);
/// A round adds this many busy partitions, keeps as many of those that still wait, and adds as many that become busy.
const PARTITIONS_MAX: usize = 64;

/// A log end offset, and its age.
type Mark = (i64, Duration);

#[derive(Default)]
pub(super) struct Marks {
    latest: Mark,
    /// The one that each replica has yet to reach.
    awaited: BTreeMap<i32, Mark>,
}

#[derive(Default)]
pub(super) struct Watch {
    pub(super) partitions: BTreeMap<PartitionId, Marks>,
    /// The position in the list of busy partitions from which the next round takes them.
    turn: usize,
    /// For how long each log directory had been saturated before this round.
    saturated: BTreeMap<usize, Duration>,
}

impl Watch {
    pub(super) async fn round(&mut self, shard: &Shard) {
        self.choose(shard);
        let began = clock::monotonic();
        let mut writes = vec![Duration::ZERO; shard.disks.all.len()];
        if self.partitions.is_empty() {
            return tasks::sleep(ROUND).await;
        }
        let mut listed = shard.load.active.borrow().len();
        for _ in 0..ROUND.as_millis() / INTERVAL.as_millis() {
            let before = clock::monotonic();
            tasks::sleep(INTERVAL).await;
            let passed = clock::monotonic().saturating_sub(before).min(2 * INTERVAL);
            listed = self.add_new(shard, listed);
            for (id, marks) in &mut self.partitions {
                if observe(shard, *id, marks, passed, &mut writes).is_none() {
                    marks.awaited.clear();
                }
            }
        }
        let now = clock::monotonic();
        let is_starved = now >= began + STARVED_ROUND;
        for (index, store) in shard.disks.online() {
            let status = store.scheduler().status();
            let saturated = status.short_of_bandwidth + status.short_of_operations;
            let before = self.saturated.insert(index, saturated).unwrap_or(saturated);
            shard.condition.directories[index].update(|findings| {
                if !is_starved {
                    findings.writes.record(writes[index], now);
                }
                if is_starved || saturated > before {
                    findings.overload.record(
                        if is_starved {
                            now.saturating_sub(began)
                        } else {
                            ROUND
                        },
                        now,
                    );
                }
            });
        }
    }

    /// Adds the partitions that have become busy since the list had this length, and returns its length now. A partition with
    /// rare writes waits only right after it has been listed.
    fn add_new(&mut self, shard: &Shard, listed: usize) -> usize {
        let busy = shard.load.active.borrow();
        let room = (3 * PARTITIONS_MAX).saturating_sub(self.partitions.len());
        for id in busy.get(listed..).unwrap_or(&busy).iter().take(room) {
            self.partitions.entry(*id).or_default();
        }
        busy.len()
    }

    fn choose(&mut self, shard: &Shard) {
        self.partitions.retain(|_, marks| !marks.awaited.is_empty());
        while self.partitions.len() > PARTITIONS_MAX {
            self.partitions.pop_last();
        }
        let busy = shard.load.active.borrow();
        self.turn = (self.turn + PARTITIONS_MAX) % busy.len().max(1);
        let (later, first) = busy.split_at(self.turn);
        for id in first.iter().chain(later).take(PARTITIONS_MAX) {
            self.partitions.entry(*id).or_default();
        }
    }
}

/// `writes` has the longest wait for each log directory of this broker. Returns `None` if the partition is gone.
fn observe(
    shard: &Shard,
    id: PartitionId,
    marks: &mut Marks,
    passed: Duration,
    writes: &mut [Duration],
) -> Option<()> {
    let (partition, image) = (shard.partitions.get(id)?, shard.image());
    let (assignment, log) = (image.partition(id)?, partition.log());
    marks.latest.1 += passed;
    if marks.latest.0 != log.end_offset() {
        marks.latest = (log.end_offset(), Duration::ZERO);
    }
    for &replica in &assignment.replicas {
        let is_own = replica == shard.settings.node_id;
        let end = if is_own {
            Some(log.durable().get())
        } else {
            partition
                .with_followers(|followers, _| followers.end_offset_of(replica))
                .flatten()
        };
        let counts = || is_measured(shard, assignment, replica);
        let Some(end) = end.filter(|end| *end < log.end_offset() && counts()) else {
            marks.awaited.remove(&replica);
            continue;
        };
        let (mark, wait) = marks
            .awaited
            .entry(replica)
            .or_insert((end, Duration::ZERO));
        *wait += passed;
        if end >= *mark {
            (*mark, *wait) = marks.latest;
        } else if is_own {
            let longest = &mut writes[shard.disks.of(log)];
            *longest = (*wait).max(*longest);
        } else if let Some(key) = FollowerId::of(&image, assignment, replica) {
            let mut followers = shard.replication.sickness.followers.borrow_mut();
            let is_in_isr = assignment.isr.contains(&replica);
            let settings = &shard.settings.replication;
            // With `replica.fetch.min.bytes`, the leader itself holds back a small response.
            let wait = wait
                .saturating_sub(settings.fetch_wait_max * (settings.fetch_bytes_min > 1).into());
            (followers.entry(key).or_default()).record(wait, is_in_isr, clock::latest());
        }
    }
    Some(())
}
