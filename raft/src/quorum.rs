//! The voter set: its members, their endpoints, and majorities.
//!
//! Pure. From `kraft.version` 1 on, the voters are stored in the log (Kafka's `VotersRecord`). At version 0 they come
//! from each node's configuration, which has no directory ids, so the node id alone identifies a voter.

use std::collections::BTreeMap;
use std::sync::Arc;

/// The id of the directory that holds a node's log. A node that has lost its directory is a different replica.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct DirectoryId(pub u128);

impl DirectoryId {
    /// Not known.
    pub const NONE: Self = Self(0);
}

/// Identifies a replica by node id and directory id.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct ReplicaKey {
    /// `node.id`.
    pub id: i32,
    /// Its directory.
    pub directory: DirectoryId,
}

impl ReplicaKey {
    /// Whether this key matches `key`. If this key has no directory id, only the node ids are compared.
    pub(crate) fn matches(self, key: Self) -> bool {
        self.id == key.id
            && (self.directory == DirectoryId::NONE || self.directory == key.directory)
    }
}

/// Where a voter listens.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Endpoint {
    /// Name of the listener.
    pub listener: String,
    /// A name or an address.
    pub host: String,
    /// The port.
    pub port: u16,
}

/// A voter as the quorum knows it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Voter {
    /// Its node id and directory id.
    pub key: ReplicaKey,
    /// Its listeners.
    pub endpoints: Vec<Endpoint>,
    /// The minimum and maximum `kraft.version` that it supports.
    pub kraft_versions: (i16, i16),
}

/// The voters, by their ids.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct VoterSet {
    voters: BTreeMap<i32, Voter>,
}

/// The state of an election.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Tally {
    Pending,
    Won,
    Lost,
}

impl VoterSet {
    /// Creates a voter set. If an id occurs twice, the later voter wins.
    pub fn new(voters: impl IntoIterator<Item = Voter>) -> Self {
        Self {
            voters: voters
                .into_iter()
                .map(|voter| (voter.key.id, voter))
                .collect(),
        }
    }

    /// The voters in the order of their ids.
    pub fn iter(&self) -> impl Iterator<Item = &Voter> {
        self.voters.values()
    }

    /// The ids in order.
    pub fn ids(&self) -> impl Iterator<Item = i32> {
        self.voters.keys().copied()
    }

    /// The voter with this id.
    #[must_use]
    pub fn get(&self, id: i32) -> Option<&Voter> {
        self.voters.get(&id)
    }

    /// The number of voters.
    #[must_use]
    pub fn len(&self) -> usize {
        self.voters.len()
    }

    /// Whether there are no voters.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.voters.is_empty()
    }

    /// Whether the replica is a voter.
    #[must_use]
    pub fn has(&self, key: ReplicaKey) -> bool {
        self.get(key.id).is_some_and(|voter| voter.is(key))
    }

    /// Whether `key` is the only voter.
    #[must_use]
    pub fn is_only(&self, key: ReplicaKey) -> bool {
        self.len() == 1 && self.has(key)
    }

    /// Returns a copy with `voter` added, replacing any voter with the same id.
    #[must_use]
    pub fn with(&self, voter: Voter) -> Self {
        let mut voters = self.voters.clone();
        voters.insert(voter.key.id, voter);
        Self { voters }
    }

    /// Returns a copy without this voter.
    #[must_use]
    pub fn without(&self, id: i32) -> Self {
        let mut voters = self.voters.clone();
        voters.remove(&id);
        Self { voters }
    }

    pub(crate) fn majority(&self) -> usize {
        self.len() / 2 + 1
    }

    /// The greatest offset that a majority has reached.
    pub(crate) fn majority_offset(&self, offset: impl Fn(&Voter) -> i64) -> Option<i64> {
        let mut offsets: Vec<i64> = self.iter().map(offset).collect();
        offsets.sort_unstable_by(|one, other| other.cmp(one));
        offsets.get(self.majority() - 1).copied()
    }

    /// Counts the votes. `vote` returns a voter's response, if there is one. An empty voter set elects no leader.
    pub(crate) fn tally(&self, vote: impl Fn(i32) -> Option<bool>) -> Tally {
        let count = |wanted: bool| self.ids().filter(|id| vote(*id) == Some(wanted)).count();
        if count(true) >= self.majority() {
            Tally::Won
        } else if self.len() - count(false) < self.majority() {
            Tally::Lost
        } else {
            Tally::Pending
        }
    }
}

impl Voter {
    /// Whether this voter is that replica.
    #[must_use]
    pub fn is(&self, key: ReplicaKey) -> bool {
        self.key.matches(key)
    }
}

/// The voter set and `kraft.version` at some offset of the log.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Quorum {
    /// 0: static voters from the configuration. 1: dynamic voters, stored in the log.
    pub kraft_version: i16,
    /// The voters.
    pub voters: Arc<VoterSet>,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn voter(id: i32, directory: u128) -> Voter {
        let directory = DirectoryId(directory);
        Voter {
            key: ReplicaKey { id, directory },
            endpoints: Vec::new(),
            kraft_versions: (0, 1),
        }
    }

    #[test]
    fn a_voter_that_lost_its_directory_votes_only_where_directories_are_not_known() {
        let moved = voter(1, 8).key;
        assert!(!VoterSet::new([voter(1, 7)]).has(moved));
        assert!(VoterSet::new([voter(1, 0)]).has(moved));
    }

    #[test]
    fn an_empty_voter_set_elects_no_leader() {
        let empty = VoterSet::default();
        assert_ne!(empty.tally(|_| Some(true)), Tally::Won);
        assert_eq!(empty.majority_offset(|_| 9), None);
    }

    proptest! {
        #[test]
        fn a_majority_has_the_offset_and_none_has_a_greater_one(offsets in prop::collection::vec(0_i64..20, 1..8)) {
            let of = |voter: &Voter| offsets[usize::try_from(voter.key.id).unwrap()];
            let voters = VoterSet::new((0..).take(offsets.len()).map(|id| voter(id, 0)));
            let found = voters.majority_offset(of).unwrap();
            let reached = |min: i64| offsets.iter().filter(|offset| **offset >= min).count();
            prop_assert!(reached(found) * 2 > offsets.len());
            prop_assert!(reached(found + 1) * 2 <= offsets.len());
        }
    }
}
