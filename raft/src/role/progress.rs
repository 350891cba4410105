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
const FORGOTTEN_AFTER: Duration = Duration::from_secs(300);
/// The maximum number of tracked replicas. Further observers are served, but not tracked.
const REMEMBERED_MAX: usize = 1_000;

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
    pub(crate) known: BTreeMap<ReplicaKey, Progress>,
    /// The voters that have fetched since the last time a majority was complete.
    heard: BTreeSet<i32>,
    majority_due: Duration,
}

impl Followers {
    pub(crate) fn new(replica: &Replica) -> Self {
        Self {
            known: BTreeMap::new(),
            heard: BTreeSet::new(),
            majority_due: replica.now + check_quorum_timeout(replica),
        }
    }

    /// Records a fetch from a replica whose log matches the leader's up to the fetch offset.
    pub(crate) fn note_fetch(&mut self, replica: &Replica, request: &FetchRequest) {
        let (key, now) = (request.replica, replica.now);
        if key.id < 0 {
            return;
        }
        self.known
            .retain(|_, known| now.saturating_sub(known.fetched_at) < FORGOTTEN_AFTER);
        let before = self.known.get(&key).copied();
        if before.is_some() || self.known.len() < REMEMBERED_MAX || replica.quorum().voters.has(key)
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
            self.known.insert(key, progress);
        }
        self.note_voter(replica, key);
    }

    /// Records contact with a voter. Once a majority has made contact, the check-quorum timer is reset.
    pub(crate) fn note_voter(&mut self, replica: &Replica, key: ReplicaKey) {
        let voters = &replica.quorum().voters;
        if voters.has(key) {
            self.heard.insert(key.id);
        }
        if self.heard.len() >= others_needed(replica) {
            self.heard.clear();
            self.majority_due = replica.now + check_quorum_timeout(replica);
        }
    }

    /// When the leader resigns, unless a majority fetches before then.
    pub(crate) fn majority_due(&self, replica: &Replica) -> Duration {
        match others_needed(replica) {
            0 => Duration::MAX,
            _ => self.majority_due,
        }
    }

    pub(crate) fn of(&self, voter: &Voter) -> Option<&Progress> {
        let id = voter.key.id;
        let least = DirectoryId::NONE;
        let most = DirectoryId(u128::MAX);
        let with_id = ReplicaKey {
            id,
            directory: least,
        }..=ReplicaKey {
            id,
            directory: most,
        };
        let of_voter = self.known.range(with_id).filter(|(key, _)| voter.is(**key));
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
