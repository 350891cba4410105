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

use super::followers::{FollowerFetch, Followers, Isr, LeaderSnapshot};
use super::handover::Handover;
use super::leader_period::LeaderPeriod;
use super::{Access, Partition, ReplicaState};

/// Neither the fencing of a follower nor the deletion of the log wakes a waiting `DeleteRecords`, so it checks this often.
const RECHECK_INTERVAL: Duration = Duration::from_millis(250);

/// This broker's role for one partition.
#[derive(Debug)]
pub(super) struct ReplicaRole {
    leader_epoch: Cell<i32>,
    pub(super) period: Cell<LeaderPeriod>,
    pub(super) handover: Cell<Handover>,
    /// According to the metadata.
    is_in_isr: Cell<bool>,
    /// Another shard has the replica now. The role stays as it was, so that what was committed here is acknowledged.
    has_moved: Cell<bool>,
    /// `None` on a follower and for a single replica, which is the usual case on a standalone broker.
    followers: RefCell<Option<Box<Followers>>>,
    /// Arguments for [`Followers::was_idle`], at most one for each follower, that are applied before the next use of
    /// `followers`.
    idle_fetches: RefCell<Vec<(i32, i64, Duration)>>,
    /// Notified when another leader epoch begins, or a follower has deleted records.
    changed: Event,
}

impl ReplicaRole {
    /// The role of a partition's only replica.
    pub(super) fn alone(leader_epoch: i32) -> Self {
        Self {
            leader_epoch: Cell::new(leader_epoch),
            period: Cell::new(LeaderPeriod::new(leader_epoch)),
            handover: Cell::default(),
            is_in_isr: Cell::new(true),
            has_moved: Cell::new(false),
            followers: RefCell::default(),
            idle_fetches: RefCell::default(),
            changed: Event::default(),
        }
    }

    pub(super) fn leader_epoch(&self) -> i32 {
        self.leader_epoch.get()
    }

    pub(super) fn has_moved(&self) -> bool {
        self.has_moved.get()
    }
}

/// What a leader takes to another shard. The metadata cannot replace it: the ISR here may be newer.
#[derive(Debug)]
pub(crate) struct Leadership {
    leader_epoch: i32,
    handover: Handover,
    followers: Option<Box<Followers>>,
}

/// The inputs to the high watermark other than the followers' progress.
pub(crate) struct CommitRules<'a> {
    /// `min.insync.replicas`.
    pub(crate) min_isr: usize,
    /// Whether the metadata allows a follower to join the ISR.
    pub(crate) is_isr_eligible: &'a dyn Fn(i32) -> bool,
}

impl Partition {
    /// Whether this broker leads the partition.
    pub(crate) fn is_led_here(&self) -> bool {
        self.role.period.get().is_current()
    }

    /// Whether this broker leads the partition, and no other broker can have led it since `epoch`. State that only the
    /// leader keeps, such as that of a coordinator, is valid for so long.
    pub(crate) fn is_only_leader_since(&self, epoch: i32) -> bool {
        self.role.period.get().is_exclusive_since(epoch)
    }

    /// Whether the records before `end`, which this broker appended in `epoch`, have reached one of the log's watermarks.
    #[inline]
    pub(super) fn has_reached(&self, watermark: &Watermark, end: i64, epoch: i32) -> bool {
        let period = self.role.period.get();
        period.acknowledges(end, epoch, watermark.get())
    }

    pub(super) fn has_followers(&self) -> bool {
        self.role.followers.borrow().is_some()
    }

    /// The state of the replica, regardless of free space: only an append checks that.
    pub(crate) fn state(&self) -> ReplicaState {
        if self.role.has_moved.get() {
            return ReplicaState::Removed;
        }
        // No new request finds a deleted log, and those in flight get `offline_error`.
        let has_failed = self.log.has_failed() && !self.log.is_deleted();
        match (self.is_led_here(), has_failed) {
            (true, false) => ReplicaState::Leader,
            (true, true) if !self.has_other_isr_member() => ReplicaState::ReadOnlyLeader,
            (is_leader, true) => ReplicaState::offline(is_leader),
            (false, false) if self.role.is_in_isr.get() => ReplicaState::Follower,
            (false, false) => ReplicaState::CatchingUp,
        }
    }

    /// Applies the partition's state from the metadata, unless its leader epoch is stale. `node_id` is this broker's id.
    pub(crate) fn become_leader_or_follower(
        &self,
        assignment: &PartitionImage,
        node_id: i32,
        lag_max: Duration,
    ) {
        if assignment.leader_epoch < self.role.leader_epoch.get() {
            return;
        }
        self.role.is_in_isr.set(assignment.isr.contains(&node_id));
        if assignment.leader == node_id {
            self.become_leader(assignment, node_id, lag_max);
        } else {
            self.become_follower(assignment.leader_epoch);
        }
        self.log.watchers().interrupt();
        debug_assert_eq!(self.leader_epoch(), assignment.leader_epoch);
        debug_assert!(
            self.is_led_here() || self.role.followers.borrow().is_none(),
            "only a leader tracks followers"
        );
    }

    fn become_leader(&self, assignment: &PartitionImage, node_id: i32, lag_max: Duration) {
        let is_new_epoch = !self.is_led_here() || self.leader_epoch() != assignment.leader_epoch;
        if !self.is_led_here() {
            self.role.handover.update(Handover::leading);
        }
        let mut followers = self.role.followers.borrow_mut();
        if assignment.replicas.len() <= 1 {
            *followers = None;
            self.log.set_replicated(i64::MAX);
        } else {
            let isr = Isr {
                members: assignment.isr.clone(),
                partition_epoch: assignment.partition_epoch,
            };
            let at = self.snapshot();
            match &mut *followers {
                Some(followers) if !is_new_epoch => {
                    let before = followers.isr().partition_epoch;
                    followers.apply_metadata(&assignment.replicas, isr, at.now);
                    assert!(
                        followers.isr().partition_epoch >= before,
                        "partition epochs never fall"
                    );
                }
                _ => {
                    // This lets followers with diverging records learn where the earlier epochs ended.
                    self.log.begin_epoch(assignment.leader_epoch);
                    let new = Followers::new(node_id, &assignment.replicas, isr, at, lag_max);
                    *followers = Some(Box::new(new));
                }
            }
        }
        drop(followers);
        if is_new_epoch {
            let period = self.role.period.get();
            let period = period.leading(self.leader_epoch(), assignment.leader_epoch);
            self.begin_leader_epoch(assignment.leader_epoch, period);
        }
    }

    pub(crate) fn become_follower(&self, leader_epoch: i32) {
        if self.is_led_here() || self.role.leader_epoch.get() != leader_epoch {
            // from now on, the high watermark comes from the leader
            self.log.set_replicated(self.high_watermark().get());
            if let Some(followers) = self.role.followers.take() {
                let settled_end = followers.epoch_start().max(self.high_watermark().get());
                let handover = self.role.handover.get();
                let following = handover.following(settled_end, self.log.end_offset());
                self.role.handover.set(following);
            }
            let period = self.role.period.get();
            let ended = period.following(self.high_watermark().get());
            self.begin_leader_epoch(leader_epoch, ended);
        }
    }

    /// Ends the service of a replica that moves to another shard. Returns `None` for a follower.
    pub(crate) fn give_up(&self) -> Option<Leadership> {
        self.role.has_moved.set(true);
        self.with_followers(|_, _| ()); // applies the idle fetches
        self.is_led_here().then(|| Leadership {
            leader_epoch: self.leader_epoch(),
            handover: self.role.handover.get(),
            followers: self.role.followers.take(),
        })
    }

    /// Continues a leader epoch that began on another shard. Called before the assignment is applied.
    pub(crate) fn continue_leading(&self, leadership: Leadership) {
        if leadership.followers.is_some() {
            // The files lack an epoch that has no records yet.
            self.log.begin_epoch(leadership.leader_epoch);
        }
        self.log.set_leader_epoch(leadership.leader_epoch);
        self.role.leader_epoch.set(leadership.leader_epoch);
        let period = LeaderPeriod::new(leadership.leader_epoch);
        self.role.period.set(period);
        self.role.handover.set(leadership.handover);
        self.role.followers.replace(leadership.followers);
    }

    /// Applies the ISR that this leader proposed and the controller committed.
    pub(crate) fn isr_committed(&self, isr: Isr) {
        self.with_followers(|followers, _| {
            let before = followers.isr().partition_epoch;
            followers.apply_committed_isr(isr);
            assert!(
                followers.isr().partition_epoch >= before,
                "partition epochs never fall"
            );
        });
        self.log.watchers().interrupt();
    }

    fn begin_leader_epoch(&self, leader_epoch: i32, period: LeaderPeriod) {
        assert!(
            leader_epoch >= self.role.leader_epoch.get(),
            "leader epochs never fall"
        );
        self.role.leader_epoch.set(leader_epoch);
        self.role.period.set(period);
        self.log.set_leader_epoch(leader_epoch);
        self.role.changed.notify();
        // Pending waits end if this broker is no longer the leader.
        self.log.durable().wake_all();
        self.high_watermark().wake_all();
    }

    fn snapshot(&self) -> LeaderSnapshot {
        LeaderSnapshot {
            log_end: self.log.end_offset(),
            now: clock::latest(),
        }
    }

    /// Runs `action` on the follower states. Returns `None` if there are no followers, or another broker leads.
    pub(crate) fn with_followers<R>(
        &self,
        action: impl FnOnce(&mut Followers, LeaderSnapshot) -> R,
    ) -> Option<R> {
        let mut followers = self.role.followers.borrow_mut();
        let followers = followers.as_deref_mut()?;
        for (id, offset, at) in self.role.idle_fetches.borrow_mut().drain(..) {
            followers.was_idle(id, offset, at);
        }
        Some(action(followers, self.snapshot()))
    }

    /// Advances the high watermark to the offset that all required replicas have reached.
    pub(crate) fn commit_replicated(&self, rules: &CommitRules<'_>) {
        let replicated = self.with_followers(|followers, at| {
            followers.replicated(rules.min_isr, rules.is_isr_eligible, at)
        });
        if let Some(replicated) = replicated {
            let before = self.high_watermark().get();
            self.log.set_replicated(replicated.unwrap_or(before));
            let committed = self.high_watermark().get();
            assert!(committed >= before, "a leader's high watermark never falls");
            assert!(
                committed <= self.log.end_offset(),
                "high watermark above the log end"
            );
        }
    }

    /// Waits until the records before `end`, which this leader appended in `epoch`, are committed.
    ///
    /// # Errors
    /// `NOT_LEADER_OR_FOLLOWER` if it becomes a follower, `REQUEST_TIMED_OUT` if the followers take longer than `timeout`,
    /// or the error of an offline log. The records may still be committed later.
    pub(crate) async fn committed(
        &self,
        end: i64,
        epoch: i32,
        timeout: Duration,
    ) -> Result<(), ErrorCode> {
        let waiting = pin!(self.wait_for_watermark(self.high_watermark(), end, epoch));
        if !self.has_followers() {
            return waiting.await;
        }
        let waited = tasks::timeout(timeout, waiting).await;
        waited.unwrap_or(Err(ErrorCode::RequestTimedOut))
    }

    /// Waits until one of the log's watermarks reaches `end`, or this broker has become a follower since `epoch`.
    pub(crate) async fn wait_for_watermark(
        &self,
        watermark: &Watermark,
        end: i64,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        let mut reached = pin!(watermark.wait_for(end));
        let waited = poll_fn(|context| {
            if self.role.period.get().has_lasted_since(epoch) {
                reached.as_mut().poll(context)
            } else {
                Poll::Ready(Ok(()))
            }
        })
        .await;
        if self.has_reached(watermark, end, epoch) {
            return Ok(());
        }
        waited.map_err(|_| self.offline_error())?;
        Err(ErrorCode::NotLeaderOrFollower)
    }

    /// A follower has fetched: see [`Followers::fetched`].
    pub(crate) fn follower_fetched(&self, id: i32, fetch: FollowerFetch) {
        self.with_followers(|followers, at| {
            if !followers.is_continued_by(id, fetch) {
                // Another session of the follower must repeat its fetch, and consumers may have a new preferred replica.
                self.log.watchers().interrupt();
            }
            if followers.fetched(id, fetch, at) {
                self.role.changed.notify();
            }
        });
    }

    /// See [`Followers::was_idle`]. It may be called in the middle of a change to the log or to the followers.
    pub(crate) fn follower_was_idle(&self, id: i32, offset: i64, at: Duration) {
        let mut idle_fetches = self.role.idle_fetches.borrow_mut();
        match idle_fetches.iter_mut().find(|(other, ..)| *other == id) {
            Some((_, _, later)) if *later > at => {}
            Some(earlier) => *earlier = (id, offset, at),
            None => idle_fetches.push((id, offset, at)),
        }
    }

    /// Waits until all live followers have deleted their records before an offset.
    ///
    /// # Errors
    /// `REQUEST_TIMED_OUT` when they take longer than `timeout`; they will delete them nevertheless.
    /// `NOT_LEADER_OR_FOLLOWER` when this broker stops leading first: the next leader may still have the records.
    /// `UNKNOWN_TOPIC_OR_PARTITION` when the topic is deleted first.
    pub(crate) async fn wait_for_deletion(
        &self,
        before: i64,
        timeout: Duration,
        is_alive: impl Fn(i32) -> bool,
    ) -> Result<(), ErrorCode> {
        let is_decided = || {
            let deleted =
                self.with_followers(|followers, _| followers.have_deleted(before, &is_alive));
            self.log.is_deleted() || deleted.unwrap_or(true)
        };
        let deadline = clock::monotonic() + timeout;
        while !is_decided() {
            let left = deadline.saturating_sub(clock::monotonic());
            if left.is_zero() {
                return Err(ErrorCode::RequestTimedOut);
            }
            let changed = self.role.changed.until(is_decided);
            let (Ok(()) | Err(Elapsed)) = tasks::timeout(left.min(RECHECK_INTERVAL), changed).await;
        }
        if self.log.is_deleted() {
            return Err(self.offline_error());
        }
        self.state().check(Access::Read)
    }

    /// Whether the high watermark may be returned as the latest offset; see [`Followers::knows_end`].
    pub(crate) fn knows_end(&self) -> bool {
        let high_watermark = self.high_watermark().get();
        self.with_followers(|followers, _| followers.knows_end(high_watermark))
            .unwrap_or(true)
    }
}
