//! Collects the records of one fetch: reads the partitions that are due, waits for `min_bytes`, and then reads from
//! the remote tier and the disk what fits into `max_bytes`. Shell.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_lite::future;
use protocol::error_code::ErrorCode;
use runtime::clock;
use runtime::tasks::{self, Elapsed};

use super::budget::{Budget, Limit};
use super::found::Found;
use super::partitions::Target;
use super::read::{self, FetchParams, PartitionRead, Pass, ReadResult, Records};
use super::remote::{self, Allowance, RemoteLimits};
use super::session::Session;
use crate::net::connection::Connection;
use crate::shard::Shard;
use crate::shard::owners::on_owners;
use crate::tiering::fetches::{self, READ_BYTES_MAX};

/// A follower that may have consumers learns of a new high watermark after this time, unless records bring it sooner.
const HIGH_WATERMARK_DELAY: Duration = Duration::from_millis(2);

/// The limits of a fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    pub(super) bytes_min: usize,
    pub(super) bytes_max: usize,
    pub(super) deadline: Duration,
}

/// What is special about the fetch of a follower that sends the next one without waiting for the response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pipelining {
    /// The fetch ends when its connection has received a later request.
    pub(super) request_number: u64,
    pub(super) unwritten_bytes_max: usize,
}

/// A fetch in progress. It holds the lock of its session.
pub(super) struct DelayedFetch<'a> {
    pub(super) connection: &'a Connection,
    pub(super) session: &'a Session,
    pub(super) params: FetchParams,
    pub(super) limits: Limits,
    pub(super) pipelining: Option<Pipelining>,
    pub(super) found: Found,
}

/// What a partition is expected to return from the remote tier at most.
fn remote_bytes_max(result: &ReadResult) -> usize {
    result.params.bytes_limit().min(READ_BYTES_MAX)
}

impl DelayedFetch<'_> {
    /// Reads until there is enough data, a partition fails, the deadline passes, or the fetch must end.
    pub(super) async fn collect(&mut self, due: Vec<usize>) {
        let (mut slots, mut pass) = (due, Pass::First);
        loop {
            if !slots.is_empty() {
                let unlimited = slots.iter().map(|slot| (*slot, None));
                self.read(unlimited, pass).await;
            }
            let is_over = self.must_end() || clock::monotonic() >= self.limits.deadline;
            if is_over || self.is_enough() {
                let is_unread = |result: &ReadResult| {
                    matches!(
                        result.records,
                        Ok(Records::OnDisk(_) | Records::InRemoteTier)
                    )
                };
                if !self.found.iter().any(is_unread) {
                    return;
                }
                if self.found.iter().any(ReadResult::is_remote) {
                    return Box::pin(self.read_from_both_tiers()).await;
                }
                Box::pin(self.read_from_disk()).await;
                // The sizes on the disk were estimates.
                if is_over || self.is_enough() {
                    return;
                }
            }
            if self.has_high_watermark_for_consumers() {
                let soon = clock::latest() + HIGH_WATERMARK_DELAY;
                self.limits.deadline = self.limits.deadline.min(soon);
            }
            self.wait_for_changes().await;
            slots.clear();
            self.apply_changes(&mut slots);
            pass = Pass::Again;
        }
    }

    fn must_end(&self) -> bool {
        self.connection.has_ended()
            || self.connection.shard.stop.is_requested()
            || self.session.is_contended()
            || (self.pipelining)
                .is_some_and(|fetch| self.connection.has_request_after(fetch.request_number))
    }

    /// Whether a follower lacks a high watermark for which its consumers may be waiting.
    fn has_high_watermark_for_consumers(&self) -> bool {
        let is_new = |result: &ReadResult| {
            let partitions = self.session.partitions.borrow();
            result.bounds.high_watermark > partitions.get(result.read.slot).sent.high_watermark
        };
        let settings = &self.connection.shard.settings.replication;
        settings.has_rack_aware_selector
            && self.params.follower.is_some()
            && self.found.iter().any(is_new)
    }

    /// Whether to respond now. An error, a diverging epoch and the records of an older segment are returned immediately,
    /// as in Kafka.
    fn is_enough(&self) -> bool {
        let isolation = self.params.isolation;
        let mut bytes = 0;
        for result in self.found.iter() {
            let available = result.available_bytes(isolation);
            if result.has_failed() || (available > 0 && result.is_in_older_segment) {
                return true;
            }
            bytes += available;
            if bytes > 0 && result.is_left_out(isolation) {
                bytes += result.params.bytes_limit();
            }
        }
        bytes >= self.limits.bytes_min
    }

    /// Whether it has found neither records nor an error.
    pub(super) fn is_empty(&self) -> bool {
        let mut results = self.found.iter();
        results.all(|result| result.bytes() == 0 && !result.has_failed())
    }

    async fn wait_for_changes(&self) {
        let inbox = &self.session.inbox;
        // A follower's next fetch goes to the owner anyway, and its records count against a throttle.
        inbox
            .shared
            .set_wants_records(self.params.follower.is_none());
        let changed = inbox
            .changed
            .until(|| inbox.has_changes() || self.must_end());
        let woken = future::or(changed, self.connection.ended());
        let remaining = self.limits.deadline.saturating_sub(clock::latest());
        let (Ok(()) | Err(Elapsed)) = tasks::timeout(remaining, woken).await;
        inbox.shared.set_wants_records(false);
    }

    /// Takes the records that owners have pushed, and lists the other partitions that have changed in `slots`.
    fn apply_changes(&mut self, slots: &mut Vec<usize>) {
        let mut changes = self.session.inbox.take();
        let mut partitions = self.session.partitions.borrow_mut();
        changes.pushed.retain(|result| {
            let fits = result.bytes() <= self.limits.bytes_max;
            let is_accepted =
                fits && partitions.accept_push(result.read, result.params.fetch_offset);
            if !is_accepted {
                changes.notices.push(result.read);
            }
            is_accepted
        });
        self.found.add(changes.pushed, &partitions);
        slots.reserve(changes.notices.len());
        for read in changes.notices {
            if partitions.notice(read) {
                slots.push(read.slot);
            }
        }
        partitions.sort(slots);
    }

    /// Reads from the remote tier, and then from the disk, which so gets the room that late remote reads leave.
    async fn read_from_both_tiers(&mut self) {
        let shard = &self.connection.shard;
        let remote = self.found.iter().filter(|result| result.is_remote());
        let wanted: usize = remote.map(remote_bytes_max).sum();
        let allowance = Allowance::reserve(shard, wanted.min(self.limits.bytes_max));
        let has_records = |result: &ReadResult| {
            result.bytes() > 0 || matches!(result.records, Ok(Records::OnDisk(_)))
        };
        let mut limits = RemoteLimits {
            has_records: self.found.iter().any(has_records),
            bytes_max: allowance.bytes,
            deadline: fetches::deadline(shard),
        };
        // Partitions may return less than their shares, which leaves room for further ones.
        while clock::monotonic() < limits.deadline && !shard.stop.is_requested() {
            let is_first_round = limits.bytes_max == allowance.bytes;
            let grants = self.remote_grants(limits.bytes_max, is_first_round);
            let bytes_before = self.bytes();
            self.read_remote(grants, limits).await;
            let added = self.bytes() - bytes_before;
            if added == 0 {
                break;
            }
            limits.bytes_max = limits.bytes_max.saturating_sub(added);
            limits.has_records = true;
        }
        self.read_from_disk().await;
    }

    fn bytes(&self) -> usize {
        self.found.iter().map(ReadResult::bytes).sum()
    }

    /// Selects the remote partitions that fit into the response and into `memory_bytes`. In the first round, one is
    /// selected however little memory there is.
    fn remote_grants(
        &self,
        mut memory_bytes: usize,
        is_first_round: bool,
    ) -> Vec<(usize, Option<Limit>)> {
        let mut budget = Budget::new(self.limits.bytes_max);
        let mut grants = Vec::new();
        for result in self.found.iter() {
            let partition_max = result.params.bytes_limit();
            if let Ok(Records::OnDisk(on_disk)) = result.records {
                budget.grant(on_disk.bytes, partition_max);
            } else if !result.is_remote() {
                budget.admit(result.bytes(), partition_max);
            } else if let Some(limit) = budget.grant(partition_max, partition_max) {
                let bytes = remote_bytes_max(result);
                if bytes > memory_bytes && !(is_first_round && grants.is_empty()) {
                    break;
                }
                memory_bytes = memory_bytes.saturating_sub(bytes);
                grants.push((result.read.slot, Some(limit)));
            }
        }
        grants
    }

    async fn read_remote(&mut self, grants: Vec<(usize, Option<Limit>)>, limits: RemoteLimits) {
        let shard = &self.connection.shard;
        let version = shard.moves.version();
        let by_owner = self.begin_reads(grants.into_iter());
        let session = Arc::clone(&self.session.inbox.shared);
        let params = self.params;
        let read_here = move |owner: Rc<Shard>, reads| {
            let all_watches = &owner.fetches.watches;
            let watches = all_watches.of_session(owner.index, session, params);
            remote::read_here(owner, watches, reads, limits)
        };
        let results = on_owners(shard, by_owner, read_here).await;
        let failed = self.add_results(results);
        self.read_moved(failed, version, Pass::Again).await;
    }

    /// Reads from the disk what fits into the response. Goes on to further partitions only if that yields nothing.
    async fn read_from_disk(&mut self) {
        loop {
            let mut budget = Budget::new(self.limits.bytes_max);
            let mut grants = Vec::new();
            for result in self.found.iter() {
                let partition_max = result.params.bytes_limit();
                if let Ok(Records::OnDisk(on_disk)) = result.records {
                    let limit = budget.grant(on_disk.bytes, partition_max);
                    grants.extend(limit.map(|limit| (result.read.slot, Some(limit))));
                } else {
                    budget.admit(result.bytes(), partition_max);
                }
            }
            if grants.is_empty() {
                return;
            }
            self.read(grants.into_iter(), Pass::Disk).await;
            if self.found.iter().any(|result| result.bytes() > 0) {
                return;
            }
        }
    }

    /// Reads partitions, each with its share of the budget if it has one.
    async fn read(&mut self, slots: impl Iterator<Item = (usize, Option<Limit>)>, pass: Pass) {
        let version = self.connection.shard.moves.version();
        let failed = self.read_on_owners(slots, pass).await;
        if !failed.is_empty() {
            Box::pin(self.read_moved(failed, version, pass)).await;
        }
    }

    /// Repeats the failed reads of partitions that have moved to another shard, so that the client sees no error.
    async fn read_moved(&mut self, mut failed: Vec<usize>, mut version: u64, mut pass: Pass) {
        if pass == Pass::Disk {
            pass = Pass::Again; // a read from the disk needs a new share of the budget
        }
        let shard = &self.connection.shard;
        while !failed.is_empty() {
            let mut moved = Vec::new();
            for slot in failed {
                let target = self.session.partitions.borrow().get(slot).target;
                let Ok(Target { id, owner }) = target else {
                    continue;
                };
                // A waiting fetch may have found its owners before an earlier move.
                if shard.moves.may_have_moved(id, version).await || shard.owner_of(id) != owner {
                    let owner = shard.owner_of(id);
                    let partitions = &mut *self.session.partitions.borrow_mut();
                    partitions.set_target(slot, Ok(Target { id, owner }));
                    self.session.remove_unneeded_watches(shard, partitions);
                    moved.push((slot, None));
                }
            }
            version = shard.moves.version();
            failed = self.read_on_owners(moved.into_iter(), pass).await;
        }
    }

    /// Makes one call to each owner. Returns the slots that may have moved.
    async fn read_on_owners(
        &mut self,
        slots: impl Iterator<Item = (usize, Option<Limit>)>,
        pass: Pass,
    ) -> Vec<usize> {
        let by_owner = self.begin_reads(slots);
        if by_owner.is_empty() {
            return Vec::new();
        }
        let session = Arc::clone(&self.session.inbox.shared);
        let (params, bytes_max) = (self.params, self.limits.bytes_max);
        let read_here = move |owner: Rc<Shard>, reads| {
            let watches = owner
                .fetches
                .watches
                .of_session(owner.index, session, params);
            read::read_here(owner, watches, reads, bytes_max, pass)
        };
        let results = on_owners(&self.connection.shard, by_owner, read_here).await;
        self.add_results(results)
    }

    /// Returns the slots that have failed as they would on a former owner.
    #[inline]
    fn add_results(&mut self, results: Vec<ReadResult>) -> Vec<usize> {
        let mut failed = Vec::new();
        let partitions = self.session.partitions.borrow();
        for result in &results {
            if matches!(
                result.records,
                Err(ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError)
                    | Ok(Records::PreferredReplica(_))
            ) {
                failed.push(result.read.slot);
            }
        }
        self.found.add(results, &partitions);
        failed
    }

    /// Groups reads by their owners. A partition that has none is rejected at once.
    fn begin_reads(
        &mut self,
        slots: impl Iterator<Item = (usize, Option<Limit>)>,
    ) -> Vec<(usize, Vec<PartitionRead>)> {
        let mut partitions = self.session.partitions.borrow_mut();
        let mut by_owner: Vec<(usize, Vec<PartitionRead>)> = Vec::new();
        let (count, mut rejected) = (slots.size_hint().0, Vec::new());
        for (slot, grant) in slots {
            let id = partitions.begin_read(slot);
            let entry = partitions.get(slot);
            let target = match entry.target {
                Ok(target) => target,
                Err(error) => {
                    rejected.push(ReadResult::failed(id, entry.params, error));
                    continue;
                }
            };
            let at = by_owner.partition_point(|(owner, _)| *owner < target.owner);
            if by_owner.get(at).map(|(owner, _)| *owner) != Some(target.owner) {
                // A follower's partitions usually have one owner.
                let capacity = if by_owner.is_empty() { count } else { 0 };
                by_owner.insert(at, (target.owner, Vec::with_capacity(capacity)));
                self.session.add_owner(target.owner);
            }
            let must_write_first = self.pipelining.is_some_and(|fetch| {
                !partitions.takes_records(slot, fetch.unwritten_bytes_max, self.limits.bytes_max)
            });
            let grant = grant.or_else(|| must_write_first.then_some(Limit::NOTHING));
            by_owner[at].1.push(PartitionRead {
                id,
                partition: target.id,
                params: entry.params,
                grant,
            });
        }
        self.found.add(rejected, &partitions);
        by_owner
    }
}
