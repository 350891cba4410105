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
pub(crate) struct Isr {
    pub(crate) members: Vec<i32>,
    pub(crate) partition_epoch: i32,
}

/// The follower states and the ISR of one partition, for one leader epoch.
#[derive(Debug)]
pub(crate) struct Followers {
    leader_id: i32,
    isr: Isr,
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
    /// `broker_epoch` at the time of the last ISR proposal.
    proposed_epoch: i64,
    /// Its log end offset; unknown until it fetches from this leader.
    end_offset: Option<i64>,
    /// Its log end offset by its last fetch, or by a later push.
    received: i64,
    /// Its log start offset; -1 until it reports one.
    start_offset: i64,
    /// The time of its last fetch. `leader_end` is the leader's log end offset at that time.
    fetched_at: Duration,
    leader_end: i64,
    /// An earlier `fetched_at` and `leader_end`, up to which it has been sent everything but has not reported it.
    catching_up: Option<(Duration, i64)>,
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
            proposed_epoch: -1,
            end_offset: None,
            received: 0,
            start_offset: -1,
            fetched_at: Duration::ZERO,
            leader_end: 0,
            catching_up: None,
            caught_up_at,
            joins_from: Duration::ZERO,
        }
    }

    /// Counts it as caught up at the time of `catching_up`, if it has now reported all that the leader had then.
    fn note_catching_up(&mut self, fetch_offset: i64) {
        let reached = self
            .catching_up
            .take_if(|(_, leader_end)| fetch_offset >= *leader_end);
        self.caught_up_at = self.caught_up_at.max(reached.map(|(time, _)| time));
    }

    /// The time since its last fetch, or since it became a follower in the ISR.
    fn silence(&self, now: Duration) -> Duration {
        now.saturating_sub(self.fetched_at.max(self.caught_up_at.unwrap_or_default()))
    }

    fn is_caught_up(&self, leader_end: i64, now: Duration, lag_max: Duration) -> bool {
        let is_recent = |at: Duration| now.saturating_sub(at) <= lag_max;
        self.end_offset >= Some(leader_end) || self.caught_up_at.is_some_and(is_recent)
    }
}

/// What a follower reports in a fetch request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FollowerFetch {
    pub(crate) broker_epoch: i64,
    pub(crate) log_start_offset: i64,
    /// The follower has every record before this offset.
    pub(crate) fetch_offset: i64,
    /// It has been sent every record before this offset. That is more while a pipelining follower writes.
    pub(crate) sent_offset: i64,
}

/// The leader's log end offset at a point in time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LeaderSnapshot {
    /// The leader's log end offset.
    pub(crate) log_end: i64,
    pub(crate) now: Duration,
}

impl Followers {
    /// Creates the state for a new leader epoch. Members of the ISR have `lag_max` to send their first fetch.
    pub(crate) fn new(
        leader_id: i32,
        replicas: &[i32],
        isr: Isr,
        at: LeaderSnapshot,
        lag_max: Duration,
    ) -> Self {
        let mut followers = Self {
            leader_id,
            isr,
            proposed_isr: None,
            epoch_start: at.log_end,
            lag_max,
            followers: BTreeMap::new(),
        };
        followers.set_replicas(replicas, at.now);
        assert!(
            !followers.followers.contains_key(&leader_id),
            "a leader is not its own follower"
        );
        followers
    }

    fn set_replicas(&mut self, replicas: &[i32], now: Duration) {
        self.followers.retain(|id, _| replicas.contains(id));
        for id in replicas.iter().filter(|id| **id != self.leader_id) {
            let is_in_sync = self.isr.members.contains(id);
            let new = Follower::new(is_in_sync.then_some(now));
            self.followers.entry(*id).or_insert(new);
        }
    }

    /// Applies the replicas and the ISR from the metadata. A newer ISR from an `AlterPartition` response is kept.
    pub(crate) fn apply_metadata(&mut self, replicas: &[i32], isr: Isr, now: Duration) {
        if isr.partition_epoch >= self.isr.partition_epoch {
            self.apply_committed_isr(isr);
        }
        self.set_replicas(replicas, now);
    }

    /// Applies an ISR that the controller has committed, unless it is stale.
    pub(crate) fn apply_committed_isr(&mut self, isr: Isr) {
        if isr.partition_epoch < self.isr.partition_epoch {
            return;
        }
        if isr != self.isr {
            self.proposed_isr = None;
        }
        self.isr = isr;
    }

    /// Drops the proposal that the controller rejected. Followers that it would have added back off.
    pub(crate) fn proposal_rejected(&mut self) {
        for id in self.proposed_isr.take().unwrap_or_default() {
            if let Some(follower) = self.followers.get_mut(&id)
                && !self.isr.members.contains(&id)
            {
                follower.joins_from = follower.fetched_at + JOIN_BACKOFF;
            }
        }
    }

    /// The log end offset at the start of this leader epoch.
    pub(crate) fn epoch_start(&self) -> i64 {
        self.epoch_start
    }

    /// The members of the ISR that the proposed ISR lacks.
    pub(crate) fn proposed_removals(&self) -> Vec<i32> {
        let proposed = self.proposed_isr().unwrap_or(&self.isr.members);
        let members = self.isr.members.iter().copied();
        members.filter(|id| !proposed.contains(id)).collect()
    }

    pub(crate) fn isr(&self) -> &Isr {
        &self.isr
    }

    /// The ISR that is proposed to the controller, if any.
    pub(crate) fn proposed_isr(&self) -> Option<&[i32]> {
        self.proposed_isr.as_deref()
    }

    /// Returns the in-sync follower with the highest log end offset, among those whose logs have `offset` and that satisfy
    /// `is_candidate`.
    pub(crate) fn most_caught_up(
        &self,
        offset: i64,
        is_candidate: impl Fn(i32) -> bool,
    ) -> Option<i32> {
        let candidates = self.followers.iter().filter(|(id, follower)| {
            self.isr.members.contains(id)
                && follower.end_offset >= Some(offset)
                && follower.start_offset <= offset
                && is_candidate(**id)
        });
        candidates
            .max_by_key(|(_, follower)| follower.end_offset)
            .map(|(id, _)| *id)
    }

    /// The log end offsets of the followers that have fetched.
    pub(crate) fn end_offsets(&self) -> impl Iterator<Item = i64> {
        self.followers
            .values()
            .filter_map(|follower| follower.end_offset)
    }

    pub(crate) fn have_members_fetched(&self) -> bool {
        let mut all = self.followers.iter();
        all.all(|(id, follower)| follower.end_offset.is_some() || !self.isr.members.contains(id))
    }

    /// The followers that have every record, and are not in the ISR.
    pub(crate) fn complete_outside_isr(&self, log_end: i64) -> impl Iterator<Item = i32> {
        let outside = (self.followers.keys().copied()).filter(|id| !self.is_in_maximal_isr(*id));
        outside.filter(move |id| self.end_offset_of(*id) >= Some(log_end))
    }

    /// The members of the ISR that lack records, each with the time since it was last caught up.
    pub(crate) fn lags(&self, at: LeaderSnapshot) -> impl Iterator<Item = (i32, Duration)> {
        let behind = self.followers.iter().filter(move |(id, follower)| {
            self.isr.members.contains(id) && follower.end_offset < Some(at.log_end)
        });
        behind.filter_map(move |(id, follower)| {
            Some((*id, at.now.saturating_sub(follower.caught_up_at?)))
        })
    }

    /// The members of the ISR that lack records, each with the time since its last fetch.
    pub(crate) fn silences(&self, at: LeaderSnapshot) -> impl Iterator<Item = (i32, Duration)> {
        self.lags(at)
            .map(move |(id, _)| (id, self.followers[&id].silence(at.now)))
    }

    /// The time since any follower has fetched, if all those in the ISR lack records. A single follower may be at fault
    /// itself, so this needs several. `silence_of_broker` is the time since a follower has fetched any partition.
    pub(crate) fn silence_of_all(
        &self,
        at: LeaderSnapshot,
        silence_of_broker: impl Fn(i32) -> Duration,
    ) -> Option<Duration> {
        let in_sync = self.isr.members.len().saturating_sub(1);
        if self.followers.len() < 2 || in_sync == 0 || self.lags(at).count() < in_sync {
            return None;
        }
        let followers = self.followers.iter();
        followers
            .map(|(id, follower)| follower.silence(at.now).min(silence_of_broker(*id)))
            .min()
    }

    pub(crate) fn silence_of(&self, id: i32, now: Duration) -> Option<Duration> {
        Some(self.followers.get(&id)?.silence(now))
    }

    /// The log end offset of a follower, if it has fetched.
    pub(crate) fn end_offset_of(&self, id: i32) -> Option<i64> {
        self.followers.get(&id)?.end_offset
    }

    /// The broker epoch of a follower when the ISR was proposed, or -1. A retry must not carry a later one: the follower may
    /// have restarted with fewer records (KIP-903).
    pub(crate) fn proposed_broker_epoch(&self, id: i32) -> i64 {
        self.followers
            .get(&id)
            .map_or(-1, |follower| follower.proposed_epoch)
    }

    /// Records a follower's fetch. Returns whether its log start offset has advanced since its last fetch.
    pub(crate) fn fetched(&mut self, id: i32, fetch: FollowerFetch, at: LeaderSnapshot) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else {
            return false;
        };
        let offset = fetch.fetch_offset;
        let has_deleted = fetch.log_start_offset > follower.start_offset;
        follower.note_catching_up(offset);
        if follower.end_offset.is_some() && fetch.sent_offset >= follower.leader_end {
            let previous_fetch = (follower.fetched_at, follower.leader_end);
            follower.catching_up.get_or_insert(previous_fetch);
            follower.note_catching_up(offset);
        }
        if offset >= at.log_end {
            follower.caught_up_at = follower.caught_up_at.max(Some(at.now));
        }
        *follower = Follower {
            broker_epoch: fetch.broker_epoch,
            end_offset: Some(offset),
            received: offset,
            start_offset: fetch.log_start_offset,
            fetched_at: at.now,
            leader_end: at.log_end,
            ..*follower
        };
        has_deleted
    }

    /// Records that a follower has every record before `offset`, although it has not fetched them.
    pub(crate) fn pushed(&mut self, id: i32, offset: i64) {
        if let Some(follower) = self.followers.get_mut(&id) {
            follower.received = offset;
        }
    }

    /// The followers that could be elected, each with its log end offset. `is_eligible` adds some outside the ISR.
    pub(crate) fn successors(
        &self,
        is_eligible: impl Fn(i32) -> bool,
    ) -> impl Iterator<Item = (i32, i64)> {
        let all = self.followers.iter();
        all.map(|(id, follower)| (*id, follower.received))
            .filter(move |(id, _)| self.is_in_maximal_isr(*id) || is_eligible(*id))
    }

    /// Records that a follower still fetched at `offset`, the log end offset, at the time `at`. Its session does not
    /// repeat the fetches of an idle partition to the leader.
    pub(crate) fn was_idle(&mut self, id: i32, offset: i64, at: Duration) {
        if let Some(follower) = self.followers.get_mut(&id)
            && follower.end_offset == Some(offset)
            && follower.fetched_at < at
        {
            follower.caught_up_at = follower.caught_up_at.max(Some(at));
            follower.fetched_at = at;
            follower.leader_end = offset;
        }
    }

    /// Whether a repetition of this fetch would change nothing but its time: it is recorded, and the follower is in the
    /// ISR or `stays_out` of it.
    pub(crate) fn is_settled(
        &self,
        id: i32,
        fetch: FollowerFetch,
        stays_out: impl Fn() -> bool,
    ) -> bool {
        let is_recorded = self.followers.get(&id).is_some_and(|follower| {
            follower.end_offset == Some(fetch.fetch_offset)
                && follower.start_offset == fetch.log_start_offset
                && follower.broker_epoch == fetch.broker_epoch
        });
        is_recorded && (self.isr.members.contains(&id) || stays_out())
    }

    /// Whether a fetch follows on from the follower's previous one. The first does not, nor does one that was delayed on
    /// an earlier connection.
    pub(crate) fn is_continued_by(&self, id: i32, fetch: FollowerFetch) -> bool {
        self.followers.get(&id).is_some_and(|follower| {
            let end_offset = follower.end_offset;
            end_offset.is_some_and(|end| end <= fetch.fetch_offset)
                && follower.start_offset <= fetch.log_start_offset
                && follower.broker_epoch == fetch.broker_epoch
        })
    }

    /// The lowest log start offset of the live followers.
    pub(crate) fn lowest_start(&self, is_alive: impl Fn(i32) -> bool) -> Option<i64> {
        let alive = self.followers.iter().filter(|(id, _)| is_alive(**id));
        alive.map(|(_, follower)| follower.start_offset).min()
    }

    /// Whether all live followers have deleted their records before an offset.
    pub(crate) fn have_deleted(&self, before: i64, is_alive: impl Fn(i32) -> bool) -> bool {
        self.lowest_start(is_alive)
            .is_none_or(|start| start >= before)
    }

    /// Returns the lowest log end offset of the followers that limit the high watermark; the leader's own log is not
    /// considered. Returns `None` while the ISR is smaller than `min_isr`: the high watermark must not advance
    /// then.
    pub(crate) fn replicated(
        &self,
        min_isr: usize,
        is_isr_eligible: impl Fn(i32) -> bool,
        at: LeaderSnapshot,
    ) -> Option<i64> {
        if self.isr.members.len() < min_isr.min(self.followers.len() + 1) {
            return None;
        }
        // Also wait for a follower that has caught up and is about to join, or it might never reach the high watermark.
        let limits_high_watermark = |id: i32, follower: &Follower| {
            self.is_in_maximal_isr(id)
                || (follower.is_caught_up(at.log_end, at.now, self.lag_max) && is_isr_eligible(id))
        };
        let counted = self
            .followers
            .iter()
            .filter(|(id, follower)| limits_high_watermark(**id, follower));
        let ends = counted.map(|(_, follower)| follower.end_offset.unwrap_or(0));
        Some(ends.min().unwrap_or(i64::MAX))
    }

    /// Whether a replica is in the maximal ISR: the committed or the proposed one.
    fn is_in_maximal_isr(&self, id: i32) -> bool {
        self.isr.members.contains(&id)
            || self
                .proposed_isr
                .as_ref()
                .is_some_and(|proposed_isr| proposed_isr.contains(&id))
    }

    /// Proposes to add a follower to the ISR if it has reached both the high watermark and the start of this leader
    /// epoch. Returns whether there is a new proposal to send.
    pub(crate) fn maybe_expand_isr(&mut self, id: i32, high_watermark: i64) -> bool {
        let offset_min = high_watermark.max(self.epoch_start);
        let has_caught_up = (self.followers.get(&id))
            .filter(|follower| follower.fetched_at >= follower.joins_from)
            .and_then(|follower| follower.end_offset)
            .is_some_and(|end| end >= offset_min);
        if !has_caught_up || self.proposed_isr.is_some() || self.isr.members.contains(&id) {
            return false;
        }
        let mut members = self.isr.members.clone();
        members.push(id);
        self.propose(members);
        true
    }

    /// Proposes to remove lagging followers from the ISR. Returns whether there is a new proposal to send.
    ///
    /// A follower that has all that is durable on the leader does not lag. It delays no acknowledgement, and a leader whose
    /// disk hangs may be unable to send it more, but needs it as a successor.
    pub(crate) fn maybe_shrink_isr(&mut self, leader_durable: i64, now: Duration) -> bool {
        if self.proposed_isr.is_some() {
            return false;
        }
        let is_in_sync = |id: &i32| {
            let follower = self.followers.get(id);
            *id == self.leader_id
                || follower.is_some_and(|follower| {
                    follower.is_caught_up(leader_durable, now, self.lag_max)
                })
        };
        let (members, lagging): (Vec<i32>, Vec<i32>) =
            self.isr.members.iter().partition(|id| is_in_sync(id));
        if lagging.is_empty() {
            return false;
        }
        assert!(!lagging.contains(&self.leader_id), "a leader never lags");
        self.propose(members);
        true
    }

    /// Proposes to remove a follower from the ISR that has this partition epoch. Returns whether there is a new proposal.
    pub(crate) fn maybe_remove(&mut self, id: i32, partition_epoch: i32) -> bool {
        let may_propose =
            self.proposed_isr.is_none() && self.isr.partition_epoch == partition_epoch;
        if may_propose {
            let others = self.isr.members.iter().filter(|member| **member != id);
            self.propose(others.copied().collect());
        }
        may_propose
    }

    fn propose(&mut self, members: Vec<i32>) {
        debug_assert!(self.proposed_isr.is_none(), "one ISR change at a time");
        // The committed ISR comes from the controller, so only the leader's own change to it is checked.
        debug_assert!(
            members.contains(&self.leader_id) || !self.isr.members.contains(&self.leader_id),
            "a leader stays in its ISR"
        );
        for follower in self.followers.values_mut() {
            follower.proposed_epoch = follower.broker_epoch;
        }
        self.proposed_isr = Some(members);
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

    fn at(log_end: i64, seconds: u64) -> LeaderSnapshot {
        LeaderSnapshot {
            log_end,
            now: Duration::from_secs(seconds),
        }
    }

    fn isr(members: &[i32], partition_epoch: i32) -> Isr {
        Isr {
            members: members.to_vec(),
            partition_epoch,
        }
    }

    fn fetch(log_start_offset: i64, fetch_offset: i64) -> FollowerFetch {
        FollowerFetch {
            broker_epoch: 7,
            log_start_offset,
            fetch_offset,
            sent_offset: fetch_offset,
        }
    }

    fn led_by_1(members: &[i32], log_end: i64) -> Followers {
        let replicas = [1, 2, 3];
        Followers::new(1, &replicas, isr(members, 0), at(log_end, 0), LAG_MAX)
    }

    fn replicated(followers: &Followers, at: LeaderSnapshot) -> Option<i64> {
        followers.replicated(1, |_| true, at)
    }

    #[test]
    fn the_high_watermark_is_the_lowest_offset_in_the_isr() {
        let mut followers = led_by_1(&[1, 2, 3], 5);
        assert_eq!(replicated(&followers, at(5, 0)), Some(0));
        followers.fetched(2, fetch(0, 9), at(10, 1));
        followers.fetched(3, fetch(0, 7), at(10, 1));
        assert_eq!(replicated(&followers, at(10, 1)), Some(7));
        followers.apply_committed_isr(isr(&[1, 2], 1));
        assert_eq!(replicated(&followers, at(10, 40)), Some(9));
        followers.apply_committed_isr(isr(&[1], 2));
        assert_eq!(replicated(&followers, at(10, 80)), Some(i64::MAX));
    }

    #[test]
    fn a_pipelining_follower_stays_in_sync_only_while_it_writes_what_it_is_sent() {
        for (is_writing, is_removed) in [(true, false), (false, true)] {
            let mut followers = led_by_1(&[1, 2], 0);
            for second in 1..100 {
                let log_end = 10 * i64::try_from(second).unwrap();
                let written = if is_writing { (log_end - 40).max(0) } else { 0 };
                let fetch = FollowerFetch {
                    sent_offset: log_end - 10,
                    ..fetch(0, written)
                };
                followers.fetched(2, fetch, at(log_end, second));
            }
            assert_eq!(
                followers.maybe_shrink_isr(990, Duration::from_secs(99)),
                is_removed
            );
        }
    }

    #[test]
    fn below_min_isr_the_high_watermark_does_not_advance() {
        let mut followers = led_by_1(&[1], 5);
        assert_eq!(followers.replicated(2, |_| true, at(5, 0)), None);
        followers.fetched(2, fetch(0, 5), at(5, 1));
        followers.apply_committed_isr(isr(&[1, 2], 1));
        assert_eq!(followers.replicated(2, |_| true, at(5, 1)), Some(5));
        // the minimum is capped at the replication factor
        followers.apply_committed_isr(isr(&[1, 2, 3], 2));
        assert!(followers.replicated(9, |_| true, at(5, 1)).is_some());
    }

    #[test]
    fn a_follower_joins_when_it_has_all_that_is_committed() {
        let mut followers = led_by_1(&[1], 100);
        followers.fetched(2, fetch(0, 99), at(120, 1));
        assert!(
            !followers.maybe_expand_isr(2, 50),
            "this leader began at 100"
        );
        followers.fetched(2, fetch(0, 100), at(120, 1));
        assert!(!followers.maybe_expand_isr(2, 110));
        assert!(followers.maybe_expand_isr(2, 100));
        assert_eq!(followers.proposed_isr(), Some(&[1, 2][..]));
        assert_eq!(
            replicated(&followers, at(120, 1)),
            Some(100),
            "it counts at once"
        );
        followers.fetched(3, fetch(0, 120), at(120, 1));
        assert!(!followers.maybe_expand_isr(3, 100), "one change at a time");
        followers.proposal_rejected();
        assert!(followers.maybe_expand_isr(3, 100));
    }

    #[test]
    fn a_rejected_follower_joins_after_a_backoff() {
        let mut followers = led_by_1(&[1], 0);
        followers.fetched(2, fetch(0, 0), at(0, 1));
        assert!(followers.maybe_expand_isr(2, 0));
        followers.proposal_rejected();
        followers.fetched(2, fetch(0, 0), at(0, 1));
        assert!(!followers.maybe_expand_isr(2, 0));
        followers.fetched(2, fetch(0, 0), at(0, 2));
        assert!(followers.maybe_expand_isr(2, 0));
    }

    #[test]
    fn a_lagging_follower_limits_the_high_watermark_until_its_removal_is_committed() {
        let mut followers = led_by_1(&[1, 2, 3], 10);
        followers.fetched(2, fetch(0, 10), at(10, 20));
        followers.fetched(3, fetch(0, 4), at(10, 20));
        assert!(!followers.maybe_shrink_isr(20, Duration::from_secs(30)));
        assert!(
            followers.maybe_shrink_isr(20, Duration::from_secs(31)),
            "3 has never caught up"
        );
        assert_eq!(followers.proposed_isr(), Some(&[1, 2][..]));
        assert_eq!(replicated(&followers, at(20, 31)), Some(4));
        followers.apply_committed_isr(isr(&[1, 2], 1));
        assert_eq!(replicated(&followers, at(20, 51)), Some(10));
        assert!(followers.maybe_shrink_isr(20, Duration::from_secs(51)));
        assert_eq!(followers.proposed_isr(), Some(&[1][..]));
    }

    #[test]
    fn a_deletion_waits_for_every_live_follower() {
        let mut followers = led_by_1(&[1, 2], 10);
        assert!(followers.fetched(2, fetch(0, 10), at(10, 1)));
        assert!(!followers.fetched(2, fetch(0, 10), at(10, 1)));
        assert!(!followers.have_deleted(5, |id| id == 2));
        assert!(followers.fetched(2, fetch(5, 10), at(10, 2)));
        assert!(followers.have_deleted(5, |id| id == 2));
        assert!(!followers.have_deleted(5, |_| true), "3 has not fetched");
    }

    #[test]
    fn a_follower_that_trails_a_busy_leader_by_one_fetch_keeps_up() {
        let mut followers = led_by_1(&[1, 2], 0);
        for second in 1..100 {
            let end = i64::try_from(second).unwrap() * 10;
            followers.fetched(2, fetch(0, end - 10), at(end, second));
            assert!(!followers.maybe_shrink_isr(end, Duration::from_secs(second)));
        }
    }

    #[test]
    fn a_follower_that_is_ahead_of_the_leaders_disk_does_not_lag() {
        let mut followers = led_by_1(&[1, 2], 10);
        followers.fetched(2, fetch(0, 15), at(20, 1));
        let much_later = 10 * LAG_MAX;
        assert!(!followers.maybe_shrink_isr(10, much_later));
        assert!(followers.maybe_shrink_isr(16, much_later));
    }

    #[test]
    fn an_idle_follower_lags_from_the_last_fetch_of_its_session() {
        let mut followers = led_by_1(&[1, 2], 10);
        followers.fetched(2, fetch(0, 10), at(10, 1));
        followers.was_idle(2, 10, Duration::from_secs(100));
        followers.was_idle(2, 9, Duration::from_mins(2));
        assert!(!followers.maybe_shrink_isr(11, Duration::from_secs(130)));
        assert!(followers.maybe_shrink_isr(11, Duration::from_secs(131)));
    }

    #[test]
    fn only_a_recorded_fetch_of_an_isr_member_need_not_be_repeated() {
        let mut followers = led_by_1(&[1, 2], 10);
        assert!(!followers.is_settled(2, fetch(0, 10), || false));
        assert!(!followers.is_continued_by(2, fetch(0, 10)));
        for id in [2, 3] {
            followers.fetched(id, fetch(0, 10), at(10, 1));
        }
        assert!(followers.is_settled(2, fetch(0, 10), || false));
        assert!(!followers.is_settled(2, fetch(5, 10), || false));
        assert!(
            !followers.is_settled(3, fetch(0, 10), || false),
            "it has to join"
        );
        assert!(followers.is_settled(3, fetch(0, 10), || true));
        assert!(followers.is_continued_by(2, fetch(0, 11)));
        assert!(!followers.is_continued_by(2, fetch(0, 9)));
    }

    #[test]
    fn older_metadata_does_not_undo_an_alter_partition_response() {
        let mut followers = led_by_1(&[1], 0);
        followers.fetched(2, fetch(0, 0), at(0, 1));
        assert!(followers.maybe_expand_isr(2, 0));
        followers.apply_committed_isr(isr(&[1, 2], 5));
        assert_eq!(followers.proposed_isr(), None);
        followers.apply_metadata(&[1, 2], isr(&[1], 4), Duration::ZERO);
        assert_eq!(followers.isr(), &isr(&[1, 2], 5));
        followers.fetched(3, fetch(0, 0), at(0, 1));
        assert!(
            !followers.maybe_expand_isr(3, 0),
            "it is no longer a replica"
        );
    }

    #[test]
    fn a_consumer_reads_from_a_follower_that_is_in_sync_and_has_its_offset() {
        let mut followers = led_by_1(&[1, 2], 10);
        assert_eq!(
            followers.most_caught_up(0, |_| true),
            None,
            "none has fetched"
        );
        followers.fetched(2, fetch(0, 8), at(10, 1));
        followers.fetched(3, fetch(0, 10), at(10, 1));
        assert_eq!(followers.most_caught_up(8, |_| true), Some(2));
        assert_eq!(followers.most_caught_up(9, |_| true), None);
        followers.apply_committed_isr(isr(&[1, 2, 3], 1));
        assert_eq!(followers.most_caught_up(8, |_| true), Some(3));
        assert_eq!(followers.most_caught_up(8, |id| id == 2), Some(2));
    }

    #[test]
    fn a_consumer_is_not_sent_to_a_follower_that_has_deleted_its_offset() {
        let mut followers = led_by_1(&[1, 2], 10);
        followers.fetched(2, fetch(5, 10), at(10, 1));
        assert_eq!(followers.most_caught_up(4, |_| true), None);
        assert_eq!(followers.most_caught_up(5, |_| true), Some(2));
    }

    #[test]
    fn a_proposal_keeps_the_broker_epoch_of_a_follower_that_restarts() {
        let mut followers = led_by_1(&[1], 10);
        followers.fetched(2, fetch(0, 10), at(10, 1));
        assert!(followers.maybe_expand_isr(2, 10));
        let restarted = |offset| FollowerFetch {
            broker_epoch: 8,
            ..fetch(0, offset)
        };
        followers.fetched(2, restarted(0), at(10, 2));
        assert_eq!(followers.proposed_broker_epoch(2), 7);
        followers.proposal_rejected();
        followers.fetched(2, restarted(10), at(10, 3));
        assert!(followers.maybe_expand_isr(2, 10));
        assert_eq!(followers.proposed_broker_epoch(2), 8);
    }
}
