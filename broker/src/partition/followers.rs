//! The leader's view of its followers: their log end offsets, the ISR, and the offset up to which records are
//! committed. Pure: offsets and times are parameters.
//!
//! The ISR changes in two steps: the leader proposes a new ISR to the controller, and applies it once it is committed.
//! In between, the larger of the two sets (the maximal ISR) limits the high watermark, because either may end up in
//! effect.

use std::collections::BTreeMap;
use std::time::Duration;

/// How long the leader waits before it proposes a follower again that the controller did not admit to the ISR.
const JOIN_BACKOFF: Duration = Duration::from_millis(200);

/// An ISR and its partition epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InSync {
    pub(crate) members: Vec<i32>,
    pub(crate) partition_epoch: i32,
}

/// The follower states and the ISR of one partition, for one leader epoch.
#[derive(Debug)]
pub(crate) struct Followers {
    own: i32,
    in_sync: InSync,
    /// The ISR that was proposed to the controller and is not committed yet.
    proposed_isr: Option<Vec<i32>>,
    /// The log end offset at the start of this leader epoch.
    epoch_start: i64,
    lag_max: Duration,
    followers: BTreeMap<i32, Follower>,
}

#[derive(Debug, Clone, Copy)]
struct Follower {
    /// From its last fetch; -1 before the first.
    broker_epoch: i64,
    /// Its log end offset; unknown until it fetches from this leader.
    end_offset: Option<i64>,
    /// Its log start offset; -1 until it reports one.
    start_offset: i64,
    /// The time of its last fetch. `leader_end` is the leader's log end offset at that time.
    fetched_at: Duration,
    leader_end: i64,
    /// When it was last caught up with the leader; `None` if it never was.
    caught_up_at: Option<Duration>,
    /// No fetch before this time lets it join the ISR.
    joins_from: Duration,
}

impl Follower {
    /// Creates the state of a follower that has not fetched from this leader yet.
    fn new(caught_up_at: Option<Duration>) -> Self {
        Self {
            broker_epoch: -1,
            end_offset: None,
            start_offset: -1,
            fetched_at: Duration::ZERO,
            leader_end: 0,
            caught_up_at,
            joins_from: Duration::ZERO,
        }
    }

    fn is_caught_up(&self, leader_end: i64, now: Duration, lag_max: Duration) -> bool {
        let is_recent = |at: Duration| now.saturating_sub(at) <= lag_max;
        self.end_offset == Some(leader_end) || self.caught_up_at.is_some_and(is_recent)
    }
}

/// A leader's view at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Moment {
    /// The leader's log end offset.
    pub(crate) log_end: i64,
    pub(crate) now: Duration,
}

impl Followers {
    /// Creates the state for a new leader epoch. Members of the ISR have `lag_max` to send their first fetch.
    pub(crate) fn new(
        own: i32,
        replicas: &[i32],
        in_sync: InSync,
        at: Moment,
        lag_max: Duration,
    ) -> Self {
        let mut followers = Self {
            own,
            in_sync,
            proposed_isr: None,
            epoch_start: at.log_end,
            lag_max,
            followers: BTreeMap::new(),
        };
        followers.set_replicas(replicas, at.now);
        assert!(
            !followers.followers.contains_key(&own),
            "a leader is not its own follower"
        );
        followers
    }

    fn set_replicas(&mut self, replicas: &[i32], now: Duration) {
        self.followers.retain(|id, _| replicas.contains(id));
        for id in replicas.iter().filter(|id| **id != self.own) {
            let is_in_sync = self.in_sync.members.contains(id);
            let new = Follower::new(is_in_sync.then_some(now));
            self.followers.entry(*id).or_insert(new);
        }
    }

    /// Applies the replicas and the ISR from the metadata. A newer ISR from an `AlterPartition` response is kept.
    pub(crate) fn apply_metadata(&mut self, replicas: &[i32], in_sync: InSync, now: Duration) {
        if in_sync.partition_epoch >= self.in_sync.partition_epoch {
            self.committed(in_sync);
        }
        self.set_replicas(replicas, now);
    }

    /// Applies an ISR that the controller has committed, unless it is stale.
    pub(crate) fn committed(&mut self, in_sync: InSync) {
        if in_sync.partition_epoch < self.in_sync.partition_epoch {
            return;
        }
        if in_sync != self.in_sync {
            self.proposed_isr = None;
        }
        self.in_sync = in_sync;
    }

    /// Drops the proposal that the controller rejected. Followers that it would have added back off.
    pub(crate) fn proposal_rejected(&mut self) {
        for id in self.proposed_isr.take().unwrap_or_default() {
            if let Some(follower) = self.followers.get_mut(&id)
                && !self.in_sync.members.contains(&id)
            {
                follower.joins_from = follower.fetched_at + JOIN_BACKOFF;
            }
        }
    }

    /// The log end offset at the start of this leader epoch.
    pub(crate) fn epoch_start(&self) -> i64 {
        self.epoch_start
    }

    /// The longest time for which one of these followers has not been caught up.
    pub(crate) fn longest_lag(&self, ids: &[i32], now: Duration) -> Option<Duration> {
        let caught_up_at = |id: &i32| self.followers.get(id)?.caught_up_at;
        let earliest = ids.iter().filter_map(caught_up_at).min();
        earliest.map(|at| now.saturating_sub(at))
    }

    pub(crate) fn in_sync(&self) -> &InSync {
        &self.in_sync
    }

    /// The ISR that is proposed to the controller, if any.
    pub(crate) fn proposed_isr(&self) -> Option<&[i32]> {
        self.proposed_isr.as_deref()
    }

    /// Returns the in-sync follower with the highest log end offset, among those that have reached `offset` and satisfy
    /// `is_wanted`.
    pub(crate) fn furthest(&self, offset: i64, is_wanted: impl Fn(i32) -> bool) -> Option<i32> {
        let readable = self.followers.iter().filter(|(id, follower)| {
            self.in_sync.members.contains(id)
                && follower.end_offset >= Some(offset)
                && is_wanted(**id)
        });
        readable
            .max_by_key(|(_, follower)| follower.end_offset)
            .map(|(id, _)| *id)
    }

    /// The log end offsets of the followers that have fetched.
    pub(crate) fn end_offsets(&self) -> impl Iterator<Item = i64> {
        self.followers
            .values()
            .filter_map(|follower| follower.end_offset)
    }

    /// The broker epoch that a follower last reported, or -1.
    pub(crate) fn broker_epoch(&self, id: i32) -> i64 {
        self.followers
            .get(&id)
            .map_or(-1, |follower| follower.broker_epoch)
    }

    /// Records a fetch from `offset`, which shows that the follower has everything before it. Returns whether its log
    /// start offset has advanced since its last fetch.
    pub(crate) fn fetched(
        &mut self,
        id: i32,
        broker_epoch: i64,
        (start_offset, offset): (i64, i64),
        at: Moment,
    ) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else {
            return false;
        };
        let has_deleted = start_offset > follower.start_offset;
        let caught_up_at = if offset >= at.log_end {
            Some(at.now)
        } else if follower.end_offset.is_some() && offset >= follower.leader_end {
            Some(follower.fetched_at)
        } else {
            None
        };
        follower.caught_up_at = follower.caught_up_at.max(caught_up_at);
        *follower = Follower {
            broker_epoch,
            end_offset: Some(offset),
            start_offset,
            fetched_at: at.now,
            leader_end: at.log_end,
            ..*follower
        };
        has_deleted
    }

    /// Whether all live followers have deleted their records before an offset.
    pub(crate) fn have_deleted(&self, before: i64, is_alive: impl Fn(i32) -> bool) -> bool {
        let mut followers = self.followers.iter();
        followers.all(|(id, follower)| follower.start_offset >= before || !is_alive(*id))
    }

    /// Returns the lowest log end offset of the followers that limit the high watermark; the leader's own log is not
    /// considered. Returns `None` while the ISR is smaller than `in_sync_min`: the high watermark must not advance
    /// then.
    pub(crate) fn replicated(
        &self,
        in_sync_min: usize,
        may_join: impl Fn(i32) -> bool,
        at: Moment,
    ) -> Option<i64> {
        if self.in_sync.members.len() < in_sync_min.min(self.followers.len() + 1) {
            return None;
        }
        // Also wait for a follower that has caught up and is about to join, or it might never reach the high watermark.
        let counts = |id: i32, follower: &Follower| {
            self.counts(id)
                || (follower.is_caught_up(at.log_end, at.now, self.lag_max) && may_join(id))
        };
        let counted = self
            .followers
            .iter()
            .filter(|(id, follower)| counts(**id, follower));
        let ends = counted.map(|(_, follower)| follower.end_offset.unwrap_or(0));
        Some(ends.min().unwrap_or(i64::MAX))
    }

    /// Whether a replica is in the maximal ISR: the committed or the proposed one.
    fn counts(&self, id: i32) -> bool {
        self.in_sync.members.contains(&id)
            || self
                .proposed_isr
                .as_ref()
                .is_some_and(|proposed_isr| proposed_isr.contains(&id))
    }

    /// Proposes to add a follower to the ISR if it has reached both the high watermark and the start of this leader
    /// epoch. Returns whether there is a new proposal to send.
    pub(crate) fn join(&mut self, id: i32, high_watermark: i64) -> bool {
        let least = high_watermark.max(self.epoch_start);
        let has_all = (self.followers.get(&id))
            .filter(|follower| follower.fetched_at >= follower.joins_from)
            .and_then(|follower| follower.end_offset)
            .is_some_and(|end| end >= least);
        if !has_all || self.proposed_isr.is_some() || self.in_sync.members.contains(&id) {
            return false;
        }
        let mut members = self.in_sync.members.clone();
        members.push(id);
        self.proposed_isr = Some(members);
        true
    }

    /// Proposes to remove lagging followers from the ISR. Returns whether there is a new proposal to send.
    pub(crate) fn drop_lagging(&mut self, at: Moment) -> bool {
        if self.proposed_isr.is_some() {
            return false;
        }
        let keeps_up = |id: &i32| {
            let follower = self.followers.get(id);
            *id == self.own
                || follower
                    .is_some_and(|follower| follower.is_caught_up(at.log_end, at.now, self.lag_max))
        };
        let (members, lagging): (Vec<i32>, Vec<i32>) =
            self.in_sync.members.iter().partition(|id| keeps_up(id));
        if lagging.is_empty() {
            return false;
        }
        assert!(!lagging.contains(&self.own), "a leader stays in its ISR");
        self.proposed_isr = Some(members);
        true
    }

    /// Whether the high watermark may be returned as the latest offset. A new leader does not know what was committed
    /// before its election until the high watermark reaches the start of its epoch.
    pub(crate) fn knows_end(&self, high_watermark: i64) -> bool {
        high_watermark >= self.epoch_start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAG_MAX: Duration = Duration::from_secs(30);

    fn at(log_end: i64, seconds: u64) -> Moment {
        Moment {
            log_end,
            now: Duration::from_secs(seconds),
        }
    }

    fn in_sync(members: &[i32], partition_epoch: i32) -> InSync {
        InSync {
            members: members.to_vec(),
            partition_epoch,
        }
    }

    fn led_by_1(members: &[i32], log_end: i64) -> Followers {
        let replicas = [1, 2, 3];
        Followers::new(1, &replicas, in_sync(members, 0), at(log_end, 0), LAG_MAX)
    }

    fn replicated(followers: &Followers, at: Moment) -> Option<i64> {
        followers.replicated(1, |_| true, at)
    }

    #[test]
    fn committed_is_what_every_replica_in_sync_has() {
        let mut followers = led_by_1(&[1, 2, 3], 5);
        assert_eq!(replicated(&followers, at(5, 0)), Some(0));
        followers.fetched(2, 7, (0, 9), at(10, 1));
        followers.fetched(3, 7, (0, 7), at(10, 1));
        assert_eq!(replicated(&followers, at(10, 1)), Some(7));
        followers.committed(in_sync(&[1, 2], 1));
        assert_eq!(replicated(&followers, at(10, 40)), Some(9));
        followers.committed(in_sync(&[1], 2));
        assert_eq!(replicated(&followers, at(10, 80)), Some(i64::MAX));
    }

    #[test]
    fn with_too_few_in_sync_nothing_more_is_committed() {
        let mut followers = led_by_1(&[1], 5);
        assert_eq!(followers.replicated(2, |_| true, at(5, 0)), None);
        followers.fetched(2, 7, (0, 5), at(5, 1));
        followers.committed(in_sync(&[1, 2], 1));
        assert_eq!(followers.replicated(2, |_| true, at(5, 1)), Some(5));
        // more than there are replicas cannot be asked
        followers.committed(in_sync(&[1, 2, 3], 2));
        assert!(followers.replicated(9, |_| true, at(5, 1)).is_some());
    }

    #[test]
    fn a_follower_joins_when_it_has_all_that_is_committed() {
        let mut followers = led_by_1(&[1], 100);
        followers.fetched(2, 7, (0, 99), at(120, 1));
        assert!(!followers.join(2, 50), "this leader began at 100");
        followers.fetched(2, 7, (0, 100), at(120, 1));
        assert!(!followers.join(2, 110));
        assert!(followers.join(2, 100));
        assert_eq!(followers.proposed_isr(), Some(&[1, 2][..]));
        assert_eq!(
            replicated(&followers, at(120, 1)),
            Some(100),
            "it counts at once"
        );
        followers.fetched(3, 7, (0, 120), at(120, 1));
        assert!(!followers.join(3, 100), "one change at a time");
        followers.proposal_rejected();
        assert!(followers.join(3, 100));
    }

    #[test]
    fn a_refused_follower_joins_after_a_backoff() {
        let mut followers = led_by_1(&[1], 0);
        followers.fetched(2, 7, (0, 0), at(0, 1));
        assert!(followers.join(2, 0));
        followers.proposal_rejected();
        followers.fetched(2, 7, (0, 0), at(0, 1));
        assert!(!followers.join(2, 0));
        followers.fetched(2, 7, (0, 0), at(0, 2));
        assert!(followers.join(2, 0));
    }

    #[test]
    fn who_does_not_keep_up_leaves_and_counts_until_that_is_committed() {
        let mut followers = led_by_1(&[1, 2, 3], 10);
        followers.fetched(2, 7, (0, 10), at(10, 20));
        followers.fetched(3, 7, (0, 4), at(10, 20));
        assert!(!followers.drop_lagging(at(20, 30)));
        assert!(followers.drop_lagging(at(20, 31)), "3 was never at the end");
        assert_eq!(followers.proposed_isr(), Some(&[1, 2][..]));
        assert_eq!(replicated(&followers, at(20, 31)), Some(4));
        followers.committed(in_sync(&[1, 2], 1));
        assert_eq!(replicated(&followers, at(20, 51)), Some(10));
        assert!(followers.drop_lagging(at(20, 51)));
        assert_eq!(followers.proposed_isr(), Some(&[1][..]));
    }

    #[test]
    fn records_are_deleted_when_every_follower_that_lives_has_deleted_them() {
        let mut followers = led_by_1(&[1, 2], 10);
        assert!(followers.fetched(2, 7, (0, 10), at(10, 1)));
        assert!(!followers.fetched(2, 7, (0, 10), at(10, 1)));
        assert!(!followers.have_deleted(5, |id| id == 2));
        assert!(followers.fetched(2, 7, (5, 10), at(10, 2)));
        assert!(followers.have_deleted(5, |id| id == 2));
        assert!(!followers.have_deleted(5, |_| true), "3 has not said");
    }

    #[test]
    fn a_follower_that_trails_a_busy_leader_by_one_fetch_keeps_up() {
        let mut followers = led_by_1(&[1, 2], 0);
        for second in 1..100 {
            let end = i64::try_from(second).unwrap() * 10;
            followers.fetched(2, 7, (0, end - 10), at(end, second));
            assert!(!followers.drop_lagging(at(end, second)));
        }
    }

    #[test]
    fn older_metadata_does_not_undo_what_the_controller_has_answered() {
        let mut followers = led_by_1(&[1], 0);
        followers.fetched(2, 7, (0, 0), at(0, 1));
        assert!(followers.join(2, 0));
        followers.committed(in_sync(&[1, 2], 5));
        assert_eq!(followers.proposed_isr(), None);
        followers.apply_metadata(&[1, 2], in_sync(&[1], 4), Duration::ZERO);
        assert_eq!(followers.in_sync(), &in_sync(&[1, 2], 5));
        followers.fetched(3, 7, (0, 0), at(0, 1));
        assert!(!followers.join(3, 0), "it is a replica no more");
    }

    #[test]
    fn a_consumer_reads_from_a_follower_that_is_in_sync_and_has_its_offset() {
        let mut followers = led_by_1(&[1, 2], 10);
        assert_eq!(followers.furthest(0, |_| true), None, "none has fetched");
        followers.fetched(2, 7, (0, 8), at(10, 1));
        followers.fetched(3, 7, (0, 10), at(10, 1));
        assert_eq!(followers.furthest(8, |_| true), Some(2));
        assert_eq!(followers.furthest(9, |_| true), None);
        followers.committed(in_sync(&[1, 2, 3], 1));
        assert_eq!(followers.furthest(8, |_| true), Some(3));
        assert_eq!(followers.furthest(8, |id| id == 2), Some(2));
    }
}
