//! Leader and follower transitions of a partition, and waiting for records to be committed. Shell; `followers` has the
//! rules.

use std::cell::{Cell, RefCell};
use std::future::{Future as _, poll_fn};
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;

use metadata::image::PartitionImage;
use protocol::error_code::ErrorCode;
use runtime::clock;
use runtime::event::Event;
use runtime::tasks::{self, Elapsed};
use runtime::watermark::Watermark;

use super::Partition;
use super::followers::{Followers, InSync, Moment};

/// Neither the fencing of a follower nor the deletion of the log wakes a waiting `DeleteRecords`, so it checks this often.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

/// This broker's role for one partition.
#[derive(Debug)]
pub(super) struct ReplicaRole {
    leader_epoch: Cell<i32>,
    leads: Cell<bool>,
    /// `None` on a follower and for a single replica, which is the usual case on a standalone broker.
    followers: RefCell<Option<Box<Followers>>>,
    /// Notified when another leader epoch begins, or a follower has deleted records.
    changed: Event,
}

impl ReplicaRole {
    /// The role of a partition's only replica.
    pub(super) fn alone(leader_epoch: i32) -> Self {
        Self {
            leader_epoch: Cell::new(leader_epoch),
            leads: Cell::new(true),
            followers: RefCell::default(),
            changed: Event::default(),
        }
    }

    pub(super) fn leader_epoch(&self) -> i32 {
        self.leader_epoch.get()
    }

    fn leads_in(&self, epoch: i32) -> bool {
        self.leads.get() && self.leader_epoch.get() == epoch
    }
}

/// The inputs to the high watermark other than the followers' progress.
pub(crate) struct CommitRules<'a> {
    /// `min.insync.replicas`.
    pub(crate) in_sync_min: usize,
    /// Whether the metadata allows a follower to join the ISR.
    pub(crate) may_join: &'a dyn Fn(i32) -> bool,
}

impl Partition {
    /// Whether this broker leads the partition.
    pub(crate) fn is_led_here(&self) -> bool {
        self.role.leads.get()
    }

    /// Applies the partition's state from the metadata, unless its leader epoch is stale. `own` is this broker's id.
    pub(crate) fn become_leader_or_follower(
        &self,
        assignment: &PartitionImage,
        own: i32,
        lag_max: Duration,
    ) {
        if assignment.leader_epoch < self.role.leader_epoch.get() {
            return;
        }
        if assignment.leader == own {
            self.lead(assignment, own, lag_max);
        } else {
            self.follow(assignment.leader_epoch);
        }
    }

    fn lead(&self, assignment: &PartitionImage, own: i32, lag_max: Duration) {
        let is_new_leader = !self.role.leads_in(assignment.leader_epoch);
        let mut followers = self.role.followers.borrow_mut();
        if assignment.replicas.len() <= 1 {
            *followers = None;
            self.log.set_replicated(i64::MAX);
        } else {
            let in_sync = InSync {
                members: assignment.isr.clone(),
                partition_epoch: assignment.partition_epoch,
            };
            let at = self.moment();
            match &mut *followers {
                Some(followers) if !is_new_leader => {
                    let before = followers.in_sync().clone();
                    followers.apply_metadata(&assignment.replicas, in_sync, at.now);
                    self.note_isr_change(&before, followers);
                }
                _ => {
                    // This lets followers with diverging records learn where the earlier epochs ended.
                    self.log.begin_epoch(assignment.leader_epoch);
                    let new = Followers::new(own, &assignment.replicas, in_sync, at, lag_max);
                    *followers = Some(Box::new(new));
                }
            }
        }
        drop(followers);
        if is_new_leader {
            self.begin(assignment.leader_epoch, true);
        }
    }

    fn follow(&self, leader_epoch: i32) {
        if self.is_led_here() || self.role.leader_epoch.get() != leader_epoch {
            // from now on, the high watermark comes from the leader
            self.log.set_replicated(self.high_watermark().get());
            *self.role.followers.borrow_mut() = None;
            self.begin(leader_epoch, false);
        }
    }

    /// Applies the ISR that this leader proposed and the controller committed.
    pub(crate) fn isr_committed(&self, in_sync: InSync) {
        self.with_followers(|followers, _| {
            let before = followers.in_sync().clone();
            followers.committed(in_sync);
            self.note_isr_change(&before, followers);
        });
    }

    fn note_isr_change(&self, before: &InSync, followers: &Followers) {
        let after = followers.in_sync();
        assert!(
            after.partition_epoch >= before.partition_epoch,
            "partition epochs never fall"
        );
        let missing_in = |isr: &InSync, of: &InSync| -> Vec<i32> {
            let members = of.members.iter().copied();
            members.filter(|id| !isr.members.contains(id)).collect()
        };
        let (removed, added) = (missing_in(after, before), missing_in(before, after));
        if removed.is_empty() && added.is_empty() {
            return;
        }
        let list = |isr: &InSync| {
            let ids: Vec<String> = isr.members.iter().map(i32::to_string).collect();
            ids.join(",")
        };
        let (partition, from, to) = (self.log.id(), list(before), list(after));
        if removed.is_empty() {
            tracing::info!(%partition, %from, %to, "ISR expanded");
        } else {
            let lag = followers.longest_lag(&removed, clock::monotonic());
            let lag_ms = lag.and_then(|lag| u64::try_from(lag.as_millis()).ok());
            tracing::info!(%partition, %from, %to, lag_ms, "ISR shrank");
        }
    }

    fn begin(&self, leader_epoch: i32, leads: bool) {
        assert!(
            leader_epoch >= self.role.leader_epoch.get(),
            "leader epochs never fall"
        );
        self.role.leader_epoch.set(leader_epoch);
        self.role.leads.set(leads);
        self.role.changed.notify();
        // pending waits belong to the previous epoch
        self.log.durable().wake_all();
        self.high_watermark().wake_all();
    }

    fn moment(&self) -> Moment {
        Moment {
            log_end: self.log.end_offset(),
            now: clock::monotonic(),
        }
    }

    /// Runs `action` on the follower states. Returns `None` if there are no followers, or another broker leads.
    pub(crate) fn with_followers<R>(
        &self,
        action: impl FnOnce(&mut Followers, Moment) -> R,
    ) -> Option<R> {
        let mut followers = self.role.followers.borrow_mut();
        let followers = followers.as_deref_mut()?;
        Some(action(followers, self.moment()))
    }

    /// Advances the high watermark to the offset that all required replicas have reached.
    pub(crate) fn commit_replicated(&self, rules: &CommitRules<'_>) {
        let replicated = self.with_followers(|followers, at| {
            followers.replicated(rules.in_sync_min, rules.may_join, at)
        });
        if let Some(replicated) = replicated {
            let here = self.high_watermark().get();
            self.log.set_replicated(replicated.unwrap_or(here));
            let committed = self.high_watermark().get();
            assert!(committed >= here, "a leader's high watermark never falls");
            assert!(
                committed <= self.log.end_offset(),
                "high watermark above the log end"
            );
        }
    }

    /// Waits until the records before `end`, which this leader appended in `epoch`, are committed.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER` if another epoch begins, `REQUEST_TIMED_OUT` if the followers take longer than `time`,
    /// or the error of an offline log. The records may still be committed later.
    pub(crate) async fn committed(
        &self,
        end: i64,
        epoch: i32,
        time: Duration,
    ) -> Result<(), ErrorCode> {
        if self.role.followers.borrow().is_none() {
            return self.passes(self.high_watermark(), end, epoch).await;
        }
        // Boxed to keep the future small: nearly all waits are for partitions without followers.
        let passing = self.passes(self.high_watermark(), end, epoch);
        let decided = Box::pin(tasks::timeout(time, passing)).await;
        decided.unwrap_or(Err(ErrorCode::RequestTimedOut))
    }

    /// Waits until one of the log's watermarks reaches `end`, or the leader epoch ends.
    pub(crate) async fn passes(
        &self,
        watermark: &Watermark,
        end: i64,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        let mut reached = pin!(watermark.wait_for(end));
        poll_fn(|context| match self.role.leads_in(epoch) {
            true => reached.as_mut().poll(context),
            false => Poll::Ready(Ok(())),
        })
        .await
        .map_err(|_| self.offline_error())?;
        match self.role.leads_in(epoch) {
            true => Ok(()),
            false => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// A follower has fetched: see [`Followers::fetched`].
    pub(crate) fn follower_fetched(&self, id: i32, broker_epoch: i64, offsets: (i64, i64)) {
        let fetched =
            self.with_followers(|followers, at| followers.fetched(id, broker_epoch, offsets, at));
        if fetched == Some(true) {
            self.role.changed.notify();
        }
    }

    /// Waits until all live followers have deleted their records before an offset.
    ///
    /// # Errors
    /// `REQUEST_TIMED_OUT` when they take longer than `time`; they will delete them nevertheless.
    /// `NOT_LEADER_OR_FOLLOWER` when this broker stops leading first: the next leader may still have the records.
    /// `UNKNOWN_TOPIC_OR_PARTITION` when the topic is deleted first.
    pub(crate) async fn deleted_by_all(
        &self,
        before: i64,
        time: Duration,
        is_alive: impl Fn(i32) -> bool,
    ) -> Result<(), ErrorCode> {
        let is_decided = || {
            let deleted =
                self.with_followers(|followers, _| followers.have_deleted(before, &is_alive));
            self.log.is_deleted() || deleted.unwrap_or(true)
        };
        let deadline = clock::monotonic() + time;
        while !is_decided() {
            let left = deadline.saturating_sub(clock::monotonic());
            if left.is_zero() {
                return Err(ErrorCode::RequestTimedOut);
            }
            let changed = self.role.changed.until(is_decided);
            let (Ok(()) | Err(Elapsed)) = tasks::timeout(left.min(RECHECK_INTERVAL), changed).await;
        }
        match (self.log.is_deleted(), self.is_led_here()) {
            (true, _) => Err(self.offline_error()),
            (false, true) => Ok(()),
            (false, false) => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// Whether the high watermark may be returned as the latest offset; see [`Followers::knows_end`].
    pub(crate) fn knows_end(&self) -> bool {
        let high_watermark = self.high_watermark().get();
        self.with_followers(|followers, _| followers.knows_end(high_watermark))
            .unwrap_or(true)
    }
}
