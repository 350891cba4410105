//! A fetcher waits for the updates of its replicas, and decides when each is fetched again. Shell.
//!
//! Updates run in one job for each log directory. A job that takes long continues as a task of its own, and its partitions are
//! left out of the requests until it ends. So a slow or hung disk, or the remote tier, holds up no other partition.
//!
//! With pipelining a job ends before its appends are durable. A task for each partition then waits for the write, and the
//! partition is left out only if that takes long.
//!
//! Each such *late* update holds memory. While those of a log directory hold too much, all its partitions are left out.

use std::fmt::Display;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use protocol::partition_id::PartitionId;
use runtime::tasks::Elapsed;
use runtime::{clock, tasks};
use smallvec::SmallVec;

use crate::replication::fetcher::{Fetcher, memory_budget};
use crate::replication::update::{Change, Outcome, Outcomes, Update, WriteWait, apply_all};
use crate::shard::Shard;
use crate::shard::stalls::{StallDetail, StallKind};

/// How long the next request waits for one of several log directories.
const WAIT_WITH_SEVERAL_DIRS: Duration = Duration::from_millis(50);
/// The wait when there is only one log directory. It is longer, because no other partition could make progress.
const WAIT_WITH_ONE_DIR: Duration = Duration::from_secs(3);
const STALL_REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// A new leader's metadata reaches the brokers at different times, and no record is committed meanwhile.
const SOON: Duration = Duration::from_millis(20);

/// When a partition is fetched again after an error.
#[derive(Debug, Clone, Copy)]
pub(super) enum Retry {
    /// After a few milliseconds, and less often if the error lasts.
    Soon,
    /// After `replica.fetch.backoff.ms`.
    AfterBackoff,
}

struct Job {
    ids: SmallVec<PartitionId, 4>,
    /// The index of the log directory that it waits for; `None` for the remote tier.
    directory: Option<usize>,
    /// The memory that it holds.
    bytes: usize,
    work: Pin<Box<dyn Future<Output = Outcomes>>>,
}

impl Job {
    fn new(
        shard: &Rc<Shard>,
        directory: Option<usize>,
        updates: Vec<Update>,
        wait: WriteWait,
    ) -> Self {
        Self {
            ids: updates.iter().map(|update| update.id).collect(),
            directory,
            bytes: updates.iter().map(Update::held_bytes).max().unwrap_or(0),
            work: Box::pin(apply_all(Rc::clone(shard), updates, wait)),
        }
    }
}

/// The memory of a late update, which counts for its log directory until this is dropped.
struct Late {
    shard: Rc<Shard>,
    directory: usize,
    bytes: usize,
}

impl Drop for Late {
    fn drop(&mut self) {
        let fetchers = &self.shard.replication.fetchers;
        let bytes_max = memory_budget(&self.shard);
        (fetchers.late.borrow_mut()).remove(self.directory, self.bytes, bytes_max);
        fetchers.late_ended.notify();
    }
}

/// How long an update may take before its partition is left out of the requests.
fn wait_max(shard: &Shard) -> Duration {
    if shard.disks.all.len() > 1 {
        WAIT_WITH_SEVERAL_DIRS
    } else {
        WAIT_WITH_ONE_DIR
    }
}

impl Fetcher {
    /// Returns when each update has ended, is only being written, or its partition is left out of the requests.
    pub(super) async fn apply(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        mut updates: Vec<Update>,
        wait: WriteWait,
    ) {
        let needs_tier = |update: &mut Update| matches!(update.change, Change::RestartFromTier(_));
        for update in updates.extract_if(.., needs_tier) {
            self.detach(shard, Job::new(shard, None, vec![update], wait));
        }
        // With pipelining a partition can join at any time, so the others do not wait while it is truncated or settles.
        let job_of = |update: &Update| {
            let is_detached = wait != WriteWait::Always && update.appended_request().is_none();
            (shard.disks.of(update.partition.log()), is_detached)
        };
        let mut jobs: SmallVec<Job, 1> = SmallVec::new();
        while let Some(first) = updates.iter().map(job_of).min() {
            let others = updates.extract_if(.., |update| job_of(update) != first);
            let others = others.collect();
            let (directory, is_detached) = first;
            let job = Job::new(
                shard,
                Some(directory),
                std::mem::replace(&mut updates, others),
                wait,
            );
            if is_detached {
                self.detach(shard, job);
            } else {
                jobs.push(job);
            }
        }
        let all_ended = poll_fn(|context| {
            jobs.retain_mut(|job| {
                let Poll::Ready(outcomes) = job.work.as_mut().poll(context) else {
                    return true;
                };
                for (id, outcome) in outcomes {
                    self.process_outcome(shard, id, outcome);
                }
                false
            });
            if jobs.is_empty() {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        });
        let (Ok(()) | Err(Elapsed)) = tasks::timeout(wait_max(shard), all_ended).await;
        for job in jobs {
            self.detach(shard, job);
        }
    }

    async fn finish_writing(self: Rc<Self>, shard: Rc<Shard>, update: Box<Update>) {
        let id = update.id;
        let request = update.appended_request();
        let directory = shard.disks.of(update.partition.log());
        let bytes = update.held_bytes();
        let own_shard = Rc::clone(&shard);
        let mut work = Box::pin(async move { update.complete(&own_shard).await });
        if let Ok(outcome) = tasks::timeout(wait_max(&shard), &mut work).await {
            self.process_outcome(&shard, id, outcome);
            self.changed.notify();
        } else if request.is_some_and(|request| self.plan.borrow().accepts(id, request)) {
            let job = Job {
                ids: [id].into_iter().collect(),
                directory: Some(directory),
                bytes,
                work: Box::pin(async move { vec![(id, work.await)] }),
            };
            self.detach(&shard, job);
            self.changed.notify();
        } else {
            // The partition was reset meanwhile, so its next request does not depend on this outcome.
            let _late = self.count_late(&shard, directory, bytes);
            drop(work.await);
        }
    }

    fn detach(self: &Rc<Self>, shard: &Rc<Shard>, job: Job) {
        let ticket = self.plan.borrow_mut().suspend(&job.ids);
        let directory = job.directory.filter(|_| job.bytes > 0);
        let late = directory.map(|directory| self.count_late(shard, directory, job.bytes));
        tasks::spawn(Rc::clone(self).finish_detached(Rc::clone(shard), job, ticket, late)).detach();
    }

    /// Counts the memory of a late update. If its log directory is then full, suspends the other partitions there.
    fn count_late(self: &Rc<Self>, shard: &Rc<Shard>, directory: usize, bytes: usize) -> Late {
        let late = &shard.replication.fetchers.late;
        late.borrow_mut()
            .add(directory, bytes, memory_budget(shard));
        if late.borrow().is_full(directory) {
            self.suspend_directory(shard, directory);
        }
        Late {
            shard: Rc::clone(shard),
            directory,
            bytes,
        }
    }

    /// Detaches a job without work, which like any other ends only when its log directory is not full.
    fn suspend_directory(self: &Rc<Self>, shard: &Rc<Shard>, directory: usize) {
        let is_in_directory = |id: &PartitionId| {
            let partition = self.followed(*id);
            partition.is_some_and(|partition| shard.disks.of(partition.log()) == directory)
        };
        let ids: SmallVec<_, _> = self
            .plan
            .borrow()
            .fetchable()
            .filter(is_in_directory)
            .collect();
        if ids.is_empty() {
            return;
        }
        let outcomes = ids.iter().map(|id| (*id, Ok(Outcome::Applied))).collect();
        let job = Job {
            ids,
            directory: Some(directory),
            bytes: 0,
            work: Box::pin(std::future::ready(outcomes)),
        };
        self.detach(shard, job);
        self.changed.notify();
    }

    async fn finish_detached(
        self: Rc<Self>,
        shard: Rc<Shard>,
        job: Job,
        ticket: u64,
        late: Option<Late>,
    ) {
        let cause = match job.directory {
            Some(index) => {
                let path = shard.disks.all[index].dir.path.display();
                format!("waiting for a write to the log directory {path}")
            }
            None => "waiting for the remote tier".to_owned(),
        };
        let mut ended = pin!(async {
            let outcomes = job.work.await;
            drop(late);
            let fetchers = &shard.replication.fetchers;
            let is_full = |directory| fetchers.late.borrow().is_full(directory);
            let has_capacity = || !job.directory.is_some_and(is_full);
            fetchers.late_ended.until(has_capacity).await;
            outcomes
        });
        let outcomes = loop {
            if let Ok(outcomes) = tasks::timeout(STALL_REPORT_INTERVAL, &mut ended).await {
                break outcomes;
            }
            for id in &job.ids {
                if self.plan.borrow().is_suspended(*id, ticket) {
                    self.report_stall(&shard, *id, &cause);
                }
            }
        };
        for (id, outcome) in outcomes {
            if self.plan.borrow().is_suspended(id, ticket) {
                self.plan.borrow_mut().resume(id);
                self.process_outcome(&shard, id, outcome);
            }
        }
        self.changed.notify();
    }

    fn process_outcome(
        self: &Rc<Self>,
        shard: &Rc<Shard>,
        id: PartitionId,
        outcome: anyhow::Result<Outcome>,
    ) {
        match outcome {
            Ok(Outcome::Writing(update)) => {
                tasks::spawn(Rc::clone(self).finish_writing(Rc::clone(shard), update)).detach();
            }
            // An earlier response has completed after the partition was suspended or removed.
            Ok(_) | Err(_) if !self.plan.borrow().takes_outcomes(id) => {}
            Ok(Outcome::Applied) => shard.stalls.clear(StallKind::Replication, id),
            Ok(Outcome::Appended {
                request,
                position,
                lag,
            }) => {
                shard.stalls.clear(StallKind::Replication, id);
                shard.replication.lost_records.followed(id, lag <= 0);
                let mut plan = self.plan.borrow_mut();
                plan.written(id, request, position);
                plan.set_caught_up(id, lag <= 0);
                let lags = &mut shard.meters.borrow_mut().replica_lags;
                if lag > 0 {
                    lags.insert(id, lag);
                } else {
                    lags.remove(&id);
                }
            }
            Ok(Outcome::Obsolete) => self.fetch_again(id),
            Err(error) => self.retry(shard, id, Retry::AfterBackoff, &format!("{error:#}")),
        }
    }

    /// Leaves a partition that made no progress out of the requests for a while.
    pub(super) fn retry(&self, shard: &Shard, id: PartitionId, retry: Retry, cause: &dyn Display) {
        let Some(growing_backoff) = self.report_stall(shard, id, cause) else {
            return;
        };
        let delay = match retry {
            Retry::Soon => SOON.max(growing_backoff / 4),
            // never zero: a failed log fails again without a wait, and the fetcher would not yield its thread
            Retry::AfterBackoff => SOON.max(shard.settings.replication.backoff),
        };
        self.plan.borrow_mut().pause(id, clock::monotonic() + delay);
    }

    /// Returns a backoff that grows while the stall lasts; `None` if the partition is no longer followed.
    pub(super) fn report_stall(
        &self,
        shard: &Shard,
        id: PartitionId,
        cause: &dyn Display,
    ) -> Option<Duration> {
        let (partition, leader) = (self.followed(id)?, self.leader);
        let name = partition.log().id();
        tracing::debug!(partition = %name, leader, "follower made no progress: {cause}");
        let detail = StallDetail {
            partition: name,
            peer: Some(leader),
            cause,
        };
        Some(shard.stalls.report(StallKind::Replication, id, detail))
    }
}
