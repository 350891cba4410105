//! The leader's record of each replica's progress, and the check that a majority of the voters still fetches (check
//! quorum).
//!
//! Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::message::FetchRequest;
use crate::quorum::{DirectoryId, ReplicaKey, Voter};
use crate::replica::Replica;

/// A replica that has not fetched for this long is forgotten.
const REPLICA_EXPIRY: Duration = Duration::from_mins(5);
/// The maximum number of tracked replicas. Further observers are served, but not tracked.
const TRACKED_REPLICAS_MAX: usize = 1_000;

/// The progress of a replica that fetches the log.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Progress {
    /// Its durable log end offset.
    pub log_end: i64,
    /// The time of its last fetch.
    pub fetched_at: Duration,
    /// When it was last caught up with the leader.
    pub caught_up_at: Option<Duration>,
    /// The leader's log end offset at its last fetch.
    leader_end: i64,
}

#[derive(Debug)]
pub(crate) struct Followers {
    pub(crate) replicas: BTreeMap<ReplicaKey, Progress>,
    /// The voters that have fetched since the last time a majority was complete.
    fetched_voters: BTreeSet<i32>,
    check_quorum_deadline: Duration,
}

impl Followers {
    pub(crate) fn new(replica: &Replica) -> Self {
        Self {
            replicas: BTreeMap::new(),
            fetched_voters: BTreeSet::new(),
            check_quorum_deadline: replica.now + check_quorum_timeout(replica),
        }
    }

    /// Records a fetch from a replica whose log matches the leader's up to the fetch offset.
    pub(crate) fn record_fetch(&mut self, replica: &Replica, request: &FetchRequest) {
        let (key, now) = (request.replica, replica.now);
        if key.id < 0 {
            return;
        }
        self.replicas
            .retain(|_, progress| now.saturating_sub(progress.fetched_at) < REPLICA_EXPIRY);
        let before = self.replicas.get(&key).copied();
        if before.is_some()
            || self.replicas.len() < TRACKED_REPLICAS_MAX
            || replica.quorum().voters.has(key)
        {
            let (log_end, leader_end) = (request.log_end.offset, replica.log_end().offset);
            let caught_up_at = match before {
                _ if log_end >= leader_end => Some(now),
                Some(before) if log_end >= before.leader_end => Some(before.fetched_at),
                before => before.and_then(|before| before.caught_up_at),
            };
            let progress = Progress {
                log_end,
                fetched_at: now,
                caught_up_at,
                leader_end,
            };
            self.replicas.insert(key, progress);
        }
        self.record_contact(replica, key);
    }

    /// Records contact with a voter. Once a majority has made contact, the check-quorum timer is reset.
    pub(crate) fn record_contact(&mut self, replica: &Replica, key: ReplicaKey) {
        let voters = &replica.quorum().voters;
        if voters.has(key) {
            self.fetched_voters.insert(key.id);
        }
        if self.fetched_voters.len() >= others_needed(replica) {
            self.fetched_voters.clear();
            self.check_quorum_deadline = replica.now + check_quorum_timeout(replica);
        }
    }

    /// When the leader resigns, unless a majority fetches before then.
    pub(crate) fn check_quorum_deadline(&self, replica: &Replica) -> Duration {
        match others_needed(replica) {
            0 => Duration::MAX,
            _ => self.check_quorum_deadline,
        }
    }

    /// The log end offset of a voter, or -1 if it has not fetched.
    pub(crate) fn log_end(&self, voter: &Voter) -> i64 {
        self.of(voter).map_or(-1, |progress| progress.log_end)
    }

    pub(crate) fn of(&self, voter: &Voter) -> Option<&Progress> {
        let id = voter.key.id;
        let key_with = |directory| ReplicaKey { id, directory };
        let with_id = key_with(DirectoryId::NONE)..=key_with(DirectoryId(u128::MAX));
        let of_voter = self
            .replicas
            .range(with_id)
            .filter(|(key, _)| voter.is(**key));
        let latest = of_voter.max_by_key(|(_, progress)| progress.fetched_at);
        latest.map(|(_, progress)| progress)
    }
}

/// How many voters besides the leader make a majority with it.
fn others_needed(replica: &Replica) -> usize {
    replica.quorum().voters.majority() - usize::from(replica.is_voter())
}

fn check_quorum_timeout(replica: &Replica) -> Duration {
    replica.config.fetch_timeout * 3 / 2
}
